// Tells a disk that works through a queue from one that hangs. A node reports this to the peers that wait for
// it, because they see the same silence in both cases.

import { isForHardDisks, type DiskChoice } from '../../base/core/disk-kind.ts';
import { SHARD_IDLE_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { TimeoutClock } from '../../base/platform/clock.ts';

/** Each can hang while the others work. `read` includes lookups and deletions. */
export const DISK_QUEUES = ['read', 'write', 'hardDiskWrite'] as const;
export type DiskQueue = (typeof DISK_QUEUES)[number];

/** In the order of their codes on the wire. */
export const QUEUE_STATES = ['short', 'long', 'hung'] as const;
export type QueueState = (typeof QUEUE_STATES)[number];

export interface ProgressReport {
  /** Shard bytes that the node has read or written for all callers since its start. */
  readonly servedBytes: number;
  readonly queues: Readonly<Record<DiskQueue, QueueState>>;
}

/** A queue is long if it has not been empty for this time. One shard may need many short calls. */
const LONG_MS = 1_000;

export function writeQueueOf(disks: DiskChoice | undefined): DiskQueue {
  return isForHardDisks(disks) ? 'hardDiskWrite' : 'write';
}

/**
 * Counts the running calls in two generations, and so needs no object or timer for a call. Only the end of a
 * call of the older one is progress: later calls may be served by a cache or by another disk.
 */
export class DiskProgress {
  servedBytes = 0;
  readonly #clock: TimeoutClock;
  #generation = 0;
  #older = 0;
  #newer = 0;
  #busySinceMs = 0;
  #progressMs = 0;

  constructor(clock: TimeoutClock) {
    this.#clock = clock;
  }

  get state(): QueueState {
    if (this.#older === 0) return 'short';
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#progressMs >= SHARD_IDLE_TIMEOUT_MS) return 'hung';
    return nowMs - this.#busySinceMs >= LONG_MS ? 'long' : 'short';
  }

  /** The result must be passed to `end` exactly once. */
  begin(): number {
    const generation = this.#generation;
    this.#newer += 1;
    if (this.#older === 0) {
      this.#nextGeneration();
      this.#busySinceMs = this.#progressMs;
    }
    return generation;
  }

  end(generation: number, servedBytes = 0): void {
    this.servedBytes += servedBytes;
    if (generation === this.#generation) {
      this.#newer -= 1;
      return;
    }
    this.#older -= 1;
    if (this.#older > 0) this.#progressMs = this.#clock.monotonicMs();
    else if (this.#newer > 0) this.#nextGeneration();
  }

  #nextGeneration(): void {
    this.#generation += 1;
    this.#older = this.#newer;
    this.#newer = 0;
    this.#progressMs = this.#clock.monotonicMs();
  }
}
