// Measures the rate at which one node delivers shards: the bytes of all reads together, divided by the time
// in which at least one of them waited for it. A slow client therefore does not lower the rate. Callers
// supply all times, from the lag-free clock.

import { KIB } from '../../../base/core/limits.ts';

/** The time of a shorter transfer shows only the latency. */
export const RATED_BYTES_MIN = 32 * KIB;
/** A wait of this length gives a rate even without that many bytes. */
const RATED_MS = 200;
const HALF_LIFE_MS = 1_000;
/** Above this rate, differences come from buffers and scheduling. */
const BYTES_PER_MS_MAX = 256 * KIB;
/** Nodes that share a full link differ by chance, but by less than this. */
const SLOW_FACTOR = 3;

export class ReadRate {
  /** The last measurement. It does not expire, because trials renew that of an avoided node. */
  bytesPerMs: number | undefined;
  /** The reads that wait for the node now. */
  waiting = 0;
  #bytes = 0;
  #busyMs = 0;
  #countedMs = 0;

  beginWait(nowMs: number): void {
    this.#advance(nowMs);
    this.waiting += 1;
  }

  endWait(bytes: number, nowMs: number): void {
    this.#advance(nowMs);
    this.waiting -= 1;
    this.#bytes += bytes;
    if (this.#bytes >= RATED_BYTES_MIN || this.#busyMs >= RATED_MS)
      this.bytesPerMs = Math.min(BYTES_PER_MS_MAX, Math.max(RATED_BYTES_MIN, this.#bytes) / this.#busyMs);
  }

  /** The next measurement ignores what came before. */
  restart(): void {
    this.#bytes = 0;
    this.#busyMs = 0;
  }

  /** How long one more read would take beside those that wait; 0 if the rate is unknown. */
  transferMs(bytes: number): number {
    return (bytes * (this.waiting + 1)) / (this.bytesPerMs ?? Infinity);
  }

  /**
   * Whether `other` is far faster, and its queue does not make a read take `margin` times as long there.
   * Without the second condition, a node could seem slow only because it gets few reads.
   */
  isSlowerThan(other: ReadRate, margin: number): boolean {
    const isFarSlower = (this.bytesPerMs ?? Infinity) * SLOW_FACTOR < (other.bytesPerMs ?? 0);
    return isFarSlower && other.transferMs(1) < margin * this.transferMs(1);
  }

  #advance(nowMs: number): void {
    const elapsedMs = Math.max(0, nowMs - this.#countedMs);
    const weight = 0.5 ** (elapsedMs / HALF_LIFE_MS);
    this.#countedMs = nowMs;
    this.#bytes *= weight;
    this.#busyMs = this.#busyMs * weight + (this.waiting > 0 ? elapsedMs : 0);
  }
}
