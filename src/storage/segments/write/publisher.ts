// The last step of a commit, which adds, moves or removes shards in the index. committer.ts has made their
// fragments and sidecar rows durable before.
//
// To save syncs, the index rows of new shards are kept in memory and written in batches
// (docs/internals/decisions/0015-late-index.md). For each sidecar that takes new shards the index stores a
// mark: the offset from which crash recovery scans for rows that the index lacks.
//
// Invariants:
//   U1. Publications run one at a time, in call order, so their index lookups are still valid when they are
//       applied.
//   U2. Only a new shard is acknowledged before the index on disk has it, and only if its row comes after a
//       durable mark. Recovery finds it there (index/late-rows.ts). A rebuilt shard that replaces no row is
//       new too.
//   U3. Every other change waits until those shards are in the index, and moves the marks past all published
//       rows, so recovery never restores a deleted shard.
//   U4. A move replaces only the row that it was read from. It has no effect on a shard that was deleted,
//       replaced or moved meanwhile.
//   U5. The periodic flush of late rows runs alongside publications that only add late rows. Those lie behind
//       the marks that it writes. Everything else waits for the flush.

import { PredastoreError, messageOf } from '../../../base/core/errors.ts';
import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import type { ShardKey } from '../../../base/core/shard-key.ts';
import type { Timer } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { Limiter } from '../../../base/platform/limiter.ts';
import type { Extent } from '../format/extent.ts';
import { IndexPlan, type Planned } from '../index/index-plan.ts';
import {
  NO_CHANGE,
  totalsIn,
  type IndexChange,
  type IndexEntry,
  type SegmentTotals,
  type ShardIndex,
} from '../index/shard-index.ts';
import type { SegmentSet } from './segment-set.ts';
import type { Segment } from './segment.ts';
import { assert } from '../../../base/core/assert.ts';

/**
 * Late rows are written to the index at this age or count. This bounds how much of the sidecars recovery must
 * scan.
 */
export interface IndexFlushLimits {
  readonly msMax: number;
  readonly rowsMax: number;
}

/**
 * The precondition for writing a row: the key is absent, no condition, or the key has exactly this extent.
 */
export type RowCondition =
  | { readonly kind: 'absent' }
  | { readonly kind: 'anything' }
  | { readonly kind: 'extent'; readonly extent: Extent };

/** `refused`: the precondition did not hold, so the extent is dead space. */
export type PublishOutcome = 'committed' | 'refused';

/** A shard whose fragments and sidecar row are durable. */
export interface DurableShard {
  readonly entry: IndexEntry;
  readonly expects: RowCondition;
}

/** The results, in the order of the inputs. */
export interface Publication {
  readonly outcomes: readonly PublishOutcome[];
  /** For each list of keys, how many of them existed. */
  readonly removed: readonly number[];
}

export interface PublisherParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly index: ShardIndex;
  readonly segments: SegmentSet;
  readonly lateness: IndexFlushLimits;
}

/** Follows the shards that leave one retired segment, by the offsets of their sidecar rows. */
export interface RemovalWatch {
  /** At the beginning of the watch. Every other shard of the segment was durably dead then. */
  readonly liveShards: number;
  /** A row is added before a lookup in the index can miss it. */
  readonly removedRows: ReadonlySet<number>;
  /** Waits until those removals are durable, and takes them. Rejects if one has an unknown outcome. */
  takeDurable(): Promise<readonly number[]>;
}

export class Publisher {
  readonly #parts: PublisherParts;
  /** For each segment that takes new shards, the end offset of its published rows. */
  readonly #marks = new Map<number, number>();
  /** The segments whose mark is known to be durable. */
  #marked: ReadonlySet<number> = new Set();
  /** The queue stays short, because the committer submits one batch at a time. */
  readonly #turns = new Limiter(1, Infinity);
  #timer: Timer | undefined;
  /** The latest periodic flush. It begins in a turn, but does not keep it. Never rejects. */
  #flushing: Promise<void> = Promise.resolve();
  #watch: { readonly segment: number; readonly removedRows: Set<number> } | undefined;
  /**
   * A publication has failed since the last watch began, so the index on disk may differ from its lookups.
   */
  #isInDoubt = false;

  constructor(parts: PublisherParts) {
    this.#parts = parts;
  }

  /** Applies the shards and then the deletes. If it rejects, their outcome is unknown. */
  publish(shards: readonly DurableShard[], deletes: readonly (readonly ShardKey[])[]): Promise<Publication> {
    const run = (): Promise<Publication> => this.#publish(shards, deletes).catch(this.#doubt);
    if (!this.#turns.hasRoom) return this.#turns.run(run);
    const release = this.#turns.take();
    const publishing = run();
    publishing.then(release, release);
    return publishing;
  }

  /** Runs `work` with a watch on a retired segment that has no writer. Calls must not overlap. */
  async watching<T>(segment: Segment, work: (watch: RemovalWatch) => Promise<T>): Promise<T> {
    const { index } = this.#parts;
    const removedRows = new Set<number>();
    const liveShards = await this.#afterFlush(async () => {
      assert(segment.retired && segment.writers === 0, 'a watched segment gets no new shards');
      // Without its mark, no start adds a row of this segment to the index.
      if (this.#isInDoubt || this.#marks.has(segment.number)) await this.#catchUp();
      // An empty transaction would not be synced.
      if (this.#isInDoubt) await index.setStateSequence(index.stateSequence);
      this.#isInDoubt = false;
      assert(this.#watch === undefined, 'one segment is watched at a time');
      this.#watch = { segment: segment.number, removedRows };
      return segment.totals.liveShards;
    });
    const take = (): Promise<readonly number[]> => {
      if (this.#isInDoubt)
        return Promise.reject(new PredastoreError('store-failed', 'a commit of the index has failed'));
      const rows = [...removedRows];
      removedRows.clear();
      return Promise.resolve(rows);
    };
    try {
      return await work({ liveShards, removedRows, takeDurable: () => this.#turns.run(take) });
    } finally {
      this.#watch = undefined;
    }
  }

  /**
   * Call it after the last publication. Writes all late rows to the index and removes the marks. Never
   * rejects.
   */
  close(): Promise<void> {
    return this.#afterFlush(async () => {
      if (this.#marks.size + this.#marked.size + this.#parts.index.lateRows === 0) return;
      this.#marks.clear();
      await this.#catchUpOrLog();
    });
  }

  #afterFlush<T>(work: () => MaybePromise<T>): Promise<T> {
    return this.#turns.run(() => this.#flushing.then(work));
  }

  readonly #doubt = (error: unknown): never => {
    this.#isInDoubt = true;
    throw error;
  };

  async #publish(
    shards: readonly DurableShard[],
    deletes: readonly (readonly ShardKey[])[],
  ): Promise<Publication> {
    const { index, segments, lateness } = this.#parts;
    if (index.lateRows >= lateness.rowsMax) await this.#flushing;
    // Must run before planning, because it removes the marks of retired segments.
    if (index.lateRows >= lateness.rowsMax) await this.#catchUp();
    const plan = new IndexPlan({
      find: (key) => index.get(key),
      totalsOf: (number) => segments.find(number)?.totals,
      onRemoval: ({ extent, rowOffset }) => {
        if (extent.segment === this.#watch?.segment) this.#watch.removedRows.add(rowOffset);
      },
    });
    const outcomes = shards.map((shard) => planPut(plan, shard));
    const removed = deletes.map((keys) => keys.filter((key) => plan.remove(key)).length);
    const mayBeLate = plan.onlyAdds && shards.every((shard) => this.#isFound(shard));
    if (!mayBeLate) await this.#flushing;
    if (!plan.isEmpty && !mayBeLate && index.lateRows > 0) await this.#catchUp();
    for (const shard of shards) this.#moveMark(shard);
    if (plan.isEmpty) return { outcomes, removed };
    if (mayBeLate) this.#applyLate(plan.change());
    else await this.#applyNow(plan.change());
    this.#adopt(plan.totals);
    if (plan.lostCount) await this.#recount();
    return { outcomes, removed };
  }

  /** Whether crash recovery would find the shard in its sidecar, provided that the index lacks its key. */
  #isFound({ entry, expects }: DurableShard): boolean {
    return expects.kind !== 'extent' && this.#marked.has(entry.extent.segment);
  }

  #moveMark({ entry, expects }: DurableShard): void {
    assert(entry.rowOffset >= (this.#marks.get(entry.extent.segment) ?? 0), 'rows are published in order');
    // Compaction's segments get no mark, because recovery would mistake a copy of a deleted shard for a new
    // shard.
    if (expects.kind !== 'extent') this.#marks.set(entry.extent.segment, entry.rowOffset + entry.rowBytes);
  }

  #applyLate(change: IndexChange): void {
    this.#parts.index.applyLate(change);
    this.#timer ??= this.#parts.clock.after(this.#parts.lateness.msMax, () => {
      void this.#afterFlush(() => {
        if (this.#parts.index.lateRows > 0) this.#flushing = this.#catchUpOrLog();
      });
    });
  }

  async #applyNow(change: IndexChange): Promise<void> {
    const { index, segments } = this.#parts;
    assert(index.lateRows === 0, 'late rows reach the index before any other change');
    try {
      await this.#write(change);
    } catch (error) {
      // The outcome is unknown, so reload the totals from the index.
      segments.adopt(index.count());
      throw error;
    }
  }

  /** Uses a separate transaction, so that it can be repeated after any failure. */
  async #catchUp(): Promise<void> {
    this.#timer?.cancel();
    this.#timer = undefined;
    await this.#write(NO_CHANGE).catch(this.#doubt);
  }

  async #catchUpOrLog(): Promise<void> {
    try {
      await this.#catchUp();
    } catch (error) {
      this.#parts.logger.error(
        'failed to write new shards to the index; a later commit or the next start will add them',
        {
          reason: messageOf(error),
        },
      );
    }
  }

  async #write(change: IndexChange): Promise<void> {
    const { index, segments } = this.#parts;
    for (const number of this.#marks.keys()) {
      if (segments.find(number)?.retired !== false) this.#marks.delete(number);
    }
    this.#marked = new Set([...this.#marked].filter((number) => this.#marks.has(number)));
    await index.apply(change, this.#marks);
    this.#marked = new Set(this.#marks.keys());
  }

  #adopt(totals: ReadonlyMap<number, SegmentTotals>): void {
    for (const [number, alive] of totals) {
      const segment = this.#parts.segments.find(number);
      if (segment === undefined) continue;
      segment.totals = alive;
      this.#parts.segments.settle(segment);
    }
  }

  /**
   * Recomputes all totals after a corrupt row was removed. Its segment is unknown and would otherwise never
   * be removed.
   */
  async #recount(): Promise<void> {
    const { index, segments, logger } = this.#parts;
    logger.warn('removed a damaged index row; recomputing the segment totals');
    try {
      const counted = index.recount();
      const totals = new Map([...segments.all()].map(({ number }) => [number, totalsIn(counted, number)]));
      await this.#write({ ...NO_CHANGE, totals });
      this.#adopt(totals);
    } catch (error) {
      logger.error('failed to recompute the segment totals', { reason: messageOf(error) });
    }
  }
}

function planPut(plan: IndexPlan, { entry, expects }: DurableShard): PublishOutcome {
  assert(
    expects.kind !== 'extent' || expects.extent.shardNumber === entry.extent.shardNumber,
    'a moved shard keeps its number',
  );
  if (!isExpected(plan.find(entry.key), expects)) return 'refused';
  plan.put(entry);
  return 'committed';
}

function isExpected(found: Planned, expects: RowCondition): boolean {
  if (expects.kind === 'anything') return true;
  if (expects.kind === 'absent') return found === undefined;
  if (found === undefined || found === 'damaged') return false;
  const { segment, offset, isInline, shardNumber } = expects.extent;
  const { extent } = found;
  const isSamePlace = extent.segment === segment && extent.isInline === isInline && extent.offset === offset;
  return isSamePlace && extent.shardNumber === shardNumber;
}
