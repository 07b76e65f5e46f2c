// RestoreSnapshot on real metadata: what it changes, what it must not change, and races with other requests.

import { createHash } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { restorePages } from '../../../../../src/net/client/snapshot-pages.ts';
import { S3Error } from '../../../../../src/contracts/s3-errors.ts';
import { transitionObject } from '../../../../../src/objects/commit/transition-object.ts';
import { RestoreBench } from '../../../../support/restore-bench.ts';
import { OTHER_ACCOUNT } from '../../../../support/service-bench.ts';

const NOTHING = { restored: [], removed: [], errors: {} };
const ANONYMOUS = { account: undefined };
let bench: RestoreBench;

beforeAll(async () => {
  bench = await RestoreBench.start();
}, 60_000);
afterAll(() => bench.base.stores.close());

const remove = (Bucket, Key) => bench.ask('DeleteObject', { Bucket, Key });
const setVersioning = (Bucket, Status) =>
  bench.ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status } });
const digestOf = (text) => ({ ContentMD5: createHash('md5').update(text).digest('base64') });

async function versionsOf(Bucket): Promise<string[]> {
  const { Versions = [] } = await bench.ask('ListObjectVersions', { Bucket });
  return Promise.all(Versions.map(({ Key, VersionId }) => bench.base.read(Bucket, Key, {}, { VersionId })));
}

test('a restore reverts the changes under a prefix without writing shards, and a second one does nothing', async () => {
  const Bucket = await bench.bucketWith({ 'a/deleted': '1', 'a/same': '2', 'a/tagged': '3', outside: '4' });
  const properties = {
    ContentType: 'text/x',
    Metadata: { colour: 'red' },
    Tagging: 'k=v',
    ChecksumCRC32: 'P13U5Q==',
  };
  await bench.put(Bucket, 'a/replaced', 'old', properties);
  const head = () => bench.ask('HeadObject', { Bucket, Key: 'a/replaced', ChecksumMode: 'ENABLED' });
  const before = await head();
  const Snapshot = await bench.snapshot(Bucket);
  for (const key of ['a/replaced', 'a/added', 'outside']) await bench.put(Bucket, key, 'new');
  await remove(Bucket, 'a/deleted');
  await bench.ask('PutObjectTagging', {
    Bucket,
    Key: 'a/tagged',
    Tagging: { TagSet: [{ Key: 'x', Value: 'y' }] },
  });
  const [changed, replaced, shards] = [
    await bench.contentOf(Bucket),
    await head(),
    bench.base.stores.storedWrites(),
  ];

  const request = { Bucket, Snapshot, Prefix: 'a/', MaxKeys: 1 };
  const report = { restored: ['a/deleted', 'a/replaced', 'a/tagged'], removed: ['a/added'], errors: {} };
  expect(await bench.restore({ ...request, DryRun: true })).toEqual(report);
  expect(await bench.contentOf(Bucket)).toEqual(changed);
  expect(await bench.restore(request)).toEqual(report);
  expect(bench.base.stores.storedWrites()).toEqual(shards);
  const after = await head();
  expect(after).toEqual({ ...before, LastModified: after.LastModified });
  expect(after.LastModified >= replaced.LastModified).toBe(true);
  expect((await bench.ask('GetObjectTagging', { Bucket, Key: 'a/tagged' })).TagSet).toEqual([]);
  expect(await bench.restore(request)).toEqual(NOTHING);

  await bench.dropSnapshot(Snapshot);
  expect(await bench.contentOf(Bucket)).toEqual({
    ...{ 'a/deleted': '1', 'a/replaced': 'old', 'a/same': '2', 'a/tagged': '3' },
    outside: 'new',
  });
});

test.each(['Enabled', 'Suspended'])('with versioning %s, a restore destroys no version', async (status) => {
  const Bucket = await bench.bucketWith({ key: 'first' });
  const Snapshot = await bench.snapshot(Bucket);
  await setVersioning(Bucket, status);
  await bench.put(Bucket, 'added', 'added');
  await bench.put(Bucket, 'key', 'second');
  const [added, ...ofKey] = await versionsOf(Bucket);
  expect(await bench.restore({ Bucket, Snapshot })).toEqual({
    restored: ['key'],
    removed: ['added'],
    errors: {},
  });
  expect(await bench.restore({ Bucket, Snapshot })).toEqual(NOTHING);
  expect(await bench.contentOf(Bucket)).toEqual({ key: 'first' });
  expect(await versionsOf(Bucket)).toEqual([added, 'first', ...ofKey]);
  await bench.put(Bucket, 'key', 'third');
  expect(await versionsOf(Bucket)).toEqual([added, 'third', 'first', ...(status === 'Enabled' ? ofKey : [])]);
});

test('locked versions stay locked, and the restored version has only the default retention', async () => {
  const Bucket = await bench.bucketWith({}, { ObjectLockEnabledForBucket: true });
  const lock = {
    ObjectLockMode: 'COMPLIANCE',
    ObjectLockRetainUntilDate: '2999-01-01T00:00:00Z',
    ObjectLockLegalHoldStatus: 'ON',
  };
  const put = (text) => bench.put(Bucket, 'key', text, { ...lock, ...digestOf(text) });
  const first = await put('first');
  const Snapshot = await bench.snapshot(Bucket);
  const second = await put('second');
  const Rule = { DefaultRetention: { Mode: 'GOVERNANCE', Days: 1 } };
  await bench.ask('PutObjectLockConfiguration', {
    Bucket,
    ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
  });
  await bench.restore({ Bucket, Snapshot });
  expect(await versionsOf(Bucket)).toEqual(['first', 'second', 'first']);
  const restored = await bench.ask('HeadObject', { Bucket, Key: 'key' });
  expect([restored.ObjectLockMode, restored.ObjectLockLegalHoldStatus]).toEqual(['GOVERNANCE', undefined]);
  for (const { VersionId } of [first, second]) {
    const kept = await bench.ask('HeadObject', { Bucket, Key: 'key', VersionId });
    expect(kept).toMatchObject({ ObjectLockMode: 'COMPLIANCE', ObjectLockLegalHoldStatus: 'ON' });
  }
});

test('writes after the undo snapshot are kept, and restoring that snapshot undoes the restore', async () => {
  const Bucket = await bench.bucketWith({ a: 'old', b: 'old', c: 'old' });
  const Snapshot = await bench.snapshot(Bucket);
  for (const key of 'abc') await bench.put(Bucket, key, 'bad');
  const UndoSnapshot = await bench.snapshot(Bucket);
  await bench.put(Bucket, 'b', 'later');
  await remove(Bucket, 'c');
  await bench.put(Bucket, 'd', 'later');
  const conflict = 'ConditionalRequestConflict';
  expect(await bench.restore({ Bucket, Snapshot, UndoSnapshot })).toEqual({
    restored: ['a'],
    removed: [],
    errors: { b: conflict, c: conflict },
  });
  expect(await bench.contentOf(Bucket)).toEqual({ a: 'old', b: 'later', d: 'later' });
  await bench.restore({ Bucket, Snapshot: UndoSnapshot });
  expect(await bench.contentOf(Bucket)).toEqual({ a: 'bad', b: 'bad', c: 'bad' });
  await expect(bench.restore({ Bucket, Snapshot: UndoSnapshot, UndoSnapshot: Snapshot })).rejects.toThrow(
    /later snapshot/,
  );
});

test.each([
  ['replace', { key: 'old' }],
  ['delete', {}],
])('a write is kept if it comes after the decision to %s its key', async (_action, objects) => {
  const Bucket = await bench.bucketWith(objects);
  const Snapshot = await bench.snapshot(Bucket);
  await bench.put(Bucket, 'key', 'bad');
  bench.beforeCommit = () => bench.put(Bucket, 'key', 'racing');
  expect((await bench.restore({ Bucket, Snapshot })).errors).toEqual({ key: 'ConditionalRequestConflict' });
  expect(await bench.contentOf(Bucket)).toEqual({ key: 'racing' });
});

test.each([
  ['replace', { key: 'old' }],
  ['delete', {}],
])('a lifecycle transition does not cancel the decision to %s its key', async (_action, objects) => {
  const Bucket = await bench.bucketWith(objects);
  const Snapshot = await bench.snapshot(Bucket);
  await bench.put(Bucket, 'key', 'bad');
  const { plane, context } = bench.base.stores.nodes[0];
  const { record: bucket } = await plane.buckets.get(Bucket);
  const version = await plane.objects.get({ bucketId: bucket.id, key: 'key' });
  const transition = { bucket, key: 'key', version, storageClass: 'STANDARD_IA', isInForce: () => true };
  let isTransitioned = false;
  bench.beforeCommit = async () => (isTransitioned = await transitionObject(context, transition));
  const { errors } = await bench.restore({ Bucket, Snapshot });
  expect([isTransitioned, errors, await bench.contentOf(Bucket)]).toEqual([true, {}, objects]);
});

test('a paused restore does not commit blobs that were reclaimed with their snapshot', async () => {
  const Bucket = await bench.bucketWith({ key: 'old' });
  const Snapshot = await bench.snapshot(Bucket);
  await bench.put(Bucket, 'key', 'new');
  bench.beforeCommit = () => bench.dropSnapshot(Snapshot);
  await expect(bench.restore({ Bucket, Snapshot })).rejects.toMatchObject({ code: 'NoSuchSnapshot' });
  expect(await bench.contentOf(Bucket)).toEqual({ key: 'new' });
});

test('a paused restore commits the blobs that re-encoding has put in the place of the old ones', async () => {
  const Bucket = await bench.bucketWith({ key: 'old' });
  const Snapshot = await bench.snapshot(Bucket);
  await bench.put(Bucket, 'key', 'new');
  bench.beforeCommit = async () => {
    expect(await bench.base.stores.pass()).toEqual([]);
    await bench.base.stores.reclaim();
  };
  expect((await bench.restore({ Bucket, Snapshot })).restored).toEqual(['key']);
  expect(await bench.contentOf(Bucket)).toEqual({ key: 'old' });
});

test('Deny statements apply to each key, also those with conditions', async () => {
  const Bucket = await bench.bucketWith({ free: 'old', frozen: 'old' });
  await bench.put(Bucket, 'tagged', 'old', { Tagging: 'class=top%20secret' });
  const Snapshot = await bench.snapshot(Bucket);
  for (const key of ['free', 'frozen', 'tagged', 'kept']) await bench.put(Bucket, key, 'new');
  await bench.deny(
    Bucket,
    { Action: 's3:PutObject', key: 'frozen' },
    { Action: 's3:DeleteObject', key: 'kept' },
    { Action: 's3:PutObject', Condition: { StringEquals: { 's3:RequestObjectTag/class': 'top secret' } } },
  );
  const errors = { frozen: 'AccessDenied', kept: 'AccessDenied', tagged: 'AccessDenied' };
  expect(await bench.restore({ Bucket, Snapshot })).toEqual({ restored: ['free'], removed: [], errors });
  expect(await bench.contentOf(Bucket)).toEqual({ free: 'old', frozen: 'new', kept: 'new', tagged: 'new' });
});

test('a restore needs its own permission, and is hidden from other accounts', async () => {
  const Bucket = await bench.bucketWith({});
  const request = { Bucket, Snapshot: await bench.snapshot(Bucket) };
  const codeFor = (asked) => bench.service.refusalCode('RestoreSnapshot', request, asked);
  expect(await codeFor(bench.userWith('s3:Get*', 's3:Put*', 's3:Delete*', 's3:List*', 's3:Restore*'))).toBe(
    'AccessDenied',
  );
  expect(await codeFor(bench.userWith('s3:SnapshotRestore'))).toBe('AccessDenied');
  expect(await codeFor(ANONYMOUS)).toBe('AccessDenied');
  expect(await codeFor({ account: OTHER_ACCOUNT })).toBe('NoSuchSnapshot');
});

test('an SSE-KMS object is restored only with the permission for a usable key', async () => {
  const Bucket = await bench.bucketWith({});
  await bench.put(Bucket, 'key', 'old', { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'one' });
  const request = { Bucket, Snapshot: await bench.snapshot(Bucket) };
  await bench.put(Bucket, 'key', 'new');
  expect((await bench.restore(request, bench.userWith('s3:*'))).errors).toEqual({ key: 'AccessDenied' });
  const { stores } = bench.base;
  const { kmsSecrets } = stores;
  stores.kmsSecrets = { secretOf: () => Promise.reject(new S3Error('KMS.DisabledException')) };
  const { errors } = await bench.restore(request).finally(() => (stores.kmsSecrets = kmsSecrets));
  expect(errors).toEqual({ key: 'KMS.DisabledException' });
  await bench.restore(request);
  expect(await bench.contentOf(Bucket)).toEqual({ key: 'old' });
});

test('a public ACL returns only while the bucket permits it', async () => {
  const Bucket = await bench.bucketWith({}, { ObjectOwnership: 'ObjectWriter' });
  await bench.put(Bucket, 'key', 'old', { ACL: 'public-read' });
  const request = { Bucket, Snapshot: await bench.snapshot(Bucket) };
  await remove(Bucket, 'key');
  await bench.restore(request);
  expect(await bench.base.read(Bucket, 'key', ANONYMOUS)).toBe('old');

  await remove(Bucket, 'key');
  await bench.deny(Bucket, {
    Action: 's3:PutObject',
    Condition: { StringEquals: { 's3:x-amz-acl': 'public-read' } },
  });
  expect((await bench.restore(request)).errors).toEqual({ key: 'AccessDenied' });

  await bench.ask('PutPublicAccessBlock', {
    Bucket,
    PublicAccessBlockConfiguration: { BlockPublicAcls: true },
  });
  expect((await bench.restore(request)).restored).toEqual(['key']);
  expect([await bench.base.read(Bucket, 'key'), await bench.base.read(Bucket, 'key', ANONYMOUS)]).toEqual([
    'old',
    'AccessDenied',
  ]);
  expect(await bench.restore(request)).toEqual(NOTHING);
});

test('restored versions and delete markers are replicated by the current rules', async () => {
  const Bucket = await bench.bucketWith({ key: 'old' });
  const Snapshot = await bench.snapshot(Bucket);
  await setVersioning(Bucket, 'Enabled');
  for (const key of ['key', 'added']) await bench.put(Bucket, key, 'new');
  const { buckets, objects } = bench.base.stores.plane;
  const { record, revision } = await buckets.get(Bucket);
  const Rules = [
    { ID: 'all', Status: 'Enabled', Prefix: '', Destination: { Bucket: 'arn:aws:s3:other::copy' } },
  ];
  await buckets.put({ ...record, settings: { replication: { Role: 'any', Rules } } }, { revision });
  await bench.restore({ Bucket, Snapshot });
  for (const key of ['key', 'added'])
    expect((await objects.get({ bucketId: record.id, key })).record.replication).toBe('PENDING');
});

test('a key that exceeds the quota is reported, and the others are restored', async () => {
  const Bucket = await bench.bucketWith({ a: 'a', b: 'b' });
  const Snapshot = await bench.snapshot(Bucket);
  for (const key of 'ab') await remove(Bucket, key);
  await bench.ask('AdminSetQuota', { bucket: Bucket, quota_objects: 1 });
  expect(await bench.restore({ Bucket, Snapshot, MaxKeys: 1 })).toEqual({
    restored: ['a'],
    removed: [],
    errors: { b: 'QuotaExceeded' },
  });
});

test('a token continues only its own restore, and a new bucket of the same name is not restored', async () => {
  const Bucket = await bench.bucketWith({ a: 'a', b: 'b' });
  const Snapshot = await bench.snapshot(Bucket);
  for (const key of 'ab') await remove(Bucket, key);
  const { ContinuationToken } = await bench.ask('RestoreSnapshot', {
    Bucket,
    Snapshot,
    MaxKeys: 1,
    DryRun: true,
  });
  await expect(bench.restore({ Bucket, Snapshot, ContinuationToken })).rejects.toMatchObject({
    code: 'InvalidArgument',
  });
  await bench.ask('DeleteBucket', { Bucket });
  await bench.ask('CreateBucket', { Bucket });
  await expect(bench.restore({ Bucket, Snapshot })).rejects.toThrow(/was deleted. Fork/);
});

test('the client repeats a page whose reply was lost', async () => {
  const Bucket = await bench.bucketWith({ a: 'a', b: 'b' });
  const Snapshot = await bench.snapshot(Bucket);
  for (const key of 'ab') await remove(Bucket, key);
  let calls = 0;
  const restoreSnapshot = async (request) => {
    const reply = await bench.ask('RestoreSnapshot', request);
    if ((calls += 1) === 1) throw new S3Error('ServiceUnavailable');
    return reply;
  };
  const pages = [];
  for await (const page of restorePages({ restoreSnapshot }, { Bucket, Snapshot, MaxKeys: 1 }))
    pages.push(page);
  expect(pages.flatMap(({ Restored }) => Restored)).toEqual([{ Key: 'b', Size: 1 }]);
  expect(await bench.contentOf(Bucket)).toEqual({ a: 'a', b: 'b' });
});
