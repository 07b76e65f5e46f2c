// What snapshots retain is reported in usage and counts towards byte quotas.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { SnapshotReadBench } from '../../../support/snapshot-read-bench.ts';

let bench: SnapshotReadBench;

beforeAll(async () => {
  bench = await SnapshotReadBench.start();
});
afterAll(() => bench.stores.close());

const bytes = (count) => 'x'.repeat(count);
const HELD = /quota for the size.*Snapshots hold some of the space/;

test('an overwrite frees nothing that a snapshot retains, and a delete is never refused', async () => {
  const Bucket = await bench.newBucket();
  await bench.ask('AdminSetQuota', { bucket: Bucket, quota_bytes: 100 });
  await bench.put(Bucket, 'key', bytes(60));
  await expect(bench.put(Bucket, 'other', bytes(60))).rejects.toThrow(/quota raised\.$/);
  const { release } = await bench.snapshot(Bucket);
  await expect(bench.put(Bucket, 'key', bytes(41))).rejects.toThrow(HELD);
  // The second write replaces an object that no snapshot has.
  for (const _ of [1, 2]) await bench.put(Bucket, 'key', bytes(40));
  await expect(bench.put(Bucket, 'other', bytes(1))).rejects.toThrow(HELD);
  expect((await bench.ask('ListBucketUsage', { BucketName: Bucket })).Buckets).toMatchObject([
    { Bytes: 40, SnapshotObjects: 1, SnapshotBytes: 60 },
  ]);
  await bench.ask('DeleteObject', { Bucket, Key: 'key' });
  await release();
  await bench.put(Bucket, 'key', bytes(100));
});

test('concurrent overwrites do not exceed the quota together', async () => {
  const Bucket = await bench.newBucket();
  const keys = [...'abcdefgh'];
  for (const key of keys) await bench.put(Bucket, key, bytes(10));
  await bench.ask('AdminSetQuota', { bucket: Bucket, quota_bytes: 110 });
  await bench.snapshot(Bucket);
  const outcomes = await Promise.allSettled(keys.map((key) => bench.put(Bucket, key, bytes(10))));
  expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(3);
});

test('a version that is noncurrent and retained counts once', async () => {
  const Bucket = await bench.newBucket();
  await bench.ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  await bench.ask('AdminSetQuota', { bucket: Bucket, quota_bytes: 100 });
  for (const key of ['a', 'b']) await bench.put(Bucket, key, bytes(30));
  await bench.snapshot(Bucket);
  await expect(bench.put(Bucket, 'a', bytes(41))).rejects.toThrow(/quota for the size/);
  await bench.put(Bucket, 'a', bytes(10));
  await bench.ask('DeleteObject', { Bucket, Key: 'b' });
  expect((await bench.ask('AdminUsage', { bucket: Bucket })).buckets).toMatchObject([
    { bytes: 10, version_bytes: 60, snapshot_objects: 2, snapshot_bytes: 60 },
  ]);
  await expect(bench.put(Bucket, 'c', bytes(31))).rejects.toThrow(HELD);
  await bench.put(Bucket, 'c', bytes(30));
});

test.each([
  ['before', '111111111111'],
  ['after', '222222222222'],
])(
  'a deleted bucket counts for its account, with a quota that was set %s the deletion',
  async (when, account) => {
    const owner = { account };
    const setQuota = () => bench.ask('AdminSetQuota', { account, quota_bytes: 100 });
    const Bucket = await bench.newBucket({}, owner);
    if (when === 'before') await setQuota();
    await bench.put(Bucket, 'key', bytes(60), { asked: owner });
    const { alias, release } = await bench.snapshot(Bucket);
    await bench.ask('DeleteObject', { Bucket, Key: 'key' }, owner);
    await bench.ask('DeleteBucket', { Bucket }, owner);
    await bench.ask('CreateBucket', { Bucket }, owner);
    if (when === 'after') await setQuota();

    await expect(bench.put(Bucket, 'key', bytes(41), { asked: owner })).rejects.toThrow(HELD);
    expect((await bench.ask('ListBucketUsage', { BucketName: Bucket }, owner)).Buckets).toMatchObject([
      { Name: Bucket, Bytes: 0 },
      { Name: alias, DeletedBucket: Bucket, SnapshotBytes: 60 },
    ]);
    expect((await bench.ask('ListBucketUsage', { BucketName: Bucket })).Buckets).toEqual([]);
    await release();
    await bench.put(Bucket, 'key', bytes(100), { asked: owner });
    expect((await bench.ask('AdminUsage', { account })).buckets).toMatchObject([
      { bucket: Bucket, bytes: 100 },
    ]);
  },
);
