// The versioning of a bucket changes while a body is being received. The PUT succeeds, and its shards record
// the version that was committed, because a recovery has nothing else.

import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import './model/real-io.ts';

const { Cluster } = await import('./cluster.ts');
const { bodyOf, collect } = await import('../../../src/base/core/body.ts');
const { versionName } = await import('../../../src/metadata/subjects.ts');
const { decodeEmbeddedRecord } = await import('../../../src/objects/write/embedded-record.ts');

const BODY = Buffer.from('new');
const SHA256 = createHash('sha256').update(BODY).digest();
const signal = new AbortController().signal;
const cluster = new Cluster(1_000_000);
let buckets = 0;

beforeAll(() => cluster.start());
afterAll(() => cluster.close());

async function setVersioning(bucket, versioning) {
  const [writer, other] = cluster.nodes;
  await other.buckets.revise(bucket, (record) => ({ ...record, versioning }));
  await writer.metadata.blobs.catchUp();
  return writer.metadata.viewedBucket(bucket.name).record;
}

const shardOf = ({ blobs: [{ write, nodes }] }) =>
  cluster.shards.describe(nodes[0], { writeId: write, index: 0 });

describe.each([
  ['a plain PUT', {}],
  ['a PUT with a customer key', { customerKey: { bytes: Buffer.alloc(32, 7) } }],
])('%s', (_name, key) => {
  test.each([
    [undefined, 'Enabled', 2],
    [undefined, 'Suspended', 1],
    ['Suspended', 'Enabled', 2],
    ['Enabled', 'Suspended', 2],
  ])('that begins under %s and commits under %s', (before, after, versions) =>
    cluster.run(async () => {
      const [writer, other] = cluster.nodes;
      const declared = { name: `bucket-${(buckets += 1)}`, account: '1', region: 'here', public: false };
      const bucket = await setVersioning(await other.buckets.declare(declared), before);
      const request = { bucket, key: 'key', conditions: {}, headers: {}, meta: {}, requestId: 'r', ...key };
      await writer.objects.put(request, bodyOf(Buffer.from('old')), signal);
      async function* bytes() {
        await setVersioning(bucket, after);
        yield BODY;
      }
      const claims = () => [{ algorithm: 'sha256', digest: SHA256 }];
      const body = { lengthBytes: BODY.length, bytes: bytes(), announced: ['sha256'], claims };
      const writes = cluster.shards.shardCount();
      const { record } = await writer.objects.put(request, body, signal);

      const embedded = decodeEmbeddedRecord((await shardOf(record)).record);
      expect([embedded.record, embedded.in.versioning]).toEqual([record, after]);
      expect(versionName(record) === 'null').toBe(after === 'Suspended');
      expect(record.checksums).toEqual({ sha256: SHA256.toString('base64') });
      const found = await other.objects.get(request);
      expect(await collect(found.body.bytes, 100)).toEqual(BODY);
      const query = { prefix: '', delimiter: '', keyMarker: '', versionMarker: '', limit: 10 };
      expect((await other.objects.listVersions({ bucket, ...query })).page.entries).toHaveLength(versions);
      await cluster.time.sleep(10);
      expect(cluster.shards.shardCount()).toBeLessThanOrEqual(writes + record.blobs[0].nodes.length);
    }),
  );
});
