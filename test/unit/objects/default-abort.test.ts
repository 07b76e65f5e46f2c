// The stored fields of the default rule for abandoned uploads.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { readLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { decodeBucket } from '../../../src/metadata/records/record-codec.ts';
import { createBucketStore } from '../../../src/objects/buckets/stored-buckets.ts';
import { DEFAULT_ABORT, rulesOf } from '../../../src/objects/expiry.ts';
import { ObjectBench } from '../../support/object-bench.ts';

const path = 'test/golden/aborted-uploads';

test('the golden samples have the default', () => {
  expect(rulesOf(decodeBucket(readFileSync(`${path}/bucket-v1.json`)))).toEqual([DEFAULT_ABORT]);
  expect(readLayoutCopy({ path }, { file: 'f' }).abortsUploads).toBe(true);
});

test('a bucket gets the default if its creator asks for it', async () => {
  const stores = new ObjectBench();
  const request = { name: 'imported', account: '1', settings: { abortsUploads: true } };
  await createBucketStore(stores.context).create(request);
  expect(rulesOf((await stores.metadata.buckets.get('imported')).record)).toEqual([DEFAULT_ABORT]);
});
