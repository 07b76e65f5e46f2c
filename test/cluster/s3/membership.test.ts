// A cluster that grows by a node, empties another one and takes it out, while everything stays readable.

import { spawnSync } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
  type S3Client,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import { NO_READ_CACHE, PREDASTORE, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const Bucket = 'moving';
const OBJECTS = 40;
const MOVE_LIMIT_MS = 90_000;
const objects = new Map<string, Buffer>();
let cluster: TestCluster;

beforeAll(async () => {
  const config = `
[repair]
interval_seconds = 5
max_mib_per_second = 1000
[orphans]
grace_seconds = 10
interval_seconds = 2
[reclaim]
grace_seconds = 10
`;
  cluster = await TestCluster.start({
    nodes: 3,
    later: 1,
    dataShards: 2,
    parityShards: 1,
    config,
    s3: NO_READ_CACHE,
  });
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket }));
  for (let n = 0; n < OBJECTS; n += 1) await put(cluster.s3(1, 6), `before/${n}`, 1 + n * 9_000);
}, 180_000);
afterAll(async () => {
  await cluster.close();
}, 60_000);

async function put(client: S3Client, Key: string, bytes: number): Promise<void> {
  const Body = verifiableBytes(bytes);
  await client.send(new PutObjectCommand({ Bucket, Key, Body }));
  objects.set(Key, Body);
}

async function readAll(node: number): Promise<void> {
  const client = cluster.s3(node, 6);
  for (const [Key, bytes] of objects) {
    const reply = await client.send(new GetObjectCommand({ Bucket, Key }));
    const read = Buffer.from(await reply.Body!.transformToByteArray());
    expect({ Key, same: read.equals(bytes) }).toEqual({ Key, same: true });
  }
}

async function shardsOf(asked: number): Promise<ReadonlyMap<number, number>> {
  const reply = await cluster.ask<ReplyOf<'AdminMembership'>>(asked, 'AdminMembership', { count: true });
  return new Map(reply.nodes.map(({ node, shards = 0 }) => [node, shards]));
}

test('a new node stores nothing until it is added, and then gets its share of the existing shards', async () => {
  await cluster.restart(4);
  await put(cluster.s3(1, 6), 'between', 100_000);
  expect((await shardsOf(1)).get(4)).toBe(0);
  const file = join(cluster.directory, 'later.toml');
  const entry = '[[storage]]\nid = 4\n';
  await writeFile(file, (await readFile(file, 'utf8')).replace(entry, `${entry}domain = "rack-b"\n`));
  const { code, text } = await cluster.predastore('node', 'add', '4');
  expect({ code, text }).toMatchObject({
    code: 0,
    text: expect.stringMatching(/node 4 {2}active.*domain rack-b/) as unknown,
  });
  // About three quarters of the objects belong partly to the new node.
  await until(async () => ((await shardsOf(2)).get(4) ?? 0) > OBJECTS / 2, MOVE_LIMIT_MS);
  await readAll(4);
}, 180_000);

test('commands with the file of the first nodes see the added node, and wait while it is silent', async () => {
  const byOldFile = (...args: string[]) => {
    const [key, file] = [join(cluster.directory, 'encryption.key'), join(cluster.directory, 'cluster.toml')];
    const line = [PREDASTORE, ...args, '--encryption-key-file', key, file];
    return spawnSync(process.execPath, line, { encoding: 'utf8' });
  };
  expect(byOldFile('tasks', 'status', 'repair').stdout).toMatch(/^node 4 /m);
  await cluster.pause(4);
  const { status, stdout } = byOldFile('status', '--caught-up', '--json');
  await cluster.resume(4);
  expect(status).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject({
    health: {
      failures_tolerated: 0,
      reasons: expect.arrayContaining(['Node 4 does not answer.']) as unknown,
    },
  });
}, 60_000);

test('new objects go to the nodes of the new epoch at once, through every gateway', async () => {
  for (let n = 0; n < 16; n += 1) await put(cluster.s3(1 + (n % 4), 6), `after/${n}`, 50_000);
  const rings = await Promise.all(
    [1, 2, 3, 4].map((node) => cluster.ask<ReplyOf<'AdminMembership'>>(node, 'AdminMembership')),
  );
  expect(new Set(rings.map(({ epoch }) => epoch)).size).toBe(1);
  expect(rings[0]).toMatchObject({ source: 'metadata' });
}, 120_000);

test('`node set` changes weight and domain, and the file that now disagrees is reported', async () => {
  const set = await cluster.predastore('node', 'set', '4', '--weight', '1.5', '--domain', 'auto', '--json');
  const document = set.text.replaceAll(/^(Replaced in|To restore) .*\n/gm, '');
  expect(JSON.parse(document).nodes[3]).toMatchObject({ node: 4, weight: 1.5, domain: '' });
  expect((await cluster.predastore('node', 'set', '9', '--weight', '2')).code).toBe(3);
  expect((await cluster.predastore('node', 'set', '4', '--weight', '0')).code).toBe(2);
  const { config_conflicts: conflicts } = await cluster.ask<ReplyOf<'AdminStatus'>>(1, 'AdminStatus');
  expect(conflicts).toEqual([expect.stringContaining('does not list node 4')]);
  expect(await cluster.log(1)).toContain('does not list node 4');
}, 60_000);

test('a node cannot be removed while it holds shards, or if too few nodes would remain', async () => {
  const early = await cluster.predastore('node', 'remove', '4');
  expect(early).toMatchObject({ code: 2, text: expect.stringMatching(/drain it first/) as unknown });
  await cluster.predastore('node', 'drain', '4');
  const last = await cluster.predastore('node', 'drain', '3');
  expect(last).toMatchObject({ code: 2, text: expect.stringMatching(/data \+ parity need 3/) as unknown });
}, 60_000);

test('a drain moves every shard off the node, and everything is readable without it', async () => {
  await put(cluster.s3(4, 6), 'while-draining', 200_000);
  await until(async () => (await shardsOf(1)).get(4) === 0, MOVE_LIMIT_MS);
  // What moved away goes as an orphan: two looks, a grace apart.
  await until(async () => {
    const { orphans } = await cluster.ask<ReplyOf<'AdminMaintenance'>>(4, 'AdminMaintenance');
    return !orphans.running && orphans.collected > 0 && orphans.shards === 0;
  }, MOVE_LIMIT_MS);
  const { code, text } = await cluster.predastore('node', 'remove', '4');
  expect({ code, text }).toMatchObject({ code: 0 });
  await until(async () => (await cluster.log(4)).includes('it was removed from the cluster'));
  await cluster.stop(4);
  for (const node of [1, 2, 3]) await readAll(node);
  await cluster.s3(1, 6).send(new DeleteObjectCommand({ Bucket, Key: 'between' }));
  objects.delete('between');
  await put(cluster.s3(3, 6), 'without', 300_000);
  await readAll(2);
}, 180_000);

test('the removed node does not start again, and a file that still lists it does not hold up `status`', async () => {
  const { code, text } = await cluster.shell(4, 's3d');
  expect({ code, text }).toEqual({ code: 2, text: expect.stringContaining('node 4 was removed') });
  await until(async () => (await cluster.predastore('status')).code === 0);
}, 120_000);

test('a changed K and M in the file applies to new objects, and old ones are read with their own', async () => {
  for (const name of ['cluster.toml', 'later.toml']) {
    const file = join(cluster.directory, name);
    await writeFile(
      file,
      (await readFile(file, 'utf8')).replace('data = 2\nparity = 1', 'data = 1\nparity = 2'),
    );
  }
  await Promise.all([1, 2, 3].map((node) => cluster.stop(node)));
  await Promise.all([1, 2, 3].map((node) => cluster.restart(node)));
  await put(cluster.s3(1, 6), 'mirrored', 300_000);
  // 1 + 2 shards of 300 kB, where 2 + 1 would be of 150 kB.
  await readAll(3);
  await cluster.s3(2, 6).send(new DeleteObjectCommand({ Bucket, Key: 'mirrored' }));
  objects.delete('mirrored');
  await until(async () => {
    const { reasons } = await cluster.ask<ReplyOf<'AdminHealth'>>(1, 'AdminHealth');
    return reasons.some((reason) => reason.includes('have 1 parity shard, although new ones get 2'));
  });
}, 120_000);
