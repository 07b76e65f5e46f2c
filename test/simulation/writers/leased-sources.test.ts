// A copy does not show a change of a write-once key while a node may still serve the old object under its lease.

import { afterAll, beforeAll, beforeEach, expect, jest, test } from '@jest/globals';
import './model/real-io.ts';

const { Acknowledgements } = await import('../../../src/metadata/leases/acknowledgements.ts');
const { Cluster } = await import('./cluster.ts');
const { ServiceBench } = await import('../../support/service-bench.ts');

const LEASE_MS = 1_000;
const cluster = new Cluster(1_000_000);
let service;
let Bucket;
let buckets = 0;

/** This service does not hold its replies, like one whose client has not received them yet. */
const ask = async (operation, parameters, body = undefined) =>
  (await service.ask(operation, { Bucket, ...parameters }, { body })).result;
const overwrite = (text) => ask('PutObject', { Key: 'source' }, text);
const copy = (operation, more) => ask(operation, { Key: 'copy', CopySource: `${Bucket}/source`, ...more });
const copies = async () => (await ask('ListObjectsV2', { Prefix: 'copy' })).Contents ?? [];
const story = (steps) => () => cluster.run(steps);

beforeAll(async () => {
  // No node acknowledges a change, so every hold lasts until its timeout.
  jest.spyOn(Acknowledgements.prototype, 'notePosition').mockReturnValue(undefined);
  await cluster.start();
  const [{ objects, multipart, buckets, view, metadata }] = cluster.nodes;
  service = new ServiceBench({ objects, multipart, buckets, view, usage: metadata.usage });
});
afterAll(() => cluster.close());
beforeEach(
  story(async () => {
    Bucket = `bucket-${buckets++}`;
    await ask('CreateBucket');
    const [{ buckets: store }] = cluster.nodes;
    const settings = { fastReads: { rules: [{ keys: 'source', writeOnce: true }], leaseMs: LEASE_MS } };
    await store.revise(await store.head(Bucket), (bucket) => ({ ...bucket, settings }));
    await overwrite('old');
    await cluster.time.sleep(2 * LEASE_MS);
  }),
);

test(
  'a copy of an overwritten source appears only after the lease',
  story(async () => {
    const { ETag } = await overwrite('new');
    const copying = copy('CopyObject');
    await cluster.time.sleep(LEASE_MS / 2);
    const early = await copies();
    await copying;
    expect([early, await copies()]).toMatchObject([[], [{ ETag }]]);
  }),
);

test(
  'a part copied from an overwritten source appears only after the lease',
  story(async () => {
    const { UploadId } = await ask('CreateMultipartUpload', { Key: 'copy' });
    const parts = async () => (await ask('ListParts', { Key: 'copy', UploadId })).Parts ?? [];
    const { ETag } = await overwrite('new');
    const copying = copy('UploadPartCopy', { UploadId, PartNumber: 1 });
    await cluster.time.sleep(LEASE_MS / 2);
    const early = await parts();
    await copying;
    expect([early, await parts()]).toMatchObject([[], [{ ETag }]]);
  }),
);

test(
  'a source that is overwritten more often than once in a lease can be copied',
  story(async () => {
    const etags = [(await overwrite('new')).ETag];
    const copying = copy('CopyObject');
    for (let round = 0; round < 12; round += 1) {
      await cluster.time.sleep(LEASE_MS / 3);
      etags.push((await overwrite(`round ${round}`)).ETag);
    }
    const meanwhile = await copies();
    await copying;
    expect(etags).toContain(meanwhile[0]?.ETag);
  }),
);
