// Listing and discarding lost objects on real metadata, with shards in memory.

import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { validateReply } from '../../../../../src/contracts/validators.ts';
import { PredastoreError } from '../../../../../src/base/core/errors.ts';
import { compareVersionIds } from '../../../../../src/base/core/ids.ts';
import { shardKeyText } from '../../../../../src/base/core/shard-key.ts';
import { startLostObjects } from '../../../../../src/cluster/health/start-lost-objects.ts';
import { discardLost, listLost } from '../../../../../src/objects/maintenance/lost/lost-admin.ts';
import { ShardRepairer } from '../../../../../src/objects/maintenance/shard-repairer.ts';
import { pendingFor } from '../../../../../src/objects/copy-state.ts';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../../src/base/platform/random.ts';
import { openChangeFeed } from '../../../../../src/features/replication/change-feed.ts';
import { ObjectMessage } from '../../../../../src/s3/watch/object-message.ts';
import { NEVER } from '../../../../support/reencoding-bench.ts';
import { RestoreBench } from '../../../../support/restore-bench.ts';
import { until } from '../../../../support/until.ts';
import { ringWith } from '../../../../support/placement.ts';
import { unlimitedScheduler } from '../../../../support/scheduler.ts';

jest.setTimeout(60_000);

const MIB = 1024 * 1024;
const LARGE = 'x'.repeat(300_000);
let bench: RestoreBench;
let plane;
let shards;

beforeAll(async () => {
  bench = await RestoreBench.start();
  ({ plane, shards } = bench.base.stores);
}, 60_000);
afterEach(() => shards.faults.clear());
afterAll(() => bench.base.stores.close());

function partsWith({ clock = systemClock, metadata = plane, ...probe } = {}) {
  const nodes = {
    shards,
    members: new Set(shards.stored.keys()),
    damaged: new Set(),
    secretFault: async () => undefined,
    ...probe,
  };
  return { metadata, probe: async () => nodes, clock, random: systemRandom, logger: silentLogger };
}

async function allPages(answer, operation, request, parts) {
  const objects = [];
  for (let after; after !== '';) {
    const page = await answer(parts, { ...request, after });
    validateReply(operation, page);
    objects.push(...page.objects);
    after = page.next;
  }
  return objects;
}

const list = (bucket, parts = partsWith()) => allPages(listLost, 'AdminListLost', { bucket }, parts);
const discard = (request, parts = partsWith()) => allPages(discardLost, 'AdminDiscardLost', request, parts);
const setVersioning = (Bucket, Status) =>
  bench.ask('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status } });

async function recordOf(bucket, key) {
  const bucketId = (await plane.buckets.get(bucket)).record.id;
  return (await plane.objects.get({ bucketId, key })).record;
}

function removeShards({ write, nodes }, indices = [0, 1, 2]) {
  for (const index of indices)
    shards.stored.get(nodes[index]).delete(shardKeyText({ writeId: write, index }));
}

async function lose(bucket, key, indices?) {
  const [blob] = (await recordOf(bucket, key)).blobs;
  removeShards(blob, indices);
  return blob;
}

/** The metadata plane with `action` before the first call of one of its table methods. */
function planeWith(table, method, action) {
  let pending = action;
  const hooked = async (...args) => {
    const run = pending;
    pending = undefined;
    await run?.();
    return plane[table][method](...args);
  };
  return new Proxy(plane, {
    get: (_, name) => {
      if (name === table) return { ...plane[table], [method]: hooked };
      return typeof plane[name] === 'function' ? plane[name].bind(plane) : plane[name];
    },
  });
}

test('an object is lost only if fewer shards are left than reading it needs', async () => {
  const Bucket = await bench.bucketWith({ one: LARGE, two: LARGE, small: 'a', gone: 'b', empty: '' });
  await lose(Bucket, 'one', [0]);
  await lose(Bucket, 'two', [0, 1]);
  await lose(Bucket, 'small', [0]);
  await lose(Bucket, 'gone');
  expect(await list(Bucket)).toMatchObject([
    { bucket: Bucket, key: 'gone', state: 'lost', held_by: 'current', partly_readable: false },
    { key: 'two', state: 'lost', size: LARGE.length, lost_bytes: LARGE.length, partly_readable: false },
  ]);
  expect(await discard({ bucket: Bucket, key: 'two' })).toMatchObject([{ key: 'two', outcome: 'discarded' }]);
  expect(await discard({ bucket: Bucket })).toMatchObject([{ key: 'gone', outcome: 'discarded' }]);
  expect(await bench.contentOf(Bucket)).toEqual({ one: LARGE, small: 'a', empty: '' });
});

test('an object is kept while a silent node may hold its shards, until that node is removed', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  const silent = (await lose(Bucket, 'key', [0])).nodes[1];
  shards.fault(silent, { down: true });
  expect(await discard({ bucket: Bucket, partly_readable: true })).toMatchObject([
    { state: 'unavailable', waiting_for: [silent], outcome: 'kept' },
  ]);
  const members = new Set([...shards.stored.keys()].filter((id) => id !== silent));
  expect(await list(Bucket, partsWith({ members }))).toMatchObject([{ state: 'lost' }]);
});

test('a lost object is kept while a node that its record does not name is silent', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  const { nodes } = await lose(Bucket, 'key');
  const silent = [...shards.stored.keys()].find((id) => !nodes.includes(id));
  shards.fault(silent, { down: true });
  expect(await discard({ bucket: Bucket })).toMatchObject([
    { state: 'lost', waiting_for: [silent], outcome: 'kept' },
  ]);
  shards.faults.clear();
  expect(await discard({ bucket: Bucket })).toMatchObject([{ outcome: 'discarded' }]);
});

test('nodes that join during a search are asked for their shards', async () => {
  const bucket = await bench.bucketWith({ key: LARGE });
  const ring = { record: { nodes: [] } };
  const holderPage = (query) => {
    ring.record = { nodes: [...shards.stored.keys()].map((id) => ({ id })) };
    return plane.blobs.holderPage(query);
  };
  const { buckets, snapshots, members } = plane;
  const blobs = { holderPage, changes: plane.blobs.changes, catchUp: () => plane.blobs.catchUp() };
  const metadata = { buckets, snapshots, members, blobs, viewedBucket: (name) => plane.viewedBucket(name) };
  const { admin, count } = startLostObjects(
    {
      bus: { control: { subscribe: () => undefined } },
      metadata,
      ring,
      layout: { config: { nodes: [] } },
      objects: { shards },
      maintenance: {},
    },
    { clock: systemClock, random: systemRandom, logger: silentLogger },
  );
  count.stop();
  expect((await admin.AdminListLost({ bucket })).objects).toEqual([]);
});

test('a lost object with a data shard left is partly readable', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  await lose(Bucket, 'key', [1, 2]);
  expect(await bench.base.read(Bucket, 'key', {}, { Range: 'bytes=0-2' })).toBe('xxx');
  expect(await discard({ bucket: Bucket })).toMatchObject([{ partly_readable: true, outcome: 'kept' }]);
  expect(await discard({ bucket: Bucket, partly_readable: true })).toMatchObject([{ outcome: 'discarded' }]);
});

test('a shard on another node than its record says is not lost, and repair fetches it', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  const { write, nodes } = await lose(Bucket, 'key', [0]);
  const name = shardKeyText({ writeId: write, index: 1 });
  const other = [...shards.stored.keys()].find((id) => !nodes.includes(id));
  shards.stored.get(other).set(name, shards.stored.get(nodes[1]).get(name));
  shards.stored.get(nodes[1]).delete(name);
  expect(await discard({ bucket: Bucket })).toEqual([]);

  const context = {
    self: nodes[1],
    metadata: plane,
    store: { stat: async () => undefined },
    objects: bench.base.stores.nodes[0].context,
    ring: ringWith([...shards.stored.keys()]),
    scheduler: unlimitedScheduler(),
    logger: silentLogger,
    metrics: noMetrics,
  };
  await new ShardRepairer(context, NEVER).repair({ write, index: 1, suspect: false });
  expect(await bench.base.read(Bucket, 'key')).toBe(LARGE);
});

test('watchers see the deletion, and know the marker before it becomes current', async () => {
  const Bucket = await bench.bucketWith({});
  await setVersioning(Bucket, 'Enabled');
  await bench.put(Bucket, 'key', 'older');
  const { VersionId } = await bench.put(Bucket, 'key', 'newest');
  await lose(Bucket, 'key');
  const messages = [];
  const signal = new AbortController();
  const listener = { apply: async (some) => void messages.push(...some), missed: () => undefined };
  const connection = bench.base.stores.nodes[0].bus.control;
  const metadata = { disclosures: { ofMessages: () => undefined } };
  const parts = { connection, metadata, clock: systemClock, random: systemRandom, logger: silentLogger };
  const feed = await openChangeFeed(parts, listener, signal.signal);
  await discard({ bucket: Bucket });
  await until(async () => (await feed.catchUp()) !== undefined).finally(() => signal.abort());
  const changes = messages.flatMap((message) => ObjectMessage.of(message) ?? []);
  const marker = (await recordOf(Bucket, 'key')).versionId;
  expect(changes.flatMap((one) => one.objectChange() ?? [])).toEqual([{ type: 'delete', key: 'key' }]);
  expect(changes.map((one) => one.versionChange())).toMatchObject([
    { type: 'delete-marker', versionId: marker, isLatest: false },
    { type: 'delete', versionId: VersionId, latestVersionId: marker },
  ]);
});

test('corrupt shards make an object lost only where they are corrupt in the same place', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  const damaged = new Set([(await recordOf(Bucket, 'key')).blobs[0].write]);
  const corruptAt = (...offsets) => {
    const get = async (node, key, range) => {
      if (range.start <= offsets[key.index] && offsets[key.index] < range.end)
        throw new PredastoreError('shard-corrupt', 'a fragment fails authentication');
      return shards.get(node, key, range);
    };
    return partsWith({ damaged, shards: { get, stat: shards.stat.bind(shards) } });
  };
  expect(await list(Bucket, corruptAt(10, 100_000))).toEqual([]);
  expect(await discard({ bucket: Bucket }, corruptAt(100_001, 100_000))).toMatchObject([
    { state: 'lost', partly_readable: true, outcome: 'kept' },
  ]);
  const silent = (await recordOf(Bucket, 'key')).blobs[0].nodes[2];
  shards.fault(silent, { down: true });
  expect(await list(Bucket, corruptAt())).toEqual([]);
  expect(await list(Bucket, corruptAt(10))).toMatchObject([{ state: 'unavailable', waiting_for: [silent] }]);
});

test('the shards of a node that is about to be given up do not count, although it serves them', async () => {
  const Bucket = await bench.bucketWith({ key: LARGE });
  const [first, second] = (await recordOf(Bucket, 'key')).blobs[0].nodes;
  const without = async (node) =>
    (await listLost(partsWith({}), { bucket: Bucket, without_node: node })).objects;
  expect(await without(second)).toEqual([]);
  shards.fault(first, { down: true });
  expect(await list(Bucket)).toEqual([]);
  expect(await without(second)).toMatchObject([{ waiting_for: expect.arrayContaining([second]) }]);
});

test('a write between the check and the commit stays', async () => {
  const Bucket = await bench.bucketWith({ key: 'old' });
  await lose(Bucket, 'key');
  const metadata = planeWith('objects', 'change', () => bench.put(Bucket, 'key', 'new'));
  expect(await discard({ bucket: Bucket }, partsWith({ metadata }))).toMatchObject([{ outcome: 'kept' }]);
  expect(await bench.contentOf(Bucket)).toEqual({ key: 'new' });
});

test('a node that was paused after the check discards nothing', async () => {
  const Bucket = await bench.bucketWith({ key: 'old' });
  await lose(Bucket, 'key');
  let pausedMs = 0;
  const clock = { nowMs: () => Date.now() + pausedMs, monotonicMs: () => systemClock.monotonicMs() };
  const metadata = planeWith('objects', 'change', () => (pausedMs = 86_400_000));
  expect(await discard({ bucket: Bucket }, partsWith({ metadata, clock }))).toMatchObject([
    { outcome: 'kept' },
  ]);
  expect(await list(Bucket)).toHaveLength(1);
});

test('snapshots lose only the discarded keys, and can still be listed, forked and restored', async () => {
  const Bucket = await bench.bucketWith({ live: 'a', replaced: 'b', sound: 'c' });
  const Snapshot = await bench.snapshot(Bucket);
  await bench.fork({ Bucket: 'early-fork', SourceBucket: Bucket, Snapshot });
  await lose(Bucket, 'live');
  await lose(Bucket, 'replaced');
  await bench.put(Bucket, 'replaced', 'later');
  const later = await bench.snapshot(Bucket);
  expect(await list('early-fork')).toMatchObject([{ key: 'live' }, { key: 'replaced' }]);
  expect(await discard({ bucket: Bucket })).toMatchObject([
    { key: 'live', held_by: 'current', snapshots: [Snapshot, later], outcome: 'discarded' },
    { key: 'replaced', held_by: 'snapshot', snapshots: [Snapshot], outcome: 'discarded' },
  ]);
  expect(await list(Bucket)).toEqual([]);
  expect(await bench.contentOf(`${Bucket}-snap-${Snapshot}-s3alias`)).toEqual({ sound: 'c' });
  expect(await bench.contentOf(`${Bucket}-snap-${later}-s3alias`)).toEqual({ replaced: 'later', sound: 'c' });
  await bench.fork({ Bucket: 'late-fork', SourceBucket: Bucket, Snapshot });
  expect(await bench.contentOf('late-fork')).toEqual({ sound: 'c' });
  await bench.put(Bucket, 'sound', 'changed');
  expect(await bench.restore({ Bucket, Snapshot })).toMatchObject({ restored: ['sound'], errors: {} });
});

test('a fork goes on when a key that it has listed is discarded', async () => {
  const keys = Array.from({ length: 80 }, (_, at) => `key-${String(at).padStart(2, '0')}`);
  const SourceBucket = await bench.bucketWith(Object.fromEntries(keys.map((key) => [key, 'a'])));
  const Snapshot = await bench.snapshot(SourceBucket);
  await lose(SourceBucket, 'key-00');
  bench.beforeCommit = () => discard({ bucket: SourceBucket });
  expect(await bench.fork({ Bucket: 'racing-fork', SourceBucket, Snapshot })).toMatchObject({ Objects: 79 });
});

test.each(['Enabled', 'Suspended'])('no older version becomes current with versioning %s', async (status) => {
  const Bucket = await bench.bucketWith({ key: 'before versioning' });
  await setVersioning(Bucket, 'Enabled');
  const { VersionId } = await bench.put(Bucket, 'key', 'older');
  await setVersioning(Bucket, status);
  await bench.put(Bucket, 'key', 'newest');
  const Snapshot = await bench.snapshot(Bucket);
  const lost = await recordOf(Bucket, 'key');
  await lose(Bucket, 'key');
  expect(await discard({ bucket: Bucket })).toMatchObject([{ held_by: 'current', outcome: 'discarded' }]);
  expect(await bench.base.read(Bucket, 'key')).toBe('NoSuchKey');
  expect(await bench.base.read(Bucket, 'key', {}, { VersionId })).toBe('older');
  expect(await bench.contentOf(`${Bucket}-snap-${Snapshot}-s3alias`)).toEqual({});
  // Another site may send the lost version back, which then becomes current.
  expect(compareVersionIds((await recordOf(Bucket, 'key')).versionId, lost.versionId)).toBeLessThan(0);
});

test('the marker in the place of a lost version is not replicated', async () => {
  const Bucket = await bench.bucketWith({});
  await setVersioning(Bucket, 'Enabled');
  const rule = {
    Status: 'Enabled',
    Destination: { Bucket: 'arn:aws:s3:::elsewhere' },
    ExistingObjectReplication: { Status: 'Enabled' },
  };
  const { record, revision } = await plane.buckets.get(Bucket);
  await plane.buckets.put(
    { ...record, settings: { replication: { Role: '', Rules: [rule] } } },
    { revision },
  );
  for (const text of ['older', 'newest']) await bench.put(Bucket, 'key', text);
  await lose(Bucket, 'key');
  await discard({ bucket: Bucket });
  const marker = await recordOf(Bucket, 'key');
  expect(marker.deleteMarker).toBe(true);
  expect(pendingFor(record, marker, rule, [rule])).toBeUndefined();
});

test('a lost version is discarded under Object Lock, and no longer counts towards the usage', async () => {
  const Bucket = await bench.bucketWith({}, { ObjectLockEnabledForBucket: true });
  const { VersionId } = await bench.put(Bucket, 'key', 'locked');
  await bench.ask('PutObjectLegalHold', { Bucket, Key: 'key', LegalHold: { Status: 'ON' } });
  await lose(Bucket, 'key');
  await bench.put(Bucket, 'key', 'new');
  expect(await discard({ bucket: Bucket })).toMatchObject([
    { held_by: 'version', version_id: VersionId, outcome: 'discarded' },
  ]);
  await plane.usage.catchUp();
  expect(plane.usage.of((await plane.buckets.get(Bucket)).record.id)).toMatchObject({ bytes: 3 });
  expect(await bench.contentOf(Bucket)).toEqual({ key: 'new' });
});

test('a lost part leaves its open upload, and a partly readable object needs the flag', async () => {
  const Bucket = await bench.bucketWith({});
  const upload = { Bucket, Key: 'parts' };
  const { UploadId } = await bench.ask('CreateMultipartUpload', upload);
  const send = async (PartNumber, body) => {
    const { ETag } = await bench.ask('UploadPart', { ...upload, UploadId, PartNumber }, { body });
    return { PartNumber, ETag };
  };
  const Parts = [await send(1, 'x'.repeat(5 * MIB)), await send(2, 'end')];
  removeShards((await bench.base.stores.blobs()).filter(({ size }) => size === 3).at(0));
  expect(await discard({ bucket: Bucket })).toMatchObject([
    { key: 'parts', held_by: 'upload', upload_id: UploadId, part_number: 2, outcome: 'discarded' },
  ]);
  const complete = () =>
    bench.ask('CompleteMultipartUpload', { ...upload, UploadId, MultipartUpload: { Parts } });
  await expect(complete()).rejects.toMatchObject({ code: 'InvalidPart' });
  await send(2, 'end');
  await complete();

  removeShards((await recordOf(Bucket, 'parts')).blobs[1]);
  expect(await discard({ bucket: Bucket })).toMatchObject([
    { partly_readable: true, lost_bytes: 3, outcome: 'kept' },
  ]);
  expect(await bench.base.read(Bucket, 'parts', {}, { Range: 'bytes=0-2' })).toBe('xxx');
  expect(await discard({ bucket: Bucket, partly_readable: true })).toMatchObject([{ outcome: 'discarded' }]);
});

test('many lost objects are listed once each, in pages', async () => {
  const keys = Array.from({ length: 250 }, (_, at) => `key\u0000${String(at).padStart(3, '0')}`);
  const Bucket = await bench.bucketWith({});
  await Promise.all(keys.map((key) => bench.put(Bucket, key, 'a').then(() => lose(Bucket, key))));
  expect((await list(Bucket)).map(({ key }) => key)).toEqual(keys);
  await discard({ all: true });
  expect(await list(undefined)).toEqual([]);
});

test('a discard must state its scope', async () => {
  await expect(discard({})).rejects.toMatchObject({ code: 'InvalidRequest' });
  await expect(discard({ all: true, key: 'key' })).rejects.toMatchObject({ code: 'InvalidRequest' });
  await expect(discard({ bucket: 'unknown' })).rejects.toMatchObject({ code: 'NoSuchBucket' });
});
