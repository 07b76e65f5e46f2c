// Appends on a real node, with the AWS SDK, the AWS CLI and the client library.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { loadMasterKey } from '../../../src/base/platform/master-key.ts';
import { deriveNkey } from '../../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../../src/net/client/environment.ts';
import { connectStore } from '../../../src/net/client/index.ts';
import { environmentAt } from '../../support/aws-clients/aws-clients.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { isInstalled } from '../../support/outside-client.ts';
import { httpText, outcomeOf, overHttp, overLibrary } from '../../support/tenants/callers.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(120_000);

const { accountId, accessKeyId, secretAccessKey } = TEST_CREDENTIALS;
const Key = 'log';
let cluster, bus, store, sdk, Bucket;
let buckets = 0;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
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

test('a retry with an idempotency key appends once', async () => {
  await append(0, 'old');
  const send = () =>
    store.putObject({ Bucket, Key, Body: 'new', WriteOffsetBytes: 3 }, { idempotencyKey: Bucket });
  expect([(await send()).Size, (await send()).Size, await content()]).toEqual([6, 6, 'oldnew']);
});

test('a quota counts the new size of the object', async () => {
  await cluster.ask(1, 'AdminSetQuota', { bucket: Bucket, quota_bytes: 1000 });
  await append(0, 'a'.repeat(600));
  await append(600, 'b'.repeat(300));
  expect([await outcomeOf(append(900, 'c'.repeat(200))), (await content()).length]).toEqual([
    'QuotaExceeded',
    900,
  ]);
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

(isInstalled('aws', '--version') ? test : test.skip)('the AWS CLI appends (needs aws)', async () => {
  await append(0, 'old');
  const file = join(cluster.directory, 'more.txt');
  await writeFile(file, 'new');
  const keys = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
  const env = { ...process.env, ...environmentAt(cluster, 1), ...keys };
  const options = ['--bucket', Bucket, '--key', Key, '--body', file, '--write-offset-bytes', '3'];
  const { stdout } = await promisify(execFile)('aws', ['s3api', 'put-object', ...options], { env });
  expect([JSON.parse(stdout).Size, await content()]).toEqual([6, 'oldnew']);
});
