// Configures the NATS KV bucket that stores the replies to requests with an idempotency key (`nats kv ls
// s3_answers`). It keeps one record per key, and records expire after IDEMPOTENCY_WINDOW_MS.
//
// The bucket is created on first use, so a cluster whose clients send no idempotency keys has none.

import { type KvContext, KvBucket } from '../../bus/jetstream/kv-bucket.ts';
import {
  IDEMPOTENCY_ANSWER_BYTES_MAX,
  IDEMPOTENCY_BYTES_MAX,
  IDEMPOTENCY_RECORDS_MAX,
  IDEMPOTENCY_WINDOW_MS,
} from '../../core/limits.ts';

export type IdempotencyBucketOptions = KvContext & { readonly replicas: number };

export function openIdempotencyBucket({ replicas, ...parts }: IdempotencyBucketOptions): KvBucket {
  return new KvBucket({
    ...parts,
    settings: {
      bucket: 's3_answers',
      replicas,
      // Base64 makes four bytes of three; headers and the rest of the record have room.
      messageBytesMax: Math.ceil((IDEMPOTENCY_ANSWER_BYTES_MAX * 4) / 3) + 16 * 1024,
      bytesMax: IDEMPOTENCY_BYTES_MAX,
      messagesMax: IDEMPOTENCY_RECORDS_MAX,
      ageMaxMs: IDEMPOTENCY_WINDOW_MS,
    },
  });
}
