// Configures the NATS KV bucket that stores the replies to requests with an idempotency key (`nats kv ls
// s3_answers`). It keeps one record per key, and records expire after IDEMPOTENCY_WINDOW_MS.
//
// The bucket is created on first use, so a cluster whose clients send no idempotency keys has none.

import type { BusConnection } from '../../bus/connection.ts';
import { KvBucket } from '../../bus/jetstream/kv-bucket.ts';
import {
  IDEMPOTENCY_ANSWER_BYTES_MAX,
  IDEMPOTENCY_BYTES_MAX,
  IDEMPOTENCY_RECORDS_MAX,
  IDEMPOTENCY_WINDOW_MS,
} from '../../core/limits.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Random } from '../../platform/random.ts';

const PREFIX = '$KV.s3_answers.';
const DUPLICATE_WINDOW_MS = 30_000;

export interface IdempotencyBucketOptions {
  readonly connection: BusConnection;
  /** Copies of the stream. */
  readonly replicas: number;
  readonly clock: Clock;
  readonly random: Random;
}

export function openIdempotencyBucket({ replicas, ...parts }: IdempotencyBucketOptions): KvBucket {
  return new KvBucket({
    ...parts,
    prefix: PREFIX,
    settings: {
      name: 'KV_s3_answers',
      subjects: [`${PREFIX}>`],
      replicas,
      purpose: 'key-value',
      history: 1,
      // Base64 makes four bytes of three; headers and the rest of the record have room.
      messageBytesMax: Math.ceil((IDEMPOTENCY_ANSWER_BYTES_MAX * 4) / 3) + 16 * 1024,
      duplicateWindowMs: DUPLICATE_WINDOW_MS,
      consumersMax: 16,
      bytesMax: IDEMPOTENCY_BYTES_MAX,
      messagesMax: IDEMPOTENCY_RECORDS_MAX,
      ageMaxMs: IDEMPOTENCY_WINDOW_MS,
    },
  });
}
