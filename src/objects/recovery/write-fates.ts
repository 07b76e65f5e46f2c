// Tells a rebuild what has become of each write in the shards: its source knows it, it had ended before the
// backup, or it is later. Afterwards it names the later writes that are lost, and lists those to dismiss.

import type { BlobRecord } from '../../contracts/records.ts';
import { NULL_VERSION, writerOf, writeTimeMs, type WriteId } from '../../base/core/ids.ts';
import { RECLAIM_GRACE_MIN_MS } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { uploadSubject, versionName } from '../../metadata/subjects.ts';
import type { View } from '../../metadata/view/view.ts';
import type { EmbeddedBucket, EmbeddedRecord } from '../write/embedded-record.ts';
import type { BackupSummary } from './backup-format.ts';
import type { VerifiedBackup } from './backup-loader.ts';
import type { EmbeddedRecordTable, FoundEmbeddedRecord } from './embedded-record-table.ts';
import type { FoundBlobs } from './found-blobs.ts';
import { NameList, type NamedKeys } from './name-list.ts';
import type { StreamReplay } from './stream-replay.ts';
import { CLOCK_SLACK_MS, positionDifference, WriteOrder } from './write-order.ts';

/** See `RebuildPlan`. */
interface FateSources {
  readonly seals: EmbeddedRecordTable;
  readonly view: View;
  readonly nowMs: number;
  readonly copy?: VerifiedBackup;
  readonly base?: { readonly order: WriteOrder; isLater(write: WriteId): boolean };
}

export class WriteFates {
  readonly #plan: FateSources;
  readonly #blobs: FoundBlobs;
  order: WriteOrder;
  /** The writes that had ended before the backup, which does not list them. */
  readonly #ended = new Set<WriteId>();
  readonly leftOut = new NameList();
  /** The ids of the buckets in which the backup knows a write. */
  readonly #bucketsBefore = new Set<string>();

  constructor(plan: FateSources, blobs: FoundBlobs) {
    this.#plan = plan;
    this.#blobs = blobs;
    this.order = plan.base?.order ?? new WriteOrder(plan.seals, plan.nowMs, undefined);
  }

  /** Call it when the view has the backup and nothing else. */
  findEnded({ summary: backup, members }: VerifiedBackup): void {
    const { seals, view, nowMs } = this.#plan;
    this.order = new WriteOrder(seals, nowMs, {
      ...backup,
      timeMs: backup.takenMs,
      startedAt: (node) => members.get(node)?.startedAt,
      knows: (write) => this.isKnown(write),
    });
    const evidence = { backup, order: this.order, blobs: this.#blobs };
    for (const group of seals.groups()) {
      const sealed = group[0]?.sealed;
      if (sealed === undefined) continue;
      const { bucket, key, upload } = sealed;
      const unknown = group.filter(({ write }) => !this.isKnown(write));
      const hasKnown = unknown.length < group.length;
      if (hasKnown) this.#bucketsBefore.add(bucket);
      if (upload !== undefined && view.recordAt(uploadSubject(bucket, upload, key)) !== undefined) continue;
      const ended = unknown.filter(
        (found) => (upload !== undefined && hasKnown) || endedBeforeBackup(found, evidence),
      );
      for (const { write } of ended) this.#ended.add(write);
      if (ended.some((found) => this.#blobs.isReadable(found.sealed.record)))
        this.leftOut.add(nameOf(sealed));
    }
  }

  /**
   * Leaves out the writes whose body the same node stored again for the same request, because versioning had
   * changed (write/put-object.ts). They were never committed. A caller that repeats a request after a lost
   * reply leaves similar shards, so a write with a version id is left out only if the source knows the last
   * attempt. A `null` write is always left out, because it must not replace the `null` version.
   */
  withoutAbandonedAttempts(group: readonly FoundEmbeddedRecord[]): readonly FoundEmbeddedRecord[] {
    const requests = new Map<
      string,
      { states: Set<EmbeddedBucket['versioning']>; last: FoundEmbeddedRecord }
    >();
    const isAbandoned = (found: FoundEmbeddedRecord): boolean => {
      const { record, in: bucket, upload } = found.sealed;
      const request = `${writerOf(found.write)} ${record.etag} ${record.request}`;
      const { states, last } = requests.get(request) ?? { states: new Set(), last: found };
      requests.set(request, { states, last });
      if (upload !== undefined || states.add(bucket?.versioning).size === 1) return false;
      // The dates have put the attempts in order, but the clock may have been set back between them.
      if (positionDifference(last, found) < 0) return false;
      return slotOf(found) === NULL_VERSION || this.isKnown(last.write);
    };
    return group
      .toReversed()
      .filter((found) => !isAbandoned(found))
      .reverse();
  }

  /** Call it when every record is restored, and before any write is dismissed. */
  findLost(replay: StreamReplay | undefined): NamedKeys {
    const lost = new NameList();
    for (const group of this.#plan.seals.groups()) {
      const kept = group.filter(({ write }) => this.#isInView(write));
      const missed = this.withoutAbandonedAttempts(group).find(
        (found) =>
          !this.isKnown(found.write) &&
          replay?.covers(found) !== true &&
          !kept.some((other) => this.#replaces(other, found)),
      );
      if (missed !== undefined) lost.add(nameOf(missed.sealed));
    }
    return lost;
  }

  /** False if the positions contradict the dates by more than concurrent writes explain. */
  #replaces(one: FoundEmbeddedRecord, other: FoundEmbeddedRecord): boolean {
    if (slotOf(one) !== slotOf(other) || this.order.compare(one, other) < 0) return false;
    const isClose = Math.abs(writeTimeMs(one.write) - writeTimeMs(other.write)) <= CLOCK_SLACK_MS;
    return isClose || positionDifference(one, other) >= 0;
  }

  /** A write that lacks shards or a bucket is not dismissed, because another disk may turn up. */
  *dismissed(released: readonly BlobRecord[], buckets: ReadonlyMap<string, unknown>): Generator<BlobRecord> {
    const { seals, view, copy } = this.#plan;
    for (const group of seals.groups()) {
      for (const { write, sealed } of group) {
        // A re-encoded copy may be all that is left of a live object.
        if (seals.copiesOf(write).some((one) => view.blobs.stateOf(one) === 'named')) continue;
        const isDecided =
          this.#isListed(write) ||
          seals.isKnownElsewhere(write) ||
          (buckets.has(sealed.bucket) && this.#blobs.isReadable(sealed.record));
        if (isDecided) yield* this.#blobs.allCopies(sealed.record);
      }
    }
    yield* released;
    if (copy === undefined) return;
    // A disk that was not scanned may have the rest. Only their ids are known.
    const nodes = [copy.summary.node];
    for (const write of copy.replaced) yield { write, size: 0, k: 1, m: 0, cell: 0, epoch: 0, nodes };
  }

  /** Whether the backup or the view already says what became of this write, or of a re-encoded copy of it. */
  isKnown(origin: WriteId): boolean {
    return this.#plan.base?.isLater(origin) === false || this.#isListed(origin);
  }

  #isListed(origin: WriteId): boolean {
    const { copy, seals } = this.#plan;
    if (this.#ended.has(origin) || this.#isInView(origin)) return true;
    return copy !== undefined && seals.copiesOf(origin).some((write) => copy.replaced.has(write));
  }

  #isInView(origin: WriteId): boolean {
    const { seals, view } = this.#plan;
    return seals.copiesOf(origin).some((write) => view.blobs.stateOf(write) !== 'unknown');
  }

  /** Whether this time precedes the backup. Always false without a backup. */
  precedesCopy(timeMs: number, slackMs: number): boolean {
    return this.#plan.copy !== undefined && timeMs < this.order.sourceMs - slackMs;
  }

  /** Whether the bucket predates the backup and is not in the view, which means that it had been deleted. */
  wasBucketBefore({ id, name, created }: EmbeddedBucket, found: FoundEmbeddedRecord): boolean {
    const namesake = this.#plan.view.decoded.buckets.get(name)?.record;
    if (namesake?.id === id || this.#plan.copy === undefined) return false;
    if (this.#bucketsBefore.has(id)) return true;
    if (this.order.isAfterSource(found)) return false;
    if (namesake !== undefined && created <= namesake.created) return true;
    return this.precedesCopy(isoTimeMs(created), CLOCK_SLACK_MS);
  }
}

interface Evidence {
  readonly backup: BackupSummary;
  readonly order: WriteOrder;
  readonly blobs: FoundBlobs;
}

/**
 * A backup lists a deleted or replaced write only until its own node has reclaimed it. Nodes that were down
 * or had restarted keep their shards for longer, and those may be enough to read the object.
 */
function endedBeforeBackup(found: FoundEmbeddedRecord, { backup, order, blobs }: Evidence): boolean {
  if (order.isAfterSource(found)) return false;
  const { record } = found.sealed;
  const isBefore = order.isBeforeSource(found);
  const lacksShard = blobs.lacksShard(record);
  const mayBeReclaimed = !blobs.isOnNode(record, backup.node);
  // A date alone proves nothing, so a write that no node has begun to delete is restored.
  if (order.isOverdue(found, lacksShard || mayBeReclaimed)) return isBefore || lacksShard || mayBeReclaimed;
  if (!mayBeReclaimed) return false;
  const beganMs = writeTimeMs(found.write);
  if (order.isFuture(beganMs) !== order.isFuture(backup.takenMs))
    return isBefore || (lacksShard && order.isFuture(beganMs));
  const ageMs = backup.takenMs - beganMs;
  return lacksShard && (isBefore ? Math.abs(ageMs) : ageMs) >= RECLAIM_GRACE_MIN_MS;
}

/** Of the writes of a key or an upload, those with the same slot replace each other. */
function slotOf({ sealed }: FoundEmbeddedRecord): string | number {
  return sealed.upload === undefined ? versionName(sealed.record) : sealed.record.number;
}

function nameOf({ bucket, key, in: home }: EmbeddedRecord): string {
  return `${home?.name ?? bucket}/${key}`;
}
