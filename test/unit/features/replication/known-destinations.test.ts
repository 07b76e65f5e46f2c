// A new leader notices that a destination is no longer the bucket that received the versions.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { KnownDestinations } from '../../../../src/features/replication/known-destinations.ts';
import { memoryValues } from '../../../support/replication-bench.ts';

const FIRST = { store: 'predastore', id: 'first-bucket', epoch: 'first' };
const UNLISTED = { store: 'other' };
const LISTED = { store: 'other', createdMs: 1 };

/** Each description goes to another leader. Returns those that count as a replacement. */
async function replacements(values, descriptions) {
  const bucket = { id: 'id-photos' };
  const replaced = [];
  for (const destination of descriptions) {
    const known = new KnownDestinations({ values, buckets: () => [bucket] });
    await known.note('centre', { bucket, to: 'photos' }, destination, async () => replaced.push(destination));
  }
  return replaced;
}

test.each([
  ['a bucket that was created again', [FIRST, { ...FIRST, id: 'second' }, { ...FIRST, id: 'second' }], 1],
  ['a recovered site', [FIRST, { ...FIRST, epoch: 'second' }], 1],
  [
    'a site that is being upgraded',
    [{ ...FIRST, epoch: undefined }, FIRST, { ...FIRST, epoch: undefined }],
    0,
  ],
  ['another store', [LISTED, { ...LISTED, createdMs: 2 }], 1],
  ['a bucket that got versions before it was listed', [UNLISTED, LISTED], 1],
  ['a bucket that is not listed for a while', [LISTED, UNLISTED, LISTED], 0],
])('%s needs this many verifications', async (_title, descriptions, count) => {
  expect(await replacements(memoryValues(), descriptions)).toHaveLength(count);
});

test('the stored value is the golden sample', async () => {
  const values = memoryValues();
  await replacements(values, [FIRST]);
  const stored = [...values.stored].map(([key, { payload }]) => [key, `${payload}\n`]);
  const sample = readFileSync('test/golden/replicas/destinations-v1.json', 'utf8');
  expect(stored).toEqual([['replication-destinations.98', sample]]);
});

test('the values have room for 10,000 buckets, and deleted ones leave them', async () => {
  const values = memoryValues();
  const largestAfter = async (prefix, length) => {
    const buckets = Array.from({ length }, (_, index) => ({ id: prefix + index }));
    const known = new KnownDestinations({ values, buckets: () => buckets });
    for (const bucket of buckets) await known.note('centre', { bucket, to: 'photos' }, FIRST, undefined);
    return Math.max(...[...values.stored.values()].map(({ payload }) => payload.length));
  };
  expect(await largestAfter('old-', 10_000)).toBeLessThan(3 * 1024);
  expect(await largestAfter('new-', 3_000)).toBeLessThan(1024);
});
