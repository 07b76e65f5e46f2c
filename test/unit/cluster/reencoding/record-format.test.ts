// The stored form of records with re-encoded blobs.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { composeWriteId, nodeId } from '../../../../src/base/core/ids.ts';
import { METADATA_RECORD_BYTES_MAX } from '../../../../src/base/core/limits.ts';
import {
  decodeObject,
  decodePart,
  decodeSummary,
  encodeObject,
  encodeRecord,
} from '../../../../src/metadata/records/record-codec.ts';
import { packRecord, unpackRecord } from '../../../../src/metadata/rows/packed-record.ts';
import { someBlob, someObject, somePart } from '../../../support/sample-records.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';

const customerKey = { algorithm: 'AES256', salt: 'c2FsdA==', check: 'Y2hlY2s=' };
const reencoded = () => someBlob({ origin: someBlob().write });
const golden = (name: string) =>
  readFileSync(new URL(`../../../golden/reencoded-records/${name}.json`, import.meta.url));

test('a record has version 2 exactly if an earlier release could decrypt a blob with the wrong key', () => {
  const versionOf = (bytes: Buffer) => JSON.parse(bytes.toString()).v;
  expect(versionOf(encodeObject(someObject({ customerKey, blobs: [someBlob(), reencoded()] })))).toBe(2);
  expect(versionOf(encodeRecord(somePart({ blobs: [reencoded()] })))).toBe(2);
  expect(versionOf(encodeObject(someObject({ v: 2, blobs: [reencoded()] })))).toBe(1);
  expect(versionOf(encodeObject(someObject({ v: 2, customerKey })))).toBe(1);
});

test('the golden records are read, also after the view has packed them', () => {
  const read = (name: string) => unpackRecord(packRecord(golden(name)));
  const blob = { write: 'b'.repeat(32), origin: 'a'.repeat(32), k: 4, m: 2 };
  expect(decodeObject(read('object-v2'))).toMatchObject({ v: 2, customerKey, blobs: [blob] });
  expect(decodePart(read('part-v2'))).toMatchObject({ v: 2, number: 1, blobs: [blob] });
  expect(decodeSummary(read('packed-v2'))).toMatchObject({ v: 2, size: 10 });
  expect(decodeObject(read('packed-v2')).blobs.map(({ write, origin }) => [write, origin])).toEqual([
    [blob.write, blob.origin],
    ['c'.repeat(32), undefined],
  ]);
});

test.each([1, 10_000])('the largest record fits a message with %d of its blobs re-encoded', (count) => {
  const chance = new SeededChance(1);
  const startMs = 1_700_000_000_000;
  const nodes = [1, 2, 3, 4, 5, 6].map(nodeId);
  const series = composeWriteId(startMs + 1e10, nodes[0], chance.bytes(8)).slice(0, 28);
  const blobs = Array.from({ length: 10_000 }, (_, at) => ({
    ...someBlob({ k: 4, m: 2, nodes, size: chance.integer(5 * 2 ** 20, 2 ** 32) }),
    write: series + at.toString(16).padStart(4, '0'),
    origin: composeWriteId(
      startMs + at * 5_000 + chance.integer(0, 4_999),
      chance.pick(nodes),
      chance.bytes(8),
    ),
  })).map(({ origin, ...blob }, at) => (at < count ? { ...blob, origin } : { ...blob, write: origin }));
  const parts = blobs.map(({ size }, at) => ({
    number: at + 1,
    size,
    checksum: chance.bytes(32).toString('base64'),
  }));
  const record = someObject({ v: 2, customerKey, blobs, parts, meta: { notes: 'x'.repeat(2_000) } });
  const bytes = encodeObject(record);
  expect(bytes.length).toBeLessThan(METADATA_RECORD_BYTES_MAX - 16 * 1024);
  expect(decodeObject(bytes)).toEqual(record);
});
