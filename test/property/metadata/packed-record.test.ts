// Whatever a record holds, the view gives back the bytes that the stream had.

import { expect, test } from '@jest/globals';
import { packRecord, unpackRecord } from '../../../src/metadata/rows/packed-record.ts';
import { bucket, member, object, part, upload } from '../../support/fuzz/record-samples.ts';
import { SeededChance } from '../../support/seeded-chance.ts';

const SAMPLES = [object, part, upload, bucket, member].map((record) => Buffer.from(JSON.stringify(record)));

/** Pieces of records, shortened, repeated and spoiled. */
function mangled(chance) {
  let bytes = Buffer.concat(
    Array.from({ length: chance.integer(1, 4) }, () => {
      const sample = chance.pick(SAMPLES);
      return sample.subarray(chance.integer(0, sample.length), sample.length - chance.integer(0, 9));
    }),
  );
  bytes = Buffer.from(bytes);
  for (let flips = chance.integer(0, 5); flips > 0 && bytes.length > 0; flips -= 1)
    bytes[chance.integer(0, bytes.length - 1)] = chance.integer(0, 255);
  return bytes;
}

test('any bytes round-trip', () => {
  for (let seed = 0; seed < 5_000; seed += 1) {
    const bytes = mangled(new SeededChance(seed));
    expect({ seed, same: unpackRecord(packRecord(bytes)).equals(bytes) }).toEqual({ seed, same: true });
  }
});

test('a truncated record is refused, and never read past its end', () => {
  for (let seed = 0; seed < 2_000; seed += 1) {
    const chance = new SeededChance(seed);
    const packed = packRecord(chance.pick(SAMPLES));
    const cut = packed.subarray(0, chance.integer(1, packed.length - 1));
    expect(() => unpackRecord(cut)).toThrow(expect.objectContaining({ code: 'metadata-corrupt' }));
  }
});
