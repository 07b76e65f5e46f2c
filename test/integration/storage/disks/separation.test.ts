// The shards of one write end up on separate disks, also if the node had too few when it stored them.

import { rm } from 'node:fs/promises';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { startDiskGauges } from '../../../../src/storage/disks/disk-gauges.ts';
import { DiskNode } from '../../../support/disk-node.ts';
import { bytesOf, keyOf, load, store } from '../../../support/segment-stores.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

const WRITES = Array.from({ length: 20 }, (_, at) => at + 1);
const keysOf = (width: number) =>
  WRITES.flatMap((write) => Array.from({ length: width }, (_, index) => keyOf(write, index)));
const fill = (width: number) => Promise.all(keysOf(width).map((key) => store(node.store, key, 300)));
const settled = () => until(() => Promise.resolve(node.disks.all.every(({ entry }) => !entry.hasDuplicates)));

async function expectApart(width: number) {
  for (const write of WRITES) {
    const keys = Array.from({ length: width }, (_, index) => keyOf(write, index));
    const holders = keys.flatMap((key) => node.holders(key));
    expect([holders.length, new Set(holders).size]).toEqual([width, width]);
    for (const key of keys) expect(await load(node.store, key)).toEqual(bytesOf(key, 300));
  }
}

test('shards that shared the only disk are separated as disks are added', async () => {
  await node.start();
  await fill(3);
  await node.add(2);
  await settled();
  expect(node.shards).toEqual([40, 20]);
  await node.add(3);
  await settled();
  await expectApart(3);
});

test('a disk that is added again keeps the shards that repair had put next to their neighbors', async () => {
  await node.start(2);
  await fill(2);
  const absent = keysOf(2).filter((key) => node.holders(key).includes(2));
  await node.restart(() => rm(node.directory.diskListFile));
  for (const key of absent) await node.rebuild(key, 300);
  await node.add(2);
  await settled();
  await expectApart(2);
});

test('the copies that a rebuilt index brings back are removed again', async () => {
  await node.start();
  await fill(2);
  await node.add(2);
  await settled();
  await node.restart(() => rm(`${node.directory.segments}/index`, { recursive: true }));
  await settled();
  await expectApart(2);
});

test('two shards of a write avoid two disks on one file system', async () => {
  node.spaces.set(node.path(3), { totalBytes: 2 ** 30, availableBytes: 2 ** 26 });
  await node.start(3);
  await fill(2);
  expect(node.shards[2]).toBe(WRITES.length);
});

const FULL = { totalBytes: 2 ** 32, availableBytes: 2 ** 27 };

test('they do not share a file system because another one is full, and the gauge follows that one', async () => {
  node.plan.storeOptions = { watermarks: { nearFull: 0.15, full: 0.05 } };
  node.spaces.set(node.path(3), FULL);
  await node.start(3);
  await store(node.store, keyOf(1, 0), 300);
  await expect(store(node.store, keyOf(1, 1), 300)).rejects.toMatchObject({ code: 'store-full' });
  const values = new Map();
  const metrics = { gauge: (name) => ({ set: (value) => values.set(name, value), clear: () => {} }) };
  const gauges = startDiskGauges(node.disks, { clock: systemClock, logger: silentLogger, metrics });
  await until(async () => values.size > 0);
  await gauges.stop();
  expect(values.get('predastore_segments_free_fraction')).toBeCloseTo(1 / 32);
  expect(values.get('predastore_disk_nearly_full')).toBe(1);
});

test('a separation without room is retried less and less often, and ends once there is room', async () => {
  node.plan.storeOptions = { watermarks: { nearFull: 0.15, full: 0.05 } };
  await node.start();
  for (const index of [0, 1]) await store(node.store, keyOf(1, index), 300);
  node.spaces.set(node.path(2), FULL);
  const source = node.disks.all[0].store;
  const record = source.record.bind(source);
  const attemptsMs = [];
  source.record = (key) => {
    attemptsMs.push(systemClock.monotonicMs());
    return record(key);
  };
  await node.add(2);
  // The first pause is 1.5 s.
  await until(async () => attemptsMs.at(-1) - attemptsMs.at(-2) > 2_500);
  expect(node.shards).toEqual([2, 0]);
  node.spaces.set(node.path(3), { ...FULL, availableBytes: FULL.totalBytes });
  await node.add(3);
  await settled();
  expect(node.shards).toEqual([1, 0, 1]);
});
