// Caches a document of a provider, such as its key set.
//
// The cache of `jose` is not used, because it fails while the provider is down, even for keys that it knows,
// and has no cooldown after a failure.
//
// Invariants:
//   1. One fetch runs at a time, and the next begins no sooner than COOLDOWN_MS after it has ended.
//   2. A copy that is older than FRESH_MS is used only after the attempt to replace it has failed.
//   3. A copy that is older than STALE_MS is never used.

import { S3Error } from '../../contracts/s3-errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';

export const COOLDOWN_MS = 5_000;
export const FRESH_MS = 5 * 60_000;
export const STALE_MS = 6 * 3_600_000;
/** Requests that wait for one fetch. Further ones get SlowDown. */
const WAITING_MAX = 256;

export interface CachedDocumentOptions<T> {
  readonly fetch: () => Promise<T>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** Called at the first failure of a series. */
  readonly onFailure: (error: unknown) => void;
  readonly onRecovery: () => void;
}

export class CachedDocument<T> {
  readonly #options: CachedDocumentOptions<T>;
  readonly #waiting = new Limiter(WAITING_MAX, 0);
  #copy: { readonly value: T; readonly fetchedMs: number } | undefined;
  #fetching: Promise<void> | undefined;
  #attemptEndedMs = -Infinity;
  #hasFailed = false;

  constructor(options: CachedDocumentOptions<T>) {
    this.#options = options;
  }

  /** Throws IDPCommunicationError if there is no usable copy. */
  async get(beforeWaiting?: () => void): Promise<T> {
    if (this.#ageMs() > FRESH_MS) await this.#refresh(beforeWaiting);
    if (this.#copy === undefined || this.#ageMs() > STALE_MS) throw providerUnavailable();
    return this.#copy.value;
  }

  /** Returns a copy that is as new as the cooldown allows, or throws IDPCommunicationError. */
  async getLatest(beforeWaiting?: () => void): Promise<T> {
    await this.#refresh(beforeWaiting);
    if (this.#copy === undefined || this.#hasFailed) throw providerUnavailable();
    return this.#copy.value;
  }

  #ageMs(): number {
    return this.#options.clock.monotonicMs() - (this.#copy?.fetchedMs ?? -Infinity);
  }

  async #refresh(beforeWaiting: (() => void) | undefined): Promise<void> {
    if (this.#options.clock.monotonicMs() - this.#attemptEndedMs < COOLDOWN_MS) return;
    beforeWaiting?.();
    const fetching = (this.#fetching ??= this.#fetch().finally(() => (this.#fetching = undefined)));
    await this.#waiting.run(() => fetching);
  }

  async #fetch(): Promise<void> {
    const { fetch, clock, onFailure, onRecovery } = this.#options;
    const fetchedMs = clock.monotonicMs();
    try {
      this.#copy = { value: await fetch(), fetchedMs };
      if (this.#hasFailed) onRecovery();
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed) onFailure(error);
      this.#hasFailed = true;
    }
    this.#attemptEndedMs = clock.monotonicMs();
  }
}

/** Callers are anonymous, so only the log and `oidc test` give the reason. */
export function providerUnavailable(): S3Error {
  return new S3Error(
    'IDPCommunicationError',
    'The identity provider did not answer as expected. Try again; `predastore oidc test` shows an operator why.',
  );
}
