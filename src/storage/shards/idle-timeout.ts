// Frees what a request holds on the shard server once its caller has made no progress for too long. This is
// no judgement of the caller, which may be waiting for its client or for another node.
//
// Invariants:
//   I1. Only time spent waiting for the peer counts. Neither a slow local caller nor event loop lag makes a
//       peer appear stalled.
//   I2. The timeout is reset only when SHARD_PROGRESS_BYTES have been transferred or a protocol step is
//       complete, so a peer cannot avoid it by trickling bytes.
//   I3. `onStall` is called at most once, and never after `close`.

import { SHARD_PROGRESS_BYTES } from '../../base/core/limits.ts';
import { lagFree, type TimeoutClock, type Timer } from '../../base/platform/clock.ts';
import type { TransportStream } from '../../net/transport/transport.ts';

export interface IdleTimeoutSettings {
  readonly clock: TimeoutClock;
  readonly limitMs: number;
  readonly onStall: () => void;
  /** A write that shares a slow link may take longer than the limit while the peer acknowledges its bytes. */
  readonly stream?: Pick<TransportStream, 'progress' | 'isQueued'>;
}

export class IdleTimeout {
  readonly #clock: TimeoutClock;
  readonly #onStall: () => void;
  readonly #stream: IdleTimeoutSettings['stream'];
  #acknowledgedBytes = 0;
  #limitMs: number;
  #timer: Timer | undefined;
  #waiting = false;
  #closed = false;
  #sinceMs = 0;
  #waitedMs = 0;
  #movedBytes = 0;

  constructor(settings: IdleTimeoutSettings) {
    this.#clock = lagFree(settings.clock);
    this.#limitMs = settings.limitMs;
    this.#onStall = settings.onStall;
    this.#stream = settings.stream;
  }

  /** Starts a wait for the peer. */
  begin(): void {
    if (this.#closed) return;
    this.#startWait();
    if (this.#timer === undefined) this.#arm(this.#limitMs - this.#waitedMs);
  }

  /** Ends the wait, during which `movedBytes` were transferred. */
  end(movedBytes: number): void {
    this.#waiting = false;
    const nowMs = this.#clock.monotonicMs();
    this.#waitedMs += nowMs - this.#sinceMs;
    this.#movedBytes += movedBytes;
    if (this.#movedBytes >= SHARD_PROGRESS_BYTES) this.step();
  }

  /** A protocol step is complete: resets the timeout and sets it to `limitMs`. */
  step(limitMs = this.#limitMs): void {
    this.#limitMs = limitMs;
    this.#waitedMs = 0;
    this.#movedBytes = 0;
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #startWait(): void {
    this.#sinceMs = this.#clock.monotonicMs();
    this.#waiting = true;
  }

  #arm(delayMs: number): void {
    this.#acknowledgedBytes = this.#stream?.progress.acknowledgedBytes ?? 0;
    this.#timer = this.#clock.after(Math.max(1, Math.ceil(delayMs)), () => this.#check());
  }

  #check(): void {
    this.#timer = undefined;
    if (this.#closed || !this.#waiting) return;
    if (this.#stream?.isQueued === true) {
      this.end(this.#stream.progress.acknowledgedBytes - this.#acknowledgedBytes);
      this.#startWait();
    }
    const leftMs = this.#limitMs - this.#waitedMs - (this.#clock.monotonicMs() - this.#sinceMs);
    if (leftMs > 0) {
      this.#arm(leftMs);
      return;
    }
    this.close();
    this.#onStall();
  }
}
