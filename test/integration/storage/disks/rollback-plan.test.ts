// Which disks the only metadata member compares its metadata with before it serves.

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { stampAsOriginal } from '../../../../src/storage/data-directory/rollback-evidence.ts';
import { clusterFingerprint } from '../../../../src/storage/disks/disk-records.ts';
import { readDescription } from '../../../../src/cluster/disks/history/disk-description.ts';
import { rollbackPlanOf } from '../../../../src/cluster/disks/history/start-rollback-check.ts';
import { CLUSTER_KEY as clusterKey, DescribedNode } from '../../../support/described-node.ts';
import type { DiskNode } from '../../../support/disk-node.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

let machine: DescribedNode, node: DiskNode;
beforeEach(async () => {
  machine = await DescribedNode.create();
  ({ node } = machine);
  node.plan.owner = { cluster: clusterFingerprint(clusterKey), node: 1 };
});
afterEach(() => machine.close());

const untilDescribed = (path: string) => until(async () => (await readDescription(path)) !== undefined);

async function askedDisks(directory = node.directory) {
  const own = { id: 1, natsServer: {}, storage: {}, locations: { shardDirectory: node.base } };
  const layout = { self: 1, node: own, config: { nodes: [own], nats: { urls: [] } } };
  return (await rollbackPlanOf({ layout, directory, clusterKey })).disks.map(({ disk }) => disk);
}

test('the first disk is asked if the metadata has a path of its own', async () => {
  await machine.start();
  await untilDescribed(node.path(1));
  expect(await askedDisks()).toEqual([]);
  expect(await askedDisks({ ...node.directory, metadata: join(node.base, 'metadata') })).toEqual([1]);
});

test('the first disk is asked if it is a file system of its own', async () => {
  node.spaces.set(node.path(1), { totalBytes: 1e12, availableBytes: 1e12 });
  await machine.start();
  await untilDescribed(node.path(1));
  expect(await askedDisks()).toEqual([1]);
});

test('a copy of the data directory asks a disk that was added after the copy was made', async () => {
  await machine.start();
  const earlierList = await readFile(node.directory.diskListFile);
  const path = join(node.base, 'shards-1');
  await mkdir(path);
  await node.ask({ action: 'add', path });
  await untilDescribed(path);
  await machine.stop();
  expect(await askedDisks()).toEqual([2]);
  await writeFile(node.directory.diskListFile, earlierList);
  expect(await askedDisks()).toEqual([2]);
  // The operator has let the node serve without that disk.
  await stampAsOriginal(node.directory);
  expect(await askedDisks()).toEqual([]);
});
