// A node with default settings serves repeated and sequential ranges from its read cache, and reports that.

import { randomBytes } from 'node:crypto';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const STEP_BYTES = 64 * 1024;
const object = { Bucket: 'volumes', Key: 'chunk' };
let cluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
}, 90_000);
afterAll(() => cluster?.close());

async function metric(name) {
  const page = await cluster.probe(1, '/-/metrics');
  return Number(new RegExp(`^predastore_read_${name} (\\S+)$`, 'm').exec(page)?.[1]);
}

test('ranges are cached and read ahead, until the object is deleted', async () => {
  const s3 = cluster.s3();
  const Body = randomBytes(16 * STEP_BYTES);
  const read = async (step) => {
    const [start, end] = [step * STEP_BYTES, (step + 1) * STEP_BYTES];
    const reply = await s3.send(new GetObjectCommand({ ...object, Range: `bytes=${start}-${end - 1}` }));
    expect(Body.subarray(start, end).equals(await reply.Body.transformToByteArray())).toBe(true);
  };
  await s3.send(new CreateBucketCommand({ Bucket: object.Bucket }));
  await s3.send(new PutObjectCommand({ ...object, Body }));
  for (const step of [0, 1, 2]) await read(step);
  await until(async () => (await metric('ahead_bytes_total')) > 0);
  for (const step of [3, 0]) await read(step);
  expect(await metric('cache_misses_total')).toBe(3);
  expect(await metric('cache_hits_total')).toBe(2);
  expect(await metric('ahead_used_bytes_total')).toBe(STEP_BYTES);
  await s3.send(new DeleteObjectCommand(object));
  await expect(read(0)).rejects.toMatchObject({ name: 'NoSuchKey' });
}, 60_000);
