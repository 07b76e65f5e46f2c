// Holds the lease on an idempotency key while this node executes the request.
//
// Invariants:
//  1. The lease is renewed while the request runs, so retries on other nodes wait instead of taking over.
//  2. One write ends the claim: it stores the reply or releases the key. If another request has taken over,
//     which requires IDEMPOTENCY_LEASE_MS without a renewal, the write has no effect and does not throw.

import { IDEMPOTENCY_RENEW_MS } from '../../../base/core/limits.ts';
import type { Timer } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { supervise } from '../../../base/platform/task.ts';
import { encodeClaim, encodeDone, type Answer, type ClaimRecord } from './idempotency-record.ts';
import type { KvLease } from '../../../base/platform/kv-lease.ts';

export type ClaimParts = Pick<Runtime, 'clock' | 'logger'>;

export class Claim {
  readonly #parts: ClaimParts;
  readonly #lease: KvLease<Uint8Array>;
  readonly #record: ClaimRecord;
  #timer: Timer | undefined;
  #renewing: Promise<void> = Promise.resolve();
  #lost = false;
  #ended = false;

  constructor(parts: ClaimParts, lease: KvLease<Uint8Array>, record: ClaimRecord) {
    this.#parts = parts;
    this.#lease = lease;
    this.#record = record;
    this.#renewLater();
  }

  /** Stores the reply. A failure is only logged, because the request has succeeded. */
  async settle(answer: Answer, bodySha256: string | undefined): Promise<void> {
    const { print } = this.#record;
    const done = {
      state: 'done',
      print,
      answer,
      ...(bodySha256 === undefined ? {} : { bodySha256 }),
    } as const;
    await this.#end(encodeDone(done));
  }

  /** Releases the key after a failure, so that a retry runs the request again. */
  release(): Promise<void> {
    return this.#end(Buffer.alloc(0));
  }

  async #end(record: Buffer): Promise<void> {
    this.#ended = true; // a renewal under way sets no further timer, which would take the outcome back
    this.#timer?.cancel();
    await this.#renewing;
    if (this.#lost) return;
    try {
      await this.#write(record);
    } catch (error) {
      this.#parts.logger.error('failed to store the outcome of an idempotent request', { error });
    }
  }

  #renewLater(): void {
    this.#timer = this.#parts.clock.after(IDEMPOTENCY_RENEW_MS, () => {
      this.#renewing = this.#renew();
      supervise(this.#renewing, this.#parts.logger, 'renewing a claim');
    });
  }

  async #renew(): Promise<void> {
    try {
      await this.#write(encodeClaim(this.#record));
    } catch (error) {
      this.#parts.logger.warn('failed to renew the lease on an idempotency key', { error });
    }
    if (!this.#lost && !this.#ended) this.#renewLater();
  }

  async #write(record: Buffer): Promise<void> {
    if (await this.#lease.write(record)) return;
    this.#lost = true;
    this.#parts.logger.warn('a request with an idempotency key was taken over after its lease expired', {
      claim: this.#record.claim,
    });
  }
}
