// How much of large new shards may still go through the page cache: a burst is read again from memory, a flood would only push everything else out.
// Fresh pages cost CPU, so there are none while the processors are what writers wait for.

import type { Clock } from '../../platform/clock.ts';

/** All of it is there again after so long. */
const REFILL_MS = 5 * 60_000;
/** Of the processors' time: from here on writers wait for them. */
const BUSY_SHARE_MAX = 0.7;

export class CacheAllowance {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #bytesMax: number;
  readonly #busyShare: () => number;
  #bytes: number;
  #countedMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>, bytesMax: number, busyShare: () => number) {
    this.#clock = clock;
    this.#busyShare = busyShare;
    this.#bytesMax = bytesMax;
    this.#bytes = bytesMax;
    this.#countedMs = clock.monotonicMs();
  }

  /** False: there is not that much or no time for it, and nothing is taken. */
  take(bytes: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const refilled = (this.#bytesMax * (nowMs - this.#countedMs)) / REFILL_MS;
    this.#bytes = Math.min(this.#bytesMax, this.#bytes + refilled);
    this.#countedMs = nowMs;
    if (bytes > this.#bytes || this.#busyShare() > BUSY_SHARE_MAX) return false;
    this.#bytes -= bytes;
    return true;
  }
}
