// However a body is cut and however fast it comes, each shard gets its cells of every stripe, in order.

import { randomBytes } from 'node:crypto';
import { expect, jest, test } from '@jest/globals';
import fc from 'fast-check';
import { readStripes } from '../../../src/objects/stripe-reader.ts';
import { shardBytes, stripeAt, stripeCount } from '../../../src/objects/stripes.ts';
import { createErasureCodeOn } from '../../../src/storage/shards/erasure/reed-solomon.ts';
import { TestClock } from '../../support/test-clock.ts';

const CELL = 65_536;

async function runsOf(shape, body, { chunkBytes, chunkMs, slowChunks = [] }) {
  const clock = new TestClock({ startMs: 1_000_000 });
  const sender = { isSlow: false };
  async function* bytes() {
    for (let at = 0; at < body.length; at += chunkBytes) {
      clock.skip(chunkMs);
      sender.isSlow = slowChunks[(at / chunkBytes) % slowChunks.length];
      if (sender.isSlow) yield Buffer.alloc(0);
      yield body.subarray(at, at + chunkBytes);
    }
  }
  const runs = [];
  for await (const run of readStripes(shape, { bytes: bytes() }, { clock, sender, digests: { update() {} } }))
    runs.push(run);
  return runs;
}

function shardOf(shape, body, index) {
  const stripes = Array.from({ length: stripeCount(shape) }, (_, number) => stripeAt(shape, number));
  return Buffer.concat(
    stripes.map(({ start, cellBytes }) =>
      body.subarray(start + index * cellBytes, start + (index + 1) * cellBytes),
    ),
  );
}

test('runs contain the shards in layout order, and the body in its own order', async () => {
  const body = randomBytes(3_000_000);
  const cases = fc.record({
    k: fc.integer({ min: 1, max: 12 }),
    m: fc.nat(4),
    sizeBytes: fc.oneof(
      fc.integer({ min: 1, max: body.length }),
      fc.integer({ min: 1, max: 40 }).map((cells) => cells * CELL),
    ),
    chunkBytes: fc.constantFrom(5000, CELL, 1_000_001),
    chunkMs: fc.constantFrom(0, 7, 90),
    slowChunks: fc.array(fc.boolean(), { maxLength: 12 }),
  });
  const property = fc.asyncProperty(cases, async (given) => {
    const [shape, part] = [{ ...given, cellBytes: CELL }, body.subarray(0, given.sizeBytes)];
    const runs = await runsOf(shape, part, given);
    if (shape.k > 1) for (const run of runs) for (const parity of run.parity) parity.fill(0);
    expect(Buffer.concat(runs.flatMap(({ cells }) => cells)).equals(part)).toBe(true);
    for (let index = 0; index < shape.k; index += 1)
      expect(Buffer.concat(runs.map(({ data }) => data[index])).equals(shardOf(shape, part, index))).toBe(
        true,
      );
    for (let index = 0; index < shape.m; index += 1)
      expect(Buffer.concat(runs.map(({ parity }) => parity[index]))).toHaveLength(shardBytes(shape, shape.k));
  });
  await fc.assert(property, { seed: 1225, numRuns: 80 });
});

test('four stripes of a fast sender are sent together, and each stripe of a slow sender at once', async () => {
  const shape = { k: 2, m: 1, cellBytes: CELL, sizeBytes: 16 * CELL };
  const stripesAt = async (chunkMs) =>
    (await runsOf(shape, Buffer.alloc(shape.sizeBytes), { chunkBytes: CELL, chunkMs })).map(
      ({ columns }) => columns / CELL,
    );
  expect(await stripesAt(1)).toEqual([4, 4]);
  expect(await stripesAt(30_000)).toEqual(Array(8).fill(1));
});

test.each([false, true])('full copies are not computed (slow sender: %s)', async (isSlow) => {
  const body = randomBytes(9 * CELL + 5);
  const shape = { k: 1, m: 2, cellBytes: CELL, sizeBytes: body.length };
  const kernel = { multiply: jest.fn() };
  const runs = await runsOf(shape, body, { chunkBytes: 5000, chunkMs: 0, slowChunks: [isSlow] });
  for (const { data, columns, parity } of runs)
    createErasureCodeOn(kernel, 1, 2).encode(data, columns, parity);
  expect(kernel.multiply.mock.calls).toHaveLength(0);
  for (const row of [0, 1])
    expect(Buffer.concat(runs.map(({ parity }) => parity[row])).equals(body)).toBe(true);
});
