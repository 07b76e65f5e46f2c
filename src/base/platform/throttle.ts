// Throttles for background work: `TimeBudget` hands out time, `Throttle` limits a rate with it, and
// `DutyCycle` limits the share of time of a single task.

import type { Clock } from './clock.ts';

/** Time that was not used is saved up for this long. */
const BURST_MS = 250;
const MS_PER_SECOND = 1000;

/**
 * Any number of workers can share one budget. In any period, they spend at most its length, plus BURST_MS of
 * unused time and one request. A request is granted first and delays the next one, so it may be of any size.
 */
export class TimeBudget {
  readonly #clock: Clock;
  /** The time that covers everything spent so far. */
  #paidUntilMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#paidUntilMs = clock.monotonicMs();
  }

  /** Positive while the next request must wait. */
  get waitMs(): number {
    return this.#paidUntilMs - this.#clock.monotonicMs();
  }

  /** `elapsedMs` of `costMs` have already passed. */
  spend(costMs: number, elapsedMs = 0): void {
    const earliestMs = this.#clock.monotonicMs() - Math.max(BURST_MS, elapsedMs);
    this.#paidUntilMs = Math.max(this.#paidUntilMs, earliestMs) + costMs;
  }
}

/** A rate in bytes, or other units, per second. */
export class Throttle {
  bytesPerSecond: number;
  readonly #clock: Clock;
  readonly #budget: TimeBudget;

  constructor(clock: Clock, bytesPerSecond: number) {
    this.bytesPerSecond = bytesPerSecond;
    this.#clock = clock;
    this.#budget = new TimeBudget(clock);
  }

  /**
   * Resolves when the rate allows these bytes, or when `signal` fires. If it must wait, it waits at least
   * `pauseMinMs`. Up to BURST_MS that does not lower the rate, because the next calls pass at once.
   */
  async take(bytes: number, signal?: AbortSignal, pauseMinMs = 0): Promise<void> {
    const { waitMs } = this.#budget;
    this.#budget.spend((bytes / this.bytesPerSecond) * MS_PER_SECOND);
    if (waitMs > 0) await this.#clock.sleep(Math.max(waitMs, pauseMinMs), signal);
  }
}

/** Pauses a task after each of its steps. Steps take longer under load, so the pauses grow with the load. */
export class DutyCycle {
  readonly #clock: Clock;
  #startMs = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The duration of the current step so far. */
  get stepMs(): number {
    return this.#clock.monotonicMs() - this.#startMs;
  }

  /** Starts the first step. Later steps start when `pause` resolves. */
  begin(): void {
    this.#startMs = this.#clock.monotonicMs();
  }

  /**
   * Pauses for at least `minimumMs`, and long enough that the step took at most `share` of the total time.
   */
  async pause(share: number, minimumMs: number, signal: AbortSignal): Promise<void> {
    const { stepMs } = this;
    const pauseMs = Math.max(minimumMs, Math.round(stepMs / share - stepMs));
    if (pauseMs > 0 && !signal.aborted) await this.#clock.sleep(pauseMs, signal);
    this.begin();
  }
}
