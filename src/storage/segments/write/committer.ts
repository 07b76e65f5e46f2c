// Makes new, moved and deleted shards durable on one disk, and lets concurrent callers share the syncs (group
// commit).
//
// Shards are appended to large "segment" files (`.seg`), in encrypted pieces called fragments. Beside each
// segment is a "sidecar" file with one entry, or row, for each shard, which says what the shard is and where
// it lies. A short shard is "inline": it is stored in that entry. An index in LMDB finds shards by their key,
// and can be rebuilt from the sidecars. After a power cut, neither a sidecar nor the index may make a shard
// readable whose bytes were lost, so these files must become durable in order. If each caller synced them by
// itself, the rate of the disk's syncs would limit the rate of writes.
//
// So callers write their bytes concurrently (shard-writer.ts), and then queue here. One loop takes those that
// wait as a batch, syncs each of their segments once, appends their sidecar entries with one write and one
// sync, and passes the batch to publisher.ts, which updates the index. The steps form a pipeline, and the
// next batch grows while the disk works on the previous ones. Only on busy CPUs does the loop also wait for
// more callers (batch-delay.ts).
//
// Two simpler designs were rejected. Committing each new shard to the index before the acknowledgement would
// double its syncs, although the sidecar entry already says all that the index does. Files opened with
// `O_DSYNC` gained only 1 to 6 %, and cannot tell a refused write from a failed sync, so a full disk would
// look like a failed one.
//
// Invariants:
//   C1. A shard takes three steps: fsync of the `.seg` file, write and fsync of its sidecar entry, and
//       publication in the index. A step begins only when the previous one is durable. An inline shard is
//       part of its sidecar entry and skips the first step.
//   C2. Batches stay in order. The steps may run concurrently, each on one batch at a time.
//   C3. A failed fsync is never retried, because the kernel may have dropped the dirty pages. The segment is
//       poisoned: it takes no more writes, and its pending commits fail.
//   C4. As an exception to C1, a new shard that is alone in its batch takes the first two steps at once. Its
//       row stays the last of the sidecar until both are durable, and recovery verifies the fragments of a
//       last row (index/late-rows.ts).

import { assert, present } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { ShardKey } from '../../../base/core/shard-key.ts';
import { groupBy } from '../../../base/core/maps.ts';
import { nextTurn } from '../../../base/platform/clock.ts';
import type { BatchDelay } from '../../../base/platform/batch-delay.ts';
import type { NonceSource } from '../format/nonces.ts';
import { diskError } from '../disk-errors.ts';
import { maySyncWithRow, type Format2Extent } from '../format/extent.ts';
import {
  Publisher,
  type PublishOutcome,
  type DurableShard,
  type RowCondition,
  type PublisherParts,
} from './publisher.ts';
import type { Segment, SegmentHandles } from './segment.ts';
import { entryOf } from '../index/shard-index.ts';
import { encodeEntry, entryBytes, rowBytes, type SidecarRow } from '../format/sidecar-row.ts';

/** Operations in one batch; bounds the time the first of them waits for the last. */
const BATCH_MAX = 1024;
/** With this many commits queued, the batch is not delayed: its cost per commit is already small. */
const FULL_BATCH_COMMITS = 8;

export interface CommitRequest extends SidecarRow {
  readonly segment: Segment;
  /** The offset of an inline extent is set here, when its entry is written. */
  readonly extent: Format2Extent;
  readonly expects: RowCondition;
  /** Resolves when every window has been written to the `.seg` file. */
  readonly written: Promise<void>;
  /** The sealed fragments of an inline shard; they must not change before the commit has ended. */
  readonly inlineFragments: Buffer | undefined;
  /** The fragments are durable already, by `syncAhead`: the batch need not wait for them. */
  readonly isSynced: boolean;
}

interface Waiting<R, V> {
  readonly request: R;
  readonly resolve: (value: V) => void;
  readonly reject: (error: unknown) => void;
}
type CommitTask = Waiting<CommitRequest, PublishOutcome>;
type DeleteTask = Waiting<readonly ShardKey[], number>;

export interface CommitterParts extends PublisherParts {
  readonly nonces: NonceSource;
  readonly batchDelay: BatchDelay;
  /** Called for every batch with the number of its operations. */
  readonly onBatch: (operations: number) => void;
}

/** A commit that got through to the index step. */
interface Persisted extends DurableShard {
  readonly task: CommitTask;
}

export class Committer {
  readonly #parts: CommitterParts;
  readonly publisher: Publisher;
  #commits: CommitTask[] = [];
  #deletes: DeleteTask[] = [];
  #busy = false;
  #running: Promise<void> = Promise.resolve();
  /** They resolve when the second and the third step are free for the next batch. Neither rejects. */
  #rowsFree: Promise<void> = Promise.resolve();
  #indexFree: Promise<void> = Promise.resolve();

  constructor(parts: CommitterParts) {
    this.#parts = parts;
    this.publisher = new Publisher(parts);
  }

  /** Resolves when the shard is durable and visible, or refused. */
  commit(request: CommitRequest): Promise<PublishOutcome> {
    return new Promise((resolve, reject) => {
      this.#commits.push({ request, resolve, reject });
      this.#startIfIdle();
    });
  }

  /**
   * Syncs everything written to a segment so far. Compaction calls it before committing several megabytes of
   * copies, so that the other commits of the batch need not wait for them.
   */
  async syncAhead(segment: Segment): Promise<void> {
    await this.#sync(segment, handlesOf(segment).data.datasync());
  }

  /** Resolves with the number of shards that existed, once their deletion is durable. */
  delete(keys: readonly ShardKey[]): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#deletes.push({ request: keys, resolve, reject });
      this.#startIfIdle();
    });
  }

  /** Waits until all queued work is done and written to the index. */
  async close(): Promise<void> {
    while (this.#busy) await this.#running;
    await this.#rowsFree;
    await this.#indexFree;
    await this.publisher.close();
  }

  #startIfIdle(): void {
    if (this.#busy) return;
    this.#busy = true;
    this.#running = this.#run();
  }

  /** Runs the first step of each batch and passes it on. Three batches may be in different steps at once. */
  async #run(): Promise<void> {
    while (this.#commits.length + this.#deletes.length > 0) {
      // The callers of one batch all return in the same event loop turn. Waiting for its end lets them share
      // the next batch.
      await nextTurn();
      // Wait for the second step before forming the batch, so that the batch grows meanwhile.
      await this.#rowsFree;
      const waitMs = this.#commits.length < FULL_BATCH_COMMITS ? this.#parts.batchDelay.waitMs() : 0;
      if (waitMs > 0) await this.#parts.clock.sleep(waitMs);
      const commits = this.#commits.splice(0, BATCH_MAX);
      const deletes = this.#deletes.splice(0, BATCH_MAX);
      this.#parts.onBatch(commits.length + deletes.length);
      this.#parts.batchDelay.begin(commits.length + deletes.length);
      let written = this.#refuseKnown(commits);
      const overlaps = this.#mayOverlap(written);
      if (overlaps) written = await this.#awaitWrites(written);
      else if (written.some(({ request }) => !request.extent.isInline))
        written = await this.#inSegments(written, (segment, tasks) => this.#syncData(segment, tasks));
      this.#rowsFree = this.#finish(written, deletes, overlaps);
    }
    // Cleared synchronously with the last check of the queues, so a later caller restarts the loop.
    this.#busy = false;
  }

  #mayOverlap(tasks: readonly CommitTask[]): boolean {
    const [only] = tasks;
    if (only === undefined || tasks.length > 1) return false;
    const { extent, expects, segment } = only.request;
    return maySyncWithRow(extent) && expects.kind === 'absent' && !segment.hasStrayRows;
  }

  async #finish(
    written: readonly CommitTask[],
    deletes: readonly DeleteTask[],
    overlaps: boolean,
  ): Promise<void> {
    const persisted = await this.#inSegments(written, (segment, tasks) =>
      overlaps ? this.#syncBoth(segment, tasks) : this.#syncRows(segment, tasks),
    );
    await this.#indexFree;
    this.#indexFree = this.#publish(persisted, deletes);
  }

  /** Rejects commits of existing keys early to save their I/O. The publisher makes the final decision. */
  #refuseKnown(commits: readonly CommitTask[]): readonly CommitTask[] {
    return commits.filter((task) => {
      const { expects, identity } = task.request;
      if (expects.kind !== 'absent' || !this.#isKnown(identity.key)) return true;
      task.resolve('refused');
      return false;
    });
  }

  #isKnown(key: ShardKey): boolean {
    try {
      return this.#parts.index.has(key);
    } catch {
      return false; // the publisher reads the index again, and fails the tasks on an error
    }
  }

  /** Runs a step for the tasks of each segment; a step that fails fails the tasks of its segment. */
  #inSegments<T>(
    tasks: readonly CommitTask[],
    step: (segment: Segment, tasks: readonly CommitTask[]) => Promise<readonly T[]>,
  ): Promise<readonly T[]> {
    const bySegment = groupBy(tasks, (task) => task.request.segment);
    const steps = [...bySegment].map(([segment, own]) =>
      step(segment, own).catch((error: unknown): readonly T[] => {
        for (const task of own) task.reject(error);
        return [];
      }),
    );
    const [only] = steps;
    return only !== undefined && steps.length === 1 ? only : Promise.all(steps).then((all) => all.flat());
  }

  async #syncData(segment: Segment, tasks: readonly CommitTask[]): Promise<readonly CommitTask[]> {
    const handles = handlesOf(segment);
    const whole = await this.#awaitWrites(tasks);
    if (whole.some(({ request }) => !request.extent.isInline && !request.isSynced)) {
      await this.#sync(segment, handles.data.datasync());
    }
    return whole;
  }

  /** A shard whose write failed fails alone. Returns the others. */
  async #awaitWrites(tasks: readonly CommitTask[]): Promise<readonly CommitTask[]> {
    const writes = await Promise.allSettled(tasks.map(({ request }) => request.written));
    return tasks.filter((task, at) => {
      const write = writes[at];
      if (write?.status === 'rejected') task.reject(write.reason);
      return write?.status === 'fulfilled';
    });
  }

  /** Waits for both steps even if one fails, so that no later row is written before they have ended. */
  async #syncBoth(segment: Segment, tasks: readonly CommitTask[]): Promise<readonly Persisted[]> {
    const [rows, data] = await Promise.allSettled([this.#syncRows(segment, tasks), this.syncAhead(segment)]);
    if (data.status === 'rejected') throw data.reason;
    if (rows.status === 'rejected') throw rows.reason;
    return rows.value;
  }

  /** Appends the entries of a batch to the sidecar with one write and one sync. */
  async #syncRows(segment: Segment, tasks: readonly CommitTask[]): Promise<readonly Persisted[]> {
    const handles = handlesOf(segment);
    assert(segment.writers >= tasks.length, 'a writer holds its segment until its commit has ended');
    const start = segment.sidecarEnd;
    const entries = bodyBuffers.take(tasks.reduce((sum, { request }) => sum + entryBytes(request), 0));
    let at = 0;
    const persisted = tasks.map((task) => {
      const { request } = task;
      const offset = start + at;
      const bytes = entryBytes(request);
      const seal = { key: handles.key, nonce: this.#parts.nonces(), offset };
      encodeEntry(entries.subarray(at, at + bytes), request, seal, request.inlineFragments);
      at += bytes;
      const placed = { identity: request.identity, extent: placedExtent(request, offset) };
      return { task, entry: entryOf(placed, offset, bytes), expects: request.expects };
    });
    try {
      await handles.sidecar.pwrite(entries, start);
    } catch (error) {
      segment.hasStrayRows = true;
      throw diskError('writing a sidecar', error);
    } finally {
      bodyBuffers.give(entries);
    }
    assert(segment.sidecarEnd === start, 'one batch at a time appends to a sidecar');
    segment.sidecarEnd = start + at;
    await this.#sync(segment, handles.sidecar.datasync());
    return persisted;
  }

  #sync(segment: Segment, work: Promise<void>): Promise<void> {
    return work.catch((error: unknown) => {
      // ENOSPC of a delayed allocation is still a lost write: the segment is given up whatever the reason.
      const failure = diskError('syncing a segment', error);
      this.#parts.segments.poison(segment, failure);
      throw failure;
    });
  }

  async #publish(persisted: readonly Persisted[], deletes: readonly DeleteTask[]): Promise<void> {
    const keys = deletes.map(({ request }) => request);
    try {
      const { outcomes, removed } = await this.publisher.publish(persisted, keys);
      for (const [at, { task }] of persisted.entries()) task.resolve(present(outcomes[at], 'an outcome'));
      for (const [at, task] of deletes.entries()) task.resolve(present(removed[at], 'a count'));
    } catch (error) {
      for (const { task } of persisted) task.reject(error);
      for (const task of deletes) task.reject(error);
    }
  }
}

/** The extent of a shard whose entry begins at `entryOffset`. */
function placedExtent({ extent, record }: CommitRequest, entryOffset: number): Format2Extent {
  if (!extent.isInline) return extent;
  const { format, segment, isInline, shardNumber, lengthBytes, keyEpoch, salt } = extent;
  const offset = entryOffset + rowBytes(format, record.length);
  return { format, segment, offset, isInline, shardNumber, lengthBytes, keyEpoch, salt };
}

/** Checked before every step, because another batch may have poisoned the segment. */
function handlesOf({ handles, poison }: Segment): SegmentHandles {
  if (poison !== undefined) throw poison;
  if (handles === undefined) throw new PredastoreError('store-closed', 'the store is closed');
  return handles;
}
