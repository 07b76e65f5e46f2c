// What a backup knew as deleted or replaced never returns, and every later write is restored or named.

import { readFile } from 'node:fs/promises';
import { expect, test } from '@jest/globals';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import { releaseDismissed } from '../../../../src/metadata/blobs/dismissed-writes.ts';
import { encodeObject, encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { objectSubject, SUCCESSION_SUBJECT, versionSubject } from '../../../../src/metadata/subjects.ts';
import { verifyBackup } from '../../../../src/objects/recovery/backup-loader.ts';
import { addLaterWrites } from '../../../../src/objects/recovery/later-writes.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import { decodeEmbeddedRecord, embeddedBucketOf } from '../../../../src/objects/write/embedded-record.ts';
import {
  blobAt,
  BUCKET,
  copyOf,
  etagOf,
  found,
  NODES,
  objectOf,
  recordOf,
  seals,
  useRebuildBench,
  view,
} from '../../../support/rebuild-bench.ts';

useRebuildBench();

const STREAM = '2026-01-01T00:00:00Z';
const [HOUR, YEAR] = [3_600_000, 365 * 86_400_000];
/** The true time of the backup, which node 1 made at change 5,000. */
const AT = Date.parse('2026-06-01T00:00:00Z');
const [BEFORE, AFTER] = [4_000, 6_000];
const PLAN = { nowMs: AT + 5 * HOUR, completesUploads: false };
const NEW_BUCKET = { ...BUCKET, id: 'b2', name: 'new', created: new Date(AT + 1).toISOString() };

/** Without a position, the shards are those of an earlier release. */
function stored(key, timeMs, { position, shards, bucket = BUCKET, ...more } = {}) {
  const record = objectOf(blobAt(timeMs), more);
  const at = position && [Date.parse(STREAM), position];
  found(record.blobs[0].write, { bucket: bucket.id, key, in: embeddedBucketOf(bucket), at, record }, shards);
  return record;
}

const named = (key, record) => [objectSubject('b1', key), encodeObject(record)];
const removed = (key) => [objectSubject('b1', key), Buffer.alloc(0)];
const stateOf = ({ blobs }) => view.blobs.stateOf(blobs[0].write);
const due = () => view.reclaim.dueEntries(Date.now() + 100 * YEAR, 100).map(({ blob }) => blob);

async function rebuild(records = [], takenMs = AT) {
  const copy = await copyOf(records, { stream: STREAM, takenMs });
  return rebuildMetadata({ ...PLAN, seals, view, nodes: new Set(NODES), copy });
}

function complete(more) {
  const plan = { ...PLAN, seals, view, unscanned: [], foreignUntilMs: 0, isViewComplete: false };
  return addLaterWrites({ ...plan, ...more });
}

test('the remedy for a held disk undoes no deletion and no rename of the backup', async () => {
  const [erased, good, bad] = ['erased', 'spare', 'key'].map((key, at) => stored(key, AT - 9_000 + at));
  await rebuild([named('erased', erased), removed('erased'), named('key', bad), named('key', good)]);
  await complete({ foreignUntilMs: AT + HOUR, isViewComplete: true });
  expect([etagOf('erased'), etagOf('key')]).toEqual([undefined, good.etag]);
});

test('a disk that returns after the others have reclaimed an object does not bring it back', async () => {
  await rebuild();
  await view.adopt(new Date(AT + 2 * HOUR).toISOString());
  const payload = encodeRecord({ v: 2, from: STREAM, applied: 5_000, upTo: 5_001 });
  await view.apply({
    messages: [{ subject: SUCCESSION_SUBJECT, payload, sequence: 5_002 }],
    applied: 5_002,
    safe: 5_002,
  });
  stored('erased', AT - HOUR, { position: BEFORE, shards: [1, 2] });
  stored('later', AT + HOUR, { position: AFTER, shards: [1, 2] });
  const { later } = await complete({ foreignUntilMs: AT + 2 * HOUR, isViewComplete: true });
  expect([later.added.names, later.leftOut.names]).toEqual([['kept/later'], ['kept/erased']]);
});

test('dismissed writes are listed in the next backup, and are reclaimed only after their release', async () => {
  const [old, unscanned] = [stored('key', AT - HOUR), stored('away', AT - 1, { shards: [] })];
  stored('key', AT + HOUR);
  await rebuild([named('key', old), named('away', unscanned), removed('away')]);
  const snapshot = view.snapshot();
  const replaced = [...snapshot.replaced()];
  snapshot.close();
  expect([replaced, due()]).toEqual([[old.etag, unscanned.etag], []]);
  await releaseDismissed(view);
  expect(due()).toContainEqual(old.blobs[0]);
  await view.reclaim.remove(view.reclaim.dueEntries(Date.now(), 100).map(({ id }) => id));
  expect([stateOf(old), view.reclaim.length]).toEqual(['unknown', 0]);
});

test.each([
  ['an earlier release', AT - HOUR, undefined, AT],
  ['the shortest grace', AT - 15_000, BEFORE, AT],
  ['a write that is dated ahead', AT + YEAR, BEFORE, AT],
  ['a backup that is dated ahead', AT - HOUR, BEFORE, AT + YEAR],
  ['a backup that is dated back', AT - HOUR, BEFORE, AT - YEAR],
])(
  'what only the node of the backup had reclaimed stays deleted: %s',
  async (_, timeMs, position, takenMs) => {
    const record = stored('erased', timeMs, { position, shards: [1, 2] });
    const { copied } = await rebuild([], takenMs);
    expect([etagOf('erased'), stateOf(record)]).toEqual([undefined, 'queued']);
    expect(copied.leftOut.names).toEqual(['kept/erased']);
  },
);

test('a write that was being committed during the backup is restored, also without one shard', async () => {
  const record = stored('key', AT - 20_000, { position: 4_999, shards: [0, 1] });
  await rebuild();
  expect(etagOf('key')).toBe(record.etag);
});

test.each([
  ['a backup that is a year ahead', AT + HOUR, undefined, AT + YEAR],
  ['a backup that is two hours ahead', AT + HOUR, AFTER, AT + 2 * HOUR],
  ['a write that is a year back', AT - YEAR, AFTER, AT],
])('a later bucket returns in spite of %s', async (_, timeMs, position, takenMs) => {
  const bucket = { ...NEW_BUCKET, created: new Date(timeMs).toISOString() };
  const record = stored('key', timeMs, { position, bucket, shards: [1, 2] });
  await rebuild([], takenMs);
  expect(etagOf('key', 'b2')).toBe(record.etag);
});

test('a write that is dated ahead does not outrank later ones', async () => {
  const version = (timeMs) => ({ versionId: composeVersionId(timeMs, Buffer.alloc(16), undefined) });
  const plain = stored('plain', AT + YEAR, { position: BEFORE });
  const first = stored('versioned', AT + YEAR + 1, { position: BEFORE, ...version(AT + YEAR) });
  stored('twice', AT + YEAR + 2, { position: AFTER });
  const later = [
    stored('plain', AT + HOUR, { position: AFTER }),
    stored('versioned', AT + HOUR + 1, { position: AFTER, ...version(AT + HOUR) }),
    stored('twice', AT + HOUR + 2, { position: AFTER + 1 }),
  ];
  const { lost } = await rebuild([named('plain', plain), named('versioned', first)]);
  expect(['plain', 'versioned', 'twice'].map((key) => etagOf(key))).toEqual(later.map(({ etag }) => etag));
  expect([recordOf(versionSubject('b1', first.versionId, 'versioned')), lost.count]).toEqual([first, 0]);
});

test('later writes that are not restored are named, unless a restored one has replaced them', async () => {
  stored('short', AT + 1_000, { shards: [0] });
  stored('replaced', AT + 2_000, { shards: [0] });
  stored('replaced', AT + 3_000);
  stored('only', AT + 4_000, { shards: [0], bucket: NEW_BUCKET });
  stored('misdated', AT + 2 * HOUR, { position: AFTER });
  stored('misdated', AT + HOUR, { position: AFTER + 1 });
  expect((await rebuild()).lost.names.toSorted()).toEqual(['kept/misdated', 'kept/short', 'new/only']);
});

test('a failed write does not bring back a bucket that was deleted just before the backup', async () => {
  const bucket = { ...NEW_BUCKET, created: new Date(AT - 9_000).toISOString() };
  const erased = stored('erased', AT - 8_000, { bucket });
  stored('failed', AT - 7_000, { bucket });
  await rebuild([named('erased', erased), removed('erased')]);
  expect(view.decoded.buckets.get('new')).toBeUndefined();
});

test.each([
  [YEAR, undefined],
  [2 * HOUR, AFTER],
])('a view whose last change is dated %d ms ahead gets the later writes', async (aheadMs, position) => {
  await rebuild();
  await view.adopt(STREAM);
  const [subject, payload] = removed('other');
  const messages = [{ subject, payload, sequence: 5_002, storedMs: AT + aheadMs }];
  await view.apply({ messages, applied: 5_002, safe: 5_002 });
  const record = stored('key', AT + HOUR, { position, bucket: NEW_BUCKET });
  await complete();
  expect(etagOf('key', 'b2')).toBe(record.etag);
});

test('the samples of a position and of a superseded stream keep their meaning', async () => {
  const { at } = decodeEmbeddedRecord(await readFile('test/golden/recovery/embedded-position-v1.json'));
  const { summary } = await verifyBackup('test/golden/metadata-backup/v1-supersedes.copy');
  expect([at, summary.supersedes]).toEqual([[Date.parse(STREAM), AFTER], [STREAM]]);
});

test('an append that has inherited a future date does not outrank a later upload and its appends', async () => {
  const append = ({ size, etag }, timeMs, more) =>
    stored('log', timeMs, {
      size: 2 * size,
      appended: { id: etag, from: size, parts: 2, after: etag },
      ...more,
    });
  const first = stored('log', AT + YEAR, { position: BEFORE });
  append(first, AT + HOUR, { position: AFTER, modified: new Date(AT + YEAR + 1).toISOString() });
  const last = append(stored('log', AT + 2 * HOUR, { position: AFTER + 1 }), AT + 3 * HOUR, {
    position: AFTER + 2,
  });
  await rebuild([named('log', first)]);
  expect(etagOf('log')).toBe(last.etag);
});

test.each([
  ['noncurrent', 0, -1_000],
  ['noncurrent, below one that is dated ahead,', 0, YEAR],
  ['current', 1, -1_000],
])(
  'a version that is %s keeps its id and its place when it is encrypted again',
  async (_, which, secondMs) => {
    const versions = [AT - 2_000, AT + secondMs].map((timeMs) =>
      stored('key', timeMs, {
        position: BEFORE,
        versionId: composeVersionId(timeMs, Buffer.alloc(16), undefined),
      }),
    );
    const archived = versions.map(({ versionId }) => versionSubject('b1', versionId, 'key'));
    const records = [[archived[0], encodeObject(versions[0])], named('key', versions[1])];
    const { versionId, modified } = versions[which];
    versions[which] = stored('key', AT + 1_000, { position: AFTER, versionId, modified });
    await rebuild(records);
    expect([archived[0], objectSubject('b1', 'key'), archived[1]].map(recordOf)).toEqual([
      ...versions,
      undefined,
    ]);
  },
);

test('a view that only dismisses a write counts as changed', async () => {
  await rebuild();
  const failed = stored('failed', AT - HOUR);
  await complete({ isViewComplete: true });
  expect([stateOf(failed), view.position.applied]).toEqual(['queued', 5_002]);
});

test('a re-encoded copy of a live object is not dismissed while some of its disks are absent', async () => {
  const record = stored('key', AT - HOUR, { shards: [0] });
  await rebuild([named('key', record)]);
  const blobs = [{ ...blobAt(AT + HOUR), origin: record.etag }];
  const moved = stored('key', AT - HOUR, { blobs, shards: [0] });
  await complete();
  expect(stateOf(moved)).toBe('unknown');
});

test('a high position in a superseded stream does not replace an object of the backup', async () => {
  stored('key', AT - 2 * HOUR, { position: AFTER, shards: [1, 2] });
  const live = stored('key', AT - HOUR);
  const copy = await copyOf([named('key', live)], { takenMs: AT, supersedes: [STREAM] });
  await rebuildMetadata({ ...PLAN, seals, view, nodes: new Set(NODES), copy });
  expect(etagOf('key')).toBe(live.etag);
});

test('a later bucket is named, and has Object Lock again if one of its writes is locked', async () => {
  const bucket = { ...NEW_BUCKET, versioning: 'Enabled' };
  stored('locked', AT + HOUR, { position: AFTER, bucket, legalHold: 'ON' });
  stored('plain', AT + 2 * HOUR, { position: AFTER, bucket });
  const { withoutSettings } = await rebuild();
  expect(view.decoded.buckets.get('new').record.settings).toEqual({
    objectLock: { ObjectLockEnabled: 'Enabled' },
  });
  expect(withoutSettings.names).toEqual(['new']);
});
