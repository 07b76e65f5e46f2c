// Measures how long one operation has waited for its node without progress of its own. It has no timer:
// peer-judge.ts looks at all waits of a node and decides.
//
// Invariants:
//   1. Only time between `begin` and `end` counts, so a slow caller is not the node's fault.
//   2. Only SHARD_PROGRESS_BYTES reset the time, so a node cannot avoid a judgement by trickling bytes.

import { SHARD_PROGRESS_BYTES } from '../../../base/core/limits.ts';
import type { TimeoutClock } from '../../../base/platform/clock.ts';
import type { TransportStream } from '../../../net/transport/transport.ts';
import type { DiskQueue } from '../disk-progress.ts';
import type { WaitWatch } from '../exchange.ts';

export interface PeerWork {
  /** Undefined while the operation waits for a stream, and the node knows nothing of it. */
  readonly queue: DiskQueue | undefined;
  /** The shard bytes that it transfers. */
  readonly lengthBytes: number;
  readonly isForHardDisks: boolean;
}

export type WatchedStream = Pick<TransportStream, 'progress' | 'isQueued'>;

export interface WaitOwner {
  readonly clock: TimeoutClock;
  wake(): void;
  forget(wait: PeerWait): void;
}

export class PeerWait implements WaitWatch {
  readonly work: PeerWork;
  readonly stream: WatchedStream | undefined;
  readonly startedMs: number;
  readonly abort: (reason: Error) => void;
  /** A comparable operation has succeeded that began long after the last progress of this one. */
  isOvertaken = false;
  readonly #owner: WaitOwner;
  #sinceMs: number | undefined;
  #streamBytes: number;
  #waitedMs = 0;
  #movedBytes = 0;
  #isClosed = false;

  constructor(owner: WaitOwner, work: PeerWork, abort: (reason: Error) => void, stream?: WatchedStream) {
    this.stream = stream;
    this.#streamBytes = bytesOf(stream);
    this.#owner = owner;
    this.work = work;
    this.abort = abort;
    this.startedMs = owner.clock.monotonicMs();
  }

  get isWaiting(): boolean {
    return this.#sinceMs !== undefined;
  }

  idleMs(atMs: number): number {
    return this.#waitedMs + atMs - (this.#sinceMs ?? atMs);
  }

  begin(): void {
    if (this.#isClosed) return;
    this.#sinceMs = this.#owner.clock.monotonicMs();
    this.#owner.wake();
  }

  end(movedBytes: number): void {
    this.#movedBytes += movedBytes;
    if (this.#movedBytes < SHARD_PROGRESS_BYTES) {
      this.#waitedMs = this.idleMs(this.#owner.clock.monotonicMs());
    } else {
      this.#waitedMs = this.#movedBytes = 0;
      this.isOvertaken = false;
    }
    this.#sinceMs = undefined;
  }

  /** Counts the bytes that have crossed the network during a wait. */
  poll(nowMs: number): void {
    const bytes = bytesOf(this.stream);
    if (bytes - this.#streamBytes < SHARD_PROGRESS_BYTES) return;
    this.#streamBytes = bytes;
    this.end(SHARD_PROGRESS_BYTES);
    this.#sinceMs = nowMs;
  }

  close(): void {
    this.#isClosed = true;
    this.#sinceMs = undefined;
    this.#owner.forget(this);
  }
}

function bytesOf(stream: WatchedStream | undefined): number {
  return stream === undefined ? 0 : stream.progress.receivedBytes + stream.progress.acknowledgedBytes;
}
