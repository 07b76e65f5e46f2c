// Makes one pass over the records that it is given, and re-encodes the blobs that fall to this node.
//
// The unit of work is a group: the blobs of one object, or those of all parts of one upload. Every node
// computes the same owner for a group by rendezvous hashing over the nodes that are up, so the nodes need no
// coordination. Copies of an object have the same owner, and keep sharing their blobs if they ask for the
// same layout. If two nodes take the same group, because they disagree on who is up, one loses the
// compare-and-set and deletes its shards.
//
// The records are the only state: a pass that was interrupted leaves at most one batch of orphans for each
// running group, and the next pass finds the blobs that are still not stored as they should be.
//
// Invariants:
//   1. A pass decodes each record once to find its work, and rewrites a large record once for each batch.
//   2. Memory use is bounded by the number of running groups, whatever the number of objects.
//   3. A blob that fails does not keep the pass from the others.
//   4. A blob that keeps its write id (relabel-blob.ts) keeps its shards too, whatever happens to its commit.

import { hash } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { assert } from '../../base/core/assert.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import { STORAGE_CLASS_DEFAULT } from '../../contracts/storage-classes.ts';
import { composeWriteId, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { hasSameShardPlaces } from '../../metadata/records/blob-pack.ts';
import type { Replacement } from '../../metadata/ledger/blob-replacement.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import { parseSubject } from '../../metadata/subjects.ts';
import type { EmbeddedRecord } from '../../objects/write/embedded-record.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { WriteWatch } from '../../metadata/records/commits.ts';
import { mayExchange } from '../../objects/commit/blob-exchange.ts';
import { countsRemovedNode } from '../../objects/commit/removed-nodes.ts';
import type { BlobContext, ObjectContext } from '../../objects/object-context.ts';
import { dropBlobs } from '../../objects/write/after-write.ts';
import { KeyLocks } from '../../base/platform/key-locks.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import {
  isOnTarget,
  layoutKey,
  withFullCopies,
  type BlobLayout,
} from '../../storage/placement/blob-layout.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import type { Job, Work } from '../../base/scheduler/work.ts';
import { reencodeBlob, requireAllShards, type BlobReencoding } from './reencode-blob.ts';
import { Relabeller } from './relabel-blob.ts';

/** It bounds the memory. The scheduler decides how many of them copy. */
const GROUPS_AT_ONCE = 16;
/** Blobs of one group, and large blobs of all groups, that are copied at once. */
const STREAMS_AT_ONCE = 4;
/** Smaller blobs count as this much against the rate limit, because their commit costs most. */
const SMALL_BLOB_BYTES = 256 * 1024;
const BATCH_BLOBS = 250;
/** Each part is a message of its own, and other commits wait while the stream syncs them. */
const BATCH_PARTS = 32;
/** A batch takes no further blob after this time, so that its shards do not wait long for their record. */
const BATCH_MS = 10_000;
/** The least time between two commits to one group. A client's write therefore loses at most one race. */
const COMMIT_SPACING_MS = 2_000;
/** Keeps a pass from spinning while every blob fails. */
const FAILURE_PAUSE_MS = 100;
const WAIT_POLL_MS = 500;

export interface PassParts {
  readonly objects: BlobContext & Pick<ObjectContext, 'bodyTurns'>;
  readonly metadata: Pick<MetadataPlane, 'blobs' | 'members' | 'objects' | 'room' | 'viewProblem'>;
  readonly scheduler: Scheduler;
}

export interface PassPlan {
  /**
   * The layout that a record of this class asks for now. It is asked before a blob is copied, and again for
   * each record that names the blob. Undefined: the blob stays as it is.
   */
  readonly layoutOf: (storageClass: string | undefined, source: BlobRecord) => BlobLayout | undefined;
  /** Is asked first, and may wait. False: the pass leaves the blob out. */
  readonly mayCopy?: (storageClass: string | undefined, source: BlobRecord) => boolean | Promise<boolean>;
  /** Is asked if a blob cannot be relabelled, because `mayCopy` may have assumed that it needs no room. */
  readonly obstacleToRewrite?: (layout: BlobLayout) => string | undefined;
  /** The nodes that share the work. */
  readonly workers: readonly NodeId[];
  /** Describes the copy of a blob to the scheduler. It is asked for each blob. */
  readonly work: () => Pick<Work, 'kind' | 'bytesPerSecond' | 'isUrgent'>;
  /** While this is true, the pass starts no further batch. */
  readonly mustWait: () => boolean;
  /** Ends the pass. Blobs that are already copied are still committed. */
  readonly signal: AbortSignal;
  /** The node is shutting down, so nothing more is committed. */
  readonly stopping: AbortSignal;
  readonly onReencoded: (blob: BlobRecord) => void;
  readonly onFailure: (write: WriteId, error: unknown) => void;
}

export interface Group {
  readonly name: string;
  /** The record of the object. Absent for the parts of an upload. */
  readonly subject?: string;
  readonly storageClass: string | undefined;
  /** Those that have not been tried yet. */
  blobs: BlobRecord[];
  readonly batchBlobs: number;
  /** Whether the new blobs are full copies. Absent: those of full copies are. */
  readonly fullCopy?: boolean;
}

/** The node that re-encodes a group. When a node leaves `workers`, only its own groups get another owner. */
function ownerOf(name: string, workers: readonly NodeId[]): NodeId | undefined {
  const scores = workers.map((node) => ({ node, score: hash('md5', `${node} ${name}`) }));
  return scores.sort((a, b) => (a.score < b.score ? -1 : 1))[0]?.node;
}

/** The parts of an open upload have no subject, and belong to the upload that their shards name. */
function isOfSameKey({ bucket, key }: EmbeddedRecord, subject: string | undefined): boolean {
  if (subject === undefined) return true;
  const name = parseSubject(subject);
  return 'key' in name && 'bucketId' in name && name.bucketId === bucket && name.key.toString() === key;
}

export class ReencodingPass {
  readonly #parts: PassParts;
  readonly #plan: PassPlan;
  readonly #groups = new Limiter(GROUPS_AT_ONCE, 1);
  readonly #streams = new Limiter(STREAMS_AT_ONCE, GROUPS_AT_ONCE * STREAMS_AT_ONCE);
  readonly #turns = new KeyLocks();
  readonly #running = new Map<string, Promise<void>>();

  constructor(parts: PassParts, plan: PassPlan) {
    this.#parts = parts;
    this.#plan = plan;
    // All copies may pause at once.
    setMaxListeners(0, plan.signal, plan.stopping);
  }

  /** `chosen` are the pages of groups to re-encode. */
  async run(chosen: AsyncIterable<readonly Group[]> | Iterable<readonly Group[]>): Promise<void> {
    const { objects, scheduler } = this.#parts;
    const { signal } = this.#plan;
    const throttle = scheduler.beginFastScan(signal);
    try {
      for await (const groups of chosen) {
        const own = groups.filter(({ name }) => ownerOf(name, this.#plan.workers) === objects.self);
        await throttle.rest();
        for (const group of own) await this.#start(group);
        if (signal.aborted) return;
        throttle.begin();
      }
    } finally {
      await Promise.all(this.#running.values());
    }
  }

  /** Waits for a free place. A running group of the same name and class changes this record as well. */
  async #start(group: Group): Promise<void> {
    const key = `${group.name} ${group.storageClass}`;
    if (this.#running.has(key) || this.#plan.signal.aborted) return;
    const release = await this.#groups.acquire();
    // A copy of another class may ask for the same layout, and then shares the new blobs.
    const running = this.#turns
      .run([group.name], () => this.#reencodeGroup(group))
      .catch((error: unknown) => group.blobs.forEach(({ write }) => this.#plan.onFailure(write, error)))
      .finally(() => {
        this.#running.delete(key);
        release();
      });
    this.#running.set(key, running);
  }

  /** Drops the blobs that the record has exchanged since the scan, as with the group of a copy. */
  #dropOutdated(group: Group): void {
    if (group.subject === undefined) return;
    const record = this.#parts.metadata.blobs.recordAt(group.subject);
    // After a rename or an overwrite, another record may name the blobs.
    if (record === undefined || objectGroup(record, group.blobs)[0]?.name !== group.name) return;
    const named = new Set(record.blobs.map((blob) => blob.write + layoutKey(blob)));
    group.blobs = group.blobs.filter((blob) => named.has(blob.write + layoutKey(blob)));
  }

  async #reencodeGroup(group: Group): Promise<void> {
    const { clock } = this.#parts.objects;
    const { signal } = this.#plan;
    const nextWriteId = writeIdSeries(this.#parts.objects);
    let committedMs = -Infinity;
    this.#dropOutdated(group);
    while (group.blobs.length > 0 && !signal.aborted) {
      if (this.#plan.mustWait()) {
        await clock.sleep(WAIT_POLL_MS, signal);
        continue;
      }
      const watches: WriteWatch[] = [];
      const batch = await this.#copyBatch(group, watches, nextWriteId);
      const waitMs = committedMs + COMMIT_SPACING_MS - clock.monotonicMs();
      if (waitMs > 0 && batch.length > 0) await clock.sleep(waitMs, signal);
      await this.#commit(batch);
      if (batch.length > 0) committedMs = clock.monotonicMs();
      for (const watch of watches) watch.end();
    }
  }

  /** Takes the blobs that it tries out of the group, and adds a watch for each of them to `watches`. */
  async #copyBatch(
    { blobs, batchBlobs, fullCopy, storageClass, subject }: Group,
    watches: WriteWatch[],
    nextWriteId: () => WriteId,
  ): Promise<readonly Replacement[]> {
    const { metadata, objects } = this.#parts;
    const { clock } = objects;
    const endMs = clock.monotonicMs() + BATCH_MS;
    const batch: Replacement[] = [];
    const relabeller = new Relabeller({ ...this.#plan, objects, metadata });
    const watched = (write: WriteId): WriteWatch => {
      const watch = metadata.objects.watchWrite(write);
      watches.push(watch);
      return watch;
    };
    let taken = 0;
    const isOpen = (): boolean =>
      taken < batchBlobs && clock.monotonicMs() < endMs && !this.#plan.signal.aborted;
    const copyAll = async (): Promise<void> => {
      for (let source; isOpen() && (source = blobs.shift()) !== undefined;) {
        const replaces = source.write;
        let job: Job | undefined;
        taken += 1;
        try {
          const wanted = await this.#dueLayout(storageClass, source);
          if (wanted === undefined) continue;
          job = await this.#admit(source, wanted, endMs);
          if (job === undefined) return void blobs.unshift(source);
          // The job may have waited for seconds.
          const layout = this.#plan.layoutOf(storageClass, source);
          if (layout === undefined) continue;
          const code = withFullCopies(layout, fullCopy ?? source.fullCopy);
          let watch = watched(replaces);
          let blob = await relabeller.place(source, code, job.take);
          if (blob === undefined) {
            const writeId = nextWriteId();
            watch = watched(writeId);
            blob = await this.#copy({ source, writeId, code, pace: job.take }, subject, storageClass);
          }
          batch.push(this.#replacement(source, blob, watch));
        } catch (error) {
          await this.#noteFailure(replaces, error);
        } finally {
          job?.end();
        }
      }
    };
    await Promise.all(Array.from({ length: STREAMS_AT_ONCE }, copyAll));
    return batch;
  }

  /** Undefined if the pass leaves the blob out. */
  async #dueLayout(storageClass: string | undefined, source: BlobRecord): Promise<BlobLayout | undefined> {
    if (this.#parts.metadata.blobs.stateOf(source.write) !== 'named') return undefined;
    if ((await this.#plan.mayCopy?.(storageClass, source)) === false) return undefined;
    return this.#plan.layoutOf(storageClass, source);
  }

  /** Undefined if the batch ends first, so that the blobs which it has copied get their record. */
  async #admit(source: BlobRecord, layout: BlobLayout, endMs: number): Promise<Job | undefined> {
    const { objects, scheduler } = this.#parts;
    const { work, signal } = this.#plan;
    const release = source.size >= SMALL_BLOB_BYTES ? await this.#streams.acquire() : undefined;
    // Copies that raise the parity go first.
    const rank = layout.m > source.m ? 0 : 1;
    const waitMs = endMs - objects.clock.monotonicMs();
    const job = await scheduler.admit({ ...work(), rank, bytesMin: SMALL_BLOB_BYTES, signal }, waitMs);
    const end = (): void => {
      job?.end();
      release?.();
    };
    if (job === undefined) end();
    return job && { take: job.take, end };
  }

  #replacement(source: BlobRecord, blob: BlobRecord, watch: WriteWatch): Replacement {
    assert(
      blob.size === source.size && originOf(blob) === originOf(source),
      'a replacement has the bytes of its source',
    );
    assert(blob.missing === undefined, 'a replacement has all its shards');
    return {
      replaces: source.write,
      blob,
      isIntact: () => !watch.isMarkedOrphan() && !countsRemovedNode(this.#parts.objects, [blob]),
      // The places of a relabelled blob derive from `source`, so they would undo a later move of a shard.
      isAllowed: (storageClass, old) =>
        (blob.write !== source.write || hasSameShardPlaces(old, source)) &&
        this.#mayTake(blob, storageClass, old),
    };
  }

  /** A record whose class asks for another layout keeps the old blob, even if the new one is stronger. */
  #mayTake(blob: BlobRecord, storageClass: string | undefined, old: BlobRecord): boolean {
    const layout = this.#plan.layoutOf(storageClass, old);
    if (layout === undefined || !isOnTarget(blob, layout)) return false;
    return mayExchange([old], blob, { layout, ring: this.#parts.objects.ring });
  }

  /** If the shards have moved since the scan, the copy may fail. The next pass then has their new places. */
  #copy(
    work: Pick<BlobReencoding, 'source' | 'writeId' | 'code' | 'pace'>,
    subject: string | undefined,
    storageClass = STORAGE_CLASS_DEFAULT,
  ): Promise<BlobRecord> {
    const { source, code } = work;
    const isShared = this.#parts.metadata.blobs.holderCount(source.write) !== 1;
    // The shards embed the record of the first upload, which must not get the class of a copy. A copy under
    // the same key cannot be told from it, so there it only gets no weaker class.
    const classOf: BlobReencoding['classOf'] = (embedded) =>
      !isShared || (code.m >= source.m && isOfSameKey(embedded, subject)) ? storageClass : undefined;
    const objects = { ...this.#parts.objects, bodyTurns: this.#parts.objects.bodyTurns.background };
    const { signal } = this.#plan;
    return reencodeBlob(objects, { ...work, classOf, signal });
  }

  /** Never rejects. If the outcome of a commit is unknown, the orphan collector decides about the shards. */
  async #commit(batch: readonly Replacement[]): Promise<void> {
    const { metadata, objects } = this.#parts;
    const complete = await this.#withAllShards(batch);
    const [first] = complete;
    if (first === undefined) return;
    try {
      const { committed, unused, failure } = await metadata.blobs.replace(complete, this.#plan.stopping);
      dropBlobs(objects, newBlobsOf(unused));
      for (const blob of newBlobsOf([...committed])) this.#plan.onReencoded(blob);
      if (failure !== undefined) throw failure;
      // The view must show the change before the pass reaches a copy of this object.
      if (committed.size > 0) await metadata.blobs.catchUp();
    } catch (error) {
      await this.#noteFailure(first.replaces, error);
    }
  }

  /** A disk may have failed while the batch was copied. */
  async #withAllShards(batch: readonly Replacement[]): Promise<readonly Replacement[]> {
    const { objects } = this.#parts;
    const complete: Replacement[] = [];
    for (const replacement of batch) {
      try {
        this.#plan.stopping.throwIfAborted();
        await requireAllShards(objects, replacement);
        complete.push(replacement);
      } catch (error) {
        dropBlobs(objects, newBlobsOf([replacement]));
        await this.#noteFailure(replacement.replaces, error);
      }
    }
    return complete;
  }

  async #noteFailure(write: WriteId, error: unknown): Promise<void> {
    const { signal, onFailure } = this.#plan;
    if (signal.aborted) return;
    onFailure(write, error);
    await this.#parts.objects.clock.sleep(FAILURE_PAUSE_MS, signal);
  }
}

function newBlobsOf(replacements: readonly Replacement[]): readonly BlobRecord[] {
  return replacements.flatMap(({ replaces, blob }) => (blob.write === replaces ? [] : blob));
}

/** The group that re-encodes `chosen` of the blobs of an object, or none if nothing is chosen. */
export function objectGroup(
  { subject, storageClass, blobs: [first] }: ScannedRecord,
  chosen: BlobRecord[],
): readonly Group[] {
  if (first === undefined || chosen.length === 0) return [];
  return [{ name: originOf(first), subject, storageClass, blobs: chosen, batchBlobs: BATCH_BLOBS }];
}

/** For each page of records, the groups of the chosen blobs. */
export function* groupsOf(
  pages: Iterable<readonly ScannedRecord[]>,
  isChosen: (blob: BlobRecord, record: ScannedRecord) => boolean,
): Generator<readonly Group[]> {
  let upload: Group | undefined;
  for (const page of pages) {
    const groups: Group[] = [];
    for (const record of page) {
      if (upload !== undefined && upload.name !== record.upload) {
        groups.push(upload);
        upload = undefined;
      }
      const blobs = record.blobs.filter((blob) => isChosen(blob, record));
      if (blobs.length === 0) continue;
      if (record.upload === undefined) groups.push(...objectGroup(record, blobs));
      else
        (upload ??= {
          name: record.upload,
          storageClass: record.storageClass,
          blobs: [],
          batchBlobs: BATCH_PARTS,
        }).blobs.push(...blobs);
    }
    yield groups;
  }
  if (upload !== undefined) yield [upload];
}

/**
 * Makes write ids that differ only in their last two bytes. A record of 10,000 parts has room for the origins
 * of its blobs only because such ids compress to almost nothing.
 */
function writeIdSeries({ clock, self, random }: BlobContext): () => WriteId {
  const timeMs = clock.nowMs();
  const chance = random.bytes(8);
  let made = 0;
  return () => {
    chance.writeUInt16BE(made, chance.length - 2);
    made += 1;
    return composeWriteId(timeMs, self, chance);
  };
}
