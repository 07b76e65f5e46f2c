// Classifies a request with an idempotency key as the first attempt, a retry of a request in progress, or a
// retry of a completed request.
//
// Invariants:
//  1. Across all nodes, only one request holds the claim on a key at a time.
//  2. A claim whose sequence does not advance for IDEMPOTENCY_LEASE_MS is considered abandoned, and a retry
//     takes it over by compare-and-set. The waiting node uses its own monotonic clock, so clock skew does not
//     matter.
//  3. A request that reuses a key with different parameters is rejected, whether or not the first has
//     completed.

import { IDEMPOTENCY_LEASE_MS, IDEMPOTENCY_WAITERS_MAX, IDEMPOTENCY_WAIT_MS } from '../../core/limits.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { LastMessage } from '../../bus/jetstream/stream-client.ts';
import { LeaseWatch } from '../../platform/lease-watch.ts';
import type { Random } from '../../platform/random.ts';
import { decodeRecord, encodeClaim, type ClaimRecord, type DoneRecord } from './idempotency-record.ts';
import { Claim, type ClaimParts } from './claim.ts';

const LOOK_AGAIN_MS = 200;

export interface IdempotencyStoreParts extends ClaimParts {
  readonly random: Random;
  readonly node: number;
}

export type Standing =
  { readonly kind: 'first'; readonly claim: Claim } | { readonly kind: 'done'; readonly record: DoneRecord };

export class IdempotencyStore {
  readonly #parts: IdempotencyStoreParts;
  #waiting = 0;

  constructor(parts: IdempotencyStoreParts) {
    this.#parts = parts;
  }

  /** `key` names account, caller, operation and idempotency key; `print` the parameters. */
  async enter(key: string, print: string): Promise<Standing> {
    const { random, node } = this.#parts;
    const record: ClaimRecord = {
      state: 'claimed',
      claim: random.bytes(12).toString('base64url'),
      node,
      print,
    };
    return (await this.#claim(key, record, 0)) ?? this.#repeat(key, record);
  }

  async #claim(key: string, record: ClaimRecord, expectedSequence: number): Promise<Standing | undefined> {
    const outcome = await this.#parts.stream.write({ key, value: encodeClaim(record), expectedSequence });
    if (outcome.kind === 'conflict') return undefined;
    return { kind: 'first', claim: new Claim(this.#parts, key, record, outcome.sequence) };
  }

  async #repeat(key: string, record: ClaimRecord): Promise<Standing> {
    if (this.#waiting >= IDEMPOTENCY_WAITERS_MAX) throw inProgress();
    this.#waiting += 1;
    try {
      return await this.#wait(key, record);
    } finally {
      this.#waiting -= 1;
    }
  }

  async #wait(key: string, record: ClaimRecord): Promise<Standing> {
    const { clock, stream } = this.#parts;
    const deadlineMs = clock.monotonicMs() + IDEMPOTENCY_WAIT_MS;
    const watch = new LeaseWatch(clock, IDEMPOTENCY_LEASE_MS);
    for (;;) {
      const last = await stream.read(key);
      const seen = standingOf(last, record.print);
      if (seen !== undefined && seen !== 'free') return seen;
      const sequence = last?.sequence ?? 0;
      const hasEnded = watch.hasEnded(sequence);
      if (seen === 'free' || hasEnded) {
        const claimed = await this.#claim(key, record, sequence);
        if (claimed !== undefined) return claimed;
      }
      if (clock.monotonicMs() >= deadlineMs) throw inProgress();
      await clock.sleep(LOOK_AGAIN_MS);
    }
  }
}

/** `free`: the key is not in use. Undefined: the same request is being handled. */
function standingOf(last: LastMessage | undefined, print: string): Standing | 'free' | undefined {
  if (last === undefined || last.payload.length === 0) return 'free';
  const record = decodeRecord(last.payload);
  if (record === 'unreadable')
    throw new S3Error('InternalError', 'The stored record of this idempotency key is unreadable.');
  if (record.print !== print) throw new S3Error('IdempotentParameterMismatch');
  return record.state === 'done' ? { kind: 'done', record } : undefined;
}

function inProgress(): S3Error {
  const words = 'A request with this idempotency key is still in progress. Please try again.';
  return new S3Error('OperationAborted', words, { headers: { 'Retry-After': '1' } });
}
