// How much of large new shards may still go through the page cache: a burst is read again from memory, a flood would only push everything else out.

import type { Clock } from '../../platform/clock.ts';

/** All of it is there again after so long. */
const REFILL_MS = 5 * 60_000;

export class CacheAllowance {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #bytesMax: number;
  #bytes: number;
  #countedMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>, bytesMax: number) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#bytes = bytesMax;
    this.#countedMs = clock.monotonicMs();
  }

  /** False: there is not that much, and nothing is taken. */
  take(bytes: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const refilled = (this.#bytesMax * (nowMs - this.#countedMs)) / REFILL_MS;
    this.#bytes = Math.min(this.#bytesMax, this.#bytes + refilled);
    this.#countedMs = nowMs;
    if (bytes > this.#bytes) return false;
    this.#bytes -= bytes;
    return true;
  }
}
