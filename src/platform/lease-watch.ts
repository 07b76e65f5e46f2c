// Detects that another node's lease has expired: its record has kept the same revision for the lease
// duration, measured on this node's monotonic clock.
//
// The holder renews a lease by rewriting its record with compare-and-set, so the clocks of different machines
// are never compared. A holder that missed its renewals learns of the takeover when its next write conflicts.

import type { Clock } from './clock.ts';

export class LeaseWatch {
  readonly #clock: Clock;
  readonly #leaseMs: number;
  #seen: { readonly revision: number; readonly sinceMs: number } | undefined;

  constructor(clock: Clock, leaseMs: number) {
    this.#clock = clock;
    this.#leaseMs = leaseMs;
  }

  /** `revision` is that of the record as it was read just now. */
  hasEnded(revision: number): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#seen?.revision !== revision) this.#seen = { revision, sinceMs: nowMs };
    return nowMs - this.#seen.sinceMs >= this.#leaseMs;
  }
}
