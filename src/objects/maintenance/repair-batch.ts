// Runs many repairs with a bounded number of workers.
//
// A record is rewritten as a whole, so one commit for each shard of an object with many parts would be
// quadratic. The repairs of such objects are staged, and recorded together every few seconds.

import type { Clock } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import type { Repair, ShardRepairer, StagedRepair } from './shard-repairer.ts';

/** Repairs that may wait for a worker; `add` waits before it takes more. */
const QUEUED_MAX = 64;
/** Far less than the grace after which a copied shard that no record names is collected. */
const RECORD_AFTER_MS = 5_000;
/** Where recording is slow, because an object has many copies, it waits this many times its own duration. */
const RECORD_REST_FACTOR = 5;
const STAGED_MAX = 10_000;

export interface BatchedRepair extends Repair {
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
  readonly #options: BatchOptions<Item>;
  readonly #workers: Limiter;
  readonly #running = new Set<Promise<void>>();
  #staged = new Map<Item, StagedRepair>();
  #firstStagedMs = 0;
  #recordAfterMs = RECORD_AFTER_MS;

  constructor(options: BatchOptions<Item>) {
    this.#options = options;
    this.#workers = new Limiter(options.workers, QUEUED_MAX);
  }

  /** Resolves when the repair has been queued. */
  async add(repair: Item): Promise<void> {
    while (this.#workers.waiting >= QUEUED_MAX - 1) await Promise.race(this.#running);
    const work = this.#workers.run(() => this.#run(repair)).finally(() => this.#running.delete(work));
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

  async #run(repair: Item): Promise<void> {
    const { repairer, clock, stopping, onDone, onFailure } = this.#options;
    if (stopping.aborted) return;
    const { write, index, move } = repair;
    try {
      if (repair.isOfLargeRecord) {
        const staged = await repairer.stage(repair);
        if (this.#staged.size === 0) this.#firstStagedMs = clock.monotonicMs();
        this.#staged.set(repair, staged);
        return;
      }
      await (move === undefined
        ? repairer.repair({ write, index, suspect: false })
        : repairer.adopt(write, move));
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
      if (slice.isOver) await slice.pause();
    }
  }
}
