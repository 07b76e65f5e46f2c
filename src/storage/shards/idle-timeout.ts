// The idle timeout of one operation. It calls `onStall` when the peer has made no progress for too long, and
// uses a single timer that is armed on demand.
//
// Invariants:
//   I1. Only time spent waiting for the peer counts. Neither a slow local caller nor event loop lag makes a
//       peer appear stalled.
//   I2. The timeout is reset only when SHARD_PROGRESS_BYTES have been transferred or a protocol step is
//       complete, so a peer cannot avoid it by trickling bytes.
//   I3. `onStall` is called at most once, and never after `close`.

import { SHARD_PROGRESS_BYTES } from '../../base/core/limits.ts';
import { lagFree, type TimeoutClock, type Timer } from '../../base/platform/clock.ts';

/** When bytes last moved by the lag-free clock, shared by all operations on one connection. */
export interface Activity {
  lastMs: number;
}

export interface IdleTimeoutSettings {
  readonly clock: TimeoutClock;
  readonly limitMs: number;
  readonly onStall: () => void;
  readonly activity?: Activity;
}

export class IdleTimeout {
  readonly #clock: TimeoutClock;
  readonly #onStall: () => void;
  readonly #activity: Activity | undefined;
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
    this.#activity = settings.activity;
  }

  /** Starts a wait for the peer. */
  begin(): void {
    if (this.#closed) return;
    this.#sinceMs = this.#clock.monotonicMs();
    this.#waiting = true;
    if (this.#timer === undefined) this.#arm(this.#limitMs - this.#waitedMs);
  }

  /** Ends the wait, during which `movedBytes` were transferred. */
  end(movedBytes: number): void {
    this.#waiting = false;
    const nowMs = this.#clock.monotonicMs();
    this.#waitedMs += nowMs - this.#sinceMs;
    if (movedBytes === 0) return;
    if (this.#activity !== undefined) this.#activity.lastMs = nowMs;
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

  #arm(delayMs: number): void {
    this.#timer = this.#clock.after(Math.max(1, Math.ceil(delayMs)), () => this.#check());
  }

  #check(): void {
    this.#timer = undefined;
    if (this.#closed || !this.#waiting) return;
    const leftMs = this.#limitMs - this.#waitedMs - (this.#clock.monotonicMs() - this.#sinceMs);
    if (leftMs > 0) {
      this.#arm(leftMs);
      return;
    }
    this.close();
    this.#onStall();
  }
}
