// On real nodes: new bytes go to the disks of their class, a lost SSD is replaced by another SSD, and a class
// that lacks disks overflows.

import { rename } from 'node:fs/promises';
import {
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  PutObjectCommand,
  UploadPartCommand,
  UploadPartCopyCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ClassCluster } from '../../support/class-cluster.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const Bucket = 'classes';
const LIMIT_MS = 120_000;
const Body = Buffer.from(verifiableBytes(300_001));
const StorageClass = 'STANDARD_IA';
const SSE_C = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
/** While the classes are pending, re-encoding moves nothing. */
const SLOW = { name: 'STANDARD', diskKind: 'hdd', pending: true };
const FAST = { name: StorageClass, diskKind: 'ssd', code: { k: 1, m: 1 }, pending: true };
const ON_SSDS = ['large', 'small', 'parts', 'copied-part', 'encrypted-copy'];
let site: ClassCluster;

const send = (command) => site.cluster.s3(1, 6).send(command);
const put = (Key: string, more = {}) => send(new PutObjectCommand({ Bucket, Key, Body, ...more }));
const epoch = async () => (await site.cluster.ask(1, 'AdminMembership')).epoch;
const holdersOf = async (key: string) => (await site.record(Bucket, key)).blobs[0].nodes;

async function uploadOnePart(Key: string, storePart): Promise<void> {
  const { UploadId } = await send(new CreateMultipartUploadCommand({ Bucket, Key, StorageClass }));
  const { ETag } = await storePart({ Bucket, Key, UploadId, PartNumber: 1 });
  const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
  await send(new CompleteMultipartUploadCommand({ Bucket, Key, UploadId, MultipartUpload }));
}

beforeAll(async () => {
  const disks = [1, 2, 3].map(() => ['hdd', 'ssd']);
  site = await ClassCluster.start({ disks, dataShards: 2, parityShards: 1 });
  await send(new CreateBucketCommand({ Bucket }));
}, 180_000);
afterAll(() => site?.close(), 60_000);

test(
  'the ring has no kinds until a class is defined',
  async () => {
    const kinds = async () => (await site.ring()).nodes.map((node) => Object.keys(node.kinds ?? {}).join());
    expect(await kinds()).toEqual(['', '', '']);
    const before = await epoch();
    await site.defineClasses([SLOW, FAST]);
    await until(async () => (await kinds()).every((names) => names === 'ssd,hdd'), LIMIT_MS);
    expect(await epoch()).toBeGreaterThan(before);
  },
  LIMIT_MS,
);

test(
  'objects, parts and copies with new bytes go to the disks of their class',
  async () => {
    await put('standard');
    await put('large', { StorageClass });
    await put('small', { StorageClass, Body: 'small' });
    const CopySource = `${Bucket}/standard`;
    await uploadOnePart('parts', (part) => send(new UploadPartCommand({ ...part, Body })));
    await uploadOnePart(
      'copied-part',
      async (part) => (await send(new UploadPartCopyCommand({ ...part, CopySource }))).CopyPartResult,
    );
    await send(new CopyObjectCommand({ Bucket, Key: 'encrypted-copy', CopySource, StorageClass, ...SSE_C }));
    expect(await site.kindsOf(Bucket, 'standard')).toEqual(['2+1 hdd']);
    for (const key of ON_SSDS) expect(await site.kindsOf(Bucket, key)).toEqual(['1+1 ssd']);
    await until(async () => (await site.shardsByKind()).ssd === 2 * ON_SSDS.length, LIMIT_MS);
    await until(async () => (await site.shardsByKind()).hdd === 3, LIMIT_MS);
  },
  LIMIT_MS,
);

test(
  'the shards of the last SSD of a node are rebuilt on the SSDs of other nodes',
  async () => {
    const lost = Math.max(...(await holdersOf('large')));
    await rename(site.diskPath(lost, 2), `${site.diskPath(lost, 2)}-pulled`);
    for (const key of ON_SSDS) await until(async () => !(await holdersOf(key)).includes(lost), LIMIT_MS);
    const others = [1, 2, 3].filter((node) => node !== lost);
    await until(async () => (await site.shardsByKind(others)).ssd === 2 * ON_SSDS.length, LIMIT_MS);
    expect((await site.shardsByKind()).hdd).toBe(3);
    const reply = await send(new GetObjectCommand({ Bucket, Key: 'large' }));
    expect(Body.equals(await reply.Body.transformToByteArray())).toBe(true);
  },
  2 * LIMIT_MS,
);

test(
  'a class that lacks a disk overflows, and says so',
  async () => {
    await site.defineClasses([SLOW, { ...FAST, code: { k: 2, m: 1 }, overflow: 'STANDARD' }]);
    const command = new PutObjectCommand({ Bucket, Key: 'overflow', Body, StorageClass });
    let headers;
    const keepHeaders = (next) => async (args) => {
      const result = await next(args);
      headers = result.response.headers;
      return result;
    };
    command.middlewareStack.add(keepHeaders, { step: 'build' });
    await send(command);
    expect(headers['x-predastore-overflow']).toBe('STANDARD');
    expect(await site.kindsOf(Bucket, 'overflow')).toEqual(['2+1 hdd']);
    expect(await site.cluster.probe(1, '/-/metrics')).toMatch(
      /^predastore_class_overflow_writes_total\{.*class="STANDARD_IA".*\} [1-9]/m,
    );
    await until(async () => (await site.cluster.log(1)).includes('goes to its overflow class'), LIMIT_MS);
  },
  LIMIT_MS,
);
