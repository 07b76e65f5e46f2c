// Limits how many writes of a bulk operation run concurrently, by how long they take.
//
// A node shares barriers and syncs among concurrent writes, so more of them cost less each. But if its disk
// is the bottleneck, they only queue there, until commits time out for every client.

import type { Clock } from './clock.ts';

/** Well below the time after which a node repeats a commit. */
const SLOW_MS = 1000;

export class AdaptiveLimit {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #min: number;
  readonly #max: number;
  readonly #slowMs: number;
  readonly #waiting: (() => void)[] = [];
  #limit: number;
  #running = 0;

  /** The limit starts at `min`. Each quick write raises it by one, and each slow one lowers it. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, min: number, max: number, slowMs = SLOW_MS) {
    this.#clock = clock;
    this.#min = min;
    this.#max = max;
    this.#slowMs = slowMs;
    this.#limit = min;
  }

  async run(work: () => Promise<void>): Promise<void> {
    const release = await this.acquire();
    try {
      await work();
    } finally {
      release(true);
    }
  }

  /**
   * Waits for a slot, in order of arrival. Call the result once to release it. Work that wrote nothing is
   * quick on any disk, so it does not raise the limit.
   */
  async acquire(): Promise<(hasWritten: boolean) => void> {
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve);
      this.#admit();
    });
    const startedMs = this.#clock.monotonicMs();
    return (hasWritten) => {
      const step = this.#clock.monotonicMs() - startedMs < this.#slowMs ? Number(hasWritten) : -1;
      this.#limit = Math.min(this.#max, Math.max(this.#min, this.#limit + step));
      this.#running -= 1;
      this.#admit();
    };
  }

  /** Returns to the lowest limit. Work that is running continues. */
  reset(): void {
    this.#limit = this.#min;
  }

  #admit(): void {
    for (const start of this.#waiting.splice(0, Math.max(0, this.#limit - this.#running))) {
      this.#running += 1;
      start();
    }
  }
}
