// Moves between storage classes on a real node: they survive a kill, and change nothing that a client sees.

import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ClassCluster } from '../../support/class-cluster.ts';
import { TEST_CREDENTIALS } from '../../support/cluster.ts';
import { overHttp } from '../../support/tenants/callers.ts';
import { until, untilValue } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const WAIT_MS = 180_000;
const Bucket = 'moves';
const StorageClass = 'GLACIER_IR';
const COLD = { name: StorageClass, diskKind: 'hdd', code: { k: 2, m: 1 } };
const SSE_C = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
const LOCK = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: new Date('2999-01-01') };
const Body = verifiableBytes(300_000);
const KEYS = Array.from({ length: 16 }, (_, n) => `key-${n}`);
let site: ClassCluster;
let s3: sdk.S3Client;

const send = (name, request = {}) => s3.send(new sdk[`${name}Command`]({ Bucket, ...request }));
const erasure = (request = {}) => site.cluster.ask(1, 'AdminErasure', request);
const untilDone = () => until(async () => (await erasure()).reencoding.state === 'done', WAIT_MS);

/** Everything that a client learns from reading the object. */
async function read(request) {
  const { $metadata: _request, Body: stream, ...fields } = await send('GetObject', request);
  return { ...fields, isIntact: Body.equals(await stream.transformToByteArray()) };
}

beforeAll(async () => {
  site = await ClassCluster.start({ disks: [['ssd', 'hdd', 'hdd', 'hdd']], dataShards: 1, parityShards: 0 });
  s3 = site.cluster.s3(1, 6);
  await send('CreateBucket', { ObjectLockEnabledForBucket: true });
}, WAIT_MS);
afterAll(() => site.close());

test(
  'a move resumes after a kill, and versions, locks, a snapshot and a fork stay the same',
  async () => {
    for (const Key of KEYS) await send('PutObject', { Key, Body, StorageClass });
    await send('PutObject', { Key: 'secret', Body, StorageClass, ...SSE_C });
    await send('PutObject', { Key: 'locked', Body, StorageClass, ...LOCK });
    const { VersionId } = await send('PutObject', { Key: 'shared', Body });
    const ask = overHttp(site.cluster, TEST_CREDENTIALS);
    const snapshot = await ask('CreateSnapshot', { Buckets: [Bucket], Name: 'before' });
    await ask('ForkBucket', { Bucket: 'fork', SourceBucket: Bucket, Snapshot: 'before' });
    await send('CopyObject', { Key: 'shared', CopySource: `${Bucket}/shared`, StorageClass });
    const requests = [...KEYS, 'locked', 'shared'].map((Key) => ({ Key }));
    const buckets = [Bucket, 'fork', snapshot.Buckets[0].Alias];
    const all = [...requests, { Key: 'secret', ...SSE_C }].flatMap((request) =>
      buckets.map((name) => ({ ...request, Bucket: name })),
    );
    const state = async () => ({
      objects: await Promise.all([...all, { Key: 'shared', VersionId }].map(read)),
      versions: (await send('ListObjectVersions')).Versions,
    });
    const before = await state();
    expect(before.objects.filter(({ isIntact }) => !isIntact)).toEqual([]);

    await site.defineClasses([{ ...COLD, pending: true }]);
    await erasure({ action: 'pause', limit_mib_per_second: 1 });
    await site.defineClasses([COLD]);
    const paused = await untilValue(erasure, ({ reencoding }) => reencoding.remaining_objects > 0, WAIT_MS);
    expect(paused).toMatchObject({
      reencoding: { state: 'paused', classes: [{ storage_class: StorageClass, remaining_objects: 19 }] },
      reencoded_blobs: 0,
    });
    expect(paused.started).toBeUndefined();
    expect((await site.cluster.predastore('tasks')).text).toMatch(
      /queue, at most 64.0 MiB\/s:.* 4 +re-encoding +0 +0 +19 objects, .*re-encoding: It is paused/s,
    );
    await erasure({ action: 'resume' });
    await until(async () => (await erasure()).reencoded_blobs > 0, WAIT_MS);
    await site.cluster.killProcess(1);
    await site.cluster.restart(1);
    await erasure({ action: 'limit', limit_mib_per_second: 100 });
    await untilDone();

    for (const key of [...KEYS, 'locked', 'secret']) {
      expect(await site.kindsOf(Bucket, key)).toEqual(['2+1 hdd']);
      expect(await site.kindsOf('fork', key)).toEqual(['2+1 hdd']);
    }
    // The fork keeps the bytes that it shared with the copy.
    expect(await site.kindsOf('fork', 'shared')).toEqual(['1+0 any']);
    expect(await site.kindsOf(Bucket, 'shared')).toEqual(['2+1 hdd']);
    expect(await state()).toEqual(before);
    await send('DeleteObject', { Bucket: 'fork', Key: 'shared' });
    expect(await read({ Key: 'shared', VersionId })).toEqual(before.objects.at(-1));
    expect(await read({ Bucket: buckets[2], Key: 'shared' })).toMatchObject({ isIntact: true });
  },
  WAIT_MS,
);

test(
  'a conversion to full copies and back keeps the parity and the disks of the class',
  async () => {
    for (const [options, layout] of [
      [['--full-copy', 'locked'], '1+1 hdd'],
      [['--clear'], '2+1 hdd'],
    ]) {
      expect(
        await site.cluster.predastore('bucket', 'fast-reads', '--bucket', Bucket, ...options, '--convert'),
      ).toMatchObject({
        code: 0,
      });
      await untilDone();
      expect(await site.kindsOf(Bucket, 'locked')).toEqual([layout]);
    }
  },
  WAIT_MS,
);

test(
  'a conversion waits while the class of an object is pending, and says so',
  async () => {
    await site.defineClasses([{ ...COLD, pending: true }]);
    const rule = ['--bucket', Bucket, '--full-copy', 'locked'];
    expect(await site.cluster.predastore('bucket', 'fast-reads', ...rule)).toMatchObject({ code: 0 });
    const convert = () => site.cluster.ask(1, 'AdminConvertBucket', { bucket: Bucket });
    expect(await untilValue(convert, ({ state }) => state !== 'running', WAIT_MS)).toMatchObject({
      state: 'waiting',
      failures: 0,
      problem: expect.stringContaining(`class apply ${StorageClass}`),
    });
    await site.defineClasses([COLD]);
    expect(await untilValue(convert, ({ state }) => state === 'done', WAIT_MS)).toMatchObject({
      failures: 0,
    });
    expect(await site.kindsOf(Bucket, 'locked')).toEqual(['1+1 hdd']);
  },
  WAIT_MS,
);
