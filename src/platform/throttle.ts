// A rate limiter for background work. Any number of workers can share one rate, in bytes (or other units) per
// second.
//
// Invariant: in any period, callers are granted at most what the rate allows, plus BURST_MS of unused
// allowance and one request. A request is granted first and delays the next one, so it may be of any size.

import type { Clock } from './clock.ts';

/** Bytes that were not used are saved up for this long. */
const BURST_MS = 250;
const MS_PER_SECOND = 1000;

export class Throttle {
  readonly #clock: Clock;
  #bytesPerSecond: number;
  /** The time at which the rate covers all bytes granted so far. */
  #paidUntilMs: number;

  constructor(clock: Clock, bytesPerSecond: number) {
    this.#clock = clock;
    this.#bytesPerSecond = bytesPerSecond;
    this.#paidUntilMs = clock.monotonicMs();
  }

  get bytesPerSecond(): number {
    return this.#bytesPerSecond;
  }

  set bytesPerSecond(rate: number) {
    this.#bytesPerSecond = rate;
  }

  /** Resolves when the rate allows these bytes, or when `signal` fires. */
  async take(bytes: number, signal?: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const startMs = Math.max(this.#paidUntilMs, nowMs - BURST_MS);
    this.#paidUntilMs = startMs + (bytes / this.#bytesPerSecond) * MS_PER_SECOND;
    const waitMs = startMs - nowMs;
    if (waitMs > 0) await this.#clock.sleep(waitMs, signal);
  }
}
