// Large shards are encrypted, written, read and decrypted by jobs on other threads: with the same stored bytes
// and errors as without jobs, in few hand-overs, and on buffers that the pool does not reuse meanwhile.

import { open, readdir, readFile, truncate } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { bodyBuffers } from '../../../../src/base/core/buffer-pool.ts';
import { CollectedBytes } from '../../../../src/base/core/collected-bytes.ts';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { FILE_HEADER_BYTES, FRAGMENT_BYTES } from '../../../../src/storage/segments/format/extent.ts';
import { FragmentRuns } from '../../../../src/storage/segments/format/fragment-runs.ts';
import { FaultyFiles } from '../../../support/faulty-files.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import {
  bytesOf,
  FAST_DISK,
  hashOf,
  inTemporaryDirectory,
  keyOf,
  load,
  openStore,
  recordOf,
} from '../../../support/segment-stores.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';

const [KIB, MIB] = [1024, 1024 * 1024];
const KEY = keyOf(1);

afterEach(() => jest.restoreAllMocks());

/** Real files without direct I/O. `replace` returns the `runJob` of a file. */
function filesWith(replace) {
  const files = new FaultyFiles();
  const openFile = files.open.bind(files);
  files.open = async (path, mode) => {
    const file = await openFile(path, mode);
    return { ...file, runJob: replace(file.runJob) };
  };
  return files;
}

const withoutJobs = () => filesWith(() => undefined);

function withStore(options, work, parent = FAST_DISK) {
  return inTemporaryDirectory(async (directory) => {
    const shards = await openStore(directory, options);
    return work(shards, directory).finally(() => shards.close());
  }, parent);
}

async function segmentIn(directory) {
  const names = await readdir(join(directory, 'segments'));
  return join(
    directory,
    'segments',
    names.sort().findLast((name) => name.endsWith('.seg')),
  );
}

/** Sends a chunk as a peer does, and then overwrites whatever memory the writer has not kept. */
async function send(writer, bytes, isPooled = true) {
  const chunk = isPooled ? bodyBuffers.take(bytes.length) : Buffer.alloc(bytes.length);
  chunk.set(bytes);
  await writer.write(chunk);
  bodyBuffers.give(chunk);
  const reused = isPooled ? bodyBuffers.take(bytes.length) : chunk;
  bodyBuffers.give(reused.fill(0xee));
}

const append = (shards, lengthBytes, key = KEY) =>
  shards.append({ key, objectHash: hashOf(key), lengthBytes });

async function storeInChunks(shards, lengthBytes, chunkBytes = 512 * KIB) {
  const [writer, bytes] = [await append(shards, lengthBytes), bytesOf(KEY, lengthBytes)];
  for (let at = 0; at < lengthBytes; at += chunkBytes)
    await send(writer, bytes.subarray(at, at + chunkBytes));
  await writer.commit(recordOf(KEY));
}

/** Stores shards in chunks of all kinds, and reads random ranges of them. Returns the stored fragments. */
function storeSeeded(seed, options, parent) {
  const [chance, keys] = [new SeededChance(seed), new SeededChance(`keys ${seed}`)];
  const random = { bytes: (count) => keys.bytes(count), fraction: () => keys.fraction() };
  const clock = new TestClock({ startMs: 1_000_000 });
  const work = async (shards, directory) => {
    for (let number = 0; number < 3; number += 1) {
      const [key, lengthBytes] = [keyOf(number), chance.integer(256 * KIB, 2600 * KIB)];
      const [writer, bytes] = [await append(shards, lengthBytes, key), bytesOf(key, lengthBytes)];
      for (let at = 0; at < lengthBytes;) {
        const size = chance.pick([1, 8192, chance.integer(1, 99_999), chance.integer(128 * KIB, 1500 * KIB)]);
        await send(writer, bytes.subarray(at, (at += size)), chance.chance(0.8));
      }
      await writer.commit(recordOf(key));
      const start = chance.integer(0, lengthBytes);
      const end = chance.integer(start, lengthBytes);
      expect((await load(shards, key)).equals(bytes)).toBe(true);
      expect((await load(shards, key, { start, end })).equals(bytes.subarray(start, end))).toBe(true);
    }
    return (await readFile(await segmentIn(directory))).subarray(FILE_HEADER_BYTES);
  };
  return withStore({ random, clock, ...options }, work, parent);
}

test.each([1, 2, 3])('seed %d: the same bytes are stored with and without jobs', async (seed) => {
  const stored = await storeSeeded(seed, { directBytesMin: Infinity });
  expect(stored.equals(await storeSeeded(seed, { files: withoutJobs() }))).toBe(true);
});

test.each([4, 5])(
  'seed %d: chunks of all kinds are stored with direct I/O, where there is any',
  async (seed) => {
    expect((await storeSeeded(seed, {}, tmpdir())).length).toBeGreaterThan(3 * 256 * KIB);
  },
);

describe.each([
  ['with jobs', () => systemFiles],
  ['without jobs', withoutJobs],
])('%s', (_name, files) => {
  test.each([
    [15, /fragment 200 .* has a wrong header/],
    [500, /fragment 200 .* failed authentication/],
    [undefined, /is cut short/],
  ])('damage at byte %s of a fragment is named', (at, message) =>
    withStore({ files: files(), directBytesMin: Infinity }, async (shards, directory) => {
      await storeInChunks(shards, 2 * MIB);
      const [path, position] = [await segmentIn(directory), FILE_HEADER_BYTES + 200 * FRAGMENT_BYTES];
      const file = await open(path, 'r+');
      await (at === undefined ? truncate(path, position) : file.write('damage', position + at));
      await file.close();
      const error = { code: 'shard-corrupt', message: expect.stringMatching(message) };
      await expect(load(shards, KEY)).rejects.toMatchObject(error);
      expect(await shards.verify(KEY)).toEqual({ kind: 'damaged', reason: error.message });
    }),
  );
});

test('an idle writer gives the buffer of its sender back, also in the middle of a fragment', () => {
  const clock = new TestClock();
  return withStore({ clock, directBytesMin: Infinity }, async (shards) => {
    const [writer, bytes] = [await append(shards, MIB), bytesOf(KEY, MIB)];
    const chunk = bodyBuffers.take(200_001);
    chunk.set(bytes.subarray(0, chunk.length));
    await writer.write(chunk);
    const give = jest.spyOn(bodyBuffers, 'give');
    await clock.advance(500);
    await until(() => give.mock.calls.some(([part]) => part.buffer === chunk.buffer));
    await send(writer, bytes.subarray(chunk.length));
    await writer.commit(recordOf(KEY));
    expect((await load(shards, KEY)).equals(bytes)).toBe(true);
  });
});

// Without the core there are no jobs.
(nativeCore === null ? describe.skip : describe)('with the native core', () => {
  test.each([0, Infinity])(
    'a job handles 1 MiB, and the main thread no byte (direct from %d)',
    (directBytesMin) =>
      withStore(
        { directBytesMin },
        async (shards) => {
          const steps = ['writeJob', 'readJob', 'run'].map((name) =>
            jest.spyOn(FragmentRuns.prototype, name),
          );
          steps.push(jest.spyOn(CollectedBytes.prototype, 'addCopy'));
          await storeInChunks(shards, 4 * MIB);
          await load(shards, KEY);
          expect(steps.map(({ mock }) => mock.calls.length)).toEqual([4, 4, 0, 0]);
          await shards.verify(KEY);
          expect(steps.map(({ mock }) => mock.calls.length)).toEqual([4, 8, 0, 0]);
        },
        tmpdir(),
      ),
  );

  test('beyond 32 readers, each holds one smaller window', () =>
    withStore({}, async (shards) => {
      await storeInChunks(shards, 4 * MIB);
      const jobs = jest.spyOn(FragmentRuns.prototype, 'readJob');
      const readers = [];
      for (let count = 0; count < 34; count += 1) {
        readers.push((await shards.read(KEY)).bytes());
        expect((await readers.at(-1).next()).value.length).toBe(count < 32 ? MIB : MIB / 2);
      }
      expect(jobs.mock.calls.length).toBe(2 * 32 + 2);
      for (const reader of readers) await reader.return();
      expect(await shards.status()).toMatchObject({ shards: 1 });
    }));

  test('an abort waits for the job, and small shards are committed meanwhile', () => {
    let resume;
    const resumed = new Promise((resolve) => (resume = resolve));
    const files = filesWith((runJob) => (access, job) => resumed.then(() => runJob(access, job)));
    return withStore({ files }, async (shards) => {
      const [aborted, committed] = [await append(shards, 2 * MIB), await append(shards, MIB, keyOf(2))];
      const chunk = bodyBuffers.take(MIB);
      await aborted.write(chunk);
      await send(committed, bytesOf(keyOf(2), MIB));
      const give = jest.spyOn(bodyBuffers, 'give');
      const isGiven = () => give.mock.calls.some(([part]) => part.buffer === chunk.buffer);
      const ends = [aborted.abort(), committed.commit(recordOf(keyOf(2)))];
      const [key, bytes] = [keyOf(3), Buffer.from('small')];
      await shards.putSmall({ key, objectHash: hashOf(key), lengthBytes: 5, bytes, record: recordOf(key) });
      expect(isGiven()).toBe(false);
      resume();
      await Promise.all(ends);
      expect(isGiven()).toBe(true);
      expect((await load(shards, keyOf(2))).equals(bytesOf(keyOf(2), MIB))).toBe(true);
    });
  });

  test.each([
    ['ENOSPC', 'store-full'],
    ['EBADF', 'store-failed'],
  ])('%s in a job is %s', async (systemCode, code) => {
    const device = await systemFiles.open('/dev/full', systemCode === 'ENOSPC' ? 'update' : 'read');
    await withStore({ files: filesWith(() => device.runJob) }, async (shards) => {
      await expect(storeInChunks(shards, MIB)).rejects.toMatchObject({ code, cause: { code: systemCode } });
      expect(await shards.stat(KEY)).toBeUndefined();
    }).finally(() => device.close());
  });

  test('a file stays open until its job has ended, and then takes no other', () =>
    inTemporaryDirectory(async (directory) => {
      const file = await systemFiles.open(join(directory, 'file'), 'create');
      const events = [];
      let end;
      const job = file.runJob('write', () => new Promise((resolve) => (end = resolve)));
      const closing = file.close().then(() => events.push('closed'));
      await systemFiles.readdir(directory);
      events.push('ended');
      end(0);
      await Promise.all([job, closing]);
      expect(events).toEqual(['ended', 'closed']);
      await expect(file.runJob('read', async () => 0)).rejects.toMatchObject({ code: 'EBADF' });
    }));
});
