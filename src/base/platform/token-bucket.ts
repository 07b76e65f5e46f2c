// Token buckets that may go into debt, and a set of them that forgets the idle ones.

import type { Clock } from './clock.ts';

const EVICTION_INTERVAL_MS = 10_000;

export interface Rate {
  /** Tokens added per second. `waitMs` needs it to be above zero. */
  readonly rate: number;
  /** Tokens that the bucket holds at most, and at first. */
  readonly burst: number;
}

export class TokenBucket {
  readonly #rate: Rate;
  readonly #clock: Clock;
  #tokens: number;
  #updatedMs: number;

  constructor(rate: Rate, clock: Clock) {
    this.#rate = rate;
    this.#clock = clock;
    this.#tokens = rate.burst;
    this.#updatedMs = clock.monotonicMs();
  }

  get isFull(): boolean {
    return this.waitMs(this.#rate.burst) === 0;
  }

  /** Returns false, and takes nothing, if the bucket holds fewer tokens. */
  tryTake(tokens: number): boolean {
    this.#refill();
    if (tokens > this.#tokens) return false;
    this.#tokens -= tokens;
    return true;
  }

  /** How long it takes until the bucket holds `tokens`; 0 if it does now. */
  waitMs(tokens: number): number {
    this.#refill();
    return Math.max(0, ((tokens - this.#tokens) / this.#rate.rate) * 1000);
  }

  /** Takes tokens whether or not they are there. A negative number returns some. */
  take(tokens: number): void {
    this.#refill();
    this.#tokens -= tokens;
  }

  #refill(): void {
    const nowMs = this.#clock.monotonicMs();
    const { rate, burst } = this.#rate;
    this.#tokens = Math.min(burst, this.#tokens + ((nowMs - this.#updatedMs) / 1000) * rate);
    this.#updatedMs = nowMs;
  }
}

/**
 * Token buckets by key. A full bucket equals a new one, so full ones are evicted. Do not keep a reference.
 */
export class TokenBuckets {
  readonly #clock: Clock;
  readonly #buckets = new Map<string, TokenBucket>();
  #evictedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#evictedMs = clock.monotonicMs();
  }

  get(key: string, rate: Rate): TokenBucket {
    const known = this.#buckets.get(key);
    if (known !== undefined) return known;
    this.#evictFull();
    const bucket = new TokenBucket(rate, this.#clock);
    this.#buckets.set(key, bucket);
    return bucket;
  }

  clear(): void {
    this.#buckets.clear();
  }

  #evictFull(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#evictedMs < EVICTION_INTERVAL_MS) return;
    this.#evictedMs = nowMs;
    for (const [key, bucket] of this.#buckets) if (bucket.isFull) this.#buckets.delete(key);
  }
}
