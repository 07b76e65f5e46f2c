// Limits the share of event-loop time that a scan of all records takes from requests.
//
// A scan of ten thousand objects finishes almost at once, but one of twenty million needs a quarter of an
// hour of CPU time. A scan therefore does its first second of work at 50 % of the event loop, and continues
// at 2.5 %, or 0.5 % when the CPUs are busy. It runs at 50 % while it finds work or a caller waits for it.

import type { MaintenanceContext } from './maintenance-context.ts';
import { DutyCycle } from '../../base/platform/throttle.ts';

const FAST_MS = 1_000;
const FAST_SHARE = 0.5;
const ROUTINE_SHARE = 0.025;
/** Above this CPU utilization, all the time that a scan takes is taken from requests. */
const BUSY = 0.75;
const BUSY_SHARE = 0.005;
/** A longer step was stalled by something else, such as a frozen process or a disk that spun up. */
const STEP_MS_MAX = 250;

export class ScanThrottle extends DutyCycle {
  readonly #cpuUtilization: () => number;
  readonly #stopping: AbortSignal;
  #fastMs = 0;
  #isNextWanted = false;

  constructor(
    { clock, cpuUtilization = () => 0 }: Pick<MaintenanceContext, 'clock' | 'cpuUtilization'>,
    stopping: AbortSignal,
  ) {
    super(clock, STEP_MS_MAX);
    this.#cpuUtilization = cpuUtilization;
    this.#stopping = stopping;
  }

  beginScan(): void {
    this.#fastMs = this.#isNextWanted ? Infinity : FAST_MS;
    this.#isNextWanted = false;
    this.begin();
  }

  /** A caller waits for the next scan, and therefore for the current one. */
  expedite(): void {
    this.#fastMs = Infinity;
    this.#isNextWanted = true;
  }

  /** Replaces `rest` after a step that found work and waited for it, because more is likely to be near. */
  found(): Promise<void> {
    this.#fastMs = Math.max(this.#fastMs, FAST_MS);
    return this.pause(1, 1, this.#stopping);
  }

  rest(): Promise<void> {
    this.#fastMs -= this.stepMs;
    const routine = this.#cpuUtilization() > BUSY ? BUSY_SHARE : ROUTINE_SHARE;
    return this.pause(this.#fastMs > 0 ? FAST_SHARE : routine, 1, this.#stopping);
  }
}
