// Limits the share of event-loop time that a scan of all records takes from requests.
//
// A scan of ten thousand objects finishes almost at once, but one of twenty million needs a quarter of an
// hour of CPU time. A scan therefore does its first second of work at 50 % of the event loop, and continues
// at 2.5 %, or 0.5 % when the CPUs are busy. It runs at 50 % while it finds work or a caller waits for it.

import type { Clock } from '../platform/clock.ts';
import type { MaintenanceContext } from './maintenance-context.ts';

const HASTE_MS = 1_000;
const HASTY_SHARE = 0.5;
const ROUTINE_SHARE = 0.025;
/** On a machine that is so busy, all that a walk takes is taken from requests. */
const CROWDED = 0.75;
const CROWDED_SHARE = 0.005;
/** A step that took longer stood still for reasons of its own: a frozen process, a disk that woke up. */
const STEP_MS_MAX = 250;

export class ScanThrottle {
  readonly #clock: Clock;
  readonly #cpuUtilization: () => number;
  readonly #stopping: AbortSignal;
  #hasteMs = 0;
  #wokenMs = 0;
  #isNextWanted = false;

  constructor(
    { clock, cpuUtilization = () => 0 }: Pick<MaintenanceContext, 'clock' | 'cpuUtilization'>,
    stopping: AbortSignal,
  ) {
    this.#cpuUtilization = cpuUtilization;
    this.#clock = clock;
    this.#stopping = stopping;
  }

  /** A walk begins. */
  begin(): void {
    this.#hasteMs = this.#isNextWanted ? Infinity : HASTE_MS;
    this.#isNextWanted = false;
    this.#wokenMs = this.#clock.monotonicMs();
  }

  /** Somebody waits for the next walk, and so for the one under way. */
  hurry(): void {
    this.#hasteMs = Infinity;
    this.#isNextWanted = true;
  }

  /** In place of `rest`, after a step that found work and waited for it: more is likely to be near. */
  found(): Promise<void> {
    this.#hasteMs = Math.max(this.#hasteMs, HASTE_MS);
    return this.#sleep(0);
  }

  /** After each step. */
  rest(): Promise<void> {
    const tookMs = Math.min(STEP_MS_MAX, this.#clock.monotonicMs() - this.#wokenMs);
    this.#hasteMs -= tookMs;
    const routine = this.#cpuUtilization() > CROWDED ? CROWDED_SHARE : ROUTINE_SHARE;
    return this.#sleep(tookMs / (this.#hasteMs > 0 ? HASTY_SHARE : routine) - tookMs);
  }

  async #sleep(restMs: number): Promise<void> {
    await this.#clock.sleep(Math.max(1, Math.round(restMs)), this.#stopping);
    this.#wokenMs = this.#clock.monotonicMs();
  }
}
