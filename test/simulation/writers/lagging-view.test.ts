// A request reaches a node whose view lacks a change that another node has acknowledged. The change must apply.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import './model/real-io.ts';

const { Cluster, SECRET } = await import('./cluster.ts');
const { accessKeyCipher, startIdentities } = await import('../../../src/cluster/start-identities.ts');
const { silentLogger } = await import('../../../src/base/platform/log.ts');
const { ACCOUNT, OTHER_ACCOUNT, ServiceBench } = await import('../../support/service-bench.ts');

const CLUSTER_KEY = Buffer.alloc(32, 1);
const cluster = new Cluster(1_000_000);
let lagging;
let current;
let Bucket;
let buckets = 0;

async function serviceOf({ metadata, process, objects, multipart, buckets, view }) {
  const plan = {
    config: { credentials: [] },
    bus: {},
    clusterKey: CLUSTER_KEY,
    accessKeys: metadata.accessKeys,
  };
  const { identities, accounts } = await startIdentities(
    { ...plan, time: { latestMs: Date.now } },
    {
      clock: process.clock,
      logger: silentLogger,
    },
  );
  const keyService = {
    choose: async (account) => ({ arn: `arn:aws:kms:here:${account}:key/1`, generation: 1, secret: SECRET }),
    describe: () => ({ arn: '', alias: '' }),
  };
  return new ServiceBench({
    objects,
    multipart,
    buckets,
    view,
    identities,
    accounts,
    keyService,
    usage: metadata.usage,
  });
}

beforeAll(async () => {
  await cluster.start();
  [lagging, current] = await Promise.all(cluster.nodes.slice(0, 2).map(serviceOf));
});
afterAll(() => cluster.close());
beforeEach(() =>
  cluster.run(async () => {
    buckets += 1;
    Bucket = `bucket-${buckets}`;
    await current.ask('CreateBucket', { Bucket });
    await current.ask('PutObject', { Bucket, Key: 'key' }, { body: 'old' });
  }),
);

/** Makes the change while the first node is frozen, and starts the request there before its view can catch up. */
function afterMissing(change, request, prepare?) {
  return cluster.run(async () => {
    const [{ process, metadata }] = cluster.nodes;
    await metadata.blobs.catchUp();
    await prepare?.();
    process.freeze();
    await change();
    const ending = request().then(
      () => 'OK',
      (error) => error.code,
    );
    await cluster.time.sleep(10);
    process.thaw();
    return ending;
  });
}

function setPolicy(Effect, AWS) {
  const Resource = [`arn:aws:s3:::${Bucket}`, `arn:aws:s3:::${Bucket}/*`];
  const Statement = [{ Effect, Principal: { AWS }, Action: 's3:*', Resource }];
  return current.ask('PutBucketPolicy', {
    Bucket,
    Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
  });
}

const head = () => cluster.run(async () => (await current.ask('HeadObject', { Bucket, Key: 'key' })).result);

describe.each(
  [
    ['GetObject', () => ({ Key: 'key' })],
    ['HeadObject', () => ({ Key: 'key' })],
    ['ListObjectsV2', () => ({})],
    ['GetBucketLocation', () => ({})],
    ['PutObject', () => ({ Key: 'key' }), 'small'],
    ['PutObject', () => ({ Key: 'key' }), 'large'.repeat(120_000)],
    ['CopyObject', () => ({ Key: 'copy', CopySource: `${Bucket}/key` })],
    ['CreateMultipartUpload', () => ({ Key: 'key' })],
    ['PutObjectTagging', () => ({ Key: 'key', Tagging: { TagSet: [] } })],
    ['DeleteObject', () => ({ Key: 'key' })],
    ['DeleteObjects', () => ({ Delete: { Objects: [{ Key: 'key' }] } })],
  ].map(([operation, parameters, body]) => ({ operation, parameters, body })),
)('$operation', ({ operation, parameters, body }) => {
  const ask = (caller) => lagging.ask(operation, { Bucket, ...parameters() }, { body, ...caller });
  const guest = { account: OTHER_ACCOUNT };

  test('is refused after the policy that allowed it was deleted', async () => {
    await cluster.run(() => setPolicy('Allow', OTHER_ACCOUNT));
    const before = await head();
    const change = () => current.ask('DeleteBucketPolicy', { Bucket });
    expect(await afterMissing(change, () => ask(guest))).toBe('AccessDenied');
    expect(await head()).toEqual(before);
  });

  test('is allowed by a new policy', async () => {
    expect(
      await afterMissing(
        () => setPolicy('Allow', OTHER_ACCOUNT),
        () => ask(guest),
      ),
    ).toBe('OK');
  });

  test('is refused after its access key was revoked, even if a policy still names the key', async () => {
    const { accessKeys } = cluster.nodes[1].metadata;
    const id = `PDSK${buckets}`;
    const principalArn = `arn:aws:iam::${ACCOUNT}:user/${id}`;
    const secret = accessKeyCipher(CLUSTER_KEY).encrypt(id, 'secret', {
      bytes: (count) => Buffer.alloc(count),
    });
    await cluster.run(async () => {
      await accessKeys.add({
        v: 1,
        id,
        account: ACCOUNT,
        name: '',
        secret,
        created: new Date(0).toISOString(),
      });
      await setPolicy('Allow', principalArn);
    });
    const revoke = () => accessKeys.change(id, () => undefined);
    expect(await afterMissing(revoke, () => ask({ principalArn }))).toBe('AccessDenied');
  });
});

describe('a small PutObject on a node that has been the only writer', () => {
  const guest = { account: OTHER_ACCOUNT };
  const put = (Key) => lagging.ask('PutObject', { Bucket, Key }, { body: 'new', ...guest });
  async function writeAlone() {
    const { view } = cluster.nodes[0];
    for (let puts = 0; view.barrier().probableEnd() === undefined; puts += 1) {
      expect(puts).toBeLessThan(100);
      await put('other');
      await cluster.nodes[0].metadata.reached(cluster.stream.lastSequence, 1_000);
    }
  }
  beforeEach(() => cluster.run(() => setPolicy('Allow', OTHER_ACCOUNT)));

  test('is refused after the policy that allowed it was deleted', async () => {
    const before = await head();
    const change = () => current.ask('DeleteBucketPolicy', { Bucket });
    expect(await afterMissing(change, () => put('key'), writeAlone)).toBe('AccessDenied');
    expect(await head()).toEqual(before);
  });

  test('is stored once after another node has written', async () => {
    const change = () => current.ask('PutObject', { Bucket, Key: 'key' }, { body: 'from the other node' });
    expect(await afterMissing(change, () => put('key'), writeAlone)).toBe('OK');
    expect(await head()).toMatchObject({ ContentLength: 3 });
  });

  test('keeps the earlier version after versioning was enabled', async () => {
    const change = () =>
      current.ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
    expect(await afterMissing(change, () => put('key'), writeAlone)).toBe('OK');
    const { result } = await cluster.run(() => current.ask('ListObjectVersions', { Bucket, Prefix: 'key' }));
    expect(result.Versions).toHaveLength(2);
  });
});

describe('a small PutObject', () => {
  const put = () => lagging.ask('PutObject', { Bucket, Key: 'key' }, { body: 'new' });

  test('is not stored in plain text after default encryption was enabled', async () => {
    const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms' } }];
    const change = () =>
      current.ask('PutBucketEncryption', { Bucket, ServerSideEncryptionConfiguration: { Rules } });
    const before = await head();
    expect(await afterMissing(change, put)).toBe('ServiceUnavailable');
    expect(await head()).toEqual(before);
    await cluster.run(put);
    expect(await head()).toMatchObject({ ServerSideEncryption: 'aws:kms' });
  });

  test.each([undefined, 'COMPLIANCE'])('gets the new default retention in place of %s', async (before) => {
    const setDefault = async (Mode) => {
      await current.ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
      const Rule = { DefaultRetention: { Mode, Days: 1 } };
      await current.ask('PutObjectLockConfiguration', {
        Bucket,
        ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule },
      });
    };
    if (before !== undefined) await cluster.run(() => setDefault(before));
    const change = () => setDefault('GOVERNANCE');
    const ContentMD5 = 'Iq9kXRhZy1ym2gxITx836g==';
    const putWithDigest = () => lagging.ask('PutObject', { Bucket, Key: 'key', ContentMD5 }, { body: 'new' });
    expect(await afterMissing(change, putWithDigest)).toBe('OK');
    expect(await head()).toMatchObject({ ObjectLockMode: 'GOVERNANCE' });
  });

  test('is refused by a new quota', async () => {
    const change = async () => {
      const { buckets: store } = cluster.nodes[1];
      await store.revise(await store.head(Bucket), (bucket) => ({
        ...bucket,
        settings: { quota: { bytes: 1 } },
      }));
    };
    const putLonger = () => lagging.ask('PutObject', { Bucket, Key: 'key' }, { body: 'longer' });
    expect(await afterMissing(change, putLonger)).toBe('quota-exceeded');
  });
});
