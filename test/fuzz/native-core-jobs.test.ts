// The file jobs of the native core with wrong arguments: they refuse or end, and write only to the memory
// that was lent to them. `make test-sanitized` runs more of it, and watches every access to memory.

import { closeSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { nativeCore } from '../../src/base/native/addon.ts';
import { FAST_DISK, inTemporaryDirectory } from '../support/segment-stores.ts';
import fc from '../support/fast-check.ts';

const RUNS = {
  numRuns: 30 * Number(process.env.FUZZ_RUNS || 30),
  endOnFailure: true,
};
const LENGTH = 20_000;
const STORED = LENGTH + 3 * 48;
const MARGIN = Buffer.alloc(64, 0xee);

function shardOf(format, length) {
  const shard = Buffer.alloc(84);
  shard.writeUInt16BE(format, 52);
  shard.writeBigUInt64BE(BigInt(length), 64);
  return shard;
}

// Without cargo, or with PREDASTORE_NATIVE=off, there is no core to fuzz.
(nativeCore === null ? test.skip : test)(
  'file jobs handle any arguments or report what is wrong with them',
  () =>
    inTemporaryDirectory(async (directory) => {
      const descriptor = openSync(join(directory, 'file'), 'wx+');
      writeSync(descriptor, Buffer.alloc(2 * STORED));
      const [key, shard] = [nativeCore.sealKey(Buffer.alloc(32)), shardOf(2, LENGTH)];
      const guarded = Buffer.concat([MARGIN, Buffer.alloc(STORED), MARGIN]);
      const [memory, data] = [guarded.subarray(MARGIN.length, -MARGIN.length), Buffer.alloc(LENGTH, 1)];
      const right = {
        readFragments: [descriptor, key, shard, 0, 3, memory, 0],
        writeFragments: [descriptor, key, shard, 0, 3, memory, 0, [data], 0, STORED, 0],
      };
      // No valid number is large enough to fill the disk as an allocation.
      const numbers = [-1, 0, 1, 2, 3, 0.5, 8240, STORED - 1, STORED + 1, 2 ** 53];
      const shards = [shardOf(1, LENGTH), shardOf(2, 0), shardOf(2, 8192), shardOf(2, 2n ** 64n - 1n)];
      const buffers = [Buffer.alloc(0), memory.subarray(1), memory.subarray(0, LENGTH), ...shards];
      const lists = [
        [],
        [data, data],
        [memory],
        [1],
        [data.subarray(0, 1), Buffer.alloc(0), data.subarray(1)],
      ];
      const anything = fc.constantFrom(undefined, null, {}, 'x', key, ...numbers, ...buffers, ...lists);
      // The descriptor stays, because another number could name a file of the test runner.
      const places = fc.integer({ min: 1, max: 10 }).map(String);
      const isClean = async (name, others) => {
        try {
          return Number.isInteger(await nativeCore[name](...Object.assign([], right[name], others)));
        } catch (error) {
          // A panic has the code GenericFailure.
          return /^(InvalidArg|\w+Expected)$/.test(error.code);
        }
      };
      const wrong = fc.dictionary(places, anything, { maxKeys: 3 });
      const property = fc.asyncProperty(
        fc.constantFrom(...Object.keys(right)),
        wrong,
        async (name, others) => {
          expect(await isClean(name, others)).toBe(true);
        },
      );
      await fc.assert(property, RUNS).finally(() => closeSync(descriptor));
      expect([guarded.subarray(0, MARGIN.length), guarded.subarray(-MARGIN.length)]).toEqual([
        MARGIN,
        MARGIN,
      ]);
      expect(data.every((byte) => byte === 1)).toBe(true);
    }, FAST_DISK),
);
