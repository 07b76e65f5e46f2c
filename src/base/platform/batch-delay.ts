// Computes the adaptive batching delay for group commit and similar work, where a batch costs little more
// than a single item.
//
// A delay raises throughput only if the CPUs are the bottleneck and other items are likely to arrive. It is
// therefore zero unless CPU utilization is high and recent batches had several items: an idle machine or a
// single client gets no added latency. If the delay leaves the CPUs idle, utilization falls and the delay
// shrinks.

import type { Clock } from './clock.ts';

/** Between these CPU utilizations the delay grows from zero to its full length. */
const BUSY_FROM = 0.55;
const BUSY_TO = 0.8;
/** The interval between the starts of two batches, for each additional item in the average batch. */
const DELAY_PER_ITEM_MS = 6;
const INTERVAL_MS_MAX = 15;
/** The resolution of timers. */
const WAIT_MS_MIN = 1;

export class BatchDelay {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #cpuUtilization: () => number;
  #extraItems = 0;
  #begunMs = -Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>, cpuUtilization: () => number) {
    this.#clock = clock;
    this.#cpuUtilization = cpuUtilization;
  }

  /** The time until the next batch should start; 0 means now. */
  waitMs(): number {
    const wholeMs = Math.min(INTERVAL_MS_MAX, DELAY_PER_ITEM_MS * this.#extraItems);
    if (wholeMs < WAIT_MS_MIN) return 0;
    const share = Math.min(1, (this.#cpuUtilization() - BUSY_FROM) / (BUSY_TO - BUSY_FROM));
    const waitMs = this.#begunMs + share * wholeMs - this.#clock.monotonicMs();
    return waitMs < WAIT_MS_MIN ? 0 : Math.round(waitMs);
  }

  /** Records that a batch of `count` items starts. */
  begin(count: number): void {
    this.#extraItems = (this.#extraItems + count - 1) / 2;
    this.#begunMs = this.#clock.monotonicMs();
  }
}
