// What a truncated stream decides in a metadata rebuild, and what remains a guess without it.

import { expect, test } from '@jest/globals';
import { composeVersionId } from '../../../../src/base/core/ids.ts';
import { rebuildMetadata } from '../../../../src/objects/recovery/metadata-rebuild.ts';
import { encodeRecord } from '../../../../src/metadata/records/record-codec.ts';
import { objectSubject, versionSubject } from '../../../../src/metadata/subjects.ts';
import {
  BUCKET,
  NODES,
  blobAt,
  copied,
  copyOf,
  etagOf,
  objectOf,
  put,
  rebuild,
  recordOf,
  seals,
  useRebuildBench,
  view,
} from '../../../support/rebuild-bench.ts';

useRebuildBench();

const HOUR = 3_600_000;

/** A stream whose first change was stored at hour 1, and the others at hour 2. A null is a tombstone. */
function rebuildWithStream(changes, { truncatedTo = 6_000, first = '$KV.s3._b.1', ...more } = {}) {
  const messages = [[first, null], ...changes].map(([subject, record], at) => ({
    subject,
    payload: record === null ? Buffer.alloc(0) : encodeRecord(record),
    sequence: 6_001 + at,
    storedMs: at === 0 ? HOUR : 2 * HOUR,
  }));
  const lastSequence = 6_000 + messages.length;
  const stream = { created: 'the lost stream', truncatedTo, lastSequence, read: () => messages };
  return rebuildMetadata({ seals, view, nodes: new Set(NODES), completesUploads: true, stream, ...more });
}

test('a key is named if the newest of its readable writes is a guess', async () => {
  put('twice', objectOf(blobAt(1_000)));
  put('twice', objectOf(blobAt(2_000)));
  put('once', objectOf(blobAt(3_000)));
  expect((await rebuild()).contested.names).toEqual(['kept/twice']);
});

test('a truncated stream overrules the shards', async () => {
  const [old, tagged] = [objectOf(blobAt(1_000)), objectOf(blobAt(2_000), { tags: { a: 'b' } })];
  put('old', old);
  put('old', objectOf(blobAt(2 * HOUR)));
  put('tagged', tagged);
  put('tagged', objectOf(blobAt(3_000)));
  put('deleted', objectOf(blobAt(4_000)));
  const report = await rebuildWithStream([
    [objectSubject('b1', 'tagged'), tagged],
    [objectSubject('b1', 'deleted'), null],
    [objectSubject('b1', 'copy'), old],
  ]);
  expect(['old', 'tagged', 'deleted', 'copy'].map((key) => etagOf(key))).toEqual([
    old.etag,
    tagged.etag,
    undefined,
    old.etag,
  ]);
  expect(report.replayed.uncommitted.names.toSorted()).toEqual(['kept/old', 'kept/tagged']);
  expect(report.contested.count).toBe(0);
});

test('a rename in the stream is kept, and one that the truncation has split is undone', async () => {
  const [split, whole] = [objectOf(blobAt(1_000)), objectOf(blobAt(2_000))];
  put('split', split);
  put('staged', whole);
  const rename = [
    [objectSubject('b1', 'renamed'), whole],
    [objectSubject('b1', 'staged'), null],
  ];
  await rebuildWithStream(rename, { first: objectSubject('b1', 'split') });
  expect(['split', 'staged', 'renamed'].map((key) => etagOf(key))).toEqual([
    split.etag,
    undefined,
    whole.etag,
  ]);
});

test('a truncated stream leaves no version twice, and none that it has deleted', async () => {
  const bucket = { ...BUCKET, versioning: 'Enabled' };
  const versions = (key, salt) =>
    [1_000, 2_000].map((timeMs) => {
      const versionId = composeVersionId(timeMs, Buffer.alloc(32, salt), undefined);
      const record = objectOf(blobAt(timeMs, salt), { versionId });
      put(key, record, undefined, bucket);
      return record;
    });
  const [[committed], [kept, deleted]] = [versions('a', 1), versions('b', 2)];
  await rebuildWithStream([
    [objectSubject('b1', 'a'), committed],
    [versionSubject('b1', deleted.versionId, 'b'), null],
  ]);
  expect([etagOf('a'), etagOf('b')]).toEqual([committed.etag, kept.etag]);
  expect(recordOf(versionSubject('b1', committed.versionId, 'a'))).toBeUndefined();
  expect(recordOf(versionSubject('b1', kept.versionId, 'b'))).toBeUndefined();
});

test('a backup and a stream that continues it leave nothing to guess', async () => {
  const certain = objectOf(blobAt(1_000));
  const copy = await copyOf([copied('k', certain)]);
  put('k', objectOf(blobAt(2_000)));
  const report = await rebuildWithStream([], { copy, truncatedTo: 5_000 });
  expect([etagOf('k'), report.replayed.uncommitted.names]).toEqual([certain.etag, ['kept/k']]);
});

test('a stream that is much older than a write is not used', async () => {
  const [first, later] = [objectOf(blobAt(HOUR)), objectOf(blobAt(3 * HOUR))];
  put('k', later);
  const report = await rebuildWithStream([[objectSubject('b1', 'k'), first]]);
  expect([etagOf('k'), report.replayed.isOutdated]).toEqual([later.etag, true]);
});
