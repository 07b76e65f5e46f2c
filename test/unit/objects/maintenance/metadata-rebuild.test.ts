// Metadata rebuilt from sealed records: which write of a key counts, what is told of the others.

import { expect, test } from '@jest/globals';
import type { ObjectRecord, PartRecord, UploadRecord } from '../../../../src/contracts/records.ts';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import { encodeObject, encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { embeddedBucketOf } from '../../../../src/objects/write/embedded-record.ts';
import {
  objectSubject,
  partSubject,
  uploadSubject,
  versionSubject,
} from '../../../../src/metadata/subjects.ts';
import { scanParts } from '../../../../src/metadata/view/upload-listing.ts';
import { scanVersions } from '../../../../src/metadata/view/version-listing.ts';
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
  rebuild,
  recordOf,
  seals,
  useRebuildBench,
  view,
} from '../../../support/rebuild-bench.ts';

useRebuildBench();

test.each([undefined, { v: 1, version: 4 }, { v: 1, version: 6, earlier: { version: 5, untilMs: 1 } }])(
  'a rebuild has the cluster version of the disks: %j',
  async (version) => {
    await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: false, version });
    expect(view.decoded.version?.record).toEqual(version);
  },
);

test('the last write of a key wins, and its bucket is restored under its name', async () => {
  put('k', objectOf(blobAt(2_000), { etag: 'second', tags: { a: 'b' } }));
  put('k', objectOf(blobAt(1_000), { etag: 'first' }));
  expect(await rebuild()).toMatchObject({ buckets: 1, objects: 1, replaced: 1, unreadable: 0 });
  expect(etagOf('k')).toBe('second');
  expect(view.decoded.buckets.get('kept')?.record).toEqual(BUCKET);
});

test('a write without shards on any node was deleted, unless a node was not asked', async () => {
  put('gone', objectOf(blobAt(1_000)), [2]);
  put('degraded', objectOf(blobAt(1_001)), [0, 2]);
  put('small', objectOf(blobAt(1_002, 0, 4_096)), [2]);
  expect(await rebuild()).toMatchObject({ objects: 2, unreadable: 1 });
  expect(etagOf('gone')).toBeUndefined();
  expect(etagOf('small')).toBeDefined();
});

test('if only one node is asked, every write with a shard on that node is restored', async () => {
  put('elsewhere too', objectOf(blobAt(1_000)), [0]);
  expect(await rebuild(false, NODES.slice(0, 1))).toMatchObject({ objects: 1, unreadable: 0 });
});

test('the record says where the shards were found, not where they were written', async () => {
  const blob = { ...blobAt(1_000), missing: [1, 2] };
  const record = objectOf(blob);
  const sealed = { bucket: 'b1', key: 'moved', in: embeddedBucketOf(BUCKET), record };
  found(blob.write, sealed, [0, 1], [NODES[2]!, NODES[1]!, NODES[0]!]);
  await rebuild();
  expect(recordOf(objectSubject('b1', 'moved')).blobs[0]).toMatchObject({ nodes: [3, 2, 3], missing: [2] });
});

test('versions keep their ids and their order, and only one null version remains', async () => {
  const versioned = { ...BUCKET, versioning: 'Enabled' } as const;
  const ids = [3, 4, 5].map((time) => composeVersionId(time * 1_000, Buffer.alloc(16, time), undefined));
  put('k', objectOf(blobAt(5_000), { etag: 'head', versionId: ids[2]! }), undefined, versioned);
  put(
    'k',
    objectOf(blobAt(4_000), { etag: 'null', versionId: ids[1]!, nullVersion: true }),
    undefined,
    versioned,
  );
  put('k', objectOf(blobAt(3_000), { etag: 'older', versionId: ids[0]! }), undefined, versioned);
  put('k', objectOf(blobAt(1_000), { etag: 'from before versioning' }), undefined, versioned);
  expect(await rebuild()).toMatchObject({ objects: 1, versions: 2, replaced: 1 });
  const { entries } = scanVersions(view.tables, {
    bucketId: 'b1',
    prefix: '',
    delimiter: '',
    keyMarker: '',
    versionMarker: '',
    limit: 10,
  });
  const etags = entries.map((entry) => (entry.kind === 'version' ? entry.version.record.etag : ''));
  expect(etags).toEqual(['head', 'null', 'older']);
});

const UPLOAD: UploadRecord = {
  v: 1,
  id: '7'.repeat(32),
  key: 'big',
  initiated: '2026-01-01T00:00:00.000Z',
  headers: { 'content-type': 'x/y' },
  meta: {},
  account: 'a',
  request: 'q',
};

function putPart(
  number: number,
  timeMs: number,
  of: UploadRecord | 'unknown' = UPLOAD,
  bucket = BUCKET,
): void {
  const blob = blobAt(timeMs);
  const modified = new Date(timeMs).toISOString();
  const etag = Buffer.alloc(16, number).toString('hex');
  const record = { v: 1, number, size: blob.size, etag, modified, blobs: [blob], request: 'q' } as const;
  const upload = of === 'unknown' ? UPLOAD.id : of.id;
  const part = { bucket: 'b1', key: 'big', upload, in: embeddedBucketOf(bucket), record };
  found(blob.write, of === 'unknown' ? part : { ...part, of });
}

test('parts come back as an open upload', async () => {
  putPart(1, 1_000);
  putPart(2, 2_000);
  putPart(2, 3_000);
  expect(await rebuild()).toMatchObject({ objects: 0, uploads: 1, parts: 2, replaced: 1 });
  expect(
    scanParts(view.tables, { bucketId: 'b1', key: 'big', uploadId: UPLOAD.id }, 0, 10).parts,
  ).toHaveLength(2);
});

test('parts become the object on request, if no part is missing and the key has no object', async () => {
  putPart(1, 1_000);
  putPart(2, 2_000);
  expect(await rebuild(true)).toMatchObject({ uploads: 0, guessed: { names: ['kept/big'] } });
  const record = recordOf(objectSubject('b1', 'big'));
  expect(record).toMatchObject({ size: 200_000, headers: UPLOAD.headers, upload: UPLOAD.id });
  expect(record.blobs).toHaveLength(2);
});

const LEFT_OPEN = { uploads: 1, replaced: 0, guessed: { count: 0 }, leftOpen: { names: ['kept/big'] } };

test('an upload that may be abandoned does not replace an object', async () => {
  put('big', objectOf(blobAt(1_000), { etag: 'certain' }));
  putPart(1, 2_000);
  expect(await rebuild(true)).toMatchObject(LEFT_OPEN);
  expect(etagOf('big')).toBe('certain');
});

test('an upload that is open in the backup does not replace an object of the backup', async () => {
  const record = objectOf(blobAt(1_000), { etag: 'certain' });
  put('big', record);
  putPart(1, 2_000);
  const copy = await copyOf([
    [objectSubject('b1', 'big'), encodeObject(record)],
    [uploadSubject('b1', UPLOAD.id, 'big'), encodeRecord(UPLOAD)],
  ]);
  const report = await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: true, copy });
  expect(report.leftOpen.names).toEqual(['kept/big']);
  expect(etagOf('big')).toBe('certain');
  expect(recordOf(uploadSubject('b1', UPLOAD.id, 'big'))).toBeDefined();
});

test('in a versioned bucket a guess becomes an older version, but never hides a certain one', async () => {
  const bucket = { ...BUCKET, versioning: 'Enabled' } as const;
  const versionId = composeVersionId(2_000, Buffer.alloc(32, 1), undefined);
  putPart(1, 1_000, { ...UPLOAD, id: '6'.repeat(32) }, bucket);
  put('big', objectOf(blobAt(2_000), { etag: 'certain', versionId }), undefined, bucket);
  putPart(1, 3_000, UPLOAD, bucket);
  expect(await rebuild(true)).toMatchObject({ ...LEFT_OPEN, versions: 1, guessed: { count: 1 } });
  expect(etagOf('big')).toBe('certain');
});

test('of two uploads to an unversioned key neither is chosen', async () => {
  putPart(1, 1_000, { ...UPLOAD, id: '6'.repeat(32) });
  putPart(1, 2_000);
  expect(await rebuild(true)).toMatchObject({ objects: 0, uploads: 2, leftOpen: { count: 2 } });
});

test('parts with a gap between them stay an upload', async () => {
  putPart(1, 1_000);
  putPart(3, 2_000);
  expect(await rebuild(true)).toMatchObject({ objects: 0, uploads: 1, parts: 2 });
});

test('seals of an earlier version: objects of an unnamed bucket are counted, parts are attached to a plain upload', async () => {
  const blob = blobAt(1_000);
  found(blob.write, { bucket: 'unknown', key: 'k', record: objectOf(blob) });
  putPart(1, 2_000, 'unknown');
  expect(await rebuild()).toMatchObject({ nameless: 1, objects: 0, uploads: 1, partial: 1 });
});

test('a bucket that was deleted and re-created is restored as the later one', async () => {
  const later = { ...BUCKET, id: 'b2', created: '2026-02-01T00:00:00.000Z' };
  put('k', objectOf(blobAt(1_000)));
  put('k', objectOf(blobAt(2_000)), undefined, later);
  expect(await rebuild()).toMatchObject({ buckets: 1, objects: 1, nameless: 1 });
  expect(etagOf('k', 'b2')).toBeDefined();
});

test('on top of a copy, newer writes are added, and objects without shards are omitted and reported', async () => {
  const before = (salt: number): ObjectRecord => objectOf(blobAt(COPIED_MS - 1_000, salt));
  const after = (salt: number): ObjectRecord => objectOf(blobAt(COPIED_MS + 1_000, salt));
  const shared = before(9);
  const empty: ObjectRecord = { ...before(8), blobs: [], size: 0 };
  const copy = await copyOf([
    copied('stays', before(1)),
    copied('deleted', before(2), []),
    copied('overwritten', before(3), []),
    copied('both whole', before(4)),
    copied('short', before(5), [2]),
    copied('shared', shared),
    [objectSubject('b1', 'shared too'), encodeObject(shared)],
    [objectSubject('b1', 'empty'), encodeObject(empty)],
    copied('replaced before', before(6)),
    [objectSubject('b1', 'replaced before'), encodeObject(before(7))],
  ]);
  put('overwritten', after(13));
  put('both whole', after(14));
  put('new', after(15));
  put('under way', objectOf(blobAt(COPIED_MS - 10, 16)));
  put('replaced before', before(7));
  const report = await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: false, copy });
  expect(report).toMatchObject({ buckets: 0, objects: 4, unreadable: 0 });
  expect(report.copied).toMatchObject({ node: 1, stream: 'the lost stream', replacedSince: 1 });
  const names = Object.fromEntries(
    (['deleted', 'unreadable', 'undecided', 'early', 'unproven'] as const).map((list) => [
      list,
      report.copied![list].names,
    ]),
  );
  expect(names).toEqual({
    deleted: ['kept/deleted'],
    unreadable: ['kept/short'],
    undecided: ['kept/both whole'],
    early: ['kept/under way'],
    unproven: ['kept/empty', 'kept/shared too'],
  });
  expect(etagOf('overwritten')).toBe(after(13).etag);
  expect(etagOf('both whole')).toBe(after(14).etag);
  expect(etagOf('replaced before')).toBe(before(7).etag);
  expect(etagOf('deleted')).toBeUndefined();
  expect(etagOf('empty')).toBeDefined();
  expect(view.decoded.buckets.get('kept')?.record.settings).toEqual({ tags: [{ Key: 'a', Value: 'b' }] });
  // Beyond every view that the copy includes; and nothing is deleted on the way.
  expect(view.position.applied).toBe(5_001);
  expect(view.reclaim.dueEntries(Date.now(), 1)).toEqual([]);
});

test('no object of the copy is omitted if one of its nodes was not asked', async () => {
  const copy = await copyOf([copied('k', objectOf(blobAt(1_000)), [])]);
  const report = await rebuildMetadata({
    seals,
    view,
    nodes: new Set(NODES.slice(0, 2)),
    completesUploads: false,
    copy,
  });
  expect(report.copied).toMatchObject({ deleted: { count: 0 }, unreadable: { names: ['kept/k'] } });
  expect(etagOf('k')).toBeDefined();
});

test('versions on top of a copy: a version removed since is gone, the next one is current; a marker is archived under a newer version', async () => {
  const id = (time: number): string => composeVersionId(time, Buffer.alloc(16, time % 251), undefined);
  const version = (time: number): ObjectRecord => objectOf(blobAt(time, time % 200), { versionId: id(time) });
  const archive = (key: string, record: ObjectRecord): readonly [string, Buffer] => {
    put(key, record);
    return [versionSubject('b1', record.versionId!, key), encodeObject(record)];
  };
  const marker: ObjectRecord = { ...version(4_000), blobs: [], size: 0, deleteMarker: true };
  const copy = await copyOf([
    archive('removed', version(1_000)),
    copied('removed', version(2_000), []),
    archive('marked', version(3_000)),
    [objectSubject('b1', 'marked'), encodeObject(marker)],
  ]);
  put('marked', version(COPIED_MS + 1));
  const report = await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: false, copy });
  expect(report.copied).toMatchObject({ undecided: { count: 0 }, deleted: { count: 0 } });
  const query = { bucketId: 'b1', prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 10 };
  const { entries } = scanVersions(view.tables, query);
  const listed = entries.map((entry) => (entry.kind === 'version' ? entry.version.record.versionId : ''));
  expect(listed).toEqual([id(COPIED_MS + 1), id(4_000), id(3_000), id(1_000)]);
  expect(etagOf('removed')).toBe(version(1_000).etag);
});

test('a newer null version replaces the one in the copy, archived or not', async () => {
  const id = (time: number): string => composeVersionId(time, Buffer.alloc(16, time % 251), undefined);
  const named = (time: number): ObjectRecord => objectOf(blobAt(time, 1), { versionId: id(time) });
  const nulled = (time: number): ObjectRecord => ({ ...named(time), nullVersion: true });
  const old = nulled(1_000);
  put('archived', old);
  const copy = await copyOf([
    [versionSubject('b1', 'null', 'archived'), encodeObject(old)],
    copied('archived', named(2_000)),
    copied('current', objectOf(blobAt(3_000))),
  ]);
  put('archived', nulled(COPIED_MS + 1));
  put('current', nulled(COPIED_MS + 2));
  await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: false, copy });
  const query = { bucketId: 'b1', prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 10 };
  const listed = scanVersions(view.tables, query).entries.map((entry) =>
    entry.kind === 'version' ? [entry.version.record.versionId, entry.version.record.nullVersion] : [],
  );
  expect(listed).toEqual([
    [id(COPIED_MS + 1), true],
    [id(2_000), undefined],
    [id(COPIED_MS + 2), true],
  ]);
});

test('an upload that was open in the copy keeps its parts and takes newer ones; one that had ended does not come back', async () => {
  const part = (number: number, timeMs: number, upload: UploadRecord): PartRecord => {
    putPart(number, timeMs, upload);
    const modified = new Date(timeMs).toISOString();
    const etag = Buffer.alloc(16, number).toString('hex');
    return { v: 1, number, size: 100_000, etag, modified, blobs: [blobAt(timeMs)], request: 'q' };
  };
  const upload = { ...UPLOAD, initiated: new Date(1_000).toISOString() };
  const first = part(1, 2_000, upload);
  const copy = await copyOf([
    [uploadSubject('b1', UPLOAD.id, 'big'), encodeRecord(upload)],
    [partSubject('b1', UPLOAD.id, 1), encodeRecord(first)],
  ]);
  putPart(2, COPIED_MS + 5, upload);
  const ended = { ...upload, id: '8'.repeat(32), key: 'ended' };
  const blob = blobAt(3_000, 9);
  const record = { ...first, blobs: [blob] };
  found(blob.write, {
    bucket: 'b1',
    key: 'ended',
    upload: ended.id,
    in: embeddedBucketOf(BUCKET),
    record,
    of: ended,
  });
  const report = await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: true, copy });
  expect(report).toMatchObject({ objects: 1, uploads: 0 });
  expect(recordOf(uploadSubject('b1', UPLOAD.id, 'big'))).toBeUndefined();
  expect(recordOf(objectSubject('b1', 'big'))).toMatchObject({ size: 200_000, upload: UPLOAD.id });
  expect(recordOf(objectSubject('b1', 'ended'))).toBeUndefined();
});

/** The record with its bytes stored again under RS 1+2, two days after they were written. */
function reencoded(record, salt = 1) {
  const [{ write, origin = write }] = record.blobs;
  const later = blobAt(Number.parseInt(write.slice(0, 12), 16) + 2 * 86_400_000, salt);
  return { ...record, blobs: [{ ...later, k: 1, m: 2, origin }] };
}

test('a re-encoded object is restored once, from its most complete copy, and does not outrank a later write', async () => {
  const [both, reclaimed, partly, leftover, replaced] = [1, 2, 3, 4, 5].map((n) =>
    objectOf(blobAt(n * 1_000)),
  );
  put('both', both);
  put('both', reencoded(both));
  put('reclaimed', reencoded(reclaimed));
  put('partly', partly, [0, 1]);
  put('partly', reencoded(partly));
  put('leftover', leftover);
  put('leftover', reencoded(leftover), [0, 1]);
  const later = objectOf(blobAt(6_000));
  put('replaced', reencoded(replaced));
  put('replaced', later);
  expect(await rebuild()).toMatchObject({ objects: 5, replaced: 1, unreadable: 0 });
  const expected = {
    both,
    reclaimed: reencoded(reclaimed),
    partly: reencoded(partly),
    leftover,
    replaced: later,
  };
  for (const [key, record] of Object.entries(expected))
    expect(recordOf(objectSubject('b1', key))).toEqual(record);
});

test('an object that lacks a shard is not restored from the complete blob of a copy with less parity', async () => {
  const [strong] = reencoded(objectOf(blobAt(1_000))).blobs;
  const { origin: _origin, ...original } = strong;
  const record = objectOf(original);
  const [copied] = reencoded(record, 2).blobs;
  put('key', record, [0, 1]);
  put('key', { ...record, blobs: [{ ...copied, m: 0, nodes: copied.nodes.slice(0, 1) }] }, [0]);
  await rebuild();
  expect(recordOf(objectSubject('b1', 'key')).blobs).toMatchObject([{ write: original.write, m: 2 }]);
});

test('a backup from before re-encoding finds the new shards, and keeps its tags, copies and completed uploads', async () => {
  const [first, second] = [1, 2].map((salt) => objectOf(blobAt(COPIED_MS - 600_000, salt)));
  const once = reencoded(second, 3);
  const [newFirst, newSecond] = [reencoded(first, 4), reencoded(once, 5)];
  put('tagged', newFirst);
  const { size, etag, modified, blobs, request } = newSecond;
  const part = { v: 2, number: 1, size, etag, modified, blobs, request };
  found(blobs[0].write, {
    bucket: 'b1',
    key: 'parts',
    in: embeddedBucketOf(BUCKET),
    upload: 'a'.repeat(32),
    record: part,
  });
  const tagged = { ...first, tags: { a: 'b' } };
  const backup = { tagged, copy: first, parts: once };
  const copy = await copyOf(
    Object.entries(backup).map(([key, record]) => [objectSubject('b1', key), encodeObject(record)]),
  );
  const report = await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: true, copy });
  expect(report).toMatchObject({ objects: 0, uploads: 0, replaced: 0 });
  const expected = { tagged: { ...tagged, blobs: newFirst.blobs }, copy: newFirst, parts: newSecond };
  for (const [key, record] of Object.entries(expected))
    expect(recordOf(objectSubject('b1', key))).toEqual(record);
});

test.each([
  ['the shards alone', false],
  ['a backup', true],
])(
  'a re-encoded object gets its strongest blob from %s, although that of a weaker copy is older',
  async (_source, hasBackup) => {
    const uploaded = objectOf(blobAt(1_000));
    const [[weak], strong] = [reencoded(uploaded, 1).blobs, reencoded(uploaded, 2)];
    put('key', { ...uploaded, blobs: [{ ...weak, m: 0, nodes: weak.nodes.slice(0, 1) }] }, [0]);
    put('key', strong, [0, 1]);
    const copy = hasBackup ? await copyOf([copied('key', uploaded, [])]) : undefined;
    await rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: false, copy });
    expect(recordOf(objectSubject('b1', 'key')).blobs).toEqual(strong.blobs);
  },
);
