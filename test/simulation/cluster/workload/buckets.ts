// The models of the operations on buckets, and of the settings that affect how objects are stored or deleted.

import { Bucket, type BucketKind } from './bucket.ts';
import { ABSENT, NULL_ID } from './key-model.ts';
import { beginWatch } from './watches.ts';
import { ACCOUNTS, type World } from './world.ts';
import { deleteAt, putAt } from './writes.ts';

/** A rule with a date in the past applies at the next scan, which follows every change of the rules. */
export const LONG_AGO = '2020-01-01T00:00:00Z';
const LEASES_MS = [100, 100, 400];

/** A name is tried only once, because a request without a reply could create a deleted bucket again. */
export async function addBucket(world: World, kind: BucketKind): Promise<void> {
  const { chance } = world;
  const bucket = new Bucket(world.newName(kind), ACCOUNTS[chance.chance(0.25) ? 1 : 0], kind);
  const request = { Bucket: bucket.name, ObjectLockEnabledForBucket: kind === 'locked' ? true : undefined };
  const { reply } = await world.ask('CreateBucket', request, { account: bucket.account });
  if (reply === undefined) return;
  // A write that loses against the deletion of its bucket is committed and removed again.
  if (kind !== 'temporary' && chance.chance(0.6)) await beginWatch(world, bucket);
  bucket.customerKeyPeriod = chance.pick([3, 5, Infinity]);
  world.buckets.push(bucket);
  if (kind === 'versioned' && chance.chance(0.5)) await setVersioning(world, bucket, 'Enabled');
  if (kind !== 'temporary' && chance.chance(0.25)) await adminFastReads(world, bucket);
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

function setVersioning(world: World, bucket: Bucket, Status: 'Enabled' | 'Suspended'): Promise<unknown> {
  return bucket.versioning.change(Status, world.caller.now(), () =>
    world.askIn(bucket, 'PutBucketVersioning', { VersioningConfiguration: { Status } }),
  );
}

export function putBucketVersioning(world: World, bucket: Bucket): Promise<unknown> {
  return setVersioning(world, bucket, world.chance.chance(0.6) ? 'Enabled' : 'Suspended');
}

export async function getBucketVersioning(world: World, bucket: Bucket): Promise<void> {
  const answer = await world.askIn(bucket, 'GetBucketVersioning', {});
  const status = answer.reply && (answer.reply.Status ?? 'Unversioned');
  if (status !== undefined && !bucket.versioning.during(answer).includes(status))
    world.report(answer, `the versioning of ${bucket.name} is ${status}`);
}

export function putObjectLockConfiguration(world: World, bucket: Bucket): Promise<unknown> {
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
export async function putBucketLifecycleConfiguration(
  world: World,
  bucket: Bucket,
  movesAll = false,
): Promise<void> {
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
  const StorageClass =
    movesAll || world.chance.chance(0.6)
      ? world.pickAny(world.classes.filter((name) => name !== 'STANDARD'))
      : undefined;
  const Filter = {
    And: { Prefix: movesAll ? '' : world.chance.pick(['kept-', 'hot-', 'log-']), ObjectSizeGreaterThan: 1 },
  };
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

/** Sets a quota that the bucket may already exceed. It is usually lifted soon, because it stops most writes. */
export async function adminSetQuota(world: World, bucket: Bucket): Promise<void> {
  const { chance } = world;
  const quota = chance.chance(0.5)
    ? { quota_objects: chance.integer(1, 15) }
    : { quota_bytes: chance.integer(5_000, 200_000) };
  const set = (value?: typeof quota) =>
    bucket.quota.change(value, world.caller.now(), () =>
      world.ask('AdminSetQuota', { bucket: bucket.name, ...value }, {}),
    );
  await set(quota);
  const put = () => putAt(world, world.placeIn(bucket, bucket.newGroup('kept')));
  await world.race(put, put);
  if (chance.chance(0.95)) await set();
}

/** Read leases and full copies must change nothing that a client sees. */
export async function adminFastReads(world: World, { name }: Bucket): Promise<void> {
  const { chance } = world;
  const write_once = chance.chance(0.75);
  const rule = {
    keys: chance.pick(['kept-*', 'hot-*', '*']),
    write_once,
    full_copy: !write_once || chance.chance(0.3),
  };
  const options = { rules: [rule], lease_ms: write_once ? chance.pick(LEASES_MS) : undefined };
  await world.ask(
    'AdminFastReads',
    { bucket: name, ...(chance.chance(0.8) ? options : { rules: [] }) },
    { expects: ['InvalidRequest'] },
  );
}

export async function setClusterLeases(world: World, enabled: boolean): Promise<void> {
  await world.ask(
    'AdminClusterLeases',
    { enabled, lease_ms: enabled ? world.chance.pick(LEASES_MS) : undefined },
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
