// The snapshot tables of a view: their format, the upgrade to it, and what corruption does to them.

import { copyFile, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { snapshotBucketName, snapshotNumberIn } from '../../../src/contracts/snapshots.ts';
import { bucketNameProblem } from '../../../src/base/core/bucket-name.ts';
import { METADATA_RECORD_BYTES_MAX } from '../../../src/base/core/limits.ts';
import { scanRecords } from '../../../src/metadata/blobs/record-scan.ts';
import { encodeObject } from '../../../src/metadata/records/record-codec.ts';
import { SnapshotCatalog } from '../../../src/metadata/view/snapshot-catalog.ts';
import { encodeSnapshot } from '../../../src/metadata/records/snapshot-codec.ts';
import { limitExceededBy } from '../../../src/metadata/snapshots/snapshot-limits.ts';
import { SnapshotTable } from '../../../src/metadata/snapshots/snapshot-table.ts';
import { unneededRows } from '../../../src/metadata/snapshots/unneeded-rows.ts';
import { objectSubject, retainedSubject, snapshotSubject } from '../../../src/metadata/subjects.ts';
import { keyUse } from '../../../src/metadata/view/key-use.ts';
import { stored, viewKey } from '../../../src/metadata/rows/view-rows.ts';
import { BLOB_TABLES } from '../../../src/metadata/blobs/record-scan.ts';
import { holderPage } from '../../../src/metadata/ledger/blob-holders.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { someObject } from '../../support/sample-records.ts';
import { memoryDirectory } from '../../support/memory-directory.ts';

const sampleOf = (version) =>
  fileURLToPath(new URL(`../../golden/metadata-view/${version}.lmdb`, import.meta.url));
const { signal } = new AbortController();
const CORRUPT = { code: 'metadata-corrupt' };
const V9_DIGEST = 21_572_751_439;
const V10_DIGEST = 31_040_479_924;
let directory;
let view;
let table;

async function open() {
  view = await View.open({ directory, clock: systemClock, logger: silentLogger });
  const nothing = async () => undefined;
  table = new SnapshotTable({
    view,
    peek: (subject) => view.recordAt(subject),
    barrier: nothing,
    catchUp: nothing,
  });
}

function apply(...changes) {
  const first = view.position.applied + 1;
  const messages = changes.map(([subject, payload = Buffer.alloc(0)], at) => ({
    subject,
    payload,
    sequence: first + at,
  }));
  const batch = { messages, applied: messages.at(-1).sequence, safe: messages.at(-1).sequence };
  view.decoded.anticipate(batch);
  return view.apply(batch);
}

const bucket = (id) => ({ id, name: id, account: '111122223333' });
const recordOf = (number, fields = {}) => ({
  ...{ v: 1, number, account: '111122223333', created: '2026-01-01T00:00:00.000Z', buckets: [bucket('b1')] },
  ...fields,
});
const snapshot = (number, fields) => [snapshotSubject(number), encodeSnapshot(recordOf(number, fields))];
const put = (key, record = someObject()) => [objectSubject('b1', key), encodeObject(record)];
const read = (number, key) => table.object({ snapshot: number, bucketId: 'b1', key });
const QUERY = { bucketId: 'b1', prefix: '', delimiter: '', after: '', limit: 10 };

describe('a view', () => {
  beforeEach(async () => {
    directory = await mkdtemp(join(memoryDirectory(), 'predastore-test-view-'));
  });
  afterEach(async () => {
    await view.close();
    await rm(directory, { recursive: true });
  });

  test('of format 10 keeps its snapshots', async () => {
    await copyFile(sampleOf('v10'), join(directory, 'view-10.lmdb'));
    await open();
    await view.check(signal);
    expect([view.damage, view.digest]).toEqual([undefined, V10_DIGEST]);
    expect(table.viewedAll().map(({ name }) => name)).toEqual(['before']);
    expect(view.decoded.snapshots.deleted().map(({ number }) => number)).toEqual([2]);
    expect([(await read(1, 'a/cat.jpg')).record.size, await read(1, 'new.jpg')]).toEqual([5, undefined]);
    expect(view.usage('b1')).toMatchObject({ objects: 3, snapshotObjects: 2, snapshotBytes: 11 });
    expect([...unneededRows(view, recordOf(2))].flat()).toEqual([retainedSubject('b1', 2, 'a/cat.jpg')]);
  });

  test.each(['view-9.lmdb', 'view-10.lmdb'])('of format 9 in %s is upgraded without a copy', async (name) => {
    // The second name is what a crash between the rename and the transaction leaves.
    await copyFile(sampleOf('v9'), join(directory, name));
    const { ino } = await stat(join(directory, name));
    await open();
    await view.check(signal);
    expect([view.damage, view.digest, (await stat(view.path)).ino]).toEqual([undefined, V9_DIGEST, ino]);
    await apply(snapshot(1), put('a/cat.jpg', someObject({ size: 77 })));
    await view.close();
    await open();
    expect((await read(1, 'a/cat.jpg')).record.size).toBe(5);
    expect((await readdir(directory)).sort()).toEqual(['view-10.lmdb']);
  });

  test('of format 9 is accepted from another node', async () => {
    await copyFile(sampleOf('v8'), join(directory, 'view-8.lmdb'));
    await open();
    const path = view.fetchedPath;
    await copyFile(sampleOf('v9'), path);
    await (await view.openFetched(path, signal)).close();
    await view.replaceWith(path, true);
    await apply(snapshot(1), [objectSubject('b1', 'a/cat.jpg')]);
    expect((await read(1, 'a/cat.jpg')).record.size).toBe(5);
  });

  test('continues past a corrupt row that a snapshot needs, and reports it as an error', async () => {
    await open();
    await apply(put('bad'), put('good'), snapshot(1));
    await view.update(({ objects }) =>
      objects.setCorrupt(viewKey('b1', Buffer.from('bad')), Buffer.alloc(30)),
    );
    await apply(put('bad', someObject({ size: 9 })));
    expect(JSON.parse(view.recordAt(objectSubject('b1', 'bad')).record).size).toBe(9);
    expect(view.damage).toMatch(/a snapshot needs/);
    await expect(read(1, 'bad')).rejects.toMatchObject(CORRUPT);
    expect((await table.listObjects(1, QUERY)).entries.map(({ object }) => object.key)).toEqual([
      'bad',
      'good',
    ]);
    expect((await table.changes({ ...QUERY, from: 1 })).entries).toMatchObject([{ key: 'bad' }]);
    const lostKeys = () =>
      holderPage(view, { from: Buffer.of(BLOB_TABLES.indexOf('retained')), limit: 9 }).rows.map(
        (row) => row.read()?.key,
      );
    // Other nodes may have the record, so a discard must not find it.
    expect(lostKeys()).toEqual([undefined]);
    expect((await read(1, 'good')).record.size).toBe(5);
    // A node without peers heals by a rebuild. The record stays lost.
    const path = view.fetchedPath;
    await view.rebuildAt(path, signal);
    await view.replaceWith(path);
    expect(view.damage).toBeUndefined();
    await expect(read(1, 'bad')).rejects.toMatchObject({ state: 'lost' });
    expect(lostKeys()).toEqual(['bad']);
  });

  test('retains a record that it cannot decode, and reclaims nothing until that is collected', async () => {
    await open();
    await apply([objectSubject('b1', 'later'), Buffer.from('{"v":9}')], snapshot(1), put('later'));
    await expect(read(1, 'later')).rejects.toMatchObject(CORRUPT);
    expect(view.blobs.hasUnreadable).toBe(true);
    await apply(snapshot(1, { deleted: true }));
    await apply(...[...unneededRows(view, recordOf(1))].flat().map((subject) => [subject]));
    expect(view.blobs.hasUnreadable).toBe(false);
  });

  test('collects nothing based on an index that disagrees with the rows', async () => {
    await open();
    await apply(put('key'), snapshot(1), snapshot(2), put('key'), snapshot(2, { deleted: true }));
    const claimsRowOne = Buffer.from([0, 0, 0, 1, 0, 0, 0, 0, 2, 0]);
    await view.update(({ retainedKeys }) =>
      retainedKeys.set(viewKey('b1', Buffer.from('key')), claimsRowOne),
    );
    expect(() => [...unneededRows(view, recordOf(2))]).toThrow(expect.objectContaining(CORRUPT));
  });

  test('keeps nothing of keys that were created and deleted after the snapshot', async () => {
    await open();
    await apply(snapshot(1), put('temporary'), put('temporary'), [objectSubject('b1', 'temporary')]);
    expect([view.tables.retained.count, view.tables.retainedKeys.count]).toEqual([0, 0]);
  });

  test('shows retained records to the scans of re-encoding and of KMS keys', async () => {
    await open();
    const old = someObject({ kms: { algorithm: 'aws:kms', key: 'arn:key/k1', generation: 1 } });
    await apply(
      put('key', old),
      snapshot(1),
      [objectSubject('b1', 'key')],
      put('new', someObject({ blobs: [] })),
    );
    expect([...scanRecords(view)].flat().flatMap(({ blobs }) => blobs)).toEqual(old.blobs);
    expect(await keyUse(view, 'k1', '')).toMatchObject({ objects: 0, versions: 1, versionBytes: 5 });
  });

  test('ends a listing and a diff whose snapshot is deleted while they scan', async () => {
    await open();
    await apply(put('zebra'), snapshot(1), put('a'), put('b'));
    const viewRead = view.read.bind(view);
    for (const call of [
      () => table.listObjects(1, { ...QUERY, delimiter: 'e' }),
      () => table.changes({ ...QUERY, from: 1 }),
    ]) {
      let reads = 0;
      const deleted = (tables) => ({ ...tables, snapshotBuckets: { getBinary: () => undefined } });
      view.read = (look) => viewRead((tables) => look((reads += 1) > 2 ? deleted(tables) : tables));
      expect(await call()).toBe('gone');
    }
  });
});

describe('limits', () => {
  const many = (count, start) => Array.from({ length: count }, (_, at) => bucket(`${start}-${at}`));
  const catalogOf = (records) => {
    const catalog = new SnapshotCatalog(() => undefined);
    for (const record of records) catalog.take(record.number, stored(1, encodeSnapshot(record)));
    return catalog;
  };
  const OPERATOR = { account: 'operator', operator: true };

  test('a tenant that fills a bucket with snapshots does not block the operator', () => {
    const catalog = catalogOf(Array.from({ length: 1_000 }, (_, at) => recordOf(at + 1)));
    expect(limitExceededBy(recordOf(1_001), catalog)).toMatch(/b1 has 1000 snapshots/);
    expect(limitExceededBy(recordOf(1_001, OPERATOR), catalog)).toBeUndefined();
  });

  test('an account has a share of the total, and all tenants together leave the operator its own', () => {
    const large = (at) =>
      recordOf(at + 1, {
        account: `a${at >> 2}`,
        buckets: many(5_000, at >> 2),
        ...(at === 0 && { deleted: true }),
      });
    const catalog = catalogOf([0, 1, 2, 3].map(large));
    expect(limitExceededBy(recordOf(30, { account: 'a0' }), catalog)).toMatch(
      /An account may have at most 20000/,
    );
    expect(limitExceededBy(recordOf(30), catalog)).toBeUndefined();
    const full = catalogOf(Array.from({ length: 20 }, (_, at) => large(at)));
    expect(limitExceededBy(recordOf(30), full)).toMatch(/All accounts together/);
    expect(limitExceededBy(recordOf(30, OPERATOR), full)).toBeUndefined();
  });

  test('the largest snapshot fits into a message', () => {
    const longest = { id: 'f'.repeat(16), name: 'n'.repeat(63), account: '1'.repeat(12) };
    const record = recordOf(1, { buckets: Array(5_000).fill(longest) });
    expect(limitExceededBy(record, catalogOf([]))).toBeUndefined();
    expect(encodeSnapshot(record).length).toBeLessThan(METADATA_RECORD_BYTES_MAX);
    expect(limitExceededBy(recordOf(1, { buckets: many(5_001, 0) }), catalogOf([]))).toMatch(
      /at most 5000 buckets/,
    );
  });
});

test('derived names are well-formed, distinct, and show their number', () => {
  const id = '0123456789abcdef';
  const long = `${'a'.repeat(29)}.${'b'.repeat(33)}`;
  const shortened = snapshotBucketName({ id, name: long }, 7);
  const buckets = [
    { id, name: 'photos' },
    { id, name: long },
    { id: 'f'.repeat(16), name: long },
    { id: 'e'.repeat(16), name: shortened.slice(0, -'-s3alias'.length) },
    { id: 'd'.repeat(16), name: 'photos-snap-3' },
  ];
  const names = buckets.map((one) => snapshotBucketName(one, 7));
  expect(names[0]).toBe('photos-snap-7-s3alias');
  expect(new Set(names).size).toBe(buckets.length);
  for (const name of names)
    expect([bucketNameProblem(name), snapshotNumberIn(name)]).toEqual(['must not end with -s3alias', 7]);
  expect(['photos', 'photos-snap-07-s3alias', 'photos-snap-7'].map(snapshotNumberIn)).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
});
