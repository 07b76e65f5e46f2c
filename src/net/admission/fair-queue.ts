// A bounded queue in front of a resource. The system account is served first, other accounts round-robin, and
// the requests of one account in their order of arrival.

import { isPredastoreError, PredastoreError } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { Shares, SYSTEM_ACCOUNT } from './shares.ts';

export interface FairQueueOptions {
  readonly clock: Clock;
  readonly lengthMax: number;
  readonly waitMaxMs: number;
  /** Counts a refusal and returns its error. Absent where work goes on without the resource. */
  readonly refuse?: (reason: 'queue-full' | 'timeout') => Error;
}

export interface Claimant {
  readonly account: string;
  /** Fires when the caller is gone. */
  readonly signal?: AbortSignal | undefined;
}

/** Takes the resource and leaves the queue if there is room, and returns whether it did. */
type Waiter = () => boolean;

export class FairQueue {
  readonly #options: FairQueueOptions;
  /** Iteration order is the order of service: an account moves to the end when it has been served. */
  readonly #waiters = new Map<string, Set<Waiter>>();
  readonly #places: Shares;

  constructor(options: FairQueueOptions) {
    this.#options = options;
    this.#places = new Shares(options.lengthMax);
  }

  get length(): number {
    return this.#places.used;
  }

  /**
   * Returns what `tryTake` returns, at once if no waiter is ahead. `tryTake` returns undefined without room.
   * `waitedMs` were spent in an earlier queue, and count towards the limit of this one.
   */
  take<T>(claimant: Claimant, tryTake: () => T | undefined, waitedMs = 0): T | Promise<T> {
    const isBehind = this.#waiters.has(claimant.account) || this.#waiters.has(SYSTEM_ACCOUNT);
    return (isBehind ? undefined : tryTake()) ?? this.#wait(claimant, tryTake, waitedMs);
  }

  /** Like `take`, for admitted work that can go on without the resource. Resolves with whether it got it. */
  async takeOrGiveUp(claimant: Claimant, tryTake: () => boolean): Promise<boolean> {
    try {
      return await this.take(claimant, () => tryTake() || undefined);
    } catch (error) {
      if (isPredastoreError(error)) return false;
      throw error;
    }
  }

  /** Serves waiters until none fits. Call it whenever some of the resource has become free. */
  serve(): void {
    while (this.#serveOne());
  }

  #serveOne(): boolean {
    const system = this.#waiters.get(SYSTEM_ACCOUNT);
    if (system !== undefined) return serveFirst(system);
    for (const [account, waiters] of this.#waiters) {
      if (!serveFirst(waiters)) continue;
      if (this.#waiters.delete(account)) this.#waiters.set(account, waiters);
      return true;
    }
    return false;
  }

  #wait<T>({ account, signal }: Claimant, tryTake: () => T | undefined, waitedMs: number): Promise<T> {
    const { clock, waitMaxMs, refuse = noRoom } = this.#options;
    if (signal?.aborted === true) return Promise.reject(callerGone());
    if (!this.#places.fits(account, 1)) return Promise.reject(refuse('queue-full'));
    return new Promise((resolve, reject) => {
      const waiters = this.#waiters.get(account) ?? new Set();
      const leave = (): void => {
        timer.cancel();
        signal?.removeEventListener('abort', onAbort);
        waiters.delete(waiter);
        if (waiters.size === 0) this.#waiters.delete(account);
        this.#places.add(account, -1);
      };
      const giveUp = (error: Error): void => {
        leave();
        reject(error);
        // A smaller claim behind this one may fit.
        this.serve();
      };
      const waiter: Waiter = () => {
        const taken = tryTake();
        if (taken === undefined) return false;
        leave();
        resolve(taken);
        return true;
      };
      const onAbort = (): void => giveUp(callerGone());
      const timer = clock.after(Math.max(0, waitMaxMs - waitedMs), () => giveUp(refuse('timeout')));
      signal?.addEventListener('abort', onAbort);
      this.#waiters.set(account, waiters.add(waiter));
      this.#places.add(account, 1);
    });
  }
}

function serveFirst([first]: ReadonlySet<Waiter>): boolean {
  return first?.() ?? false;
}

function noRoom(): PredastoreError {
  return new PredastoreError('overloaded', 'there is no room');
}

function callerGone(): PredastoreError {
  return new PredastoreError('cancelled', 'the caller gave up while the request was queued');
}
