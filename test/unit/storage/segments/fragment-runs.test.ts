// The native core and its fallback seal and open alike: the same bytes, the same complaints.

import { createSecretKey, randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { FRAGMENT_BYTES, FRAGMENT_HEADER_BYTES } from '../../../../src/storage/segments/format/extent.ts';
import { FragmentRuns, OPEN } from '../../../../src/storage/segments/format/fragment-runs.ts';
import { bytesOf, inTemporaryDirectory, keyOf } from '../../../support/segment-stores.ts';

const BODY = 8192;
const COUNT = 12;
const FIRST = 3;
const lengthBytes = (FIRST + COUNT) * BODY - 100;
const identity = { key: keyOf(1, 4), objectHash: randomBytes(32) };
const extent = {
  segment: 1,
  offset: 4096,
  format: 2,
  shardNumber: 2 ** 33 + 1,
  lengthBytes,
  keyEpoch: 2,
};
const dataKey = { epoch: 2, key: createSecretKey(randomBytes(32)), storeId: randomBytes(16) };
/** Its counter wraps around within the run. */
const SEAL = { kind: 'seal', nonce: Buffer.from('0102030405060708fffffffb', 'hex') };
const runs = (core) => new FragmentRuns(dataKey, identity, extent, core);
const twin = runs(null);
const text = Buffer.concat([bytesOf(keyOf(1), COUNT * BODY - 100), Buffer.alloc(100)]);

function bareWindow() {
  const window = Buffer.alloc((COUNT + 1) * FRAGMENT_BYTES, 0xee);
  for (let at = 0; at < COUNT; at += 1)
    text.copy(window, at * FRAGMENT_BYTES + FRAGMENT_HEADER_BYTES, at * BODY, (at + 1) * BODY);
  return window;
}

const sealed = bareWindow();
twin.run(SEAL, FIRST, COUNT, sealed);

const WAYS = nativeCore === null ? ['the twin'] : ['the twin', 'the core'];

describe.each(WAYS)('%s', (way) => {
  const codec = runs(way === 'the twin' ? null : nativeCore);
  const run = async (task, window, first = FIRST, count = COUNT) => codec.run(task, first, count, window);

  test('encrypts and decrypts in place, and touches nothing after the run', async () => {
    const window = bareWindow();
    await run(SEAL, window);
    expect(window.equals(sealed)).toBe(true);
    await run(OPEN, window);
    expect(window.subarray(0, text.length - 100).equals(text.subarray(0, -100))).toBe(true);
    expect(window.subarray(-FRAGMENT_BYTES).equals(sealed.subarray(-FRAGMENT_BYTES))).toBe(true);
  });

  test.each([
    ['nonce', 5, /fragment 10 .* failed authentication/],
    ['header', 15, /fragment 10 .* has a wrong header/],
    ['body', 500, /fragment 10 .* failed authentication/],
    ['tag', FRAGMENT_BYTES - 1, /fragment 10 .* failed authentication/],
  ])('finds a flipped bit in the %s of one fragment', async (_part, at, message) => {
    const window = Buffer.from(sealed);
    window[7 * FRAGMENT_BYTES + at] ^= 1;
    await expect(run(OPEN, window)).rejects.toMatchObject({
      code: 'shard-corrupt',
      message: expect.stringMatching(message),
    });
  });

  test('decrypts a fragment only at its own position', async () => {
    await expect(run(OPEN, Buffer.from(sealed), FIRST - 1)).rejects.toMatchObject({
      code: 'shard-corrupt',
    });
  });
});

(nativeCore === null ? test.skip : test)('the core refuses a run that leaves its shard or its window', () => {
  const core = runs(nativeCore);
  const window = Buffer.from(sealed);
  const short = window.subarray(0, COUNT * FRAGMENT_BYTES - 101);
  expect(() => core.run(OPEN, FIRST, COUNT, short)).toThrow(/window is shorter/);
  expect(() => core.run(OPEN, FIRST + 1, COUNT, window)).toThrow(/past the end of the shard/);
  expect(() => core.run(OPEN, 2 ** 32, 1, window)).toThrow(/whole number/);
  expect(() => core.run(OPEN, FIRST, 2 ** 32 - 1, window)).toThrow(/past the end/);
  expect(window.equals(sealed)).toBe(true);
});

(nativeCore === null ? test.skip : test)('jobs write what the fallback seals, and read it back', () =>
  inTemporaryDirectory(async (directory) => {
    const [core, file] = [runs(nativeCore), await systemFiles.open(join(directory, 'file'), 'create')];
    const [data, stored] = [text.subarray(0, -100), sealed.subarray(0, COUNT * FRAGMENT_BYTES - 100)];
    const ends = [0, 1, 1, BODY, 3 * BODY + 5, data.length];
    const pieces = ends.slice(1).map((end, at) => data.subarray(ends[at], end));
    const run = { first: FIRST, count: COUNT, pieces, nonce: SEAL.nonce };
    const [memory, window] = [Buffer.alloc(7 + stored.length), Buffer.alloc(stored.length)];
    const position = extent.offset + FIRST * FRAGMENT_BYTES;
    const target = {
      memory,
      runAt: 7,
      lengthBytes: memory.length,
      position: position - 7,
      allocationBytes: 0,
    };
    const write = (changes) => file.runJob('write', core.writeJob({ ...run, ...changes }, target));
    await write({});
    await file.pread(window, position);
    expect(window.equals(stored)).toBe(true);
    twin.seal(run, window.fill(0));
    expect(window.equals(stored)).toBe(true);
    const result = await file.runJob('read', core.readJob(FIRST, COUNT, window.fill(0)));
    expect(core.checkRead(FIRST, result)).toBe('done');
    expect(window.subarray(0, data.length).equals(data)).toBe(true);
    await expect(write({ pieces: pieces.slice(1) })).rejects.toThrow(/another length/);
    await expect(write({ pieces: [memory.subarray(0, data.length)] })).rejects.toThrow(/overlaps/);
    await file.close();
  }),
);
