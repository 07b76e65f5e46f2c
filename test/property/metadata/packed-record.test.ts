// Whatever a record holds, the view gives back the bytes that the stream had.

import { expect, test } from '@jest/globals';
import { undefinedOn } from '../../../src/base/core/errors.ts';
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

const seeds = (length) => Array.from({ length }, (_, seed) => seed);

test('any bytes round-trip', () => {
  const changed = seeds(5_000).filter((seed) => {
    const bytes = mangled(new SeededChance(seed));
    return !unpackRecord(packRecord(bytes)).equals(bytes);
  });
  expect(changed).toEqual([]);
});

test('a truncated record is refused, and never read past its end', () => {
  const accepted = seeds(2_000).filter((seed) => {
    const chance = new SeededChance(seed);
    const packed = packRecord(chance.pick(SAMPLES));
    const cut = packed.subarray(0, chance.integer(1, packed.length - 1));
    return undefinedOn('metadata-corrupt', () => unpackRecord(cut)) !== undefined;
  });
  expect(accepted).toEqual([]);
});
