// Runs background work. `Task` repeats a step, and `supervise` watches work that runs once. In both cases a
// failure is neither swallowed nor an unhandled rejection.
//
// A task is listed under its clock while it runs. Each node has its own clock, so `tasksOf` finds the tasks
// of a node without any wiring.
//
// Invariants:
//   1. The steps of a task never overlap. A wake-up during a step starts another step right after it.
//   2. A task with `onFailure` continues after a failed step. Any other task is listed as failed until a
//      later step succeeds. Only a bug ends it, because a damaged view or a failed system call can pass.
//   3. Every task has an entry in task-stops.ts, which says how an operator learns that it has stopped.

import { messageOf, rootCodeOf } from '../core/errors.ts';
import { untilTickMs, type Clock } from './clock.ts';
import type { Logger } from './log.ts';
import { reportsFailingSteps, type TASK_STOPS, type TaskName } from './task-stops.ts';

/** A pause that sets no timer. */
export const AT_ONCE = -1;
/** In place of a pause: the work is complete, and the task ends. */
export const DONE = -2;
/** Node.js has no longer timers. */
const PAUSE_MAX_MS = 2 ** 31 - 1;
/** A task that is listed as failed tries again after this time at the latest. */
const RETRY_MS_MAX = 30_000;
/** A step that lasts this long, such as the term of a leader, has worked even if it ends with a failure. */
const WORKING_STEP_MS = 10 * 60_000;
/** Fewer failed steps in a row may be a coincidence, if the task seldom runs. */
const FAILED_STEPS_MIN = 3;

export interface TaskOptions {
  /** A constant, because it labels metrics. It reads well before "failed". */
  readonly name: TaskName;
  readonly clock: Clock;
  /** Stops the task, as `stop` does. */
  readonly signal?: AbortSignal;
  /** May resolve with the pause that follows it, for example to throttle itself. */
  readonly step: ((task: Task) => Promise<number | undefined>) | ((task: Task) => Promise<void> | void);
  /** The pause after any other step. Absent: the longest, almost 25 days. */
  readonly intervalMs?: number | (() => number);
  /** The pause before the first step. Absent: the first step begins within `run`. */
  readonly firstAfterMs?: number;
  /** Sets both `intervalMs` and `firstAfterMs`. */
  readonly everyMs?: number | (() => number);
  /** A pause of this length ends on a multiple of it, so that an idle node wakes once for several tasks. */
  readonly sharedTickMs?: number;
  /** Subscribes to events that end the pause. Returns the function that unsubscribes. */
  readonly wakeOn?: (wake: () => void) => () => void;
  readonly onFailure?: (reason: string, isStopping: boolean) => void;
  /** The pause after a failed step. Absent: the interval. */
  readonly retryMs?: number;
  /** A failed step leaves the next one no less to do, so it counts as failed however long it has lasted. */
  readonly startsOver?: boolean;
  /** Describes how far the work is, for operators. */
  readonly progress?: () => string | undefined;
}

/** Only these may have `onFailure`, with which a task never causes the finding `task-failed`. */
export type RetryingTaskName = {
  [Name in TaskName]: 'task-failed' extends keyof (typeof TASK_STOPS)[Name] ? never : Name;
}[TaskName];

type StartableOptions = TaskOptions & ({ readonly onFailure?: never } | { readonly name: RetryingTaskName });

interface TaskStatus extends Readonly<Totals> {
  readonly name: string;
  /** `standby`: this node is not chosen to do the work. */
  readonly state: 'running' | 'waiting' | 'standby' | 'failed';
  /** For how long every step has thrown or noted a failure. */
  readonly failingMs: number | undefined;
  readonly progress: string | undefined;
  readonly lastError: { readonly reason: string; readonly atMs: number } | undefined;
}

interface Totals {
  /** The steps that have ended. */
  runs: number;
  failures: number;
}

interface Registry {
  readonly tasks: Set<Task>;
  readonly totals: Map<string, Totals>;
}

const registries = new WeakMap<Clock, Registry>();

function registryOf(clock: Clock): Registry {
  const registry = registries.get(clock) ?? { tasks: new Set(), totals: new Map() };
  registries.set(clock, registry);
  return registry;
}

/** The tasks that run on `clock`, and those that a bug has ended. */
export function tasksOf(clock: Clock): TaskStatus[] {
  return [...registryOf(clock).tasks].map((task) => task.status);
}

/** By name. They include the tasks that have stopped, so they never fall. */
export function taskTotalsOf(clock: Clock): ReadonlyMap<string, Readonly<Totals>> {
  return registryOf(clock).totals;
}

export class Task {
  readonly #options: TaskOptions;
  readonly #totals: Totals;
  #woken = new AbortController();
  #isStopped = false;
  #running: Promise<void> = Promise.resolve();
  #state: TaskStatus['state'] = 'waiting';
  /** The last step has failed, and the task has no `onFailure`. */
  #isFailing = false;
  #logger: Logger | undefined;
  #runs = 0;
  #failures = 0;
  #lastError: TaskStatus['lastError'];
  /** The latest steps, if all of them have failed. The times are on the monotonic clock. */
  #failedSteps: { readonly count: number; readonly firstMs: number; readonly lastMs: number } | undefined;
  /** Set only during a step that follows a failed one. */
  #stepBeganMs: number | undefined;
  #hasNotedFailure = false;

  constructor(options: StartableOptions) {
    const { totals } = registryOf(options.clock);
    this.#options = options;
    this.#totals = totals.get(options.name) ?? { runs: 0, failures: 0 };
    totals.set(options.name, this.#totals);
  }

  get status(): TaskStatus {
    return {
      name: this.#options.name,
      state: this.#isFailing ? 'failed' : this.#state,
      runs: this.#runs,
      failures: this.#failures,
      failingMs: this.#failingMs(),
      progress: this.#options.progress?.(),
      lastError: this.#lastError,
    };
  }

  /** Fires when the task is woken or stopped during the current step. */
  get interrupted(): AbortSignal {
    return this.#woken.signal;
  }

  /** Resolves when the task has stopped. Rejects if a bug ends it. */
  run(): Promise<void> {
    this.#running = this.#loop();
    return this.#running;
  }

  /** Runs the task, and logs the failures that no `onFailure` handles. */
  start(logger: Logger): this {
    this.#logger = logger;
    supervise(this.run(), logger, this.#options.name);
    return this;
  }

  /** Begins the next step now, or after the current one. */
  wake(): void {
    this.#woken.abort();
  }

  /** Resolves when the current step has ended. */
  stop(): Promise<void> {
    this.#halt();
    return this.#running;
  }

  /**
   * For a step that only one node may take: waits for `choice`, such as a lease. The task is on standby
   * meanwhile, and until its next step if the result is undefined or false.
   */
  async whenChosen<T>(choice: Promise<T>): Promise<T> {
    this.#state = 'standby';
    const result = await choice;
    if (result !== undefined && result !== false) this.#state = 'running';
    return result;
  }

  /** Records a failure. A step calls it for the failures that it handles itself. */
  noteFailure(reason: string): void {
    this.#hasNotedFailure = true;
    this.#failures += 1;
    this.#totals.failures += 1;
    this.#lastError = { reason, atMs: this.#options.clock.nowMs() };
  }

  /** For work that a step begins but does not wait for. Records and logs its failure. */
  supervise(work: Promise<unknown>, logger: Logger): void {
    work.catch((error: unknown) => this.noteFailure(messageOf(error)));
    supervise(work, logger, this.#options.name);
  }

  readonly #halt = (): void => {
    this.#isStopped = true;
    this.wake();
  };

  async #loop(): Promise<void> {
    const { signal, wakeOn } = this.#options;
    const listed = this.#register();
    const unsubscribe = wakeOn?.(() => this.wake());
    if (signal?.aborted === true) this.#halt();
    signal?.addEventListener('abort', this.#halt);
    try {
      const firstAfterMs = this.#firstAfterMs();
      if (firstAfterMs !== undefined) await this.#pause(firstAfterMs);
      while (!this.#isStopped) {
        const pauseMs = await this.#step();
        if (pauseMs === DONE) break;
        if (pauseMs !== AT_ONCE) await this.#pause(pauseMs);
      }
      listed.delete(this);
    } catch (error) {
      this.#state = 'failed';
      throw error;
    } finally {
      unsubscribe?.();
      signal?.removeEventListener('abort', this.#halt);
    }
  }

  /** The task replaces a failed one of the same name, which bounds the list. */
  #register(): Set<Task> {
    const { clock, name } = this.#options;
    const listed = registryOf(clock).tasks;
    for (const task of listed)
      if (task.#state === 'failed' && task.#options.name === name) listed.delete(task);
    return listed.add(this);
  }

  /** Resolves with the pause that follows. */
  async #step(): Promise<number> {
    const { name, step, onFailure, retryMs } = this.#options;
    if (this.interrupted.aborted) this.#woken = new AbortController();
    this.#state = 'running';
    this.#stepBeganMs = this.#failedSteps && this.#options.clock.monotonicMs();
    try {
      const pauseMs = await step(this);
      this.#isFailing = false;
      return typeof pauseMs === 'number' ? pauseMs : this.#intervalMs();
    } catch (error) {
      this.noteFailure(messageOf(error));
      if (onFailure !== undefined) {
        onFailure(messageOf(error), this.#isStopped);
        return retryMs ?? this.#intervalMs();
      }
      if (isBug(error)) throw error;
      this.#isFailing = true;
      if (!this.#isStopped) this.#logger?.error(`${name} failed`, { error });
      return retryMs ?? Math.min(this.#intervalMs(), RETRY_MS_MAX);
    } finally {
      this.#endStep();
    }
  }

  #endStep(): void {
    this.#runs += 1;
    this.#totals.runs += 1;
    if (this.#state === 'running') this.#state = 'waiting';
    if (this.#hasNotedFailure && !this.#isWorking()) {
      const lastMs = this.#options.clock.monotonicMs();
      const { count = 0, firstMs = lastMs } = this.#failedSteps ?? {};
      this.#failedSteps = { count: count + 1, firstMs, lastMs };
    } else this.#failedSteps = undefined;
    this.#hasNotedFailure = false;
    this.#stepBeganMs = undefined;
  }

  #isWorking(): boolean {
    if (this.#options.startsOver === true) return false;
    const beganMs = this.#stepBeganMs;
    return beganMs !== undefined && this.#options.clock.monotonicMs() - beganMs >= WORKING_STEP_MS;
  }

  #failingMs(): number | undefined {
    const steps = this.#failedSteps;
    if (steps === undefined || steps.count < FAILED_STEPS_MIN || this.#isWorking()) return undefined;
    return reportsFailingSteps(this.#options.name) ? steps.lastMs - steps.firstMs : undefined;
  }

  #firstAfterMs(): number | undefined {
    return this.#options.everyMs === undefined ? this.#options.firstAfterMs : this.#intervalMs();
  }

  #intervalMs(): number {
    const { everyMs = Infinity, intervalMs = everyMs } = this.#options;
    return typeof intervalMs === 'number' ? intervalMs : intervalMs();
  }

  #pause(pauseMs: number): Promise<void> {
    const { clock, sharedTickMs } = this.#options;
    const delayMs = pauseMs === sharedTickMs ? untilTickMs(clock, pauseMs) : Math.min(pauseMs, PAUSE_MAX_MS);
    return clock.sleep(delayMs, this.interrupted);
  }
}

/** Other failures have a code of ours, of a system call or of LMDB. Node.js reports misuse as `ERR_`. */
function isBug(error: unknown): boolean {
  const hasCode = typeof error === 'object' && error !== null && 'code' in error;
  return !hasCode || /^(internal$|ERR_)/.test(rootCodeOf(error) ?? '');
}

/** An `onFailure` that logs a warning, unless the task is stopping. */
export function warnOfFailure(logger: Logger, message: string): NonNullable<TaskOptions['onFailure']> {
  return (reason, isStopping) => {
    if (!isStopping) logger.warn(message, { reason });
  };
}

/** Logs a failure of background work; `what` names the work in the message. */
export function supervise(work: Promise<unknown>, logger: Logger, what: string): void {
  work.catch((error: unknown) => logger.error(`${what} failed`, { error }));
}

/** Ignores a promise whose failure is reported elsewhere or is irrelevant; `_why` documents which. */
export function settled(work: Promise<unknown>, _why: string): void {
  work.then(
    () => undefined,
    () => undefined,
  );
}
