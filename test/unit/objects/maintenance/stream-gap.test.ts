// A rebuild from a backup and a stream that was truncated after it loses no content that the shards have,
// wherever the truncation has split a history.

import { expect, test } from '@jest/globals';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import { encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import {
  bucketSubject,
  objectSubject,
  partSubject,
  uploadSubject,
  versionName,
  versionSubject,
} from '../../../../src/metadata/subjects.ts';
import { scanVersions } from '../../../../src/metadata/view/version-listing.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import { embeddedBucketOf } from '../../../../src/objects/write/embedded-record.ts';
import {
  BUCKET,
  COPIED_MS,
  NODES,
  blobAt,
  copied,
  copyOf,
  etagOf,
  found,
  objectOf,
  put,
  recordOf,
  seals,
  useRebuildBench,
  view,
} from '../../../support/rebuild-bench.ts';

useRebuildBench();

const CHANGED_MS = COPIED_MS + 1_000;
const HOUR = 3_600_000;
const BARRIER = ['$KV.s3._b.1', null];

/**
 * The stream lacks the first `cut` changes, and ends `idleMs` after the last one. A null is a tombstone.
 */
async function rebuildCut(backup, changes, cut, { idleMs = 0, truncatedTo = 6_000 + cut } = {}) {
  const messages = [...changes, BARRIER].map(([subject, record], at) => ({
    subject,
    payload: record === null ? Buffer.alloc(0) : encodeRecord(record),
    sequence: 6_001 + at,
    storedMs: CHANGED_MS + (at === changes.length ? idleMs : 0),
  }));
  const lastSequence = 6_000 + messages.length;
  const stream = { created: 'the lost stream', truncatedTo, lastSequence, read: () => messages.slice(cut) };
  const plan = { seals, view, nodes: new Set(NODES), completesUploads: false, nowMs: 2 * COPIED_MS };
  return rebuildMetadata({ ...plan, copy: await copyOf(backup), stream });
}

const UPLOAD = {
  v: 1,
  id: '7'.repeat(32),
  key: 'k',
  initiated: new Date(1_000).toISOString(),
  headers: {},
  meta: {},
  account: BUCKET.account,
  request: 'q',
};
const [HEAD, OPEN] = [objectSubject('b1', 'k'), uploadSubject('b1', UPLOAD.id, 'k')];
const PART = partSubject('b1', UPLOAD.id, 1);

/** Stores the shards of a part with these indices, and returns its record. */
function storePart(timeMs, indices = [0, 1, 2], upload = UPLOAD) {
  const { size, modified, blobs } = objectOf(blobAt(timeMs));
  const record = { v: 1, number: 1, size, etag: '1'.repeat(32), modified, blobs, request: 'q' };
  const home = { bucket: 'b1', key: 'k', in: embeddedBucketOf(BUCKET) };
  found(blobs[0].write, { ...home, upload: UPLOAD.id, of: upload, record }, indices);
  return record;
}

const openUpload = (part) => [
  [OPEN, encodeRecord(UPLOAD)],
  [PART, encodeRecord(part)],
];
const completion = ({ blobs }) => [[HEAD, objectOf(blobs[0], { upload: UPLOAD.id })], BARRIER, [OPEN, null]];
const present = () => [HEAD, OPEN, PART].filter((subject) => recordOf(subject) !== undefined);

test.each([0, 1, 2, 3])('a completed upload of the backup is an object or open (cut %i)', async (cut) => {
  const part = storePart(2_000);
  await rebuildCut(openUpload(part), completion(part), cut);
  expect(present()).toEqual(cut === 0 ? [HEAD] : [OPEN, PART]);
});

test.each([0, 1, 2, 3, 4, 5])('a later completed upload is an object or open (cut %i)', async (cut) => {
  const upload = { ...UPLOAD, initiated: new Date(CHANGED_MS).toISOString() };
  const part = storePart(CHANGED_MS, undefined, upload);
  const report = await rebuildCut([], [[OPEN, upload], [PART, part], ...completion(part)], cut);
  expect(present()).toEqual(cut <= 2 ? [HEAD] : [OPEN, PART]);
  expect(report.reopened.names).toEqual(cut <= 2 ? [] : ['kept/k']);
});

test.each([
  ['the stream has its start', [[OPEN, UPLOAD]], [0, 1, 2], {}],
  ['the stream continues the backup', [], [0, 1, 2], { truncatedTo: 5_000 }],
  ['its parts are gone', [], [], {}],
])('an aborted upload stays aborted if %s', async (_, before, indices, options) => {
  await rebuildCut(openUpload(storePart(2_000, indices)), [...before, [OPEN, null]], 0, options);
  expect(present()).toEqual([]);
});

test('an upload of a deleted bucket stays ended', async () => {
  const changes = [
    [OPEN, null],
    [bucketSubject(BUCKET.name), null],
  ];
  await rebuildCut(openUpload(storePart(2_000)), changes, 0);
  expect(present()).toEqual([]);
});

const idAt = (timeMs) => composeVersionId(timeMs, Buffer.alloc(32, 1), undefined);
const versionAt = (timeMs, more = {}) => objectOf(blobAt(timeMs), { versionId: idAt(timeMs), ...more });
/** It has no shards, like a copy or an empty object. */
const markerAt = (timeMs) => versionAt(timeMs, { deleteMarker: true, size: 0, etag: '', blobs: [] });
const archive = (record) => versionSubject('b1', versionName(record), 'k');
const replace = (old, next) => [
  [archive(old), old],
  [HEAD, next],
];
const promote = (record) => [
  [HEAD, record],
  [archive(record), null],
];

function listedVersions() {
  const query = { bucketId: 'b1', prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 10 };
  return scanVersions(view.tables, query).entries.map(({ version }) => versionName(version.record));
}

const [MARKER, NEXT_MARKER] = [markerAt(CHANGED_MS), markerAt(CHANGED_MS + 1)];
const HISTORIES = {
  'two delete markers': (old) => [...replace(old, MARKER), ...replace(MARKER, NEXT_MARKER)],
  'a delete marker that is removed': (old) => [...replace(old, MARKER), ...promote(old)],
  'the second of two markers is removed': (old) => [
    ...HISTORIES['two delete markers'](old),
    ...promote(MARKER),
  ],
  'a copy of it that gets tags': (old) => {
    const copy = { ...old, versionId: idAt(CHANGED_MS), request: 'copy' };
    return [...replace(old, copy), [HEAD, { ...copy, tags: { a: 'b' }, request: 'tags' }]];
  },
};
const OLD = { 'a version': versionAt(2_000), 'the null version': objectOf(blobAt(2_000)) };
const cutsOf = (old, name) => HISTORIES[name](OLD[old]).map((_, cut) => [old, name, cut]);
const CUTS = [
  ...Object.keys(HISTORIES).flatMap((name) => cutsOf('a version', name)),
  ...cutsOf('the null version', 'two delete markers'),
];

test.each(CUTS)('%s of the backup remains once after %s (cut %i)', async (name, history, cut) => {
  const old = OLD[name];
  await rebuildCut([copied('k', old)], HISTORIES[history](old), cut);
  expect(listedVersions().filter((one) => one === versionName(old))).toHaveLength(1);
  expect(recordOf(HEAD)).toBeDefined();
});

test('a version that got another id in its commit is not kept twice', async () => {
  const stored = versionAt(CHANGED_MS);
  put('k', stored);
  const committed = { ...stored, versionId: idAt(CHANGED_MS + 5) };
  await rebuildCut([], [[HEAD, committed]], 0);
  expect(listedVersions()).toEqual([committed.versionId]);
});

test('a key whose last version the stream has deleted keeps none', async () => {
  const [first, last] = [versionAt(CHANGED_MS - 2), versionAt(CHANGED_MS - 1)];
  for (const record of [first, last]) put('k', record);
  await rebuildCut([], [BARRIER, [HEAD, null]], 0);
  expect(listedVersions()).toEqual([]);
});

test('an archived version becomes current if the truncation took the current one', async () => {
  const copy = versionAt(CHANGED_MS);
  await rebuildCut([], [[archive(copy), copy]], 0);
  expect([etagOf('k'), listedVersions()]).toEqual([copy.etag, [copy.versionId]]);
});

const SOURCE = objectOf(blobAt(2_000));
const MOVE = [[objectSubject('b1', 'copy'), SOURCE], BARRIER, [HEAD, null]];

test.each([0, 1, 2, 3])('an object that was copied and deleted has one key (cut %i)', async (cut) => {
  const { replayed } = await rebuildCut([copied('k', SOURCE)], MOVE, cut, { idleMs: HOUR });
  expect(['k', 'copy'].filter((key) => etagOf(key) !== undefined)).toEqual([cut === 0 ? 'copy' : 'k']);
  expect(replayed.undeleted.names).toEqual(cut === 1 ? ['kept/k'] : []);
});

test.each([
  ['it is too recent for its shards to be gone', () => [copied('k', SOURCE)], 0],
  ['a node has deleted its shard', () => [copied('k', SOURCE, [0, 1])], HOUR],
  ['the backup has the copy', () => [copied('k', SOURCE), [MOVE[0][0], encodeRecord(SOURCE)]], HOUR],
])('a deletion holds if %s', async (_, backup, idleMs) => {
  await rebuildCut(backup(), MOVE, 1, { idleMs });
  expect(etagOf('k')).toBeUndefined();
});
