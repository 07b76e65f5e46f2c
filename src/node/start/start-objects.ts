// Builds the object, multipart and bucket stores on top of this node's metadata plane and shard client.

import { BodyTurns } from '../../objects/body-turns.ts';
import { KeyLocks } from '../../base/platform/key-locks.ts';
import { createBucketStore } from '../../objects/buckets/stored-buckets.ts';
import type { BucketStore } from '../../objects/buckets/bucket-store.ts';
import type { Config } from '../../contracts/config/config.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { RecordProbe } from '../../objects/record-probe.ts';
import { ReplicationClaims } from '../../objects/removal.ts';
import type { ObjectContext } from '../../objects/object-context.ts';
import type { KmsSecrets } from '../../objects/customer-key.ts';
import { DamageReports } from '../../objects/repair/damage-reports.ts';
import { OverflowReports } from '../../objects/write/overflow-reports.ts';
import { createObjectStore, createRestorer } from '../../objects/stored-objects.ts';
import { createMultipartStore } from '../../objects/multipart/stored-uploads.ts';
import { CachedReads } from '../../objects/read/cache/cached-reads.ts';
import type { ReadContext } from '../../objects/read/get-object.ts';
import type { RunningParts } from '../running-parts.ts';
import type { RunningAdmission } from '../../s3/start-admission.ts';
import { createErasureCode } from '../../storage/shards/erasure/reed-solomon.ts';
import type { ShardClient } from '../../storage/shards/shard-client.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import { aliasOf } from '../../base/platform/clock.ts';

export interface ObjectsPlan {
  readonly config: Config;
  readonly self: NodeId;
  readonly metadata: MetadataPlane;
  readonly shards: ShardClient;
  /** In force at this moment. */
  readonly ring: PlacementRing;
  readonly kmsSecrets: KmsSecrets;
  readonly time: ObjectContext['time'];
  readonly room: NonNullable<ObjectContext['room']>;
}

export type Stores = Readonly<ReturnType<typeof createStores>>;

/** Returns what operations on objects are done with; maintenance uses the same. */
export async function startObjects(
  parts: RunningParts,
  plan: ObjectsPlan & { readonly load: RunningAdmission },
  runtime: Runtime,
): Promise<ReadContext> {
  const context = createObjectContext(plan, runtime);
  const { readCache: cache, admission } = plan.load;
  if (cache.capacityBytes === 0) return context;
  const cachedReads = await parts.run(
    'read-ahead',
    () => new CachedReads(context, { cache, metrics: runtime.metrics, isCongested: admission.isCongested }),
  );
  return { ...context, cachedReads };
}

function createObjectContext(
  { config, self, metadata, shards, ring, kmsSecrets, room, time }: ObjectsPlan,
  runtime: Runtime,
): ObjectContext {
  const { clock, random } = runtime;
  const logger = runtime.logger.child({ part: 'objects' });
  return {
    self,
    rules: config,
    ring,
    delays: metadata.leases.delays,
    pins: metadata.pins,
    turns: new KeyLocks(),
    kmsSecrets,
    replicationClaims: new ReplicationClaims(),
    recordProbe: new RecordProbe(),
    room,
    overflows: new OverflowReports({ logger, metrics: runtime.metrics }),
    bodyTurns: new BodyTurns(clock),
    erasureCode: createErasureCode,
    shards,
    metadata,
    time,
    clock: { ...aliasOf(clock), nowMs: () => time.latestMs() },
    random,
    logger,
    damage: new DamageReports({ metadata, clock, logger }),
  };
}

export function createStores(context: ReadContext) {
  const { metadata, clock, random } = context;
  return {
    objects: createObjectStore(context),
    multipart: createMultipartStore(context),
    restorer: createRestorer(context),
    objectContext: context,
    buckets: createBucketStore({ metadata, clock, random }),
    view: metadata.buckets,
  };
}

/** Makes sure that the buckets of the configuration exist. */
export async function declareBuckets(config: Config, buckets: BucketStore): Promise<void> {
  for (const { name, region, accountId, public: isPublic } of config.buckets) {
    await buckets.declare({ name, region, account: accountId, public: isPublic });
  }
}
