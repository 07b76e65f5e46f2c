// Deleting makes room on a full disk, with and without holes, and a power cut at any step loses nothing.

import { describe, expect, test } from '@jest/globals';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { extentBytes, outranks } from '../../../src/storage/segments/format/extent.ts';
import { scanSidecar } from '../../../src/storage/segments/format/sidecar.ts';
import { rebuildIndex } from '../../../src/storage/segments/index/rebuild-index.ts';
import * as engine from '../../../src/storage/segments/segment-store.ts';
import { StoreInspection } from '../../../src/storage/segments/store-inspection.ts';
import { trimClosedStore } from '../../../src/storage/segments/trim-closed-store.ts';
import { gather } from '../../support/portions.ts';
import { bytesOf, hashOf, keyOf, load, store } from '../../support/segment-stores.ts';
import { TestClock } from '../../support/test-clock.ts';
import { Chance } from '../chance.ts';
import { BTRFS, EXT4 } from '../disk.ts';
import { SimulatedFiles } from '../files.ts';
import { keepEverything, loseEverything, lossByChance } from '../loss.ts';
import { simulatedTables } from '../tables.ts';
import { benchAtOnce, DIRECTORY, emptyDisk, MASTER_KEY, openOn } from './engine.ts';

const DISK_BYTES = 1_200_000;
/** One segment is larger than the disk, as those of 0.5.0 were. */
const OPTIONS = { segmentBytesMax: 2 ** 32, watermarks: { nearFull: 0.15, full: 0.05 } };
const SIZES = { large: [20_000], inline: [6000], mixed: [20_000, 300, 13_000, 8000, 0, 24_000] };
const FIRST = `${DIRECTORY}/segments/0000000000000001`;

function closedOptions({ port }) {
  const [files, openIndexTables] = [new SimulatedFiles(port), simulatedTables(port)];
  return { directory: DIRECTORY, masterKey: MASTER_KEY, logger: silentLogger, files, openIndexTables };
}

/** A store that its writers have filled to the watermark. */
async function fullStore(hasHoles, sizes, { freesInPlace = true, type = EXT4, options = OPTIONS } = {}) {
  const disk = emptyDisk();
  disk.freesInPlace = freesInPlace;
  disk.capacityBytes = DISK_BYTES;
  const bench = benchAtOnce(disk, 1);
  bench.port.hasHoles = hasHoles;
  bench.port.type = type;
  const clock = new TestClock();
  const shards = await openOn(engine, bench, { ...options, clock });
  const live = new Map();
  let next = 0;
  const put = async () => {
    const number = next++;
    const bytes = sizes[number % sizes.length];
    // Small portions make a write slow, so rows and extents get different orders.
    await store(shards, keyOf(number), bytes, number % 4 === 0 ? 100 : 65_536);
    live.set(number, bytes);
  };
  const fill = async () => {
    for (;;) {
      await shards.status();
      const refused = (await Promise.allSettled([put(), put(), put(), put()])).find(({ reason }) => reason);
      if (refused) return expect(refused.reason.code).toBe('store-full');
    }
  };
  const remove = async (isChosen) => {
    const numbers = [...live.keys()].filter(isChosen);
    for (const number of numbers) live.delete(number);
    await shards.delete(numbers.map((number) => keyOf(number)));
  };
  const leaveFree = (bytes) =>
    disk.write(disk.createFile('/other'), Buffer.alloc(DISK_BYTES - disk.usedBytes() - bytes), 0);
  await fill();
  return { disk, bench, clock, shards, live, put, fill, remove, leaveFree };
}

async function expectLive(shards, live) {
  const wrong = [];
  for (const [number, bytes] of live)
    if (!(await load(shards, keyOf(number)))?.equals(bytesOf(keyOf(number), bytes))) wrong.push(number);
  expect(wrong).toEqual([]);
}

/** Released versions rebuild an index from the rows alone, without looking for freed extents. */
async function expectNoFreedWinner(bench) {
  const inspection = await StoreInspection.open(closedOptions(bench));
  for (const segment of await inspection.segments()) {
    const { live: data } = bench.port.disk.file(inspection.path(segment, 'seg'));
    const sidecar = await inspection.files.open(inspection.path(segment, 'idx'), 'read');
    for await (const { row } of scanSidecar(sidecar, inspection.keys, segment)) {
      const current = row && inspection.index.get(row.identity.key);
      if (!current || row.extent.isInline || !outranks(row.extent, current.extent)) continue;
      expect(row.extent.offset + extentBytes(row.extent)).toBeLessThanOrEqual(data.sizeBytes);
      expect(data.isInHole(row.extent.offset + 4096)).toBe(false);
    }
  }
  await inspection.close();
}

/** Compacts, and returns what power cuts at each step would have left. */
async function crashImagesOfCompaction({ disk, bench, shards }, chance) {
  const images = new Map();
  bench.port.fault = () => {
    for (const loss of [loseEverything, keepEverything, lossByChance(chance)]) {
      const image = disk.crash(loss);
      images.set(image.fingerprint(), image);
    }
  };
  await shards.compact();
  expect(images.size).toBeGreaterThan(30);
  return images.values();
}

describe.each([
  ['with holes', true],
  ['without holes', false],
])('a full disk %s', (_name, hasHoles) => {
  test.each(Object.keys(SIZES))('takes %s shards again after each scattered deletion', async (name) => {
    const { disk, bench, shards, live, put, fill, remove } = await fullStore(hasHoles, SIZES[name]);
    let peakBytes = 0;
    bench.port.fault = () => void (peakBytes = Math.max(peakBytes, disk.usedBytes()));
    for (let round = 0; round < 7; round += 1) {
      await remove((number) => number % 7 === round);
      expect(await shards.compact()).toMatchObject({ failedSegments: 0 });
      await put();
      await fill();
    }
    expect(peakBytes).toBeLessThan(0.985 * DISK_BYTES);
    expect(shards.totals().reservedBytes).toBe(0);
    await expectLive(shards, live);
  });

  test('frees even two shards once it has refused writes for half a minute', async () => {
    const { clock, shards, put, remove } = await fullStore(hasHoles, SIZES.large);
    await remove((number) => number < 2);
    await expect(put()).rejects.toMatchObject({ code: 'store-full' });
    await clock.advance(30_000);
    await shards.compact();
    await put();
  });

  test('makes room after another program has taken all but the space of two shards', async () => {
    const { shards, live, put, remove, leaveFree } = await fullStore(hasHoles, SIZES.mixed);
    leaveFree(48_000);
    await remove((number) => number < 20);
    await shards.compact();
    await put();
    await expectLive(shards, live);
  });

  test('keeps a deleted shard for its reader, and frees it afterwards', async () => {
    const { shards, live, put, remove } = await fullStore(hasHoles, SIZES.large);
    const read = [7, Math.max(...live.keys())];
    const readers = await Promise.all(read.map((number) => shards.read(keyOf(number))));
    await remove((number) => number % 7 === 0 || read.includes(number));
    await shards.compact();
    for (const [at, reader] of readers.entries())
      expect((await gather(reader.bytes())).equals(bytesOf(keyOf(read[at]), 20_000))).toBe(true);
    const { deadBytes } = shards.totals();
    await shards.compact();
    expect(shards.totals().deadBytes).toBeLessThan(deadBytes - 20_000);
    await put();
  });

  test('does not take a shard with a damaged sidecar row for dead space', async () => {
    const { disk, shards, live, remove } = await fullStore(hasHoles, SIZES.large);
    disk.tamper(`${FIRST}.idx`, (content) => content.resize(content.sizeBytes - 256));
    await remove((number) => number < 20);
    await shards.compact();
    await expectLive(shards, live);
    expect(shards.totals().stuckBytes).toBeGreaterThan(400_000);
  });

  test('frees nothing that a failed deletion has left in the index', async () => {
    const { bench, shards, live, remove } = await fullStore(hasHoles, SIZES.large);
    await remove((number) => number % 3 === 0);
    let deleting;
    bench.port.fault = ({ operation, path }) => {
      if (operation === 'open' && path === `${FIRST}.idx`)
        deleting ??= shards.delete([...live.keys()].map((number) => keyOf(number))).catch(({ code }) => code);
      return deleting && operation === 'transact' ? { code: 'EIO' } : undefined;
    };
    await shards.compact();
    expect(await deleting).toBe('store-failed');
    await expectLive(shards, live);
  });

  test('brings no freed shard back when its index is rebuilt', async () => {
    const { bench, shards, live, remove } = await fullStore(hasHoles, SIZES.large);
    await remove((number) => number % 3 === 0);
    await shards.compact();
    await shards.close();
    await rebuildIndex(closedOptions(bench));
    const rebuilt = await openOn(engine, bench, OPTIONS);
    for (const key of await rebuilt.keys(undefined, 1000))
      expect((await rebuilt.verify(key)).kind).toBe('whole');
    await expectLive(rebuilt, live);
  });

  test('loses nothing, and goes on making room, after a power cut at any step', async () => {
    const { disk, bench, shards, live, fill, remove } = await fullStore(hasHoles, [
      ...SIZES.mixed,
      9000,
      8500,
    ]);
    // The first round leaves a segment for copies that is older than the next source.
    await remove((number) => number % 8 !== 0);
    await shards.compact();
    await fill();
    await remove((number) => number % 5 === 0 || number % 8 >= 6);
    const chance = new Chance(1);
    for (const image of await crashImagesOfCompaction({ disk, bench, shards }, chance)) {
      const after = benchAtOnce(image, 2);
      after.port.hasHoles = hasHoles;
      const reopened = await openOn(engine, after, OPTIONS);
      await expectNoFreedWinner(after);
      if (chance.flip(0.1)) {
        await reopened.compact();
        await expectNoFreedWinner(after);
        await store(reopened, keyOf(9999), 10_000);
      }
      await expectLive(reopened, live);
      await reopened.close();
    }
  }, 120_000);
});

describe('a full disk on which holes and truncation free nothing', () => {
  const options = { ...OPTIONS, segmentBytesMax: 100_000, watermarks: { nearFull: 0.3, full: 0.12 } };
  const fullOf = (sizes, type = BTRFS) => fullStore(true, sizes, { freesInPlace: false, type, options });
  const isFifth = (number) => number % 5 === 1;

  test.each(Object.keys(SIZES))('frees a scattered fifth of its %s shards for new ones', async (name) => {
    const { disk, bench, shards, live, fill, remove } = await fullOf(SIZES[name]);
    const fullBytes = shards.totals().liveBytes;
    bench.port.reportedBytes = disk.usedBytes();
    await remove(isFifth);
    const deletedBytes = fullBytes - shards.totals().liveBytes;
    // Segments with little dead space are copied only as writes need the room.
    for (let round = 0; round < 15; round += 1) {
      expect(await shards.compact()).toMatchObject({ failedSegments: 0 });
      await fill();
    }
    expect(fullBytes - shards.totals().liveBytes).toBeLessThan(0.15 * deletedBytes);
    await expectLive(shards, live);
  });

  test('recovers from the holes of a release that has trusted them', async () => {
    const { disk, bench, shards, live, remove } = await fullOf(SIZES.large, EXT4);
    await remove((number) => number % 4 === 1);
    await shards.close();
    await trimClosedStore(closedOptions(bench));
    expect(disk.file(`${FIRST}.seg`).live.holeBytes).toBeGreaterThan(0);
    const usedBytes = disk.usedBytes();
    expect(usedBytes).toBeGreaterThan(0.8 * DISK_BYTES);
    const reopened = await openOn(engine, benchAtOnce(disk, 2), options);
    expect(reopened.totals().deadBytes).toBeGreaterThan(150_000);
    await reopened.compact();
    expect(disk.usedBytes()).toBeLessThan(usedBytes - 150_000);
    await expectLive(reopened, live);
  });

  test('loses neither a shard nor the count of dead bytes after a power cut at any step', async () => {
    const { disk, bench, shards, live, remove } = await fullOf(SIZES.mixed);
    await remove(isFifth);
    for (const image of await crashImagesOfCompaction({ disk, bench, shards }, new Chance(1))) {
      const reopened = await openOn(engine, benchAtOnce(image, 2), options);
      const { liveBytes, deadBytes, segments } = reopened.totals();
      expect(image.usedBytes() - liveBytes - deadBytes).toBeLessThan(segments * 8192 + 4096);
      await expectLive(reopened, live);
      await reopened.close();
    }
  }, 120_000);

  test("keeps the metadata's room if a segment is too large to copy", async () => {
    const { disk, shards, remove } = await fullStore(true, SIZES.large, { freesInPlace: false, type: BTRFS });
    await remove(isFifth);
    await shards.compact();
    expect(disk.usedBytes()).toBeLessThan(0.975 * DISK_BYTES);
    expect(shards.totals().stuckBytes).toBeGreaterThan(200_000);
  });
});

test.each([
  ['truncation', false, 60_000],
  ['holes', true, 0],
])('an unknown file system gets %s if a segment is too large to copy', async (_name, hasHoles, freeBytes) => {
  const { shards, live, put, remove, leaveFree } = await fullStore(hasHoles, SIZES.large, { type: 1 });
  leaveFree(freeBytes);
  await remove((number) => number % 3 === 1);
  await shards.compact();
  await put();
  await expectLive(shards, live);
});

test('holes free large shards without copying, and a restart does not count them as dead', async () => {
  const { bench, shards, remove } = await fullStore(true, [100_000]);
  await remove((number) => number % 2 === 0);
  expect(await shards.compact()).toMatchObject({ bytes: 0 });
  await shards.close();
  expect((await openOn(engine, bench, OPTIONS)).totals().deadBytes).toBeLessThan(40_000);
});

test('a closed store on a disk without a free byte is trimmed, but an open one is not', async () => {
  const { disk, bench, shards, live, remove, leaveFree } = await fullStore(true, SIZES.large);
  await remove((number) => number % 2 === 0);
  leaveFree(0);
  await trimClosedStore(closedOptions(bench));
  expect(disk.usedBytes()).toBe(DISK_BYTES);
  await shards.close();
  await expect(openOn(engine, bench, OPTIONS)).rejects.toMatchObject({ code: 'store-full' });
  await trimClosedStore(closedOptions(bench));
  await expectLive(await openOn(engine, bench, OPTIONS), live);
});

test('writers that begin together never get the same room', async () => {
  const { shards, remove } = await fullStore(true, [100_000]);
  await remove((number) => number < 3);
  await shards.compact();
  const writers = [];
  for (let number = 100; number < 110; number += 1) {
    await shards.status();
    const key = keyOf(number);
    writers.push(
      await shards.append({ key, objectHash: hashOf(key), lengthBytes: 100_000 }).catch(({ code }) => code),
    );
  }
  expect(writers.filter((writer) => writer !== 'store-full')).toHaveLength(3);
});

test('without holes, a damaged last shard does not make further deletions take space', async () => {
  const { disk, shards, remove } = await fullStore(false, [200]);
  disk.tamper(`${FIRST}.idx`, (content) => content.write(Buffer.alloc(16), content.sizeBytes - 100));
  const usedBytes = [];
  for (let round = 0; round < 6; round += 1) {
    await remove((number) => number < 300 + round);
    await shards.compact();
    usedBytes.push(disk.usedBytes());
  }
  expect(shards.totals().stuckBytes).toBeGreaterThan(100_000);
  expect(usedBytes.at(-1)).toBe(usedBytes[0]);
});

test("without holes, a shard that is being read is not copied into the metadata's room", async () => {
  const { disk, shards, live, remove, leaveFree } = await fullStore(false, SIZES.large);
  leaveFree(45_000);
  await remove((number) => number < 20);
  await Promise.all([...live.keys()].map((number) => shards.read(keyOf(number))));
  await shards.compact();
  expect(DISK_BYTES - disk.usedBytes()).toBe(45_000);
});
