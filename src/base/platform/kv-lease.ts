// A lease that is stored in one record and changes hands by compare-and-set. The event publisher, the
// replicator, the webhook dispatcher, the lifecycle pass and idempotent requests use it. Each caller supplies
// the format of its record.
//
// Invariants:
//   1. The holder renews the lease by rewriting the record. The lease has expired when a node has seen the
//      same revision for the lease duration on its own monotonic clock, so clocks are never compared.
//   2. A holder that missed its renewals learns of the takeover when its next write conflicts.

import type { Clock } from './clock.ts';

/** The storage of one record. */
export interface LeaseStore<Value> {
  get(): Promise<{ readonly record: Value; readonly revision: number } | undefined>;
  /** Replaces the record at `revision`, or writes the first one if that is undefined. */
  put(
    record: Value,
    revision: number | undefined,
  ): Promise<{ readonly kind: 'committed'; readonly revision: number } | { readonly kind: 'conflict' }>;
}

export class KvLease<Value> {
  readonly #store: LeaseStore<Value>;
  readonly #clock: Clock;
  readonly #durationMs: number;
  #record: Value | undefined;
  #revision: number | undefined;
  #sinceMs = 0;

  constructor(store: LeaseStore<Value>, clock: Clock, durationMs: number) {
    this.#store = store;
    this.#clock = clock;
    this.#durationMs = durationMs;
  }

  /** The record as last read or written. */
  get record(): Value | undefined {
    return this.#record;
  }

  /** The time since this node first saw, or wrote, the current revision. */
  get ageMs(): number {
    return this.#clock.monotonicMs() - this.#sinceMs;
  }

  /**
   * Reads the record, and resolves with true if there is none or the lease has expired. Only a candidate may
   * call it: a holder that did would overwrite its successor's record with the next renewal.
   */
  async poll(): Promise<boolean> {
    const stored = await this.#store.get();
    if (stored?.revision !== this.#revision) this.#note(stored?.record, stored?.revision);
    return stored === undefined || this.ageMs >= this.#durationMs;
  }

  /**
   * Takes or renews the lease. Resolves with false if the record changed since it was last read or written.
   */
  async write(record: Value): Promise<boolean> {
    const outcome = await this.#store.put(record, this.#revision);
    if (outcome.kind === 'committed') this.#note(record, outcome.revision);
    return outcome.kind === 'committed';
  }

  #note(record: Value | undefined, revision: number | undefined): void {
    this.#record = record;
    this.#revision = revision;
    this.#sinceMs = this.#clock.monotonicMs();
  }
}
