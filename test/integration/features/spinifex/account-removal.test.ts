// The calls by which Spinifex removes an account, on real metadata: what they delete, and what they must not.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { IamIdentities } from '../../../../src/auth/iam/iam-identities.ts';
import { IAM_BUCKETS } from '../../../../src/auth/iam/records.ts';
import { accountRemovalLines } from '../../../../src/tools/cli/commands/account-removal-text.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { snapshotParts } from '../../../../src/features/snapshots/start-snapshots.ts';
import { createRestorer } from '../../../../src/objects/stored-objects.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { SnapshotReadBench } from '../../../support/snapshot-read-bench.ts';
import { outcomeOf } from '../../../support/service-bench.ts';

const SYSTEM = { account: '000000000000', principalArn: 'arn:aws:iam::000000000000:user/system' };
const OTHER_KEY = { ...SYSTEM, principalArn: 'arn:aws:iam::000000000000:user/other' };
const UNSAFE_KEYS = ['../other/a', '/', 'x/..', 'bell\u0007'];
const DAY_MS = 86_400_000;
const START_MS = Date.now();

let bench: SnapshotReadBench;
let service;
let iam: IamIdentities;
let accounts = 0;
let skewMs = 0;
/** By account: its status, or a function that replaces the read of its record. */
const states = new Map();

/** Spinifex's buckets. Their watch reports no change, so a cached record stays outdated. */
function iamWithStaleCache() {
  const read = async (key) => {
    const state = states.get(key);
    const status = typeof state === 'function' ? await state() : state;
    return status && Buffer.from(JSON.stringify({ account_id: key, status }));
  };
  const watch = (listener) => listener.onLive();
  const buckets = Object.entries(IAM_BUCKETS).map(([kind, name]) => [kind, { name, read, watch }]);
  return new IamIdentities({
    buckets: Object.fromEntries(buckets),
    clock: systemClock,
    logger: silentLogger,
  });
}

beforeAll(async () => {
  bench = await SnapshotReadBench.start();
  iam = iamWithStaleCache();
  iam.start();
  const { plane, context } = bench.stores.nodes[0];
  // The service's clock stands still, so a slow machine does not use up the time of a DeleteBucket.
  const nowMs = () => START_MS + skewMs;
  service = bench.serviceWith({
    nowMs,
    snapshots: {
      ...snapshotParts(plane),
      completenessProblem: () => undefined,
    },
    restorer: createRestorer(context),
    identities: { identityOf: (accountId) => ({ caller: { accountId, arns: [], actsAsAccount: true } }) },
    everyAccountPrincipals: new Set([SYSTEM.principalArn, OTHER_KEY.principalArn]),
    accountRemoval: {
      principals: new Set([SYSTEM.principalArn]),
      isTerminating: (account) => iam.isTerminating(account),
      logger: silentLogger,
    },
  });
});
afterAll(() => bench.stores.close());

const caller =
  (asked) =>
  async (name, request = {}, body) =>
    (await service.ask(name, request, { ...asked, body })).result;
const system = caller(SYSTEM);

function tenant() {
  const account = String(100_000_000_000 + (accounts += 1));
  const ask = caller({ account });
  states.set(account, 'ACTIVE');
  const put = (Bucket, Key, more = {}) => ask('PutObject', { Bucket, Key, ...more }, 'text');
  const bucket = async (name, more = {}) => {
    const Bucket = `${name}-${account}`;
    await ask('CreateBucket', { Bucket, ...more });
    await put(Bucket, 'a');
    return Bucket;
  };
  const policy = (Bucket, Effect, Action) => {
    const Resource = [`arn:aws:s3:::${Bucket}`, `arn:aws:s3:::${Bucket}/*`];
    const Statement = [{ Effect, Principal: '*', Action, Resource }];
    return ask('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Statement }) });
  };
  const terminate = () => states.set(account, 'TERMINATING');
  return { account, ask, put, bucket, policy, terminate };
}

/** A tenant with a bucket that denies everything, a versioned bucket, and a snapshot. */
async function obstructingTenant() {
  const one = tenant();
  const [denying, versioned] = [await one.bucket('denying'), await one.bucket('versioned')];
  await one.ask('PutBucketVersioning', { Bucket: versioned, VersioningConfiguration: { Status: 'Enabled' } });
  await one.put(versioned, 'a');
  await one.ask('CreateSnapshot', { Buckets: [versioned] });
  await one.ask('CreateMultipartUpload', { Bucket: denying, Key: 'open' });
  await one.policy(denying, 'Deny', 's3:*');
  return { ...one, denying, versioned };
}

const bucketsOf = async (account) =>
  (await system('ListBuckets', { OwnerAccountId: account })).Buckets.map(({ Name }) => Name);
const snapshotsOf = async (owner) =>
  (await bench.stores.plane.snapshots.list()).filter(({ account }) => account === owner);

async function versionsOf(Bucket) {
  const { Versions = [], DeleteMarkers = [] } = await system('ListObjectVersions', { Bucket });
  return [...Versions.map(({ Key }) => Key), ...DeleteMarkers.map(({ Key }) => `marker of ${Key}`)];
}

/**
 * Empties and deletes a bucket as Spinifex 1.29 does, with the limits of its client. Returns `ok` or the code
 * of the first error.
 */
function removeBucket(Bucket, ExpectedBucketOwner = Bucket.match(/\d{12}/)[0]) {
  const ask = (name, more = {}) =>
    system(name, { Bucket, ExpectedBucketOwner, ...more }).catch((error) =>
      /^NoSuch(Bucket|Key|Upload)$/.test(error.code) ? {} : Promise.reject(error),
    );
  const steps = async () => {
    for (const { Key, UploadId } of (await ask('ListMultipartUploads')).Uploads ?? [])
      await ask('AbortMultipartUpload', { Key, UploadId });
    const { Status } = await ask('GetBucketVersioning');
    const page = await ask(Status === undefined ? 'ListObjectsV2' : 'ListObjectVersions');
    for (const { Key, VersionId } of [page.Contents, page.Versions, page.DeleteMarkers].flatMap(
      (one) => one ?? [],
    )) {
      if (UNSAFE_KEYS.includes(Key)) throw new S3Error('InvalidArgument');
      await ask('DeleteObject', { Key, ...(VersionId && { VersionId }) });
    }
    await ask('DeleteBucket');
  };
  return outcomeOf(steps());
}

/** One attempt on every listed bucket. */
async function removeAccount(account) {
  const outcomes = [];
  for (const name of await bucketsOf(account)) outcomes.push(await removeBucket(name));
  return outcomes;
}

async function statusOf(account) {
  const { buckets, snapshots, omitted } = await system('AdminAccountRemovals');
  const own = (entries) => entries.filter((entry) => entry.account === account);
  return accountRemovalLines({ buckets: own(buckets), snapshots: own(snapshots), omitted });
}

describe('a terminating account', () => {
  test('is removed in spite of policies, versions and snapshots, and another tenant loses nothing', async () => {
    const [leaving, staying] = [await obstructingTenant(), await obstructingTenant()];
    const { CreateSnapshot: operators } = await system('AdminSnapshots', {
      CreateSnapshot: { Buckets: [leaving.versioned, staying.versioned] },
    });
    leaving.terminate();
    expect(await removeAccount(leaving.account)).toEqual(['ok', 'ok', 'ok']);
    expect([await bucketsOf(leaving.account), await snapshotsOf(leaving.account)]).toEqual([[], []]);
    expect(await bench.stores.plane.snapshots.get(operators.Number)).toBeDefined();
    expect(await bucketsOf(staying.account)).toEqual([staying.denying, staying.versioned]);
    expect(await versionsOf(staying.versioned)).toEqual(['a', 'a']);
    expect(await snapshotsOf(staying.account)).toHaveLength(1);
    expect(await removeBucket(staying.denying)).toBe('AccessDenied');
  });

  test('loses more versions than one page has', async () => {
    const { bucket, ask, terminate } = tenant();
    const Bucket = await bucket('many', { ObjectLockEnabledForBucket: true });
    const Objects = Array.from({ length: 260 }, (_, n) => ({ Key: `key-${n}` }));
    for (let round = 0; round < 2; round += 1) await ask('DeleteObjects', { Bucket, Delete: { Objects } });
    terminate();
    expect(await removeBucket(Bucket)).toBe('ok');
  }, 120_000);

  test('loses its schedules and the snapshots of deleted buckets', async () => {
    const { account, bucket, ask, terminate } = tenant();
    const Bucket = await bucket('gone');
    await ask('CreateSnapshot', { Buckets: [Bucket] });
    await ask('PutSnapshotSchedule', {
      Name: 'hourly',
      Buckets: [Bucket],
      IntervalSeconds: 3600,
      KeepCount: 1,
    });
    expect(await removeBucket(Bucket)).toBe('ok');
    expect(await bucketsOf(account)).toEqual([]);
    terminate();
    expect(await bucketsOf(account)).toEqual([`snapshots-of-${account}-snap-1-xall-s3alias`]);
    expect(await snapshotsOf(account)).toHaveLength(1);
    expect(await removeAccount(account)).toEqual(['ok']);
    expect([await bucketsOf(account), await snapshotsOf(account)]).toEqual([[], []]);
  });

  test('loses an unfinished fork', async () => {
    const { account, bucket, put, ask, terminate } = tenant();
    const SourceBucket = await bucket('source');
    await put(SourceBucket, 'b');
    const Snapshot = String((await ask('CreateSnapshot', { Buckets: [SourceBucket] })).Number);
    const Bucket = `fork-${account}`;
    await ask('ForkBucket', { Bucket, SourceBucket, Snapshot, MaxKeys: 1 });
    expect(await removeBucket(Bucket)).toBe('ForkIncomplete');
    terminate();
    expect(await removeAccount(account)).toEqual(['ok', 'ok', 'ok']);
  });

  test.each([false, true])("loses the keys that Spinifex's client refuses (versioned: %s)", async (locks) => {
    const { bucket, put, ask, terminate } = tenant();
    const Bucket = await bucket('paths', { ObjectLockEnabledForBucket: locks });
    for (const Key of UNSAFE_KEYS) await put(Bucket, Key);
    await ask('CreateMultipartUpload', { Bucket, Key: UNSAFE_KEYS[0] });
    expect(await system('ListObjectsV2', { Bucket })).toMatchObject({ KeyCount: 5 });
    terminate();
    // An older Spinifex names no owner, and would take those keys for other paths.
    expect((await system('ListObjectsV2', { Bucket })).Contents).toBeUndefined();
    expect((await system('ListMultipartUploads', { Bucket })).Uploads).toBeUndefined();
    expect(await removeBucket(Bucket)).toBe('ok');
  });

  test('looks empty in every listing, but only to a request that names it as the owner', async () => {
    const { account, versioned: Bucket, terminate } = await obstructingTenant();
    const listed = (ExpectedBucketOwner) => system('ListObjectVersions', { Bucket, ExpectedBucketOwner });
    expect((await listed(account)).Versions).toHaveLength(2);
    terminate();
    expect((await listed(account)).Versions).toBeUndefined();
    expect(await outcomeOf(listed(SYSTEM.account))).toBe('AccessDenied');
    expect(await versionsOf(Bucket)).toEqual(['a', 'a']);
  });

  test('keeps exactly the locked versions, which status names, and accepts no new ones', async () => {
    const { account, bucket, put, ask, policy, terminate } = tenant();
    const Bucket = await bucket('locked', { ObjectLockEnabledForBucket: true });
    const until = new Date(Date.now() + DAY_MS).toISOString();
    const held = { Bucket, Key: 'held', VersionId: (await put(Bucket, 'held')).VersionId };
    await ask('PutObjectLegalHold', { ...held, LegalHold: { Status: 'ON' } });
    await put(Bucket, 'held');
    for (const Mode of ['COMPLIANCE', 'GOVERNANCE']) {
      await put(Bucket, `kept-${Mode}`);
      await ask('PutObjectRetention', {
        Bucket,
        Key: `kept-${Mode}`,
        Retention: { Mode, RetainUntilDate: until },
      });
    }
    await policy(Bucket, 'Allow', 's3:PutObject');
    const upload = () =>
      outcomeOf(caller({ account: undefined })('PutObject', { Bucket, Key: 'new' }, 'text'));
    expect([await upload(), await statusOf(account)]).toEqual(['ok', []]);
    terminate();
    for (let attempt = 0; attempt < 2; attempt += 1)
      expect(await removeAccount(account)).toEqual(['BucketNotEmpty']);
    expect(await versionsOf(Bucket)).toEqual(['held', 'held', 'kept-COMPLIANCE', 'kept-GOVERNANCE']);
    expect(await upload()).toBe('AccessDenied');
    expect(await statusOf(account)).toEqual([
      `Removal of account ${account}: unfinished. Repeat it in Spinifex when no lock remains.`,
      `  Bucket ${Bucket} keeps 1 version under legal hold and 2 versions under retention until ${until}. The first key is "held".`,
    ]);
    await system('PutObjectLegalHold', { ...held, LegalHold: { Status: 'OFF' } });
    await removeAccount(account);
    expect(await versionsOf(Bucket)).not.toContain('held');
  });

  test('keeps the current version above a locked one, also at the end of a page', async () => {
    const { bucket, put, ask, terminate } = tenant();
    const Bucket = await bucket('covered', { ObjectLockEnabledForBucket: true });
    const Objects = Array.from({ length: 496 }, (_, n) => ({ Key: `c-${n}` }));
    await ask('DeleteObjects', { Bucket, Delete: { Objects } });
    for (const Key of ['b', 'd']) {
      await put(Bucket, Key);
      await ask('PutObjectLegalHold', { Bucket, Key, LegalHold: { Status: 'ON' } });
      await put(Bucket, Key);
    }
    terminate();
    expect(await outcomeOf(system('DeleteBucket', { Bucket }))).toBe('BucketNotEmpty');
    expect(await versionsOf(Bucket)).toEqual(['b', 'b', 'd', 'd']);
  }, 120_000);

  test('stays listed until the lock of its snapshot ends, which status names', async () => {
    const { account, bucket, ask, terminate } = tenant();
    const Buckets = [await bucket('audited')];
    const LockedUntil = new Date(Date.now() + DAY_MS).toISOString();
    const { Number: number } = await ask('CreateSnapshot', { Buckets, Name: 'audit' });
    await ask('LockSnapshot', { Snapshot: String(number), LockedUntil });
    await ask('CreateSnapshot', { Buckets });
    terminate();
    expect(await removeAccount(account)).toEqual(['ok', 'BucketNotEmpty']);
    expect(await snapshotsOf(account)).toMatchObject([{ number }]);
    expect(await statusOf(account)).toContain(`  Snapshot ${number} (audit) is locked until ${LockedUntil}.`);
    skewMs += 2 * DAY_MS;
    try {
      expect(await removeAccount(account)).toEqual(['ok']);
    } finally {
      skewMs = 0;
    }
    expect([await bucketsOf(account), await statusOf(account)]).toEqual([[], []]);
  });
});

describe('nothing is bypassed or deleted', () => {
  let one;
  beforeAll(async () => {
    one = await obstructingTenant();
  });

  async function expectUntouched(ask = system) {
    const placeholder = `snapshots-of-${one.account}-snap-1-xall-s3alias`;
    expect(await outcomeOf(ask('DeleteObject', { Bucket: one.denying, Key: 'a' }))).toBe('AccessDenied');
    for (const Bucket of [one.denying, one.versioned, placeholder])
      await expect(ask('DeleteBucket', { Bucket })).rejects.toBeDefined();
    expect(await versionsOf(one.versioned)).toEqual(['a', 'a']);
    expect(await snapshotsOf(one.account)).toHaveLength(1);
  }

  test.each(['ACTIVE', 'SUSPENDED', 'DELETING', undefined])('if the status is %s', async (status) => {
    states.set(one.account, status);
    await expectUntouched();
    expect(await bucketsOf(one.account)).toEqual([one.denying, one.versioned]);
  });

  test('if the record cannot be read, and Spinifex does not take the account for empty', async () => {
    states.set(one.account, () => Promise.reject(new Error('NATS does not answer')));
    await expectUntouched();
    await expect(bucketsOf(one.account)).rejects.toThrow('NATS does not answer');
  });

  test('if only the cached record says TERMINATING', async () => {
    one.terminate();
    expect(await iam.identityOf(one.account, undefined)).toBe('suspended');
    states.set(one.account, 'ACTIVE');
    expect(await iam.identityOf(one.account, undefined)).toBe('suspended');
    await expectUntouched();
  });

  test('by a node that paused after it read TERMINATING', async () => {
    states.set(one.account, () => {
      skewMs += DAY_MS;
      return 'TERMINATING';
    });
    const outcome = await outcomeOf(system('DeleteBucket', { Bucket: one.versioned }));
    skewMs = 0;
    states.set(one.account, 'ACTIVE');
    expect(outcome).toBe('BucketNotEmpty');
    await expectUntouched();
  });

  test('for other callers than the system key', async () => {
    one.terminate();
    for (const asked of [OTHER_KEY, { account: one.account }, { account: tenant().account }])
      await expectUntouched(caller(asked));
  });
});

test('the system key can delete a bucket that a recovery has brought back for a removed account', async () => {
  const one = tenant();
  const Bucket = await one.bucket('returned');
  await one.policy(Bucket, 'Deny', 's3:*');
  states.delete(one.account);
  await system('DeleteBucketPolicy', { Bucket });
  expect(await removeAccount(one.account)).toEqual(['ok']);
});
