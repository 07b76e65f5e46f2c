// Counts work that runs at once, for the limits in request-slots.ts and upload-concurrency.ts.
//
// A turn stops counting after some ticks. Work that takes longer is waiting for something else, and must not
// block other work.

export class Turns {
  /**
   * How many turns that began in each of the recent ticks are still running. The current tick is the last.
   */
  readonly #ticks: { running: number }[];
  #current = { running: 0 };

  constructor(lifetimeTicks: number) {
    this.#ticks = [...Array.from({ length: lifetimeTicks - 1 }, () => ({ running: 0 })), this.#current];
  }

  /** Begins a turn if fewer than `limit` count, and returns the function that ends it. Call that once. */
  tryBegin(limit: number): (() => void) | undefined {
    if (this.#ticks.reduce((sum, { running }) => sum + running, 0) >= limit) return undefined;
    const tick = this.#current;
    tick.running += 1;
    return () => {
      tick.running -= 1;
    };
  }

  tick(): void {
    this.#current = { running: 0 };
    this.#ticks.shift();
    this.#ticks.push(this.#current);
  }
}
