// A snapshot gives no caller more than the owner intended, in any operation and after any deletion.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { decodeLastPolicy } from '../../../../src/metadata/tables/last-policies.ts';
import { isOperatorNote, lastPolicySubject } from '../../../../src/metadata/subjects.ts';
import { RestoreBench } from '../../../support/restore-bench.ts';
import { ACCOUNT, OTHER_ACCOUNT } from '../../../support/service-bench.ts';
import { outcomeOf } from '../../../support/service-bench.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(60_000);
const ANONYMOUS = { account: undefined };
const OTHER = { account: OTHER_ACCOUNT };
const IN_SNAPSHOT = { Bool: { 'predastore:IsSnapshot': 'true' } };
const IF_SECRET = { StringEquals: { 's3:ExistingObjectTag/class': 'secret' } };
const DENIED = 'AccessDenied';
let bench: RestoreBench;
let forks = 0;

beforeAll(async () => {
  bench = await RestoreBench.start();
});
afterAll(() => bench.base.stores.close());

/** A bucket whose object `key` is in a snapshot. */
async function source(more = {}) {
  const Bucket = await bench.bucketWith({ key: 'text' }, more);
  const Snapshot = await bench.snapshot(Bucket);
  const policy = (...statements) =>
    bench.deny(Bucket, ...statements.map((one) => ({ Resource: '*', ...one })));
  const removeKey = () => bench.ask('DeleteObject', { Bucket, Key: 'key' });
  const remove = () => removeKey().then(() => bench.ask('DeleteBucket', { Bucket }));
  return { Bucket, Snapshot, alias: `${Bucket}-snap-${Snapshot}-s3alias`, policy, removeKey, remove };
}

function keyFor(bucket) {
  const key = bench.userWith();
  bench.service.policies.set(key.principalArn, [{ bucket, actions: ['s3:*'] }]);
  return key;
}

const outcome = (operation, request, caller = {}) => outcomeOf(bench.ask(operation, request, caller));
const read = ({ alias }, caller = {}) => outcome('HeadObject', { Bucket: alias, Key: 'key' }, caller);
const list = ({ alias }, caller = {}) => outcome('ListObjectsV2', { Bucket: alias }, caller);
const fork = ({ Bucket, Snapshot }, caller = {}) =>
  outcome('ForkBucket', { Bucket: `fork-${(forks += 1)}`, SourceBucket: Bucket, Snapshot }, caller);

/** The distinct outcomes of all ways to get at the data of the deleted key. */
async function dataPaths(one, caller = {}) {
  const { Bucket, Snapshot, alias } = one;
  const restore = await bench.restore({ Bucket, Snapshot, DryRun: true }, caller).then(
    ({ errors }) => errors.key ?? 'ok',
    ({ code }) => code,
  );
  const copy = await outcome('CopyObject', { Bucket, Key: 'copy', CopySource: `${alias}/key` }, caller);
  return [...new Set([await read(one, caller), copy, restore, await fork(one, caller)])];
}

/** The distinct outcomes of all ways to learn its name. */
async function namePaths(one) {
  const { Bucket, Snapshot } = one;
  const diff = await outcome('DiffSnapshots', { BucketName: Bucket, From: Snapshot });
  const restore = await outcome('RestoreSnapshot', { Bucket, Snapshot, DryRun: true });
  return [...new Set([await list(one), diff, restore, await fork(one)])];
}

describe('old data needs its own permission', () => {
  test('a public policy opens snapshots only if it names them', async () => {
    const one = await source();
    await one.removeKey();
    const open = { Effect: 'Allow', Action: ['s3:GetObject*', 's3:ListBucket*'] };
    const always = { Bool: { 'predastore:IsSnapshot': ['true', 'false'] } };
    const callers = [ANONYMOUS, OTHER, keyFor('another')];
    for (const [Condition, expected] of [
      [undefined, DENIED],
      [always, DENIED],
      [IN_SNAPSHOT, 'ok'],
    ]) {
      await one.policy({ ...open, Condition });
      for (const caller of callers)
        expect([await read(one, caller), await list(one, caller)]).toEqual([expected, expected]);
    }
  });

  test('a grant to another account must name them, and one to a key of the owner need not', async () => {
    const [one, key] = [await source(), keyFor('another')];
    await one.policy({
      Effect: 'Allow',
      Action: 's3:*',
      Principal: { AWS: [OTHER_ACCOUNT, key.principalArn] },
    });
    expect([await read(one, OTHER), await read(one, key)]).toEqual([DENIED, 'ok']);
  });

  test('a bucket ACL and `public = true` grant nothing', async () => {
    const one = await source({ ObjectOwnership: 'ObjectWriter', ACL: 'public-read' });
    const { buckets } = bench.base.stores.plane;
    await buckets.put({ ...(await buckets.get(one.Bucket)).record, public: true }, 'any');
    expect(await outcome('HeadObject', { Bucket: one.Bucket, Key: 'key' }, ANONYMOUS)).toBe('ok');
    expect([await read(one, ANONYMOUS), await list(one, ANONYMOUS)]).toEqual([DENIED, DENIED]);
  });

  test('keys of the owning account need no further action', async () => {
    const one = await source();
    await one.removeKey();
    expect(await read(one, bench.userWith('s3:GetObject'))).toBe('ok');
    expect(await dataPaths(one, keyFor('*'))).toEqual(['ok']);
    expect(await namePaths(one)).toEqual(['ok']);
  });

  test.each([
    ['old versions', { Action: 's3:GetObjectVersion' }],
    [
      'this version',
      { Action: 's3:GetObjectVersion', Condition: { StringEquals: { 's3:VersionId': 'null' } } },
    ],
    ['snapshots', { Action: 's3:GetObject', Condition: IN_SNAPSHOT }],
  ])('a Deny of reading %s stops every operation', async (_name, statement) => {
    const one = await source();
    await one.removeKey();
    await one.policy(statement);
    expect(await dataPaths(one)).toEqual([DENIED]);
  });

  test.each([
    ['old versions', { Action: 's3:ListBucketVersions' }],
    ['snapshots', { Action: 's3:ListBucket', Condition: IN_SNAPSHOT }],
  ])('a Deny of listing %s stops every operation', async (_name, statement) => {
    const one = await source();
    await one.policy(statement);
    expect(await namePaths(one)).toEqual([DENIED]);
  });

  test('a diff against the live bucket needs the permission to list that', async () => {
    const { Bucket, Snapshot, policy } = await source();
    await policy({ Action: 's3:ListBucket', Condition: { Bool: { 'predastore:IsSnapshot': 'false' } } });
    const diff = { BucketName: Bucket, From: Snapshot };
    expect(await outcome('DiffSnapshots', diff)).toBe(DENIED);
    expect(await outcome('DiffSnapshots', { ...diff, To: Snapshot })).toBe('ok');
  });

  test('a snapshot cannot be watched', async () => {
    await expect(bench.ask('Watch', { Bucket: (await source()).alias })).rejects.toThrow(
      'read-only snapshot',
    );
  });
});

describe('a deletion never widens access', () => {
  test('of an object that was tagged after the snapshot', async () => {
    const one = await source();
    await one.policy({ Action: 's3:GetObject', Condition: IF_SECRET });
    expect(await read(one)).toBe('ok');
    const Tagging = { TagSet: [{ Key: 'class', Value: 'secret' }] };
    await bench.ask('PutObjectTagging', { Bucket: one.Bucket, Key: 'key', Tagging });
    expect(await read(one)).toBe(DENIED);
    await one.removeKey();
    expect(await dataPaths(one)).toEqual([DENIED]);
  });

  test('of an object whose owner withdrew the grant to the bucket owner', async () => {
    const Bucket = await bench.bucketWith({}, { ObjectOwnership: 'ObjectWriter', ACL: 'public-read-write' });
    const object = { Bucket, Key: 'key' };
    await bench.ask('PutObject', { ...object, ACL: 'bucket-owner-read' }, { ...OTHER, body: 'text' });
    const one = { alias: `${Bucket}-snap-${await bench.snapshot(Bucket)}-s3alias` };
    expect(await read(one)).toBe('ok');
    await bench.ask('PutObjectAcl', { ...object, ACL: 'private' }, OTHER);
    await bench.ask('DeleteObject', object);
    expect(await read(one)).toBe(DENIED);
  });

  test('of a bucket: its last policy still denies', async () => {
    const [one, admitted] = [await source(), keyFor('*')];
    const others = { ArnNotEquals: { 'aws:PrincipalArn': admitted.principalArn } };
    await one.policy({ Action: ['s3:GetObject', 's3:SnapshotDelete'], Condition: others });
    await one.remove();
    for (const caller of [{}, keyFor('*')]) {
      const deletion = await outcome('DeleteSnapshot', { Snapshot: one.Snapshot }, caller);
      expect([await read(one, caller), await fork(one, caller), deletion]).toEqual([DENIED, DENIED, DENIED]);
    }
    expect(await bench.base.read(one.alias, 'key')).toBe(DENIED);
    expect([await read(one, admitted), await fork(one, admitted)]).toEqual(['ok', 'ok']);
  });

  test('of a bucket: a key for a new bucket of the name gets none of its snapshots', async () => {
    const one = await source();
    const { Bucket, Snapshot } = one;
    await one.remove();
    await bench.ask('CreateBucket', { Bucket });
    await one.policy({ Effect: 'Allow', Action: 's3:*', Condition: IN_SNAPSHOT });
    const key = keyFor(Bucket);
    for (const caller of [key, ANONYMOUS])
      expect([await read(one, caller), await list(one, caller)]).toEqual([DENIED, DENIED]);
    expect(await outcome('DiffSnapshots', { BucketName: Bucket, From: Snapshot, To: Snapshot }, key)).toBe(
      DENIED,
    );
    expect(await outcome('DeleteSnapshot', { Snapshot }, key)).toBe(DENIED);
    expect((await bench.ask('ListSnapshots', {}, key)).Snapshots).toEqual([]);
  });

  test('of a bucket that has left no policy, as below cluster version 4: only keys without a policy and operators remain', async () => {
    const one = await source();
    const { plane } = bench.base.stores.nodes[0];
    const { id } = (await plane.buckets.get(one.Bucket)).record;
    await one.remove();
    await new Kvm(bench.base.stores.nodes[0].bus.control.nats)
      .open('s3')
      .then((kv) => kv.delete(lastPolicySubject(id).slice('$KV.s3.'.length)));
    await plane.blobs.catchUp();
    expect(await read(one)).toBe('ok');
    expect(plane.snapshots.viewedLastPolicy(id)).toBeUndefined();
    await expect(bench.ask('ListObjectsV2', { Bucket: one.alias }, keyFor('*'))).rejects.toThrow(
      'is unknown',
    );
    const ForkBucket = { Bucket: 'by-operator', SourceBucket: one.Bucket, Snapshot: one.Snapshot };
    expect(await outcome('AdminSnapshots', { Account: ACCOUNT, ForkBucket })).toBe('ok');
  });

  test('the last policy is kept until the last snapshot is released, and belongs in backups', async () => {
    const one = await source();
    const { plane } = bench.base.stores.nodes[0];
    const { id } = (await plane.buckets.get(one.Bucket)).record;
    const second = Number(await bench.snapshot(one.Bucket));
    await one.remove();
    await bench.ask('DeleteSnapshot', { Snapshot: String(second) });
    const other = await source();
    await other.removeKey();
    // The collector works in the order of the numbers.
    await bench.dropSnapshot(other.Snapshot);
    expect(plane.snapshots.viewedLastPolicy(id)).toEqual({ v: 1 });
    await bench.ask('DeleteSnapshot', { Snapshot: one.Snapshot });
    await until(() => Promise.resolve(plane.snapshots.viewedLastPolicy(id) === undefined), 30_000);
    expect(isOperatorNote(lastPolicySubject(id))).toBe(true);
  });

  test('the golden sample of a last policy is read', () => {
    const bytes = readFileSync('test/golden/last-policy/last-policy-v1.json');
    expect(decodeLastPolicy(bytes)).toEqual(JSON.parse(bytes.toString()));
  });
});
