// Shards of lengths around the window boundaries survive restarts and compaction, and corruption is detected.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import {
  bytesOf,
  inTemporaryDirectory,
  keyOf,
  load,
  openStore,
  store,
} from '../../../support/segment-stores.ts';
import { FaultyFiles } from '../../../support/faulty-files.ts';

const MIB = 1024 * 1024;
/** Below a window, at its edges, over several; never a whole number of fragments but once. */
const LENGTHS = [
  0,
  1,
  8192,
  9 * 8192 - 5,
  9 * 8192 + 1,
  32 * 8192,
  32 * 8192 + 1,
  41 * 8192,
  MIB - 1,
  3 * MIB + 77,
];
const NUMBERS = LENGTHS.map((_, number) => number);

const open = (directory, options = {}) => openStore(directory, { ...options, segmentBytesMax: 6 * MIB });

async function expectAll(shards, numbers) {
  await Promise.all(
    numbers.map(async (number) => {
      const key = keyOf(number);
      const whole = bytesOf(key, LENGTHS[number % LENGTHS.length]);
      expect((await load(shards, key))?.equals(whole)).toBe(true);
      const range = { start: Math.floor(whole.length / 3), end: whole.length - 1 };
      if (range.end > range.start)
        expect((await load(shards, key, range))?.equals(whole.subarray(range.start, range.end))).toBe(true);
      expect((await shards.verify(key)).kind).toBe('whole');
    }),
  );
}

test('shards of every length are read back after restarts and after compaction', () =>
  inTemporaryDirectory(async (directory) => {
    let shards = await open(directory);
    await Promise.all(NUMBERS.map((number) => store(shards, keyOf(number), LENGTHS[number])));
    await expectAll(shards, NUMBERS);
    await shards.close();
    shards = await open(directory);
    await expectAll(shards, NUMBERS);
    const more = NUMBERS.map((number) => number + LENGTHS.length);
    await Promise.all(more.map((number) => store(shards, keyOf(number), LENGTHS[number % LENGTHS.length])));
    await shards.close();
    shards = await open(directory, { files: Object.assign(new FaultyFiles(), { hasHoles: false }) });
    await expectAll(shards, more);
    const gone = [6, 7, 8, 18, 19];
    await shards.delete(gone.map((number) => keyOf(number)));
    expect((await shards.compact()).shards).toBeGreaterThan(0);
    await expectAll(
      shards,
      [...NUMBERS, ...more].filter((number) => !gone.includes(number)),
    );
    await shards.close();
  }));

test('a flipped bit in a late window fails the read, and earlier ranges stay readable', () =>
  inTemporaryDirectory(async (directory) => {
    let shards = await open(directory);
    await store(shards, keyOf(9), LENGTHS[9]);
    await shards.close();
    const path = join(directory, 'segments/0000000000000001.seg');
    const bytes = await readFile(path);
    bytes[2 * MIB] ^= 1;
    await writeFile(path, bytes);
    shards = await open(directory);
    await expect(load(shards, keyOf(9))).rejects.toMatchObject({ code: 'shard-corrupt' });
    expect((await shards.verify(keyOf(9))).kind).toBe('damaged');
    expect((await load(shards, keyOf(9), { start: 0, end: MIB }))?.equals(bytesOf(keyOf(9), MIB))).toBe(true);
    await shards.close();
  }));
