// Buckets that are copied to stores of other people: what they keep, and what they can keep.

import { randomBytes } from 'node:crypto';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  ListObjectVersionsCommand,
  ListObjectsV2Command,
  PutBucketReplicationCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { TestCluster } from '../../support/cluster.ts';
import { hasGarage, hasMinio, startGarage, startMinio } from '../../support/other-stores.ts';
import { until } from '../../support/until.ts';

const MIB = 1024 * 1024;
const Bucket = 'notes';
const VersioningConfiguration = { Status: 'Enabled' };
const stores = [];
let edge;

beforeAll(async () => {
  if (hasMinio) stores.push(['minio', await startMinio()]);
  if (hasGarage) stores.push(['garage', await startGarage([Bucket])]);
  if (stores.length === 0) return;
  const config = stores.map(
    ([name, { endpoint, region, accessKeyId, secretAccessKey }]) => `[[site]]
name = "${name}"
endpoint = "${endpoint}"
region = "${region}"
access_key_id = "${accessKeyId}"
secret_access_key = "${secretAccessKey}"
`,
  );
  edge = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config: config.join('') });
  const minio = stores.filter(([name]) => name === 'minio').map(([, { client }]) => client);
  for (const client of [edge.s3(1), ...minio]) await client.send(new CreateBucketCommand({ Bucket }));
  await put('before', 'old');
  for (const client of [edge.s3(1), ...minio])
    await client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  await replicate();
}, 120_000);
afterAll(async () => {
  await edge?.close();
  for (const [, store] of stores) await store.stop();
}, 60_000);

function replicate(more = {}) {
  const Rules = stores.map(([name]) => ({
    Status: 'Enabled',
    Filter: {},
    DeleteMarkerReplication: { Status: 'Enabled' },
    Destination: { Bucket: `arn:aws:s3:${name}::${Bucket}` },
    ...more,
  }));
  const ReplicationConfiguration = { Role: '', Rules };
  return edge.s3(1).send(new PutBucketReplicationCommand({ Bucket, ReplicationConfiguration }));
}

const put = (Key, Body, more = {}) => edge.s3(1).send(new PutObjectCommand({ Bucket, Key, Body, ...more }));
const status = async (Key, VersionId) =>
  (await edge.s3(1).send(new HeadObjectCommand({ Bucket, Key, VersionId }))).ReplicationStatus;
const untilCopied = (Key) => until(async () => (await status(Key)) === 'COMPLETED', 30_000);
const bytesAt = async ({ client }, Key) => {
  const { Body } = await client.send(new GetObjectCommand({ Bucket, Key }));
  return Buffer.from(await Body.transformToByteArray());
};

async function uploadInParts(Key, bodies, more) {
  const client = edge.s3(1);
  const { UploadId } = await client.send(new CreateMultipartUploadCommand({ Bucket, Key, ...more }));
  const Parts = [];
  for (const [index, Body] of bodies.entries()) {
    const PartNumber = index + 1;
    const part = { Bucket, Key, UploadId, PartNumber, Body, ...more };
    const {
      $metadata: _,
      ServerSideEncryption: _sse,
      ...made
    } = await client.send(new UploadPartCommand(part));
    Parts.push({ PartNumber, ...made });
  }
  const upload = { Bucket, Key, UploadId, MultipartUpload: { Parts } };
  return client.send(new CompleteMultipartUploadCommand(upload));
}

const withStores = hasMinio || hasGarage ? test : test.skip;

withStores(
  'objects arrive whole, large ones in parts, with what belongs to them',
  async () => {
    const small = { ContentType: 'text/x', Metadata: { origin: 'Zürich' }, Tagging: 'a=b' };
    await put('a/käse +.txt', 'small', small);
    const large = randomBytes(20 * MIB);
    await put('large', large, { ChecksumAlgorithm: 'SHA256' });
    const parts = [randomBytes(5 * MIB), randomBytes(100)];
    const made = {};
    for (const ChecksumAlgorithm of ['CRC32', 'SHA256', 'CRC64NVME'])
      made[ChecksumAlgorithm] = await uploadInParts(ChecksumAlgorithm, parts, { ChecksumAlgorithm });
    for (const Key of ['a/käse +.txt', 'large', ...Object.keys(made)]) await untilCopied(Key);
    for (const [name, store] of stores) {
      const copy = await store.client.send(new HeadObjectCommand({ Bucket, Key: 'a/käse +.txt' }));
      const { Metadata } = await edge.s3(1).send(new HeadObjectCommand({ Bucket, Key: 'a/käse +.txt' }));
      expect([name, copy]).toMatchObject([name, { ContentType: 'text/x', Metadata }]);
      expect((await bytesAt(store, 'large')).equals(large)).toBe(true);
      for (const [Key, { ETag }] of Object.entries(made)) {
        expect((await bytesAt(store, Key)).equals(Buffer.concat(parts))).toBe(true);
        expect(await store.client.send(new HeadObjectCommand({ Bucket, Key }))).toMatchObject({ ETag });
      }
    }
  },
  120_000,
);

withStores(
  'the newest version ends on top, and a check sends nothing again',
  async () => {
    for (const text of ['one', 'two', 'three']) await put('again', text);
    await put('gone', 'text');
    await edge.s3(1).send(new DeleteObjectCommand({ Bucket, Key: 'gone' }));
    await untilCopied('again');
    for (const [, store] of stores) {
      expect((await bytesAt(store, 'again')).toString()).toBe('three');
      await until(async () => {
        const { Contents } = await store.client.send(new ListObjectsV2Command({ Bucket, Prefix: 'gone' }));
        return Contents === undefined;
      });
    }
    const { copied } = await edge.ask(1, 'AdminReplication');
    await edge.predastore('replication', 'verify');
    // Too short to be seen for certain: a check of a few keys.
    await systemClock.sleep(1_000);
    await until(async () => (await edge.ask(1, 'AdminReplication')).waiting_keys === 0);
    expect((await edge.ask(1, 'AdminReplication')).copied).toBe(copied);
  },
  90_000,
);

withStores(
  'an existing version is skipped once a newer one has arrived',
  async () => {
    await put('before', 'new');
    await untilCopied('before');
    await replicate({ ExistingObjectReplication: { Status: 'Enabled' } });
    await until(async () => (await status('before', 'null')) === 'FAILED', 30_000);
    for (const [, store] of stores) expect((await bytesAt(store, 'before')).toString()).toBe('new');
  },
  60_000,
);

(hasMinio ? test : test.skip)(
  'later tags are applied to the right version',
  async () => {
    const [, { client }] = stores.find(([name]) => name === 'minio');
    const { VersionId } = await put('tagged', 'older');
    await put('tagged', 'newer');
    await untilCopied('tagged');
    const Tagging = { TagSet: [{ Key: 'k', Value: 'v' }] };
    await edge.s3(1).send(new PutObjectTaggingCommand({ Bucket, Key: 'tagged', VersionId, Tagging }));
    await until(async () => {
      const { Versions } = await client.send(new ListObjectVersionsCommand({ Bucket, Prefix: 'tagged' }));
      const tags = await Promise.all(
        Versions.map(({ VersionId: id }) =>
          client.send(new GetObjectTaggingCommand({ Bucket, Key: 'tagged', VersionId: id })),
        ),
      );
      return JSON.stringify(tags.map(({ TagSet }) => TagSet)) === JSON.stringify([[], Tagging.TagSet]);
    });
  },
  60_000,
);

(hasMinio ? test : test.skip)(
  'a bucket that was created again gets its versions back, in their order',
  async () => {
    const [, { client }] = stores.find(([name]) => name === 'minio');
    const listed = async (Prefix) => {
      const page = await client.send(new ListObjectVersionsCommand({ Bucket, Prefix }));
      return [...(page.Versions ?? []), ...(page.DeleteMarkers ?? [])];
    };
    const etags = async () => (await listed('again')).map(({ ETag }) => ETag);
    const waitingKeys = async () =>
      (await edge.ask(1, 'AdminReplication')).by_site.find(({ site }) => site === 'minio').waiting_keys;
    await until(async () => (await waitingKeys()) === 0, 30_000);
    const before = await etags();
    for (const { Key, VersionId } of await listed(''))
      await client.send(new DeleteObjectCommand({ Bucket, Key, VersionId }));
    await client.send(new DeleteBucketCommand({ Bucket }));
    expect(await waitingKeys()).toBe(1);
    await until(async () => (await status('again')) === 'FAILED', 30_000);
    // As the manual says: until it has versioning, the bucket would keep only the newest versions.
    await edge.predastore('replication', 'pause');
    await client.send(new CreateBucketCommand({ Bucket }));
    await client.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
    await edge.predastore('replication', 'resume');
    await until(async () => (await edge.ask(1, 'AdminReplication')).waiting_keys === 0, 60_000);
    expect([before.length, await etags()]).toEqual([3, before]);
  },
  120_000,
);
