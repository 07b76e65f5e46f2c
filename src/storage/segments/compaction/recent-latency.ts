// Keeps the duration of the slowest disk operation of the last second, so that compaction can yield to
// clients that are waiting for the disk.

import type { Clock } from '../../../base/platform/clock.ts';

const SLOT_MS = 100;
const SLOTS = 10;

export class RecentLatency {
  readonly #clock: Clock;
  /** A ring of the highest duration in each period of SLOT_MS, with the number of that period. */
  readonly #slots = Array.from({ length: SLOTS }, () => ({ period: -Infinity, highestMs: 0 }));

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records an operation that ends now. */
  record(startedMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const period = Math.floor(nowMs / SLOT_MS);
    const slot = this.#slots.at(period % SLOTS);
    if (slot === undefined) return;
    slot.highestMs = Math.max(nowMs - startedMs, slot.period === period ? slot.highestMs : 0);
    slot.period = period;
  }

  get highestMs(): number {
    const oldest = Math.floor(this.#clock.monotonicMs() / SLOT_MS) - SLOTS + 1;
    return Math.max(...this.#slots.map(({ period, highestMs }) => (period >= oldest ? highestMs : 0)));
  }
}
