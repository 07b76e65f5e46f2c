// One process of a node: it can be frozen, and killed between any two steps. What it scheduled waits or dies with it.

import type { Clock } from '../../src/base/platform/clock.ts';
import { EPOCH_MS, type SimTime } from './sim-time.ts';

export interface ClockFaults {
  /** How much faster than true time both clocks run. */
  readonly rate: number;
  /** The monotonic clock stands still while the process is frozen, as on a suspended machine. */
  readonly isSuspended: boolean;
}

export class SimProcess {
  /** The process of the last event. A planted bug finds its clock here. */
  static running: SimProcess;
  readonly clock: Clock;
  readonly ended: Promise<'ended'>;
  isAlive = true;
  /** How far the wall clock is off. It may jump. */
  skewMs = 0;
  #end: (how: 'ended') => void = () => undefined;
  readonly #time: SimTime;
  #held: (() => void)[] | undefined;

  #frozenAtMs: number | undefined;
  #suspendedMs = 0;
  readonly #isSuspended: boolean;

  constructor(time: SimTime, { rate, isSuspended }: ClockFaults = { rate: 1, isSuspended: false }) {
    this.#time = time;
    this.#isSuspended = isSuspended;
    this.ended = new Promise((resolve) => (this.#end = resolve));
    this.clock = {
      nowMs: () => EPOCH_MS + Math.floor(rate * time.nowMs) + time.skippedMs + this.skewMs,
      monotonicMs: () => rate * ((this.#frozenAtMs ?? time.nowMs) - this.#suspendedMs) + time.skippedMs,
      after: (delayMs, action) => {
        let isCancelled = false;
        const timer = time.after(delayMs / rate, () => this.run(() => !isCancelled && action()));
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
    if (this.#isSuspended) this.#frozenAtMs ??= this.#time.nowMs;
  }

  /** Everything that came meanwhile comes at once, in its order. */
  thaw(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    this.#suspendedMs += this.#time.nowMs - (this.#frozenAtMs ?? this.#time.nowMs);
    this.#frozenAtMs = undefined;
    for (const action of held) this.#time.after(0, () => this.run(action));
  }

  kill(): void {
    this.isAlive = false;
    this.#end('ended');
  }
}
