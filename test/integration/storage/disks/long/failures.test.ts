// A disk that is unmounted, returns errors, hangs or turns read-only costs only its own shards.

import { readdirSync, statSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../../src/base/platform/clock.ts';
import {
  claimDataDirectory,
  forgetCrash,
  whileClaimed,
} from '../../../../../src/storage/data-directory/data-directory.ts';
import { mayHoldShards, requireKeyOfDisks } from '../../../../../src/storage/disks/stored-disks.ts';
import { DiskNode, systemError, WRITES } from '../../../../support/disk-node.ts';
import { bytesOf, keyOf, load, MASTER_KEY, openStore, store } from '../../../../support/segment-stores.ts';
import { until } from '../../../../support/until.ts';

jest.setTimeout(120_000);

let node: DiskNode;
beforeEach(async () => {
  node = await DiskNode.create();
});
afterEach(() => node.close());

const KEYS = Array.from({ length: 60 }, (_, at) => keyOf(at + 1));
const NEW_KEY = Buffer.alloc(32, 9);

/** Resolves with the shards of the first disk and of the second. */
async function fillTwo() {
  await node.start(2);
  await Promise.all(KEYS.map((key) => store(node.store, key, 300)));
  const on = (disk: number) => KEYS.filter((key) => node.holders(key).includes(disk));
  return [on(1), on(2)] as const;
}

async function expectReadable(keys: typeof KEYS) {
  for (const key of keys) expect(await load(node.store, key)).toEqual(bytesOf(key, 300));
}

test('a disk that is unmounted while running fails alone, and nothing is written to its mount point', async () => {
  const [kept, lost] = await fillTwo();
  const offer = node.offers.at(-1);
  await node.unmount(2);
  // A new segment or a key rotation replaces the state file by its path.
  await node.store.rotateMasterKey(NEW_KEY).catch(() => undefined);
  await node.untilStates('active', 'failed');
  expect(node.events.at(-1)).toBe('disk 2 failed');
  expect(node.offers.at(-1)).toEqual(offer);
  await expectReadable(kept);
  expect(await node.store.stat(lost[0]!)).toBeUndefined();
  await expect(node.store.read(lost[0]!)).rejects.toMatchObject({ code: 'store-failed' });
  await store(node.store, keyOf(100), 10);
  expect(await readdir(node.path(2))).toEqual([]);
  await node.mount(2);
  await node.untilStates('active', 'active');
  expect(node.events.at(-1)).toBe('disk 2 returned');
  node.plan.keys = { masterKey: NEW_KEY };
  await node.restart();
  await expectReadable(KEYS);
});

test('a returning disk loses its duplicates, and shows the deletions that it missed as orphans', async () => {
  const [, lost] = await fillTwo();
  const [deleted, ...rebuilt] = lost;
  await node.restart(() => node.unmount(2));
  expect(node.states).toEqual(['active', 'failed']);
  for (const key of rebuilt) await node.rebuild(key, 300);
  expect(await node.store.delete([deleted!])).toBe(0);
  await node.restart(() => node.mount(2));
  expect(await node.store.keys(undefined, 100)).toEqual(KEYS);
  await until(() => Promise.resolve(node.shards[1] === 1));
  await expectReadable(KEYS);
  expect(await node.store.delete([deleted!])).toBe(1);
});

test('the only disk is not formatted when it is unmounted at the start, and the node reports it', async () => {
  await node.start();
  await store(node.store, KEYS[0]!, 300);
  await node.restart(() => node.unmount(1));
  expect(node.status.disks).toMatchObject([{ state: 'failed', problem: expect.stringContaining('Mount') }]);
  await expect(store(node.store, keyOf(100), 10)).rejects.toMatchObject({ code: 'store-failed' });
  expect(await mayHoldShards(node.directory)).toBe(true);
  await node.mount(1);
  await node.untilStates('active');
  await expectReadable([KEYS[0]!]);
});

test('the store of an earlier release becomes disk 1, and is not replaced if it is unmounted', async () => {
  const earlier = await openStore(node.path(1));
  await store(earlier, KEYS[0]!, 300);
  await earlier.close();
  await writeFile(node.directory.maintenanceFile, '{}');
  await node.unmount(1);
  await node.start();
  await node.restart();
  expect(node.states).toEqual(['failed']);
  await node.restart(() => node.mount(1));
  await expectReadable([KEYS[0]!]);
});

test('a deleted `segments` starts empty, unless it was a file system of its own', async () => {
  await node.start();
  await store(node.store, KEYS[0]!, 300);
  node.spaces.set(node.path(1), { totalBytes: 2 ** 25, availableBytes: 2 ** 24 });
  await node.restart(() => rm(node.path(1), { recursive: true }));
  expect(node.status.disks).toMatchObject([{ state: 'active', shards: 0 }]);
  await node.restart(() => rm(node.path(1), { recursive: true }));
  expect(node.states).toEqual(['failed']);
  await mkdir(node.path(1));
  await expect(node.ask({ action: 'replace', disk: '1' })).rejects.toThrow('no disk seems to be mounted');
  await node.ask({ action: 'replace', disk: '1', force: true });
  await node.restart();
  expect(node.states).toEqual(['active']);
});

test('the remedy for the disk in the data directory names the recovery of the node', async () => {
  await fillTwo();
  node.fail(1, 'EIO');
  await node.untilStates('failed', 'active');
  expect(node.status.disks[0]!.problem).toMatch(/also holds the data directory.*predastore recover/);
});

test('a disk that returns errors fails, and new shards go to the other one', async () => {
  const [kept] = await fillTwo();
  node.fail(2, 'EIO');
  await node.untilStates('active', 'failed');
  expect(node.status.disks[1]!.problem).toContain('disk replace 2');
  await Promise.all([100, 101, 102].map((number) => store(node.store, keyOf(number), 10)));
  await expectReadable(kept);
  await node.restart();
  expect(node.states).toEqual(['active', 'failed']);
  node.heal(2);
  await node.ask({ action: 'add', path: node.path(2) });
  await expectReadable(KEYS);
});

test.each(['EIO', 'EROFS'])(
  'the only disk stays readable while writes get %s, also after a restart',
  async (code) => {
    await node.start();
    await Promise.all(KEYS.map((key) => store(node.store, key, 300)));
    node.fail(1, code, WRITES);
    await node.untilStates('read-only');
    await expectReadable(KEYS);
    await node.restart();
    expect(node.states).toEqual(['read-only']);
    await expectReadable(KEYS);
    await expect(store(node.store, keyOf(100), 10)).rejects.toMatchObject({ code: 'store-failed' });
    expect(await node.store.delete(KEYS)).toBe(0);
    node.heal(1);
    await node.untilStates('active');
    await store(node.store, keyOf(100), 300);
    await expectReadable([...KEYS, keyOf(100)]);
  },
);

test('a disk that is read-only after a crash serves the shards that its index lacks, and is not changed', async () => {
  node.plan.storeOptions = { watermarks: { nearFull: 0, full: 0 }, lateness: { msMax: 1e8, rowsMax: 1e6 } };
  await node.start();
  for (const key of KEYS) await store(node.store, key, 300);
  const image = join(node.base, 'image');
  await cp(node.path(1), image, { recursive: true, filter: (path) => !path.endsWith('probe') });
  const changes: string[] = [];
  const index = await readFile(join(image, 'index/data.mdb'));
  node.plan.keys = { masterKey: NEW_KEY, previousMasterKey: MASTER_KEY };
  await node.restart(async () => {
    await rm(node.path(1), { recursive: true });
    await rename(image, node.path(1));
    node.hooks.set(node.path(1), (operation, path) => {
      if (!WRITES.includes(operation)) return undefined;
      if (!path.endsWith('probe')) changes.push(`${operation} ${path}`);
      throw systemError('EROFS');
    });
  });
  await expectReadable(KEYS);
  await node.store.close();
  expect(changes).toEqual([]);
  expect(index.equals(await readFile(join(node.path(1), 'index/data.mdb')))).toBe(true);
});

test('the copies of a read-only disk go after a restart, although the list of disks was not writable', async () => {
  const [, rescued] = await fillTwo();
  const list = join(node.directory.path, 'disks.json');
  // The node may write the list again between the two steps.
  await until(() => rename(list, `${list}.kept`).then(() => mkdir(list).then(() => true)));
  node.fail(2, 'EROFS', WRITES);
  await until(() => rescued.every((key) => node.holders(key).length === 2));
  await rm(list, { recursive: true });
  await rename(`${list}.kept`, list);
  await node.restart(async () => node.heal(2));
  await until(() => KEYS.every((key) => node.holders(key).length === 1));
  await expectReadable(KEYS);
});

test('a read-only disk without an index fails, and the node starts', async () => {
  await node.start();
  await store(node.store, KEYS[0]!, 300);
  await node.restart(async () => {
    await rm(join(node.path(1), 'index'), { recursive: true });
    node.fail(1, 'EROFS', WRITES);
  });
  expect(node.status.disks).toMatchObject([
    { state: 'failed', problem: expect.stringContaining('no index') },
  ]);
});

test('a dead disk fails although the page cache still answers reads', async () => {
  await fillTwo();
  node.fail(2, 'EIO', [...WRITES, 'readUncached']);
  await until(() => Promise.resolve(node.events.includes('disk 2 failed')));
  expect(node.events).not.toContain('disk 2 became read-only');
});

test('a disk that fails the writes of shards but not its probe becomes read-only', async () => {
  // The errors count only within 150 ticks.
  node.plan.tickMs = 1000;
  await fillTwo();
  node.hooks.set(node.path(2), (operation, path) => {
    if (operation === 'datasync' && /\.(seg|idx)$/.test(path)) throw systemError('EIO');
    return undefined;
  });
  for (let write = 100; write < 140; write += 1)
    await Promise.allSettled([0, 1].map((index) => store(node.store, keyOf(write, index), 10)));
  await node.untilStates('active', 'read-only');
  await expectReadable(KEYS);
  expect(node.events).not.toContain('disk 2 failed');
});

test('bad sectors in one file do not fail a disk', async () => {
  const [, bad] = await fillTwo();
  let probes = 0;
  node.hooks.set(node.path(2), (operation, path) => {
    if (operation === 'datasync' && path.endsWith('probe')) probes += 1;
    if (operation === 'pread' && path.endsWith('.idx')) throw systemError('EIO');
    return undefined;
  });
  for (let round = 0; round < 50; round += 1) await expect(load(node.store, bad[0]!)).rejects.toThrow('EIO');
  await until(() => Promise.resolve(probes >= 2));
  expect(node.events).not.toContain('disk 2 failed');
});

test.each([
  ['streams', (key: (typeof KEYS)[number]) => load(node.store, key)],
  ['short reads', async (key: (typeof KEYS)[number]) => node.store.readShort(key, { start: 0, end: 300 })],
])(
  'a hung disk takes few threads, releases its %s, and is used again when it answers',
  async (_what, read) => {
    const [kept, stuck] = await fillTwo();
    await expectReadable(KEYS);
    const { release, held } = node.hold(2);
    const reads = Promise.allSettled(stuck.map(read));
    await expectReadable(kept);
    expect(new Set((await reads).map(({ status }) => status))).toEqual(new Set(['rejected']));
    expect(node.states).toEqual(['active', 'failed']);
    expect(node.events.at(-1)).toBe('disk 2 hung');
    expect(held()).toBeLessThanOrEqual(4);
    await store(node.store, keyOf(100), 10);
    release();
    await node.untilStates('active', 'active');
    await expectReadable(KEYS);
    await until(async () => (await node.store.status()).pinnedSegments === 0);
  },
);

test('the index of a stalled disk is not touched, and the other disk is not delayed', async () => {
  node.plan.tickMs = 200;
  const [kept, stuck] = await fillTwo();
  const disk = node.disks.all[1]!;
  const spies = (
    ['holds', 'indicesOf', 'read', 'readShort', 'stat', 'keys', 'append', 'delete'] as const
  ).map((name) => jest.spyOn(disk.store!, name));
  const { release } = node.hold(2, ['statfs']);
  await until(() => Promise.resolve(disk.isSlow));
  for (const spy of spies) spy.mockClear();
  const waiting = Promise.all([
    load(node.store, stuck[0]!),
    node.store.stat(stuck[0]!),
    node.store.keys(undefined, 1),
    node.store.delete([stuck[1]!]),
    node.store.readShort(stuck[0]!, { start: 0, end: 1 }),
    ...[0, 1].map((index) => store(node.store, keyOf(101, index), 10)),
  ]);
  await expectReadable(kept.slice(0, 3));
  await store(node.store, keyOf(100), 10);
  expect(spies.map((spy) => spy.mock.calls.length)).toEqual(spies.map(() => 0));
  release();
  const [bytes, stat, page, deleted] = await waiting;
  expect([bytes, stat?.lengthBytes, page.length, deleted]).toEqual([bytesOf(stuck[0]!, 300), 300, 1, 1]);
});

test('the indexes of several disks are read into the page cache', async () => {
  let isRead = false;
  node.hooks.set(node.path(2), (operation, path) => {
    isRead ||= operation === 'pread' && path.endsWith('data.mdb');
    return undefined;
  });
  await node.start(2);
  await until(() => Promise.resolve(isRead));
  expect(node.states).toEqual(['active', 'active']);
});

/** Makes the current index of a disk unreadable. A rebuilt one is another file, and can be read. */
async function breakIndex(disk: number, sizeBytes?: number): Promise<void> {
  const file = join(node.path(disk), 'index/data.mdb');
  if (sizeBytes !== undefined) await truncate(file, sizeBytes);
  const { ino } = statSync(file);
  node.hooks.set(node.path(disk), (operation, path) => {
    if (operation === 'pread' && path === file && statSync(file).ino === ino) throw systemError('EIO');
    return undefined;
  });
}

const wasRebuilt = (disk: number) =>
  readdirSync(node.path(disk)).some((name) => name.startsWith('index.old'));

test.each([1, 2])(
  'an index with a bad sector is rebuilt at the start of a node with %i disks',
  async (disks) => {
    await node.start(disks);
    await Promise.all(KEYS.map((key) => store(node.store, key, 300)));
    await node.restart(() => breakIndex(disks));
    await node.untilStates(...Array(disks).fill('active'));
    expect(wasRebuilt(disks)).toBe(true);
    await expectReadable(KEYS);
  },
);

test('an index is kept if its errors pass, because a rebuild would lose the shards of a missing sidecar', async () => {
  await node.start();
  await Promise.all(KEYS.map((key) => store(node.store, key, 300_000)));
  await node.restart(async () => {
    const segments = join(node.path(1), 'segments');
    for (const name of await readdir(segments)) if (name.endsWith('.idx')) await rm(join(segments, name));
    await breakIndex(1);
  });
  const problem = expect.stringContaining(
    'If the error persists, stop the node, run `s3d rebuild-index --disk 1`',
  );
  expect(node.status.disks).toMatchObject([{ state: 'failed', problem }]);
  node.heal(1);
  await node.untilStates('active');
  expect(wasRebuilt(1)).toBe(false);
  for (const key of KEYS) expect(await load(node.store, key)).toEqual(bytesOf(key, 300_000));
});

test('an index is kept if its errors pass during the rebuild', async () => {
  await node.start();
  await Promise.all(KEYS.map((key) => store(node.store, key, 300)));
  let isFailing = true;
  await node.restart(async () => {
    node.hooks.set(node.path(1), (operation, path) => {
      if (path.includes('index.rebuild')) isFailing = false;
      if (isFailing && operation === 'pread' && path.endsWith('index/data.mdb')) throw systemError('EIO');
      return undefined;
    });
  });
  expect([isFailing, wasRebuilt(1), node.states]).toEqual([false, false, ['active']]);
  await expectReadable(KEYS);
});

test('a large index is searched for bad sectors only after a crash, even if a command ran since', async () => {
  await node.start();
  await node.restart(() => breakIndex(1, 65 * 2 ** 20));
  expect(wasRebuilt(1)).toBe(false);
  node.heal(1);
  await node.add(2);
  await Promise.all(KEYS.map((key) => store(node.store, key, 300)));
  await node.restart(async () => {
    await breakIndex(1);
    // The command finds a record that was not released. The last claim is that of a new process.
    await claimDataDirectory(node.directory);
    await whileClaimed(node.directory, async () => undefined);
    forgetCrash(node.directory);
    await claimDataDirectory(node.directory);
  });
  await node.untilStates('active', 'active');
  expect([wasRebuilt(1), node.status.disks[0]?.problem]).toEqual([true, undefined]);
  await expectReadable(KEYS);
});

test('a bad sector that appears in an index fails the disk until the index is rebuilt', async () => {
  await fillTwo();
  await breakIndex(2);
  await until(() => Promise.resolve(node.events.at(-1) === 'disk 2 returned'), 60_000);
  expect([node.events.at(-2), wasRebuilt(2)]).toEqual(['disk 2 failed', true]);
  await expectReadable(KEYS);
});

test('a read-only disk whose index has a bad sector fails, and is named', async () => {
  await fillTwo();
  await node.restart(async () => {
    node.hooks.set(node.path(2), (operation, path) => {
      if (operation === 'pread' && path.endsWith('data.mdb')) throw systemError('EIO');
      if (WRITES.includes(operation)) throw systemError('EROFS');
      return undefined;
    });
  });
  const problem = expect.stringContaining(`${node.path(2)}/index/data.mdb cannot be read`);
  expect(node.status.disks).toMatchObject([{ state: 'active' }, { state: 'failed', problem }]);
});

test('a paused process does not fail a disk that has an operation running', async () => {
  const [, slow] = await fillTwo();
  const { release, held } = node.hold(2, ['pread']);
  const read = load(node.store, slow[0]!);
  await until(() => Promise.resolve(held() > 0));
  // Longer than a disk may hang.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
  await systemClock.sleep(1);
  release();
  expect(await read).toHaveLength(300);
  expect(node.events).not.toContain('disk 2 hung');
});

test.each([
  ['EROFS', false],
  ['EIO', false],
  ['EROFS', true],
])(
  'a disk whose writes get %s (from the start: %s) is read, is copied, and can be removed',
  async (code, atStart) => {
    await fillTwo();
    const fail = () => Promise.resolve(node.fail(2, code, WRITES));
    await (atStart ? node.restart(fail) : fail());
    await node.untilStates('active', 'read-only');
    await expectReadable(KEYS);
    await store(node.store, keyOf(100), 10);
    await until(async () => (await node.ask({})).moves[0]?.complete === true);
    // All disks of this test share a file system.
    const { warnings } = await node.ask({ action: 'remove', disk: '2' });
    expect(warnings).toEqual([expect.stringContaining('still holds the data directory')]);
    await expectReadable(KEYS);
  },
);

test('a disk that missed a key rotation fails alone, until the previous key is given', async () => {
  await fillTwo();
  await node.restart(() => node.unmount(1));
  expect(await node.store.rotateMasterKey(NEW_KEY)).toBe('rotated');
  node.plan.keys = { masterKey: NEW_KEY };
  await node.restart(() => node.mount(1));
  expect(node.states).toEqual(['failed', 'active']);
  const keyFile = join(node.directory.path, 'encryption.key');
  await requireKeyOfDisks(node.directory, { masterKey: NEW_KEY, previousMasterKey: undefined }, keyFile);
  const wrong = { masterKey: Buffer.alloc(32, 1), previousMasterKey: undefined };
  await expect(requireKeyOfDisks(node.directory, wrong, keyFile)).rejects.toMatchObject({
    code: 'invalid-key-file',
  });
  const kept = join(node.directory.path, 'kept.key');
  await writeFile(kept, NEW_KEY, { mode: 0o600 });
  await expect(requireKeyOfDisks(node.directory, wrong, keyFile)).rejects.toThrow(
    `${kept} holds that key. Run \`s3d rotate-key\``,
  );
  node.plan.keys = { masterKey: NEW_KEY, previousMasterKey: MASTER_KEY };
  await node.restart();
  await expectReadable(KEYS);
});

test('a disk that returns errors in many files fails, although its probe succeeds', async () => {
  node.plan.storeOptions = { watermarks: { nearFull: 0, full: 0 }, segmentBytesMax: 6000 };
  const [kept, bad] = await fillTwo();
  node.hooks.set(node.path(2), (operation, path) => {
    if (operation === 'pread' && path.endsWith('.idx')) throw systemError('EIO');
    return undefined;
  });
  await until(async () => {
    await Promise.allSettled(bad.map((key) => load(node.store, key)));
    return node.states.join() === 'active,failed';
  });
  await expectReadable(kept);
});
