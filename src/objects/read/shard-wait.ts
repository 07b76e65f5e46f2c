// Times the waits of one read for one shard, and records them in the latency and the rate of its node.

import { KIB } from '../../base/core/limits.ts';
import { lagFree, type Clock } from '../../base/platform/clock.ts';
import type { PeerLatency } from '../../storage/shards/client/peer-latency.ts';
import { RATED_BYTES_MIN } from '../../storage/shards/client/read-rate.ts';

/** A longer range is hedged later, because the loser has sent much of it by the time it is cancelled. */
const CHEAP_HEDGE_BYTES_MAX = 256 * KIB;

export class ShardWait {
  /** The sum of the waits that have ended. */
  totalMs = 0;
  readonly #clock: Clock;
  readonly #pace: PeerLatency;
  readonly #rangeBytes: number;
  #isOpen = false;
  #isWaiting = false;
  #sinceMs = 0;

  constructor(clock: Clock, pace: PeerLatency, rangeBytes: number) {
    this.#clock = clock;
    this.#pace = pace;
    this.#rangeBytes = rangeBytes;
  }

  /** The time before which a wait is never late. */
  get delayMs(): number {
    const isCheap = !this.#isOpen && this.#rangeBytes <= CHEAP_HEDGE_BYTES_MAX;
    return isCheap ? this.#pace.hedgeDelayMs : this.#pace.stallMs;
  }

  get isLate(): boolean {
    const waitedMs = this.#isWaiting ? this.#elapsedMs() : 0;
    return waitedMs >= this.delayMs && this.#pace.isUnusual(waitedMs, this.#clock.monotonicMs());
  }

  begin(): void {
    this.#isWaiting = true;
    this.#sinceMs = lagFree(this.#clock).monotonicMs();
    if (this.#rangeBytes >= RATED_BYTES_MIN) this.#pace.rate.beginWait(this.#sinceMs);
  }

  /** The node answered the request. That counts after `end` too, so that a slow node is known to be slow. */
  answered(): void {
    this.#isOpen = true;
    this.#pace.opened(this.#elapsedMs(), this.#clock.monotonicMs());
  }

  /** Does nothing if the wait has ended already. */
  end(bytes = 0): void {
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    const tookMs = this.#elapsedMs();
    this.totalMs += tookMs;
    if (bytes > 0) this.#pace.delivered(tookMs, this.#clock.monotonicMs());
    if (this.#rangeBytes >= RATED_BYTES_MIN) this.#pace.rate.endWait(bytes, this.#sinceMs + tookMs);
  }

  #elapsedMs(): number {
    return lagFree(this.#clock).monotonicMs() - this.#sinceMs;
  }
}
