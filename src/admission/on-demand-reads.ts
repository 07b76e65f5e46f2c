// Paces the reads of slow downloads, each of which opens the shards for one cell.
//
// Every step of a running read delays every step of a small request, so only two reads start at a time. A
// read that waits for a disk or a distant node lets the next one start. The total is limited because each
// holds buffers.

import type { Clock } from '../platform/clock.ts';
import { Limiter } from '../platform/limiter.ts';

const RUNNING_MAX = 8;
const STARTING_MAX = 2;
const STARTING_MS = 10;

export class OnDemandReads {
  readonly #clock: Clock;
  // The memory budget bounds both queues: a download has one read at a time.
  readonly #running = new Limiter(RUNNING_MAX, Infinity);
  readonly #starting = new Limiter(STARTING_MAX, Infinity);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run<T>(read: () => Promise<T>): Promise<T> {
    return this.#running.run(async () => {
      const release = await this.#starting.acquire();
      const timer = this.#clock.after(STARTING_MS, release);
      try {
        return await read();
      } finally {
        timer.cancel();
        release();
      }
    });
  }
}
