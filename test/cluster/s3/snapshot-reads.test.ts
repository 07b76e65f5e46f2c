// Snapshots as ordinary S3 clients read them: the AWS SDK, the AWS CLI, rclone and the NATS client.

import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { connectStore, optionsFrom } from '../../../src/net/client/index.ts';
import { hasAwsClients, runAws } from '../../support/aws-clients/pinned-clients.ts';
import { awsSigner } from '../../support/aws-signer.ts';
import { TEST_CREDENTIALS, TEST_KEYS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { CLIENT_LIMIT_MS, isInstalled, runClient } from '../../support/outside-client.ts';
import { refusal } from '../../support/sdk.ts';
import { clientEnvironment } from '../../support/tenants/two-sites.ts';
import { storedRecord } from '../../support/metadata-stream.ts';
import { until } from '../../support/until.ts';

const DOMAIN = 's3.test.example';
const PART_BYTES = 5 * 1024 * 1024;
const Bucket = 'photos';
const large = randomBytes(PART_BYTES + 100);
let cluster, s3, directory, authority, alias;

const send = (name, input) => s3.send(new sdk[`${name}Command`](input));
const bytesOf = async (reply) => Buffer.from(await (await reply).Body.transformToByteArray());
const testIf = (installed) => (installed ? test : test.skip);

async function snapshotOf(name) {
  const request = { CreateSnapshot: { Buckets: [name] } };
  const { Number: number, Buckets } = (await cluster.ask(1, 'AdminSnapshots', request)).CreateSnapshot;
  const remove = () => cluster.ask(1, 'AdminSnapshots', { DeleteSnapshot: { Snapshot: String(number) } });
  return { alias: Buckets[0].Alias, remove };
}

async function newBucket(name, objects) {
  await send('CreateBucket', { Bucket: name });
  for (const [Key, more] of Object.entries(objects))
    await send('PutObject', { Bucket: name, Key, Body: Key, ...more });
}

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 1,
    dataShards: 1,
    parityShards: 0,
    s3: `domains = ["${DOMAIN}"]\nmax_snapshot_lock_days = 7`,
  });
  s3 = cluster.s3();
  authority = join(cluster.directory, 'certs/ca.pem');
  directory = await mkdtemp(join(tmpdir(), 'predastore-snapshot-reads-'));
  await newBucket(Bucket, { deleted: {}, 'kept ü + &': {} });
  const upload = { Bucket, Key: 'large', ChecksumAlgorithm: 'CRC32' };
  const { UploadId } = await send('CreateMultipartUpload', upload);
  const Parts = [];
  for (const [at, Body] of [large.subarray(0, PART_BYTES), large.subarray(PART_BYTES)].entries()) {
    const { ETag, ChecksumCRC32 } = await send('UploadPart', {
      ...upload,
      UploadId,
      PartNumber: at + 1,
      Body,
    });
    Parts.push({ ETag, ChecksumCRC32, PartNumber: at + 1 });
  }
  await send('CompleteMultipartUpload', { ...upload, UploadId, MultipartUpload: { Parts } });
  ({ alias } = await snapshotOf(Bucket));
  await send('DeleteObject', { Bucket, Key: 'deleted' });
  for (const Key of ['added', 'large']) await send('PutObject', { Bucket, Key, Body: 'new' });
}, 120_000);
afterAll(async () => {
  await cluster?.close();
  await rm(directory, { recursive: true, force: true });
}, 60_000);

async function expectSnapshotIn(folder) {
  expect((await readdir(folder)).sort()).toEqual(['deleted', 'kept ü + &', 'large']);
  expect((await readFile(join(folder, 'large'))).equals(large)).toBe(true);
}

test('the SDK reads parts, checksums and attributes, and copies a part', async () => {
  const object = { Bucket: alias, Key: 'large' };
  expect((await send('HeadBucket', { Bucket: alias })).BucketRegion).toBe(TEST_REGION);
  expect((await send('GetBucketLocation', { Bucket: alias })).LocationConstraint).toBe(TEST_REGION);
  const part = await send('GetObject', { ...object, PartNumber: 2, ChecksumMode: 'ENABLED' });
  expect(part).toMatchObject({ PartsCount: 2, ChecksumCRC32: expect.any(String) });
  expect(await bytesOf(part)).toEqual(large.subarray(PART_BYTES));
  const attributes = await send('GetObjectAttributes', { ...object, ObjectAttributes: ['ObjectSize'] });
  expect(attributes.ObjectSize).toBe(large.length);

  const target = { Bucket, Key: 'from-part' };
  const { UploadId } = await send('CreateMultipartUpload', target);
  const source = { CopySource: `${alias}/large`, CopySourceRange: 'bytes=0-9' };
  const { CopyPartResult } = await send('UploadPartCopy', { ...target, UploadId, PartNumber: 1, ...source });
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag: CopyPartResult.ETag }] };
  await send('CompleteMultipartUpload', { ...target, UploadId, MultipartUpload });
  expect(await bytesOf(send('GetObject', target))).toEqual(large.subarray(0, 10));
  expect(await refusal(send('PutObject', { ...object, Body: 'x' }))).toBe('403 AccessDenied');
});

test('a presigned, virtual-hosted link works, with the CORS rules of the source', async () => {
  const CORSRules = [{ AllowedMethods: ['GET'], AllowedOrigins: ['*'] }];
  await send('PutBucketCors', { Bucket, CORSConfiguration: { CORSRules } });
  const { hostname, port } = new URL(cluster.endpoint(1));
  const host = `${alias}.${DOMAIN}:${port}`;
  const unsigned = { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  const names = new Set(Object.keys(unsigned));
  const { query } = await awsSigner(TEST_CREDENTIALS, TEST_REGION).presign(
    { method: 'GET', protocol: 'https:', hostname: host, path: '/deleted', headers: { host, ...unsigned } },
    { unsignableHeaders: names, unhoistableHeaders: names },
  );
  const request = {
    ...{ hostname, port, servername: '', ca: await readFile(authority), agent: false },
    path: `/deleted?${new URLSearchParams(query).toString()}`,
    headers: { host, origin: 'https://app.example' },
  };
  const reply = await new Promise((resolve, reject) => get(request, resolve).on('error', reject));
  expect([await text(reply), reply.headers['access-control-allow-origin']]).toEqual(['deleted', '*']);
});

test('a host name of a snapshot outside the configured domains is not taken for path style', async () => {
  const { hostname, port } = new URL(cluster.endpoint(1));
  const request = {
    ...{ hostname, port, servername: '', ca: await readFile(authority), agent: false },
    path: `/${Bucket}/added`,
    headers: { host: `${alias}.other.example` },
  };
  const reply = await new Promise((resolve, reject) => get(request, resolve).on('error', reject));
  expect(await text(reply)).toContain('virtual-hosted style is not configured');
});

test('a key cannot be limited to the name of a snapshot, because no request is authorized by that name', async () => {
  const request = { account: TEST_CREDENTIALS.accountId, buckets: [alias] };
  await expect(cluster.ask(1, 'AdminCreateKey', request)).rejects.toThrow('Name its source bucket');
  const Statement = { Effect: 'Deny', Action: 's3:*', Resource: `arn:aws:s3:::${Bucket}-snap-*-s3alias/*` };
  const custom = { account: request.account, policy: JSON.stringify({ Statement }) };
  await expect(cluster.ask(1, 'AdminCreateKey', custom)).rejects.toThrow('Name its source bucket');
});

test('the NATS client reads it', async () => {
  const store = await connectStore(optionsFrom(await clientEnvironment(cluster)));
  try {
    const { Body } = await store.getObject({ Bucket: alias, Key: 'deleted' });
    expect(await text(Body)).toBe('deleted');
  } finally {
    await store.close();
  }
});

test('encrypted objects need their keys, as in the source', async () => {
  const account = TEST_CREDENTIALS.accountId;
  const [{ arn, key_id: id }] = (await cluster.ask(1, 'AdminKms', { action: 'create', account })).keys;
  const own = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
  await newBucket('secrets', { own, managed: { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: arn } });
  const { alias: name } = await snapshotOf('secrets');
  for (const Key of ['own', 'managed']) await send('DeleteObject', { Bucket: 'secrets', Key });
  expect(String(await bytesOf(send('GetObject', { Bucket: name, Key: 'own', ...own })))).toBe('own');
  expect(await refusal(send('GetObject', { Bucket: name, Key: 'own' }))).toBe('400 InvalidRequest');
  await send('CopyObject', { Bucket: 'secrets', Key: 'copy', CopySource: `${name}/managed` });
  expect(String(await bytesOf(send('GetObject', { Bucket: 'secrets', Key: 'copy' })))).toBe('managed');
  await cluster.ask(1, 'AdminKms', { action: 'disable', account, key: arn });
  expect(await refusal(send('GetObject', { Bucket: name, Key: 'managed' }))).toMatch(
    /KMS\.DisabledException/,
  );

  await cluster.ask(1, 'AdminKms', { action: 'delete', account, key: arn, days: 7 });
  await endWaitingPeriod(id);
  await until(async () => (await cluster.ask(1, 'AdminKms', { key: arn })).keys[0].state === 'deleted');
  const copy = { Bucket: 'secrets', Key: 'late', CopySource: `${name}/managed` };
  expect(await refusal(send('GetObject', { Bucket: name, Key: 'managed' }))).toMatch(/^400 KMS\./);
  expect(await refusal(send('CopyObject', copy))).toMatch(/^400 KMS\./);
}, 60_000);

/** Rewrites the record of a KMS key, so that its scheduled deletion is due now. */
async function endWaitingPeriod(id) {
  const bus = await cluster.nodeBus();
  try {
    const subject = `$KV.s3.k.kms.${id}`;
    const record = JSON.parse(String(await storedRecord(bus, subject)));
    const due = { ...record, deletes: new Date().toISOString(), waitDays: 0 };
    await bus.control.ask(subject, JSON.stringify(due), 10_000);
  } finally {
    await bus.close();
  }
}

test('the rate limit of the source applies', async () => {
  await newBucket('limited', { key: {} });
  const { alias: name } = await snapshotOf('limited');
  await cluster.ask(1, 'AdminSetRateLimit', { bucket: 'limited', requests_per_second: 1 });
  const list = () => send('ListObjectsV2', { Bucket: name }).catch((error) => error.name);
  await until(async () => (await Promise.all(Array.from({ length: 20 }, list))).includes('SlowDown'));
});

test('du shows what snapshots retain, and no quota of another account', async () => {
  await cluster.ask(1, 'AdminSetQuota', { account: '999988887777', quota_bytes: 100 });
  const { text: table } = await cluster.predastore('du', '--bucket', Bucket);
  expect(table).toMatch(/2 objects of 5\.0 MiB in snapshots/);
  expect(table).not.toContain('999988887777');
});

testIf(hasAwsClients)(
  'aws s3 sync copies it',
  async () => {
    const [endpoint, folder] = [cluster.endpoint(1), join(directory, 'aws')];
    await runAws(endpoint, ['s3', 'sync', `s3://${alias}`, folder], {
      ...TEST_KEYS,
      AWS_CA_BUNDLE: authority,
    });
    await expectSnapshotIn(folder);
  },
  CLIENT_LIMIT_MS,
);

testIf(isInstalled('rclone', 'version'))(
  'rclone sync copies it, and fails without deleting anything once the snapshot is deleted',
  async () => {
    const folder = join(directory, 'rclone');
    const sync = (name) =>
      runClient(cluster.endpoint(1), ['rclone', 'sync', '--retries=1', `preda:${name}`, folder], {
        ...TEST_KEYS,
        HOME: directory,
        RCLONE_CONFIG: '/dev/null',
        RCLONE_CONFIG_PREDA_TYPE: 's3',
        RCLONE_CONFIG_PREDA_PROVIDER: 'Other',
        RCLONE_CONFIG_PREDA_ENV_AUTH: 'true',
        RCLONE_CONFIG_PREDA_ENDPOINT: cluster.endpoint(1),
        RCLONE_CONFIG_PREDA_REGION: TEST_REGION,
        RCLONE_CA_CERT: authority,
      });
    await sync(alias);
    await expectSnapshotIn(folder);
    const deleted = await snapshotOf(Bucket);
    await deleted.remove();
    await expect(sync(deleted.alias)).rejects.toThrow(/directory not found/);
    await expectSnapshotIn(folder);
  },
  CLIENT_LIMIT_MS,
);

test("the configuration limits a tenant's locks", async () => {
  const LockedUntil = new Date(Date.now() + 8 * 86_400_000).toISOString();
  const store = await connectStore(optionsFrom(await clientEnvironment(cluster)));
  const locked = store.createSnapshot({ Buckets: [Bucket], LockedUntil }).finally(() => store.close());
  await expect(locked).rejects.toThrow('at most 7 days');
});

test('reads, restores, forks and diffs appear in the access log of the source', async () => {
  await newBucket('logs', {});
  const LoggingEnabled = { TargetBucket: 'logs', TargetPrefix: '' };
  await send('PutBucketLogging', { Bucket, BucketLoggingStatus: { LoggingEnabled } });
  await bytesOf(send('GetObject', { Bucket: alias, Key: 'deleted' }));
  const [, Snapshot] = /-snap-(\d+)/.exec(alias);
  const store = await connectStore(optionsFrom(await clientEnvironment(cluster)));
  for (const [name, requestOf] of Object.entries({
    DiffSnapshots: () => ({ BucketName: Bucket, From: Snapshot }),
    RestoreSnapshot: () => ({ Bucket, Snapshot, DryRun: true }),
    ForkBucket: (by) => ({ Bucket: `by-${by}`, SourceBucket: Bucket, Snapshot }),
  })) {
    await store[name[0].toLowerCase() + name.slice(1)](requestOf('tenant'));
    await cluster.ask(1, 'AdminSnapshots', { [name]: requestOf('operator') });
  }
  await store.close();
  // A node delivers its logs when it stops.
  await cluster.stop(1);
  await cluster.restart(1);
  s3 = cluster.s3();
  const { Contents } = await send('ListObjectsV2', { Bucket: 'logs' });
  const parts = Contents.map(({ Key }) => bytesOf(send('GetObject', { Bucket: 'logs', Key })));
  const log = (await Promise.all(parts)).join('');
  expect(log).toContain(`GET /${alias}/deleted`);
  for (const operation of ['GET.SNAPSHOT_DIFF', 'POST.RESTORE_SNAPSHOT', 'POST.FORK'])
    expect(log.split('\n').filter((line) => line.includes(` REST.${operation} - "-" 200 `))).toHaveLength(2);
}, 60_000);
