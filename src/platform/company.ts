// How long work waits for more of its kind, where several are done for the price of one.
//
// Waiting pays only when the processors are what everybody waits for, and when there are others to wait for. Either alone is no reason: a
// machine with time to spare, and a client that is alone, are served at once. Waiting that leaves the processors idle ends by itself.

import type { Clock } from './clock.ts';

/** Between these shares of busy processor time the wait grows from nothing to all of it. */
const BUSY_FROM = 0.55;
const BUSY_TO = 0.8;
/** From the beginning of one batch to that of the next, for each companion that work usually has. */
const COMPANION_MS = 6;
const INTERVAL_MS_MAX = 15;
/** Timers do not keep less. */
const WAIT_MS_MIN = 1;

export class Company {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #busyShare: () => number;
  #companions = 0;
  #begunMs = -Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>, busyShare: () => number) {
    this.#clock = clock;
    this.#busyShare = busyShare;
  }

  /** Until the next batch should begin; 0: now. */
  waitMs(): number {
    const wholeMs = Math.min(INTERVAL_MS_MAX, COMPANION_MS * this.#companions);
    if (wholeMs < WAIT_MS_MIN) return 0;
    const share = Math.min(1, (this.#busyShare() - BUSY_FROM) / (BUSY_TO - BUSY_FROM));
    const waitMs = this.#begunMs + share * wholeMs - this.#clock.monotonicMs();
    return waitMs < WAIT_MS_MIN ? 0 : Math.round(waitMs);
  }

  /** A batch of so many begins. */
  begin(count: number): void {
    this.#companions = (this.#companions + count - 1) / 2;
    this.#begunMs = this.#clock.monotonicMs();
  }
}
