// The threads that hash bodies compute the standard MD5, however many bodies they have and however those are cut.

import { createHash } from 'node:crypto';
import { describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { OffThreadMd5 } from '../../../../src/base/platform/off-thread-md5.ts';
import fc from '../../../support/fast-check.ts';

const bytesOf = (seed, length) => Buffer.alloc(length, createHash('sha512').update(`${seed}`).digest());

async function hashOf(parts) {
  const hash = OffThreadMd5.begin();
  // The next part does not wait for the one before it.
  for (const part of parts) void hash.update(part);
  return (await hash.finish()).toString('hex');
}

const expected = (parts) => createHash('md5').update(Buffer.concat(parts)).digest('hex');

// The hashing threads are part of the native core, so there is nothing to test without it.
(nativeCore === null ? describe.skip : describe)('MD5 off the JavaScript thread', () => {
  test('equals that of node:crypto for concurrent bodies of any length and chunking', async () => {
    const length = fc.oneof(fc.integer({ min: 0, max: 200 }), fc.integer({ min: 0, max: 300_000 }));
    const bodies = fc.array(fc.array(length, { maxLength: 6 }), { minLength: 1, maxLength: 20 });
    await fc.assert(
      fc.asyncProperty(bodies, async (lengths) => {
        const all = lengths.map((parts, body) => parts.map((part, at) => bytesOf(`${body}.${at}`, part)));
        expect(await Promise.all(all.map(hashOf))).toEqual(all.map(expected));
      }),
      { seed: 1321, numRuns: 60 },
    );
  });

  // A process starts one thread for four cores, so most test machines would never run a second one.
  test('keeps the order of every body on several threads', async () => {
    const waiting = new Map();
    const threads = nativeCore.md5Start((ticket) => waiting.get(ticket)(), 4);
    const update = (hash, parts) =>
      new Promise((resolve) => {
        waiting.set(waiting.size, resolve);
        nativeCore.md5Update(threads, hash, waiting.size - 1, parts);
      });
    const digestOf = async (runs) => {
      const [hash, digest] = [nativeCore.md5New(), Buffer.alloc(16)];
      await Promise.all(runs.map((parts) => update(hash, parts)));
      nativeCore.md5Finish(hash, digest);
      return digest.toString('hex');
    };
    const run = fc.array(fc.oneof(fc.nat(200), fc.nat(150_000)), { maxLength: 3, size: 'max' });
    const bodies = fc.array(fc.array(run, { maxLength: 4 }), { maxLength: 60, size: 'max' });
    await fc.assert(
      fc.asyncProperty(bodies, async (lengths) => {
        let seed = 0;
        const all = lengths.map((runs) => runs.map((parts) => parts.map((part) => bytesOf(seed++, part))));
        expect(await Promise.all(all.map(digestOf))).toEqual(all.map((runs) => expected(runs.flat())));
      }),
      { seed: 1322, numRuns: 20 },
    );
  });

  test('releases bytes once they are hashed', async () => {
    const hash = OffThreadMd5.begin();
    const part = bytesOf('first', 100_000);
    const before = expected([part]);
    await hash.update(part);
    part.fill(0);
    expect((await hash.finish()).toString('hex')).toBe(before);
  });
});

test('is unavailable without the native core', () => expect(OffThreadMd5.begin(null)).toBeUndefined());
