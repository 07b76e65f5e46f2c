// The report of a recovery names every recovered version that a lifecycle rule will delete or hide.

import { expect, test } from '@jest/globals';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import { expiringFinding, listExpiring } from '../../../../src/features/recovery/expiring-versions.ts';
import { encodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { objectSubject, versionSubject } from '../../../../src/metadata/subjects.ts';
import { scanVersions } from '../../../../src/metadata/view/version-listing.ts';
import { ViewFiller } from '../../../../src/objects/recovery/view-filler.ts';
import { blobAt, BUCKET, objectOf, useRebuildBench, view } from '../../../support/rebuild-bench.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';

useRebuildBench();

const DAY_MS = 86_400_000;
const NOON = Date.parse('2026-06-01T12:00:00Z');
const RECOVERY = { since: '2026-07-01T00:00:00.000Z', upTo: 0 };

const rule = (ID, more) => ({ ID, Status: 'Enabled', ...more });
const after = (Days, Filter = {}) => ({ Filter, Expiration: { Days } });
const bucketOf = (name, Rules, versioning?) => ({
  ...{ ...BUCKET, id: name, name, versioning },
  settings: { lifecycle: { Rules } },
});

/** Each key has its versions, newest first, as the fields that differ from an upload at NOON. */
async function store({ id, versioning }, keys) {
  const filler = new ViewFiller(view);
  for (const [key, versions] of Object.entries(keys)) {
    for (const [at, { timeMs = NOON - at, ...more }] of versions.entries()) {
      const versionId = versioning && composeVersionId(timeMs, Buffer.alloc(16), undefined);
      const subject = at === 0 ? objectSubject(id, key) : versionSubject(id, versionId, key);
      await filler.put(subject, encodeObject(objectOf(blobAt(timeMs), { versionId, ...more })));
    }
  }
  await filler.flush();
}

const partsOf = (...buckets) => ({
  ...{ scheduler: unlimitedScheduler(), stopping: new AbortController().signal },
  config: { maintenance: { lifecycle: {} } },
  metadata: { buckets: { list: async () => buckets.map((record) => ({ record })) } },
  objects: {
    listVersions: async ({ bucket, ...query }) => ({
      kind: 'page',
      page: scanVersions(view.tables, { bucketId: bucket.id, ...query }),
    }),
  },
});

async function replies(parts, recovery = RECOVERY) {
  const all = [await listExpiring(parts, recovery, undefined)];
  while (all.at(-1).next !== undefined) all.push(await listExpiring(parts, recovery, all.at(-1).next));
  return all;
}

const listed = async (...given) => (await replies(...given)).flatMap(({ expiring }) => expiring);
const brief = ({ key, action, date, rule }) => `${key} ${action} ${date.slice(0, 10)} ${rule}`;
const numbered = (prefix, length) =>
  Object.fromEntries(Array.from({ length }, (_, at) => [`${prefix}${String(at).padStart(5, '0')}`, [{}]]));

test('a lost move or tag is named with its date, however late that is', async () => {
  const bucket = bucketOf('app', [
    rule('staging', after(1, { Prefix: 'tmp/' })),
    rule('unconfirmed', after(3_650, { Tag: { Key: 'state', Value: 'new' } })),
    rule('off', { ...after(1), Status: 'Disabled' }),
  ]);
  await store(bucket, { 'tmp/a': [{}], tagged: [{ tags: { state: 'new' } }], safe: [{}] });
  expect((await listed(partsOf(bucket))).map(brief)).toEqual([
    'tagged delete 2036-05-30 unconfirmed',
    'tmp/a delete 2026-06-03 staging',
  ]);
});

test('a hold prevents a deletion, a retention delays it, and neither prevents a delete marker', async () => {
  const Rules = [rule('all', { ...after(1), NoncurrentVersionExpiration: { NoncurrentDays: 2 } })];
  const bucket = bucketOf('vault', Rules, 'Enabled');
  const retention = { mode: 'COMPLIANCE', until: '2030-01-01T00:00:00.000Z' };
  const marker = { deleteMarker: true, size: 0, blobs: [], timeMs: NOON + 10 * DAY_MS };
  await store(bucket, {
    deleted: [marker, {}],
    held: [{ legalHold: 'ON' }, { legalHold: 'ON' }],
    retained: [{ retention }, { retention }],
  });
  expect((await listed(partsOf(bucket))).map(brief)).toEqual([
    'deleted delete 2026-06-14 all',
    'held hide 2026-06-03 all',
    'retained hide 2026-06-03 all',
    'retained delete 2030-01-01 all',
  ]);
});

test('a later upload is left out, unless it was a reopened one or only its clock was ahead', async () => {
  const bucket = bucketOf('app', [rule('all', after(1))]);
  const timeMs = NOON + 100 * DAY_MS;
  await store(bucket, { ahead: [{ timeMs }] });
  const recovery = { ...RECOVERY, upTo: view.position.applied };
  await store(bucket, { completed: [{ timeMs, upload: 'u' }], later: [{ timeMs }], repaired: [{}] });
  const keys = (await listed(partsOf(bucket), recovery)).map(({ key }) => key);
  expect(keys).toEqual(['ahead', 'completed', 'repaired']);
});

test('the pages have every version once, across buckets, prefixes and the versions of one key', async () => {
  const logs = bucketOf(
    'logs',
    ['b/', 'a/'].map((Prefix) => rule(Prefix, after(1, { Prefix }))),
  );
  const NoncurrentVersionExpiration = { NoncurrentDays: 1, NewerNoncurrentVersions: 100 };
  const history = bucketOf('history', [rule('old', { NoncurrentVersionExpiration })], 'Enabled');
  const covered = { ...numbered('a/', 600), ...numbered('b/', 600) };
  await store(logs, { ...covered, ...numbered('ab', 10) });
  await store(history, { key: Array.from({ length: 701 }, () => ({})) });
  const pages = (await replies(partsOf(logs, history))).map(({ expiring }) => expiring);
  expect(pages.map(({ length }) => length)).toEqual([399, 201, 500, 100, 500, 100, 0]);
  expect(
    new Set(
      pages
        .slice(0, 2)
        .flat()
        .map(({ version_id: id }) => id),
    ).size,
  ).toBe(600);
  expect(
    pages
      .slice(2)
      .flat()
      .map(({ key }) => key),
  ).toEqual(Object.keys(covered));
});

test('a request ends after a limited number of pages, also if nothing in them expires', async () => {
  const buckets = Array.from({ length: 30 }, (_, at) =>
    bucketOf(`b${at + 10}`, [rule('tagged', after(1, { Tag: { Key: 'a', Value: 'b' } }))]),
  );
  for (const bucket of buckets) await store(bucket, { key: [{}] });
  expect((await replies(partsOf(...buckets))).map(({ next }) => next?.bucket)).toEqual(['b29', undefined]);
});

test('the report counts all, and a rule with many objects does not hide one that is due later', async () => {
  const bucket = bucketOf('app', [
    rule('logs', after(1, { Prefix: 'logs/' })),
    rule('staging', after(30, { Prefix: 'tmp/' })),
  ]);
  await store(bucket, { ...numbered('logs/', 600), 'tmp/a': [{}] });
  const [{ count, names }] = await expiringFinding(partsOf(bucket), RECOVERY);
  expect([count, names.length]).toEqual([601, 20]);
  expect(names.at(-1)).toBe('2026-07-02T00:00:00Z  delete  app "tmp/a"  by rule "staging"');
});
