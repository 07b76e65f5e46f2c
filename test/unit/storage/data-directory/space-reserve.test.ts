import { statSync } from 'node:fs';
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { SpaceReserve } from '../../../../src/storage/data-directory/space-reserve.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { FaultyFiles } from '../../../support/faulty-files.ts';
import { TestClock } from '../../../support/test-clock.ts';

const MIB = 1024 * 1024;
let directory: string;
let disk: { totalBytes: number; availableBytes: number };
let reserve: SpaceReserve;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'space-reserve-'));
  disk = { totalBytes: 1024 * MIB, availableBytes: 1024 * MIB };
  const files = { ...systemFiles, statfs: () => Promise.resolve({ type: 0xef53, ...disk }) };
  const directories = [directory, join(directory, 'missing'), directory];
  reserve = new SpaceReserve({ files, clock: new TestClock(), logger: silentLogger, directories });
});

afterEach(() => rm(directory, { recursive: true, force: true }));

const file = () => statSync(join(directory, 'space-reserve'), { throwIfNoEntry: false });

/** The size of the reserve after each look at a disk with so much free, all in MiB. */
async function sizesAt(...free: number[]): Promise<number[]> {
  const sizes = [];
  for (const mib of free) {
    disk.availableBytes = mib * MIB;
    await reserve.look();
    sizes.push((file()?.size ?? 0) / MIB);
  }
  return sizes;
}

test('the reserve allocates its space once for each file system', async () => {
  await writeFile(join(directory, 'space-reserve.new'), 'left by an earlier release');
  reserve.start();
  await reserve.stop();
  expect(await readdir(directory)).toEqual(['space-reserve']);
  expect(file()!.blocks * 512).toBeGreaterThanOrEqual(24 * MIB);
});

test.each([
  [32, 0],
  [128, 8],
  [1024, 24],
  [2 ** 20, 32],
])('a disk of %i MiB reserves %i MiB', async (total, reserved) => {
  disk.totalBytes = total * MIB;
  expect(await sizesAt(total)).toEqual([reserved]);
});

test('a short reserve grows by the room above the full watermark', async () => {
  await writeFile(join(directory, 'space-reserve'), Buffer.alloc(8 * MIB));
  expect(await sizesAt(30, 52, 55, 500)).toEqual([8, 8, 11, 24]);
});

test('a start on a full disk releases the reserve, and any other start keeps it', async () => {
  await sizesAt(500, 12);
  await reserve.makeRoom();
  expect(await readdir(directory)).toEqual(['space-reserve']);
  disk.availableBytes -= 1;
  await reserve.makeRoom();
  expect(await readdir(directory)).toEqual([]);
});

test('a running node releases half at once, and more when the free space has stopped falling', async () => {
  expect(await sizesAt(500, 0, 0, 0, 12, 500)).toEqual([24, 12, 12, 8, 8, 24]);
  expect(await sizesAt(11, 9, 5, 0, 0)).toEqual([12, 12, 12, 12, 8]);
});

test.each([
  ['fast', [0, 0, 0, 0, 0]],
  ['slow', [12, 11.9, 11.8, 0, 0]],
])('a %s program that takes all released space leaves enough for a start', async (_, free) => {
  expect((await sizesAt(500, ...free)).at(-1)).toBe(8);
  await reserve.makeRoom();
  expect(file()).toBeUndefined();
});

test('the second step also comes if the released half stays free, because compaction may need more', async () => {
  expect(await sizesAt(500, 0, 12, 16)).toEqual([24, 12, 8, 8]);
});

test('on Btrfs, each MiB is an extent of its own, and a release is committed', async () => {
  let commits = 0;
  const files = Object.assign(new FaultyFiles(), {
    space: Object.assign(disk, { type: 0x9123683e }),
    syncFileSystem: async () => void (commits += 1),
  });
  const directories = [directory];
  reserve = new SpaceReserve({ files, clock: new TestClock(), logger: silentLogger, directories });
  expect(await sizesAt(500, 0)).toEqual([24, 12]);
  expect(files.count('datasync')).toBeGreaterThanOrEqual(24);
  expect(commits).toBe(1);
});
