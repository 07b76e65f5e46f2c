// Throttles for background work: `Throttle` limits a rate, and `DutyCycle` limits a share of time.

import type { Clock } from './clock.ts';

/** Bytes that were not used are saved up for this long. */
const BURST_MS = 250;
const MS_PER_SECOND = 1000;

/** A rate that may change while it is in use is a function. */
export type Rate = number | (() => number);

/**
 * Any number of workers can share one rate, in bytes (or other units) per second. In any period, they are
 * granted at most what the rate allows, plus BURST_MS of unused allowance and one request. A request is
 * granted first and delays the next one, so it may be of any size.
 */
export class Throttle {
  readonly #clock: Clock;
  #rate: Rate;
  /** The time at which the rate covers all bytes granted so far. */
  #paidUntilMs: number;

  constructor(clock: Clock, bytesPerSecond: Rate) {
    this.#clock = clock;
    this.#rate = bytesPerSecond;
    this.#paidUntilMs = clock.monotonicMs();
  }

  get bytesPerSecond(): number {
    return typeof this.#rate === 'number' ? this.#rate : this.#rate();
  }

  set bytesPerSecond(rate: number) {
    this.#rate = rate;
  }

  /** Resolves when the rate allows these bytes, or when `signal` fires. */
  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const startMs = Math.max(this.#paidUntilMs, nowMs - BURST_MS);
    this.#paidUntilMs = startMs + (bytes / this.bytesPerSecond) * MS_PER_SECOND;
    const waitMs = startMs - nowMs;
    if (waitMs > 0) await this.#clock.sleep(waitMs, signal);
  }
}

/** Pauses a task after each of its steps. Steps take longer under load, so the pauses grow with the load. */
export class DutyCycle {
  readonly #clock: Clock;
  readonly #stepMsMax: number;
  #startMs = 0;

  /** A step counts as at most `stepMsMax`. */
  constructor(clock: Clock, stepMsMax = Infinity) {
    this.#clock = clock;
    this.#stepMsMax = stepMsMax;
  }

  /** The duration of the current step so far. */
  get stepMs(): number {
    return Math.min(this.#stepMsMax, this.#clock.monotonicMs() - this.#startMs);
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
