// The disk space that small objects take in the segments of a three-node cluster, written by the AWS SDK with
// its default headers.

import { randomBytes, randomUUID } from 'node:crypto';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, PutBucketVersioningCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TestCluster } from '../../support/cluster.ts';

const OBJECTS = 30;
const [PLAIN, VERSIONED] = ['example-application-data', 'example-application-history'];

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1 });
  const client = cluster.s3();
  for (const Bucket of [PLAIN, VERSIONED]) await client.send(new CreateBucketCommand({ Bucket }));
  const VersioningConfiguration = { Status: 'Enabled' };
  await client.send(new PutBucketVersioningCommand({ Bucket: VERSIONED, VersioningConfiguration }));
}, 120_000);
afterAll(() => cluster.close(), 60_000);

/** The length of all segments and sidecars, without the header page that each file has once. */
async function segmentBytes(): Promise<number> {
  let total = 0;
  for (const node of cluster.nodeIds) {
    const directory = join(cluster.directory, `node-${node}`, 'segments', 'segments');
    for (const name of await readdir(directory)) total += (await stat(join(directory, name))).size - 4096;
  }
  return total;
}

test.each([
  [100, PLAIN, 2_500],
  [100, VERSIONED, 2_500],
  [4096, PLAIN, 11_000],
  [4096, VERSIONED, 11_000],
])(
  'an object of %d bytes in %s takes at most %d bytes in segments',
  async (size, Bucket, limit) => {
    const client = cluster.s3();
    const before = await segmentBytes();
    for (let number = 0; number < OBJECTS; number += 1) {
      const Key = `volumes/vol-0123456789abcdef0/checkpoints/${randomUUID()}.json`;
      await client.send(new PutObjectCommand({ Bucket, Key, Body: randomBytes(size) }));
    }
    const perObject = ((await segmentBytes()) - before) / OBJECTS;
    // One data shard and one parity shard hold the whole body each.
    expect(perObject).toBeGreaterThan(2 * size);
    expect(perObject).toBeLessThanOrEqual(limit);
  },
  60_000,
);
