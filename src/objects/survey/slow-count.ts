// Runs a count of the records that can take hours: one at a time, and not again for every request.

import { errorOf } from '../../base/core/errors.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';

/** How long a request waits for the count of a large cluster. */
export const COUNT_WAIT_MS = 3_000;
/** A shorter count is repeated for each request. */
const QUICK_MS = 1_000;
/** A count is old after this time, unless that is less than many times its duration. */
const AGE_MAX_MS = 60_000;
const AGE_FACTOR = 20;

export class SlowCount<Result> {
  readonly #clock: Clock;
  readonly #count: () => Promise<Result>;
  #running: Promise<void> | undefined;
  #result: Result | undefined;
  #failure: Error | undefined;
  #endedMs = -Infinity;
  /** The duration of the last count that succeeded. */
  tookMs = 0;

  constructor(clock: Clock, count: () => Promise<Result>) {
    this.#clock = clock;
    this.#count = count;
  }

  get isOld(): boolean {
    return this.#clock.monotonicMs() - this.#endedMs > Math.max(AGE_MAX_MS, AGE_FACTOR * this.tookMs);
  }

  get isQuick(): boolean {
    return this.tookMs <= QUICK_MS;
  }

  /**
   * A recent result. Undefined if the count takes longer than COUNT_WAIT_MS; it then goes on. If it fails
   * while no request waits, the next one gets the error.
   */
  async result(): Promise<Result | undefined> {
    if (this.#failure === undefined && (this.isQuick || this.isOld)) {
      const counting = this.run().catch((error: unknown) => (this.#failure = errorOf(error)));
      await settledWithin(this.#clock, COUNT_WAIT_MS, counting);
    }
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure;
    return this.#result;
  }

  /** Starts a count, or joins the running one. */
  run(): Promise<void> {
    this.#running ??= this.#measure().finally(() => (this.#running = undefined));
    return this.#running;
  }

  /** Resolves when no count runs. The callers of `run` get its error. */
  async idle(): Promise<void> {
    await Promise.allSettled([this.#running]);
  }

  /** A count has just ended, here or elsewhere. */
  noteCount(tookMs: number): void {
    this.#endedMs = this.#clock.monotonicMs();
    this.tookMs = tookMs;
  }

  async #measure(): Promise<void> {
    const startedMs = this.#clock.monotonicMs();
    this.#result = undefined;
    this.#result = await this.#count();
    this.noteCount(this.#clock.monotonicMs() - startedMs);
  }
}
