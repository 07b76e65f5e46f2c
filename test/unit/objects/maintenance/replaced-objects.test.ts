// What a rebuild keeps of the objects that later writes replace.

import { expect, test } from '@jest/globals';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import { releaseDismissed } from '../../../../src/metadata/blobs/dismissed-writes.ts';
import { decodeObject, encodeObject, encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { storedRecord } from '../../../../src/metadata/rows/view-rows.ts';
import { locate } from '../../../../src/metadata/snapshots/snapshot-lookup.ts';
import { bucketSubject, versionSubject } from '../../../../src/metadata/subjects.ts';
import { scanVersions } from '../../../../src/metadata/view/version-listing.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import {
  blobAt,
  BUCKET,
  copied,
  COPIED_MS,
  copyOf,
  etagOf,
  NODES,
  objectOf,
  put,
  rebuild,
  seals,
  useRebuildBench,
  view,
} from '../../../support/rebuild-bench.ts';

useRebuildBench();

const SUSPENDED = { ...BUCKET, versioning: 'Suspended' };
const ENABLED = { ...BUCKET, versioning: 'Enabled' };

const idAt = (timeMs) => composeVersionId(timeMs, Buffer.alloc(16, 1), undefined);
const versionAt = (timeMs, more = {}) => objectOf(blobAt(timeMs), { versionId: idAt(timeMs), ...more });

async function goBack(records, goesBack = true) {
  const plan = { seals, view, nodes: new Set(NODES), completesUploads: false, nowMs: Date.now() };
  return rebuildMetadata({ ...plan, copy: await copyOf(records), goesBack });
}

/** The writes whose shards `recovery accept` deletes. The ETag of a record is the id of its write. */
async function deletedByAcceptance() {
  await releaseDismissed(view);
  return view.reclaim.dueEntries(Date.now(), 100).map(({ blob }) => blob.write);
}

function etagIn(number, key) {
  const found = locate(view.tables, number, 'b1', Buffer.from(key));
  return found && decodeObject(storedRecord(found.row)).etag;
}

function versions() {
  const query = { bucketId: 'b1', prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 10 };
  return scanVersions(view.tables, query).entries.map(({ version }) => version.record);
}

test('going back keeps the overwritten objects in a snapshot that differs in nothing else', async () => {
  const [original, same] = [objectOf(blobAt(1_000)), objectOf(blobAt(2_000))];
  const mistake = objectOf(blobAt(COPIED_MS + 1_000));
  put('key', mistake);
  const [added, edited] = [2_000, 3_000].map((ms) => objectOf(blobAt(COPIED_MS + ms)));
  put('added', added);
  put('edited', edited);
  const reclaimed = copied('edited', objectOf(blobAt(3_000)), []);
  const report = await goBack([copied('key', original), copied('same', same), reclaimed]);
  const [{ number, account }] = view.decoded.snapshots.all();
  expect(report.originals.snapshots.names).toEqual([`kept-snap-${number}-s3alias`]);
  expect(report.copied.snapshots).toEqual({ restored: 0, incomplete: [], created: [] });
  expect(['key', 'same', 'added', 'edited'].map((key) => etagIn(number, key))).toEqual([
    original.etag,
    same.etag,
    added.etag,
    edited.etag,
  ]);
  expect(view.usage('b1')).toMatchObject({ objects: 4, snapshotObjects: 1 });
  expect([etagOf('key'), account]).toEqual([mistake.etag, BUCKET.account]);
  expect(await deletedByAcceptance()).toEqual([]);
});

test.each([
  ['the later write adds a key', { key: 'other' }],
  ['the later write adds a version', { later: versionAt(COPIED_MS + 1_000), bucket: ENABLED }],
  ['the later write cannot be read', { laterShards: [0] }],
  ['the shards of the original are gone', { shards: [] }],
  ['the operator did not ask to go back', { goesBack: false }],
])('no snapshot is taken if %s', async (_name, scene) => {
  const { key = 'key', later = objectOf(blobAt(COPIED_MS + 1_000)) } = scene;
  put(key, later, scene.laterShards, scene.bucket);
  await goBack([copied('key', objectOf(blobAt(1_000)), scene.shards)], scene.goesBack);
  expect(view.decoded.snapshots.all()).toEqual([]);
});

test.each([
  ['from before versioning', objectOf(blobAt(1_000))],
  ['from a suspension', versionAt(1_000, { nullVersion: true })],
])('going back gives a noncurrent null version %s an id, and keeps its place', async (_name, original) => {
  const [current, mistake] = [versionAt(2_000), versionAt(COPIED_MS + 1_000, { nullVersion: true })];
  put('key', original);
  put('key', mistake, undefined, SUSPENDED);
  const report = await goBack([
    [bucketSubject(BUCKET.name), encodeRecord(SUSPENDED)],
    copied('key', current),
    [versionSubject('b1', 'null', 'key'), encodeObject(original)],
  ]);
  expect(versions().map(({ etag, nullVersion }) => [etag, nullVersion])).toEqual([
    [mistake.etag, true],
    [current.etag, undefined],
    [original.etag, undefined],
  ]);
  expect(report.originals.versions.names).toEqual([`kept/key?versionId=${versions()[2].versionId}`]);
  expect(await deletedByAcceptance()).toEqual([]);
});

test('the first attempt of a PUT that versioning has overtaken does not replace the null version', async () => {
  const earlier = versionAt(1_000, { nullVersion: true });
  const request = { request: 'overtaken', etag: 'same body' };
  put('key', earlier, undefined, SUSPENDED);
  put('key', versionAt(2_000, { ...request, nullVersion: true }), undefined, SUSPENDED);
  put('key', versionAt(3_000, request), undefined, ENABLED);
  expect((await rebuild()).lost.names).toEqual([]);
  expect(versions().map(({ versionId }) => versionId)).toEqual([idAt(3_000), idAt(1_000)]);
});
