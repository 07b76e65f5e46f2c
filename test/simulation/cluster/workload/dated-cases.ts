// The cases in which a date decides what the cluster may delete: each kind of lifecycle rule and of lock, and
// the waiting period of a KMS key. Each case has a bucket of its own; dated-items.ts checks it.

import { DAY_MS } from '../../../../src/base/platform/clock.ts';
import type { CaseBucket } from './case-bucket.ts';

export const NONCURRENT = { NoncurrentVersionExpiration: { NoncurrentDays: 1 } };

/** What the operator has read after a recovery. */
export interface Report {
  /** The lines of `predastore recovery status`. */
  readonly lines: readonly string[];
  /** Each `bucket/key` that a report lists as lost or in doubt. */
  readonly named: ReadonlySet<string>;
}

/** Something that the cluster must keep until a date. */
export interface Item {
  /** By the true time. Infinity: it must stay. */
  readonly dueMs: number;
  /** Reads it in full. If a lock protects it, this may first try to delete it. */
  readonly exists: () => Promise<boolean>;
  /** It need not disappear when it is due. */
  readonly mayStay?: true;
  /** No shard records it, so a rebuild without a backup loses it (docs/reference/recovered-data.md). */
  readonly isOnlyInMetadata?: true;
  /** It is an open upload, which no rule may abort after a recovery. */
  readonly isUpload?: true;
  /** A client deletes it, and not a task of the cluster. */
  readonly isDeletedByClient?: true;
  /** What its owner does after a recovery, before the operator accepts that. Only the report can prompt it. */
  readonly redo?: (report: Report) => Promise<unknown> | undefined;
  /** What its owner does once all data has moved to its class. */
  readonly afterMoves?: () => Promise<unknown>;
  /** What its owner does while the cluster serves the metadata of the backup. */
  readonly whileOutdated?: () => Promise<unknown>;
}

export const inDays = (days: number): number => Date.now() + days * DAY_MS;
const dateOf = (atMs: number): string => new Date(atMs).toISOString();
export const lockUntil = (atMs: number) => ({
  ObjectLockMode: 'COMPLIANCE',
  ObjectLockRetainUntilDate: dateOf(atMs),
});

async function objectUnder(bucket: CaseBucket, rule: object, dueMs: number): Promise<Item> {
  await bucket.create({ rule });
  const object = await bucket.put({ Tagging: 'tag=value' });
  return { dueMs, exists: () => bucket.has({ body: object.body }) };
}

async function lockedVersion(bucket: CaseBucket, lock: object, dueMs: number): Promise<Item> {
  const version = await bucket.put(lock);
  const exists = async () => {
    await bucket.tryEverywhere('DeleteObject', { ...bucket.object, VersionId: version.VersionId });
    return bucket.has(version);
  };
  return { dueMs, exists, isDeletedByClient: true };
}

async function deleteMarker(bucket: CaseBucket, dueMs: number): Promise<Item> {
  await bucket.send('DeleteObject', bucket.object);
  const list = () => bucket.send('ListObjectVersions', { Bucket: bucket.name });
  return { dueMs, exists: async () => (await list()).DeleteMarkers?.length === 1, isOnlyInMetadata: true };
}

export const DATED_CASES: Readonly<Record<string, (bucket: CaseBucket, days: number) => Promise<Item>>> = {
  'an object that expires by its age': (bucket, Days) =>
    objectUnder(bucket, { Expiration: { Days } }, inDays(Days)),
  'an object that expires on a date': (bucket, days) => {
    const dueMs = Math.ceil(inDays(days) / DAY_MS) * DAY_MS;
    return objectUnder(bucket, { Expiration: { Date: dateOf(dueMs) } }, dueMs);
  },
  'an object that expires by its tag and size': (bucket, Days) => {
    const And = { Tags: [{ Key: 'tag', Value: 'value' }], ObjectSizeGreaterThan: 1 };
    return objectUnder(bucket, { Filter: { And }, Expiration: { Days } }, inDays(Days));
  },
  'an object under a disabled rule': (bucket) =>
    objectUnder(bucket, { Status: 'Disabled', Expiration: { Days: 1 } }, Infinity),
  'the storage class before a transition': async (bucket, Days) => {
    const Transitions = [{ Days, StorageClass: bucket.otherClass }];
    const { dueMs } = await objectUnder(
      bucket,
      { Filter: { ObjectSizeGreaterThan: 1 }, Transitions },
      inDays(Days),
    );
    const exists = async () =>
      (await bucket.send('HeadObject', bucket.object)).StorageClass !== bucket.otherClass;
    // The cluster may not define that class.
    return { dueMs, exists, mayStay: true };
  },
  'a noncurrent version': async (bucket, NoncurrentDays) => {
    await bucket.create({ hasLock: true, rule: { NoncurrentVersionExpiration: { NoncurrentDays } } });
    const [dueMs, version] = [inDays(NoncurrentDays), await bucket.put(), await bucket.put()];
    return { dueMs, exists: () => bucket.has(version) };
  },
  'a noncurrent version that the rule retains': async (bucket) => {
    const NoncurrentVersionExpiration = { NoncurrentDays: 1, NewerNoncurrentVersions: 1 };
    await bucket.create({ hasLock: true, rule: { NoncurrentVersionExpiration } });
    const [, version] = [await bucket.put(), await bucket.put(), await bucket.put()];
    return { dueMs: Infinity, exists: () => bucket.has(version) };
  },
  'a delete marker above a version that expires': async (bucket, NoncurrentDays) => {
    const Expiration = { ExpiredObjectDeleteMarker: true };
    await bucket.create({
      hasLock: true,
      rule: { Expiration, NoncurrentVersionExpiration: { NoncurrentDays } },
    });
    await bucket.put();
    return deleteMarker(bucket, inDays(NoncurrentDays));
  },
  // The period is long, so that the rules run before it ends and after a wrong clock is corrected.
  'a delete marker that expires by its age': async (bucket) => {
    await bucket.create({ hasLock: true, rule: { Expiration: { Days: 90 } } });
    return deleteMarker(bucket, inDays(90));
  },
  'an open upload': async (bucket, DaysAfterInitiation) => {
    await bucket.create({ rule: { AbortIncompleteMultipartUpload: { DaysAfterInitiation } } });
    const [dueMs, upload] = [inDays(DaysAfterInitiation), await bucket.beginUpload()];
    return { dueMs, exists: upload.isOpen, isUpload: true };
  },
  'an abandoned upload under the default rule': async (bucket) => {
    await bucket.send('CreateBucket', { Bucket: bucket.name, AbortAbandonedUploads: true });
    const [dueMs, upload] = [inDays(7), await bucket.beginUpload()];
    return { dueMs, exists: upload.isOpen, isUpload: true };
  },
  'a locked version that a rule would delete': async (bucket, days) => {
    await bucket.create({ hasLock: true, rule: NONCURRENT });
    const dueMs = inDays(days);
    const [version] = [await bucket.put(lockUntil(dueMs)), await bucket.put()];
    return { dueMs, exists: () => bucket.has(version) };
  },
  'a locked version that a client deletes': async (bucket, days) => {
    await bucket.create({ hasLock: true });
    return lockedVersion(bucket, lockUntil(inDays(days)), inDays(days));
  },
  'a version under a default retention': async (bucket, Days) => {
    await bucket.create({ hasLock: true });
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days } };
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule };
    await bucket.send('PutObjectLockConfiguration', { Bucket: bucket.name, ObjectLockConfiguration });
    return lockedVersion(bucket, {}, inDays(Days));
  },
  'a locked snapshot': async (bucket, days) => {
    const [Snapshot, dueMs] = [bucket.name, inDays(days)];
    await bucket.create({});
    await bucket.send('CreateSnapshot', { Name: Snapshot, Buckets: [bucket.name] });
    await bucket.send('LockSnapshot', { Snapshot, LockedUntil: dateOf(dueMs) });
    const exists = async () => {
      await bucket.tryEverywhere('DeleteSnapshot', { Snapshot });
      return (await bucket.send('ListSnapshots', {})).Snapshots.some(({ Name }) => Name === Snapshot);
    };
    return { dueMs, exists, isDeletedByClient: true, isOnlyInMetadata: true };
  },
  'a KMS key that is pending deletion': async (bucket) => {
    const [dueMs, [{ arn: key }]] = [inDays(7), await bucket.kms({ action: 'create' })];
    await bucket.kms({ action: 'delete', key, days: 7 });
    const exists = async () =>
      (await bucket.kms({})).some(({ arn, state }) => arn === key && state !== 'deleted');
    // A date that is long overdue gets a new period, and a recovery cancels the deletion.
    return { dueMs, exists, mayStay: true, isOnlyInMetadata: true };
  },
};
