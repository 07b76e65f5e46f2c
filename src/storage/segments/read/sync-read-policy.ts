// Decides whether a read runs synchronously on the event loop or on Node's thread pool.
//
// Reading a cached fragment through the pool costs three to five times as much CPU, but a synchronous read
// that misses the page cache delays every request of the node. If the kernel can read cached data without
// blocking, that is used. Otherwise small reads are synchronous as long as they are fast. After a slow one,
// all reads use the pool for PAUSE_MS, so at most one slow read blocks the event loop in that time.

import type { Clock } from '../../../base/platform/clock.ts';
import type { OpenFile } from '../../../base/platform/files.ts';
import type { RecentLatency } from '../compaction/recent-latency.ts';

/** Longer than a read from memory or flash, and shorter than a disk seek. */
const SLOW_READ_MS = 2;
const PAUSE_MS = 250;

export class SyncReadPolicy {
  readonly #clock: Clock;
  readonly #blockingBytesMax: number;
  readonly #latency: RecentLatency | undefined;
  #pausedUntilMs = -Infinity;

  constructor(clock: Clock, blockingBytesMax: number, latency?: RecentLatency) {
    this.#latency = latency;
    this.#clock = clock;
    this.#blockingBytesMax = blockingBytesMax;
  }

  /** Fills `target` synchronously. Returns false if the read must use the thread pool. */
  readAtOnce(file: OpenFile, target: Uint8Array, position: number): boolean {
    if (this.#blockingBytesMax === 0) return false;
    return (
      file.preadCached?.(target, position) ??
      (this.mayBlock(target.length) && this.run(() => file.preadSync(target, position)) === target.length)
    );
  }

  /** Starts a read on the pool, measures its duration, and passes its result to `onRead`. */
  readInPool<T>(
    read: () => Promise<number>,
    onRead: (result: number) => T,
    onError: (error: unknown) => never,
  ): Promise<T> {
    const begunMs = this.#clock.monotonicMs();
    return read().then((result) => {
      this.#latency?.record(begunMs);
      return onRead(result);
    }, onError);
  }

  mayBlock(bytes: number): boolean {
    return bytes <= this.#blockingBytesMax && this.#clock.monotonicMs() >= this.#pausedUntilMs;
  }

  /** Runs a blocking read and measures its duration. */
  run(read: () => number): number {
    const begunMs = this.#clock.monotonicMs();
    try {
      return read();
    } finally {
      this.#latency?.record(begunMs);
      const endedMs = this.#clock.monotonicMs();
      if (endedMs - begunMs > SLOW_READ_MS) this.#pausedUntilMs = endedMs + PAUSE_MS;
    }
  }
}
