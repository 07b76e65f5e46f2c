// Decides whether a node that works is so slow that writes should go on without it. Callers supply all times.
//
// A period of PERIOD_MS is slow if all of these hold:
//   - Writes waited for the node during BUSY_SHARE of it, and for WRITE_MS each on average.
//   - Every other peer that took writes stored a shard FACTOR times as fast as this node served all its
//     callers together. A node that is busy with other senders is therefore not slow, and neither is any node
//     if two are slow, or our own link is.
//
// After two slow periods in a row the node counts as failed, and writes leave it out for a pause. They then
// try it for one period. A slow one doubles the pause, and any other ends the failure.

import { bytesText } from '../../../base/core/amounts.ts';

const PERIOD_MS = 30_000;
const BUSY_SHARE = 0.8;
const WRITE_MS = 5_000;
const FACTOR = 30;
const SLOW_PERIODS = 2;
const PAUSE_MS = 60_000;
const PAUSE_MAX_MS = 16 * 60_000;
/** A shorter write shows the burst that a link allows, not its rate. */
const MEASURED_MS_MIN = 10;

interface Period {
  readonly sinceMs: number;
  busyMs: number;
  waitedMs: number;
  writes: number;
  first?: ServedBytes;
  last?: ServedBytes;
}

interface ServedBytes {
  readonly bytes: number;
  readonly atMs: number;
}

export class SlowNodeRule {
  /** Set while the node counts as failed, which includes its trials. */
  reason: string | undefined;
  readonly #all: () => readonly SlowNodeRule[];
  #period: Period | undefined;
  #slowPeriods = 0;
  #pausedUntilMs: number | undefined;
  #usedMs = -Infinity;
  #bestRate = 0;
  #bestMs = -Infinity;

  /** `all` returns the rules of the remote nodes. */
  constructor(all: () => readonly SlowNodeRule[]) {
    this.#all = all;
  }

  get isLeftOut(): boolean {
    return this.#pausedUntilMs !== undefined;
  }

  stored(lengthBytes: number, tookMs: number, nowMs: number): void {
    if (this.#period !== undefined) this.#period.writes += 1;
    this.#usedMs = nowMs;
    const rate = (1000 * lengthBytes) / Math.max(MEASURED_MS_MIN, tookMs);
    if (rate < this.#provenRate(nowMs)) return;
    this.#bestRate = rate;
    this.#bestMs = nowMs;
  }

  /** Earlier releases report nothing, and so never count as slow. */
  reported(servedBytes: number, nowMs: number): void {
    if (this.#period === undefined) return;
    this.#period.last = { bytes: servedBytes, atMs: nowMs };
    this.#period.first ??= this.#period.last;
  }

  /** Records that `writes` have waited for the last `forMs`. */
  sample(writes: number, forMs: number, nowMs: number): void {
    if (nowMs < (this.#pausedUntilMs ?? nowMs)) return;
    this.#pausedUntilMs = undefined;
    const period = (this.#period ??= { sinceMs: nowMs - forMs, busyMs: 0, waitedMs: 0, writes: 0 });
    if (writes > 0) {
      this.#usedMs = nowMs;
      period.busyMs += forMs;
      period.waitedMs += writes * forMs;
    }
    if (nowMs - period.sinceMs < PERIOD_MS) return;
    this.#period = undefined;
    const reason = this.#whySlow(period, nowMs);
    this.#slowPeriods = reason === undefined ? 0 : this.#slowPeriods + 1;
    const trials = this.#slowPeriods - SLOW_PERIODS;
    this.reason = trials < 0 ? undefined : reason;
    if (trials >= 0) this.#pausedUntilMs = nowMs + Math.min(PAUSE_MAX_MS, PAUSE_MS * 2 ** trials);
  }

  reset(): void {
    this.reason = this.#period = this.#pausedUntilMs = undefined;
    this.#slowPeriods = 0;
  }

  #whySlow({ sinceMs, busyMs, waitedMs, writes, first, last }: Period, nowMs: number): string | undefined {
    if (busyMs < BUSY_SHARE * (nowMs - sinceMs) || waitedMs < WRITE_MS * writes) return undefined;
    if (first === undefined || last === undefined || last.atMs - first.atMs < PERIOD_MS / 2) return undefined;
    const rate = (1000 * (last.bytes - first.bytes)) / (last.atMs - first.atMs);
    const others = this.#all().filter((other) => other !== this && other.#usedMs >= sinceMs);
    const othersRate = Math.min(...others.map((other) => other.#provenRate(nowMs)));
    if (others.length === 0 || rate * FACTOR >= othersRate) return undefined;
    return `it serves ${rateText(rate)} while writes wait for it, and the other nodes at least ${rateText(othersRate)}`;
  }

  /** The rate of the fastest recent write. */
  #provenRate(nowMs: number): number {
    return nowMs - this.#bestMs <= 1.5 * PERIOD_MS ? this.#bestRate : 0;
  }
}

function rateText(bytesPerSecond: number): string {
  return `${bytesText(Math.round(bytesPerSecond))}/s`;
}
