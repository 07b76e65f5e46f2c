// The change feed reports exactly what listings show. The real service and metadata run over a real NATS server.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../../../src/net/bus/jetstream/stream-admin.ts';
import { createSnapshotBuckets } from '../../../../../src/objects/buckets/snapshot-buckets.ts';
import { createBucketStore } from '../../../../../src/objects/buckets/stored-buckets.ts';
import { watchMethods } from '../../../../../src/net/client/watch.ts';
import { VERSION_3_CAPABILITIES } from '../../../../../src/contracts/cluster-version.ts';
import { snapshotBucketName } from '../../../../../src/contracts/snapshots.ts';
import { bodyOf } from '../../../../../src/base/core/body.ts';
import { composeVersionId, nodeId } from '../../../../../src/base/core/ids.ts';
import { barrierSubject, METADATA_STREAM } from '../../../../../src/metadata/subjects.ts';
import { createMultipartStore } from '../../../../../src/objects/multipart/stored-uploads.ts';
import { createObjectStore } from '../../../../../src/objects/stored-objects.ts';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import { noMetrics } from '../../../../../src/base/platform/metrics.ts';
import { ChangeFeed } from '../../../../../src/s3/watch/change-feed.ts';
import { PositionTokens } from '../../../../../src/s3/watch/position-tokens.ts';
import { ListingMirror } from '../../../../support/listing-mirror.ts';
import { MetadataPlanes } from '../../../../support/metadata-planes.ts';
import { someObject } from '../../../../support/sample-records.ts';
import { startNats } from '../../../../support/nats-server.ts';
import { ObjectBench } from '../../../../support/object-bench.ts';
import { SeededChance } from '../../../../support/seeded-chance.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION, ServiceBench } from '../../../../support/service-bench.ts';
import { until } from '../../../../support/until.ts';

const WaitMs = 30_000;
const tokens = new PositionTokens(Buffer.alloc(32, 1));
const planes = new MetadataPlanes();
const stores = new ObjectBench();
let nats, plane, bus, objects, node;
let buckets = 0;

/** A service with a feed of its own, which has no recent messages yet. The earlier one stops receiving any. */
function startNode(options = {}) {
  const counts = {};
  const metric = (name) => ({
    add: (amount) => (counts[name] = (counts[name] ?? 0) + amount),
    set: (value) => (counts[name] = value),
  });
  const metrics = { ...noMetrics, counter: metric, gauge: metric };
  const feed = new ChangeFeed({ metadata: plane, tokens, clock: systemClock, metrics, ...options });
  const context = { ...stores.context, metadata: plane };
  objects = createObjectStore(context);
  const bench = new ServiceBench({
    objects,
    multipart: createMultipartStore(context),
    buckets: createBucketStore(context),
    snapshotBuckets: createSnapshotBuckets(plane, REGION),
    view: plane.buckets,
    leases: plane.leases,
    changeFeed: feed,
  });
  node = { bench, feed, counts };
}

const member = (id, capabilities) => ({
  ...{ v: 1, id: nodeId(id), host: '127.0.0.1', port: id, peerId: `p${id}`, startedAt: 'now' },
  capabilities,
});

beforeAll(async () => {
  nats = await startNats();
  ({ plane, bus } = await planes.open(nats.urls, 1, undefined, { streamMessages: 100_000 }));
  await plane.members.register(member(1, VERSION_3_CAPABILITIES));
  startNode();
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

const ask = async (operation, request, asked?) => (await node.bench.ask(operation, request, asked)).result;
const put = (Bucket, Key, body = 'x') => ask('PutObject', { Bucket, Key }, { body });
const remove = (Bucket, Key, VersionId?) => ask('DeleteObject', { Bucket, Key, VersionId });
const setVersioning = (Bucket, Status) =>
  ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status } });
const recordOf = (name) => plane.viewedBucket(name).record;
const scopeOf = (name) => ({ stream: plane.messages.stream, bucket: recordOf(name) });
const briefly = (changes) => changes.map(({ Type, Key }) => `${Type} ${Key}`);
const untilPolls = (count) => until(async () => node.counts.predastore_watch_polls === count);
const streamReads = () => node.counts.predastore_watch_stream_reads_total ?? 0;

async function newBucket(Status?) {
  buckets += 1;
  const Bucket = `bucket-${buckets}`;
  await ask('CreateBucket', { Bucket });
  if (Status !== undefined) await setVersioning(Bucket, Status);
  return { Bucket, Since: (await ask('ListObjectsV2', { Bucket })).Position };
}

/** Polls until the node has no more messages. */
async function drain(request) {
  const changes = [];
  for (let { Since } = request; ;) {
    const page = await ask('Watch', { ...request, Since });
    changes.push(...page.Changes);
    Since = page.Position;
    if (!page.IsTruncated) return { changes, Since };
  }
}

async function putReplica(Bucket, key, atMs) {
  const replica = {
    versionId: composeVersionId(atMs, Buffer.alloc(16, atMs)),
    modified: new Date(atMs).toISOString(),
  };
  const request = {
    bucket: recordOf(Bucket),
    key,
    replica,
    conditions: {},
    headers: {},
    meta: {},
    requestId: 'r',
  };
  await objects.put(request, bodyOf(Buffer.from('replica')), stores.signal);
}

async function expire(Bucket, key, versionId?) {
  const bucket = recordOf(Bucket);
  const address = { bucketId: bucket.id, key };
  const found =
    (versionId && (await plane.versions.get({ ...address, version: versionId }))) ||
    (await plane.objects.get(address));
  const expiry = { revision: found?.revision ?? 0 };
  await objects.remove({
    bucket,
    key,
    ...(versionId && { versionId }),
    conditions: {},
    requestId: 'e',
    expiry,
  });
}

async function transition(Bucket, key, versionId) {
  const bucket = recordOf(Bucket);
  const query = { prefix: key, delimiter: '', keyMarker: '', versionMarker: '', limit: 1000 };
  const { page } = await objects.listVersions({ bucket, ...query });
  const version = page.entries.find((entry) => entry.version.record.versionId === versionId)?.version;
  if (version === undefined || version.record.deleteMarker) return;
  const request = { bucket, key, version, storageClass: 'GLACIER_IR', isInForce: () => true };
  if (!(await objects.transition(request))) throw new Error('the transition was not committed');
}

async function upload(Bucket, Key) {
  const { UploadId } = await ask('CreateMultipartUpload', { Bucket, Key });
  const { ETag } = await ask('UploadPart', { Bucket, Key, UploadId, PartNumber: 1 }, { body: 'part' });
  await ask('CompleteMultipartUpload', {
    Bucket,
    Key,
    UploadId,
    MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
  });
}

/** One random operation. Refusals, such as the copy of a deleted key, are part of the history. */
async function randomStep(Bucket, chance, step) {
  const Key = chance.pick(['in/a', 'in/ä b', 'out']);
  const page = await ask('ListObjectVersions', { Bucket, Prefix: Key });
  const version = chance.pick([...(page.Versions ?? []), ...(page.DeleteMarkers ?? []), {}]).VersionId;
  const Tagging = { TagSet: [{ Key: 'step', Value: String(step) }] };
  await chance
    .pick([
      () => put(Bucket, Key, 'x'.repeat(step)),
      () => put(Bucket, Key, 'y'.repeat(step)),
      () => remove(Bucket, Key),
      () => remove(Bucket, Key, version),
      () => remove(Bucket, Key, version),
      () => expire(Bucket, Key, chance.chance(0.5) ? version : undefined),
      () => transition(Bucket, Key, version),
      () => upload(Bucket, Key),
      () => ask('CopyObject', { Bucket, Key, CopySource: `${Bucket}/out`, StorageClass: 'STANDARD_IA' }),
      () => ask('PutObjectTagging', { Bucket, Key, VersionId: version, Tagging }),
      () => putReplica(Bucket, Key, chance.pick([1e12 + step, Date.now() + 1_000])),
      () => step > 20 && setVersioning(Bucket, chance.pick(['Enabled', 'Suspended'])),
    ])()
    ?.catch?.((error) => expect(error.status).toBeLessThan(500));
}

test('after each of 200 random operations, mirrors of objects and of versions equal the listings', async () => {
  const { Bucket, Since } = await newBucket();
  const chance = new SeededChance(35);
  const watchers = ['ListObjectsV2', 'ListObjectVersions'].map((listing) => ({
    request: { Bucket, Prefix: 'in/', IncludeVersions: listing === 'ListObjectVersions', Since },
    ...{ listing, mirror: new ListingMirror(), seen: [] },
  }));
  for (let step = 0; step < 200; step += 1) {
    await randomStep(Bucket, chance, step);
    for (const { request, listing, mirror, seen } of watchers) {
      const { changes, Since: next } = await drain(request);
      for (const change of changes) {
        // A deletion never names a key or a version that the watcher could not have listed.
        if (change.Type === 'delete')
          expect([step, change, mirror.has(change)]).toEqual([step, change, true]);
        mirror.apply(change);
      }
      const listed = new ListingMirror().addPage(await ask(listing, { Bucket, Prefix: 'in/' }));
      expect([step, mirror.content]).toEqual([step, listed.content]);
      request.Since = next;
      seen.push(...changes);
    }
  }
  const [ofObjects, ofVersions] = watchers.map(({ seen }) => seen);
  expect(ofObjects.filter((change) => 'VersionId' in change || change.Type === 'delete-marker')).toEqual([]);
  expect(ofVersions.some(({ LatestVersionId }) => LatestVersionId !== undefined)).toBe(true);
  expect(ofVersions.some(({ IsLatest }) => IsLatest === false)).toBe(true);

  // Another node reads the same changes from the stream, also if every poll ends inside an atomic batch.
  startNode();
  for (const { request, seen } of watchers)
    expect((await drain({ ...request, Since, MaxChanges: 1 })).changes).toEqual(seen);
  expect(streamReads()).toBe(1);
}, 120_000);

test('a watch from any point of an atomic batch reports the new version once', async () => {
  const { Bucket } = await newBucket('Enabled');
  await put(Bucket, 'k');
  const before = tokens.decode((await ask('Watch', { Bucket })).Position, scopeOf(Bucket));
  const { VersionId } = await put(Bucket, 'k');
  const { revision } = await plane.objects.get({ bucketId: recordOf(Bucket).id, key: 'k' });
  expect(revision - before.sequence).toBeGreaterThan(1);
  for (let sequence = before.sequence; sequence <= revision; sequence += 1) {
    const Since = node.feed.positionOf(recordOf(Bucket), { sequence, storedMs: 0 });
    const { changes } = await drain({ Bucket, Since, IncludeVersions: true });
    expect(changes.map((change) => change.VersionId)).toEqual(sequence < revision ? [VersionId] : []);
  }
});

test('every listing has the position of exactly what it shows', async () => {
  const { Bucket } = await newBucket();
  await put(Bucket, 'before');
  const listings = [
    ['ListObjects'],
    ['ListObjectsV2'],
    ['ListObjectVersions'],
    ['ListObjectsV2', { MaxKeys: 0 }],
  ];
  const pages = await Promise.all(listings.map(([name, more]) => ask(name, { Bucket, ...more })));
  await put(Bucket, 'after');
  for (const { Position } of pages) {
    expect(Position).toMatch(/^[\w-]+$/);
    expect(briefly((await drain({ Bucket, Since: Position })).changes)).toEqual(['put after']);
  }
});

test('rapid overwrites of one key lose no change, also for a watcher behind the recent messages', async () => {
  startNode({ recentBytesMax: 2_000 });
  const { Bucket, Since } = await newBucket();
  await ask('Watch', { Bucket });
  const sizes = Array.from({ length: 40 }, (_, size) => size);
  for (const size of sizes) await put(Bucket, 'hot', 'x'.repeat(size));
  expect((await drain({ Bucket, Since })).changes.map(({ Size }) => Size)).toEqual(sizes);
  expect(streamReads()).toBeGreaterThan(0);
});

describe('a poll that waits', () => {
  test('returns with the first change under its prefix, and needs no stream read after many others', async () => {
    startNode({ recentBytesMax: 2_000 });
    const { Bucket } = await newBucket();
    const poll = ask('Watch', { Bucket, Prefix: 'mine/', WaitMs });
    await untilPolls(1);
    for (let count = 0; count < 20; count += 1) await put(Bucket, `other/${count}`);
    await put(Bucket, 'mine/k');
    expect(briefly((await poll).Changes)).toEqual(['put mine/k']);
    expect(streamReads()).toBe(0);
  });

  test('advances its position without changes', async () => {
    const { Bucket, Since } = await newBucket();
    await put(Bucket, 'other');
    const page = await ask('Watch', { Bucket, Prefix: 'mine/', Since, WaitMs: 10 });
    expect(page.Changes).toEqual([]);
    expect((await drain({ Bucket, Since: page.Position })).changes).toEqual([]);
  });

  test('is refused as soon as the policy no longer allows it', async () => {
    const { Bucket } = await newBucket();
    const Statement = {
      ...{ Effect: 'Allow', Principal: { AWS: OTHER_ACCOUNT }, Action: 's3:ListBucket' },
      ...{ Resource: `arn:aws:s3:::${Bucket}`, Condition: { StringLike: { 's3:prefix': 'shared/*' } } },
    };
    await ask('PutBucketPolicy', { Bucket, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
    const refusal = (request) =>
      node.bench.refusalCode('Watch', { Bucket, ...request }, { account: OTHER_ACCOUNT });
    expect(await refusal({})).toBe('AccessDenied');
    expect(await refusal({ Prefix: 'private/', Since: 'not even a position' })).toBe('AccessDenied');
    expect(await refusal({ Prefix: 'shared/', IncludeVersions: true })).toBe('AccessDenied');
    const poll = refusal({ Prefix: 'shared/', WaitMs });
    await untilPolls(1);
    await ask('DeleteBucketPolicy', { Bucket });
    expect(await poll).toBe('AccessDenied');
  });

  test("ends when the first key of its key's user changes", async () => {
    const { Bucket } = await newBucket();
    const first = { v: 1, id: 'FIRST', account: ACCOUNT, name: '', secret: '', created: 'then' };
    const derived = { user: 'FIRST', root: 'FIRST', creators: ['FIRST'], omitted: 0, userCreated: 'then' };
    for (const key of [first, { ...first, v: 2, id: 'SECOND', derived }]) await plane.accessKeys.add(key);
    const principalArn = `arn:aws:iam::${ACCOUNT}:user/SECOND`;
    node.bench.policies.set(principalArn, [{ bucket: Bucket, actions: ['s3:*'] }]);
    const poll = node.bench.refusalCode('Watch', { Bucket, WaitMs }, { principalArn });
    await untilPolls(1);
    node.bench.policies.delete(principalArn);
    await plane.accessKeys.change('FIRST', () => undefined);
    expect(await poll).toBe('AccessDenied');
  }, 20_000);

  test('ends when its bucket is deleted, and its position does not fit a new bucket of that name', async () => {
    const { Bucket, Since } = await newBucket();
    const poll = node.bench.ask('Watch', { Bucket, Since, WaitMs }).then(
      ({ result }) => result.Changes,
      (error) => (error.code === 'NoSuchBucket' ? [] : error),
    );
    await untilPolls(1);
    await ask('DeleteBucket', { Bucket });
    expect(await poll).toEqual([]);
    expect(await node.bench.refusalCode('Watch', { Bucket, Since })).toBe('NoSuchBucket');
    await ask('CreateBucket', { Bucket });
    expect(await node.bench.refusalCode('Watch', { Bucket, Since })).toBe('PositionExpired');
  });

  test('counts towards the limits of its account and its node, and ends when the node stops', async () => {
    startNode();
    const { Bucket } = await newBucket();
    const poll = (account, waitMs = WaitMs) =>
      node.feed.poll({
        bucket: recordOf(Bucket),
        prefix: '',
        limit: 1,
        account,
        accessKeyId: '',
        waitMs,
        signal: new AbortController().signal,
      });
    const fill = (account) => Array.from({ length: 2_000 }, () => poll(account));
    const polls = fill(ACCOUNT);
    await expect(poll(ACCOUNT)).rejects.toMatchObject({
      code: 'SlowDown',
      message: expect.stringContaining('account can have 2000'),
    });
    await poll(OTHER_ACCOUNT, 0);
    polls.push(...['b', 'c', 'd'].flatMap(fill));
    await expect(poll(OTHER_ACCOUNT)).rejects.toThrow(/serves 8000 watchers/);
    node.feed.stop();
    await Promise.all(polls);
    expect(node.counts.predastore_watch_polls).toBe(0);
    startNode();
  });
});

describe('a position', () => {
  const pointOf = (Bucket, position) => tokens.decode(position, scopeOf(Bucket));
  const refusalOf = (request) => node.bench.refusalCode('Watch', request);

  test('is refused if it was changed, or is from another bucket or cluster', async () => {
    const [{ Bucket, Since }, other] = [await newBucket(), await newBucket()];
    const foreign = new PositionTokens(Buffer.alloc(32, 2)).encoder(scopeOf(Bucket))(pointOf(Bucket, Since));
    const changed = Since.slice(0, 9) + (Since[9] === 'A' ? 'B' : 'A') + Since.slice(10);
    for (const wrong of ['42', changed, foreign, other.Since])
      expect(await refusalOf({ Bucket, Since: wrong })).toBe('InvalidArgument');
  });

  test('expires if it is from another stream, or from another history of this one', async () => {
    const { Bucket, Since } = await newBucket();
    const point = pointOf(Bucket, Since);
    const encode = tokens.encoder(scopeOf(Bucket));
    const others = [
      tokens.encoder({ ...scopeOf(Bucket), stream: 'lost' })(point),
      encode({ ...point, storedMs: point.storedMs - 1 }),
      encode({ ...point, sequence: point.sequence + 1_000 }),
    ];
    for (const other of others) expect(await refusalOf({ Bucket, Since: other })).toBe('PositionExpired');
  }, 30_000);

  test('that this node has not received yet is waited for', async () => {
    const { Bucket, Since } = await newBucket();
    const ahead = { sequence: pointOf(Bucket, Since).sequence + 1, storedMs: 0 };
    const poll = ask('Watch', { Bucket, Since: tokens.encoder(scopeOf(Bucket))(ahead), WaitMs });
    await untilPolls(1);
    await bus.control.ask(barrierSubject(nodeId(9)), '.', 10_000);
    await put(Bucket, 'k');
    expect(briefly((await poll).Changes)).toEqual(['put k']);
  });

  test('stays valid if its message was a barrier that has been purged', async () => {
    const { Bucket } = await newBucket();
    await bus.control.ask(barrierSubject(nodeId(9)), '.', 10_000);
    const { Position } = await ask('ListObjectsV2', { Bucket });
    await put(Bucket, 'k');
    const { manager } = await StreamAdmin.open(bus.control);
    await manager.streams.purge(METADATA_STREAM, { filter: barrierSubject(nodeId(9)) });
    startNode();
    expect(briefly((await drain({ Bucket, Since: Position })).changes)).toEqual(['put k']);
    const earlier = tokens.encoder(scopeOf(Bucket))({ ...pointOf(Bucket, Position), storedMs: 1 });
    expect(await refusalOf({ Bucket, Since: earlier })).toBe('PositionExpired');
  });

  test('expires if the stream is truncated past it, even just before it is read', async () => {
    const { Bucket, Since } = await newBucket();
    const address = (key) => ({ bucketId: recordOf(Bucket).id, key });
    const { revision: first } = await plane.objects.put(address('a'), someObject(), 'any');
    await plane.objects.put(address('b'), someObject(), 'any');
    await plane.objects.put(address('c'), someObject(), 'any');
    const [a, b] = (await drain({ Bucket, Since })).changes;
    const read = plane.messages.read.bind(plane.messages);
    plane.messages.read = async (request) => {
      delete plane.messages.read;
      await until(
        async () => (await plane.keyErasure.truncateThrough(first, 0, stores.signal)) === undefined,
      );
      return read(request);
    };
    startNode();
    expect(await refusalOf({ Bucket, Since })).toBe('PositionExpired');
    expect(streamReads()).toBe(1);
    // The message of this position is gone, so nothing proves that it is from this history.
    expect(await refusalOf({ Bucket, Since: a.Position })).toBe('PositionExpired');
    expect(briefly((await drain({ Bucket, Since: b.Position })).changes)).toEqual(['put c']);
  }, 60_000);
});

test('a snapshot is no change, and has neither a position nor a feed', async () => {
  const { Bucket } = await newBucket();
  await put(Bucket, 'k');
  const { Position } = await ask('Watch', { Bucket });
  const { id, name, account, created } = recordOf(Bucket);
  const covered = { id, name, account };
  const { record } = await plane.snapshots.create((number) => ({
    v: 1,
    number,
    account,
    created,
    buckets: [covered],
  }));
  await remove(Bucket, 'k');
  expect(briefly((await drain({ Bucket, Since: Position })).changes)).toEqual(['delete k']);
  const alias = snapshotBucketName(covered, record.number);
  const page = await ask('ListObjectsV2', { Bucket: alias });
  expect([page.KeyCount, page.Position]).toEqual([1, undefined]);
  expect(await node.bench.refusalCode('Watch', { Bucket: alias })).toBe('AccessDenied');
});

describe('the iterators of the client', () => {
  /** Listings have pages of two entries. */
  const client = watchMethods({
    run: (name, request) => ask(name, name === 'Watch' ? request : { ...request, MaxKeys: 2 }),
    closed: new AbortController().signal,
  });

  test.each([false, true])(
    'mirror a bucket that changes between pages (versions: %s)',
    async (IncludeVersions) => {
      const { Bucket } = await newBucket('Enabled');
      for (const key of 'bcdee') await put(Bucket, key);
      const mirror = new ListingMirror();
      for await (const event of client.listAndWatch({ Bucket, IncludeVersions })) {
        if (event.Type === 'progress') break;
        if (event.Type !== 'reset') mirror.apply(event);
        else
          await Promise.all([
            put(Bucket, 'a'),
            remove(Bucket, 'b'),
            put(Bucket, 'd', 'new'),
            remove(Bucket, 'e'),
          ]);
      }
      const listed = await ask(IncludeVersions ? 'ListObjectVersions' : 'ListObjectsV2', { Bucket });
      expect(mirror.content).toEqual(new ListingMirror().addPage(listed).content);
    },
  );

  test('throw if the position has expired, or list again', async () => {
    const { Bucket, Since } = await newBucket();
    await ask('DeleteBucket', { Bucket });
    await ask('CreateBucket', { Bucket });
    await put(Bucket, 'k');
    await expect(client.watchChanges({ Bucket, Since }).next()).rejects.toMatchObject({
      code: 'PositionExpired',
    });
    const types = [];
    for await (const { Type } of client.listAndWatch({ Bucket, Since })) if (types.push(Type) === 3) break;
    expect(types).toEqual(['reset', 'put', 'progress']);
  });
});
