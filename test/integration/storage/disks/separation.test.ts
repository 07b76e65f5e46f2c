// The shards of one write end up on separate disks, also if the node had too few when it stored them.

import { rm } from 'node:fs/promises';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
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

test('two shards of a write avoid two disks on one file system', async () => {
  node.spaces.set(node.path(3), { totalBytes: 2 ** 30, availableBytes: 2 ** 26 });
  await node.start(3);
  await fill(2);
  expect(node.shards[2]).toBe(WRITES.length);
});
