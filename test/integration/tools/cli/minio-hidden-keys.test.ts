// The search for hidden keys in docs/guide/migrate-from-minio.md, on the drives of a real MinIO.

import { expect, test } from '@jest/globals';
import { inParallel } from '../../../../src/base/platform/parallel.ts';
import { callsOf, codeOf, hiddenKeysOf } from '../../../support/import-sources.ts';
import { hasMinio, startMinio } from '../../../support/other-stores.ts';
import { until } from '../../../support/until.ts';

(hasMinio ? test : test.skip)(
  'it finds exactly the keys that two erasure sets hide (needs `minio`)',
  async () => {
    const sets = await startMinio({ drives: 8 });
    try {
      const [call, Bucket] = [callsOf(sets.client), 'sets'];
      await until(async () => (await codeOf(call('CreateBucket', { Bucket }))) === 'ok');
      const below = Array.from({ length: 24 }, (_, number) => `data/${number} é`);
      const keys = ['data', 'data-x', 'data/folder/', 'folder/', 'folder/x', ...below];
      await inParallel(keys, (Key) => call('PutObject', { Bucket, Key, Body: Buffer.alloc(0) }));
      const listed = (await call('ListObjectsV2', { Bucket })).Contents.map(({ Key }) => Key);
      expect(listed.length).toBeLessThan(keys.length);
      expect([...listed, ...(await hiddenKeysOf(sets, Bucket))].sort()).toEqual(keys.sort());
    } finally {
      await sets.stop();
    }
  },
  120_000,
);
