// A class that keeps the erasure code of stored data moves only the shards that are on another kind of disk.

import { mkdir } from 'node:fs/promises';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { sumOf } from '../../../src/base/core/amounts.ts';
import { ClassCluster } from '../../support/class-cluster.ts';
import { until, untilValue } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const WAIT_MS = 120_000;
const Bucket = 'in-place';
const Body = verifiableBytes(100_000);
const keys: string[] = [];
let site: ClassCluster;
let s3: sdk.S3Client;

const send = (name, request = {}) => s3.send(new sdk[`${name}Command`]({ Bucket, ...request }));
const ask = (request) => site.cluster.ask(1, 'AdminStorageClasses', { name: 'STANDARD', ...request });
const blobs = () => Promise.all(keys.map(async (key) => (await site.record(Bucket, key)).blobs[0]));
const writes = async () => (await blobs()).map(({ write }) => write);

/** Deleted shards count too, so this grows with every byte that is written. */
async function usedBytesOnSsds(): Promise<number> {
  const reports = await Promise.all([1, 2].map((node) => site.cluster.ask(node, 'AdminDisks')));
  const ssds = reports.flatMap(({ disks }) => disks).filter(({ kind }) => kind === 'ssd');
  return sumOf(ssds, ({ used_bytes: bytes }) => bytes);
}

async function put(count: number): Promise<void> {
  for (let left = count; left > 0; left -= 1) {
    keys.push(`key-${keys.length}`);
    await send('PutObject', { Key: keys.at(-1), Body });
  }
}

/** Resolves with what the command announced, once every record has the kind. */
async function change(action: string, kind: string | undefined) {
  if (action === 'apply') await ask({ action: 'set', kind });
  const reply = await untilValue(
    () => ask({ action }),
    ({ change }) => change.moves !== undefined,
    WAIT_MS,
  );
  expect(reply.change.done).toBe(true);
  await until(async () => (await blobs()).every(({ diskKind }) => diskKind === kind), WAIT_MS);
  await until(async () => (await ask({ name: undefined })).reencoding.state === 'done', WAIT_MS);
  for (const Key of keys)
    expect(Body.equals(await (await send('GetObject', { Key })).Body.transformToByteArray())).toBe(true);
  return reply.change.moves;
}

beforeAll(async () => {
  site = await ClassCluster.start({ disks: [['ssd'], ['ssd']], dataShards: 1, parityShards: 1 });
  s3 = site.cluster.s3(1, 6);
  await send('CreateBucket');
}, WAIT_MS);
afterAll(() => site.close());

test(
  'defining STANDARD on the disks that hold its data, and removing it again, copies nothing',
  async () => {
    await put(6);
    keys.push('copy');
    await send('CopyObject', { Key: 'copy', CopySource: `${Bucket}/key-0` });
    await until(async () => (await site.shardsByKind()).ssd === 12, WAIT_MS);
    const before = [await writes(), await usedBytesOnSsds()];
    const announced = [await change('apply', 'ssd')];
    expect([await writes(), await usedBytesOnSsds()]).toEqual(before);
    announced.push(await change('remove', undefined));
    expect([await writes(), await usedBytesOnSsds()]).toEqual(before);
    expect(announced).toEqual(Array(2).fill({ objects: 0, bytes: 0 }));
  },
  WAIT_MS,
);

test(
  'after a hard disk was added, exactly the shards on it move',
  async () => {
    const path = site.diskPath(2, 2);
    await mkdir(path);
    await site.cluster.ask(2, 'AdminDisks', { node: 2, action: 'add', path, kind: 'hdd' });
    while ((await site.shardsByKind()).hdd < 3) await put(2);
    const shards = 2 * (keys.length - 1);
    const { ssd, hdd } = await untilValue(
      () => site.shardsByKind(),
      (counts) => counts.ssd + counts.hdd === shards,
      WAIT_MS,
    );
    const [writesBefore, bytesBefore] = [await writes(), await usedBytesOnSsds()];
    const announced = await change('apply', 'ssd');
    expect(await writes()).toEqual(writesBefore);
    // A node deletes the old copy in the background, after it has verified the new one.
    await until(async () => (await site.shardsByKind()).hdd === 0, WAIT_MS);
    expect(await site.shardsByKind()).toEqual({ ssd: shards, hdd: 0 });
    expect(((await usedBytesOnSsds()) / bytesBefore) * ssd).toBeCloseTo(shards, 0);
    expect(announced.bytes / Body.length).toBeCloseTo(hdd / 2, 0);
  },
  WAIT_MS,
);

test(
  'a drain keeps those shards on their kind of disk, although their embedded records name none',
  async () => {
    const path = site.diskPath(2, 3);
    await mkdir(path);
    await site.cluster.ask(2, 'AdminDisks', { node: 2, action: 'add', path, kind: 'ssd' });
    await site.cluster.ask(2, 'AdminDisks', { node: 2, action: 'drain', disk: '1' });
    await until(async () => (await site.cluster.ask(2, 'AdminDisks')).disks[0].state === 'drained', WAIT_MS);
    expect(await site.shardsByKind([2])).toEqual({ ssd: keys.length - 1, hdd: 0 });
  },
  WAIT_MS,
);
