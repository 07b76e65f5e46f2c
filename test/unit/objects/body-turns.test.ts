// Long bodies give way to short ones, and to nothing else.

import { randomBytes } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { bodyOf } from '../../../src/base/core/body.ts';
import { BodyTurns } from '../../../src/objects/body-turns.ts';
import { DeferredRead } from '../../../src/objects/read/deferred-read.ts';
import { openBlob } from '../../../src/objects/read/read-blob.ts';
import { writeBlob } from '../../../src/objects/write/write-blob.ts';
import { nextTurn } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { createErasureCode } from '../../../src/storage/shards/erasure/reed-solomon.ts';
import { MemoryShards } from '../../support/memory-shards.ts';
import { ObjectBench } from '../../support/object-bench.ts';
import { ringWith } from '../../support/placement.ts';
import { clockWithoutTimeouts } from '../../support/test-clock.ts';

const KIB = 1024;
const LONG = 4096 * KIB;
const PORTION = 512 * KIB;

function turnsAfter(lengthBytes) {
  const clock = { ms: 0, monotonicMs: () => clock.ms };
  const turns = new BodyTurns(clock);
  turns.begin(lengthBytes);
  return { clock, turns };
}

/** So many bodies have moved a portion; has those that went on. */
function waitingOf(turns, count) {
  const gone = [];
  for (let body = 0; body < count; body += 1)
    void turns
      .begin(LONG)(PORTION)
      .then(() => gone.push(body));
  return gone;
}

test('long bodies wait neither for each other nor because of a short body long ago', () => {
  expect(turnsAfter(LONG).turns.begin(LONG)(PORTION)).toBeUndefined();
  const { clock, turns } = turnsAfter(64 * KIB);
  clock.ms = 1_001;
  expect(turns.begin(LONG)(PORTION)).toBeUndefined();
});

test('after a short body, long ones yield between chunks, but not at their end', () => {
  const moved = turnsAfter(64 * KIB).turns.begin(2 * PORTION + 1);
  const waits = [PORTION - 1, 1, 1, PORTION].map((bytes) => moved(bytes) !== undefined);
  expect(waits).toEqual([false, true, false, false]);
});

test('one body continues in each turn of the event loop, in order', async () => {
  const gone = waitingOf(turnsAfter(64 * KIB).turns, 3);
  for (const expected of [[0], [0, 1], [0, 1, 2]]) {
    await nextTurn();
    expect(gone).toEqual(expected);
  }
});

test('all bodies that have waited for a long time continue at once', async () => {
  const { clock, turns } = turnsAfter(64 * KIB);
  const early = waitingOf(turns, 5);
  clock.ms = 250;
  const late = waitingOf(turns, 1);
  await nextTurn();
  expect([early.length, late.length]).toEqual([5, 0]);
});

test('a blob is written and read with a yield after each chunk', async () => {
  const { turns } = turnsAfter(64 * KIB);
  let [waits, isWaiting] = [0, false];
  const begin = (lengthBytes) => {
    const moved = turns.begin(lengthBytes);
    return (bytes) => {
      expect(isWaiting).toBe(false);
      const turn = moved(bytes);
      isWaiting = turn !== undefined;
      waits += Number(isWaiting);
      return turn?.then(() => void (isWaiting = false));
    };
  };
  const context = {
    ...{ self: 1, ring: ringWith([1, 2, 3]), erasureCode: createErasureCode },
    ...{ shards: new MemoryShards(3), bodyTurns: { begin }, random: systemRandom, logger: silentLogger },
    clock: clockWithoutTimeouts(),
  };
  const bytes = randomBytes(LONG);
  const layout = { k: 2, m: 1, floor: 2 };
  const write = { bucket: 'b', key: 'k', layout, body: bodyOf(bytes), signal: new AbortController().signal };
  const { blob } = await writeBlob(context, write, () => Buffer.from('record'));
  // An upload moves a run of stripes, which is two portions, at a time.
  expect(waits).toBe(3);
  const portions = [];
  for await (const portion of (await openBlob(context, blob, { start: 0, end: LONG })).bytes)
    portions.push(Buffer.from(portion));
  expect(waits).toBe(10);
  expect(Buffer.concat(portions).equals(bytes)).toBe(true);
});

test('a write of 4 KiB counts as a short body', async () => {
  const stores = new ObjectBench();
  expect(stores.context.bodyTurns.shortBodyAgeMs).toBe(Infinity);
  await stores.put('key', randomBytes(4 * KIB));
  expect(stores.context.bodyTurns.shortBodyAgeMs).toBeLessThan(Infinity);
});

test('a short read counts as a short body although a gateway worker reads it', async () => {
  const stores = new ObjectBench();
  await stores.put('key', randomBytes(LONG));
  const get = (range) => stores.objects.get({ ...stores.at('key'), conditions: {}, range, defersBody: true });
  (await get(undefined)).body.release();
  expect(stores.context.bodyTurns.shortBodyAgeMs).toBe(Infinity);
  expect((await get('bytes=0-4111')).body).toBeInstanceOf(DeferredRead);
  expect(stores.context.bodyTurns.shortBodyAgeMs).toBeLessThan(Infinity);
});

test('only the short bodies of requests count, not those of background work', () => {
  const { clock, turns } = turnsAfter(4 * KIB);
  expect(turns.background.begin(LONG)(PORTION)).toBeInstanceOf(Promise);
  clock.ms = 30_000;
  turns.background.begin(4 * KIB);
  expect(turns.shortBodyAgeMs).toBe(30_000);
});
