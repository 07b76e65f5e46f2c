// Checks many deadlines periodically with one timer, which runs only while there is something to check.
//
// A sweep that times out peers must use `lagFree(clock)`, so that local event loop lag does not count.

import type { TimeoutClock, Timer } from '../../base/platform/clock.ts';

export class Sweep {
  readonly #clock: TimeoutClock;
  readonly #delayMs: () => number;
  readonly #look: (nowMs: number) => boolean;
  #timer: Timer | undefined;

  /** `look` returns whether anything is left to check. */
  constructor(clock: TimeoutClock, everyMs: number | (() => number), look: (nowMs: number) => boolean) {
    this.#clock = clock;
    this.#delayMs = typeof everyMs === 'number' ? () => everyMs : everyMs;
    this.#look = look;
  }

  /** Begins sweeping; nothing happens when it already does. */
  start(): void {
    if (this.#timer !== undefined) return;
    this.#timer = this.#clock.after(this.#delayMs(), () => {
      this.#timer = undefined;
      if (this.#look(this.#clock.monotonicMs())) this.start();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
