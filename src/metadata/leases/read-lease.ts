// Remembers when the last read barrier of this node began, and repeats the barrier while reads need it.
//
// Invariants:
//   1. A lease counts from the moment its barrier began. The barrier may take any time, and says nothing
//      about the commits of that time.
//   2. A lease has expired as soon as either clock says so. The monotonic clock stops while a machine is
//      suspended, and the wall clock can be set back.
//   3. A node that no leased read has reached for RENEWAL_IDLE_MS sends nothing.

import { messageOf } from '../../base/core/errors.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise } from '../../base/platform/task.ts';

const RENEWAL_IDLE_MS = 5_000;
/** A renewal begins after this fraction of the lease, so it has the rest of the lease to finish. */
const RENEWAL_FRACTION = 0.5;

export interface ReadLeaseParts extends Pick<Runtime, 'clock' | 'logger'> {
  /** Resolves with a sequence that the view has reached, and that covers every commit before the call. */
  readonly barrier: () => Promise<number>;
}

export interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export class ReadLease {
  readonly #parts: ReadLeaseParts;
  #granted: { readonly began: Moment; readonly sequence: number } | undefined;
  /** When a read last asked for a lease of each length. */
  readonly #askedMs = new Map<number, number>();
  /** Set from the first read until the renewals end. */
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(parts: ReadLeaseParts) {
    this.#parts = parts;
  }

  /**
   * Whether a view at `position` has every commit that is older than `leaseMs`. Starts the renewals if they
   * are not running.
   */
  covers(leaseMs: number, position: number): boolean {
    const { clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    this.#askedMs.set(leaseMs, nowMs);
    // The timer lets the barrier of the calling read go first.
    this.#timer ??= this.#renewAfter(0);
    if (this.#granted === undefined || position < this.#granted.sequence) return false;
    const { began } = this.#granted;
    const wallAgeMs = clock.nowMs() - began.wallMs;
    return nowMs - began.monotonicMs < leaseMs && wallAgeMs >= 0 && wallAgeMs < leaseMs;
  }

  /** Records that a barrier which began at `began` has passed. */
  grant(began: Moment, sequence: number): void {
    this.#granted = { began, sequence };
  }

  close(): void {
    this.#isClosed = true;
    this.#granted = undefined;
    this.#timer?.cancel();
  }

  #renewAfter(delayMs: number): Timer {
    const { clock, logger } = this.#parts;
    return clock.after(delayMs, () => supervise(this.#renew(), logger, 'renewing the read lease'));
  }

  async #renew(): Promise<void> {
    const { barrier, clock, logger } = this.#parts;
    const began = { monotonicMs: clock.monotonicMs(), wallMs: clock.nowMs() };
    try {
      this.grant(began, await barrier());
    } catch (error) {
      // Reads now pass their own barriers, and report the failure to their clients.
      logger.debug('the read lease was not renewed', { reason: messageOf(error) });
    }
    const nowMs = clock.monotonicMs();
    for (const [leaseMs, askedMs] of this.#askedMs)
      if (nowMs - askedMs > RENEWAL_IDLE_MS) this.#askedMs.delete(leaseMs);
    if (this.#isClosed || this.#askedMs.size === 0) {
      this.#timer = undefined;
      return;
    }
    const dueMs = began.monotonicMs + RENEWAL_FRACTION * Math.min(...this.#askedMs.keys());
    this.#timer = this.#renewAfter(Math.max(0, dueMs - nowMs));
  }
}
