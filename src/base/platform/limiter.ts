// A semaphore with a bounded FIFO queue and an optional queue timeout.

import { PredastoreError } from '../core/errors.ts';
import type { Clock } from './clock.ts';

/** Longest time in the queue: by then the caller has timed out or retried. */
export interface QueueWait {
  readonly clock: Clock;
  readonly waitMaxMs: number;
}

export class Limiter {
  readonly #places: number;
  readonly #lineMax: number;
  readonly #wait: QueueWait | undefined;
  /** The waiters, in order of arrival. */
  readonly #line = new Set<() => void>();
  #busy = 0;

  /**
   * At most `places` callers run at once, and at most `lineMax` wait, each within `wait`. Further callers get
   * `overloaded`.
   */
  constructor(places: number, lineMax: number, wait?: QueueWait) {
    this.#places = places;
    this.#lineMax = lineMax;
    this.#wait = wait;
  }

  get busy(): number {
    return this.#busy;
  }

  get waiting(): number {
    return this.#line.size;
  }

  get hasRoom(): boolean {
    return this.#busy < this.#places;
  }

  /** Waits for a slot. The returned function releases it and is idempotent. */
  async acquire(): Promise<() => void> {
    if (this.hasRoom) return this.take();
    if (this.#line.size >= this.#lineMax)
      throw new PredastoreError('overloaded', 'too many operations are waiting');
    await this.#turn();
    return this.#releaser();
  }

  /** Like `acquire`, for a caller that has just seen `hasRoom`. */
  take(): () => void {
    this.#busy += 1;
    return this.#releaser();
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    const release = await this.acquire();
    try {
      return await work();
    } finally {
      release();
    }
  }

  #releaser(): () => void {
    let held = true;
    return () => {
      if (!held) return;
      held = false;
      this.#release();
    };
  }

  #turn(): Promise<void> {
    return new Promise((resolve, reject) => {
      const take = (): void => {
        timer?.cancel();
        resolve();
      };
      this.#line.add(take);
      const timer = this.#wait?.clock.after(this.#wait.waitMaxMs, () => {
        this.#line.delete(take);
        reject(new PredastoreError('overloaded', 'timed out waiting for a free slot'));
      });
    });
  }

  #release(): void {
    const [next] = this.#line;
    if (next === undefined) {
      this.#busy -= 1;
      return;
    }
    this.#line.delete(next);
    next();
  }
}
