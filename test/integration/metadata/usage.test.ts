// How much is in a bucket: counted with every change, and the same when it is recounted.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someBucket, someObject, somePart, someUpload } from '../../support/sample-records.ts';
import { downgradeView } from '../../support/legacy-view.ts';
import { startNats } from '../../support/nats-server.ts';

const planes = new MetadataPlanes();
const bucketId = 'id-counted';
const NOTHING = {
  objects: 0,
  bytes: 0,
  versions: 0,
  versionBytes: 0,
  snapshotObjects: 0,
  snapshotBytes: 0,
  uploads: 0,
  partBytes: 0,
  deleteMarkers: 0,
};
let nats;

beforeAll(async () => {
  nats = await startNats();
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

const at = (key) => ({ bucketId, key });
const revisionOf = async (plane, key) => ({ revision: (await plane.objects.get(at(key))).revision });

async function usageIn({ plane }) {
  await plane.usage.catchUp();
  return plane.usage.of(bucketId);
}

test('is counted with every change, and by an upgrade from a view without counts', async () => {
  const one = await planes.open(nats.urls, 1);
  const { objects, uploads, buckets } = one.plane;
  await buckets.put(someBucket('counted'), 'absent');
  expect(await usageIn(one)).toEqual(NOTHING);
  for (const [key, size] of [
    ['a', 10],
    ['b', 20],
    ['c', 30],
  ])
    await objects.put(at(key), someObject({ size }), 'any');
  await objects.put(at('a'), someObject({ size: 11 }), 'any');
  await objects.remove(at('b'), 'r', await revisionOf(one.plane, 'b'));
  expect(await usageIn(one)).toEqual({ ...NOTHING, objects: 2, bytes: 41 });

  const { record: archived, revision } = await objects.get(at('c'));
  const head = someObject({ size: 0, blobs: [], deleteMarker: true, versionId: `${'0'.repeat(31)}1` });
  await objects.change(at('c'), { head, expected: { revision }, archived });
  const upload = someUpload({ key: 'big' });
  await uploads.create(bucketId, upload);
  const address = { ...at('big'), uploadId: upload.id };
  await uploads.putPart(address, somePart({ number: 1, size: 5 }));
  await uploads.putPart(address, somePart({ number: 1, size: 7 }));
  const expected = {
    objects: 1,
    bytes: 11,
    versions: 1,
    versionBytes: 30,
    uploads: 1,
    partBytes: 7,
    deleteMarkers: 1,
    snapshotObjects: 0,
    snapshotBytes: 0,
  };
  expect(await usageIn(one)).toEqual(expected);

  // As version 4 left it: another name, no checks, and no table of usage.
  await planes.close(one);
  await downgradeView(one.directory);
  let again = await planes.open(nats.urls, 1, one.directory);
  expect(await usageIn(again)).toEqual(expected);

  // Later versions had that table, but no number of delete markers in it.
  await planes.close(again);
  await downgradeView(one.directory, { state: { format: 'predastore-view-5' } });
  again = await planes.open(nats.urls, 1, one.directory);
  expect(await usageIn(again)).toEqual(expected);

  await again.plane.uploads.remove(address, 'any');
  await again.plane.objects.remove(at('a'), 'r', await revisionOf(again.plane, 'a'));
  expect(await usageIn(again)).toEqual({ ...NOTHING, versions: 1, versionBytes: 30, deleteMarkers: 1 });
});

test('the quota of an account counts on every node, and after a restart', async () => {
  const one = await planes.open(nats.urls, 1);
  const two = await planes.open(nats.urls, 2);
  await one.plane.usage.setQuota('111122223333', { bytes: 100 });
  await two.plane.blobs.catchUp();
  expect(two.plane.usage.quotaOf('111122223333')).toEqual({ bytes: 100 });
  await planes.close(two);
  const again = await planes.open(nats.urls, 2, two.directory);
  expect([...again.plane.usage.quotas()]).toEqual([['111122223333', { bytes: 100 }]]);
  await again.plane.usage.setQuota('111122223333', undefined);
  expect(again.plane.usage.quotaOf('111122223333')).toBeUndefined();
});
