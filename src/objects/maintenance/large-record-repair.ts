// Rebuilds all of this node's missing shards of a large record as soon as the repair journal names one of its
// blobs.
//
// The journal has an entry for each blob. Handling them one by one would decode and rewrite the record once
// for each.

import { messageOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { ReferencedBlob, BlobWalk } from '../../metadata/blobs/blob-walk.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import { RepairBatch, type BatchedRepair } from './repair-batch.ts';
import type { ShardRepairer } from './shard-repairer.ts';

/** After a failure, whole records are not tried again for this long. */
const RETRY_MS = 10_000;
/** So many failures in one record mean that a node is away. */
const FAILURES_MAX = 64;

interface RepairLimits {
  readonly workers: number;
  readonly stopping: AbortSignal;
}

export class LargeRecordRepair {
  readonly #context: MaintenanceContext;
  readonly #repairer: ShardRepairer;
  readonly #limits: RepairLimits;
  /** The other entries of a record wait until it has been repaired. */
  readonly #turns = new Limiter(1, Infinity);
  /** Remembers the records that were repaired. */
  #walk: BlobWalk | undefined;
  #failedMs = -Infinity;

  constructor(context: MaintenanceContext, repairer: ShardRepairer, limits: RepairLimits) {
    this.#context = context;
    this.#repairer = repairer;
    this.#limits = limits;
  }

  /**
   * Resolves with true if a large record names the write, and no record says any more that this node lacks a
   * shard of it.
   */
  settle(write: WriteId): Promise<boolean> {
    const { clock, metadata } = this.#context;
    return this.#turns.run(async () => {
      if (clock.monotonicMs() - this.#failedMs < RETRY_MS) return false;
      const isSettled = metadata.blobs.stateOf(write) === 'named' && (await this.#repairAround(write));
      return isSettled && !this.#limits.stopping.aborted;
    });
  }

  close(): void {
    this.#walk?.close();
    this.#walk = undefined;
  }

  async #repairAround(write: WriteId): Promise<boolean> {
    const { clock, logger, metadata } = this.#context;
    const state = { failures: 0, isLarge: true, isThrough: false };
    const onFailure = (repair: BatchedRepair, error: unknown): void => {
      state.failures += 1;
      logger.debug('a shard of a large object was not rebuilt', {
        write: repair.write,
        reason: messageOf(error),
      });
    };
    const batch = new RepairBatch({
      ...this.#limits,
      repairer: this.#repairer,
      clock,
      onDone: () => undefined,
      onFailure,
    });
    const slice = new TimeSlice();
    this.#walk ??= metadata.blobs.walk();
    try {
      for (const page of this.#walk.around([write])) {
        if (page.some(({ isOfLargeRecord }) => !isOfLargeRecord)) state.isLarge = false;
        for (const repair of page.flatMap((names) => this.#pendingOf(names))) await batch.add(repair);
        if (state.failures >= FAILURES_MAX || this.#limits.stopping.aborted) return false;
        if (slice.isOver) await slice.pause();
      }
      state.isThrough = true;
    } finally {
      await batch.finish();
      if (state.failures > 0 || !state.isThrough) {
        this.#failedMs = clock.monotonicMs();
        this.close();
      }
    }
    return state.isLarge && state.failures === 0;
  }

  #pendingOf({ write, blobs, isOfLargeRecord }: ReferencedBlob): readonly BatchedRepair[] {
    if (!isOfLargeRecord) return [];
    const { self } = this.#context;
    const pending = blobs.flatMap(({ nodes, missing = [] }) =>
      missing.filter((index) => nodes[index] === self),
    );
    return [...new Set(pending)].map((index) => ({
      write,
      index,
      order: { kind: 'rebuild' },
      isOfLargeRecord,
    }));
  }
}
