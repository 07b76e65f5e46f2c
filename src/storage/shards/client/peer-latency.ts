// Tracks the read latency of one node and decides when to send a hedged read to another node. Latency only
// affects which nodes are preferred; it never makes one unusable. Callers supply all times.
//
// Invariants:
//   A1. The hedge delay follows the recent 95th percentile and stays between HEDGE_MIN_MS and HEDGE_MAX_MS.
//   A2. Hedged reads are limited to a tenth of the replies plus one per second, with bursts of BUDGET_MAX.
//       When all nodes are slow, duplicate requests do not help.
//   A3. An avoided node gets a trial every TRIAL_MS, whose result replaces its latency and its rate.
//   A4. The median latency of a node expires FORGET_MS after its last reply.

import { SHARD_READ_STALL_MS } from '../../../base/core/limits.ts';
import { ReadRate } from './read-rate.ts';

const SAMPLES = 128;
/** The percentiles are recomputed after this many replies. */
const REFRESH = 16;
/** Shorter delays would trigger hedged reads on scheduling jitter. */
const HEDGE_MIN_MS = 25;
const HEDGE_MAX_MS = SHARD_READ_STALL_MS;
/** The hedge delay for a node without samples. */
const HEDGE_UNKNOWN_MS = 250;
const HEDGE_FACTOR = 3;
/** A chunk in the middle of a shard waits for a disk, so it gets this multiple of the hedge delay. */
const STALL_FACTOR = 4;
const STALL_MIN_MS = 200;
/** After this many hedges without any bytes from it, a node counts as slow. */
const SLOW_AFTER = 3;
const TRIAL_MS = 2_000;
const FORGET_MS = 5_000;
const LONGEST_HALF_LIFE_MS = 1_000;
const BUDGET_MAX = 20;
const BUDGET_PER_ANSWER = 0.1;

export class PeerLatency {
  readonly rate = new ReadRate();
  readonly #samples = new Float64Array(SAMPLES);
  #count = 0;
  #p50Ms = 0;
  #p95Ms = 0;
  #answeredMs = -Infinity;
  #longestMs = 0;
  #longestAtMs = 0;
  #unanswered = 0;
  #triedMs = -Infinity;
  #budget = BUDGET_MAX;
  #budgetMs = 0;

  /** Records the latency of a short read that has just been answered. */
  answered(tookMs: number, nowMs: number): void {
    this.opened(tookMs, nowMs);
    this.#unanswered = 0;
  }

  /** Records the time to open a shard. A slow node stays slow, because its disk may still hang. */
  opened(tookMs: number, nowMs: number): void {
    if (this.#isForgotten(nowMs)) this.#count = 0;
    if (this.#count === 0) this.#triedMs = nowMs;
    this.#recordWait(tookMs, nowMs);
    this.#answeredMs = nowMs;
    this.#samples[this.#count % SAMPLES] = tookMs;
    this.#count += 1;
    this.#budget = Math.min(BUDGET_MAX, this.#budget + BUDGET_PER_ANSWER);
    if (this.#count % REFRESH === 0 || this.#count === 1) this.#refresh();
  }

  /** Records how long a read waited for the next bytes of a shard. */
  delivered(tookMs: number, nowMs: number): void {
    this.#recordWait(tookMs, nowMs);
    this.#unanswered = 0;
  }

  #recordWait(tookMs: number, nowMs: number): void {
    if (tookMs * HEDGE_FACTOR < HEDGE_MIN_MS || tookMs < this.#recentLongestMs(nowMs)) return;
    this.#longestMs = tookMs;
    this.#longestAtMs = nowMs;
  }

  /** Whether a wait is far longer than all that ended recently. On a full link every wait is long. */
  isUnusual(waitedMs: number, nowMs: number): boolean {
    return waitedMs >= HEDGE_FACTOR * this.#recentLongestMs(nowMs);
  }

  /** Whether even ordinary reads come close to the longest hedge delay. */
  get isQueueing(): boolean {
    return this.#p50Ms * HEDGE_FACTOR > HEDGE_MAX_MS;
  }

  /** Whether a read that waits for this node may ask another one; counts it when it may. */
  hedge(nowMs: number): boolean {
    this.#budget = Math.min(BUDGET_MAX, this.#budget + Math.max(0, nowMs - this.#budgetMs) / 1_000);
    this.#budgetMs = nowMs;
    if (this.#budget < 1) return false;
    this.#budget -= 1;
    this.#unanswered += 1;
    return true;
  }

  /** How long to wait for an answer before another node is asked as well. */
  get hedgeDelayMs(): number {
    if (this.#count === 0) return HEDGE_UNKNOWN_MS;
    return Math.min(HEDGE_MAX_MS, Math.max(HEDGE_MIN_MS, this.#p95Ms * HEDGE_FACTOR));
  }

  /** How long the next bytes of an open shard may take before another shard is asked as well. */
  get stallMs(): number {
    return Math.min(SHARD_READ_STALL_MS, Math.max(STALL_MIN_MS, this.hedgeDelayMs * STALL_FACTOR));
  }

  /** The median latency; undefined if there are no samples or they have expired. */
  medianMs(nowMs: number): number | undefined {
    return this.#isForgotten(nowMs) ? undefined : this.#p50Ms;
  }

  /** Whether other nodes should be preferred until this one delivers bytes. */
  get isSlow(): boolean {
    return this.#unanswered >= SLOW_AFTER;
  }

  /** Whether the caller should measure the node now. A read that waits for it does that already. */
  takeTrial(nowMs: number): boolean {
    if (nowMs - this.#triedMs < TRIAL_MS || this.rate.waiting > 0) return false;
    this.#triedMs = nowMs;
    this.#count = 0;
    this.rate.restart();
    return true;
  }

  #recentLongestMs(nowMs: number): number {
    return this.#longestMs * 0.5 ** ((nowMs - this.#longestAtMs) / LONGEST_HALF_LIFE_MS);
  }

  #isForgotten(nowMs: number): boolean {
    return nowMs - this.#answeredMs >= FORGET_MS;
  }

  #refresh(): void {
    const sorted = this.#samples.slice(0, Math.min(this.#count, SAMPLES)).sort();
    this.#p50Ms = sorted[Math.floor(sorted.length * 0.5)] ?? 0;
    this.#p95Ms = sorted[Math.floor(sorted.length * 0.95)] ?? 0;
  }
}
