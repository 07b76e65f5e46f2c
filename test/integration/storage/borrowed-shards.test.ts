// A thread that borrows shards reads what the store would, and leaves every fault to the store's own thread.

import { open } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { systemFiles } from '../../../src/base/platform/files.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { BorrowedShards, describeLoan, readWhole } from '../../../src/storage/borrowed-shards.ts';
import { DiskNode, systemError } from '../../support/disk-node.ts';
import { bytesOf, keyOf, store } from '../../support/segment-stores.ts';
import { TestClock } from '../../support/test-clock.ts';
import { until } from '../../support/until.ts';

const [KEY, LENGTH] = [keyOf(1), 3_000_000];
const BYTES = bytesOf(KEY, LENGTH);
const [WHOLE, SHORT] = [
  { start: 0, end: LENGTH },
  { start: 70_001, end: 74_113 },
];

let node: DiskNode;
let clock: TestClock;
let shards: BorrowedShards;
/** The ranges that the owner has read, and the borrower's loans, open files and file operations. */
let seen: { ofOwner: object[]; lent: number; files: number; reads: number };
let beforeRead: () => unknown;

/** Files whose reads always use the pool, and pass `beforeRead`. */
const files = {
  ...systemFiles,
  open: async (path, mode) => {
    const file = await systemFiles.open(path, mode);
    seen.files += 1;
    const pread = async (into, position) => {
      seen.reads += 1;
      await beforeRead();
      return file.pread(into, position);
    };
    return { pread, close: () => file.close().then(() => (seen.files -= 1)) };
  },
};

beforeEach(async () => {
  node = await DiskNode.create();
  await node.start(1);
  await store(node.store, KEY, LENGTH);
  [clock, seen, beforeRead] = [
    new TestClock(),
    { ofOwner: [], lent: 0, files: 0, reads: 0 },
    () => undefined,
  ];
  const loans = new Map();
  const owner = {
    lend: async (key) => {
      const loan = node.store.lend(key);
      if (loan !== undefined) loans.set((seen.lent += 1), loan);
      return loan && describeLoan(seen.lent, loan);
    },
    takeBack: (id, latencyMs) => loans.get(id).release(latencyMs),
    get: async (key, range) => {
      seen.ofOwner.push(range);
      const reader = await node.store.read(key, range);
      if (reader === undefined) return { kind: 'absent' };
      return { kind: 'found', download: { bytes: reader.bytes(), cancel: () => reader.close() } };
    },
  };
  shards = new BorrowedShards({ owner, files, borrowers: 2, clock, logger: silentLogger });
});
afterEach(() => node.close());

const stream = (range) => readWhole(shards.get(KEY, range), range);
const isPart = (bytes, { start, end }) => BYTES.subarray(start, end).equals(bytes);

async function untilNothingIsHeld(): Promise<void> {
  await clock.advance(2_000);
  await until(async () => (await node.store.status()).pinnedSegments + seen.files === 0);
}

test('reads share one loan, do not involve the owner, and hold nothing afterwards', async () => {
  const [first, second] = await Promise.all([shards.read(KEY, SHORT), stream(WHOLE)]);
  expect([isPart(first, SHORT), isPart(second, WHOLE)]).toEqual([true, true]);
  expect(isPart(await shards.read(KEY, SHORT), SHORT)).toBe(true);
  expect(seen).toMatchObject({ ofOwner: [], lent: 1, files: 1 });
  expect((await node.store.status()).pinnedSegments).toBe(1);
  await untilNothingIsHeld();
});

test('an absent shard is absent', async () => {
  expect(await shards.read(keyOf(2), SHORT)).toBeUndefined();
  expect(await shards.get(keyOf(2), WHOLE)).toEqual({ kind: 'absent' });
});

test('an open shard outlives its deletion and the time of its loan, until it is read or cancelled', async () => {
  const [read, cancelled] = [await shards.get(KEY, WHOLE), await shards.get(KEY, WHOLE)];
  await clock.advance(5_000);
  await node.store.delete([KEY]);
  await node.store.compact();
  expect(isPart(await readWhole(Promise.resolve(read), WHOLE), WHOLE)).toBe(true);
  expect(seen.ofOwner).toEqual([]);
  cancelled.download.cancel();
  await untilNothingIsHeld();
  expect(await shards.read(KEY, SHORT)).toBeUndefined();
});

test('after an error of the disk, the owner reads exactly the rest', async () => {
  beforeRead = () => (seen.reads > 2 ? Promise.reject(systemError('EIO')) : undefined);
  expect(isPart(await stream(WHOLE), WHOLE)).toBe(true);
  expect(isPart(await shards.read(KEY, SHORT), SHORT)).toBe(true);
  expect(seen.ofOwner).toEqual([{ start: 2 * 524_288, end: LENGTH }, SHORT]);
  await untilNothingIsHeld();
});

test('the owner is the one who finds that a shard is corrupt', async () => {
  const loan = node.store.lend(KEY);
  const file = await open(loan.path, 'r+');
  await file.write(Buffer.alloc(100_000, 1), 0, 100_000, loan.extent.offset);
  await file.close();
  loan.release(0);
  await expect(shards.read(KEY, SHORT)).rejects.toMatchObject({ code: 'shard-corrupt' });
  expect(seen.ofOwner).toEqual([SHORT]);
  await untilNothingIsHeld();
});

test('the owner takes over from a disk that hangs, and gets all reads until it answers again', async () => {
  let answer;
  beforeRead = () => new Promise((resolve) => (answer = resolve));
  const late = shards.read(KEY, SHORT);
  await until(() => answer !== undefined);
  await clock.advance(1_000);
  expect(isPart(await late, SHORT)).toBe(true);
  expect(isPart(await stream(WHOLE), WHOLE)).toBe(true);
  expect(seen).toMatchObject({ ofOwner: [SHORT, WHOLE], reads: 1 });
  beforeRead = () => undefined;
  answer();
  await untilNothingIsHeld();
  expect(isPart(await shards.read(KEY, SHORT), SHORT)).toBe(true);
  expect(seen.ofOwner).toHaveLength(2);
  await untilNothingIsHeld();
});
