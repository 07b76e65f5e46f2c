// ForkBucket on real metadata: what a fork gets, how an unfinished one behaves, and delayed calls.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { decodeBucket, encodeRecord } from '../../../../../src/metadata/records/record-codec.ts';
import { RestoreBench } from '../../../../support/restore-bench.ts';
import { OTHER_ACCOUNT } from '../../../../support/service-bench.ts';

const OBJECTS = { a: '1', b: '22', c: '333' };
let bench: RestoreBench;

beforeAll(async () => {
  bench = await RestoreBench.start();
}, 60_000);
afterAll(() => bench.base.stores.close());

const codeOf = (operation, request, asked = {}) => bench.service.refusalCode(operation, request, asked);

async function forkOf(SourceBucket: string) {
  return { Bucket: `${SourceBucket}-fork`, SourceBucket, Snapshot: await bench.snapshot(SourceBucket) };
}

async function removeBucket(Bucket: string): Promise<void> {
  for (const Key of Object.keys(await bench.contentOf(Bucket)))
    await bench.ask('DeleteObject', { Bucket, Key });
  await bench.ask('DeleteBucket', { Bucket });
  await bench.base.stores.reclaim();
}

async function keysInMetadata(bucketId: string): Promise<number> {
  const query = { bucketId, prefix: '', delimiter: '', after: '', limit: 2000 };
  return (await bench.base.stores.plane.objects.list(query)).entries.length;
}

test.each([
  ['source', 'snapshot', 'fork'],
  ['snapshot', 'fork', 'source'],
  ['fork', 'source', 'snapshot'],
])('the data stays until the last of %s, %s and %s is deleted', async (...order) => {
  const { stores } = bench.base;
  const before = stores.storedWrites();
  const request = await forkOf(await bench.bucketWith(OBJECTS));
  const shards = stores.storedWrites();
  expect(await bench.fork({ ...request, MaxKeys: 2 })).toMatchObject({
    Objects: 3,
    Bytes: 6,
    WasComplete: false,
  });
  expect(await bench.contentOf(request.Bucket)).toEqual(OBJECTS);
  const remove = {
    source: () => removeBucket(request.SourceBucket),
    snapshot: () => bench.dropSnapshot(request.Snapshot),
    fork: () => removeBucket(request.Bucket),
  };
  for (const what of order) {
    expect(stores.storedWrites()).toEqual(shards);
    await remove[what]();
  }
  expect(stores.storedWrites()).toEqual(before);
});

test('a fork is private and unlocked, and inherits only the default encryption', async () => {
  const Bucket = await bench.bucketWith(
    {},
    { ObjectOwnership: 'ObjectWriter', ObjectLockEnabledForBucket: true },
  );
  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: 'one' } }];
  await bench.ask('PutBucketEncryption', { Bucket, ServerSideEncryptionConfiguration: { Rules } });
  await bench.put(Bucket, 'key', 'text', { ACL: 'public-read' });
  await bench.ask('PutObjectLegalHold', { Bucket, Key: 'key', LegalHold: { Status: 'ON' } });
  const request = await forkOf(Bucket);
  expect(await codeOf('ForkBucket', request, bench.userWith('s3:*'))).toBe('AccessDenied');
  expect(await bench.fork(request)).toMatchObject({ DefaultEncryption: 'aws:kms', SourceDeleted: false });
  expect(await bench.contentOf(request.Bucket)).toEqual({ key: 'text' });
  const { record: fork } = await bench.base.stores.plane.buckets.get(request.Bucket);
  expect([fork.versioning, Object.keys(fork.settings)]).toEqual([undefined, ['encryption']]);
  const { acl, legalHold, versionId, kms } = await bench.base.stores.record('key', { bucket: fork });
  expect([acl, legalHold, versionId, kms.key]).toEqual([
    undefined,
    undefined,
    undefined,
    expect.stringMatching(/one$/),
  ]);
  expect(await bench.put(request.Bucket, 'new', 'text')).toMatchObject({ SSEKMSKeyId: kms.key });
});

test('a deleted bucket comes back under its old name, for its owner only', async () => {
  const Bucket = await bench.bucketWith(OBJECTS);
  const request = { ...(await forkOf(Bucket)), Bucket };
  expect(await codeOf('ForkBucket', request)).toBe('BucketAlreadyOwnedByYou');
  await removeBucket(Bucket);
  expect(await codeOf('ForkBucket', request, { account: OTHER_ACCOUNT })).toBe('NoSuchSnapshot');
  expect(await bench.fork({ ...request, MaxKeys: 1 })).toMatchObject({ Objects: 3, SourceDeleted: true });
  expect(await bench.contentOf(Bucket)).toEqual(OBJECTS);
});

test('an unfinished fork refuses requests, is left out of snapshots, and is resumed by a new call', async () => {
  const request = await forkOf(await bench.bucketWith(OBJECTS));
  const { Bucket } = request;
  expect(await bench.ask('ForkBucket', { ...request, MaxKeys: 1 })).toMatchObject({ Objects: 1 });
  for (const [operation, more] of [
    ['HeadBucket', {}],
    ['ListObjectsV2', {}],
    ['GetObject', { Key: 'a' }],
    ['PutObject', { Key: 'c' }],
    ['DeleteObjects', { Delete: { Objects: [{ Key: 'a' }] } }],
    ['PutBucketVersioning', { VersioningConfiguration: { Status: 'Enabled' } }],
  ])
    expect([operation, await codeOf(operation, { Bucket, ...more }, { body: 'x' })]).toEqual([
      operation,
      'ForkIncomplete',
    ]);
  expect(await codeOf('CreateBucket', { Bucket })).toBe('BucketAlreadyOwnedByYou');
  expect(await codeOf('CreateSnapshot', { Buckets: [Bucket] })).toBe('ForkIncomplete');
  const all = await bench.ask('CreateSnapshot', { AllBuckets: true });
  expect(all.Buckets.map(({ Name }) => Name)).not.toContain(Bucket);
  const replies = await Promise.all([bench.fork({ ...request, MaxKeys: 1 }), bench.fork(request)]);
  expect(replies).toMatchObject([{ Objects: 3 }, { Objects: 3 }]);
  expect(await bench.contentOf(Bucket)).toEqual(OBJECTS);
});

test('a delayed or repeated call adds nothing to a complete fork', async () => {
  const request = await forkOf(await bench.bucketWith({ a: '1' }));
  bench.beforeCommit = async () => {
    await bench.fork(request);
    await bench.ask('DeleteObject', { Bucket: request.Bucket, Key: 'a' });
  };
  await bench.fork(request);
  expect(await bench.fork(request)).toMatchObject({ WasComplete: true });
  expect(await bench.contentOf(request.Bucket)).toEqual({});
});

test('a delayed call leaves nothing behind in a fork that was deleted, and does not create it again', async () => {
  const request = { ...(await forkOf(await bench.bucketWith(OBJECTS))), MaxKeys: 1 };
  const { Bucket } = request;
  const { ContinuationToken } = await bench.ask('ForkBucket', request);
  const { id } = (await bench.base.stores.plane.buckets.get(Bucket)).record;
  bench.beforeCommit = () => bench.ask('DeleteBucket', { Bucket });
  for (const _ of [1, 2])
    expect(await codeOf('ForkBucket', { ...request, ContinuationToken })).toBe('NoSuchBucket');
  expect(await keysInMetadata(id)).toBe(0);
});

test('the deletion of a large unfinished fork takes several calls, and the fork cannot be resumed', async () => {
  const request = { ...(await forkOf(await bench.bucketWith(OBJECTS))), MaxKeys: 1 };
  const { Bucket } = request;
  await bench.ask('ForkBucket', request);
  const { plane } = bench.base.stores;
  const { id: bucketId } = (await plane.buckets.get(Bucket)).record;
  const { record } = await plane.objects.get({ bucketId, key: 'a' });
  for (let batch = 0; batch < 40; batch += 1) {
    const keys = Array.from({ length: 25 }, (_, n) => `${batch}/${n}`);
    await Promise.all(keys.map((key) => plane.objects.put({ bucketId, key }, record, 'any')));
  }
  expect(await codeOf('DeleteBucket', { Bucket })).toBe('ForkIncomplete');
  await expect(bench.fork(request)).rejects.toThrow(/is being deleted/);
  await bench.ask('DeleteBucket', { Bucket });
  expect(await keysInMetadata(bucketId)).toBe(0);
}, 60_000);

test('a fork needs its permissions, and the right to read every object', async () => {
  const request = await forkOf(await bench.bucketWith(OBJECTS));
  const needed = ['s3:CreateBucket', 's3:SnapshotFork', 's3:ListBucket', 's3:GetObject', 's3:PutObject'];
  for (const missing of needed) {
    const user = bench.userWith(...needed.filter((action) => action !== missing));
    await expect(bench.fork(request, user)).rejects.toThrow(missing);
  }
  await bench.deny(request.SourceBucket, { Action: 's3:GetObject', key: 'b' });
  await expect(bench.fork(request)).rejects.toThrow(/s3:GetObject on "b".*Repeat the fork/);
  expect(await bench.base.read(request.Bucket, 'a')).toBe('ForkIncomplete');
  await bench.ask('DeleteBucketPolicy', { Bucket: request.SourceBucket });
  expect(await bench.fork(request, bench.userWith(...needed))).toMatchObject({ Objects: 3 });
});

test("a fork stops at the account's quota", async () => {
  const asked = { account: '555555555555' };
  const SourceBucket = await bench.base.newBucket({}, asked);
  await bench.ask('PutObject', { Bucket: SourceBucket, Key: 'a' }, { ...asked, body: '1234' });
  const { Number: number } = await bench.ask('CreateSnapshot', { AllBuckets: true }, asked);
  await bench.ask('AdminSetQuota', { account: asked.account, quota_bytes: 7 });
  const request = { Bucket: 'over-quota', SourceBucket, Snapshot: String(number) };
  await expect(bench.fork(request, asked)).rejects.toThrow(/exceed the account's quota/);
  expect(await bench.base.read(request.Bucket, 'a', asked)).toBe('ForkIncomplete');
});

test.each(['bucket-v1', 'bucket-lost-v1'])('the stored fork %s still decodes', (name) => {
  const bytes = readFileSync(`test/golden/forks/${name}.json`);
  const record = decodeBucket(bytes);
  expect(record.fork).toMatchObject({ state: 'copying', snapshot: 7, after: '2026/cat.jpg', objects: 500 });
  expect(JSON.parse(encodeRecord(record).toString())).toEqual(JSON.parse(bytes.toString()));
});
