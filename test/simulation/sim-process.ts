// One process of a node: it can be frozen, and killed between any two steps. What it scheduled waits or dies with it.

import type { Clock } from '../../src/base/platform/clock.ts';
import { EPOCH_MS, type SimTime } from './sim-time.ts';

export class SimProcess {
  /** The process of the last event. */
  static running: SimProcess;
  readonly clock: Clock;
  isAlive = true;
  /** How far the wall clock is off. It may jump. */
  skewMs = 0;
  readonly #time: SimTime;
  #held: (() => void)[] | undefined;

  constructor(time: SimTime) {
    this.#time = time;
    this.clock = {
      nowMs: () => EPOCH_MS + Math.floor(time.nowMs) + time.skippedMs + this.skewMs,
      monotonicMs: () => time.nowMs + time.skippedMs,
      after: (delayMs, action) => {
        let isCancelled = false;
        const timer = time.after(delayMs, () => this.run(() => !isCancelled && action()));
        return {
          cancel: () => {
            isCancelled = true;
            timer.cancel();
          },
        };
      },
      sleep: (delayMs, signal) =>
        new Promise((resolve) => {
          const finish = (): void => {
            timer.cancel();
            signal?.removeEventListener('abort', finish);
            resolve();
          };
          const timer = this.clock.after(delayMs, finish);
          if (signal?.aborted === true) finish();
          else signal?.addEventListener('abort', finish, { once: true });
        }),
    };
  }

  /** Does something in this process: now, when it goes on, or never. */
  run(action: () => void): void {
    if (!this.isAlive) return;
    SimProcess.running = this;
    if (this.#held === undefined) action();
    else this.#held.push(action);
  }

  freeze(): void {
    this.#held ??= [];
  }

  /** Everything that came meanwhile comes at once, in its order. */
  thaw(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const action of held) this.#time.after(0, () => this.run(action));
  }

  kill(): void {
    this.isAlive = false;
  }
}
