// Runs many repairs with a bounded number of workers.
//
// A worker begins its next repair while its last shard waits for the disk, so that many small shards share
// each sync. More workers would do that too, but their reads would queue ahead of those of clients.
//
// A record is rewritten as a whole, so one commit for each shard of an object with many parts would be
// quadratic. The repairs of such objects are staged, and recorded together every few seconds.
//
// A scan finds repairs in the order of their ids, so less urgent ones must not hold it up. Each priority has
// its own workers. While more urgent repairs succeed, the batch leaves the others to the next scan. A repair
// that hangs or fails defers nothing.

import { sumOf } from '../../base/core/amounts.ts';
import { KIB, MIB } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import { compareOrder, PRIORITIES, type WorkOrder } from '../../base/scheduler/work.ts';
import type { OnWritten } from '../repair/rebuild-shard.ts';
import type { Repair, ShardRepairer, StagedRepair } from './shard-repairer.ts';

/** Repairs that may wait for a worker; `add` waits before it takes more. */
const QUEUED_MAX = 64;
/** Limits the repairs that finish without a worker. A client's write may have to sync their bytes too. */
const FINISHING_MAX = { shards: 32, bytes: 4 * MIB };
/** A longer shard keeps its worker. It would share few syncs, and would delay clients. */
const SMALL_SHARD_BYTES_MAX = 512 * KIB;
/** Far less than the grace after which a copied shard that no record names is collected. */
const RECORD_AFTER_MS = 5_000;
/** Where recording is slow, because an object has many copies, it waits this many times its own duration. */
const RECORD_REST_FACTOR = 5;
const STAGED_MAX = 10_000;
/** So many less urgent repairs are deferred after each success. */
const DEFERRED_MAX = 10_000;

export interface BatchedRepair extends Repair {
  readonly order: WorkOrder;
  readonly isOfLargeRecord: boolean;
}

interface BatchOptions<Item> {
  readonly repairer: Pick<ShardRepairer, 'repair' | 'adopt' | 'stage' | 'record'>;
  readonly workers: number;
  readonly clock: Clock;
  readonly stopping: AbortSignal;
  readonly onDone: (repair: Item) => void;
  readonly onFailure: (repair: Item, error: unknown) => void;
}

export class RepairBatch<Item extends BatchedRepair> {
  /** The most urgent order in whose favour some repairs were left to the next scan. */
  deferredFor: WorkOrder | undefined;
  readonly #options: BatchOptions<Item>;
  readonly #workers = new Map<number, Limiter>();
  /** The most urgent order that has lately succeeded, and how many repairs it may still defer. */
  #leading: { readonly order: WorkOrder; deferrals: number } | undefined;
  readonly #running = new Set<Promise<void>>();
  /** The shard length of each repair that has released its worker. */
  readonly #finishing = new Map<Item, number>();
  #staged = new Map<Item, StagedRepair>();
  #firstStagedMs = 0;
  #recordAfterMs = RECORD_AFTER_MS;

  constructor(options: BatchOptions<Item>) {
    this.#options = options;
  }

  /** Resolves when the repair has been queued. */
  async add(repair: Item): Promise<void> {
    const priority = PRIORITIES[repair.order.kind];
    const workers = this.#workers.get(priority) ?? new Limiter(this.#options.workers, QUEUED_MAX);
    this.#workers.set(priority, workers);
    for (;;) {
      if (this.#defers(repair)) return;
      if (workers.waiting < QUEUED_MAX - 1) break;
      await Promise.race(this.#running);
    }
    const work = this.#runOn(workers, repair).finally(() => this.#running.delete(work));
    this.#running.add(work);
    await this.recordIfDue();
  }

  /** Resolves with whether it recorded anything. */
  async recordIfDue(): Promise<boolean> {
    const { size } = this.#staged;
    const waitedMs = this.#options.clock.monotonicMs() - this.#firstStagedMs;
    if (size === 0 || (waitedMs < this.#recordAfterMs && size < STAGED_MAX)) return false;
    await this.#record();
    return true;
  }

  /** Waits for all repairs and records them. Must be called however the caller ends. */
  async finish(): Promise<void> {
    while (this.#running.size > 0) {
      await Promise.race(this.#running);
      await this.recordIfDue();
    }
    await this.#record();
  }

  #defers({ order }: Item): boolean {
    const leading = this.#leading;
    if (leading === undefined || compareOrder(leading.order, order) >= 0) return false;
    leading.deferrals -= 1;
    if (leading.deferrals === 0) this.#leading = undefined;
    if (compareOrder(leading.order, this.deferredFor ?? leading.order) <= 0) this.deferredFor = leading.order;
    return true;
  }

  #noteSuccess({ order }: Item): void {
    if (compareOrder(order, this.#leading?.order ?? order) <= 0)
      this.#leading = { order, deferrals: DEFERRED_MAX };
  }

  async #runOn(workers: Limiter, repair: Item): Promise<void> {
    const release = await workers.acquire();
    try {
      await this.#run(repair, (lengthBytes) => {
        if (lengthBytes > SMALL_SHARD_BYTES_MAX) return;
        const bytes = sumOf([lengthBytes, ...this.#finishing.values()], (length) => length);
        if (this.#finishing.size >= FINISHING_MAX.shards || bytes > FINISHING_MAX.bytes) return;
        this.#finishing.set(repair, lengthBytes);
        release();
      });
    } finally {
      this.#finishing.delete(repair);
      release();
    }
  }

  async #run(repair: Item, onWritten: OnWritten): Promise<void> {
    const { repairer, clock, stopping, onDone, onFailure } = this.#options;
    if (stopping.aborted || this.#defers(repair)) return;
    const { write, index, move } = repair;
    try {
      if (repair.isOfLargeRecord) {
        const staged = await repairer.stage(repair, onWritten);
        if (this.#staged.size === 0) this.#firstStagedMs = clock.monotonicMs();
        this.#staged.set(repair, staged);
        return;
      }
      const outcome = await (move === undefined
        ? repairer.repair({ write, index, suspect: false, onWritten })
        : repairer.adopt(write, move, onWritten));
      if (outcome === 'rebuilt') this.#noteSuccess(repair);
      onDone(repair);
    } catch (error) {
      onFailure(repair, error);
    }
  }

  async #record(): Promise<void> {
    const { repairer, clock, onDone, onFailure } = this.#options;
    const staged = this.#staged;
    if (staged.size === 0) return;
    this.#staged = new Map();
    const startedMs = clock.monotonicMs();
    const failures = await repairer.record([...staged.values()]);
    this.#recordAfterMs = Math.max(RECORD_AFTER_MS, RECORD_REST_FACTOR * (clock.monotonicMs() - startedMs));
    const slice = new TimeSlice();
    for (const [repair, one] of staged) {
      if (failures.has(one)) onFailure(repair, failures.get(one));
      else onDone(repair);
      if (!failures.has(one) && one.outcome === 'rebuilt') this.#noteSuccess(repair);
      if (slice.isOver) await slice.pause();
    }
  }
}
