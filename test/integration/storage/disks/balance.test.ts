// Stored shards move to a disk with more room, and then stay where they are.

import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import type { ShardKey } from '../../../../src/base/core/shard-key.ts';
import { BalancePlan } from '../../../../src/storage/disks/disk-balance.ts';
import { DiskNode } from '../../../support/disk-node.ts';
import { bytesOf, keyOf, load, store } from '../../../support/segment-stores.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

const SHARD_BYTES = 20_000;
const WRITES = Array.from({ length: 60 }, (_, at) => at + 1);
const keysOf = (width: number) =>
  WRITES.flatMap((write) => Array.from({ length: width }, (_, index) => keyOf(write, index)));
const fill = (width: number) => Promise.all(keysOf(width).map((key) => store(node.store, key, SHARD_BYTES)));
const wantsToMove = () => node.disks.all.some((disk) => BalancePlan.of(disk, node.disks.all));
const isClean = () => node.disks.all.every(({ entry }) => !entry.hasDuplicates);
const settled = () => until(() => Promise.resolve(isClean() && !wantsToMove()));

/** Makes each disk a file system of this many shards, which nothing else uses. */
function sizeDisks(...sizes: number[]) {
  for (const [at, shards] of sizes.entries()) {
    const totalBytes = shards * SHARD_BYTES;
    node.spaces.set(node.path(at + 1), {
      totalBytes,
      get availableBytes() {
        const totals = (node.disks as typeof node.disks | undefined)?.all[at]?.totals;
        return totalBytes - (totals === undefined ? 0 : totals.liveBytes + totals.deadBytes);
      },
    });
  }
}

/** The mover plans with the free space of the last probe. */
const probed = () =>
  until(() =>
    Promise.resolve(
      node.disks.all.every(
        ({ space, path }) => space.availableBytes === node.spaces.get(path)?.availableBytes,
      ),
    ),
  );

async function expectReadable(key: ShardKey) {
  expect((await load(node.store, key))?.equals(bytesOf(key, SHARD_BYTES))).toBe(true);
}

async function expectEachOnceAndApart(width: number) {
  for (const write of WRITES) {
    const keys = Array.from({ length: width }, (_, index) => keyOf(write, index));
    const holders = keys.flatMap((key) => node.holders(key));
    expect([holders.length, new Set(holders).size]).toEqual([width, width]);
    for (const key of keys) await expectReadable(key);
  }
}

test('a new disk gets its share by size, while every shard stays readable', async () => {
  sizeDisks(200, 400);
  await node.start();
  await fill(1);
  await probed();
  await node.add(2);
  for (let at = 0; !isClean() || wantsToMove(); at += 1) {
    const key = keyOf(WRITES[at % WRITES.length]!);
    await expectReadable(key);
  }
  expect(node.shards[1]).toBeGreaterThanOrEqual(38);
  expect(node.shards[1]).toBeLessThanOrEqual(40);
  await expectEachOnceAndApart(1);
});

test('the new disk never gets both shards of a write, however much room it has', async () => {
  sizeDisks(100, 100, 2000);
  await node.start(2);
  await fill(2);
  await probed();
  await node.add(3);
  await until(() => Promise.resolve(node.shards[2] === WRITES.length && isClean()));
  await expectEachOnceAndApart(2);
});

test.each([
  ['a small difference', [700, 700]],
  ['disks on one file system', []],
])('%s moves nothing', async (_name, sizes) => {
  sizeDisks(...sizes);
  await node.start();
  await fill(1);
  await node.add(2);
  await settled();
  expect(node.shards).toEqual([60, 0]);
});

test('a mirror of unequal disks does not look at shards that cannot move', async () => {
  sizeDisks(100, 2000);
  await node.start(2);
  await fill(2);
  await probed();
  const { all } = node.disks;
  const stat = jest.spyOn(all[0]!.store!, 'stat');
  const key = keysOf(2).find((one) => node.holders(one).includes(1))!;
  expect(await BalancePlan.of(all[0]!, all)!.reserve(key)).toEqual([]);
  expect(stat).not.toHaveBeenCalled();
});

test('a crash between the copy and the deletion leaves no duplicate', async () => {
  sizeDisks(200, 200);
  await node.start();
  await fill(1);
  await probed();
  // The mover cannot read its copies back, so it keeps the originals.
  let list: Buffer | undefined;
  node.hooks.set(node.path(2), (operation, path) => {
    if (operation !== 'pread' || !path.endsWith('.idx')) return undefined;
    list ??= readFileSync(node.directory.diskListFile);
    throw new PredastoreError('cancelled', 'the process has crashed');
  });
  await node.add(2);
  await until(() => Promise.resolve(list !== undefined));
  expect(keysOf(1).some((key) => node.holders(key).length === 2)).toBe(true);
  await node.restart(() => {
    node.heal(2);
    // Nothing more is balanced on one file system.
    node.spaces.clear();
    return writeFile(node.directory.diskListFile, list!);
  });
  await settled();
  await expectEachOnceAndApart(1);
});
