// Lets callers wait until the view has reached a revision. The number of waiters is bounded, and every wait
// has a timeout.

import { PredastoreError } from '../../base/core/errors.ts';
import { VIEW_WAITERS_MAX } from '../../base/core/limits.ts';
import { lagFree, type Clock, type Timer } from '../../base/platform/clock.ts';

interface Waiter {
  readonly revision: number;
  readonly timer: Timer;
  readonly finish: (reached: boolean) => void;
}

export class RevisionWaiters {
  readonly #clock: Clock;
  readonly #waiters = new Set<Waiter>();
  #safe: number;

  constructor(clock: Clock, safe: number) {
    this.#clock = clock;
    this.#safe = safe;
  }

  get waiting(): boolean {
    return this.#waiters.size > 0;
  }

  has(revision: number): boolean {
    return this.#safe >= revision;
  }

  /** True once the view is safe at `revision`; false after `limitMs`. */
  reached(revision: number, limitMs: number): Promise<boolean> {
    if (this.#safe >= revision) return Promise.resolve(true);
    if (this.#waiters.size >= VIEW_WAITERS_MAX) {
      return Promise.reject(
        new PredastoreError('overloaded', 'too many requests are waiting for the metadata view'),
      );
    }
    return new Promise((resolve) => {
      const finish = (reached: boolean): void => {
        this.#waiters.delete(waiter);
        waiter.timer.cancel();
        resolve(reached);
      };
      const waiter: Waiter = {
        revision,
        finish,
        timer: lagFree(this.#clock).after(limitMs, () => finish(false)),
      };
      this.#waiters.add(waiter);
    });
  }

  advance(safe: number): void {
    this.#safe = safe;
    for (const waiter of this.#waiters) if (waiter.revision <= safe) waiter.finish(true);
  }

  /** Resets the revision to zero. Waiters keep waiting. */
  restart(): void {
    this.#safe = 0;
  }

  /** Resolves every wait with false. */
  dismiss(): void {
    for (const waiter of this.#waiters) waiter.finish(false);
  }
}
