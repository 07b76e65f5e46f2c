// Disks have a kind, and the shards of a storage class stay on it.

import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import type { DiskKind } from '../../../../src/base/core/disk-kind.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { kindOfDevice } from '../../../../src/base/platform/disk-kind-detection.ts';
import { POOL_THREADS } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { readDiskList } from '../../../../src/storage/disks/disk-records.ts';
import { kindSpace } from '../../../../src/storage/disks/disk-report.ts';
import { ShardServer } from '../../../../src/storage/shard-server.ts';
import { decodeSmallPut, encodeSmallPut } from '../../../../src/storage/shards/wire-format.ts';
import { DiskNode, WRITES as FILE_WRITES } from '../../../support/disk-node.ts';
import { bytesOf, hashOf, keyOf, load, recordOf } from '../../../support/segment-stores.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

const BYTES = 20_000;
const WRITES = Array.from({ length: 12 }, (_, at) => at + 1);
const kinds = () => node.status.disks.map(({ kind }) => kind);
const storedKinds = async () => (await readDiskList(node.directory))!.disks.map(({ kind }) => kind);
const put = (write: number, diskKind?: DiskKind, index = 0) =>
  node.store.putSmall(shardOf(write, diskKind, index));

function shardOf(write: number, diskKind?: DiskKind, index = 0) {
  const key = keyOf(write, index);
  const bytes = bytesOf(key, BYTES);
  return { key, objectHash: hashOf(key), lengthBytes: BYTES, diskKind, bytes, record: recordOf(key) };
}

/** Starts a node with these disks, and a class on each kind. */
async function start(...detected: DiskKind[]) {
  for (const [at, kind] of detected.entries()) node.detectedKinds.set(node.path(at + 1), kind);
  node.classKinds = ['ssd', 'hdd'];
  await node.start(detected.length);
}

test('detection follows partitions and device-mapper, and does not trust virtual disks', async () => {
  const sysfs = join(node.base, 'sys');
  let minor = 300n;
  const detect = async (path: string, files: Record<string, string>, lower: string[] = []) => {
    const directory = join(sysfs, 'devices', path);
    for (const one of [join(directory, 'slaves'), join(sysfs, 'dev/block')])
      await mkdir(one, { recursive: true });
    for (const [name, content] of Object.entries(files)) {
      await mkdir(dirname(join(directory, name)), { recursive: true });
      await writeFile(join(directory, name), `${content}\n`);
    }
    for (const one of lower)
      await symlink(join(sysfs, 'devices', one), join(directory, 'slaves', basename(one)));
    await symlink(directory, join(sysfs, `dev/block/259:${(minor += 1n)}`));
    return kindOfDevice((259n << 8n) | (minor & 0xffn) | ((minor >> 8n) << 20n), sysfs);
  };
  const [rotating, solid] = [{ 'queue/rotational': '1' }, { 'queue/rotational': '0' }];
  expect(await detect('pci/sda', rotating)).toBe('hdd');
  expect(await detect('pci/sda/sda1', { partition: '1' })).toBe('hdd');
  expect(await detect('pci/nvme0n1', solid)).toBe('ssd');
  expect(await detect('virtual/block/dm-0', solid, ['pci/sda/sda1'])).toBe('hdd');
  expect(await detect('virtual/block/dm-1', solid, ['virtual/block/dm-0', 'pci/nvme0n1'])).toBeUndefined();
  expect(await detect('virtual/nvme-subsystem/nvme-subsys1/nvme1n1', solid)).toBe('ssd');
  expect(await detect('pci/sdc', rotating)).toBe('hdd');
  expect(await detect('virtual/block/md0', solid, ['pci/sda/sda1', 'pci/sdc'])).toBe('hdd');
  expect(await detect('virtual/block/md0/md0p1', { partition: '1' })).toBe('hdd');
  expect(await detect('virtual/block/loop0', solid)).toBeUndefined();
  expect(await detect('pci/virtio2/block/vda', rotating)).toBeUndefined();
  expect(await detect('pci/sdb', { ...rotating, 'device/model': 'QEMU HARDDISK' })).toBeUndefined();
  expect(await kindOfDevice(42n, sysfs)).toBeUndefined();
});

test('a kind is shown, stored, published and set', async () => {
  await start('ssd', 'hdd');
  await node.add(3);
  expect(kinds()).toEqual(['ssd', 'hdd', undefined]);
  expect(await storedKinds()).toEqual(['ssd', 'hdd', undefined]);
  await node.ask({ action: 'set', disk: '3', kind: 'hdd' });
  expect(node.offers.at(-1)).toMatchObject({ disks: 3, diskKinds: { ssd: { disks: 1 }, hdd: { disks: 2 } } });
});

test('a disk keeps its kind when detection changes, when it fails and when it is replaced', async () => {
  await start('ssd', 'hdd');
  node.detectedKinds.set(node.path(1), 'hdd').set(node.path(2), 'ssd');
  await node.restart(() => node.unmount(2));
  expect([node.states, kinds()]).toEqual([
    ['active', 'failed'],
    ['ssd', 'hdd'],
  ]);
  const { warnings } = await node.ask({ action: 'replace', disk: '2', force: true });
  expect(await storedKinds()).toEqual(['ssd', 'hdd']);
  expect(warnings.join()).toContain('was detected as ssd');
});

test('a shard goes only to its kind of disk, which is nearly full or refuses on its own', async () => {
  await start('ssd');
  await expect(put(1, 'hdd')).rejects.toThrow('no hdd disk of the node takes shards');
  await expect(node.store.append(shardOf(1, 'hdd'))).rejects.toMatchObject({ code: 'store-failed' });
  node.spaces.set(node.path(2), { totalBytes: 1e10, availableBytes: 1e9 });
  node.spaces.set(node.path(3), { totalBytes: 1e12, availableBytes: 1e12 });
  await node.add(2, 'hdd');
  await node.add(3);
  await node.ask({ action: 'set', disk: '1', kind: 'hdd' });
  await node.ask({ action: 'drain', disk: '1' });
  for (const write of WRITES) expect(await put(write, 'hdd')).toEqual({ nearFull: true });
  expect(node.shards).toEqual([0, WRITES.length, 0]);
  await expect(put(1, 'hdd', 1)).rejects.toThrow('every working hdd disk holds another shard');
  expect(await put(100)).toEqual({ nearFull: false });
  node.plan.storeOptions = { watermarks: { nearFull: 0.3, full: 0.2 } };
  await node.restart();
  await expect(put(101, 'hdd')).rejects.toMatchObject({
    code: 'store-full',
    message: expect.stringContaining('hdd'),
  });
});

test('a disk with shards of a class keeps its kind, and drains only to that kind', async () => {
  await start('ssd', 'hdd');
  for (const write of WRITES) await put(write, 'hdd');
  await expect(node.ask({ action: 'set', disk: '2', kind: 'ssd' })).rejects.toThrow('Drain it');
  await expect(node.ask({ action: 'drain', disk: '2' })).rejects.toThrow('Add a disk with `--kind hdd`');
  await node.add(3, 'hdd');
  node.link.whyTooFewOfKind = (kind, disks) => `${disks} ${kind} is too few`;
  await expect(node.ask({ action: 'drain', disk: '2' })).rejects.toThrow('1 hdd is too few');
  node.link = { whyLessTolerant: (kind, disks) => kind && `one of ${disks} ${kind} disks is needed` };
  await expect(node.ask({ action: 'drain', disk: '2' })).rejects.toThrow('one of 2 hdd disks is needed');
  node.link = {};
  await node.ask({ action: 'drain', disk: '2' });
  await node.untilStates('active', 'drained', 'active');
  expect(node.shards).toEqual([0, 0, WRITES.length]);
  await node.add(2, 'ssd');
  expect(await storedKinds()).toEqual(['ssd', 'ssd', 'hdd']);

  await node.ask({ action: 'remove', disk: '3', force: true });
  node.link.formerKind = () => Promise.resolve('hdd');
  await expect(node.add(3, 'ssd')).rejects.toThrow('Add it without --kind');
  await node.add(3);
  expect(kinds()).toEqual(['ssd', 'ssd', 'hdd']);
});

test('without classes, a drain that lowers the fault tolerance is accepted with a warning', async () => {
  await node.start(2);
  node.link = { whyLessTolerant: () => 'fewer nodes could fail' };
  const { warnings } = await node.ask({ action: 'drain', disk: '2' });
  expect(warnings).toEqual([expect.stringContaining('Without disk 2, fewer nodes could fail')]);
  await node.untilStates('active', 'drained');
});

test('the last disk of a kind turns read-only, and only the shards of no class go to another kind', async () => {
  await start('hdd');
  const golden = JSON.parse(await readFile('test/golden/storage-classes/object-v1.json', 'utf8'));
  for (const [write, diskKind] of [[1], [2, 'hdd']] as const) {
    const blobs = [{ ...golden.blobs[0], write: keyOf(write).writeId, diskKind }];
    const record = Buffer.from(JSON.stringify({ bucket: 'id', key: 'key', record: { ...golden, blobs } }));
    await node.store.putSmall({ ...shardOf(write, diskKind), record });
  }
  // Its embedded record cannot be decoded.
  await put(3);
  await node.add(2, 'ssd');
  node.fail(1, 'EROFS', FILE_WRITES);
  await until(async () => (await node.ask({})).moves[0]?.stuck_shards === 2, 20_000);
  await until(async () => node.holders(keyOf(1)).length === 2, 20_000);
  expect([1, 2, 3].map((write) => node.holders(keyOf(write)))).toEqual([[1, 2], [1], [1]]);
});

test('a shard leaves the other kind of disk only once a working disk of its own kind has it', async () => {
  const keepOnSsd = () => node.store.keep({ ...keyOf(1), diskKind: 'ssd' });
  await start('hdd', 'ssd');
  await put(1, 'hdd');
  expect([await keepOnSsd(), node.holders(keyOf(1))]).toEqual([false, [1]]);
  await put(1, 'ssd');
  const [, copy] = node.holders(keyOf(1));
  expect([await node.store.keep(keyOf(1)), node.holders(keyOf(1))]).toEqual([true, [1, copy]]);
  jest.spyOn(node.disks.all[copy - 1].store, 'verify').mockResolvedValueOnce({ kind: 'damaged' });
  expect([await keepOnSsd(), node.holders(keyOf(1))]).toEqual([false, [1, copy]]);
  expect([await keepOnSsd(), node.holders(keyOf(1))]).toEqual([true, [copy]]);
});

test('a shard does not count as moved while a held disk of another kind keeps its copy', async () => {
  const keepOnSsd = () => node.store.keep({ ...keyOf(1), diskKind: 'ssd' });
  await start('hdd', 'ssd');
  await put(1, 'hdd');
  await put(1, 'ssd');
  node.disks.all[0].checkFailure = 'its history cannot be checked';
  await expect(keepOnSsd()).rejects.toThrow(/disk 1 is held/);
  expect(node.holders(keyOf(1))).toEqual([1, 2]);
  node.disks.all[0].checkFailure = undefined;
  expect([await keepOnSsd(), node.holders(keyOf(1))]).toEqual([true, [2]]);
});

test('a drain does not take a copy on another kind of disk for the shard of a class', async () => {
  node.plan.kindOfBlob = async () => 'ssd';
  await start('hdd', 'ssd', 'ssd');
  await until(async () => node.disks.all.every(({ entry }) => !entry.hasDuplicates), 20_000);
  await put(1, 'hdd');
  await put(1, 'ssd');
  const [, ssd] = node.holders(keyOf(1));
  await node.ask({ action: 'drain', disk: String(ssd) });
  await until(async () => node.states[ssd - 1] === 'drained', 20_000);
  expect(node.holders(keyOf(1))).toContain(ssd === 2 ? 3 : 2);
});

test.each([1, 2])('of two copies, that on the kind of its class stays when disk %i returns', async (disk) => {
  node.plan.kindOfBlob = async () => 'ssd';
  await start('ssd');
  // The second shard of the write makes the SSD the worse place otherwise.
  for (const index of [0, 1]) await put(1, 'ssd', index);
  node.detectedKinds.set(node.path(2), 'hdd');
  await node.add(2, 'hdd');
  await until(async () => node.disks.all.every(({ entry }) => !entry.hasDuplicates), 20_000);
  await put(1, 'hdd');
  await node.restart(() => node.unmount(disk));
  await node.restart(() => node.mount(disk));
  await until(async () => !node.disks.all[disk - 1].entry.hasDuplicates, 20_000);
  expect(node.holders(keyOf(1))).toEqual([1]);
});

test('a disk is full when it refuses shards, which it does before it reaches the watermark', async () => {
  node.plan.storeOptions = { watermarks: { nearFull: 0.15, full: 0.05 } };
  node.spaces.set(node.path(1), { totalBytes: 1e8, availableBytes: 5e6 + BYTES / 2 });
  await start('ssd');
  await expect(put(1, 'ssd')).rejects.toMatchObject({ code: 'store-full' });
  expect(kindSpace(node.disks, 'ssd')).toMatchObject({ active_disks: 1, full_disks: 1 });
});

test('with classes, only disks of one kind are balanced', async () => {
  for (const disk of [2, 3, 4]) node.spaces.set(node.path(disk), { totalBytes: 1e6, availableBytes: 1e6 });
  await start('hdd', 'ssd');
  for (const write of WRITES) await put(write, 'ssd');
  await node.add(3, 'hdd');
  await node.add(4, 'ssd');
  await until(() => Promise.resolve(node.shards[3]! > 0 && !node.disks.all[1]!.entry.hasDuplicates));
  expect([node.shards[0], node.shards[2]]).toEqual([0, 0]);
});

test('a shard that was rebuilt on another kind of disk is stored once after its disk returns', async () => {
  await start('ssd', 'hdd');
  await put(1, 'hdd');
  await node.restart(() => node.unmount(2));
  await node.rebuild(keyOf(1), BYTES);
  await node.restart(() => node.mount(2));
  await until(() => Promise.resolve(!node.disks.all[1]!.entry.hasDuplicates));
  expect(node.holders(keyOf(1))).toHaveLength(1);
});

test('SSDs serve reads and writes while the hard disks are blocked, without a look at their indexes', async () => {
  await start('hdd', 'hdd', 'ssd');
  node.plan.tickMs = 60_000;
  await node.restart();
  const runtime = { clock: systemClock, logger: silentLogger, metrics: noMetrics };
  const { local } = new ShardServer({ ...runtime, store: node.store, uploadsMax: 8 });
  const holds = [node.hold(1), node.hold(2)];
  const blocked = WRITES.map((write) => local.putSmall(shardOf(write, 'hdd')));
  const hardDisks = node.disks.all.slice(0, 2);
  const others = hardDisks.flatMap((disk) => WRITES.map(() => disk.files.statfs(disk.path)));
  try {
    await until(() => Promise.resolve(hardDisks[0]!.writers + hardDisks[1]!.writers === 8));
    const lookups = hardDisks.map((disk) => jest.spyOn(disk, 'lookUp'));
    await local.putSmall(shardOf(100, 'ssd'));
    expect(await load(node.store, keyOf(100))).toEqual(bytesOf(keyOf(100), BYTES));
    expect(lookups.map(({ mock }) => mock.calls.length)).toEqual([0, 0]);
    expect(holds[0]!.held() + holds[1]!.held()).toBeLessThanOrEqual(POOL_THREADS / 2);
  } finally {
    for (const { release } of holds) release();
  }
  await Promise.all([...blocked, ...others]);
});

test('a put carries its kind in one more byte of the header', () => {
  const [plain, named] = [encodeSmallPut(shardOf(1)), encodeSmallPut(shardOf(1, 'hdd'))];
  expect([plain.readUInt32BE(2), named.readUInt32BE(2), named[63]]).toEqual([57, 58, 1]);
  expect([plain, named].map((message) => decodeSmallPut(message)?.diskKind)).toEqual([undefined, 'hdd']);
  expect(() => decodeSmallPut(named.fill(2, 63, 64))).toThrow('kind 2 of disk is not known');
});
