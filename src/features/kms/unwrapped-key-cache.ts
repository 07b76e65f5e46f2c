// Caches secrets that Vault has unwrapped, for a limited time.
//
// Invariants:
//   1. When Vault revokes access, the secret leaves the cache within EXPIRY_MS.
//   2. While Vault is slow or down, only a limited number of requests wait for its timeout.
//   3. A secret in use is refreshed before it expires, so requests do not wait for that and survive a short
//      outage.

import { errorCodeOf, PredastoreError } from '../../base/core/errors.ts';
import { VAULT_WAITING_MAX } from '../../base/core/limits.ts';
import type { CustomerKey } from '../../objects/customer-key.ts';
import { within, type Clock } from '../../base/platform/clock.ts';

const EXPIRY_MS = 300_000;
const REFRESH_MS = 150_000;
const RETRY_MS = 10_000;
/** The timeout of requests beyond VAULT_WAITING_MAX. */
const OVERLOAD_TIMEOUT_MS = 250;
/** How long a failure is cached. */
const FAILURE_EXPIRY_MS = 2_000;

interface Entry {
  readonly secret: Promise<CustomerKey>;
  isLoaded: boolean;
  refreshAtMs: number;
}

export class UnwrappedKeyCache {
  readonly #clock: Clock;
  /** By wrapped secret. */
  readonly #entries = new Map<string, Entry>();
  #waiting = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  clear(): void {
    this.#entries.clear();
  }

  /** Concurrent callers share one call of `load`. */
  get(wrapped: string, load: () => Promise<CustomerKey>): Promise<CustomerKey> {
    const entry = this.#entries.get(wrapped);
    if (entry?.isLoaded !== true) return this.#wait(entry ?? this.#add(wrapped, load()));
    if (entry.refreshAtMs <= this.#clock.monotonicMs()) this.#refresh(wrapped, entry, load);
    return entry.secret;
  }

  async #wait({ secret }: Entry): Promise<CustomerKey> {
    const isOverloaded = this.#waiting >= VAULT_WAITING_MAX;
    this.#waiting += 1;
    try {
      return await (isOverloaded ? within(this.#clock, OVERLOAD_TIMEOUT_MS, secret, overloaded) : secret);
    } finally {
      this.#waiting -= 1;
    }
  }

  #add(wrapped: string, secret: Promise<CustomerKey>): Entry {
    const entry: Entry = { secret, isLoaded: false, refreshAtMs: Infinity };
    this.#entries.set(wrapped, entry);
    secret.then(
      () => this.#onLoaded(wrapped, entry),
      () => this.#expireAfter(FAILURE_EXPIRY_MS, wrapped, entry),
    );
    return entry;
  }

  #onLoaded(wrapped: string, entry: Entry): void {
    entry.isLoaded = true;
    entry.refreshAtMs = this.#clock.monotonicMs() + REFRESH_MS;
    this.#expireAfter(EXPIRY_MS, wrapped, entry);
  }

  #expireAfter(delayMs: number, wrapped: string, entry: Entry): void {
    this.#clock.after(delayMs, () => {
      if (this.#entries.get(wrapped) === entry) this.#entries.delete(wrapped);
    });
  }

  #refresh(wrapped: string, entry: Entry, load: () => Promise<CustomerKey>): void {
    entry.refreshAtMs = this.#clock.monotonicMs() + RETRY_MS;
    const secret = load();
    secret.then(
      () => {
        if (this.#entries.get(wrapped) === entry) this.#add(wrapped, secret);
      },
      (error: unknown) => {
        if (errorCodeOf(error) === 'peer-rejected') this.#entries.delete(wrapped);
      },
    );
  }
}

function overloaded(): PredastoreError {
  return new PredastoreError('overloaded', 'too many requests are waiting for Vault');
}
