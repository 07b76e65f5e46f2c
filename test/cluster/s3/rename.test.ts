// RenameObject on a real node, with the AWS SDK, the AWS CLI and the client library.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { RenameObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { loadMasterKey } from '../../../src/base/platform/master-key.ts';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { deriveNkey } from '../../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../../src/net/client/environment.ts';
import { connectStore } from '../../../src/net/client/index.ts';
import { awsCli, environmentAt } from '../../support/aws-clients/aws-clients.ts';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { httpText, outcomeOf, overHttp, overLibrary } from '../../support/tenants/callers.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(120_000);

const { accountId, accessKeyId, secretAccessKey } = TEST_CREDENTIALS;
let cluster, bus, store, sdk, Bucket;
let buckets = 0;

beforeAll(async () => {
  const config = '[access_log]\nfile = "-"';
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
  bus = await cluster.nodeBus();
  const { seed } = deriveNkey(await loadMasterKey(join(cluster.directory, 'encryption.key')), 'client');
  const servers = [`nats://${new URL(cluster.endpoint(1)).hostname}:4222`];
  const auth = { kind: 'nkey', seed };
  store = await connectStore({ servers, auth, inboxPrefix: CLIENT_INBOX_PREFIX, accountId });
  sdk = overHttp(cluster, TEST_CREDENTIALS);
});
afterAll(async () => {
  await Promise.all([store?.close(), bus?.close()]);
  await cluster?.close();
});
beforeEach(async () => {
  Bucket = `renames-${buckets++}`;
  await store.createBucket({ Bucket });
  await put('old');
});

const put = (Key) => store.putObject({ Bucket, Key, Body: Key });
const request = (more = {}) => ({ Bucket, Key: 'new', RenameSource: `${Bucket}/old`, ...more });
const listed = async () => ((await store.listObjectsV2({ Bucket })).Contents ?? []).map(({ Key }) => Key);

test.each([
  ['the AWS SDK', () => sdk],
  ['the client library', () => overLibrary(store)],
])('%s renames once for a token, and cannot use the token for something else', async (_, callOf) => {
  const rename = (more) => outcomeOf(callOf()('RenameObject', request({ ClientToken: Bucket, ...more })));
  const before = await store.headObject({ Bucket, Key: 'old' });
  expect(await rename({ SourceIfMatch: '"other"' })).toBe('PreconditionFailed');
  expect(await rename()).toBe('ok');
  expect(await listed()).toEqual(['new']);
  await put('old');
  expect([await rename(), await rename({ Key: 'third' })]).toEqual(['ok', 'IdempotencyParameterMismatch']);
  expect(await listed()).toEqual(['new', 'old']);
  expect(await store.headObject({ Bucket, Key: 'new' })).toEqual(before);
});

test('when the store of tokens is full, it drops the oldest and idempotency keys still work', async () => {
  const names = ['old', ...'abcdefgh'];
  const rename = (at, more) =>
    outcomeOf(
      sdk(
        'RenameObject',
        request({ RenameSource: names[at], Key: names[at + 1], ClientToken: `${Bucket}-${at}`, ...more }),
      ),
    );
  const putOnce = () => store.putObject({ Bucket, Key: 'other', Body: '' }, { idempotencyKey: 'auto' });
  await Promise.all([rename(0), putOnce()]);
  const { streams } = (await StreamAdmin.open(bus.control)).manager;
  const { state } = await streams.info('KV_s3_answers');
  await streams.update('KV_s3_tokens', { max_msgs: 4 });
  for (let at = 1; at < 8; at += 1) expect(await rename(at)).toBe('ok');
  expect([await rename(6), await rename(6, { Key: 'x' })]).toEqual(['ok', 'IdempotencyParameterMismatch']);
  expect((await streams.info('KV_s3_answers')).state.messages).toBe(state.messages);
  await putOnce();
  expect(await listed()).toEqual(['h', 'other']);
});

test('the conditions of the SDK arrive, and so do unusual keys', async () => {
  const key = 'ä b+c?/d%';
  const rename = (more) => outcomeOf(sdk('RenameObject', request(more)));
  const dated = new RenameObjectCommand(request({ SourceIfUnmodifiedSince: new Date(0) }));
  await expect(cluster.s3().send(dated)).rejects.toMatchObject({ name: 'PreconditionFailed' });
  expect(await rename({ Key: key, DestinationIfNoneMatch: '*' })).toBe('ok');
  expect(await rename({ RenameSource: encodeURIComponent(key) })).toBe('ok');
  expect(await listed()).toEqual(['new']);
});

test.each([
  ['without its source', 'renameObject', {}, 'InvalidArgument'],
  ['without its sub-resource', '', { 'x-amz-rename-source': 'other' }, 'NotImplemented'],
  [
    'with a long token',
    'renameObject',
    { 'x-amz-rename-source': 'other', 'x-amz-client-token': 'x'.repeat(65) },
    'ValidationError',
  ],
])('a rename %s is refused, and is not taken for an empty upload', async (_, query, headers, code) => {
  const sent = httpText(cluster, TEST_CREDENTIALS, { method: 'PUT', path: `/${Bucket}/old`, query, headers });
  expect(await outcomeOf(sent)).toBe(code);
  expect((await store.headObject({ Bucket, Key: 'old' })).ContentLength).toBe(3);
});

describe('the requests of Mountpoint', () => {
  function send(key, query, more, body = '') {
    const headers = { 'user-agent': 'mountpoint-s3/1.22.0 mountpoint-s3-client/0.23.0 os/linux', ...more };
    return httpText(cluster, TEST_CREDENTIALS, {
      method: 'PUT',
      path: `/${Bucket}/${key}`,
      query,
      headers,
      body,
    });
  }
  const rename = (source, key = 'new', more = {}) =>
    send(key, 'renameObject', { 'x-amz-rename-source': source, 'x-amz-client-token': randomUUID(), ...more });
  const append = (offset, body) => send('old', '', { 'x-amz-write-offset-bytes': String(offset) }, body);

  test.each([
    ['BUCKET/old', []],
    ['tea+milk', ['tea milk']],
    ['a%20b', ['a b']],
    ['100%', []],
    ['old?versionId=1', []],
  ])('move the key %s and leave %j', async (source, others) => {
    const key = source.replace('BUCKET', Bucket);
    await Promise.all([key, ...others].map(put));
    await rename(key);
    expect((await sdk('GetObject', { Bucket, Key: 'new' })).Body.toString()).toBe(key);
    expect(await outcomeOf(rename(key))).toBe('NoSuchKey');
    expect(await listed()).toEqual(['new', 'old', ...others].sort());
  });

  test('get the codes that it knows', async () => {
    const long = 'k'.repeat(1025);
    expect(await outcomeOf(rename('old', long))).toBe('KeyTooLong');
    expect(await outcomeOf(rename(long))).toBe('KeyTooLong');
    await put('new');
    await expect(rename('old', 'new', { 'if-none-match': '*' })).rejects.toThrow('<Condition>If-None-Match<');
    expect(await outcomeOf(append(1, 'a'))).toBe('InvalidWriteOffset');
    await expect(append(3, '')).rejects.toThrow(
      'InvalidArgument</Code><Message>Request body cannot be empty',
    );
  });

  test('learn that a versioned bucket has neither operation, while other clients keep their code', async () => {
    await store.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
    await expect(rename('old')).rejects.toThrow(/NotImplemented.*Copy the object/);
    expect(await outcomeOf(append(3, 'a'))).toBe('NotImplemented');
    expect(await outcomeOf(sdk('RenameObject', request()))).toBe('InvalidRequest');
  });
});

(hasAwsClients ? test : test.skip)('the AWS CLI renames', async () => {
  const keys = { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey };
  const environment = { ...environmentAt(cluster, 1), ...keys };
  const asked = request({ DestinationIfNoneMatch: '*' });
  await awsCli(cluster).call({ service: 's3api', operation: 'RenameObject', request: asked, environment });
  expect(await listed()).toEqual(['new']);
});

test.each([
  ['HTTP', () => sdk],
  ['NATS', () => overLibrary(store)],
])('a watcher over %s gets both changes in one reply, whatever its limit', async (_, callOf) => {
  const { Position } = await store.watch({ Bucket });
  await put('other');
  await store.renameObject(request());
  for (const MaxChanges of [1, 2]) {
    const first = await callOf()('Watch', { Bucket, Since: Position, MaxChanges });
    const second = await callOf()('Watch', { Bucket, Since: first.Position, MaxChanges });
    const pages = [first, second].map(({ Changes }) => Changes.map(({ Type, Key }) => `${Type} ${Key}`));
    expect(pages).toEqual([['put other'], ['put new', 'delete old']]);
  }
});

test('the access log has both names', async () => {
  await sdk('RenameObject', request());
  const line = `"bucket":"${Bucket}","key":"new","rename_source":{"key":"old"},"status":200`;
  await until(async () => (await cluster.log(1)).includes(line), 30_000);
});

test('a rename causes the events of a copy and of a deletion', async () => {
  const events = [];
  bus.control.nats.subscribe(`s3.events.${Bucket}.>`, {
    callback: (_error, message) => void events.push(...message.json().Records),
  });
  const target = {
    QueueArn: 'arn:predastore:nats:::events',
    Events: ['s3:ObjectCreated:*', 's3:ObjectRemoved:*'],
  };
  const NotificationConfiguration = { QueueConfigurations: [target] };
  await store.putBucketNotificationConfiguration({ Bucket, NotificationConfiguration });
  await store.renameObject(request({ ClientToken: Bucket }), { requestId: 'the-rename' });
  await until(() => events.length >= 2, 60_000);
  const responseElements = { 'x-amz-request-id': 'the-rename' };
  events.sort((one, other) => one.s3.object.sequencer.localeCompare(other.s3.object.sequencer));
  expect(events).toMatchObject([
    { eventName: 'ObjectCreated:Copy', s3: { object: { key: 'new', size: 3 } }, responseElements },
    { eventName: 'ObjectRemoved:Delete', s3: { object: { key: 'old' } }, responseElements },
  ]);
});
