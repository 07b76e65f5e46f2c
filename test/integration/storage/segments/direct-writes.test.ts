// Large shards that are written past the page cache: the same bytes come back, at any moment, and nothing else reaches the disk.

import { execFileSync } from 'node:child_process';
import { readFileSync, statSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, jest, test } from '@jest/globals';
import { bodyBuffers } from '../../../../src/base/core/buffer-pool.ts';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { extentBytes } from '../../../../src/storage/segments/format/extent.ts';
import { TestClock } from '../../../support/test-clock.ts';
import {
  bytesOf,
  FAST_DISK,
  hashOf,
  inTemporaryDirectory,
  keyOf,
  load,
  openStore,
  store,
} from '../../../support/segment-stores.ts';
import { until } from '../../../support/until.ts';
import { pageCacheBudget } from '../../../../src/storage/segments/write/page-cache-budget.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';

const [KIB, MIB] = [1024, 1024 * 1024];
/** At the edges of windows and of what is allocated at once; 256 fragments end with a page. */
const LENGTHS = [256 * KIB, 512 * KIB + 1, MIB - 1, MIB, MIB + 1, 2 * MIB, 8 * MIB, 17 * MIB + 77];
const kindOf = (directory) => execFileSync('stat', ['-fc', '%T', directory], { encoding: 'utf8' }).trim();
const isSuited = nativeCore !== null && ['ext2/ext3', 'xfs'].includes(await inTemporaryDirectory(kindOf));

async function segmentsIn(directory) {
  const names = (await readdir(join(directory, 'segments'))).filter((name) => name.endsWith('.seg'));
  return names.sort().map((name) => join(directory, 'segments', name));
}

/** What reading a file takes from the disk. A read that will not wait says less: it has the disk begin, which may be done before it looks. */
function bytesFromDisk(path) {
  const soFar = () => Number(/^read_bytes: (\d+)/m.exec(readFileSync('/proc/thread-self/io', 'latin1'))[1]);
  const before = soFar();
  readFileSync(path);
  return soFar() - before;
}

async function expectShard(shards, number, length) {
  expect((await load(shards, keyOf(number)))?.equals(bytesOf(keyOf(number), length))).toBe(true);
}

test.each([
  ['a disk', undefined],
  ['a file system that is not suited', FAST_DISK],
])('on %s, shards of every length come back, also after compaction and a restart', (_name, parent) =>
  inTemporaryDirectory(async (directory) => {
    let shards = await openStore(directory);
    await Promise.all(LENGTHS.map((length, number) => store(shards, keyOf(number), length, 100_003)));
    for (const [number, length] of LENGTHS.entries()) await expectShard(shards, number, length);
    await shards.close();
    shards = await openStore(directory);
    await shards.delete([keyOf(LENGTHS.length - 1)]);
    await shards.compact();
    expect((await shards.status()).deadBytes).toBeLessThan(LENGTHS.length * 4096);
    for (const [number, length] of LENGTHS.slice(0, -1).entries()) await expectShard(shards, number, length);
    await shards.close();
  }, parent),
);

test.each([0, Infinity])('an idle writer writes its window early (direct from %d bytes)', (directBytesMin) =>
  inTemporaryDirectory(async (directory) => {
    const clock = new TestClock();
    const shards = await openStore(directory, { clock, directBytesMin });
    const [key, lengthBytes] = [keyOf(1), 2 * MIB + 77];
    const bytes = bytesOf(key, lengthBytes);
    const writer = await shards.append({ key, objectHash: hashOf(key), lengthBytes });
    const give = jest.spyOn(bodyBuffers, 'give');
    let at = 0;
    for (const end of [64 * KIB, 128 * KIB, 128 * KIB + 5, 1536 * KIB]) {
      await writer.write(bytes.subarray(at, (at = end)));
      give.mockClear();
      await clock.advance(500);
      if (end <= 128 * KIB) await until(() => give.mock.calls.length > 0);
    }
    give.mockRestore();
    await writer.write(bytes.subarray(at));
    await writer.commit(Buffer.from('{}'));
    await expectShard(shards, 1, lengthBytes);
    await shards.close();
  }),
);

test('a reader that runs ahead into extents which are being written leaves nothing stale behind', () =>
  inTemporaryDirectory(async (directory) => {
    const shards = await openStore(directory);
    const lengthOf = (number) => 300_000 + number * 7001;
    const writer = async (first) => {
      for (let number = first; number < 160; number += 8) {
        await store(shards, keyOf(number), lengthOf(number));
        await expectShard(shards, number, lengthOf(number));
      }
    };
    await Promise.all(Array.from({ length: 8 }, (_, first) => writer(first)));
    await shards.close();
  }));

test('the space of a shard that was aborted halfway is reused for the next one', () =>
  inTemporaryDirectory(async (directory) => {
    const shards = await openStore(directory);
    const writer = await shards.append({
      key: keyOf(1),
      objectHash: hashOf(keyOf(1)),
      lengthBytes: 3 * MIB + 1,
    });
    await writer.write(bytesOf(keyOf(1), 2 * MIB));
    await writer.abort();
    await store(shards, keyOf(2), 2 * MIB);
    await expectShard(shards, 2, 2 * MIB);
    expect((await shards.status()).deadBytes).toBe(0);
    await shards.close();
  }));

// Elsewhere nothing is written past the cache, and the tests above cover what happens instead.
(isSuited ? describe : describe.skip)('with the native core, on ext4 or XFS', () => {
  test.each([
    [{}, false],
    [{ directBytesMin: Infinity, cpuUtilization: () => 1 }, true],
    [{ takePageCache: pageCacheBudget(systemClock, 5 * MIB, () => 0) }, true],
    [{ takePageCache: pageCacheBudget(systemClock, 5 * MIB, () => 0.9) }, false],
  ])('with %j, a large shard is in memory: %s', (options, isCached) =>
    inTemporaryDirectory(async (directory) => {
      const shards = await openStore(directory, options);
      await store(shards, keyOf(1), 4 * MIB);
      expect(bytesFromDisk((await segmentsIn(directory))[0]) < 2 * MIB).toBe(isCached);
      await shards.close();
    }),
  );

  test('a burst stays in memory, later writes do not, and after an idle period the next burst does', () =>
    inTemporaryDirectory(async (directory) => {
      const clock = new TestClock({ startMs: 1_000_000, hasRealTimers: true });
      const shards = await openStore(directory, {
        clock,
        takePageCache: pageCacheBudget(clock, 5 * MIB, () => 0),
      });
      const storedAfter = async (number, restMs) => {
        clock.skip(restMs);
        await store(shards, keyOf(number), 2 * MIB);
        return (await segmentsIn(directory)).map((path) => Math.floor(statSync(path).size / MIB));
      };
      await storedAfter(1, 3_600_000);
      expect(await storedAfter(2, 0)).toEqual([4]);
      expect(await storedAfter(3, 0)).toEqual([4, 2]);
      expect(await storedAfter(4, 60_000)).toEqual([6, 2]);
      for (const number of [1, 2, 3, 4]) await expectShard(shards, number, 2 * MIB);
      await shards.close();
    }));

  test('the last page of a shard is padded with zeros, whatever the buffer held before', () =>
    inTemporaryDirectory(async (directory) => {
      const used = [MIB / 4, MIB / 2].map((bytes) => bodyBuffers.take(bytes).fill('secret'));
      for (const memory of used) bodyBuffers.give(Buffer.from(memory.buffer).fill('secret'));
      const shards = await openStore(directory);
      await store(shards, keyOf(1), 512 * KIB);
      await shards.close();
      const rest = (await readFile((await segmentsIn(directory))[0])).subarray(
        4096 + extentBytes({ format: 2, lengthBytes: 512 * KIB }),
      );
      expect(rest).toEqual(Buffer.alloc(1024));
    }));

  test('a writer that declares a large shard and sends little holds little disk space', () =>
    inTemporaryDirectory(async (directory) => {
      const shards = await openStore(directory);
      const writer = await shards.append({
        key: keyOf(1),
        objectHash: hashOf(keyOf(1)),
        lengthBytes: 1024 * MIB,
      });
      await writer.write(Buffer.alloc(2 * MIB));
      const [usedKib] = execFileSync('du', ['-sk', directory], { encoding: 'utf8' }).split('\t');
      expect(Number(usedKib) * KIB).toBeLessThan(10 * MIB);
      await writer.abort();
      await shards.close();
    }));

  test('a shard that does not fit on the disk is refused with the system error code', () =>
    inTemporaryDirectory(async (directory) => {
      const file = await systemFiles.open(join(directory, 'file'), 'create');
      const [key, shard] = [nativeCore.sealKey(Buffer.alloc(32)), Buffer.alloc(84).fill(2, 53, 54)];
      const allocate = (core, descriptor) =>
        core.writeFragments(descriptor, key, shard, 0, 0, Buffer.alloc(0), 2 ** 52, [], 0, 0, 2 ** 52);
      await expect(file.beginDirect().write(allocate)).rejects.toMatchObject({
        code: expect.stringMatching(/^(EFBIG|ENOSPC)$/),
      });
      await file.close();
    }));
});
