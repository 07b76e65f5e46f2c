// A restored object counts once towards quotas, that gives no tenant more room, and a dry run predicts it.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { RestoreBench } from '../../../../support/restore-bench.ts';

const [OK, REFUSED] = ['OK', 'QuotaExceeded'];
let bench: RestoreBench;
let accounts = 700_000_000_000;

beforeAll(async () => {
  bench = await RestoreBench.start();
}, 60_000);
afterAll(() => bench.base.stores.close());

const outcomeOf = (call) =>
  call.then(
    () => OK,
    (error) => (error.code === 'quota-exceeded' ? REFUSED : error.code),
  );

/** A new account with one bucket, whose keys of 30 bytes are in a snapshot and have been deleted since. */
async function tenant(scope, quota, { Status = undefined, keys = ['a', 'b', 'c'] } = {}) {
  const owner = { account: String((accounts += 1)) };
  const Bucket = await bench.base.newBucket({}, owner);
  const ask = (operation, more, body?) => bench.ask(operation, { Bucket, ...more }, { ...owner, body });
  const limit = (limits) =>
    bench.ask('AdminSetQuota', { ...(scope === 'bucket' ? { bucket: Bucket } : owner), ...limits });
  const put = (Key, size, more = {}) => outcomeOf(ask('PutObject', { Key, ...more }, 'x'.repeat(size)));
  const remove = (Key) => ask('DeleteObject', { Key });
  const snapshot = async () =>
    String((await bench.ask('CreateSnapshot', { Buckets: [Bucket] }, owner)).Number);
  if (Status !== undefined) await ask('PutBucketVersioning', { VersioningConfiguration: { Status } });
  await limit(quota);
  await Promise.all(keys.map((key) => put(key, 30)));
  const Snapshot = await snapshot();
  await Promise.all(keys.map(remove));
  /** Returns the keys that failed. */
  const restore = async (more = {}) => {
    const predicted = await bench.restore({ Bucket, Snapshot, ...more, DryRun: true }, owner);
    const result = await bench.restore({ Bucket, Snapshot, ...more }, owner);
    expect(predicted).toEqual(result);
    return Object.keys(result.errors);
  };
  return { owner, Bucket, Snapshot, ask, limit, put, remove, snapshot, restore };
}

describe.each(['bucket', 'account'])('the quota of the %s', (scope) => {
  test.each([undefined, 'Enabled', 'Suspended'])('counts once with versioning %s', async (Status) => {
    const { put, remove, snapshot, restore } = await tenant(scope, { quota_bytes: 100 }, { Status });
    expect(await restore()).toEqual([]);
    await snapshot();
    await remove('a');
    expect(await restore({ UndoSnapshot: await snapshot() })).toEqual([]);
    expect([await put('new', 11), await put('new', 10)]).toEqual([REFUSED, OK]);
  });

  test('gets no room from overwriting, renaming, copying or deleting a restored object', async () => {
    const { Bucket, ask, put, remove, restore } = await tenant(scope, { quota_bytes: 100 });
    expect(await restore()).toEqual([]);
    expect(await put('a', 11)).toBe(REFUSED);
    expect(await outcomeOf(ask('RenameObject', { Key: 'd', RenameSource: `${Bucket}/a` }))).toBe(REFUSED);
    expect(await outcomeOf(ask('CopyObject', { Key: 'd', CopySource: `${Bucket}/a` }))).toBe(REFUSED);
    await remove('b');
    expect(await put('new', 11)).toBe(REFUSED);
    expect((await Promise.all([put('a', 10), put('c', 10)])).sort()).toEqual([OK, REFUSED]);
  });

  test('counts a copy of a restored object into another class, which stores it again', async () => {
    const { Bucket, ask, restore } = await tenant(scope, { quota_bytes: 100 }, { Status: 'Enabled' });
    expect(await restore()).toEqual([]);
    const copy = { Key: 'a', CopySource: `${Bucket}/a`, StorageClass: 'STANDARD_IA' };
    expect(await outcomeOf(ask('CopyObject', copy))).toBe(REFUSED);
  });

  test('gets no room from removing the snapshot of many restored objects', async () => {
    const keys = Array.from({ length: 70 }, (_, at) => `key-${at}`);
    const { owner, Snapshot, put, restore } = await tenant(scope, { quota_bytes: 2110 }, { keys });
    expect(await restore()).toEqual([]);
    expect([await put('new', 11), await put('new', 5)]).toEqual([REFUSED, OK]);
    await bench.dropSnapshot(Snapshot, owner);
    expect([await put('more', 6), await put('more', 5)]).toEqual([REFUSED, OK]);
  });

  test('allows only a few free versions, and no restore while it is exceeded', async () => {
    const { limit, remove, restore } = await tenant(scope, { quota_bytes: 90 }, { Status: 'Enabled' });
    await limit({ quota_bytes: 89 });
    expect(await restore()).toEqual(['a', 'b', 'c']);
    await limit({ quota_bytes: 120 });
    for (const failed of [[], [], [], ['b', 'c']]) {
      expect(await restore({ MaxKeys: 2 })).toEqual(failed);
      for (const key of 'abc') await remove(key);
    }
  });

  test.each([
    [undefined, 2, 500, ['c']],
    [undefined, 2, 1, ['b', 'c']],
    ['Enabled', 5, 2, ['b', 'c']],
  ])('is predicted with versioning %s, %d objects, pages of %d', async (Status, objects, MaxKeys, failed) => {
    const { limit, put, restore } = await tenant(scope, {}, { Status });
    await put('z', 1);
    await limit({ quota_objects: objects });
    expect(await restore({ MaxKeys })).toEqual(failed);
  });
});

test('other buckets of the account get the remaining room, and a fork counts like a copy', async () => {
  const {
    owner,
    Bucket: SourceBucket,
    Snapshot,
    put,
    restore,
  } = await tenant('account', { quota_bytes: 100 });
  expect(await restore()).toEqual([]);
  expect(await outcomeOf(bench.fork({ Bucket: 'fork', SourceBucket, Snapshot }, owner))).toBe(REFUSED);
  const Bucket = await bench.base.newBucket({}, owner);
  expect([await put('a', 11, { Bucket }), await put('a', 10, { Bucket })]).toEqual([REFUSED, OK]);
  expect(await (await tenant('account', { quota_bytes: 100 })).put('new', 11)).toBe(REFUSED);
});
