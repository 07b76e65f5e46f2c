// The models of the operations on buckets, and of the settings that affect how objects are stored or deleted.

import { Bucket, type BucketKind } from './bucket.ts';
import { ABSENT, NULL_ID } from './key-model.ts';
import { beginWatch } from './watches.ts';
import { ACCOUNTS, type World } from './world.ts';
import { deleteAt, putAt } from './writes.ts';

/** A rule with a date in the past applies at the next scan, which follows every change of the rules. */
const LONG_AGO = '2020-01-01T00:00:00Z';

/** A name is tried only once, because a request without a reply could create a deleted bucket again. */
export async function addBucket(world: World, kind: BucketKind): Promise<void> {
  const { chance } = world;
  const bucket = new Bucket(world.newName(kind), ACCOUNTS[chance.chance(0.25) ? 1 : 0], kind);
  const request = { Bucket: bucket.name, ObjectLockEnabledForBucket: kind === 'locked' ? true : undefined };
  const { reply } = await world.ask('CreateBucket', request, { account: bucket.account });
  if (reply === undefined) return;
  // A write that loses against the deletion of its bucket is committed and removed again.
  if (kind !== 'temporary' && chance.chance(0.6)) await beginWatch(world, bucket);
  world.buckets.push(bucket);
  if (kind === 'versioned' && chance.chance(0.7)) await setVersioning(world, bucket, 'Enabled');
}

export async function createBucket(world: World): Promise<void> {
  if (!world.buckets.some(({ kind, isInUse }) => kind === 'temporary' && isInUse))
    await addBucket(world, 'temporary');
}

/** Usually empties the bucket first, while other clients go on writing to it. */
export async function deleteBucket(world: World, bucket: Bucket): Promise<void> {
  const groups = world.chance.chance(0.8) ? [...bucket.groups.values()] : [];
  for (const group of groups) {
    for (const [key, size] of group.lastSizes)
      if (size !== ABSENT) await deleteAt(world, { bucket, group, key });
  }
  const beganAt = world.caller.now();
  bucket.deletionBeganAt = Math.min(bucket.deletionBeganAt, beganAt);
  await bucket.exists.change(false, beganAt, async () => {
    const answer = await world.askIn(bucket, 'DeleteBucket', {}, { expects: ['BucketNotEmpty'] });
    if (answer.reply !== undefined) bucket.gone ??= answer;
    return answer;
  });
}

function setVersioning(world: World, bucket: Bucket, Status: 'Enabled' | 'Suspended'): Promise<void> {
  return bucket.versioning.change(Status, world.caller.now(), () =>
    world.askIn(bucket, 'PutBucketVersioning', { VersioningConfiguration: { Status } }),
  );
}

export function putBucketVersioning(world: World, bucket: Bucket): Promise<void> {
  return setVersioning(world, bucket, world.chance.chance(0.6) ? 'Enabled' : 'Suspended');
}

export async function getBucketVersioning(world: World, bucket: Bucket): Promise<void> {
  const answer = await world.askIn(bucket, 'GetBucketVersioning', {});
  const status = answer.reply && (answer.reply.Status ?? 'Unversioned');
  if (status !== undefined && !bucket.versioning.during(answer).includes(status))
    world.report(answer, `the versioning of ${bucket.name} is ${status}`);
}

export function putObjectLockConfiguration(world: World, bucket: Bucket): Promise<void> {
  const retention = world.chance.chance(0.5) ? 'GOVERNANCE' : '';
  const rule =
    retention === '' ? {} : { Rule: { DefaultRetention: { Mode: retention, Days: 365 } } as const };
  return bucket.defaultRetention.change(retention, world.caller.now(), () =>
    world.askIn(bucket, 'PutObjectLockConfiguration', {
      ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', ...rule },
    }),
  );
}

/** Writes an object that the rules may delete from then on. They may delete no object of another prefix. */
export async function putBucketLifecycleConfiguration(world: World, bucket: Bucket): Promise<void> {
  const place = world.placeIn(bucket, bucket.newGroup('expiring'));
  place.group.attempt({ kind: 'write', key: place.key, size: ABSENT }, world.fromNow('the lifecycle rule'));
  // The rule also removes its delete marker, if no version is left under it.
  const marker = { kind: 'drop', key: place.key, at: NULL_ID, bypass: false } as const;
  place.group.attempt(marker, world.fromNow('the lifecycle rule'));
  await putAt(world, place);
  const expiry = {
    ID: 'expiry',
    Status: 'Enabled',
    Filter: { Prefix: 'expiring-' },
    Expiration: { Date: LONG_AGO },
  };
  const StorageClass = world.chance.chance(0.6)
    ? world.pickAny(world.classes.filter((name) => name !== 'STANDARD'))
    : undefined;
  const Filter = { And: { Prefix: world.chance.pick(['kept-', 'hot-', 'log-']), ObjectSizeGreaterThan: 1 } };
  const transitions =
    StorageClass === undefined
      ? []
      : [{ ID: 'transition', Status: 'Enabled', Filter, Transitions: [{ Date: LONG_AGO, StorageClass }] }];
  bucket.hasTransitions ||= transitions.length > 0;
  await world.askIn(bucket, 'PutBucketLifecycleConfiguration', {
    LifecycleConfiguration: { Rules: [expiry, ...transitions] },
  });
}

export async function deleteBucketLifecycle(world: World, bucket: Bucket): Promise<void> {
  await world.askIn(bucket, 'DeleteBucketLifecycle', {});
}

/** Sets a quota that the bucket may already exceed, or lifts the present one. */
export function adminSetQuota(world: World, bucket: Bucket): Promise<void> {
  const { chance } = world;
  const sets = !bucket.mayHaveQuota(world.fromNow()) && chance.chance(0.6);
  const quota = chance.chance(0.5)
    ? { quota_objects: chance.integer(3, 40) }
    : { quota_bytes: chance.integer(50_000, 2_000_000) };
  return bucket.quota.change(sets ? quota : undefined, world.caller.now(), () =>
    world.ask('AdminSetQuota', { bucket: bucket.name, ...(sets && quota) }, {}),
  );
}

/** Read leases and full copies must change nothing that a client sees. */
export async function adminFastReads(world: World, { name }: Bucket): Promise<void> {
  const { chance } = world;
  const rule = { keys: chance.pick(['kept-*', '*']), write_once: chance.chance(0.5), full_copy: true };
  await world.ask(
    'AdminFastReads',
    { bucket: name, rules: chance.chance(0.7) ? [rule] : [] },
    { expects: ['InvalidRequest'] },
  );
}

export async function adminClusterLeases(world: World): Promise<void> {
  await world.ask(
    'AdminClusterLeases',
    { enabled: world.chance.chance(0.5) },
    { expects: ['InvalidRequest'] },
  );
}

export async function adminConvertBucket(world: World, { name }: Bucket): Promise<void> {
  await world.ask('AdminConvertBucket', { bucket: name }, { expects: ['InvalidRequest'] });
}

/** Creates the KMS key of an account, or rotates it. Objects stay readable. */
export async function adminKms(world: World, { account }: Bucket): Promise<void> {
  const key = world.kmsKeys.get(account);
  const { reply } = await world.ask(
    'AdminKms',
    { action: key === undefined ? 'create' : 'rotate', key, account },
    {},
  );
  if (reply !== undefined) world.kmsKeys.set(account, reply.keys[0].arn);
}
