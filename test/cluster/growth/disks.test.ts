// An operator changes the disks of a running node with `predastore disk`, and a disk is pulled. Objects are
// read with another node switched off, so every shard of the changed node has to be there.

import { once } from 'node:events';
import { mkdir, readdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { placeMetadata } from '../../../src/storage/data-directory/place-metadata.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { NO_READ_CACHE, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const Bucket = 'disks';
const objects = new Map<string, Buffer>();
let cluster: TestCluster;

const pathOf = (name: string) => join(cluster.directory, name);
const disk = (...args: string[]) => cluster.predastore('disk', ...args, '--node', '2');
const status = () => cluster.ask<ReplyOf<'AdminStatus'>>(2, 'AdminStatus');
const states = async () => (await status()).disks!.map(({ state }) => state).join();
const shards = async () => (await status()).disks!.reduce((sum, one) => sum + one.shards, 0);
const health = () => cluster.ask<ReplyOf<'AdminHealth'>>(1, 'AdminHealth');

async function put(count: number): Promise<void> {
  const client = cluster.s3(1, 6);
  for (let made = 0; made < count; made += 1) {
    const [Key, Body] = [`object-${objects.size}`, verifiableBytes(300_000)];
    await client.send(new PutObjectCommand({ Bucket, Key, Body }));
    objects.set(Key, Body);
  }
}

beforeAll(async () => {
  const config = '[repair]\nmax_mib_per_second = 2\n';
  cluster = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config, s3: NO_READ_CACHE });
  await cluster.s3(1, 6).send(new CreateBucketCommand({ Bucket }));
  await put(20);
  for (const name of ['second', 'third']) await mkdir(pathOf(name));
}, 180_000);
afterAll(() => cluster.close(), 60_000);

test('a disk is added without a restart, and mistakes have their exit codes', async () => {
  const added = await disk('add', pathOf('second'));
  expect(added).toEqual({ code: 0, text: expect.stringContaining('Disk 2 of node 2 is in service') });
  expect(await disk('add', pathOf('second'))).toEqual({
    code: 2,
    text: expect.stringMatching(/^.*is disk 2.*\n$/),
  });
  expect(await disk('drain', '7')).toEqual({ code: 3, text: expect.stringContaining('no disk 7') });
  const foreign = await cluster.predastore('disk', 'add', pathOf('second'), '--node', '3');
  expect(foreign).toEqual({ code: 2, text: expect.stringContaining('a disk of node 2') });
  expect(await disk('set', '2', '--kind', 'tape')).toEqual({
    code: 2,
    text: expect.stringContaining('ssd or hdd'),
  });
  expect((await disk('set', '2', '--kind', 'hdd')).text).toMatch(/disk 2 .*\| {2}hdd$/m);
  const listed = JSON.parse((await cluster.predastore('disk', 'list', '--json')).text);
  expect(listed.nodes.map((node: { disks: unknown[] }) => node.disks.length)).toEqual([1, 2, 1]);
  await until(async () => {
    const { nodes } = await cluster.ask<ReplyOf<'AdminMembership'>>(1, 'AdminMembership');
    return nodes[1]!.disks === 2;
  });
}, 120_000);

test('a drain survives kill -9, and the first disk is removed', async () => {
  expect((await disk('drain', '1')).code).toBe(0);
  await until(async () => (await status()).disks![1]!.shards > 0);
  await cluster.killProcess(2);
  await cluster.restart(2);
  await until(async () => (await states()) === 'drained,active');
  expect((await disk('remove', '1')).code).toBe(0);
  await until(async () => (await health()).caught_up, 90_000);
  expect(await shards()).toBe(objects.size);
}, 240_000);

test('the metadata moves to another disk, and the node does not start without that disk', async () => {
  await cluster.stop(2);
  await mkdir(pathOf('fast/node-2'), { recursive: true });
  for (const name of ['nats', 'view']) await rename(pathOf(`node-2/${name}`), pathOf(`fast/node-2/${name}`));
  await placeMetadata({ basePath: cluster.directory, metadataPath: pathOf('fast') }, nodeId(2), systemRandom);
  await rename(pathOf('fast'), pathOf('unmounted'));
  const waiting = cluster.spawn(2);
  const [line] = await once(waiting.stdout, 'data');
  waiting.kill('SIGTERM');
  expect(await once(waiting, 'exit')).toEqual([0, null]);
  expect(String(line)).toContain('Mount its disk');
  await rename(pathOf('unmounted'), pathOf('fast'));
  await cluster.restart(2);
  expect((await status()).objects).toBe(objects.size);
  expect((await readdir(pathOf('node-2'))).filter((name) => ['nats', 'view'].includes(name))).toEqual([]);
}, 180_000);

test('a pulled disk lowers the verdict, and repair rebuilds its shards on the other disk', async () => {
  expect((await disk('add', pathOf('third'))).code).toBe(0);
  await until(async () => (await health()).caught_up, 90_000);
  await rename(pathOf('second'), pathOf('pulled'));
  await mkdir(pathOf('second'));
  // A node that reports the failure has caught up only if it has every shard again.
  await until(async () => {
    const now = await status();
    return now.disks![0]!.state === 'failed' && now.caught_up === true;
  }, 90_000);
  expect(await shards()).toBe(objects.size);
  await put(2);
  await until(async () =>
    /^predastore_disk_failed\{disk="2"\} 1$/m.test(await cluster.probe(2, '/-/metrics')),
  );
  expect(await readdir(pathOf('second'))).toEqual([]);
  const scan = await cluster.shell(2, 's3d segscan');
  expect(scan).toEqual({ code: 1, text: expect.stringMatching(/disk 2 .* was left out/) });
  expect((await disk('replace', '2')).code).toBe(0);
  await until(async () => (await health()).caught_up, 90_000);
  await cluster.powerOff(3);
  const client = cluster.s3(1, 10);
  for (const [Key, bytes] of objects) {
    const reply = await client.send(new GetObjectCommand({ Bucket, Key }));
    expect(bytes.equals(await reply.Body!.transformToByteArray())).toBe(true);
  }
}, 300_000);
