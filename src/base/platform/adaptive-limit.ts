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
  readonly #waiting: (() => void)[] = [];
  #limit: number;
  #running = 0;

  /** The limit starts at `min`. Each quick write raises it by one, and each slow one lowers it. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, min: number, max: number) {
    this.#clock = clock;
    this.#min = min;
    this.#max = max;
    this.#limit = min;
  }

  async run(work: () => Promise<void>): Promise<void> {
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve);
      this.#admit();
    });
    const startedMs = this.#clock.monotonicMs();
    try {
      await work();
    } finally {
      const step = this.#clock.monotonicMs() - startedMs < SLOW_MS ? 1 : -1;
      this.#limit = Math.min(this.#max, Math.max(this.#min, this.#limit + step));
      this.#running -= 1;
      this.#admit();
    }
  }

  #admit(): void {
    for (const start of this.#waiting.splice(0, Math.max(0, this.#limit - this.#running))) {
      this.#running += 1;
      start();
    }
  }
}
