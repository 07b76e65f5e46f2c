// However a body is cut and however fast it comes, each shard gets its cells of every stripe, in order. The
// native core and TypeScript compute the same shards, digests and plaintext.

import { createCipheriv } from 'node:crypto';
import { describe, expect, jest, test } from '@jest/globals';
import { bodyBuffers } from '../../../src/base/core/buffer-pool.ts';
import { CollectedBytes } from '../../../src/base/core/collected-bytes.ts';
import { nativeCore, RUN_DIGESTS } from '../../../src/base/native/addon.ts';
import { ObjectCipher } from '../../../src/objects/customer-key.ts';
import { decipher } from '../../../src/objects/read/decipher.ts';
import { rebuiltRun } from '../../../src/objects/read/rebuilt-run.ts';
import { ShardSource } from '../../../src/objects/read/shard-source.ts';
import { encodeRun } from '../../../src/objects/run-encoder.ts';
import { readStripes } from '../../../src/objects/stripe-reader.ts';
import { shardBytes, stripeAt, stripeCount } from '../../../src/storage/placement/stripes.ts';
import { DigestCheck } from '../../../src/objects/write/digest-check.ts';
import { createErasureCode, createErasureCodeOn } from '../../../src/storage/shards/erasure/reed-solomon.ts';
import { TestClock } from '../../support/test-clock.ts';
import fc from '../../support/fast-check.ts';

const CELL = 65_536;
const MIB = 1024 * 1024;
const BODY = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(
  Buffer.alloc(3_000_000),
);
const encryption = { cipher: ObjectCipher.of({ bytes: Buffer.alloc(32, 1) }, Buffer.alloc(16)), write: 'w' };

/** Each chunk is overwritten as soon as the pool allows it. */
async function* borrowed(bytes, chunkBytes) {
  for (let at = 0; at < bytes.length; at += chunkBytes) {
    const part = bytes.subarray(at, at + chunkBytes);
    const chunk = bodyBuffers.take(part.length).fill(part);
    yield chunk;
    bodyBuffers.give(chunk);
    bodyBuffers.give(bodyBuffers.take(part.length).fill(0xee));
  }
}

function runsOf(shape, { chunkBytes, chunkMs = 0, slowChunks = [] }) {
  const clock = new TestClock({ startMs: 1_000_000 });
  const sender = { isSlow: false };
  async function* bytes() {
    let count = 0;
    for await (const chunk of borrowed(BODY.subarray(0, shape.sizeBytes), chunkBytes)) {
      clock.skip(chunkMs);
      sender.isSlow = slowChunks[count++ % slowChunks.length];
      if (sender.isSlow) yield Buffer.alloc(0);
      yield chunk;
    }
  }
  return readStripes(shape, bytes(), { clock, sender });
}

async function encoded(shape, given, core) {
  const { announced = [], isEncrypted, code = createErasureCode(shape.k, shape.m) } = given;
  const check = await DigestCheck.start({ lengthBytes: shape.sizeBytes, announced }, undefined, core);
  const options = { code, encryption: isEncrypted ? encryption : undefined, digests: check.ofRuns };
  const pieces = Array.from({ length: shape.k + shape.m }, () => []);
  for await (const run of runsOf(shape, given)) {
    const hashed = check.updateWithRun(run.bytes.parts);
    const { shards, release } = await encodeRun(shape, run, options, core);
    shards.forEach((bytes, index) => pieces[index].push(Buffer.from(bytes)));
    release();
    await hashed;
    run.bytes.release();
  }
  return { shards: pieces.map((parts) => Buffer.concat(parts)), digests: await check.finish([]) };
}

function shardOf(shape, body, index) {
  const stripes = Array.from({ length: stripeCount(shape) }, (_, number) => stripeAt(shape, number));
  return Buffer.concat(
    stripes.map(({ start, cellBytes }) =>
      body.subarray(start + index * cellBytes, start + (index + 1) * cellBytes),
    ),
  );
}

const chunkBytes = fc.constantFrom(1001, 5000, CELL, 1_000_001);
const uploads = fc.record({
  k: fc.integer({ min: 1, max: 12 }),
  m: fc.nat(5),
  cellBytes: fc.constant(CELL),
  sizeBytes: fc.oneof(
    fc.integer({ min: 1, max: BODY.length }),
    fc.integer({ min: 1, max: 40 }).map((cells) => cells * CELL),
  ),
  chunkBytes,
  chunkMs: fc.constantFrom(0, 7, 90),
  slowChunks: fc.array(fc.boolean(), { maxLength: 12 }),
  announced: fc.subarray([...RUN_DIGESTS, 'xxhash3']),
  isEncrypted: fc.boolean(),
});

test('each shard gets its cells in order, and the parity is that of the whole shards', async () => {
  const property = fc.asyncProperty(uploads, async (given) => {
    const { k, m, sizeBytes, isEncrypted } = given;
    const plain = BODY.subarray(0, sizeBytes);
    const stored = isEncrypted ? encryption.cipher.stream('w', 0).update(plain) : plain;
    const data = Array.from({ length: k }, (_, index) => shardOf(given, stored, index));
    const expected = [...data, ...createErasureCode(k, m).encode(data, shardBytes(given, 0))];
    const { shards } = await encoded(given, { ...given, announced: [] }, null);
    expect(shards.map((shard, index) => shard.equals(expected[index]))).toEqual(expected.map(() => true));
  });
  await fc.assert(property, { seed: 1225, numRuns: 40 });
});

test('a MiB of a fast sender is sent together, and each stripe of a slow sender at once', async () => {
  const stripesAt = async (chunkMs) => {
    const stripes = [];
    const shape = { k: 2, m: 1, cellBytes: CELL, sizeBytes: 2 * MIB };
    for await (const run of runsOf(shape, { chunkBytes: CELL, chunkMs })) stripes.push(run.stripes);
    return stripes;
  };
  expect(await stripesAt(1)).toEqual([8, 8]);
  expect(await stripesAt(30_000)).toEqual(Array(16).fill(1));
});

test.each([
  ['a fast sender is not copied', false, 1, (17 / 16) * MIB],
  ['a slow sender holds only a copy of its stripe', true, 2, (17 / 16) * 2 * CELL],
])('%s', async (_, isSlow, partsMax, memoryMax) => {
  const shape = { k: 2, m: 1, cellBytes: CELL, sizeBytes: 2 * MIB };
  for await (const { bytes } of runsOf(shape, { chunkBytes: MIB, slowChunks: [isSlow] })) {
    expect(bytes.parts.length).toBeLessThanOrEqual(partsMax);
    expect(CollectedBytes.memoryOf([bytes])).toBe(memoryMax);
  }
});

test.each([
  ['single bytes', () => Buffer.alloc(1), 258],
  ['short parts of large buffers', () => bodyBuffers.take(MIB).subarray(0, 1), 3],
])('%s do not hold unbounded memory', (_, byte, partsMax) => {
  const held = new CollectedBytes(MIB, 3 * MIB);
  for (let count = 0; count < 1000; count += 1) {
    const chunk = byte();
    held.add(chunk);
    bodyBuffers.give(chunk);
  }
  expect(held.parts.length).toBeLessThanOrEqual(partsMax);
  expect(CollectedBytes.memoryOf([held])).toBeLessThan(3 * MIB);
});

test('the end of held bytes moves on as a copy, and the rest keeps its length after the release', () => {
  const [held, next] = [new CollectedBytes(MIB, 3 * MIB), new CollectedBytes(MIB, 3 * MIB)];
  const chunk = bodyBuffers.take(MIB / 2).fill('abc');
  const end = Buffer.from(chunk.subarray(400_000));
  held.add(chunk);
  bodyBuffers.give(chunk);
  held.moveEnd(400_000, next);
  held.release();
  const reused = bodyBuffers.take(MIB / 2).fill(0xee);
  expect([reused.buffer === chunk.buffer, held.length, next.pinnedBytes]).toEqual([true, 400_000, 0]);
  expect(Buffer.concat(next.parts).equals(end)).toBe(true);
});

test.each([false, true])('full copies are not computed (slow sender: %s)', async (isSlow) => {
  const shape = { k: 1, m: 2, cellBytes: CELL, sizeBytes: 9 * CELL + 5 };
  const kernel = { multiply: jest.fn() };
  const given = { chunkBytes: 5000, slowChunks: [isSlow], code: createErasureCodeOn(kernel, 1, 2) };
  const { shards } = await encoded(shape, given, null);
  expect(kernel.multiply.mock.calls).toHaveLength(0);
  expect(shards.map((shard) => shard.equals(BODY.subarray(0, shape.sizeBytes)))).toEqual([true, true, true]);
});

// Without cargo, or with PREDASTORE_NATIVE=off, there is nothing to compare.
(nativeCore === null ? describe.skip : describe)('the native core', () => {
  test('computes the same shards and digests as TypeScript', async () => {
    const property = fc.asyncProperty(uploads, async (given) => {
      const [ours, reference] = [await encoded(given, given, nativeCore), await encoded(given, given, null)];
      expect(ours.digests).toEqual(reference.digests);
      expect(Buffer.concat(ours.shards).equals(Buffer.concat(reference.shards))).toBe(true);
    });
    await fc.assert(property, { seed: 60, numRuns: 40 });
  });

  test('leaves no byte of a large body to the erasure kernel of this thread', async () => {
    const kernel = { multiply: jest.fn() };
    const shape = { k: 2, m: 1, cellBytes: CELL, sizeBytes: 2 * MIB + 1 };
    await encoded(shape, { chunkBytes: MIB, code: createErasureCodeOn(kernel, 2, 1) }, undefined);
    expect(kernel.multiply.mock.calls).toHaveLength(0);
  });

  test('rebuilds any range of a run from any K shards', async () => {
    const cases = fc.record({
      k: fc.integer({ min: 2, max: 10 }),
      m: fc.integer({ min: 1, max: 5 }),
      chunkBytes,
    });
    const property = fc.asyncProperty(cases, fc.gen(), async ({ k, m, chunkBytes: length }, draw) => {
      const shape = { k, m, cellBytes: CELL, sizeBytes: 3 * k * CELL };
      const { shards } = await encoded(shape, { chunkBytes: MIB }, null);
      const chosen = draw(fc.shuffledSubarray, [...shards.keys()], { minLength: k, maxLength: k });
      const wait = { begin() {}, end() {} };
      const sources = chosen.map(
        (index) => new ShardSource(index, { bytes: borrowed(shards[index].subarray(CELL), length) }, wait),
      );
      const range = { start: k * CELL + draw(fc.nat, k * CELL), end: shape.sizeBytes - draw(fc.nat, CELL) };
      const run = { shape, code: createErasureCode(k, m), sources, first: 1, stripes: 2 };
      const parts = [];
      for (const step of rebuiltRun(nativeCore, run, range))
        if (Array.isArray(step)) parts.push(Buffer.concat(step));
        else await (step instanceof ShardSource ? step.refill() : step);
      expect(Buffer.concat(parts).equals(BODY.subarray(range.start, range.end))).toBe(true);
    });
    await fc.assert(property, { seed: 61, numRuns: 25 });
  });

  test('decrypts from any offset', async () => {
    const starts = fc.oneof(fc.nat(100), fc.constant(2 ** 36 - 100_001));
    const lengths = fc.integer({ min: 1, max: 1_500_000 });
    const property = fc.asyncProperty(starts, lengths, chunkBytes, async (start, length, chunk) => {
      const { cipher, write } = encryption;
      const sealed = cipher.stream(write, start).update(BODY.subarray(0, length));
      const range = { start, end: start + length };
      const parts = [];
      for await (const part of decipher(borrowed(sealed, chunk), cipher, { write, range }, nativeCore))
        parts.push(Buffer.from(part));
      expect(Buffer.concat(parts).equals(BODY.subarray(0, length))).toBe(true);
    });
    await fc.assert(property, { seed: 62, numRuns: 20 });
  });
});
