// Background work on objects with many parts is linear and yields. The tests count work, not time.

import { rm } from 'node:fs/promises';
import * as zlib from 'node:zlib';
import { afterAll, afterEach, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import { ringWith } from '../../../support/placement.ts';

/** Each large record that is decoded is inflated once. */
let decoded = 0;
const inflateRawSync = (...parameters) => ((decoded += 1), zlib.inflateRawSync(...parameters));
jest.unstable_mockModule('node:zlib', () => ({ ...zlib, inflateRawSync }));

const { composeWriteId } = await import('../../../../src/base/core/ids.ts');
const { shardKeyText } = await import('../../../../src/base/core/shard-key.ts');
const { Orphans } = await import('../../../../src/objects/maintenance/orphans.ts');
const { RepairQueue } = await import('../../../../src/objects/maintenance/repair-queue.ts');
const { withSurvey } = await import('../../../support/survey.ts');
const { RepairSweep } = await import('../../../../src/objects/maintenance/repair-sweep.ts');
const { ShardRepairer } = await import('../../../../src/objects/maintenance/shard-repairer.ts');
const { encodeObject } = await import('../../../../src/metadata/records/record-codec.ts');
const { objectSubject } = await import('../../../../src/metadata/subjects.ts');
const { RowGroups } = await import('../../../../src/metadata/rows/row-groups.ts');
const { RowChanges } = await import('../../../../src/metadata/rows/row-changes.ts');
const { scanVersions } = await import('../../../../src/metadata/view/version-listing.ts');
const { View } = await import('../../../../src/metadata/view/view.ts');
const { nextTurn, systemClock } = await import('../../../../src/base/platform/clock.ts');
const { silentLogger } = await import('../../../../src/base/platform/log.ts');
const { maintenanceContext, storeShard } = await import('../../../support/maintenance-bench.ts');
const { MetadataPlanes } = await import('../../../support/metadata-planes.ts');
const { someBlob, someObject } = await import('../../../support/sample-records.ts');
const { startNats } = await import('../../../support/nats-server.ts');
const { ObjectBench } = await import('../../../support/object-bench.ts');
const { openStore, temporaryDirectory } = await import('../../../support/segment-stores.ts');

/** More than any cache of records holds, each with enough parts to be packed. */
const UPLOADS = 6;
const PARTS = 201;
const stopping = new AbortController().signal;
const planes = new MetadataPlanes();
let [nats, plane, store, directory, view] = [];

beforeAll(async () => {
  nats = await startNats();
  ({ plane } = await planes.open(nats.urls, 1));
  directory = await temporaryDirectory();
  store = await openStore(directory);
  await Promise.all(uploads.flat().map(({ write }) => storeShard(store, write)));
});
afterAll(async () => {
  await store.close();
  await planes.closeAll();
  await nats.stop();
  await rm(directory, { recursive: true });
});
beforeEach(async () => {
  view = await View.open({ directory: await planes.directory(), clock: systemClock, logger: silentLogger });
});
afterEach(async () => {
  jest.restoreAllMocks();
  await view.close();
});

/** The parts of all uploads alternate in the order of writes. */
const partsOf = (upload, parts = PARTS) =>
  Array.from({ length: parts }, (_, part) =>
    someBlob({ write: composeWriteId(1_700_000_000_000 + part, 1, Buffer.alloc(8, upload)) }),
  );
const uploads = Array.from({ length: UPLOADS }, (_, upload) => partsOf(upload));
const RECORDS = 2 * UPLOADS;

/** Commits each upload and a copy of it, and returns a function that says what was done since. */
async function commitUploads(layout) {
  for (const [upload, parts] of uploads.entries()) {
    const record = someObject({ blobs: parts.map((blob) => ({ ...blob, ...layout })) });
    for (const key of [`${upload}`, `${upload} copy`])
      await plane.objects.put({ bucketId: 'b', key }, record, 'any');
  }
  await plane.blobs.catchUp();
  const puts = [];
  const endWatch = plane.blobs.changes.watch({ onChange: (subject) => puts.push(subject) });
  decoded = 0;
  return async () => {
    await plane.blobs.catchUp();
    endWatch();
    const work = { decoded, commits: puts.length };
    const blobs = [...plane.blobs.pages()].flat().flatMap((names) => names.blobs);
    return {
      ...work,
      layouts: [...new Set(blobs.map(({ nodes, missing = [] }) => `${nodes} lacks ${missing}`))],
    };
  };
}

async function contextOf(self, nodes) {
  // The batch of repairs is recorded at its end, however slow the machine is.
  const clock = {
    nowMs: Date.now,
    monotonicMs: () => 0,
    sleep: (_ms, signal) => systemClock.sleep(1, signal),
  };
  const ring = Object.assign(ringWith(nodes), { order: () => nodes });
  return { ...(await maintenanceContext({ directory, plane, store, clock })), self, ring };
}

async function sweep(context) {
  const repair = new RepairSweep(withSurvey(context), new ShardRepairer(context, stopping), {
    stopping,
    workers: 4,
  });
  await repair.pass();
  return repair.report;
}

test('a sweep decodes each large record once, and counts shared blobs once', async () => {
  const work = await commitUploads({});
  expect(await sweep(await contextOf(1, [1, 2, 3]))).toMatchObject({ blobs: UPLOADS * PARTS, lost: 0 });
  expect((await work()).decoded).toBeLessThanOrEqual(UPLOADS);
});

test.each([
  { task: 'repair', layout: { missing: [0] }, self: 1 },
  { task: 'rebalancing', layout: {}, self: 4 },
])('$task rewrites each large record once', async ({ layout, self }) => {
  const work = await commitUploads(layout);
  expect(await sweep(await contextOf(self, [self, 2, 3]))).toMatchObject({ failed: 0, missing: 0 });
  const done = await work();
  expect(done).toMatchObject({ commits: RECORDS, layouts: [`${self},2,3 lacks `] });
  expect(done.decoded).toBeLessThan(5 * RECORDS);
});

test('the journal entries of a large record are resolved with one commit', async () => {
  const work = await commitUploads({ missing: [0] });
  const context = await contextOf(1, [1, 2, 3]);
  const blobs = uploads.flat().sort((one, other) => (one.write < other.write ? -1 : 1));
  const ending = new AbortController();
  let open = blobs.length;
  const done = () => (open -= 1) === 0 && ending.abort();
  const debts = blobs.map((blob) => ({
    entry: { blob: { ...blob, missing: [0] } },
    done,
    alive: () => undefined,
  }));
  jest
    .spyOn(plane, 'nextRepair')
    .mockImplementation(async () => debts.shift() ?? new Promise(() => undefined));
  await new RepairQueue(context, new ShardRepairer(context, stopping), ending.signal).run(4);
  const result = await work();
  expect(result).toMatchObject({ commits: RECORDS, layouts: ['1,2,3 lacks '] });
  expect(result.decoded).toBeLessThan(5 * RECORDS);
});

test('the orphan collector takes the moved shards of large records, except those that one copy still places here', async () => {
  const work = await commitUploads({});
  const moved = (blobs) =>
    someObject({ blobs: blobs.map((blob, at) => (at % 10 === 0 ? { ...blob, nodes: [4, 2, 3] } : blob)) });
  for (const key of ['0', '0 copy', '1'])
    await plane.objects.put({ bucketId: 'b', key }, moved(uploads[Number.parseInt(key)]), 'any');
  await new Orphans(await contextOf(1, [1, 2, 3]), { graceMs: 0, stopping }).pass();
  expect((await work()).decoded).toBeLessThan(3 * RECORDS);
  const kept = new Set((await store.keys(undefined, 1_000)).map(({ writeId }) => writeId));
  const gone = uploads.flatMap((parts) => parts.slice(0, 150)).filter(({ write }) => !kept.has(write));
  expect(gone).toEqual(uploads[0].slice(0, 150).filter((_blob, at) => at % 10 === 0));
});

/** Node 4 has copied a shard, and has not recorded the move. `held` are its shards. */
async function stageMove() {
  const bench = new ObjectBench();
  await bench.put('moved', 'some bytes');
  const record = bench.record('moved');
  const address = { bucketId: 'b', key: 'moved' };
  await plane.objects.put(address, record, 'any');
  await plane.blobs.catchUp();
  const held = new Map();
  bench.shards.stored.set(4, held);
  const context = {
    ...(await contextOf(4, [1, 2, 3, 4])),
    objects: bench.context,
    store: { stat: async (key) => held.get(shardKeyText(key)) },
  };
  const repairer = new ShardRepairer(context, stopping);
  const [{ write, nodes }] = record.blobs;
  const staged = await repairer.stage({ write, index: 0, move: { index: 0, from: nodes[0], to: 4 } });
  const finish = async () => ({
    failures: (await repairer.record([staged])).size,
    isRecorded: (await plane.objects.get(address)).record.blobs[0].nodes.includes(4),
  });
  return { held, members: context.ring.members, faults: bench.shards.faults, finish };
}

test('a staged move is not recorded after the node was removed', async () => {
  const { members, finish } = await stageMove();
  members.delete(4);
  expect(await finish()).toEqual({ failures: 1, isRecorded: false });
});

test('a move is not recorded if the node is drained just before the commit', async () => {
  const { members, finish } = await stageMove();
  const revise = plane.blobs.revise.bind(plane.blobs);
  jest.spyOn(plane.blobs, 'revise').mockImplementation((...parameters) => {
    members.set(4, { state: 'draining' });
    return revise(...parameters);
  });
  expect(await finish()).toEqual({ failures: 1, isRecorded: false });
});

test('a staged move is not recorded if its copy is gone and cannot be made again', async () => {
  const { held, faults, finish } = await stageMove();
  held.clear();
  faults.set(4, { full: true });
  expect(await finish()).toEqual({ failures: 1, isRecorded: false });
});

test('a collected copy is made again if recording fails after some commits', async () => {
  const { held, finish } = await stageMove();
  const revise = plane.blobs.revise.bind(plane.blobs);
  jest.spyOn(plane.blobs, 'revise').mockImplementation(async (...parameters) => {
    await revise(...parameters);
    held.clear();
    throw new Error('the next record cannot be committed');
  });
  expect([await finish(), held.size]).toEqual([{ failures: 1, isRecorded: true }, 1]);
});

/** Applies records by key; `undefined` deletes one. */
function apply(records) {
  const messages = Object.entries(records).map(([key, blobs], at) => ({
    subject: objectSubject('b', key),
    payload: blobs === undefined ? Buffer.alloc(0) : encodeObject(someObject({ blobs })),
    sequence: view.position.applied + at + 1,
  }));
  const { sequence } = messages.at(-1);
  return view.apply({ messages, applied: sequence, safe: sequence });
}

/** Time passes only by calls of `method`. Returns a function that tells how many there were. */
function timeByCalls(prototype, method, callMs) {
  let calls = 0;
  const original = prototype[method];
  jest.spyOn(prototype, method).mockImplementation(function (...parameters) {
    calls += 1;
    return original.apply(this, parameters);
  });
  jest.spyOn(systemClock, 'monotonicMs').mockImplementation(() => calls * callMs);
  return () => calls;
}

test('the view applies large records in short steps and bounded transactions', async () => {
  const rows = timeByCalls(RowChanges.prototype, 'set', 0.05);
  const positions = new Set();
  let [isDone, longest] = [false, 0];
  const applying = apply({ a: partsOf(1, 4_100), b: partsOf(2) }).finally(() => (isDone = true));
  for (let before = 0; !isDone; await nextTurn()) {
    longest = Math.max(longest, rows() - before);
    before = rows();
    positions.add(view.position.safe);
  }
  await applying;
  expect(longest).toBeLessThan(300);
  expect([positions.has(1), view.position.safe, view.blobs.count]).toEqual([true, 2, 4_100 + PARTS]);
});

test('a walk misses no blob of a record that is renamed or replaced under it', async () => {
  await apply({ a: uploads[0], z: uploads[1].slice(100) });
  const seen = new Set();
  for (const page of view.blobs.pages()) {
    if (seen.size === 0) await apply({ a: uploads[1].slice(100), z: undefined });
    for (const { write } of page) seen.add(write);
  }
  expect(uploads[1].slice(100).filter(({ write }) => !seen.has(write))).toEqual([]);
});

test('a shard that is placed here during a long lookup is not called unused', async () => {
  const [blob] = uploads[0];
  const keys = Array.from({ length: 8 }, (_, at) => `copy ${at}`);
  await apply(Object.fromEntries(keys.map((key) => [key, [{ ...blob, nodes: [4, 2, 3] }]])));
  const shards = [{ writeId: blob.write, index: 0 }];
  expect(await view.blobs.usesOf(shards, 1)).toEqual(['unused']);
  timeByCalls(RowGroups.prototype, 'getBinary', 2);
  // The lookup has read the list of holders when it first pauses, and continues after the new record was written.
  const pause = jest
    .spyOn(globalThis, 'setImmediate')
    .mockImplementationOnce((resume) => void apply({ back: [blob] }).then(resume));
  expect([await view.blobs.usesOf(shards, 1), pause.mock.calls.length > 0]).toEqual([['used'], true]);
});

test('a record is read once for many lookups while it is being changed, and again afterwards', async () => {
  const [parts] = uploads;
  await apply({ a: parts });
  const nodesOf = async ({ write }) => (await view.blobs.find(write, () => true)).nodes;
  const reads = jest.spyOn(view.tables.objects, 'getBinary');
  const announced = new Promise((onChange) => view.changes.watch({ onChange }));
  const applying = apply({ a: parts.map((blob) => ({ ...blob, nodes: [4, 2, 3] })) });
  await announced;
  for (const blob of parts) await nodesOf(blob);
  expect(reads.mock.calls.length).toBeLessThanOrEqual(2);
  await applying;
  expect(await nodesOf(parts[0])).toEqual([4, 2, 3]);
});

test('a page of versions for lifecycle rules ends by its bytes', async () => {
  await apply(Object.fromEntries(uploads.map((parts, at) => [at, parts])));
  const query = { bucketId: 'b', prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 500 };
  expect(scanVersions(view.tables, { ...query, bytesMax: 1 })).toMatchObject({
    entries: [{}],
    truncated: true,
  });
});

test('a routine scrub does not verify the view again soon after a start, and a requested one does', async () => {
  const check = jest.spyOn(View.prototype, 'check');
  await plane.scrubView({ isRoutine: true });
  expect(check).toHaveBeenCalledTimes(0);
  await plane.scrubView();
  expect(check).toHaveBeenCalledTimes(1);
});
