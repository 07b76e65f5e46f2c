// Snapshots, restores and forks on real nodes, together with everything else that moves or deletes data:
// versioning, Object Lock, multipart uploads, encryption, expiry, reclaim, orphan collection, repair,
// re-encoding and truncation. The tests build on each other, and every check compares all bytes.

import { createHash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketCommand,
  DeleteBucketLifecycleCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  PutBucketLifecycleConfigurationCommand,
  PutObjectCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { NO_READ_CACHE, TestCluster } from '../../support/cluster.ts';
import { field } from '../../support/faults/inventory.ts';
import { truncateStream } from '../../support/metadata-stream.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const LIMIT_MS = 180_000;
const NODES = [1, 2, 3];
const CONFIG = `
[nats]
stream_messages = 1000
[reclaim]
grace_seconds = 10
[orphans]
grace_seconds = 10
interval_seconds = 5
[repair]
interval_seconds = 2
max_mib_per_second = 1000
[lifecycle]
debug_day_seconds = 2
[watermark]
near_full_fraction = 0.01
full_fraction = 0.01
`;
const SSE_C = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
const KMS = { ServerSideEncryption: 'aws:kms' };
const LOCK = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: new Date('2999-01-01') };

/** The ETag and SHA-256 of each key. */
type Content = Record<string, string>;

let cluster: TestCluster;
let s3;
/** What the clients have written to each bucket. */
const written: Record<string, Content> = { plain: {}, locked: {} };
let original: Record<string, Content>;
let damaged: Record<string, Content>;
let aliases: Record<string, string>;
const lockedVersions: { Key: string; VersionId: string; content: string }[] = [];

const describeBytes = (etag: string, bytes: Uint8Array) =>
  `${etag} ${createHash('sha256').update(bytes).digest('hex')}`;
const keyOf = (Key: string) => (Key.startsWith('sse-c') ? SSE_C : {});

async function put(Bucket: string, Key: string, sizeBytes: number, more = {}): Promise<void> {
  const Body = verifiableBytes(sizeBytes);
  const { ETag, VersionId } = await s3.send(
    new PutObjectCommand({ Bucket, Key, Body, ...keyOf(Key), ...more }),
  );
  written[Bucket][Key] = describeBytes(ETag, Body);
  if (more === LOCK) lockedVersions.push({ Key, VersionId, content: written[Bucket][Key] });
}

async function putInParts(Bucket: string, Key: string, more = {}): Promise<void> {
  const object = { Bucket, Key, ...keyOf(Key) };
  const { UploadId } = await s3.send(new CreateMultipartUploadCommand({ ...object, ...more }));
  const bodies = [verifiableBytes(5 << 20), verifiableBytes(70_001)];
  const Parts = [];
  for (const [at, Body] of bodies.entries()) {
    const { ETag } = await s3.send(new UploadPartCommand({ ...object, UploadId, PartNumber: at + 1, Body }));
    Parts.push({ ETag, PartNumber: at + 1 });
  }
  const { ETag } = await s3.send(
    new CompleteMultipartUploadCommand({ ...object, UploadId, MultipartUpload: { Parts } }),
  );
  written[Bucket][Key] = describeBytes(ETag, Buffer.concat(bodies));
}

async function remove(Bucket: string, Key: string): Promise<void> {
  await s3.send(new DeleteObjectCommand({ Bucket, Key }));
  delete written[Bucket]?.[Key];
}

async function keysOf(Bucket: string): Promise<string[]> {
  const { Contents = [] } = await s3.send(new ListObjectsV2Command({ Bucket }));
  return Contents.map(({ Key }) => Key);
}

async function read(request): Promise<string> {
  const { ETag, Body } = await s3.send(new GetObjectCommand({ ...request, ...keyOf(request.Key) }));
  return describeBytes(ETag, await Body.transformToByteArray());
}

async function contentOf(Bucket: string): Promise<Content> {
  const content: Content = {};
  for (const Key of await keysOf(Bucket)) content[Key] = await read({ Bucket, Key });
  return content;
}

async function removeBucket(Bucket: string): Promise<void> {
  for (const key of await keysOf(Bucket)) await remove(Bucket, key);
  await s3.send(new DeleteBucketCommand({ Bucket }));
}

async function post(path: string, query: Record<string, string>): Promise<string> {
  const wire = cluster.wire(2, { silenceMs: LIMIT_MS });
  const { status, body } = await wire.send({ method: 'POST', path, query }).finally(() => wire.close());
  expect({ status, body: body.toString() }).toMatchObject({ status: 200 });
  return body.toString();
}

async function gaugeSum(name: string): Promise<number> {
  const pages = await Promise.all(NODES.map((node) => cluster.probe(node, '/-/metrics')));
  return pages.reduce((sum, page) => sum + Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(page)?.[1]), 0);
}

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 3,
    dataShards: 1,
    parityShards: 1,
    config: CONFIG,
    s3: NO_READ_CACHE,
  });
  s3 = cluster.s3(1, 10);
  await s3.send(new CreateBucketCommand({ Bucket: 'plain' }));
  await s3.send(new CreateBucketCommand({ Bucket: 'locked', ObjectLockEnabledForBucket: true }));
}, LIMIT_MS);
afterAll(() => cluster?.close(), 60_000);

test(
  'a snapshot and its fork keep what is overwritten, deleted and expired in the source',
  async () => {
    for (const [key, sizeBytes] of Object.entries({
      empty: 0,
      same: 30_000,
      'sse-c': 200_000,
      'expiring/a': 300_000,
    }))
      await put('plain', key, sizeBytes);
    await put('plain', 'kms', 150_000, KMS);
    await putInParts('plain', 'kms-parts', KMS);
    await putInParts('plain', 'sse-c-parts');
    for (const key of ['replaced', 'hidden']) await put('locked', key, 80_000, LOCK);
    original = structuredClone(written);
    const created = await post('/', { snapshots: '', all: 'true' });
    expect(field(created, 'Number')).toBe('1');
    aliases = Object.fromEntries(
      [...created.matchAll(/<Alias>((\w+)-[^<]*)/g)].map(([, alias, name]) => [name, alias]),
    );

    for (const key of ['empty', 'sse-c', 'kms-parts', 'added']) await put('plain', key, 20_000);
    for (const key of ['kms', 'sse-c-parts']) await remove('plain', key);
    for (const key of ['replaced', 'added']) await put('locked', key, 20_000, LOCK);
    await remove('locked', 'hidden');
    const Rules = [
      { ID: 'end', Status: 'Enabled', Filter: { Prefix: 'expiring/' }, Expiration: { Days: 1 } },
    ];
    await s3.send(
      new PutBucketLifecycleConfigurationCommand({ Bucket: 'plain', LifecycleConfiguration: { Rules } }),
    );
    await until(async () => !(await keysOf('plain')).includes('expiring/a'));
    delete written.plain['expiring/a'];
    await s3.send(new DeleteBucketLifecycleCommand({ Bucket: 'plain' }));
    damaged = structuredClone(written);

    // The fork stays unfinished through the next test.
    const page = await post('/fork', { fork: '', source: 'plain', snapshot: '1', 'max-keys': '4' });
    expect(field(page, 'Objects')).toBe('4');
    await expect(keysOf('fork')).rejects.toMatchObject({ name: 'ForkIncomplete' });
    for (const name of ['plain', 'locked']) expect(await contentOf(aliases[name])).toEqual(original[name]);
  },
  LIMIT_MS,
);

test(
  'their data is re-encoded, survives truncation and reclaim, and is rebuilt on a replaced disk',
  async () => {
    await cluster.ask(1, 'AdminErasure', { action: 'set', data_shards: 2, parity_shards: 1 });
    await until(async () => (await cluster.ask(1, 'AdminErasure')).reencoding.state === 'done', LIMIT_MS);
    const bus = await cluster.nodeBus();
    await truncateStream(bus, 2_000, LIMIT_MS).finally(() => bus.close());
    await cluster.stop(2);
    await rm(join(cluster.directory, 'node-2', 'segments'), { recursive: true });
    await cluster.restart(2);
    await until(async () => {
      const { repair } = await cluster.ask(2, 'AdminMaintenance');
      return repair.rebuilt_shards > 0 && repair.sweep_completed !== '' && repair.sweep_lost === 0;
    }, LIMIT_MS);
    await until(async () => (await gaugeSum('predastore_metadata_reclaim_queue')) === 0, LIMIT_MS);
    // From here on every read needs the shards that node 2 has rebuilt.
    await cluster.powerOff(3);
  },
  3 * LIMIT_MS,
);

test(
  'the commands finish the fork and restore both buckets, although a node has just failed',
  async () => {
    const forked = await cluster.json('bucket', 'fork', 'plain', 'fork', '--snapshot', '1');
    expect(forked).toMatchObject({ Objects: Object.keys(original.plain).length });
    expect(await contentOf('fork')).toEqual(original.plain);

    const refused = await cluster.predastore('snapshot', 'restore', '1', 'plain');
    expect(refused).toMatchObject({ code: 2, text: expect.stringContaining('--yes') });
    const preview = await cluster.predastore('snapshot', 'restore', '1', 'plain/kms', '--dry-run');
    expect(preview.text).toMatch(/^restore kms\nrestore kms-parts\n/);
    expect(await contentOf('plain')).toEqual(damaged.plain);

    const restored = await cluster.json('snapshot', 'restore', '1', 'plain', '--yes');
    expect(restored).toMatchObject({ Restored: 6, Removed: 1, Failed: 0, Differing: 0, UndoSnapshot: 2 });
    expect(await contentOf('plain')).toEqual(original.plain);
    const again = await cluster.json('snapshot', 'restore', '1', 'plain', '--yes');
    expect([again.Restored, again.Removed, again.UndoSnapshot]).toEqual([0, 0, undefined]);

    await post('/locked', { 'restore-snapshot': '', snapshot: '1' });
    expect(await contentOf('locked')).toEqual(original.locked);
    expect(await contentOf(aliases.locked)).toEqual(original.locked);
    for (const { content, ...version } of lockedVersions) {
      expect(await read({ Bucket: 'locked', ...version })).toBe(content);
      const deletion = s3.send(new DeleteObjectCommand({ Bucket: 'locked', ...version }));
      await expect(deletion).rejects.toMatchObject({ name: 'AccessDenied' });
    }
  },
  LIMIT_MS,
);

test(
  'a deleted bucket comes back from the undo snapshot, and the space returns after the last reference',
  async () => {
    await cluster.restart(3);
    await removeBucket('plain');
    await cluster.json('bucket', 'fork', 'plain', 'plain', '--snapshot', '2');
    expect(await contentOf('plain')).toEqual(damaged.plain);
    for (const snapshot of ['1', '2']) await cluster.json('snapshot', 'remove', snapshot);
    await removeBucket('fork');
    const { Versions } = await s3.send(new ListObjectVersionsCommand({ Bucket: 'locked' }));
    expect(Versions).toHaveLength(lockedVersions.length + 2);
    // Each of these blobs has three shards. The two restored versions share theirs with locked ones.
    const blobs = lockedVersions.length + Object.keys(damaged.plain).length;
    await until(async () => (await gaugeSum('predastore_segments_shards')) === 3 * blobs);
    expect(await contentOf('plain')).toEqual(damaged.plain);
    expect(await contentOf('locked')).toEqual(original.locked);
  },
  2 * LIMIT_MS,
);
