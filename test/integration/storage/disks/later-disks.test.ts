// A recovery finds the mounted disks that a restored list of disks does not name.

import * as fs from 'node:fs/promises';
import { afterEach, expect, jest, test } from '@jest/globals';

jest.setTimeout(120_000);

let mounts = '';
jest.unstable_mockModule('node:fs/promises', () => ({
  ...fs,
  readFile: (path, options) =>
    path === '/proc/self/mounts' ? Promise.resolve(mounts) : fs.readFile(path, options),
}));
const { clusterFingerprint, readDiskList } = await import('../../../../src/storage/disks/disk-records.ts');
const { readDescription } = await import('../../../../src/cluster/disks/history/disk-description.ts');
const { reviewDisks } = await import('../../../../src/cluster/node-recovery/review-disks.ts');
const { CLUSTER_KEY: clusterKey, DescribedNode } = await import('../../../support/described-node.ts');
const { MASTER_KEY: masterKey } = await import('../../../support/segment-stores.ts');
const { systemClock } = await import('../../../../src/base/platform/clock.ts');
const { until } = await import('../../../support/until.ts');

let machine;
afterEach(() => machine.close());

test('a disk that was added after the backup is found at its mount point, with its kind', async () => {
  machine = await DescribedNode.create();
  const { node } = machine;
  const { directory } = node;
  node.plan.owner = { cluster: clusterFingerprint(clusterKey), node: 1 };
  await machine.start();
  const earlierList = await fs.readFile(directory.diskListFile);
  await node.add(2, 'hdd');
  await until(async () => (await readDescription(node.path(2))) !== undefined);
  await machine.stop();
  await fs.writeFile(directory.diskListFile, earlierList);
  await fs.rm(`${directory.segments}/description.json`, { force: true });
  mounts = `/dev/sdb ${node.path(2)} ext4 rw 0 0\n`;
  const steps = [];
  const { all } = await reviewDisks({
    directory,
    settings: { config: {}, node: { id: 1, locations: {} } },
    options: { disks: [] },
    keys: { clusterKey, masterKey },
    found: [],
    steps,
    runtime: { clock: systemClock },
    losses: [],
  });
  expect(all).toEqual([1, 2].map((id) => ({ id, path: node.path(id) })));
  await steps[0].run();
  expect((await readDiskList(directory)).disks.map(({ kind }) => kind)).toEqual([undefined, 'hdd']);
});
