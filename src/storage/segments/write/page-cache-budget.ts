// A token bucket that limits how many bytes of large new shards are written through the page cache; the rest
// use direct I/O. A cached burst can be read back from memory, whereas sustained writes would only evict
// everything else. Allocating pages costs CPU, so nothing is granted while the CPUs are the bottleneck.

import type { Clock } from '../../../base/platform/clock.ts';

/** The time in which an empty bucket refills completely. */
const REFILL_MS = 5 * 60_000;
/** Above this CPU utilization, the CPUs are the bottleneck for writers. */
const BUSY_SHARE_MAX = 0.7;

export class PageCacheBudget {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #bytesMax: number;
  readonly #cpuUtilization: () => number;
  #bytes: number;
  #countedMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>, bytesMax: number, cpuUtilization: () => number) {
    this.#clock = clock;
    this.#cpuUtilization = cpuUtilization;
    this.#bytesMax = bytesMax;
    this.#bytes = bytesMax;
    this.#countedMs = clock.monotonicMs();
  }

  /** Returns false, and takes nothing, if the budget is too small or the CPUs are busy. */
  take(bytes: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    const refilled = (this.#bytesMax * (nowMs - this.#countedMs)) / REFILL_MS;
    this.#bytes = Math.min(this.#bytesMax, this.#bytes + refilled);
    this.#countedMs = nowMs;
    if (bytes > this.#bytes || this.#cpuUtilization() > BUSY_SHARE_MAX) return false;
    this.#bytes -= bytes;
    return true;
  }
}
