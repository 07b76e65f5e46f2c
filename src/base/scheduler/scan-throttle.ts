// Limits the share of event-loop time that the scans of all records take from requests.
//
// A scan of ten thousand objects finishes almost at once, but one of twenty million needs a quarter of an
// hour of CPU time. A scan therefore does its first second of work fast, and continues at the routine share.
// It stays fast while it finds work or a caller waits for it.
//
// Invariant: the shares apply to all scans of a node together.

import type { Clock } from '../platform/clock.ts';
import { TimeBudget } from '../platform/throttle.ts';
import { SCAN_SHARES } from './tuning.ts';

const FAST_MS = 1_000;
/** Above this CPU utilization, all the time that a scan takes is taken from requests. */
const BUSY = 0.75;
/** A longer step was stalled by something else, such as a frozen process or a disk that spun up. */
const STEP_MS_MAX = 250;

interface BudgetParts {
  readonly clock: Clock;
  readonly cpuUtilization: () => number;
  readonly hasClients: () => boolean;
}

export class ScanBudget {
  readonly #parts: BudgetParts;
  readonly #all: TimeBudget;
  readonly #routine: TimeBudget;

  constructor(parts: BudgetParts) {
    this.#parts = parts;
    this.#all = new TimeBudget(parts.clock);
    this.#routine = new TimeBudget(parts.clock);
  }

  /** Charges a step that has just ended, and returns the pause that must follow it. */
  spend(stepMs: number, isFast: boolean): number {
    const { cpuUtilization, hasClients } = this.#parts;
    this.#all.spend(stepMs / SCAN_SHARES[hasClients() ? 'fastBesideClients' : 'fast']);
    if (isFast) return this.#all.waitMs;
    this.#routine.spend(stepMs / SCAN_SHARES[cpuUtilization() > BUSY ? 'routineOnBusyCpus' : 'routine']);
    return Math.max(this.#all.waitMs, this.#routine.waitMs);
  }
}

/** Paces one scan at a time. `Scheduler.scanThrottle` creates it. */
export class ScanThrottle {
  readonly #budget: ScanBudget;
  readonly #clock: Clock;
  readonly #stopping: AbortSignal;
  #startMs = 0;
  #fastMs = 0;
  #isNextWanted = false;

  constructor(budget: ScanBudget, clock: Clock, stopping: AbortSignal) {
    this.#budget = budget;
    this.#clock = clock;
    this.#stopping = stopping;
  }

  beginScan(): void {
    this.#fastMs = this.#isNextWanted ? Infinity : FAST_MS;
    this.#isNextWanted = false;
    this.begin();
  }

  /** Starts a step. The time since the last pause is not charged. */
  begin(): void {
    this.#startMs = this.#clock.monotonicMs();
  }

  /** A caller waits for the next scan, and therefore for the current one. */
  expedite(): void {
    this.#fastMs = Infinity;
    this.#isNextWanted = true;
  }

  /** Replaces `rest` after a step that found work and waited for it, because more is likely to be near. */
  found(): Promise<void> {
    this.#fastMs = Math.max(this.#fastMs, FAST_MS);
    return this.#pause(0);
  }

  rest(): Promise<void> {
    const stepMs = Math.min(STEP_MS_MAX, this.#clock.monotonicMs() - this.#startMs);
    this.#fastMs -= stepMs;
    return this.#pause(this.#budget.spend(stepMs, this.#fastMs > 0));
  }

  async #pause(pauseMs: number): Promise<void> {
    if (!this.#stopping.aborted) await this.#clock.sleep(Math.max(1, Math.round(pauseMs)), this.#stopping);
    this.begin();
  }
}
