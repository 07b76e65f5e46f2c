// Who may set a quota on what, and who learns how much is in a bucket. See also simulation/writers/quotas.test.ts.

import { beforeAll, describe, expect, test } from '@jest/globals';
import { ACCOUNT, OTHER_ACCOUNT, REGION, ServiceBench } from '../../../support/service-bench.ts';

const NOTHING = { objects: 0, bytes: 0, versions: 0, versionBytes: 0, uploads: 0, partBytes: 0 };

async function benchWith(used = {}) {
  const quotas = new Map();
  const bench = new ServiceBench({
    usage: {
      of: () => ({ ...NOTHING, ...used }),
      catchUp: async () => undefined,
      buckets: () => bench.known,
      deletedBuckets: () => [],
      quotaOf: (account) => quotas.get(account),
      quotas: () => quotas,
      setQuota: async (account, quota) => void quotas.set(account, quota),
    },
  });
  await bench.buckets.create({ name: 'photos', account: ACCOUNT, region: REGION });
  bench.known = [await bench.buckets.head('photos')];
  return bench;
}

test('a quota applies to a bucket or an account, and the bucket must exist', async () => {
  const bench = await benchWith({});
  expect(await bench.refusal('AdminSetQuota', { quota_bytes: 1 })).toMatchObject({ code: 'InvalidRequest' });
  expect(await bench.refusal('AdminSetQuota', { bucket: 'nowhere' })).toMatchObject({ code: 'NoSuchBucket' });
});

describe('the usage of a bucket', () => {
  const USER = `arn:aws:iam::${ACCOUNT}:user/ann`;
  const MINE = ['photos', 'shared', 'videos'];
  let bench;

  beforeAll(async () => {
    bench = await benchWith({
      objects: 2,
      bytes: 50,
      versions: 1,
      versionBytes: 20,
      uploads: 1,
      partBytes: 10,
    });
    const own = { account: ACCOUNT, region: REGION };
    for (const name of MINE.slice(1)) await bench.buckets.create({ name, ...own });
    await bench.buckets.create({ name: 'theirs', account: OTHER_ACCOUNT, region: REGION });
    const open = (Bucket, Effect, Principal) => {
      const statement = { Effect, Principal, Action: 's3:ListBucket', Resource: `arn:aws:s3:::${Bucket}` };
      const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
      const account = Bucket === 'theirs' ? OTHER_ACCOUNT : ACCOUNT;
      return bench.ask('PutBucketPolicy', { Bucket, Policy }, { account });
    };
    await open('theirs', 'Allow', { AWS: ACCOUNT });
    await open('videos', 'Deny', '*');
    bench.known = await Promise.all([...MINE, 'theirs'].map((name) => bench.buckets.head(name)));
  });

  const told = async (asked = {}) =>
    (await bench.ask('ListBucketUsage', {}, asked)).result.Buckets.map(({ Name }) => Name);

  /** Those that ListObjects opens, without a prefix. */
  const listable = async (asked = {}) => {
    const outcomes = MINE.map((Bucket) =>
      bench.ask('ListObjects', { Bucket }, asked).then(
        () => [Bucket],
        () => [],
      ),
    );
    return (await Promise.all(outcomes)).flat();
  };

  test.each([
    ['the account itself', {}, undefined, ['photos', 'shared']],
    ['a user who may list one', { principalArn: USER }, { bucket: 'photos' }, ['photos']],
    ['a user who may list nothing', { principalArn: USER }, { bucket: 'none' }, []],
    ['another account', { account: OTHER_ACCOUNT }, undefined, ['theirs']],
  ])('is returned to %s, as ListObjects would be', async (_who, asked, grant, expected) => {
    if (grant !== undefined) bench.policies.set(USER, [{ actions: ['s3:ListBucket'], ...grant }]);
    expect(await told(asked)).toEqual(expected);
    if (!('account' in asked)) expect(await listable(asked)).toEqual(expected);
  });

  test('counts objects, versions and uploads', async () => {
    const { result } = await bench.ask('ListBucketUsage', { BucketName: 'photos' });
    expect(result).toEqual({
      Buckets: [
        {
          Name: 'photos',
          Objects: 2,
          Bytes: 50,
          Versions: 1,
          VersionBytes: 20,
          Uploads: 1,
          PartBytes: 10,
        },
      ],
    });
  });

  test('is not available to callers without an account', async () => {
    const refusal = await bench.refusal('ListBucketUsage', {}, { account: undefined });
    expect(refusal).toMatchObject({ code: 'AccessDenied' });
  });
});
