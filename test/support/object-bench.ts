// The objects room on memory peers: real object and multipart stores over MemoryMetadata and MemoryShards.

import { BodyTurns } from '../../src/objects/body-turns.ts';
import { ReplicationClaims } from '../../src/objects/removal.ts';
import { KeyLocks } from '../../src/base/platform/key-locks.ts';
import type { BucketRecord, ObjectRecord } from '../../src/contracts/records.ts';
import { bodyOf, collect, type IncomingBody } from '../../src/base/core/body.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import type { ObjectContext } from '../../src/objects/object-context.ts';
import type { GetRequest, PutOutcome } from '../../src/objects/object-store.ts';
import { createObjectStore } from '../../src/objects/stored-objects.ts';
import { createMultipartStore } from '../../src/objects/multipart/stored-uploads.ts';
import type { Clock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { createErasureCode } from '../../src/storage/shards/erasure/reed-solomon.ts';
import { ringWith, rulesWith } from './placement.ts';
import { MemoryMetadata } from './memory-metadata.ts';
import { MemoryShards } from './memory-shards.ts';
import { someBucket } from './sample-records.ts';
import { timeOf } from './open-gate.ts';
import { clockWithoutTimeouts } from './test-clock.ts';

const LIMIT_BYTES = 100_000_000;

export class ObjectBench {
  readonly metadata = new MemoryMetadata();
  readonly shards = new MemoryShards(3);
  readonly context: ObjectContext;
  readonly objects;
  readonly multipart;
  readonly bucket: BucketRecord;
  readonly signal = new AbortController().signal;
  #requests = 0;

  constructor(clock: Clock = clockWithoutTimeouts(), bucket = 'photos') {
    const ring = ringWith([1, 2, 3]);
    this.context = {
      self: nodeId(1),
      rules: rulesWith({ k: 2, m: 1 }),
      ring,
      turns: new KeyLocks(),
      replicationClaims: new ReplicationClaims(),
      bodyTurns: new BodyTurns(clock),
      time: timeOf(clock),
      erasureCode: createErasureCode,
      shards: this.shards,
      metadata: this.metadata,
      clock,
      random: systemRandom,
      logger: silentLogger,
    };
    this.objects = createObjectStore(this.context);
    this.multipart = createMultipartStore(this.context);
    this.bucket = this.addBucket(bucket);
  }

  addBucket(name: string): BucketRecord {
    const record = someBucket(name);
    this.metadata.revision += 1;
    this.metadata.heldBuckets.set(name, { record, revision: this.metadata.revision });
    return record;
  }

  requestId(): string {
    this.#requests += 1;
    return `request-${this.#requests}`;
  }

  put(key: string, body: string | Uint8Array | IncomingBody, meta = {}): Promise<PutOutcome> {
    const incoming =
      typeof body === 'string' ? bodyOf(Buffer.from(body)) : body instanceof Uint8Array ? bodyOf(body) : body;
    const request = { ...this.at(key), conditions: {}, headers: {}, meta, requestId: this.requestId() };
    return this.objects.put(request, incoming, this.signal);
  }

  at(key: string): { bucket: BucketRecord; key: string } {
    return { bucket: this.bucket, key };
  }

  /** The bytes behind a key; fails when there are none. */
  async read(key: string, options: Partial<GetRequest> = {}): Promise<Buffer> {
    const outcome = await this.objects.get({ ...this.at(key), conditions: {}, ...options });
    if (outcome.kind !== 'found') throw new Error(outcome.kind);
    return collect(outcome.body.bytes, LIMIT_BYTES);
  }

  record(key: string): ObjectRecord | undefined {
    return this.metadata.held.get(`${this.bucket.id}\0${key}`)?.record;
  }
}
