// Where the blobs of a storage class are written and moved, and what a full class does.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { describe, expect, test } from '@jest/globals';
import { bodyOf } from '../../../src/base/core/body.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { composeWriteId } from '../../../src/base/core/ids.ts';
import { nextTurn } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { runInSlices } from '../../../src/base/platform/steps.ts';
import { WriteRoom } from '../../../src/storage/placement/write-room.ts';
import { DrainCheck } from '../../../src/cluster/drain-check.ts';
import { withDraining } from '../../../src/cluster/layout/ring-edits.ts';
import { withKinds } from '../../../src/cluster/layout/ring-kinds.ts';
import { packBlobs, unpackBlobs } from '../../../src/metadata/records/blob-pack.ts';
import { decodeObject, decodeRing } from '../../../src/metadata/records/record-codec.ts';
import { packRecord, unpackRecord } from '../../../src/metadata/rows/packed-record.ts';
import { withoutRemovedNodes } from '../../../src/objects/commit/removed-nodes.ts';
import { copyShard, rebuildShard } from '../../../src/objects/repair/rebuild-shard.ts';
import { movesOf } from '../../../src/storage/placement/shard-moves.ts';
import { decodeEmbeddedRecord } from '../../../src/objects/write/embedded-record.ts';
import { PoolSpace } from '../../../src/storage/placement/pool-space.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { StatusCache } from '../../../src/cluster/health/status-cache.ts';
import { Pool } from '../../../src/storage/placement/pool.ts';
import { clockWithoutTimeouts } from '../../support/test-clock.ts';

const HASHES = Array.from({ length: 100 }, (_, n) => createHash('sha256').update(`${n}`).digest());
const GB = 1e9;
const erasure = { dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true };
const FAST = { name: 'STANDARD_IA', diskKind: 'ssd', code: { k: 1, m: 1 } };
const SLOW = { name: 'STANDARD', diskKind: 'hdd' };

/** Each argument has the gigabytes of a node's disk of each kind. */
const published = (...sizes: object[]) =>
  sizes.map((kinds, at) => ({
    id: at + 1,
    diskKinds: Object.fromEntries(
      Object.entries(kinds).map(([kind, size]) => [kind, { disks: 1, capacityBytes: size * GB }]),
    ),
  }));

function ringOf(...sizes: object[]) {
  const nodes = sizes.map((_, at) => ({ id: at + 1, weight: 1, state: 'active', since: 1 }));
  return withKinds({ v: 1, epoch: 1, nodes, unitBytes: GB, changed: '' }, published(...sizes));
}

const membersOfKind = (record, diskKind) => [...new Pool(record).poolOf({ diskKind }).members.values()];
const changed = (ring, ...sizes: object[]) => ({ ...withKinds(ring, published(...sizes)), epoch: 2 });

function blobOf(hash: Buffer, diskKind?: string) {
  const write = composeWriteId(1, 1, hash);
  return {
    write,
    size: 1e6,
    k: 1,
    m: 1,
    cell: 65_536,
    epoch: 1,
    nodes: [1, 2],
    ...(diskKind && { diskKind }),
  };
}

describe('records', () => {
  test('a pack distinguishes blobs that differ only in their kind', async () => {
    const blobs = ['ssd', 'hdd', undefined, 'ssd'].map((kind, at) => blobOf(HASHES[at], kind));
    expect(unpackBlobs(await runInSlices(packBlobs({ blobs }))).blobs).toEqual(blobs);
  });

  test('the golden records are read, also after the view has packed them', () => {
    const read = (name: string) =>
      unpackRecord(packRecord(readFileSync(`test/golden/storage-classes/${name}.json`)));
    const kindsIn = (name: string) => decodeObject(read(name)).blobs.map(({ diskKind }) => diskKind);
    expect(kindsIn('object-v1')).toEqual(['hdd']);
    expect(kindsIn('packed-v1')).toEqual(['hdd', 'ssd', undefined]);
    expect(membersOfKind(decodeRing(read('ring-v1')), 'ssd')).toMatchObject([
      { disks: 2, weight: 1, grown: { epoch: 3, from: 0.5 } },
    ]);
    const damaged = Buffer.from(String(read('object-v1')).replace('hdd', 'hde'));
    expect(() => decodeObject(damaged)).toThrow(/diskKind/);
  });
});

describe('the ring of a kind', () => {
  const both = { ssd: 1, hdd: 10 };
  const pairs = (ring, kind?: string) => [
    ...new Set(
      HASHES.flatMap((hash) => movesOf(blobOf(hash, kind), new Pool(ring))).map(
        ({ from, to }) => `${from} to ${to}`,
      ),
    ),
  ];

  test('has the nodes with such disks, weighted by them unless the operator chose a weight', () => {
    const ring = ringOf(both, { ssd: 2 }, { hdd: 90 }, { ssd: 4, hdd: 10 });
    const weights = (record) => membersOfKind(record, 'ssd').map(({ id, weight }) => [id, weight]);
    expect(Object.fromEntries(weights(ring))).toEqual({ 1: 0.5, 2: 1, 4: 2 });
    const nodes = ring.nodes.map((node) => ({ ...node, weight: 3, fixedWeight: node.id === 1 }));
    expect(Object.fromEntries(weights({ ...ring, nodes }))).toEqual({ 1: 3, 2: 1, 4: 2 });
  });

  test('moves the shards of a lost last SSD only to a node with an SSD', () => {
    const before = ringOf(both, both, { hdd: 10 }, both);
    const ring = changed(before, { hdd: 10 }, both, { hdd: 10 }, both);
    expect(pairs(ring, 'ssd')).toEqual(['1 to 4']);
    expect([...pairs(ring, 'hdd'), ...pairs(ring)]).toEqual([]);
    expect(pairs(changed(before, { hdd: 10 }, both, { hdd: 10 }, { hdd: 10 }), 'ssd')).toEqual([]);
    expect(pairs(changed(before, {}, {}, {}, {}), 'ssd')).toEqual([]);
  });

  test('gives a first or a larger SSD its share, and moves nothing when it is first recorded', () => {
    const targets = (ring, kind) => [...new Set(pairs(ring, kind).map((pair) => pair.at(-1)))];
    for (const third of [{ hdd: 10 }, both]) {
      const ring = changed(ringOf(both, both, third), both, both, { ssd: 2, hdd: 10 });
      expect([targets(ring, 'ssd'), targets(ring, 'hdd')]).toEqual([['3'], []]);
    }
    expect(pairs({ ...ringOf(both, both, both), epoch: 2 }, 'ssd')).toEqual([]);
  });

  test('gives an SSD that was away briefly no further shards, and its share after a long absence', () => {
    const away = { ...changed(ringOf(both, both, both), both, both, { hdd: 10 }), changed: '1970-01-01' };
    const back = (nowMs) => ({ ...withKinds(away, published(both, both, both), nowMs), epoch: 3 });
    expect(membersOfKind(away, 'ssd').map(({ id }) => id)).toEqual([1, 2]);
    expect(pairs(back(60_000), 'ssd')).toEqual([]);
    // In the second case, the clock was ahead when the ring changed.
    for (const nowMs of [3_600_000, -3_600_000])
      expect(pairs(back(nowMs), 'ssd').sort()).toEqual(['1 to 3', '2 to 3']);
  });

  test('leaves its shards to a node that has not reported its disks since a rebuild', () => {
    const nodes = [1, 2, 3].map((id) => ({ id, weight: 1, state: 'active', since: 1 }));
    const [, ...others] = published({}, both, both);
    const ring = withKinds({ v: 1, epoch: 1, nodes, changed: '' }, others);
    expect(pairs(ring, 'ssd')).toEqual([]);
    expect(pairs(withKinds(ring, [{ id: 1, capacityBytes: GB }]), 'ssd')).toEqual(['1 to 3']);
    const [first, ...rest] = ring.nodes;
    expect(pairs({ ...ring, nodes: [{ ...first, state: 'draining' }, ...rest] }, 'ssd')).toEqual(['1 to 3']);
  });

  test('keeps a node that a class needs from being drained', () => {
    const ring = ringOf(both, both, { hdd: 10 }, { hdd: 10 });
    const drain = (id, storageClasses) => withDraining(ring, { id, force: false, erasure, storageClasses });
    expect(() => drain(1, [FAST])).toThrow(/left for the storage class STANDARD_IA \(ssd\).*class set/);
    expect(drain(3, [FAST]).nodes[2].state).toBe('draining');
    const check = new DrainCheck(1, drain(1, []));
    check.add(blobOf(HASHES[0], 'ssd'));
    expect(check.obstacle).toMatch(/needs 2 nodes or disks of the kind ssd/);
  });

  test.each([
    ['a class names', { storage_classes: [{ disk_kind: 'ssd', room_bytes: 0 }] }],
    ['no class names any more', { disks: [diskOf('ssd', 0.05), diskOf('hdd', 0.95)] }],
  ])('refuses a drain without room on a kind that %s', async (_name, report) => {
    const departure = { id: 1, force: true, erasure: { ...erasure, dataShards: 1 } };
    const check = new DrainCheck(1, withDraining(ringOf(both, both, both), departure));
    check.add(blobOf(HASHES[0], 'ssd'));
    const ask = async () => ({ free_bytes: GB, capacity_bytes: 2 * GB, ...report });
    await expect(
      check.requireFeasible(new StatusCache(ask, clockWithoutTimeouts()), { full: 0.05 }),
    ).rejects.toThrow(/Add a disk of the kind ssd/);
  });
});

function diskOf(kind: string, free: number) {
  return { state: 'active', kind, capacity_bytes: GB, free_bytes: free * GB };
}

/** Three nodes with a hard disk each. By default the first two also have an SSD. */
function classBench(storageClasses: object[], ssds = [{ ssd: 1 }, { ssd: 1 }, {}]) {
  const bench = new ObjectBench();
  const ring = new Pool(ringOf(...ssds.map((ssd) => ({ ...ssd, hdd: 1 }))));
  const state = { nowMs: 0, free: { ssd: 1, hdd: 1 }, refused: [], failed: [], sent: [], overflows: [] };
  const ask = async () => ({ disks: Object.entries(state.free).map(([kind, free]) => diskOf(kind, free)) });
  const clock = { monotonicMs: () => state.nowMs };
  const room = new WriteRoom({
    ring,
    config: { watermark: { full: 0.05, nearFull: 0.15 } },
    statuses: new StatusCache(ask, clock),
    clock,
    logger: silentLogger,
  });
  const overflows = { report: (...report) => state.overflows.push(report) };
  Object.assign(bench.context, {
    rules: { erasure, storageClasses },
    ring,
    room,
    overflows,
  });
  const store = bench.shards.put.bind(bench.shards);
  bench.shards.put = async (node, request) => {
    if (state.failed.includes(request.diskKind)) throw new PredastoreError('store-failed', 'no such disk');
    bench.shards.fault(node, { full: state.refused.includes(request.diskKind) });
    state.sent.push(`${request.diskKind} of ${node}`);
    return store(node, request);
  };
  const put = (storageClass?: string, bytes = 300_000, bucket = bench.bucket) => {
    const request = {
      bucket,
      key: 'key',
      conditions: {},
      headers: {},
      meta: {},
      requestId: bench.requestId(),
    };
    const properties = storageClass && { storageClass };
    return bench.objects.put({ ...request, properties }, bodyOf(Buffer.alloc(bytes, 1)), bench.signal);
  };
  return { bench, state, put, sent: () => state.sent.splice(0).sort() };
}

describe.each([1_000, 300_000])('a write of %i bytes', (bytes) => {
  test('has the code and the disks of its class, also in the embedded record', async () => {
    const { bench, put, sent } = classBench([FAST]);
    const { blobs } = (await put('STANDARD_IA', bytes)).record;
    expect(blobs).toMatchObject([{ k: 1, m: 1, diskKind: 'ssd' }]);
    expect(sent()).toEqual(['ssd of 1', 'ssd of 2']);
    const { record } = await bench.shards.describe(blobs[0].nodes[0], { writeId: blobs[0].write, index: 0 });
    expect(decodeEmbeddedRecord(record).record.blobs).toEqual(blobs);
    for (const other of [undefined, 'GLACIER_IR'])
      expect(Object.keys((await put(other, bytes)).record.blobs[0])).not.toContain('diskKind');
  });

  test('is refused by a full class', async () => {
    const refusal = { code: 'InsufficientStorage', message: expect.stringMatching(/STANDARD_IA.*kind ssd/) };
    const { bench, state, put } = classBench([FAST]);
    state.refused = ['ssd'];
    await expect(put('STANDARD_IA', bytes)).rejects.toMatchObject(refusal);
    expect(bench.shards.shardCount()).toBe(0);
  });

  test('is refused by a class that has lost its disks, or overflows when it is repeated', async () => {
    const message = expect.stringMatching(/STANDARD_IA has too few working disks of the kind ssd.*replace/);
    const refusal = { code: 'ServiceUnavailable', message };
    await expect(classBench([FAST], [{}, {}, {}]).put('STANDARD_IA', bytes)).rejects.toMatchObject(refusal);
    const withFailedSsds = (...classes) => {
      const { state, put } = classBench(classes);
      state.failed = ['ssd'];
      return () => put('STANDARD_IA', bytes);
    };
    await expect(withFailedSsds(FAST)()).rejects.toMatchObject(refusal);
    const put = withFailedSsds({ ...FAST, overflow: 'STANDARD' }, SLOW);
    await expect(put()).rejects.toThrow('Send the request again');
    expect((await put()).overflow).toBe('STANDARD');
  });

  test('counts no two shards on one disk towards the write floor', async () => {
    const oneSsd = [{ ssd: 1 }, {}, {}];
    const { put, sent } = classBench([FAST], oneSsd);
    expect(await put('STANDARD_IA', bytes)).toMatchObject({ missingShards: 1 });
    expect(sent()).toEqual(['ssd of 1']);
    const threeCopies = classBench([{ ...FAST, code: { k: 1, m: 2 } }], oneSsd);
    await expect(threeCopies.put('STANDARD_IA', bytes)).rejects.toThrow(
      /STANDARD_IA has too few.*1 of 3 shards/,
    );
  });

  test('overflows when it is repeated after its class became full, until that has room again', async () => {
    const { state, put } = classBench([{ ...FAST, overflow: 'STANDARD' }, SLOW]);
    state.refused = ['ssd'];
    await expect(put('STANDARD_IA', bytes)).rejects.toMatchObject({ code: 'ServiceUnavailable' });
    expect(await put('STANDARD_IA', bytes)).toMatchObject({
      overflow: 'STANDARD',
      record: { storageClass: 'STANDARD_IA', blobs: [{ k: 2, m: 1, diskKind: 'hdd' }] },
    });
    expect(state.overflows).toEqual([['STANDARD_IA', 'STANDARD', bytes]]);
    state.refused = ['ssd', 'hdd'];
    await expect(put('STANDARD_IA', bytes)).rejects.toThrow(/Neither the storage class STANDARD_IA nor/);
    Object.assign(state, { refused: [], nowMs: 30_000 });
    expect((await put('STANDARD_IA', bytes)).record.blobs[0].diskKind).toBe('ssd');
  });
});

test('a class that is known to be full overflows without an error', async () => {
  const { state, put } = classBench([{ ...FAST, overflow: 'STANDARD' }, SLOW]);
  state.free.ssd = 0.1;
  expect((await put('STANDARD_IA')).overflow).toBeUndefined();
  await nextTurn();
  Object.assign(state, { free: { ssd: 0.04, hdd: 1 }, nowMs: 2_000 });
  await put('STANDARD_IA');
  await nextTurn();
  expect((await put('STANDARD_IA')).overflow).toBe('STANDARD');
});

test.each([1, 2])(
  'two machines have room for 2+1 but not 3+1 when one of the two disks of node %i is full',
  (full) => {
    const members = [1, 2].map((id) => ({ id, state: 'active', disks: 2 }));
    const disksOf = (id) => [diskOf('hdd', 1), diskOf('hdd', id === full ? 0.05 : 1)];
    const reports = new Map(members.map(({ id }) => [id, { disks: disksOf(id) }]));
    const space = new PoolSpace(new Pool({ epoch: 1, nodes: members }), reports);
    const hasRoom = (k) => space.takesBlob({ k, m: 1 }, () => 0.05);
    expect([1, 2, 3].map(hasRoom)).toEqual([true, true, false]);
  },
);

test('full copies keep a K of 1, with the parity and the disks of their class', async () => {
  const wide = { name: 'STANDARD_IA', diskKind: 'ssd', code: { k: 2, m: 1 } };
  const { bench, put, sent } = classBench([wide], [{}, { ssd: 1 }, { ssd: 1 }]);
  const bucket = { ...bench.bucket, settings: { fastReads: { rules: [{ keys: '*', fullCopy: true }] } } };
  const { blobs } = (await put('STANDARD_IA', 300_000, bucket)).record;
  expect(blobs).toMatchObject([{ k: 1, m: 1, fullCopy: true, diskKind: 'ssd' }]);
  expect(sent()).toEqual(['ssd of 2', 'ssd of 3']);
});

test('a rebuilt or copied shard goes to the kind of its blob', async () => {
  const { bench, put, sent } = classBench([FAST]);
  const [blob] = (await put('STANDARD_IA')).record.blobs;
  sent();
  const work = { blob, index: 0, target: 3, pace: async () => undefined, signal: bench.signal };
  await rebuildShard(bench.context, work);
  await copyShard(bench.context, { ...work, from: blob.nodes[0] });
  expect(sent()).toEqual(['ssd of 3', 'ssd of 3']);
});

test('the write floor of its class applies to a blob that lost a shard with a removed node', () => {
  const rules = { erasure, storageClasses: [{ ...FAST, code: { k: 1, m: 2 } }] };
  const ringWithout = (...gone: number[]) => ({ hasLeft: (node) => gone.includes(node) });
  const record = { blobs: [{ ...blobOf(HASHES[0], 'ssd'), m: 2, nodes: [1, 2, 3] }] };
  const commit = (ring) => withoutRemovedNodes({ rules, ring }, record);
  expect(commit(ringWithout(1)).blobs[0].missing).toEqual([0]);
  expect(() => commit(ringWithout(1, 2))).toThrow(/1 of 3 remain, and 2 are needed/);
});
