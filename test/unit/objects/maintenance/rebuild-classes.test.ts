// A rebuild from shards leaves every blob on its kind of disk.

import { expect, test } from '@jest/globals';
import { decodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { objectSubject } from '../../../../src/metadata/subjects.ts';
import { blobAt, objectOf, put, rebuild, useRebuildBench, view } from '../../../support/rebuild-bench.ts';

useRebuildBench();

const restored = (key) => decodeObject(view.recordAt(objectSubject('b1', key)).record);

test('an uploaded and a moved blob keep their kind', async () => {
  const original = { ...blobAt(2_000), diskKind: 'ssd' };
  const moved = { ...blobAt(3_000), diskKind: 'hdd', origin: original.write };
  put('uploaded', objectOf({ ...blobAt(1_000), diskKind: 'hdd' }, { storageClass: 'STANDARD_IA' }));
  // One old shard is not reclaimed yet, so the earlier class returns with the moved blob.
  put('moved', objectOf(original), [0]);
  put('moved', objectOf(original, { v: 2, blobs: [moved], storageClass: 'STANDARD_IA' }));
  await rebuild();
  expect(restored('uploaded')).toMatchObject({ storageClass: 'STANDARD_IA', blobs: [{ diskKind: 'hdd' }] });
  expect(restored('moved').blobs).toMatchObject([{ write: moved.write, diskKind: 'hdd' }]);
  expect(restored('moved').storageClass).toBeUndefined();
});
