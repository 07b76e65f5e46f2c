// Classifies a request with an idempotency key as the first attempt, a retry of a request in progress, or a
// retry of a completed request.
//
// The replies have a KV bucket of their own, because a retry may reach another node, and nothing may expire
// in the metadata stream. Each request with a key therefore costs two appends. If a node fails between the
// commit and the reply, the retry commits the same bytes again; detecting that would need code for each
// operation. Only a renamed record has a hash of its token, so that a retry finds the commit.
//
// Invariants:
//  1. Across all nodes, only one request holds the claim on a key at a time.
//  2. A claim whose sequence does not advance for IDEMPOTENCY_LEASE_MS is considered abandoned, and a retry
//     takes it over by compare-and-set. The waiting node uses its own monotonic clock, so clock skew does not
//     matter.
//  3. A request that reuses a key with different parameters is rejected, whether or not the first has
//     completed.

import {
  IDEMPOTENCY_LEASE_MS,
  IDEMPOTENCY_WAITERS_MAX,
  IDEMPOTENCY_WAIT_MS,
  IDEMPOTENCY_ANSWER_BYTES_MAX,
  IDEMPOTENCY_BYTES_MAX,
  IDEMPOTENCY_RECORDS_MAX,
  IDEMPOTENCY_WINDOW_MS,
} from '../../../base/core/limits.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { Random } from '../../../base/platform/random.ts';
import { KvLease } from '../../../base/platform/kv-lease.ts';
import {
  leaseStore,
  type KvContext,
  type KvSettings,
  KvBucket,
} from '../../../net/bus/jetstream/kv-bucket.ts';
import { METADATA_STREAM } from '../../../metadata/subjects.ts';
import { decodeRecord, encodeClaim, type ClaimRecord, type DoneRecord } from './idempotency-record.ts';
import { Claim, type ClaimParts } from './claim.ts';

const LOOK_AGAIN_MS = 200;

export interface IdempotencyStoreParts extends ClaimParts {
  readonly stream: Pick<KvBucket, 'read' | 'write'>;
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

  /**
   * `key` names account, caller, operation and idempotency key; `print` is the fingerprint of the parameters.
   */
  async enter(key: string, print: string): Promise<Standing> {
    const { stream, clock, random, node } = this.#parts;
    const record: ClaimRecord = {
      state: 'claimed',
      claim: random.bytes(12).toString('base64url'),
      node,
      print,
    };
    const lease = new KvLease(leaseStore(stream, key), clock, IDEMPOTENCY_LEASE_MS);
    return (await this.#claim(lease, record)) ?? this.#repeat(lease, record);
  }

  /** Like `enter`, but claims nothing, so it works in a full store. Undefined if the key is not in use. */
  async find(key: string, print: string): Promise<Standing | undefined> {
    const seen = standingOf((await this.#parts.stream.read(key))?.payload, print);
    if (seen === undefined) throw inProgress();
    return seen === 'free' ? undefined : seen;
  }

  async #claim(lease: KvLease<Uint8Array>, record: ClaimRecord): Promise<Standing | undefined> {
    if (!(await lease.write(encodeClaim(record)))) return undefined;
    return { kind: 'first', claim: new Claim(this.#parts, lease, record) };
  }

  async #repeat(lease: KvLease<Uint8Array>, record: ClaimRecord): Promise<Standing> {
    if (this.#waiting >= IDEMPOTENCY_WAITERS_MAX) throw inProgress();
    this.#waiting += 1;
    try {
      return await this.#wait(lease, record);
    } finally {
      this.#waiting -= 1;
    }
  }

  async #wait(lease: KvLease<Uint8Array>, record: ClaimRecord): Promise<Standing> {
    const { clock } = this.#parts;
    const deadlineMs = clock.monotonicMs() + IDEMPOTENCY_WAIT_MS;
    for (;;) {
      const hasExpired = await lease.poll();
      const seen = standingOf(lease.record, record.print);
      if (seen !== undefined && seen !== 'free') return seen;
      if (seen === 'free' || hasExpired) {
        const claimed = await this.#claim(lease, record);
        if (claimed !== undefined) return claimed;
      }
      if (clock.monotonicMs() >= deadlineMs) throw inProgress();
      await clock.sleep(LOOK_AGAIN_MS);
    }
  }
}

/** `free`: the key is not in use. Undefined: the same request is being handled. */
function standingOf(stored: Uint8Array | undefined, print: string): Standing | 'free' | undefined {
  if (stored === undefined || stored.length === 0) return 'free';
  const record = decodeRecord(stored);
  if (record === 'unreadable')
    throw new S3Error('InternalError', 'The stored record of this idempotency key is unreadable.');
  if (record.print !== print) throw new S3Error('IdempotentParameterMismatch');
  return record.state === 'done' ? { kind: 'done', record } : undefined;
}

function inProgress(): S3Error {
  const words = 'A request with this idempotency key is still in progress. Please try again.';
  return new S3Error('OperationAborted', words, { headers: { 'Retry-After': '1' } });
}

// Configures the NATS KV buckets that store the replies. They keep one record per key, and records expire
// after IDEMPOTENCY_WINDOW_MS. A bucket is created on first use.

const BUCKETS = {
  /** A client that chose to send a key relies on the whole window, so a full bucket refuses new keys. */
  keys: { bucket: 's3_answers', whenFull: 'refuse' },
  /** SDKs add a token to every rename and retry within minutes, so a full bucket drops its oldest tokens. */
  tokens: { bucket: 's3_tokens', whenFull: 'forget' },
} as const satisfies Record<string, Partial<KvSettings>>;

export type IdempotencyKind = keyof typeof BUCKETS;

export function openIdempotencyBucket(parts: KvContext, kind: IdempotencyKind = 'keys'): KvBucket {
  return new KvBucket({
    ...parts,
    settings: {
      ...BUCKETS[kind],
      replicasLike: METADATA_STREAM,
      // Base64 expands by 4/3. The rest is room for headers and the other fields of the record.
      messageBytesMax: Math.ceil((IDEMPOTENCY_ANSWER_BYTES_MAX * 4) / 3) + 16 * 1024,
      bytesMax: IDEMPOTENCY_BYTES_MAX,
      messagesMax: IDEMPOTENCY_RECORDS_MAX,
      ageMaxMs: IDEMPOTENCY_WINDOW_MS,
    },
  });
}
