// Adding, draining, removing and replacing disks, and what is refused.

import { cp, mkdir, open, readdir, readFile, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';
import {
  clusterFingerprint,
  readDiskList,
  readLabel,
  writeDiskList,
  writeLabel,
} from '../../../../src/storage/disks/disk-records.ts';
import { nodeId } from '../../../../src/base/core/ids.ts';
import { configuredDiskPath } from '../../../../src/storage/disks/configured-disk.ts';
import { DiskNode } from '../../../support/disk-node.ts';
import {
  bytesOf,
  hashOf,
  keyOf,
  load,
  MASTER_KEY,
  recordOf,
  store,
} from '../../../support/segment-stores.ts';
import { until } from '../../../support/until.ts';

jest.setTimeout(120_000);

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

const GOLDEN = fileURLToPath(new URL('../../../golden/disks', import.meta.url));
const KEYS = Array.from({ length: 200 }, (_, at) => keyOf(Math.floor(at / 2) + 1, at % 2));
const lengthOf = ({ writeId }: (typeof KEYS)[number]) => (writeId.endsWith('0') ? 150_000 : 300);

async function fill(disks: number) {
  await node.start(disks);
  await Promise.all(KEYS.map((key) => store(node.store, key, lengthOf(key))));
}

async function expectReadable(keys = KEYS) {
  for (const key of keys)
    expect((await load(node.store, key))?.equals(bytesOf(key, lengthOf(key)))).toBe(true);
}

async function snapshot() {
  // This waits for a write of the list that a failure has started.
  await node.disks.exchange({});
  // The mover may rewrite the list at any time, to note that a disk has no duplicates.
  const names = (await readdir(node.base, { recursive: true })).filter(
    (name) => !/(probe|\.new)$/.test(name),
  );
  const list = await readFile(node.directory.diskListFile, 'utf8');
  return {
    names: names.sort(),
    list: list.replaceAll(/"(hasDuplicates|crc32)": \w+/g, ''),
    states: node.states,
  };
}

async function expectRefusal(
  request: Parameters<DiskNode['ask']>[0],
  words: string,
  code = 'InvalidRequest',
) {
  const before = await snapshot();
  const answer = node.ask(request);
  await expect(answer).rejects.toMatchObject({ code, message: expect.stringContaining(words) });
  // On another machine, a command without --node would change a disk of that machine.
  await expect(answer).rejects.not.toThrow(/`predastore disk (?![^`]* --node \d)/);
  expect(await snapshot()).toEqual(before);
}

test('unsuitable directories are refused, and nothing changes', async () => {
  await node.start(2);
  const at = (name: string) => join(node.base, name);
  for (const name of ['full', 'theirs/below', 'neighbor', 'disk2/inner', 'node-1/inner'])
    await mkdir(at(name), { recursive: true });
  await writeFile(at('full/photo.jpg'), '');
  await symlink(node.path(2), at('link'));
  await cp(node.path(2), at('clone'), { recursive: true });
  await writeLabel(at('theirs'), { cluster: 'theirs', node: 1, disk: 2 });
  await writeLabel(at('neighbor'), { cluster: 'ours', node: 7, disk: 2 });
  const cases = {
    [`${node.path(2)}/`]: 'is disk 2',
    [node.path(1)]: 'is disk 1',
    [at('link')]: 'is disk 2',
    [at('link/inner')]: 'is inside disk 2',
    [node.base]: 'contains disk 1',
    [at('node-1/inner')]: 'inside the data directory',
    [at('clone')]: 'a copy of disk 2',
    [at('full')]: 'is not empty',
    [at('full/photo.jpg')]: 'is not a directory',
    [at('theirs')]: 'a disk of another cluster',
    [at('theirs/below')]: 'a disk of node 1',
    [at('neighbor')]: 'a disk of node 7',
    [at('absent')]: 'does not exist',
    relative: 'not an absolute path',
  };
  for (const [path, words] of Object.entries(cases)) await expectRefusal({ action: 'add', path }, words);
  await expectRefusal({ action: 'drain', disk: '9' }, 'no disk 9', 'NoSuchDisk');
  await expectRefusal({ action: 'drain', disk: '2', force: true }, 'force has no effect');
  await expectRefusal({ action: 'drain', disk: '2', node: 2 }, 'not node 2');
  await expectRefusal({ action: 'replace', disk: '2' }, 'can still be read');
});

test('a drain is refused without room, below what the erasure code needs, and for the last disk', async () => {
  // A twentieth of a disk is never room for shards.
  node.spaces.set(node.path(1), { totalBytes: 60 * 2 ** 20, availableBytes: 3.5 * 2 ** 20 });
  await fill(2);
  await expectRefusal({ action: 'drain', disk: '2' }, 'have room for 512 KiB');
  await expectRefusal({ action: 'remove', disk: '2' }, 'still holds 100 shards');
  node.link.whyTooFew = (disks) => `${disks} are too few`;
  await expectRefusal({ action: 'drain', disk: '1' }, '1 are too few');
  await expectRefusal({ action: 'remove', disk: '1', force: true }, '1 are too few');
  node.link = {};
  await node.ask({ action: 'remove', disk: '1', force: true });
  await expectRefusal({ action: 'drain', disk: '2' }, 'the last active disk');
});

test('only the removal of a disk with shards refuses the pending writes', async () => {
  let refusals = 0;
  node.link.refusePendingWrites = async () => void (refusals += 1);
  await fill(2);
  await node.add(3);
  await node.ask({ action: 'remove', disk: '3' });
  expect(refusals).toBe(0);
  await node.ask({ action: 'remove', disk: '2', force: true });
  expect(refusals).toBeGreaterThan(0);
});

test('a disk with shards stays listed until the pending writes have been refused', async () => {
  await fill(2);
  const code = 'ServiceUnavailable';
  node.link.refusePendingWrites = () => Promise.reject(new S3Error(code, 'no leader'));
  await expectRefusal({ action: 'remove', disk: '2', force: true }, 'no leader', code);
  await rename(node.path(2), join(node.base, 'away'));
  await node.restart();
  await mkdir(join(node.base, 'new'));
  const replace = { action: 'replace', disk: '2', path: join(node.base, 'new'), force: true } as const;
  await expect(node.ask(replace)).rejects.toMatchObject({ code });
  expect(node.states[1]).toBe('failed');
  node.link = {};
  expect(await node.ask(replace)).toMatchObject({ disk: 2 });
});

test('a drain keeps every shard readable and apart from its neighbors, and resumes after a restart', async () => {
  node.bytesPerSecond = 50_000;
  await fill(3);
  await node.ask({ action: 'drain', disk: node.path(1) });
  expect(node.offers.at(-1)!.disks).toBe(2);
  await until(async () => (await node.ask({})).moves[0]!.moved_shards > 0);
  expect(validateReply('AdminDisks', await node.ask({}))).toBeUndefined();
  node.bytesPerSecond = 1e12;
  await node.restart();
  do await expectReadable();
  while (node.states[0] !== 'drained');
  expect(node.shards).toEqual([0, 100, 100]);
  for (const key of KEYS)
    expect(node.holders(key)).not.toEqual(node.holders({ ...key, index: 1 - key.index }));
  await node.ask({ action: 'remove', disk: '1' });
  await node.restart(() => rm(node.path(1), { recursive: true }));
  expect(node.status.disks.map(({ disk }) => disk)).toEqual([2, 3]);
  await expectReadable();
});

// One shard at a time, because two held reads would take all threads of the disk, and the change needs one.
test.each([
  ['deleted', (key) => node.store.delete([key]), undefined],
  ['replaced', (key) => node.rebuild(key, 5, Buffer.from('newer')), 'newer'],
])('a shard that is %s while it is being copied does not come back', async (_name, change, content) => {
  // The held read must not count as a stall, for which the change would wait.
  node.plan.tickMs = 60_000;
  await node.start();
  const key = keyOf(1);
  await store(node.store, key, 100_000);
  await node.add(2);
  let isHeld = false;
  let resume = (): void => undefined;
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  node.hooks.set(node.path(1), (operation, path) => {
    if (isHeld || operation !== 'pread' || !path.endsWith('.seg')) return undefined;
    isHeld = true;
    return resumed;
  });
  await node.ask({ action: 'drain', disk: '1' });
  await until(() => isHeld && node.disks.all[1]!.writers > 0);
  await change(key);
  resume();
  await until(() => node.states[0] === 'drained' && node.disks.all[1]!.writers === 0);
  expect(await node.store.keys(undefined, 10)).toEqual(content === undefined ? [] : [key]);
  expect((await load(node.store, key))?.toString()).toBe(content);
});

test('a drained disk that shares its file system with the metadata must stay mounted', async () => {
  await node.start(2);
  await node.ask({ action: 'drain', disk: '1' });
  await until(async () => (await node.ask({})).moves[0]?.complete === true);
  expect((await node.ask({})).moves).toMatchObject([{ disk: 1, holds_metadata: true }]);
  const { warnings } = await node.ask({ action: 'remove', disk: '1' });
  expect(warnings).toEqual([expect.stringContaining('Do not unmount or wipe disk 1')]);
});

test('a drain waits for a write that began before it', async () => {
  await node.start();
  const key = keyOf(1);
  const writer = await node.store.append({ key, objectHash: hashOf(key), lengthBytes: 300 });
  await node.add(2);
  await node.ask({ action: 'drain', disk: '1' });
  expect(node.states).toEqual(['draining', 'active']);
  await expect(node.ask({ action: 'remove', disk: '1' })).rejects.toThrow('still holds 1 shard');
  await writer.write(bytesOf(key, 300));
  await writer.commit(recordOf(key));
  await node.untilStates('drained', 'active');
  await expectReadable([key]);
});

test('shards without a separate disk stay, are reported, and move when a disk is added', async () => {
  await fill(2);
  await node.ask({ action: 'drain', disk: '2' });
  await until(async () => (await node.ask({})).moves[0]!.stuck_shards === 100);
  expect(node.status.disks[1]!.problem).toContain('100 shards cannot be moved');
  await node.add(3);
  await node.untilStates('active', 'drained', 'active');
  await node.ask({ action: 'add', path: node.path(2) });
  expect(node.states).toEqual(['active', 'active', 'active']);
  await expectReadable();
});

test('a damaged shard is not copied or dropped, and is handed to repair', async () => {
  await node.start();
  await store(node.store, keyOf(1), 100_000);
  await node.add(2);
  const name = (await readdir(join(node.path(1), 'segments'))).find((one) => one.endsWith('.seg'))!;
  const file = await open(join(node.path(1), 'segments', name), 'r+');
  await file.write('damage', 50_000);
  await file.close();
  await node.ask({ action: 'drain', disk: '1' });
  await until(() => Promise.resolve(node.damaged.length > 0));
  expect(node.shards).toEqual([1, 0]);
  await node.rebuild(keyOf(1), 100_000);
  expect(node.states).toEqual(['drained', 'active']);
});

test('a failed disk is replaced under its id, and the old one can be added again with its shards', async () => {
  await fill(2);
  await node.unmount(2);
  await node.untilStates('active', 'failed');
  await expectRefusal({ action: 'add', path: node.path(2) }, 'disk replace 2');
  await expectRefusal({ action: 'drain', disk: '2' }, 'has failed');
  await expectRefusal({ action: 'remove', disk: '2' }, 'may hold shards');
  await node.ask({ action: 'replace', disk: '2' });
  expect(node.events.at(-1)).toBe('disk 2 was replaced');
  await node.restart();
  expect(node.shards).toEqual([100, 0]);
  expect((await node.ask({ action: 'add', path: join(node.base, 'away2') })).disk).toBe(3);
  await expectReadable();
});

test('a disk that is mounted at a new path keeps its id, and a lost list loses no shards', async () => {
  await fill(2);
  await node.restart(() => rename(node.path(2), node.path(5)));
  expect((await node.ask({ action: 'add', path: node.path(5) })).disk).toBe(2);
  await expectReadable();
  await node.restart(() => rm(node.directory.diskListFile));
  await node.ask({ action: 'add', path: node.path(5) });
  await expectReadable();
});

test('a disk of another node in the place of a listed one is left alone', async () => {
  await node.start(2);
  const other = await DiskNode.create();
  other.plan.owner = { cluster: 'ours', node: 7 };
  await other.start();
  await other.store.close();
  await node.restart(async () => {
    await node.unmount(2);
    await rename(other.path(1), node.path(2));
  });
  await other.close();
  expect(node.status.disks[1]).toMatchObject({ state: 'failed', problem: expect.stringContaining('node 7') });
  await expectRefusal({ action: 'replace', disk: '2' }, 'a disk of node 7');
});

test('the golden list and label of version 1 are read and written unchanged; a newer list is refused', async () => {
  const golden = { ...node.directory, diskListFile: join(GOLDEN, 'disks.json') };
  await writeDiskList(node.directory, (await readDiskList(golden))!);
  const label = (await readLabel(GOLDEN))!;
  expect(label).toEqual({ cluster: clusterFingerprint(MASTER_KEY), node: 2, disk: 3 });
  await writeLabel(node.directory.path, label);
  for (const name of ['disks.json', 'label.json'])
    expect(await readFile(join(node.directory.path, name), 'utf8')).toBe(
      await readFile(join(GOLDEN, name), 'utf8'),
    );
  await expect(node.start()).rejects.toThrow('lists the disks of node 2');
  const list = await readFile(node.directory.diskListFile, 'utf8');
  await writeFile(node.directory.diskListFile, list.replace('5f1d', '5f1e'));
  await expect(node.start()).rejects.toThrow('fails its checksum');
  await writeFile(node.directory.diskListFile, '{"v":2}');
  await expect(node.start()).rejects.toThrow('a newer release wrote it');
});

test('the data_dir of a blob node is the first disk of a new node, and is not created again', async () => {
  const configure = async () => {
    const own = { id: nodeId(1), locations: { shardDirectory: node.path(2) } };
    node.plan.configuredPath = await configuredDiskPath(own, node.directory);
  };
  await expect(configure()).rejects.toThrow('does not exist');
  await mkdir(node.path(2));
  await configure();
  await node.start();
  expect(node.status.disks).toMatchObject([{ disk: 1, path: join(node.path(2), 'shards-1') }]);
  await node.restart(() => node.unmount(2).then(configure));
  await node.admin.addConfigured();
  expect(node.states).toEqual(['failed']);
  expect(await readdir(node.path(2))).toEqual([]);
});

test('a data_dir that is configured later is added once, next to the existing shards', async () => {
  await node.start();
  await store(node.store, KEYS[0]!, 300);
  node.plan.configuredPath = node.path(2);
  await node.restart(() => mkdir(node.path(2)));
  await node.admin.addConfigured();
  expect(node.shards).toEqual([1, 0]);
  await node.ask({ action: 'remove', disk: '2' });
  await node.restart();
  await node.admin.addConfigured();
  expect(node.shards).toEqual([1]);
});

test('the status has the sync time of a disk, but not of one that has failed', async () => {
  await node.start(2);
  node.hooks.set(node.path(2), (operation) => (operation === 'datasync' ? systemClock.sleep(40) : undefined));
  await until(async () => node.status.disks[1].sync_ms >= 20);
  await node.unmount(2);
  await node.untilStates('active', 'failed');
  expect(node.status.disks[1]).not.toHaveProperty('sync_ms');
});

test('the choice of parity is stored only for a usable disk, and before the disk is listed', async () => {
  await node.start(1);
  await mkdir(node.path(2));
  const add = (confirm: () => Promise<string>) =>
    node.admin.answer({ action: 'add', node: 1, path: node.path(2) }, async () => confirm);
  const confirm = jest.fn(async () => `stored with ${node.states.length} disk`);
  node.fail(2, 'EIO');
  await expect(add(confirm)).rejects.toThrow(/EIO/);
  expect(confirm).not.toHaveBeenCalled();
  node.heal(2);
  await expect(add(() => Promise.reject(new Error('no metadata')))).rejects.toThrow('no metadata');
  expect(node.states).toEqual(['active']);
  expect(await add(confirm)).toMatchObject({ disk: 2, notice: 'stored with 1 disk' });
});
