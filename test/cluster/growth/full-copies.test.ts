// Full copies on real nodes: `predastore bucket fast-reads`, placement, repair, the loss of a node, conversion,
// `rs set`, and `s3d --viperblock`.

import { open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  GetObjectCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { decodeBucket, decodeObject } from '../../../src/metadata/records/record-codec.ts';
import { bucketSubject, objectSubject } from '../../../src/metadata/subjects.ts';
import { NO_READ_CACHE, TestCluster } from '../../support/cluster.ts';
import { storedRecord } from '../../support/metadata-stream.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const Bucket = 'volumes';
const LIMIT_MS = 120_000;
const Body = Buffer.from(verifiableBytes(300_001));
const SSE_C = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: 'k'.repeat(32) };
let cluster: TestCluster;
let bus;
let firstVersion: string;

const put = (node: number, Key: string, more = {}) =>
  cluster.s3(node, 6).send(new PutObjectCommand({ Bucket, Key, Body, ...more }));
const fastReads = (...args: string[]) =>
  cluster.predastore('bucket', 'fast-reads', '--bucket', Bucket, ...args);

async function read(node: number, Key: string, more = {}): Promise<Buffer> {
  const reply = await cluster.s3(node, 6).send(new GetObjectCommand({ Bucket, Key, ...more }));
  return Buffer.from(await reply.Body.transformToByteArray());
}

async function blobOf(key: string, bucket = Bucket) {
  const { id } = decodeBucket(await storedRecord(bus, bucketSubject(bucket)));
  return decodeObject(await storedRecord(bus, objectSubject(id, key))).blobs[0];
}

const copiesFrom = (home: number, m = 1) => ({
  k: 1,
  m,
  fullCopy: true,
  nodes: [home, ...Array.from({ length: m }, () => expect.any(Number))],
});

beforeAll(async () => {
  const config = '[watermark]\nnear_full_fraction = 0.01\nfull_fraction = 0.01';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config, s3: NO_READ_CACHE });
  bus = await cluster.nodeBus();
  const client = cluster.s3(1, 6);
  await client.send(new CreateBucketCommand({ Bucket }));
  await client.send(
    new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }),
  );
  firstVersion = (await put(2, 'copy/old', SSE_C)).VersionId;
  await put(3, 'copy/old');
}, 180_000);
afterAll(async () => {
  await bus?.close();
  await cluster?.close();
}, 60_000);

test(
  'options without an effect are refused',
  async () => {
    expect(await fastReads('--full-copy', '*', '--lease-ms', '50')).toMatchObject({ code: 2 });
    const idle = cluster.ask(1, 'AdminFastReads', { bucket: Bucket, rules: [{ keys: '*' }] });
    await expect(idle).rejects.toThrow(/has no option/);
    expect(await cluster.ask(1, 'AdminFastReads', { bucket: Bucket })).toEqual({ bucket: Bucket, rules: [] });
  },
  LIMIT_MS,
);

test(
  'matching objects and parts get their first copy on the node that receives them',
  async () => {
    const { text } = await fastReads('--full-copy', 'copy/*', '--json');
    expect(JSON.parse(text).rules).toEqual([{ keys: 'copy/*', write_once: false, full_copy: true }]);
    for (const node of [1, 2, 3]) {
      await put(node, `copy/${node}`);
      expect(await blobOf(`copy/${node}`)).toMatchObject(copiesFrom(node));
    }
    const [client, name] = [cluster.s3(2, 6), { Bucket, Key: 'copy/parts' }];
    const { UploadId } = await client.send(new CreateMultipartUploadCommand(name));
    const { ETag } = await client.send(new UploadPartCommand({ ...name, UploadId, PartNumber: 1, Body }));
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    await client.send(new CompleteMultipartUploadCommand({ ...name, UploadId, MultipartUpload }));
    expect(await blobOf('copy/parts')).toMatchObject(copiesFrom(2));
    await put(1, 'coded');
    expect(await blobOf('coded')).toMatchObject({ k: 2, m: 1 });
    expect((await cluster.predastore('rs')).text).toMatch(
      /No stored object has another code[^]*Full copies 1\+1 {2}4/,
    );
    expect((await cluster.predastore('status', '--verbose')).text).toMatch(
      /usable with RS 2\+1 or .* as full copies/,
    );
  },
  LIMIT_MS,
);

test(
  'conversion rewrites every version once, on the node that first received it',
  async () => {
    const convert = async () => JSON.parse((await fastReads('--convert', '--json')).text).conversion;
    expect(await convert()).toMatchObject({ converted_blobs: 2, failures: 0 });
    expect(await blobOf('copy/old')).toMatchObject(copiesFrom(3));
    expect((await read(1, 'copy/old', { VersionId: firstVersion, ...SSE_C })).equals(Body)).toBe(true);
    expect(await convert()).toMatchObject({ converted_blobs: 0, failures: 0 });
  },
  LIMIT_MS,
);

test(
  'a new erasure code changes only the number of copies',
  async () => {
    expect(await cluster.predastore('rs', 'set', '1+2', '--wait')).toMatchObject({ code: 0 });
    expect(await blobOf('copy/2')).toMatchObject(copiesFrom(2, 2));
    expect(await cluster.predastore('rs', 'set', '2+1', '--force', '--wait')).toMatchObject({ code: 0 });
    expect(await blobOf('copy/2')).toMatchObject(copiesFrom(2));
    expect(await blobOf('coded')).toMatchObject({ k: 2, m: 1 });
  },
  LIMIT_MS,
);

test(
  'copies that are lost with a disk, or corrupt, are read from another node and rebuilt',
  async () => {
    const store = join(cluster.directory, 'node-2', 'segments');
    const repair = async () => (await cluster.ask(2, 'AdminMaintenance')).repair;
    await cluster.stop(2);
    await rm(store, { recursive: true });
    await cluster.restart(2);
    await until(async () => (await cluster.ask(2, 'AdminStatus')).caught_up === true, 60_000);
    const refilled = (await repair()).rebuilt_shards;

    await put(2, 'copy/corrupt');
    const names = (await readdir(join(store, 'segments'))).filter((name) => name.endsWith('.seg'));
    const segment = await open(join(store, 'segments', names.sort().at(-1)), 'r+');
    await segment.write(Buffer.alloc(64), 0, 64, (await segment.stat()).size - 100_000);
    await segment.close();
    expect((await read(2, 'copy/corrupt')).equals(Body)).toBe(true);
    // A read that is hedged under load may take the other copy and never see the damage.
    await cluster.ask(2, 'AdminMaintenance', { start: 'scrub' });
    await until(async () => (await repair()).rebuilt_shards > refilled, 60_000);

    const keys = ['copy/1', 'copy/2', 'copy/3', 'copy/parts', 'copy/corrupt'];
    for (const other of [1, 3]) {
      await cluster.stop(other);
      for (const key of keys) expect((await read(2, key)).equals(Body)).toBe(true);
      await cluster.restart(other);
    }
  },
  LIMIT_MS,
);

test(
  'while a node is down, its objects are read from the other copy and options can be set',
  async () => {
    await cluster.stop(3);
    for (const node of [1, 2]) {
      expect((await read(node, 'copy/3')).equals(Body)).toBe(true);
      const range = await read(node, 'copy/3', { Range: 'bytes=65000-140000' });
      expect(range.equals(Body.subarray(65_000, 140_001))).toBe(true);
    }
    await put(1, 'copy/degraded');
    expect(await blobOf('copy/degraded')).toMatchObject(copiesFrom(1));
    const change = cluster.ask(1, 'AdminFastReads', {
      bucket: Bucket,
      rules: [{ keys: '*', write_once: true }],
    });
    expect(await change).toMatchObject({ rules: [{ keys: '*', write_once: true }] });
  },
  LIMIT_MS,
);

test(
  '--viperblock waits for its bucket, and gives only the chunks full copies',
  async () => {
    process.env.PREDASTORE_VIPERBLOCK = '1';
    const child = cluster.spawn(3);
    delete process.env.PREDASTORE_VIPERBLOCK;
    const exited = new Promise((resolve) => child.once('close', resolve));
    let log = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
    try {
      await until(async () => log.includes('There is no bucket predastore'), 60_000);
      await cluster.s3(1, 6).send(new CreateBucketCommand({ Bucket: 'predastore' }));
      await until(async () => log.includes('--viperblock turned on'), 60_000);
      const [chunk, config] = ['vol-1/chunks/chunk.00000001.bin', 'vol-1/config.json'];
      for (const key of [chunk, config]) await put(2, key, { Bucket: 'predastore' });
      expect(await blobOf(chunk, 'predastore')).toMatchObject(copiesFrom(2));
      expect(await blobOf(config, 'predastore')).toMatchObject({ k: 2 });

      expect(await fastReads('--clear', '--convert')).toMatchObject({ code: 0 });
      expect(await blobOf('copy/3')).toMatchObject({ k: 2, m: 1 });
    } finally {
      child.kill();
      await exited;
    }
  },
  LIMIT_MS,
);
