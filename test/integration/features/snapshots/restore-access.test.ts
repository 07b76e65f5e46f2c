// A restore or a fork must not get around a policy that would refuse the equivalent ordinary requests.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { RestoreBench } from '../../../support/restore-bench.ts';

const SECRET = { TagSet: [{ Key: 'class', Value: 'secret' }] };
const IF_SECRET = { StringEquals: { 's3:ExistingObjectTag/class': 'secret' } };
let bench: RestoreBench;

beforeAll(async () => {
  bench = await RestoreBench.start();
});
afterAll(() => bench.base.stores.close());

test.each(['unversioned', 'current', 'noncurrent'])(
  'a restore does not remove a protected tag from the data of a %s object',
  async (kind) => {
    const Bucket = await bench.bucketWith({});
    if (kind !== 'unversioned')
      await bench.ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
    await bench.put(Bucket, 'bare', 'text');
    await bench.put(Bucket, 'tagged', 'text', { Tagging: 'class=open' });
    const request = { Bucket, Snapshot: await bench.snapshot(Bucket) };
    for (const Key of ['bare', 'tagged']) {
      await bench.ask('PutObjectTagging', { Bucket, Key, Tagging: SECRET });
      if (kind === 'noncurrent') await bench.ask('DeleteObject', { Bucket, Key });
    }
    await bench.deny(Bucket, { Action: ['s3:GetObject*', 's3:*Tagging'], Condition: IF_SECRET });
    expect((await bench.restore(request)).errors).toEqual({ bare: 'AccessDenied', tagged: 'AccessDenied' });
    expect(await bench.base.read(Bucket, 'bare')).not.toBe('text');

    await bench.ask('DeleteBucketPolicy', { Bucket });
    expect((await bench.restore(request)).restored).toEqual(['bare', 'tagged']);
    expect(await bench.contentOf(Bucket)).toEqual({ bare: 'text', tagged: 'text' });
  },
);

test('a fork needs the permission to write its objects', async () => {
  const SourceBucket = await bench.bucketWith({ key: 'text' });
  const request = { Bucket: 'filled', SourceBucket, Snapshot: await bench.snapshot(SourceBucket) };
  const actions = ['s3:CreateBucket', 's3:SnapshotFork', 's3:ListBucket', 's3:GetObject'];
  await expect(bench.fork(request, bench.userWith(...actions))).rejects.toThrow('s3:PutObject');
  expect(await bench.base.read(request.Bucket, 'key')).toBe('ForkIncomplete');
  expect(await bench.fork(request, bench.userWith(...actions, 's3:PutObject'))).toMatchObject({ Objects: 1 });
});
