// Fills random clusters through the real placement and disk allocator, and compares the result with the
// capacity that the cluster promised. Only the stores are replaced, by counters.

import { expect, test } from '@jest/globals';
import { sumOf } from '../../../src/base/core/amounts.ts';
import { errorCodeOf, PredastoreError } from '../../../src/base/core/errors.ts';
import { nextTurn } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { capacityOf } from '../../../src/cluster/health/capacity.ts';
import { BlobShards } from '../../../src/objects/write/blob-shards.ts';
import { SmallShardWrite } from '../../../src/objects/write/small-shard-write.ts';
import { DiskAllocator } from '../../../src/storage/disks/disk-allocator.ts';
import { roomBytes } from '../../../src/storage/disks/disk-space.ts';
import { Pool } from '../../../src/storage/placement/pool.ts';
import { movesOf } from '../../../src/storage/placement/shard-moves.ts';
import { WriteRoom } from '../../../src/storage/placement/write-room.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { clockWithoutTimeouts } from '../../support/test-clock.ts';

const SHARD_BYTES = 65_536;
const FULL_FRACTION = 0.05;
const HISTORIES = Number(process.env.CAPACITY_HISTORIES ?? 20);

/** The directories of one file system with room for `shards`. */
function disksOn(device: string, { shards, directories = 1 }) {
  const totalBytes = (shards * SHARD_BYTES) / (1 - FULL_FRACTION) + 1;
  const space = { totalBytes, availableBytes: totalBytes, fullBytes: FULL_FRACTION * totalBytes };
  return Array.from({ length: directories }, () => {
    const held = new Map();
    const append = async ({ key }) => {
      if (space.availableBytes - SHARD_BYTES < FULL_FRACTION * totalBytes)
        throw new PredastoreError('store-full', 'no room');
      space.availableBytes -= SHARD_BYTES;
      held.set(key.writeId, [key.index]);
      return {};
    };
    const store = { append, indicesOf: (write) => held.get(write) ?? [] };
    const use = (work) => work(store);
    return { device, space, held, entry: {}, takesShards: true, writers: 0, use, lookUp: use };
  });
}

function statusOf(disks, { k, m }) {
  const reportOf = (disk) => ({
    state: 'active',
    file_system: disk.device,
    room_bytes: roomBytes([disk]),
    used_bytes: disk.held.size * SHARD_BYTES,
  });
  const room = roomBytes(disks);
  return {
    data_shards: k,
    parity_shards: m,
    capacity_bytes: room,
    room_bytes: room,
    disks: disks.map(reportOf),
  };
}

function clusterOf(shapes, code, random) {
  const nodes = shapes.map(({ fileSystems, domain, weight = 1 }, at) => {
    const all = fileSystems.flatMap((one, number) => disksOn(`${at}/${number}`, one));
    const allocator = new DiskAllocator({ disks: () => all, random });
    return { id: at + 1, domain, weight, state: 'active', since: 1, disks: all.length, all, allocator };
  });
  const ring = new Pool({ epoch: 1, nodes });
  const statuses = { ofAll: async () => new Map(nodes.map(({ id, all }) => [id, statusOf(all, code)])) };
  let writes = 0;
  const clock = { monotonicMs: () => 100 * writes };
  const config = { watermark: { full: FULL_FRACTION } };
  const room = new WriteRoom({ ring, config, statuses, clock, logger: silentLogger });
  const putSmall = (node, shard) => nodes[node - 1].allocator.open(shard);
  const shards = {
    condition: () => 'up',
    isRedialled: () => false,
    isLeftOut: () => false,
    hasHungDisk: () => false,
    putSmall,
  };
  const context = { self: 1, ring, room, shards, random, clock: clockWithoutTimeouts() };
  const write = async () => {
    const name = { bucket: 'b', key: `${(writes += 1)}`, layout: { ...code, floor: code.k } };
    const blob = new BlobShards(context, name, {
      ...code,
      sizeBytes: code.k * SHARD_BYTES,
      cellBytes: SHARD_BYTES,
    });
    for (const index of blob.indices)
      blob.writes.push(new SmallShardWrite(shards, blob, { index, node: blob.firstNode(index) }));
    await blob.commit(Buffer.alloc(0));
    await nextTurn();
    blob.requireFloor();
    return blob.describe();
  };
  const capacity = () =>
    capacityOf(
      nodes.map(({ id, all }) => ({ id, status: statusOf(all, code) })),
      { nodes: nodes.map(({ id, domain = '' }) => ({ node: id, state: 'active', domain })) },
    );
  return { ring, write, capacity };
}

/** Writes until the first refusal, and returns the promised number of blobs. */
async function expectPromiseKept(shapes, code, random = new SeededChance(1)) {
  const { ring, write, capacity } = clusterOf(shapes, code, random);
  const promised = capacity().available_bytes / (code.k * SHARD_BYTES);
  let stored = 0;
  for (let blob; (blob = await write().catch(errorCodeOf)) !== 'store-full'; stored += 1)
    expect(blob.missing ?? movesOf(blob, ring)).toEqual([]);
  const ratio = stored / promised;
  const miss = Math.abs(ratio - 1) > 0.1 && JSON.stringify({ ratio, promised, code, shapes });
  expect(miss).toBe(false);
  return Math.round(promised);
}

const node = (...sizes: number[]) => ({ fileSystems: sizes.map((shards) => ({ shards })) });
const inRack = (domain: string, size: number) => ({ domain, ...node(size) });
const MIRROR = { k: 1, m: 1 };

test.each([
  ['a small and a large disk', [node(100, 2000)], MIRROR, 100],
  ['one disk as large as two others', [node(400, 200, 200)], MIRROR, 400],
  ['one node as large as two others', [node(400), node(200), node(200)], MIRROR, 400],
  ['the same with full copies', [node(200), node(200), node(400)], { ...MIRROR, fullCopy: true }, 400],
  ['a small rack', [inRack('a', 500), inRack('a', 500), inRack('b', 100)], MIRROR, 100],
  ['a small node among large ones', [node(20), node(300), node(300), node(300)], { k: 2, m: 1 }, 307],
  ['two machines for three shards', [node(300, 300), node(150, 150)], { k: 2, m: 1 }, 300],
  [
    'two directories beside a small disk',
    [{ fileSystems: [{ shards: 900, directories: 2 }, { shards: 100 }] }],
    MIRROR,
    100,
  ],
  ['one disk for three shards', [node(300)], { k: 2, m: 1 }, 100],
])('what is promised for %s fits with all its shards', async (_name, shapes, code, blobs) => {
  expect(await expectPromiseKept(shapes, code)).toBe(blobs);
});

test.each(Array.from({ length: HISTORIES }, (_, seed) => seed + 1))(
  'so it does in cluster %i',
  async (seed) => {
    const random = new SeededChance(seed);
    const pick = (...values) => values[Math.floor(random.fraction() * values.length)];
    const racks = pick([undefined], ['a', 'b'], ['a', 'b', 'c', undefined]);
    const shapes = Array.from({ length: pick(1, 2, 3, 4, 5, 7) }, () => ({
      domain: pick(...racks),
      weight: pick(1, 1, 0.3, 3),
      fileSystems: Array.from({ length: pick(1, 1, 2, 3, 4) }, () => ({
        shards: pick(60, 100, 100, 200, 600),
        directories: pick(1, 1, 1, 2),
      })),
    }));
    const disks = sumOf(shapes, ({ fileSystems }) => sumOf(fileSystems, ({ directories }) => directories));
    const width = Math.min(disks, pick(2, 3, 4, 5, 6, 8));
    const m = Math.min(width - 1, pick(1, 2, 3));
    expect(await expectPromiseKept(shapes, { k: width - m, m }, random)).toBeGreaterThan(0);
  },
);

test('the space that cannot be protected is reported, unless it is little', () => {
  const unusable = (...sizes) => clusterOf([node(...sizes)], MIRROR).capacity().unusable_bytes;
  expect(unusable(100, 2000) / SHARD_BYTES).toBeCloseTo(1900);
  expect([unusable(100, 110), unusable(100, 2000, 2000)]).toEqual([undefined, undefined]);
});

test('nodes that share a file system divide its room', () => {
  const status = statusOf(disksOn('shared', { shards: 100 }), MIRROR);
  const { available_bytes: bytes } = capacityOf(
    [1, 2].map((id) => ({ id, status })),
    undefined,
  );
  expect(bytes / SHARD_BYTES).toBeCloseTo(50);
});

test('dead bytes count as room, unless they cannot be freed', () => {
  const space = { totalBytes: 1000, availableBytes: 40, fullBytes: 50 };
  const disk = { device: 'a', space, totals: { liveBytes: 100, deadBytes: 300, stuckBytes: 100 } };
  expect(roomBytes([disk, disk])).toBe(390);
});

test('the unequal disks of an earlier release limit the capacity too', () => {
  const disks = [200, 4000].map((size) => ({ state: 'active', capacity_bytes: size, free_bytes: size }));
  const status = { data_shards: 1, parity_shards: 1, capacity_bytes: 4200, room_bytes: 3990, disks };
  expect(capacityOf([{ id: 1, status }], undefined)).toMatchObject({
    usable_bytes: 200,
    available_bytes: 190,
  });
});

test.each(['failed', 'read-only'])(
  'a %s disk costs only its own size, and no space is called unusable',
  (state) => {
    const capacityWith = (...nodes) => {
      const holders = nodes.map((states, at) => {
        const status = statusOf(
          states.flatMap((_, n) => disksOn(`${at}/${n}`, { shards: 300 })),
          { k: 2, m: 1 },
        );
        for (const [n, disk] of status.disks.entries()) disk.state = states[n];
        return { id: at + 1, status };
      });
      const { usable_bytes: usable, unusable_bytes: unusable } = capacityOf(holders, undefined);
      return [Math.round(usable / SHARD_BYTES), unusable];
    };
    expect(capacityWith(['active'], ['active'], [state])).toEqual([400, undefined]);
    expect(capacityWith(['active', 'active', state])).toEqual([400, undefined]);
    expect(capacityWith(['active', 'active'], ['active', 'active'], ['active', state])).toEqual([
      600,
      undefined,
    ]);
    expect(capacityWith([state])).toEqual([0, undefined]);
  },
);
