// Starts and stops the background tasks of a node: repair, scrubbing, orphan collection, lifecycle rules and
// metadata backups.

import { calendarOf } from '../expiry.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import {
  supervise,
  Task,
  warnOfFailure,
  type RetryingTaskName,
  type TaskOptions,
} from '../../base/platform/task.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { counted } from '../../base/core/amounts.ts';
import { RepairQueue } from './repair-queue.ts';
import { RepairSweep } from './repair-sweep.ts';
import { Lifecycle, type LifecycleSources } from './lifecycle.ts';
import type { LossCount } from './lost/loss-count.ts';
import type { NodeLosses } from './lost/loss-reports.ts';
import type { MaintenanceContext } from './maintenance-context.ts';
import type { MetadataBackups } from './metadata-backups.ts';
import { Orphans } from './orphans.ts';
import { Scrub, type ScrubLimits } from './scrub.ts';
import { ShardRepairer } from './shard-repairer.ts';

export interface MaintenancePlan {
  readonly repair: { readonly enabled: boolean; readonly workers: number; readonly intervalMs: number };
  readonly scrub: { readonly enabled: boolean } & ScrubLimits;
  readonly orphans: { readonly enabled: boolean; readonly graceMs: number; readonly intervalMs: number };
  readonly lifecycle: {
    readonly enabled: boolean;
    readonly intervalMs: number;
    readonly deletionsPerSecondMax: number;
    /** A debug setting: how long a day of a rule is; absent: a day, and rules become due at midnight UTC. */
    readonly debugDayMs?: number;
  };
  readonly copies: { readonly enabled: boolean };
}

export type MaintenanceReport = Maintenance['report'];

export type MaintenanceTask = 'repair' | 'scrub' | 'orphans' | 'lifecycle' | 'copies';

/** The dependencies of lifecycle rules and metadata backups, in addition to those of all tasks. */
export type MaintenanceStores = Pick<LifecycleSources, 'objects' | 'multipart' | 'random'> & {
  /** Absent if this process makes no metadata backups. */
  readonly copies?: MetadataBackups;
};

/**
 * Checks in each shortened debug day, so that objects expire promptly; at most one for each DEBUG_LOOK_MS.
 */
const DEBUG_LOOKS_A_DAY = 10;
const DEBUG_LOOK_MS = 100;

/** Delays after startup, so that the node serves requests before it starts background work. */
const SWEEP_AFTER_MS = 10_000;
const SCRUB_AFTER_MS = 60_000;

const TASKS: readonly MaintenanceTask[] = ['repair', 'scrub', 'orphans', 'lifecycle', 'copies'];

export class Maintenance {
  /** Updated after every sweep. Undefined until the node has started it. */
  losses: LossCount | undefined;
  readonly #stopping = new AbortController();
  readonly #repairer: ShardRepairer;
  readonly #queue: RepairQueue;
  readonly #sweep: RepairSweep;
  readonly #scrub: Scrub;
  readonly #orphans: Orphans;
  readonly #lifecycle: Lifecycle;
  readonly #copies: MetadataBackups | undefined;
  readonly #tasks: Readonly<Record<MaintenanceTask, Task>>;
  /** The count can take many minutes, so it runs beside the sweeps. */
  readonly #counting: Task;
  #isCountDue = false;
  readonly #running: Promise<unknown>;
  readonly disabled: readonly MaintenanceTask[];

  constructor(context: MaintenanceContext, stores: MaintenanceStores, plan: MaintenancePlan) {
    const stopping = this.#stopping.signal;
    const { workers } = plan.repair;
    this.#repairer = new ShardRepairer(context, stopping);
    this.#queue = new RepairQueue(context, this.#repairer, stopping);
    this.#queue.onDamage = (write) => {
      if (this.losses?.has(write) !== true) this.#tasks.repair.wake();
    };
    this.#sweep = new RepairSweep(context, this.#repairer, { stopping, workers });
    const scrubBackups = (): Promise<number> => this.#scrubBackups();
    this.#scrub = new Scrub(context, this.#repairer, { limits: plan.scrub, stopping, scrubBackups });
    this.#orphans = new Orphans(context, { graceMs: plan.orphans.graceMs, stopping });
    const { deletionsPerSecondMax } = plan.lifecycle;
    const lifecycleLimits = { calendar: calendarOf(plan.lifecycle), deletionsPerSecondMax, stopping };
    this.#lifecycle = new Lifecycle({ ...context, ...stores }, lifecycleLimits);
    this.#copies = stores.copies;
    this.#tasks = this.#createTasks(context, plan);
    this.#counting = taskOf(context, {
      name: 'the count of lost objects',
      startsOver: true,
      step: async () => (this.#isCountDue ? this.losses?.update(stopping) : undefined),
    });
    const enabled = TASKS.filter((task) => plan[task].enabled);
    this.disabled = TASKS.filter((task) => !plan[task].enabled);
    this.#running = Promise.all([
      ...enabled.map((task) => this.#tasks[task].run()),
      ...(plan.repair.enabled ? [this.#queue.run(workers), this.#counting.run()] : []),
    ]);
    supervise(this.#running, context.logger, 'maintenance');
  }

  get report() {
    const { completed, postponed } = this.#queue.totals;
    const { report } = this.#sweep;
    return {
      repair: {
        ...this.#repairer.totals,
        ...report,
        journalCompleted: completed,
        journalPostponed: postponed,
      },
      scrub: this.#scrub.report,
      orphans: this.#orphans.report,
      lifecycle: this.#lifecycle.report,
      copies: this.#copies?.report,
    };
  }

  /**
   * The first sweep of a process must end before it can say that nothing is lost. A later one raises a doubt
   * with the first shard that it cannot rebuild, and the count settles that.
   */
  get nodeLosses(): NodeLosses {
    const buckets = this.losses?.buckets;
    if (buckets !== undefined) return { isComplete: true, buckets: Object.fromEntries(buckets) };
    const { completedPass, running, failed } = this.#sweep.report;
    const isInDoubt = completedPass === 0 || (running && failed > 0) || this.#isCountDue;
    return { isComplete: !isInDoubt || this.disabled.includes('repair'), buckets: {} };
  }

  /** Whether a shard of this node is missing or corrupt, or no sweep has looked yet. */
  get mayLackShards(): boolean {
    const { completedPass, missing } = this.#sweep.report;
    const isUnchecked = completedPass === 0 && !this.disabled.includes('repair');
    return isUnchecked || missing > 0 || this.damagedWrites.length > 0;
  }

  /** The writes with a shard that a reader or scrubbing has reported, and that could not be rebuilt. */
  get damagedWrites(): readonly WriteId[] {
    return this.#queue.damagedWrites;
  }

  /** Starts a task now. With `accept`, an operator confirms that the orphans held back may be deleted. */
  ask(task: MaintenanceTask, accept = false): void {
    if (task === 'repair') this.#sweep.expedite();
    if (task === 'orphans') this.#orphans.expedite();
    if (task === 'scrub') this.#scrub.expedite();
    if (task === 'lifecycle') this.#lifecycle.expedite();
    if (task === 'orphans' && accept) this.#orphans.accept();
    this.#tasks[task].wake();
  }

  /** Runs `add`, which takes a disk with shards into the store, and then checks where they come from. */
  async whileAddingShards(add: () => Promise<void>): Promise<void> {
    await this.#orphans.whileAddingShards(add);
    this.ask('orphans');
  }

  /** Stops every task after its current step. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await Promise.all([
      this.#running,
      this.#counting.stop(),
      ...TASKS.map((task) => this.#tasks[task].stop()),
    ]);
  }

  async #scrubBackups(): Promise<number> {
    if (this.#copies === undefined) return 0;
    const { newestMs } = this.#copies.report;
    const damaged = await this.#copies.scrub(this.#stopping.signal);
    if (this.#copies.report.newestMs < newestMs) this.#tasks.copies.wake();
    return damaged;
  }

  async #sweepAndCountLosses(): Promise<void> {
    await this.#sweep.pass();
    this.#queue.dropUnreferenced();
    const { missing, protection } = this.#sweep.report;
    if (missing === 0) this.#queue.expedite();
    // A failed move between two members leaves no shard missing.
    this.#isCountDue =
      missing + (protection?.unplaced ?? 0) + this.damagedWrites.length > 0 ||
      this.losses?.lacksSecrets === true;
    if (this.#isCountDue) this.#counting.wake();
    else this.losses?.clear();
  }

  #createTasks(context: MaintenanceContext, plan: MaintenancePlan): Readonly<Record<MaintenanceTask, Task>> {
    const lifecycleIntervalMs = lookEveryMs(plan.lifecycle);
    return {
      repair: taskOf(context, {
        name: 'the sweep for lost shards',
        startsOver: true,
        firstAfterMs: SWEEP_AFTER_MS,
        intervalMs: plan.repair.intervalMs,
        step: () => this.#sweepAndCountLosses(),
        progress: () => `${this.#sweep.report.blobs} of about ${this.#sweep.report.total} blobs checked`,
      }),
      scrub: taskOf(context, {
        name: 'scrubbing',
        firstAfterMs: Math.max(SCRUB_AFTER_MS, this.#scrub.restMs()),
        intervalMs: () => Math.max(SCRUB_AFTER_MS, this.#scrub.restMs()),
        step: () => this.#scrub.pass(),
        progress: () => `${counted(this.#scrub.report.shards, 'shard')} checked`,
      }),
      orphans: taskOf(context, {
        name: 'the search for orphans',
        startsOver: true,
        firstAfterMs: Math.min(plan.orphans.graceMs, plan.orphans.intervalMs),
        intervalMs: plan.orphans.intervalMs,
        step: () => this.#orphans.pass(),
        progress: () => `${counted(this.#orphans.report.shards, 'shard')} checked`,
      }),
      lifecycle: taskOf(context, {
        name: 'the lifecycle pass',
        firstAfterMs: Math.min(SWEEP_AFTER_MS, lifecycleIntervalMs),
        intervalMs: lifecycleIntervalMs,
        step: () => this.#lifecycle.pass(),
        progress: () => `${counted(this.#lifecycle.report.examined, 'record')} examined`,
      }),
      copies: taskOf(context, {
        name: 'the metadata backup',
        firstAfterMs: this.#copies?.firstAfterMs ?? Infinity,
        intervalMs: () => this.#copies?.restMs() ?? Infinity,
        step: async () => this.#copies?.pass(this.#stopping.signal),
      }),
    };
  }
}

/** No pause is longer than a day. A pass that is not due yet does nothing. */
function taskOf(
  { clock, logger }: MaintenanceContext,
  options: Omit<TaskOptions, 'clock'> & { readonly name: RetryingTaskName },
): Task {
  const { firstAfterMs = DAY_MS, intervalMs = DAY_MS } = options;
  return new Task({
    ...options,
    clock,
    firstAfterMs: Math.min(firstAfterMs, DAY_MS),
    intervalMs: () => Math.min(typeof intervalMs === 'number' ? intervalMs : intervalMs(), DAY_MS),
    onFailure: warnOfFailure(logger, `${options.name} was interrupted`),
  });
}

function lookEveryMs({ intervalMs, debugDayMs }: MaintenancePlan['lifecycle']): number {
  if (debugDayMs === undefined) return intervalMs;
  return Math.min(intervalMs, Math.max(DEBUG_LOOK_MS, debugDayMs / DEBUG_LOOKS_A_DAY));
}
