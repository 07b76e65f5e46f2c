// Adds to a view what the shards prove to be later than it. Every restore of the stream begins with this,
// whether its view is that of a node or of a mirror.
//
// The view decides everything up to its position. This module selects the writes that may have been committed
// after that, and metadata-rebuild.ts restores them by its usual rules. A write is not selected if
//   - any view names it, or knows that it was deleted or replaced;
//   - it began before the position and cannot have been in progress there: its writer has started again
//     since, or more time has passed than an upload of its size takes;
//   - it began before the position, and the view knows a later write that would have replaced it;
//   - it would replace a locked version; or
//   - its bucket or its upload had ended by the position.
//
// Invariants:
//   1. No record of the view is dropped because its shards are missing.
//   2. A write is added only if the shards that were found are enough to read it.
//   3. No shard becomes due for deletion. What is left out or replaced waits for the operator.

import { isDeepStrictEqual } from 'node:util';
import type { BucketRecord, ObjectRecord, PartRecord } from '../../contracts/records.ts';
import { NULL_VERSION, writeTimeMs, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import {
  decoded,
  decodeNode,
  decodeObject,
  decodePart,
  decodeSuccession,
  encodeObject,
  encodeRecord,
} from '../../metadata/records/record-codec.ts';
import { predecessorOf } from '../../metadata/recovery/stream-lineage.ts';
import { markIn } from '../../metadata/rows/retained-rows.ts';
import {
  nodeSubject,
  objectSubject,
  parseSubject,
  SUCCESSION_SUBJECT,
  uploadSubject,
  versionName,
  versionSubject,
} from '../../metadata/subjects.ts';
import type { View } from '../../metadata/view/view.ts';
import type { EmbeddedBucket, EmbeddedObject, EmbeddedPart } from '../write/embedded-record.ts';
import type { EmbeddedRecordTable, FoundEmbeddedRecord } from './embedded-record-table.ts';
import { FoundBlobs } from './found-blobs.ts';
import { rebuildMetadata, type BaseView, type RebuildPlan, type RebuildReport } from './metadata-rebuild.ts';
import { NameList, type NamedKeys } from './name-list.ts';
import { ViewFiller } from './view-filler.ts';
import { CLOCK_SLACK_MS, WriteOrder } from './write-order.ts';

/** A node that was not scanned proves no shard. */
const EVERY_NODE = { has: (): boolean => true };

export interface LaterWritesPlan {
  readonly seals: EmbeddedRecordTable;
  /** It follows no stream while it is changed. */
  readonly view: View;
  readonly completesUploads: boolean;
  readonly isReplicationScope: RebuildPlan['isReplicationScope'];
  readonly nowMs: number;
  /** Writes that began before this time may be of a history that the view never had. Zero: there are none. */
  readonly foreignUntilMs: number;
  /** The stream was intact and ended with the view, so no other write was committed. */
  readonly isViewComplete: boolean;
  /** The nodes that are running, but whose shards are not in `seals`. */
  readonly unscanned: readonly NodeId[];
}

export interface LaterWritesReport extends RebuildReport {
  readonly later: {
    /** The stream of the view, its last change, and the time of that change. */
    readonly stream: string;
    readonly applied: number;
    readonly appliedMs: number;
    readonly added: NamedKeys;
    /** Uploads that got parts. Shards do not show whether they were completed. */
    readonly open: NamedKeys;
    /** Keys at which a later write replaced a record of the view that is still readable. */
    readonly overwritten: NamedKeys;
    /** Keys with a readable write that the view does not know, and that was not added. */
    readonly leftOut: NamedKeys;
    /** Records of the view whose shards had been moved or re-encoded. */
    readonly relocated: number;
    /** Whether there are shards that no record names. */
    readonly hasOrphans: boolean;
  };
}

type Group = readonly FoundEmbeddedRecord[];

export async function addLaterWrites(plan: LaterWritesPlan): Promise<LaterWritesReport> {
  const { seals, view, completesUploads, isReplicationScope, nowMs } = plan;
  seals.flush();
  const blobs = new FoundBlobs(seals, EVERY_NODE);
  const base = new LaterWrites(plan, blobs);
  const { applied } = view.position;
  const relocated = await relocateRecords(plan, blobs);
  const report = await rebuildMetadata({
    seals,
    view,
    nodes: EVERY_NODE,
    completesUploads,
    isReplicationScope,
    nowMs,
    base,
  });
  const { appliedMs, overwritten } = base;
  const origin = { stream: view.stream, applied, appliedMs };
  return { ...report, later: { ...origin, ...base.outcome(), overwritten, relocated } };
}

/** Points the records whose shards have left their places to those shards. Returns their number. */
async function relocateRecords({ view, unscanned }: LaterWritesPlan, blobs: FoundBlobs): Promise<number> {
  const filler = new ViewFiller(view);
  const snapshot = view.snapshot();
  const moved = <T extends ObjectRecord | PartRecord>(record: T): T | undefined => {
    if (blobs.isInPlace(record, unscanned) || !blobs.isReadable(record)) return undefined;
    const relocated = blobs.relocated(record);
    return isDeepStrictEqual(relocated, record) ? undefined : relocated;
  };
  const changed = (subject: string, payload: Buffer): Buffer | undefined => {
    const { kind } = parseSubject(subject);
    const isObject = kind === 'object' || kind === 'version' || (kind === 'retained' && !markIn(payload));
    const object = isObject ? moved(decodeObject(payload)) : undefined;
    const part = kind === 'part' ? moved(decodePart(payload)) : undefined;
    return object ? encodeObject(object) : part && encodeRecord(part);
  };
  let count = 0;
  try {
    for (const { subject, payload } of snapshot.records()) {
      const relocated = changed(subject, payload);
      if (relocated === undefined) continue;
      await filler.put(subject, relocated);
      count += 1;
    }
  } finally {
    snapshot.close();
  }
  await filler.flush();
  return count;
}

class LaterWrites implements BaseView {
  readonly applied: number;
  readonly appliedMs: number;
  readonly isComplete: boolean;
  readonly order: WriteOrder;
  readonly overwritten = new NameList();
  readonly #plan: LaterWritesPlan;
  readonly #blobs: FoundBlobs;
  readonly #buckets: readonly BucketRecord[];
  /** The writes that no view knows, and for each whether it is selected. */
  readonly #unknown = new Map<WriteId, boolean>();

  constructor(plan: LaterWritesPlan, blobs: FoundBlobs) {
    const { view, seals } = plan;
    this.#plan = plan;
    this.#blobs = blobs;
    this.#buckets = view.decoded.buckets.list().map(({ record }) => record);
    this.applied = view.position.applied;
    this.isComplete = plan.isViewComplete && plan.foreignUntilMs === 0;
    this.order = new WriteOrder(seals, plan.nowMs, {
      stream: view.stream,
      applied: this.applied,
      supersedes: [predecessorOf(view).continues ?? ''],
      timeMs: view.appliedMs,
      startedAt: (node) => decoded(view.recordAt(nodeSubject(node)), decodeNode)?.record.startedAt,
      knows: (write) => this.#isKnown(write),
    });
    this.appliedMs = this.order.sourceMs;
    for (const group of seals.groups()) {
      const known = group.filter(({ write }) => this.#isKnown(write));
      if (known.length === group.length) continue;
      const knownWrites = new Set(known.map(({ write }) => write));
      for (const found of group.filter(({ write }) => !knownWrites.has(write)))
        this.#unknown.set(found.write, this.#isSelected(found, known));
    }
  }

  isLater(write: WriteId): boolean {
    return this.#unknown.get(write) === true;
  }

  knowsVersioning({ id }: EmbeddedBucket, found: FoundEmbeddedRecord): boolean {
    const isVersioned = this.#buckets.some((bucket) => bucket.id === id && bucket.versioning !== undefined);
    return isVersioned && !this.order.isAfterSource(found) && writeTimeMs(found.write) <= this.appliedMs;
  }

  /** What has become of the unknown writes. Call it after the rebuild. */
  outcome(): Pick<LaterWritesReport['later'], 'added' | 'open' | 'leftOut' | 'hasOrphans'> {
    const { view, seals } = this.#plan;
    const [added, open, leftOut] = [new NameList(), new NameList(), new NameList()];
    let hasOrphans = false;
    for (const group of seals.groups()) {
      hasOrphans ||= group.some(({ write }) => !this.#isInView(write) || this.#isLeftOut(write));
      const unknown = group.filter(({ write }) => this.#unknown.has(write));
      const sealed = unknown[0]?.sealed;
      if (sealed === undefined) continue;
      const { bucket, key, upload } = sealed;
      const name = this.#nameOf(sealed);
      const isOpen = upload !== undefined && view.recordAt(uploadSubject(bucket, upload, key)) !== undefined;
      if (unknown.every(({ write }) => this.#isLeftOut(write))) {
        if (unknown.some((found) => this.#blobs.isReadable(found.sealed.record))) leftOut.add(name);
      } else if (isOpen) open.add(`${name}?uploadId=${upload}`);
      else added.add(name);
    }
    return { added, open, leftOut, hasOrphans };
  }

  #nameOf({ bucket, key, in: home }: EmbeddedObject | EmbeddedPart): string {
    return `${this.#buckets.find(({ id }) => id === bucket)?.name ?? home?.name ?? bucket}/${key}`;
  }

  #isLeftOut(origin: WriteId): boolean {
    const { seals, view } = this.#plan;
    const isNamed = (write: WriteId): boolean => view.blobs.stateOf(write) === 'named';
    return this.#unknown.has(origin) && !seals.copiesOf(origin).some(isNamed);
  }

  #isInView(origin: WriteId): boolean {
    return this.#plan.seals
      .copiesOf(origin)
      .some((write) => this.#plan.view.blobs.stateOf(write) !== 'unknown');
  }

  /** No view goes further than this one, so a write that another view knows is not later either. */
  #isKnown(origin: WriteId): boolean {
    const { seals } = this.#plan;
    return this.#isInView(origin) || seals.copiesOf(origin).some((write) => seals.isKnownElsewhere(write));
  }

  #isSelected(found: FoundEmbeddedRecord, known: Group): boolean {
    const { sealed } = found;
    const isAfter = !this.#plan.isViewComplete && this.order.isAfterSource(found);
    const isForeign = this.#isForeign(found);
    if (!isAfter && !isForeign && !this.#mayBeUnfinished(found)) return false;
    if (!isAfter && sealed.in !== undefined && this.#wasBucketDeleted(sealed.in, isForeign)) return false;
    if (sealed.upload !== undefined) return !this.#hadUploadEnded(sealed, known, isForeign || isAfter);
    return !this.#isVersionTaken(sealed) && (isAfter || !this.#wasOvertaken(found, sealed.record, known));
  }

  /** A wrong clock may have dated the write, or the end of the other history. */
  #isForeign({ write, sealed: { at, record } }: FoundEmbeddedRecord): boolean {
    const { foreignUntilMs, view } = this.#plan;
    if (foreignUntilMs === 0) return false;
    if (at !== undefined && at[0] !== isoTimeMs(view.stream)) {
      const restored = decoded(view.recordAt(SUCCESSION_SUBJECT), decodeSuccession)?.record;
      const wasKnown =
        restored !== undefined && at[0] === isoTimeMs(restored.from) && at[1] < restored.applied;
      // The restored metadata had deleted such a write, and the other disks have reclaimed it.
      return !(wasKnown && this.#blobs.lacksShard(record));
    }
    return writeTimeMs(write) < foreignUntilMs || this.order.isFuture(writeTimeMs(write));
  }

  /** Whether the write may have been committed after the position. */
  #mayBeUnfinished(found: FoundEmbeddedRecord): boolean {
    const { order, appliedMs } = this;
    const beganMs = writeTimeMs(found.write);
    if (this.#plan.isViewComplete || (order.isFuture(beganMs) && order.isBeforeSource(found))) return false;
    const isOverdue = order.isOverdue(found, this.#blobs.lacksShard(found.sealed.record));
    return beganMs > appliedMs || !(order.precedesStart(found.write) || isOverdue);
  }

  /** A bucket takes the name of one in the view only if it was created after the position. */
  #wasBucketDeleted({ id, name, created }: EmbeddedBucket, isForeign: boolean): boolean {
    const namesake = this.#buckets.find((bucket) => bucket.name === name);
    if (namesake?.id === id) return false;
    if (namesake !== undefined) return created <= namesake.created || isoTimeMs(created) <= this.appliedMs;
    return !isForeign && isoTimeMs(created) + CLOCK_SLACK_MS < this.appliedMs;
  }

  #hadUploadEnded({ bucket, upload, key, of }: EmbeddedPart, known: Group, ignoresDate: boolean): boolean {
    if (this.#plan.view.recordAt(uploadSubject(bucket, upload, key)) !== undefined) return false;
    if (known.length > 0) return true;
    return !ignoresDate && of !== undefined && isoTimeMs(of.initiated) + CLOCK_SLACK_MS < this.appliedMs;
  }

  /**
   * Only a `null` version without a lock may be replaced. Replication and imports choose the id of a version,
   * and repeat it after a failed attempt.
   */
  #isVersionTaken({ bucket, key, record }: EmbeddedObject): boolean {
    const name = versionName(record);
    const taken = [objectSubject(bucket, key), versionSubject(bucket, name, key)]
      .flatMap((subject) => decoded(this.#plan.view.recordAt(subject), decodeObject)?.record ?? [])
      .find((known) => versionName(known) === name);
    if (taken === undefined) return false;
    return name !== NULL_VERSION || taken.retention !== undefined || taken.legalHold === 'ON';
  }

  /** The later write counts even if it has been deleted or renamed. */
  #wasOvertaken(found: FoundEmbeddedRecord, record: ObjectRecord, known: Group): boolean {
    if (writeTimeMs(found.write) > this.appliedMs || versionName(record) !== NULL_VERSION) return false;
    return known.some((other) => this.order.compare(other, found) > 0);
  }
}
