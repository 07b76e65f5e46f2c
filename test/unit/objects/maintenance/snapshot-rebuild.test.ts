// Snapshots keep their contents when the metadata is rebuilt from a backup and the shards.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { composeVersionId, composeWriteId, nodeId } from '../../../../src/base/core/ids.ts';
import { releaseDismissed } from '../../../../src/metadata/blobs/dismissed-writes.ts';
import { Orphans } from '../../../../src/objects/maintenance/orphans.ts';
import { decodeObject, encodeObject, encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import {
  decodeCounter,
  encodeCounter,
  encodeSnapshot,
} from '../../../../src/metadata/records/snapshot-codec.ts';
import { locate } from '../../../../src/metadata/snapshots/snapshot-lookup.ts';
import * as subjects from '../../../../src/metadata/subjects.ts';
import { storedRecord } from '../../../../src/metadata/rows/view-rows.ts';
import { View } from '../../../../src/metadata/view/view.ts';
import { embeddedBucketOf, encodeEmbeddedRecord } from '../../../../src/objects/write/embedded-record.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { BackupDirectory } from '../../../../src/objects/recovery/backup-directory.ts';
import { verifyBackup } from '../../../../src/objects/recovery/backup-loader.ts';
import { EmbeddedRecordTable } from '../../../../src/objects/recovery/embedded-record-table.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import { ViewFiller } from '../../../../src/objects/recovery/view-filler.ts';
import { someBlob, someBucket, someObject } from '../../../support/sample-records.ts';
import { openGate } from '../../../support/open-gate.ts';
import { unlimitedScheduler } from '../../../support/scheduler.ts';
import { memoryDirectory } from '../../../support/memory-directory.ts';

const NODES = [1, 2, 3].map(nodeId);
const BUCKET = someBucket('kept', { id: 'b1', created: new Date(0).toISOString() });
const GOLDEN = join(import.meta.dirname, '../../../golden/metadata-backup/v2.copy');
let directory, seals, source, filler, view, nowMs;

const openView = (name) =>
  View.open({ directory: join(directory, name), clock: systemClock, logger: silentLogger });

beforeEach(async () => {
  directory = await mkdtemp(join(memoryDirectory(), 'rebuild-'));
  seals = await EmbeddedRecordTable.open(join(directory, 'seals'));
  [source, view, nowMs] = [await openView('source'), await openView('view'), 1_000_000];
  await source.adopt('the lost stream');
  filler = new ViewFiller(source);
  await filler.put(subjects.bucketSubject(BUCKET.name), encodeRecord(BUCKET));
});
afterEach(async () => {
  await Promise.all([seals.close(), source.close(), view.close()]);
  await rm(directory, { recursive: true });
});

/** Stores the shards of a write on `holders`, and commits it. Its ETag is `text`. */
async function put(key, text, { holders = NODES, bucket = BUCKET, ...more } = {}) {
  nowMs += 1_000;
  const blob = someBlob({ write: composeWriteId(nowMs, NODES[0], Buffer.alloc(8)), size: 100_000 });
  const modified = new Date(nowMs).toISOString();
  const record = someObject({ etag: text, size: blob.size, blobs: [blob], modified, request: 'q', ...more });
  const seal = encodeEmbeddedRecord({ bucket: bucket.id, key, in: embeddedBucketOf(bucket), record });
  for (const [index, node] of holders.entries()) seals.add({ node, write: blob.write, index, seal });
  await filler.put(subjects.objectSubject(bucket.id, key), encodeObject(record));
  return record;
}

const remove = (key) => filler.remove(subjects.objectSubject('b1', key));

async function snapshot(number, more = {}) {
  const { id, name, account, created } = BUCKET;
  const record = { v: 1, number, account, created, buckets: [{ id, name, account }], ...more };
  await filler.put(subjects.SNAPSHOT_COUNTER_SUBJECT, encodeCounter(number));
  await filler.put(subjects.snapshotSubject(number), encodeSnapshot(record));
}

async function backUp() {
  await filler.flush();
  const job = {
    snapshot: source.snapshot(),
    node: NODES[0],
    takenMs: nowMs + 1,
    pace: async () => undefined,
  };
  const { path } = await new BackupDirectory(join(directory, 'copies'), systemFiles).add(job);
  job.snapshot.close();
  return verifyBackup(path);
}

const rebuild = (copy, goesBack = false) =>
  rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: false, copy, nowMs, goesBack });

function recordIn(number, key) {
  if (number === 'live') {
    const live = view.recordAt(subjects.objectSubject('b1', key));
    return live && decodeObject(live.record);
  }
  const found = locate(view.tables, number, 'b1', Buffer.from(key));
  return found?.isLost ? { etag: 'lost' } : found && decodeObject(storedRecord(found.row));
}

/** What a key is in each of the snapshots: its ETag, `-` if it is absent, or `lost`. */
function states(key, numbers = [1, 2, 'live']) {
  return numbers.map((number) => recordIn(number, key)?.etag ?? '-');
}

async function writeTwoSnapshots() {
  for (const key of ['same', 'overwritten', 'deleted', 'later']) await put(key, 'first');
  await snapshot(1, { lockedUntil: '2100-01-01T00:00:00.000Z' });
  await put('overwritten', 'second');
  await put('added', 'first');
  await remove('deleted');
  await snapshot(2);
  await put('overwritten', 'third');
}

test.each([
  ['a new backup', backUp],
  ['the golden sample of version 2', () => verifyBackup(GOLDEN)],
])(
  'snapshots of %s are not altered by later writes, and what only they hold stays deleted',
  async (_name, open) => {
    await writeTwoSnapshots();
    const copy = await open();
    expect(copy.summary.v).toBe(2);
    for (const key of ['later', 'overwritten', 'new']) await put(key, 'after');
    const report = await rebuild(copy);
    expect(report.copied.snapshots).toEqual({ restored: 2, incomplete: [], created: [] });
    expect(states('same')).toEqual(['first', 'first', 'first']);
    expect(states('overwritten')).toEqual(['first', 'second', 'after']);
    expect(states('deleted')).toEqual(['first', '-', '-']);
    expect(states('added')).toEqual(['-', 'first', 'first']);
    expect(states('later')).toEqual(['first', 'first', 'after']);
    expect(states('new')).toEqual(['-', '-', 'after']);
    expect(view.usage('b1')).toMatchObject({ objects: 5, snapshotObjects: 4 });
    expect(view.blobs.stateOf(recordIn(1, 'deleted').blobs[0].write)).toBe('named');
    expect(view.decoded.snapshots.get(1).lockedUntil).toBe('2100-01-01T00:00:00.000Z');
    // The history of the recovery, and not the counter, skips the numbers of snapshots after the backup.
    expect(decodeCounter(view.recordAt(subjects.SNAPSHOT_COUNTER_SUBJECT).record)).toBe(2);
  },
);

test('the snapshot that keeps the originals alters no earlier snapshot', async () => {
  await writeTwoSnapshots();
  const copy = await backUp();
  for (const key of ['later', 'overwritten', 'new']) await put(key, 'after');
  await rebuild(copy, true);
  const numbers = [1, 2, view.decoded.snapshots.all().at(-1).number, 'live'];
  expect(states('overwritten', numbers)).toEqual(['first', 'second', 'third', 'after']);
  expect(states('later', numbers)).toEqual(['first', 'first', 'first', 'after']);
  expect(states('new', numbers)).toEqual(['-', '-', 'after', 'after']);
  expect(states('deleted', numbers)).toEqual(['first', '-', '-', '-']);
});

test('a cluster that never took a snapshot writes backups that earlier releases read', async () => {
  await put('key', 'first');
  expect((await backUp()).summary.v).toBe(1);
});

test('a retained object whose shards are gone is lost in its snapshots only, and moved shards are found', async () => {
  await put('moved', 'first', { holders: NODES.toReversed() });
  await put('key', 'first');
  await snapshot(1);
  await put('key', 'second', { holders: [] });
  await snapshot(2);
  await put('key', 'third');
  await remove('moved');
  expect((await rebuild(await backUp())).copied.snapshots).toEqual({
    restored: 2,
    incomplete: [2],
    created: [],
  });
  expect(states('key')).toEqual(['first', 'lost', 'third']);
  expect(recordIn(1, 'moved').blobs[0].nodes).toEqual([3, 2, 1]);
});

test('a current object whose shards are gone is lost in its snapshots, which show no other version instead', async () => {
  const [older, newer] = [1, 2].map((at) => composeVersionId(at, Buffer.alloc(16), undefined));
  const archived = await put('versioned', 'older', { versionId: older });
  await filler.put(subjects.versionSubject('b1', older, 'versioned'), encodeObject(archived));
  await put('versioned', 'newer', { versionId: newer, holders: [] });
  await put('overwritten', 'first', { holders: [] });
  await snapshot(1);
  await snapshot(2);
  await put('not held', 'first', { holders: [] });
  const copy = await backUp();
  await put('overwritten', 'after');
  expect((await rebuild(copy)).copied.snapshots.incomplete).toEqual([1, 2]);
  expect(states('versioned')).toEqual(['lost', 'lost', 'older']);
  expect(states('overwritten')).toEqual(['lost', 'lost', 'after']);
  expect(states('not held')).toEqual(['-', '-', '-']);
});

/** A write to a new bucket that has the name of the first one, such as a fork that undoes its deletion. */
const putInSuccessor = () =>
  put('key', 'other', { bucket: { ...BUCKET, id: 'b2', created: new Date(nowMs + 2).toISOString() } });

test('the objects of a bucket that was deleted and created again stay in snapshots only', async () => {
  await put('key', 'first');
  await snapshot(1);
  await put('key', 'second');
  const copy = await backUp();
  await put('late', 'after');
  await putInSuccessor();
  const { snapshots } = (await rebuild(copy)).copied;
  expect(view.decoded.buckets.get('kept').record.id).toBe('b2');
  const { number, account } = view.decoded.snapshots.all().at(-1);
  expect(states('key', [1, number, 'live'])).toEqual(['first', 'second', '-']);
  expect(states('late', [1, number, 'live'])).toEqual(['-', 'after', '-']);
  expect(view.usage('b1')).toMatchObject({ objects: 0, snapshotObjects: 3 });
  expect(snapshots).toEqual({ restored: 1, incomplete: [], created: [`kept-snap-${number}-s3alias`] });
  expect(account).toBe(BUCKET.account);
  expect(decodeCounter(view.recordAt(subjects.SNAPSHOT_COUNTER_SUBJECT).record)).toBe(number);
});

test.each([
  ['a later snapshot kept its shards', NODES, ['kept-snap-100001-s3alias']],
  ['its shards are gone', [], []],
])(
  'a replaced bucket without a snapshot in the backup leaves no live record if %s',
  async (_name, holders, created) => {
    await put('key', 'first', { holders });
    const copy = await backUp();
    await putInSuccessor();
    expect((await rebuild(copy)).copied.snapshots).toEqual({ restored: 0, incomplete: [], created });
    expect(view.usage('b1')).toMatchObject({ objects: 0, snapshotObjects: created.length });
  },
);

test('an orphan sweep after a rebuild deletes no shard that a snapshot holds', async () => {
  const held = [
    await put('overwritten', 'first'),
    await put('deleted', 'first'),
    await put('later', 'first'),
  ];
  await snapshot(1);
  held.push(await put('overwritten', 'second'));
  await remove('deleted');
  const copy = await backUp();
  const replaced = await put('later', 'replaced');
  held.push(await put('later', 'last'));
  await rebuild(copy);

  const keyOf = ({ blobs }) => ({ writeId: blobs[0].write, index: 0 });
  const deleted = [];
  const nothing = async () => undefined;
  const blobs = Object.assign(view.blobs, {
    complete: true,
    stream: 's',
    catchUp: nothing,
    markOrphans: nothing,
    releaseDismissed: () => releaseDismissed(view),
  });
  const keys = [...held, replaced].map(keyOf).sort((a, b) => (a.writeId < b.writeId ? -1 : 1));
  const context = {
    ...{ self: NODES[0], clock: systemClock, logger: silentLogger, metrics: noMetrics },
    scheduler: unlimitedScheduler(),
    metadata: { blobs, confirmUnused: async (unused) => unused },
    gate: openGate(),
    state: { notes: { stream: 's' } },
    store: { keys: async (after) => (after ? [] : keys), delete: async (some) => deleted.push(...some) },
  };
  await new Orphans(context, { graceMs: 0, stopping: new AbortController().signal }).pass();
  expect(deleted).toEqual([]);
  expect(view.reclaim.dueEntries(Date.now(), 10).map(({ blob }) => blob)).toEqual(replaced.blobs);
});
