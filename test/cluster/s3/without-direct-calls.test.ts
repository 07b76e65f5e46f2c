// With `[s3] direct_calls = false`, a gateway sends bodies to its own node over NATS.

import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { randomBytes } from 'node:crypto';
import { TestCluster } from '../../support/cluster.ts';

const Bucket = 'photos';
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, s3: 'direct_calls = false' });
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket }));
}, 120_000);
afterAll(() => cluster.close(), 60_000);

test.each([0, 100, 9_000_000])(
  'twelve concurrent objects of %i bytes come back unchanged',
  async (size) => {
    const s3 = cluster.s3(1);
    const roundTrip = async (_: unknown, index: number): Promise<boolean> => {
      const [Key, Body] = [`${size}/${index}`, randomBytes(size)];
      await s3.send(new PutObjectCommand({ Bucket, Key, Body }));
      const reply = await s3.send(new GetObjectCommand({ Bucket, Key }));
      return Body.equals(await reply.Body!.transformToByteArray());
    };
    expect(await Promise.all(Array.from({ length: 12 }, roundTrip))).not.toContain(false);
  },
  60_000,
);
