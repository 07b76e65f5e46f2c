// Shards that no record names go, and nothing else does: over a real metadata stream and a real store.

import { rm } from 'node:fs/promises';
import { afterAll, beforeAll, beforeEach, afterEach, expect, test } from '@jest/globals';
import type { MaintenanceContext } from '../../../../src/objects/maintenance/maintenance-context.ts';
import { adoptStreamIfEmpty, Orphans } from '../../../../src/objects/maintenance/orphans.ts';
import type { MetadataPlane } from '../../../../src/metadata/metadata-store.ts';
import { composeWriteId, nodeId } from '../../../../src/base/core/ids.ts';
import { shardKeyText } from '../../../../src/base/core/shard-key.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import type { ShardStore } from '../../../../src/storage/segments/shard-store.ts';
import { maintenanceContext, oldWrite, storeShard } from '../../../support/maintenance-bench.ts';
import { MetadataPlanes, type TestPlane } from '../../../support/metadata-planes.ts';
import { someBlob, someObject } from '../../../support/sample-records.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
import { holdGate, openGate } from '../../../support/open-gate.ts';
import { openStore, temporaryDirectory } from '../../../support/segment-stores.ts';
import { NEXT_STREAM } from '../../../../src/objects/maintenance/maintenance-state.ts';
import { TestClock } from '../../../support/test-clock.ts';

const GRACE_MS = 60;
const planes = new MetadataPlanes();
const stopping = new AbortController().signal;
let nats: TestNats;
let opened: TestPlane;
let plane: MetadataPlane;
let store: ShardStore;
let directory: string;
let context: MaintenanceContext;

beforeAll(async () => {
  nats = await startNats();
  opened = await planes.open(nats.urls, 1);
  ({ plane } = opened);
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});
beforeEach(async () => {
  directory = await temporaryDirectory();
  store = await openStore(directory);
  context = await maintenanceContext({ directory, plane, store });
});
afterEach(async () => {
  await store.close();
  await rm(directory, { recursive: true });
});

const at = (key: string) => ({ bucketId: 'orphans', key });

async function storeEmpty(writeId, embedded = {}) {
  const key = { writeId, index: 0 };
  const writer = await store.append({ key, objectHash: Buffer.alloc(32), lengthBytes: 0 });
  await writer.commit(Buffer.from(JSON.stringify(embedded)));
}

/** A second look before the grace is over, then a third one after it. */
async function looks(orphans: Orphans): Promise<void> {
  await orphans.pass();
  await systemClock.sleep(GRACE_MS + 20);
  await orphans.pass();
}

test('an unreferenced shard is collected after its grace period, not before', async () => {
  const key = await storeShard(store, oldWrite());
  const clock = new TestClock({ startMs: Date.now(), hasRealTimers: true });
  const orphans = new Orphans({ ...context, clock }, { graceMs: GRACE_MS, stopping });
  await orphans.pass();
  clock.skip(GRACE_MS - 1);
  await orphans.pass();
  expect(await store.stat(key)).toBeDefined();
  expect(orphans.report).toMatchObject({ suspects: 1, collected: 0, held: '' });
  clock.skip(1);
  await orphans.pass();
  expect(await store.stat(key)).toBeUndefined();
  expect(orphans.report).toMatchObject({ suspects: 0, collected: 1 });
});

test('a suspected orphan is kept if its record arrives in the meantime', async () => {
  const blob = someBlob({ write: oldWrite() });
  const key = await storeShard(store, blob.write);
  const clock = new TestClock({ startMs: Date.now(), hasRealTimers: true });
  const orphans = new Orphans({ ...context, clock }, { graceMs: GRACE_MS, stopping });
  await orphans.pass();
  expect(orphans.report).toMatchObject({ suspects: 1, collected: 0 });
  await plane.objects.put(at('late'), someObject({ blobs: [blob] }), 'any');
  clock.skip(GRACE_MS);
  await orphans.pass();
  expect(await store.stat(key)).toBeDefined();
  expect(orphans.report.suspects).toBe(0);
});

test('a writer that was frozen until its shards were collected replaces nothing, and can write again', async () => {
  const before = someObject({ blobs: [someBlob({ write: oldWrite() })] });
  await plane.objects.put(at('frozen'), before, 'any');
  const blob = someBlob({ write: oldWrite() });
  const watch = plane.objects.watchWrite(blob.write);
  await storeShard(store, blob.write);
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await orphans.pass();
  await looks(orphans);
  expect(orphans.report.collected).toBe(1);
  const intact = { expected: 'any', condition: () => !watch.isMarkedOrphan() };
  const late = plane.objects.put(at('frozen'), someObject({ blobs: [blob] }), intact);
  expect(await late).toEqual({ kind: 'conflict' });
  expect((await plane.objects.get(at('frozen')))?.record).toEqual(before);
  const again = someBlob({ write: oldWrite() });
  const record = someObject({ blobs: [again] });
  expect(await plane.objects.put(at('frozen'), record, 'any')).toMatchObject({ kind: 'committed' });
});

test('shards that await reclaiming or are referenced are kept, and shards that moved away are deleted', async () => {
  const [kept, replaced, moved] = [0, 1, 2].map(() => someBlob({ write: oldWrite() }));
  await plane.objects.put(at('kept'), someObject({ blobs: [kept!] }), 'any');
  await plane.objects.put(at('replaced'), someObject({ blobs: [replaced!] }), 'any');
  await plane.objects.put(at('replaced'), someObject({ blobs: [] }), 'any');
  const elsewhere = { ...moved!, nodes: [nodeId(4), nodeId(2), nodeId(3)] };
  await plane.objects.put(at('moved'), someObject({ blobs: [elsewhere] }), 'any');
  for (const { write } of [kept!, replaced!, moved!]) await storeShard(store, write);
  await looks(new Orphans(context, { graceMs: GRACE_MS, stopping }));
  const left = (await store.keys(undefined, 10)).map(({ writeId }) => writeId);
  expect(left.sort()).toEqual([kept!.write, replaced!.write].sort());
});

test('a write that has just begun is not examined', async () => {
  await storeShard(store, someBlob({ write: oldWrite() }).write);
  const orphans = new Orphans(context, { graceMs: 24 * 3_600_000, stopping });
  await orphans.pass();
  expect(orphans.report).toMatchObject({ shards: 1, suspects: 0 });
});

test('an orphan that a wrong clock has dated in the future is collected', async () => {
  await storeShard(store, composeWriteId(Date.now() + 400 * 86_400_000, nodeId(1), Buffer.alloc(8)));
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await looks(orphans);
  expect(orphans.report.collected).toBe(1);
});

test.each([
  ['after', 1],
  ['before', 0],
])(
  'of an orphan that is dated before the stream and came %s the start, %i are collected',
  async (when, count) => {
    await context.state.update({ stream: '' });
    if (when === 'before') await storeShard(store, oldWrite());
    await adoptStreamIfEmpty(context);
    if (when === 'after') await storeShard(store, oldWrite());
    const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
    await looks(orphans);
    expect(orphans.report.collected).toBe(count);
  },
);

test('nothing is collected while the gate is closed', async () => {
  const open = holdGate(context.gate);
  await storeShard(store, oldWrite());
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: expect.stringContaining('outdated'), collected: 0 });
  open();
  await orphans.pass();
  expect(orphans.report).toMatchObject({ held: '', collected: 1 });
});

test('with a different stream, nothing is collected until the operator confirms', async () => {
  await context.state.update({ stream: '2020-01-01T00:00:00Z' });
  const key = await storeShard(store, oldWrite());
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await looks(orphans);
  expect(orphans.report.held).toMatch(/shards were written under the one of 2020/);
  expect(await store.stat(key)).toBeDefined();
  orphans.accept();
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: '', collected: 1 });
});

test('without a state file, unreferenced shards older than the stream wait for the operator', async () => {
  await context.state.update({ stream: '' });
  const key = await storeShard(store, oldWrite());
  // The first pass comes while the shard is still within the grace period.
  await new Orphans({ ...context, gate: openGate() }, { graceMs: 24 * 3_600_000, stopping }).pass();
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await looks(orphans);
  expect(await store.stat(key)).toBeDefined();
  expect(orphans.report.held).toMatch(/older than the metadata stream/);
  orphans.accept();
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: '', collected: 1 });
});

test('without a state file, a stream that references all older shards is adopted', async () => {
  await context.state.update({ stream: '' });
  const blob = someBlob({ write: oldWrite() });
  await plane.objects.put(at('restored'), someObject({ blobs: [blob] }), 'any');
  await storeShard(store, blob.write);
  await new Orphans(context, { graceMs: GRACE_MS, stopping }).pass();
  expect(context.state.notes.stream).toBe(plane.blobs.stream);
});

test('the shards of a disk that was away during the first scan wait for the operator', async () => {
  await context.state.update({ stream: '' });
  let isMounted = false;
  const heldDisks = { reason: () => '', accept: () => undefined, areAllReadable: () => isMounted };
  const orphans = new Orphans({ ...context, heldDisks }, { graceMs: GRACE_MS, stopping });
  await orphans.pass();
  isMounted = true;
  await storeShard(store, oldWrite());
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: expect.stringContaining('older than'), collected: 0 });
});

test('the shards of a disk that is added later wait for the operator, however few they are', async () => {
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  orphans.accept();
  await orphans.whileAddingShards(async () => {
    // A pass that comes before the disk is visible must not confirm the stream again.
    await orphans.pass();
    await storeShard(store, oldWrite());
  });
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: expect.stringContaining('older than'), collected: 0 });
  orphans.accept();
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: '', collected: 1 });
});

test('a stream that the records were carried over to is adopted without the operator', async () => {
  await context.state.update({ stream: NEXT_STREAM });
  await storeShard(store, oldWrite());
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: '', collected: 1 });
});

test('an implausibly large number of orphans is held and reported', async () => {
  await Promise.all(Array.from({ length: 1001 }, oldWrite).map((write) => storeEmpty(write)));
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await looks(orphans);
  expect(orphans.report.held).toMatch(/1001 of 1001 shards/);
  expect(context.gate.holds).toMatchObject([{ cause: 'orphans', steps: ['orphans'] }]);
  expect((await store.status()).shards).toBe(1001);
});

test('many orphans are collected once the other nodes have deleted their shards of the same writes', async () => {
  const writes = Array.from({ length: 1100 }, oldWrite);
  await Promise.all(writes.map((write) => storeEmpty(write)));
  const { shards } = context.objects;
  const members = new Map([1, 2, 3].map((id) => [id, {}]));
  const orphans = new Orphans(
    { ...context, ring: { ...context.ring, members } },
    { graceMs: GRACE_MS, stopping },
  );
  for (const writeId of writes)
    shards.stored.get(3).set(shardKeyText({ writeId, index: 2 }), Buffer.alloc(0));
  await looks(orphans);
  expect(orphans.report).toMatchObject({
    held: expect.stringContaining('is this the right metadata?'),
    collected: 0,
  });
  shards.fault(3, { refuses: true });
  await looks(orphans);
  expect(orphans.report).toMatchObject({
    held: expect.stringContaining('not every node says'),
    collected: 0,
  });
  shards.faults.clear();
  shards.stored.get(3).clear();
  // Its shards may be on the disk that it cannot read.
  shards.fault(3, { lacksDisk: true });
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: expect.stringContaining('cannot read a disk'), collected: 0 });
  shards.faults.clear();
  await looks(orphans);
  expect(orphans.report).toMatchObject({ held: '', collected: 1100 });
});

test('shards without parity are held although no other node has any, also after the parity was raised', async () => {
  const blobs = Array.from({ length: 1001 }, () =>
    someBlob({ write: oldWrite(), k: 1, m: 0, nodes: [nodeId(1)] }),
  );
  await Promise.all(
    blobs.map((blob) =>
      storeEmpty(blob.write, { bucket: 'b', key: 'k', record: someObject({ blobs: [blob] }) }),
    ),
  );
  const members = new Map([1, 2, 3].map((id) => [id, {}]));
  const orphans = new Orphans(
    { ...context, ring: { ...context.ring, members } },
    { graceMs: GRACE_MS, stopping },
  );
  await looks(orphans);
  expect(orphans.report).toMatchObject({
    held: expect.stringContaining('the right metadata?'),
    collected: 0,
  });
});

// The last one: the record stays unreadable.
test('while a record cannot be read nothing is collected', async () => {
  const key = await storeShard(store, oldWrite());
  await opened.bus.control.nats.request('$KV.s3.o.orphans.broken', 'not a record', { timeout: 20_000 });
  await plane.blobs.catchUp();
  const orphans = new Orphans(context, { graceMs: GRACE_MS, stopping });
  await looks(orphans);
  expect(orphans.report.held).toMatch(/cannot be read/);
  expect(await store.stat(key)).toBeDefined();
});
