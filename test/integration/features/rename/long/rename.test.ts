// RenameObject over the real metadata of two nodes: atomicity, preconditions, permissions and refusals.

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { parseIdentityPolicy } from '../../../../../src/auth/policy/document.ts';
import { IDEMPOTENCY_WINDOW_MS } from '../../../../../src/base/core/limits.ts';
import { aliasOf, systemClock } from '../../../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import { truncatedStream } from '../../../../../src/cluster/node-recovery/truncated-stream.ts';
import { startAppend } from '../../../../../src/features/append/start-append.ts';
import { renameObject } from '../../../../../src/features/rename/rename-object.ts';
import { barrierSubject, METADATA_STREAM, objectSubject } from '../../../../../src/metadata/subjects.ts';
import { View } from '../../../../../src/metadata/view/view.ts';
import { StreamClient } from '../../../../../src/net/bus/jetstream/stream-client.ts';
import { StreamSession } from '../../../../../src/net/bus/jetstream/stream-session.ts';
import { MessagePairs } from '../../../../../src/net/bus/jetstream/message-pairs.ts';
import { MessageRange } from '../../../../../src/s3/watch/message-range.ts';
import { someBlob, someObject } from '../../../../support/sample-records.ts';
import { ACCOUNT, OTHER_ACCOUNT } from '../../../../support/service-bench.ts';
import { SnapshotReadBench } from '../../../../support/snapshot-read-bench.ts';
import { outcomeOf } from '../../../../support/tenants/callers.ts';
import { until } from '../../../../support/until.ts';

jest.setTimeout(60_000);

const KEY_ARN = `arn:aws:kms:ap-southeast-2:${ACCOUNT}:key/one`;
const [PAST, FUTURE] = ['2001-01-01T00:00:00Z', '2101-01-01T00:00:00Z'];
const MOUNTPOINT = { origin: { secure: true, userAgent: 'mountpoint-s3-client/0.23.0' } };
const HTTP = { origin: { secure: true } };
let bench, service, Bucket, bucketId, userPolicy;
/** Awaited once, between the authorization of a rename and its commit. */
let beforeCommit;

beforeAll(async () => {
  bench = await SnapshotReadBench.start();
  const paused = (permit) => async (records) => {
    await permit(records);
    const hook = beforeCommit;
    beforeCommit = undefined;
    await hook?.();
  };
  service = bench.serviceWith({
    renameStore: (request) =>
      renameObject(bench.stores.nodes[0].context, { ...request, permit: paused(request.permit) }),
    keyService: {
      choose: async () => ({ arn: KEY_ARN, generation: 1, secret: { bytes: Buffer.alloc(32, 9) } }),
      describe: () => ({ arn: KEY_ARN, alias: '' }),
    },
    identities: {
      identityOf: (accountId, arn) =>
        arn && { caller: { accountId, arns: [arn], actsAsAccount: false }, policies: [userPolicy] },
    },
  });
});
afterAll(() => bench.stores.close());
beforeEach(async () => {
  Bucket = await bench.newBucket({ ObjectOwnership: 'ObjectWriter' });
  bucketId = (await bench.stores.plane.buckets.get(Bucket)).record.id;
});
afterEach(() => void jest.restoreAllMocks());

const put = (Key, body = Key, more = {}) => service.ask('PutObject', { Bucket, Key, ...more }, { body });
const rename = (more = {}, asked = {}) =>
  outcomeOf(service.ask('RenameObject', { Bucket, Key: 'new', RenameSource: 'old', ...more }, asked));
const recordOf = async (key) => (await bench.stores.plane.objects.get({ bucketId, key }))?.record;
/** Through the second node. */
const contents = () => Promise.all(['old', 'new'].map((key) => bench.read(Bucket, key)));
async function listed(name = Bucket) {
  const { result } = await bench.services[1].ask('ListObjectsV2', { Bucket: name });
  return (result.Contents ?? []).map(({ Key }) => Key);
}

test('keeps the whole record and its shards, and replaces the object at the new name', async () => {
  const properties = {
    Tagging: 'a=b',
    ACL: 'public-read',
    StorageClass: 'STANDARD_IA',
    Metadata: { c: 'd' },
  };
  await put('old', 'kept', { ...properties, ServerSideEncryption: 'aws:kms' });
  await put('new');
  const before = await recordOf('old');
  expect(await rename()).toBe('ok');
  expect(await recordOf('new')).toEqual({ ...before, request: expect.any(String) });
  await bench.stores.reclaim();
  expect(await contents()).toEqual(['NoSuchKey', 'kept']);
});

// These tests come early, because a pass re-encodes the objects of all tests before it.
describe('a slow download finishes although its object is renamed twice and then', () => {
  // A memory budget without room for read-ahead makes the download reopen its shards for every cell.
  const reservation = { tryGrow: () => false, shrink: () => undefined, release: () => undefined };
  const admission = {
    reserveDownload: () => Promise.resolve(reservation),
    readOnDemand: (read) => read(),
    ...{ beforeMoving: () => undefined, keepTurn: () => undefined, endTurn: () => undefined },
  };
  const PIECE_BYTES = 70_000;

  async function append(Key, count) {
    const { context } = bench.stores.nodes[0];
    const appending = bench.serviceWith({});
    appending.table = startAppend({ objectContext: context }).wrap(appending.parts, appending.table);
    for (let done = 0; done < count; done += 1) {
      const WriteOffsetBytes = (await recordOf(Key))?.size ?? 0;
      await appending.ask(
        'PutObject',
        { Bucket, Key, WriteOffsetBytes },
        { body: String(done % 10).repeat(PIECE_BYTES) },
      );
    }
  }

  test.each([
    ['re-encoded', () => bench.stores.pass()],
    ['merged by appends', () => append('last', 20)],
  ])('%s', async (_, replaceBlobs) => {
    await append('old', 3);
    const [text] = await contents();
    const { blobs } = await recordOf('old');
    const bucket = (await bench.stores.plane.buckets.get(Bucket)).record;
    const { body } = await bench.stores.objects.get(bench.stores.request('old', { bucket, admission }));
    const chunks = body.bytes[Symbol.asyncIterator]();
    const read = [Buffer.from((await chunks.next()).value)];
    await rename();
    await rename({ RenameSource: 'new', Key: 'last' });
    await put('old', 'another');
    await rename();
    await replaceBlobs();
    await bench.stores.reclaim();
    expect(bench.stores.storedWrites()).not.toContain(blobs.at(-1).write);
    for await (const chunk of { [Symbol.asyncIterator]: () => chunks }) read.push(Buffer.from(chunk));
    expect(Buffer.concat(read).toString() === text).toBe(true);
  });
});

test.each([
  ['BUCKET/a%20b/%2B', 'a b/+'],
  ['/BUCKET/a+b', 'a b'],
  ['/folder/key', 'folder/key'],
  ['BUCKET/BUCKET/key', 'BUCKET/key'],
])('the source %s names the key %s', async (source, key) => {
  await put(key.replaceAll('BUCKET', Bucket));
  expect(await rename({ RenameSource: source.replaceAll('BUCKET', Bucket) })).toBe('ok');
  expect(await listed()).toEqual(['new']);
});

test.each([
  [{ RenameSource: 'absent' }, 'NoSuchKey'],
  [{ RenameSource: 'new' }, 'InvalidRequest'],
  [{ RenameSource: '/' }, 'InvalidArgument'],
  [{ RenameSource: '%ff' }, 'InvalidArgument'],
  [{ RenameSource: 'old?versionId=null' }, 'InvalidArgument'],
  [{ RenameSource: 'k'.repeat(1025) }, 'KeyTooLongError'],
  [{ SourceIfMatch: '"other"' }, 'PreconditionFailed'],
  [{ SourceIfNoneMatch: '*' }, 'PreconditionFailed'],
  [{ SourceIfModifiedSince: FUTURE }, 'PreconditionFailed'],
  [{ SourceIfUnmodifiedSince: PAST }, 'PreconditionFailed'],
  [{ DestinationIfNoneMatch: '*' }, 'PreconditionFailed'],
  [{ DestinationIfNoneMatch: '"other"' }, 'InvalidArgument'],
  [{ DestinationIfMatch: '"other"' }, 'PreconditionFailed'],
  [{ DestinationIfMatch: '*', Key: 'absent' }, 'PreconditionFailed'],
  [{ DestinationIfModifiedSince: FUTURE }, 'PreconditionFailed'],
  [{ DestinationIfModifiedSince: PAST, Key: 'absent' }, 'PreconditionFailed'],
  [{ DestinationIfUnmodifiedSince: PAST }, 'PreconditionFailed'],
  [{ DestinationIfUnmodifiedSince: 'never' }, 'InvalidArgument'],
])('refusal %# changes nothing', async (fields, code) => {
  await Promise.all([put('old'), put('new')]);
  expect([await rename(fields), ...(await contents())]).toEqual([code, 'old', 'new']);
});

test.each([
  ['a+b', 'a b', 'a+b', {}],
  ['BUCKET/a+b', 'a b', 'a+b', {}],
  ['/a', 'a', '/a', {}],
  ['%2Fa', 'a', '/a', {}],
  ['BUCKET/a', 'a', 'a ', MOUNTPOINT],
  ['BUCKET/a', 'a', '\ta', MOUNTPOINT],
  ['BUCKET/a', 'a', 'a   ', MOUNTPOINT],
  ['BUCKET/a', 'a', ` \t a${' \t'.repeat(20)}`, MOUNTPOINT],
  ['BUCKET/a', 'a', 'a   ', HTTP],
  ['a', 'a', ' a', HTTP],
])('the source %s moves nothing while both %j and %j exist', async (source, key, other, asked) => {
  const RenameSource = source.replace('BUCKET', Bucket);
  await Promise.all([put(key), put(other)]);
  expect(await rename({ RenameSource }, asked)).toBe('InvalidArgument');
  expect(await listed()).toEqual([key, other].sort());
  // The remedy of the error.
  expect(await rename({ RenameSource: `${Bucket}/${encodeURIComponent(other)}` })).toBe('ok');
  expect(await bench.read(Bucket, 'new')).toBe(other);
  expect(await rename({ RenameSource }, asked)).toBe('ok');
  expect(await bench.read(Bucket, 'new')).toBe(key);
});

test('a key with blanks is found behind many similar keys, which are no obstacle themselves', async () => {
  const similar = Array.from({ length: 33 }, (_, at) => ` a\t${at}`);
  await Promise.all(['a', 'b', ' a   ', ...similar].map((key) => put(key)));
  expect(await rename({ RenameSource: 'a' }, MOUNTPOINT)).toBe('InvalidArgument');
  expect(await rename({ RenameSource: 'b' }, MOUNTPOINT)).toBe('ok');
  await put('a ');
  expect(await rename({ RenameSource: `${Bucket}%2Fa` }, HTTP)).toBe('ok');
});

test('a source that has one reading ignores similar keys', async () => {
  await Promise.all(['a b', 'a b ', 'a+b', 'a%20b', `${Bucket}/a b`].map((key) => put(key)));
  expect(await rename({ RenameSource: `${Bucket}/a%20b` })).toBe('ok');
  expect(await bench.read(Bucket, 'new')).toBe('a b');
});

test('a failed precondition names If-None-Match if the new name is taken', async () => {
  await Promise.all([put('old'), put('new')]);
  const request = { Bucket, RenameSource: 'old', DestinationIfMatch: '*', DestinationIfNoneMatch: '*' };
  const failed = (Key) =>
    service.ask('RenameObject', { ...request, Key }).catch(({ fields }) => fields.Condition);
  expect([await failed('new'), await failed('absent')]).toEqual(['If-None-Match', 'If-Match']);
});

test('preconditions that hold let it pass', async () => {
  const [old, replaced] = await Promise.all([put('old'), put('new')]);
  const tags = { SourceIfMatch: old.result.ETag, DestinationIfMatch: replaced.result.ETag };
  expect(await rename({ ...tags, SourceIfModifiedSince: PAST, DestinationIfModifiedSince: PAST })).toBe('ok');
});

test('for an hour, a retry changes nothing although the reply of its first try was never stored', async () => {
  await put('old');
  const outcomes = [];
  for (const ClientToken of ['one', 'one', 'two', undefined]) outcomes.push(await rename({ ClientToken }));
  expect(outcomes).toEqual(['ok', 'ok', 'NoSuchKey', 'NoSuchKey']);
  await put('old', 'later');
  expect([await rename({ ClientToken: 'one' }), ...(await contents())]).toEqual(['ok', 'later', 'old']);
  const { context } = bench.stores.nodes[0];
  jest.replaceProperty(context, 'clock', {
    ...aliasOf(systemClock),
    nowMs: () => Date.now() + IDEMPOTENCY_WINDOW_MS,
  });
  expect([await rename({ ClientToken: 'one' }), ...(await contents())]).toEqual(['ok', 'NoSuchKey', 'later']);
});

describe('between the decision and the commit', () => {
  test('a write of the source is not lost', async () => {
    await put('old');
    beforeCommit = () => put('old', 'later');
    expect([await rename(), ...(await contents())]).toEqual(['ok', 'NoSuchKey', 'later']);
  });

  test('a write of the new name fails If-None-Match', async () => {
    await put('old');
    beforeCommit = () => put('new');
    expect(await rename({ DestinationIfNoneMatch: '*' })).toBe('PreconditionFailed');
    expect(await contents()).toEqual(['old', 'new']);
  });

  test('enabling versioning on another node refuses the rename', async () => {
    await Promise.all([put('old'), put('new')]);
    const VersioningConfiguration = { Status: 'Enabled' };
    beforeCommit = () => bench.services[1].ask('PutBucketVersioning', { Bucket, VersioningConfiguration });
    expect([await rename(), ...(await contents())]).toEqual(['InvalidRequest', 'old', 'new']);
  });
});

test('of concurrent renames of one object exactly one succeeds', async () => {
  await put('old');
  const outcomes = await Promise.all([...'abcdef'].map((Key) => rename({ Key })));
  expect(outcomes.filter((code) => code !== 'NoSuchKey')).toEqual(['ok']);
  expect(await listed()).toHaveLength(1);
});

test('a full quota allows a rename, unless a snapshot retains the old name', async () => {
  await put('old', 'x'.repeat(60));
  await bench.ask('AdminSetQuota', { bucket: Bucket, quota_bytes: 60, quota_objects: 1 });
  expect(await rename()).toBe('ok');
  const { alias } = await bench.snapshot(Bucket);
  const back = { Key: 'old', RenameSource: 'new' };
  expect(await rename(back)).toBe('quota-exceeded');
  await bench.ask('AdminSetQuota', { bucket: Bucket, quota_bytes: 120 });
  expect(await rename(back)).toBe('ok');
  expect([await listed(), await listed(alias)]).toEqual([['old'], ['new']]);
});

describe('readers see both halves:', () => {
  test('a transaction of the view that is full does not end after the new name', async () => {
    const { objects } = bench.stores.plane;
    const record = someObject({ blobs: Array.from({ length: 4_100 }, () => someBlob()) });
    const { revision } = await objects.put({ bucketId, key: 'old' }, record, 'any');
    const { update } = View.prototype;
    const positions = [];
    jest.spyOn(View.prototype, 'update').mockImplementation(async function (edit) {
      await update.call(this, edit);
      positions.push(this.position.applied);
    });
    const move = { record, expected: 'any', from: { key: 'old', revision }, condition: () => true };
    const moved = await objects.move({ bucketId, key: 'new' }, move);
    expect(await listed()).toEqual(['new']);
    await until(() => positions.some((position) => position > moved.revision));
    expect(positions).not.toContain(moved.revision);
  });

  test('a view gets both messages together, even if they arrive one by one', async () => {
    await put('old');
    const { next } = StreamSession.prototype;
    jest.spyOn(StreamSession.prototype, 'next').mockImplementation(function () {
      return next.call(this, 1);
    });
    // Each tail is already waiting in an earlier call.
    await put('other');
    await listed();
    const batches = [];
    const { messages } = bench.stores.nodes[1].plane;
    messages.listen({ onMessages: (batch) => batches.push(batch.map(({ subject }) => subject)) });
    await rename();
    await listed();
    messages.listen(undefined);
    expect(batches).toContainEqual([objectSubject(bucketId, 'new'), objectSubject(bucketId, 'old')]);
  });

  test('a read of older messages for a watcher does not end after the new name', async () => {
    await put('old');
    await rename();
    const { messages, objects } = bench.stores.plane;
    const { revision } = await objects.get({ bucketId, key: 'new' });
    const range = new MessageRange();
    await messages.read({ from: revision - 1, to: revision, take: (one) => (range.add(one), true) });
    const { changes } = range.scan({ sequence: revision - 1 }, { bucketId, prefix: '', limit: 1 });
    expect(changes.map(({ change }) => `${change.type} ${change.key}`)).toEqual(['put new', 'delete old']);
  });
});

describe('a power cut that keeps only the new name in the stream', () => {
  const control = () => bench.stores.nodes[0].bus.control;
  const haveReceived = (torn) => bench.stores.nodes.every(({ plane }) => plane.messages.end.sequence >= torn);

  /** Nodes purge their barriers while the stream is nearly full. */
  async function purgeBarriersAfter(torn) {
    await until(() => haveReceived(torn), 20_000);
    await bench.newBucket();
    await new StreamClient(control(), METADATA_STREAM).thin(barrierSubject('*'), 20_000, 0);
  }

  /**
   * Stores the next rename without its last message, then calls `afterwards` in place of the reply. The stream
   * may first refuse the batch, because an earlier test has revoked its guard.
   */
  function tearNextRename(afterwards) {
    const { appendBatch } = StreamClient.prototype;
    const spy = jest.spyOn(StreamClient.prototype, 'appendBatch');
    spy.mockImplementation(async function (batch, timeoutMs) {
      if (!batch.messages.some(({ beginsPair }) => beginsPair))
        return appendBatch.call(this, batch, timeoutMs);
      const outcome = await appendBatch.call(
        this,
        { ...batch, messages: batch.messages.slice(0, -1) },
        20_000,
      );
      if (outcome.kind !== 'stored') return outcome;
      spy.mockRestore();
      return afterwards(outcome.sequence + 1);
    });
  }

  /** The writer dies too. Returns the sequence of the new name, which is the last one of the stream. */
  async function tornRename() {
    let torn;
    tearNextRename((sequence) => {
      torn = sequence;
      throw new Error('the power is off');
    });
    await service.ask('RenameObject', { Bucket, Key: 'new', RenameSource: 'old' }).catch(() => undefined);
    expect(torn).toBeGreaterThan(0);
    return torn;
  }

  test('shows readers, snapshots and watchers only the old name, and loses no shard', async () => {
    await Promise.all([put('old'), put('new')]);
    const torn = await tornRename();
    await until(() => haveReceived(torn), 20_000);
    await bench.stores.reclaim();
    expect(await contents()).toEqual(['old', 'new']);
    expect(await bench.read((await bench.snapshot(Bucket)).alias, 'new')).toBe('new');
    const read = [];
    await bench.stores.plane.messages.read({ from: torn, to: torn, take: (one) => (read.push(one), true) });
    expect(read.map(({ sequence }) => sequence)).toEqual([torn + 1]);
  });

  test.each([
    ['absent', () => undefined, () => ({ IfNoneMatch: '*' })],
    ['taken', () => put('new'), (reply) => ({ IfMatch: reply.result.ETag })],
  ])('allows a conditional write of the new name, which was %s', async (_, prepare, conditionOf) => {
    await put('old');
    const condition = conditionOf(await prepare());
    await tornRename();
    await put('new', 'later', condition);
    await bench.stores.reclaim();
    expect(await contents()).toEqual(['old', 'later']);
  });

  test('makes a writer that survives try again', async () => {
    await put('old');
    tearNextRename(() => ({ kind: 'unanswered', reason: 'the power is off' }));
    expect(await rename({ DestinationIfNoneMatch: '*' })).toBe('ok');
    await bench.stores.reclaim();
    expect(await contents()).toEqual(['NoSuchKey', 'old']);
  });

  test.each([
    ['skips it where the history is complete', 0, [9]],
    ['keeps it where the old name may have been superseded', 8, [7, 9]],
  ])('if the next message is gone, a reader %s', (_, completeFrom, passed) => {
    const messages = [{ sequence: 7, beginsPair: true }, { sequence: 9 }];
    expect(new MessagePairs(completeFrom).pass(messages).map(({ sequence }) => sequence)).toEqual(passed);
  });

  test('delays the views of a full stream only until it has space again', async () => {
    await put('old');
    const { append } = StreamClient.prototype;
    const refused = new Set();
    const full = jest.spyOn(StreamClient.prototype, 'append').mockImplementation(function (message, ms) {
      if (!message.subject.startsWith(barrierSubject(''))) return append.call(this, message, ms);
      refused.add(message.subject);
      return Promise.resolve({ kind: 'full', reason: 'maximum bytes exceeded' });
    });
    const torn = await tornRename();
    await until(() => refused.size === bench.stores.nodes.length || haveReceived(torn), 20_000);
    full.mockRestore();
    await until(() => haveReceived(torn), 20_000);
    expect(await contents()).toEqual(['old', 'NoSuchKey']);
  });

  test.each([
    ['ends the stream', () => undefined],
    ['precedes a purged barrier', purgeBarriersAfter],
  ])('is not replayed by a rebuild if it %s', async (_, afterwards) => {
    const truncatedTo = bench.stores.plane.messages.end.sequence;
    await put('old');
    await afterwards(await tornRename());
    const runtime = { clock: systemClock, random: systemRandom };
    const subjects = [];
    for await (const { subject } of truncatedStream(control(), { truncatedTo }, runtime).read())
      if (subject.includes(bucketId)) subjects.push(subject);
    expect(subjects).toEqual([objectSubject(bucketId, 'old')]);
  });
});

describe('permissions', () => {
  const user = { principalArn: `arn:aws:iam::${ACCOUNT}:user/one` };
  const tagged = { Tagging: 'class=secret' };
  const sealed = { ServerSideEncryption: 'aws:kms' };
  const is = (key, value) => ({ StringEquals: { [key]: value } });

  function deny(Action, key, Condition) {
    const Resource = Action.startsWith('kms:') ? '*' : `arn:aws:s3:::${Bucket}${key && `/${key}`}`;
    const Statement = [
      { Effect: 'Allow', Action: '*', Resource: '*' },
      { Effect: 'Deny', Action, Resource, Condition },
    ];
    userPolicy = parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }));
  }

  test.each([
    ['s3:GetObject', 'old', is('s3:ExistingObjectTag/class', 'secret'), tagged],
    ['s3:GetObjectTagging', 'old', undefined, tagged],
    ['s3:PutObjectTagging', 'new', undefined, tagged],
    ['s3:PutObject', 'new', is('s3:RequestObjectTag/class', 'secret'), tagged],
    ['s3:GetObjectAcl', 'old', undefined, { ACL: 'public-read' }],
    ['s3:PutObjectAcl', 'new', undefined, { ACL: 'public-read' }],
    ['s3:PutObject', 'new', is('s3:x-amz-acl', 'public-read'), { ACL: 'public-read' }],
    ['s3:PutObject', 'new', is('s3:x-amz-storage-class', 'ONEZONE_IA'), { StorageClass: 'ONEZONE_IA' }],
    ['kms:Decrypt', '', undefined, sealed],
    ['kms:GenerateDataKey', '', undefined, sealed],
  ])('a Deny of %s on "%s" if %j stops only an object with %j', async (action, key, condition, fields) => {
    deny(action, key, condition);
    await put('old', 'old', fields);
    expect([await rename({}, user), await listed()]).toEqual(['AccessDenied', ['old']]);
    await put('old');
    expect(await rename({}, user)).toBe('ok');
  });

  test.each([
    ['s3:DeleteObject', 'old', undefined, {}],
    ['s3:PutObject', 'new', { Null: { 's3:if-none-match': 'true' } }, {}],
    ['s3:GetObject', 'new', undefined, { DestinationIfMatch: '"guess"' }],
    ['s3:GetObject', 'new', undefined, { DestinationIfUnmodifiedSince: PAST }],
    ['s3:ListBucket', '', is('s3:prefix', 'absent'), { RenameSource: 'absent' }],
  ])('a Deny of %s on "%s" if %j stops a rename with %j', async (action, key, condition, fields) => {
    deny(action, key, condition);
    await Promise.all([put('old'), put('new')]);
    expect(await rename(fields, user)).toBe('AccessDenied');
  });

  test('a second reading of the source does not reveal a key that the caller may not read or list', async () => {
    const Resource = [`arn:aws:s3:::${Bucket}/a b`, `arn:aws:s3:::${Bucket}/new`];
    const Statement = [{ Effect: 'Allow', Action: '*', Resource }];
    userPolicy = parseIdentityPolicy(JSON.stringify({ Version: '2012-10-17', Statement }));
    await Promise.all([put('a b'), put('a+b')]);
    expect([await rename({ RenameSource: 'a+b' }, user), await listed()]).toEqual(['ok', ['a+b', 'new']]);
  });

  test.each([
    [{ StringNotEquals: { 's3:x-amz-storage-class': 'STANDARD' } }, 'STANDARD', undefined],
    [{ Null: { 's3:x-amz-storage-class': 'false' } }, undefined, undefined],
    [{ Null: { 's3:x-amz-storage-class': 'false' } }, undefined, 'STANDARD_IA'],
  ])(
    'a Deny if %j that admits the class %s with the default %s admits a rename and an append',
    async (condition, StorageClass, storageClass) => {
      const { buckets } = bench.stores.plane;
      // `revise` waits for the view. A small PUT that begins on the earlier class gets ServiceUnavailable.
      if (storageClass)
        await service.parts.buckets.revise((await buckets.get(Bucket)).record, (record) => ({
          ...record,
          settings: { ...record.settings, storageClass },
        }));
      deny('s3:PutObject', '*', condition);
      const writer = bench.serviceWith({ identities: service.parts.identities });
      const table = startAppend({ objectContext: bench.stores.nodes[0].context }).wrap(
        writer.parts,
        writer.table,
      );
      writer.table = table;
      const write = (more) =>
        outcomeOf(
          writer.ask('PutObject', { Bucket, Key: 'old', StorageClass, ...more }, { ...user, body: 'a' }),
        );
      expect([await write(), await write({ WriteOffsetBytes: 1 }), await rename({}, user)]).toEqual([
        'ok',
        'ok',
        'ok',
      ]);
      await put('old', 'old', { StorageClass: 'ONEZONE_IA' });
      expect(await rename({}, user)).toBe('AccessDenied');
    },
  );

  test('a tag that is set before the commit is judged too', async () => {
    deny('s3:GetObject', 'old', is('s3:ExistingObjectTag/class', 'secret'));
    await put('old');
    const Tagging = { TagSet: [{ Key: 'class', Value: 'secret' }] };
    beforeCommit = () => service.ask('PutObjectTagging', { Bucket, Key: 'old', Tagging });
    expect(await rename({}, user)).toBe('AccessDenied');
  });

  test('an account that may only write to the bucket cannot move what it cannot read', async () => {
    await service.ask('PutBucketAcl', { Bucket, ACL: 'public-read-write' });
    await put('old');
    expect(await rename({}, { account: OTHER_ACCOUNT })).toBe('AccessDenied');
  });

  test('a public object stays where it is once public ACLs are blocked', async () => {
    await put('old', 'old', { ACL: 'public-read' });
    const PublicAccessBlockConfiguration = { BlockPublicAcls: true };
    await service.ask('PutPublicAccessBlock', { Bucket, PublicAccessBlockConfiguration });
    expect(await rename()).toBe('AccessDenied');
  });
});
