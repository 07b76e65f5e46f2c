// Appends on a real cluster, with the AWS SDK, the AWS CLI and the client library.

import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { loadMasterKey } from '../../src/base/platform/master-key.ts';
import { deriveNkey } from '../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../src/net/client/environment.ts';
import { connectStore } from '../../src/net/client/index.ts';
import { environmentAt } from '../support/aws-clients/aws-clients.ts';
import { hasAwsClients, runAws } from '../support/aws-clients/pinned-clients.ts';
import { TEST_CREDENTIALS } from '../support/cluster.ts';
import { sharedCluster } from '../support/shared-cluster.ts';
import { httpText, outcomeOf, overHttp, overLibrary } from '../support/tenants/callers.ts';
import { until } from '../support/until.ts';

jest.setTimeout(120_000);

const { accountId, accessKeyId, secretAccessKey } = TEST_CREDENTIALS;
const Key = 'log';
let cluster, bus, store, sdk, Bucket;
let buckets = 0;

beforeAll(async () => {
  cluster = await sharedCluster();
  bus = await cluster.nodeBus();
  const { seed } = deriveNkey(await loadMasterKey(join(cluster.directory, 'encryption.key')), 'client');
  const servers = [`nats://${new URL(cluster.endpoint(1)).hostname}:4222`];
  store = await connectStore({
    servers,
    auth: { kind: 'nkey', seed },
    inboxPrefix: CLIENT_INBOX_PREFIX,
    accountId,
  });
  sdk = overHttp(cluster, TEST_CREDENTIALS);
});
afterAll(async () => {
  await Promise.all([store?.close(), bus?.close()]);
  await cluster?.close();
});
beforeEach(async () => {
  Bucket = `appends-${buckets++}`;
  await store.createBucket({ Bucket });
});

const append = (WriteOffsetBytes, Body) => sdk('PutObject', { Bucket, Key, WriteOffsetBytes, Body });
const content = async () => (await sdk('GetObject', { Bucket, Key })).Body.toString();

test.each([
  ['the AWS SDK', () => sdk],
  ['the client library', () => overLibrary(store)],
])('%s appends, and verifies each state of the object', async (_, callOf) => {
  let whole = Buffer.alloc(0);
  const request = (Body) => ({
    Bucket,
    Key,
    Body,
    WriteOffsetBytes: whole.length,
    ChecksumAlgorithm: 'CRC32',
  });
  for (const bytes of [5, ...Array(9).fill(100_000), 1]) {
    const Body = randomBytes(bytes);
    expect((await callOf()('PutObject', request(Body))).Size).toBe(whole.length + bytes);
    whole = Buffer.concat([whole, Body]);
    const reply = await callOf()('GetObject', { Bucket, Key, ChecksumMode: 'ENABLED' });
    expect([reply.Body.equals(whole), reply.ChecksumType]).toEqual([true, 'FULL_OBJECT']);
  }
  const stale = { ...request(Buffer.from('x')), WriteOffsetBytes: 5 };
  expect(await outcomeOf(callOf()('PutObject', stale))).toBe('InvalidWriteOffset');
});

test.each(['', '-1', '3x', '9007199254740993'])(
  'the offset "%s" is refused, and replaces nothing',
  async (offset) => {
    await append(0, 'old');
    const headers = { 'x-amz-write-offset-bytes': offset };
    const sent = httpText(cluster, TEST_CREDENTIALS, {
      method: 'PUT',
      path: `/${Bucket}/${Key}`,
      headers,
      body: 'new',
    });
    expect([await outcomeOf(sent), await content()]).toEqual(['InvalidArgument', 'old']);
  },
);

test('a chunked body is appended only if its trailing checksum is right', async () => {
  await append(0, 'old');
  const request = { Bucket, Key, WriteOffsetBytes: 3, ContentLength: 3, ChecksumAlgorithm: 'CRC32' };
  const client = cluster.s3();
  let corrupts = true;
  const trailers = [];
  const watch = (next) => async (args) => {
    trailers.push(args.request.headers['x-amz-trailer']);
    const sent = await text(args.request.body);
    args.request.body = Readable.from([Buffer.from(corrupts ? sent.replace('new', 'bad') : sent)]);
    return next(args);
  };
  client.middlewareStack.add(watch, { step: 'deserialize' });
  const send = () =>
    client.send(new PutObjectCommand({ ...request, Body: Readable.from([Buffer.from('new')]) }));
  await expect(send()).rejects.toMatchObject({ name: 'BadDigest' });
  corrupts = false;
  expect((await send()).Size).toBe(6);
  expect(trailers).toEqual(Array(2).fill('x-amz-checksum-crc32'));
  const reply = await sdk('GetObject', { Bucket, Key, ChecksumMode: 'ENABLED' });
  expect([String(reply.Body), reply.ContentEncoding, reply.ChecksumType]).toEqual([
    'oldnew',
    undefined,
    'FULL_OBJECT',
  ]);
});

test('a presigned URL appends once, and only at the offset that was signed', async () => {
  await append(0, 'old');
  const path = `/${Bucket}/${Key}`;
  const signer = await cluster.s3().config.signer();
  const presign = async (headers) => {
    const all = {
      ...headers,
      host: new URL(cluster.endpoint(1)).host,
      'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD',
    };
    return String(new URLSearchParams((await signer.presign({ method: 'PUT', path, headers: all })).query));
  };
  const send = (query, headers = {}) =>
    outcomeOf(httpText(cluster, undefined, { method: 'PUT', path, query, headers, body: 'new' }));
  const offset = { 'x-amz-write-offset-bytes': '3' };
  const query = await presign(offset);
  expect([
    await send(await presign({}), offset),
    await send(query.replace(/x-amz-write-offset-bytes=3&?/, '')),
    await send(query),
    await send(query),
    await send(query, { 'x-amz-write-offset-bytes': '6' }),
    await content(),
  ]).toEqual(['AccessDenied', 'SignatureDoesNotMatch', 'ok', 'InvalidWriteOffset', 'AccessDenied', 'oldnew']);
});

test('an object, its fork and its restored state each continue with their own appends', async () => {
  const grow = async (at, from, letter, appends) => {
    for (let done = 0; done < appends; done += 1)
      await sdk('PutObject', { ...at, WriteOffsetBytes: from + done, Body: letter });
  };
  const fork = { Bucket: `${Bucket}-fork`, Key };
  const renamed = { Bucket, Key: 'renamed' };
  await grow({ Bucket, Key }, 0, 'a', 5);
  const { Buckets } = await sdk('CreateSnapshot', { Buckets: [Bucket], Name: 'early' });
  await sdk('ForkBucket', { Bucket: fork.Bucket, SourceBucket: Bucket, Snapshot: 'early' });
  await grow(fork, 5, 'f', 9);
  await grow({ Bucket, Key }, 5, 'b', 2);
  await sdk('RenameObject', { ...renamed, RenameSource: `${Bucket}/${Key}` });
  expect(await outcomeOf(append(7, 'x'))).toBe('NoSuchKey');
  await grow(renamed, 7, 'r', 4);
  await sdk('RestoreSnapshot', { Bucket, Snapshot: 'early', Prefix: Key });
  expect(await outcomeOf(append(7, 'x'))).toBe('InvalidWriteOffset');
  await grow({ Bucket, Key }, 5, 'c', 9);
  const snapshot = { Bucket: Buckets[0].Alias, Key };
  expect(await outcomeOf(grow(snapshot, 5, 'x', 1))).not.toBe('ok');
  const reads = [snapshot, fork, renamed, { Bucket, Key }].map((at) =>
    sdk('GetObject', { ...at, ChecksumMode: 'ENABLED' }),
  );
  expect((await Promise.all(reads)).map(({ Body }) => String(Body))).toEqual(
    ['', 'fffffffff', 'bbrrrr', 'ccccccccc'].map((later) => `aaaaa${later}`),
  );
});

test('a retry with an idempotency key appends once', async () => {
  await append(0, 'old');
  const send = () =>
    store.putObject({ Bucket, Key, Body: 'new', WriteOffsetBytes: 3 }, { idempotencyKey: Bucket });
  expect([(await send()).Size, (await send()).Size, await content()]).toEqual([6, 6, 'oldnew']);
});

test('a quota counts the new size of the object, and the old one while a snapshot retains it', async () => {
  await cluster.ask(1, 'AdminSetQuota', { bucket: Bucket, quota_bytes: 1000 });
  await append(0, 'a'.repeat(600));
  await append(600, 'b'.repeat(300));
  expect([await outcomeOf(append(900, 'c'.repeat(200))), (await content()).length]).toEqual([
    'QuotaExceeded',
    900,
  ]);
  await sdk('CreateSnapshot', { Buckets: [Bucket], Name: 'quota' });
  expect(await outcomeOf(append(900, 'c'))).toBe('QuotaExceeded');
});

test('an append causes the event of a PUT with the new size', async () => {
  await append(0, 'old');
  const events = [];
  bus.control.nats.subscribe(`s3.events.${Bucket}.>`, {
    callback: (_error, message) => void events.push(...message.json().Records),
  });
  const target = { QueueArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectCreated:*'] };
  await store.putBucketNotificationConfiguration({
    Bucket,
    NotificationConfiguration: { QueueConfigurations: [target] },
  });
  await append(3, 'new');
  await until(() => events.length > 0, 60_000);
  expect(events).toMatchObject([{ eventName: 'ObjectCreated:Put', s3: { object: { key: Key, size: 6 } } }]);
});

(hasAwsClients ? test : test.skip)('the AWS CLI appends', async () => {
  await append(0, 'old');
  const file = join(cluster.directory, 'more.txt');
  await writeFile(file, 'new');
  const keys = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
  const env = { ...environmentAt(cluster, 1), ...keys };
  const options = ['--bucket', Bucket, '--key', Key, '--body', file, '--write-offset-bytes', '3'];
  const stdout = await runAws(cluster.endpoint(1), ['s3api', 'put-object', ...options], env);
  expect([JSON.parse(stdout).Size, await content()]).toEqual([6, 'oldnew']);
});
