// A new leader notices that a destination is no longer the bucket that received the versions.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { KnownDestinations } from '../../../../src/features/replication/known-destinations.ts';
import { memoryValues, ReplicationBench } from '../../../support/replication-bench.ts';

const FIRST = { store: 'predastore', id: 'first-bucket', epoch: 'first' };
const WITHOUT_EPOCH = { ...FIRST, epoch: undefined };
const SECOND = { ...FIRST, id: 'second-bucket' };
const UNLISTED = { store: 'other' };
const LISTED = { store: 'other', createdMs: 1 };
const GONE = { store: 'other', refusal: { reason: 'NoSuchBucket' } };
const site = { name: 'centre', endpoint: 'https://centre.invalid' };
const placeOf = (id, to = 'photos') => ({ site, bucket: { id }, to });
const rulesOf = () => '[]';

/** Each description goes to another leader. */
async function changesIn(values, descriptions) {
  const changes = [];
  for (const destination of descriptions) {
    const known = new KnownDestinations({
      values,
      rulesOf,
      places: () => [],
    });
    await known.note(placeOf('id-photos'), destination, async (change) =>
      changes.push(change === 'losses' ? change : 'verified'),
    );
  }
  return changes;
}

test.each([
  ['a bucket that was created again', [FIRST, SECOND, SECOND], ['verified']],
  ['a recovered site', [FIRST, { ...FIRST, epoch: 'second' }], ['verified']],
  ['a site that is being upgraded', [WITHOUT_EPOCH, FIRST, WITHOUT_EPOCH], []],
  ['another store', [LISTED, { ...LISTED, createdMs: 2 }], ['verified']],
  ['a bucket that got versions before it was listed', [UNLISTED, LISTED], ['verified']],
  ['a bucket that is not listed for a while', [LISTED, UNLISTED, LISTED], []],
  ['a bucket that is deleted and returns', [UNLISTED, GONE, GONE, UNLISTED], ['verified', 'verified']],
  ['a bucket that is created after its rule', [GONE, LISTED], []],
])('%s is verified as often as it has changed', async (_title, descriptions, changes) => {
  expect(await changesIn(memoryValues(), descriptions)).toEqual(changes);
});

test('the stored value is the golden sample', async () => {
  const values = memoryValues();
  await changesIn(values, [SECOND, FIRST]);
  const stored = [...values.stored].map(([key, { payload }]) => [key, `${payload}\n`]);
  const sample = readFileSync('test/golden/replicas/destinations-v1.json', 'utf8');
  expect(stored).toEqual([['replication-destinations.98', sample]]);
});

const DAMAGED = { ...FIRST, losses: '0123456789abcdef', lastDiscard: '9b1d4c07e2a8f653' };
const payloadsIn = ({ stored }) => [...stored.values()].map(({ payload }) => `${payload}\n`);

test('the stored value with losses is the golden sample', async () => {
  const values = memoryValues();
  expect(await changesIn(values, [FIRST, DAMAGED, DAMAGED])).toEqual(['losses']);
  expect(payloadsIn(values)).toEqual([
    readFileSync('test/golden/replicas/destinations-losses-v1.json', 'utf8'),
  ]);
});

test('a value from below cluster version 6 is no sign of a recovery', async () => {
  const values = memoryValues();
  await changesIn(values, [FIRST, { ...FIRST, epoch: `first;${DAMAGED.lastDiscard}` }]);
  expect(await changesIn(values, [DAMAGED])).toEqual(['losses']);
});

test('the stored request for a check of losses is the golden sample', async () => {
  const bench = new ReplicationBench();
  await bench.controls.verify({ site: 'centre', bucket: 'photos', lossesOnly: true });
  expect(payloadsIn(bench.values)).toEqual([
    readFileSync('test/golden/replicas/scopes-losses-v1.json', 'utf8'),
  ]);
});

/** Returns the number of places that are not kept track of. */
async function untracked(values, places) {
  const known = new KnownDestinations({ values, rulesOf, places: () => places });
  for (const place of places) await known.note(place, FIRST, undefined);
  return (await Promise.all(places.map((place) => known.doubtAbout(place, FIRST)))).filter(Boolean).length;
}

test('10,000 buckets are kept track of', async () => {
  const places = Array.from({ length: 10_000 }, (_, index) => placeOf(`id-${index}`));
  expect(await untracked(memoryValues(), places)).toBe(0);
});

test('the rules of one bucket cannot fill the KV bucket, and make room when they go', async () => {
  const values = memoryValues();
  const many = Array.from({ length: 200 }, (_, index) => placeOf('id-photos', `to-${index}`));
  expect(await untracked(values, many)).toBeGreaterThan(0);
  expect(values.stored.get('replication-destinations.98').payload.length).toBeLessThan(3.5 * 1024);
  expect(await untracked(values, [placeOf('id-photos')])).toBe(0);
});
