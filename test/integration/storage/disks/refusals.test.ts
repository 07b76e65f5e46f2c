// What a file system reports about its space does not always say what it takes.

import { statfs } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { roomBytes } from '../../../../src/storage/disks/disk-space.ts';
import { blockBytesOf } from '../../../../src/base/platform/block-size.ts';
import { DiskNode } from '../../../support/disk-node.ts';
import { until } from '../../../support/until.ts';

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

test.each([
  ['inodes', { code: 'ENOSPC' }],
  ['quota', { code: 'UNKNOWN', errno: -122 }],
])(
  'an idle disk that is out of %s says so until that ends, and stays active',
  async (word, fields) => {
    await node.start();
    node.hooks.set(node.path(1), (operation) => {
      if (operation === 'create') throw Object.assign(new Error('refused'), fields);
    });
    await until(async () => node.status.disks[0].refusal !== undefined);
    expect(node.status.disks).toMatchObject([{ state: 'active', refusal: expect.stringContaining(word) }]);
    node.heal(1);
    await until(async () => node.status.disks[0].refusal === undefined);
  },
  60_000,
);

test('a refusal that the probe does not meet lasts until the disk stores a shard', async () => {
  await node.start();
  let probes = 0;
  node.hooks.set(node.path(1), (operation, path) => {
    if (operation === 'create' && path.endsWith('probe')) probes += 1;
    if (operation === 'create' && /\.(seg|idx)$/.test(path))
      throw Object.assign(new Error('refused'), { code: 'EDQUOT' });
  });
  const key = { writeId: '1'.repeat(32), index: 0 };
  await expect(node.rebuild(key, 100)).rejects.toThrow('refused');
  await until(async () => probes > 3);
  expect(node.status.disks[0].refusal).toContain('quota');
  node.heal(1);
  await node.rebuild(key, 100);
  await until(async () => node.status.disks[0].refusal === undefined);
}, 60_000);

test('dead bytes that the file system has freed count as room only once', () => {
  const space = { totalBytes: 100, availableBytes: 60, fullBytes: 5 };
  const totals = { liveBytes: 40, deadBytes: 30, stuckBytes: 0 };
  expect(roomBytes([{ device: '1', space, totals }])).toBe(55);
});

test('blocks are not counted in the transfer size of FUSE, even if Node.js omits frsize', async () => {
  const fuse = { type: 0x65735546, bsize: 2 ** 20 };
  expect(await blockBytesOf(node.base, { ...fuse, frsize: 512 })).toBe(512);
  expect(await blockBytesOf(node.base, fuse)).toBe((await statfs(node.base)).bsize);
});
