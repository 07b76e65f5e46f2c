// Snapshots and schedules survive a restore from a metadata backup, and growth from one node to three.

import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { NO_READ_CACHE, TestCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

const Bucket = 'kept';
const IN_SNAPSHOT = { deleted: 'first', later: 'first', overwritten: 'first' };
const LIVE = { later: 'after', new: 'after', overwritten: 'second' };
let cluster;

beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 1,
    later: 2,
    dataShards: 1,
    parityShards: 0,
    s3: NO_READ_CACHE,
  });
}, 120_000);
afterAll(() => cluster.close(), 60_000);

const put = (Key, Body) => cluster.s3(1, 6).send(new PutObjectCommand({ Bucket, Key, Body }));

async function run(commands) {
  const { code, text } = await cluster.shell(1, commands);
  expect({ commands, code, text }).toMatchObject({ code: 0 });
  return text;
}

async function contentsOf(node, bucket) {
  const client = cluster.s3(node, 6);
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket: bucket }));
  const contents = {};
  for (const { Key } of Contents) {
    const { Body } = await client.send(new GetObjectCommand({ Bucket: bucket, Key }));
    contents[Key] = await Body.transformToString();
  }
  return contents;
}

async function expectEverythingAt(node) {
  expect(await contentsOf(node, `${Bucket}-snap-1-s3alias`)).toEqual(IN_SNAPSHOT);
  expect(await contentsOf(node, Bucket)).toEqual(LIVE);
  expect(await run('predastore snapshot schedules')).toContain('yearly');
  expect((await cluster.shell(1, 'predastore snapshot remove 1')).text).toMatch(/locked/);
}

test('a restore from a backup keeps a snapshot, its lock and a schedule', async () => {
  await cluster.s3(1, 6).send(new CreateBucketCommand({ Bucket }));
  for (const [key, body] of Object.entries(IN_SNAPSHOT)) await put(key, body);
  await run(`predastore snapshot add --bucket ${Bucket} --lock 1d`);
  await put('overwritten', 'second');
  await cluster.s3(1, 6).send(new DeleteObjectCommand({ Bucket, Key: 'deleted' }));
  await run(`predastore snapshot schedule yearly --bucket ${Bucket} --every 365d --keep 2`);
  const startedMs = Date.now();
  await cluster.ask(1, 'AdminMaintenance', { start: 'copies' });
  await until(async () => Date.parse((await cluster.ask(1, 'AdminMaintenance')).copies.newest) >= startedMs);
  for (const key of ['later', 'new']) await put(key, 'after');

  await cluster.stop(1);
  // The command's file also lists the nodes that start later.
  const recovered = await run('rm -r nats view; predastore recover --without 2 --without 3 --apply');
  expect(recovered).toMatch(/Snapshots restored from the backup: \d\.\n(?!Snapshots with)/);
  await cluster.restart(1);
  await expectEverythingAt(1);
}, 240_000);

test('growth to three nodes keeps them, and new snapshots can be taken', async () => {
  await cluster.stop(1);
  await cluster.reconfigure({ nodes: 3, dataShards: 2, parityShards: 1, s3: NO_READ_CACHE });
  await Promise.all([1, 2, 3].map((node) => cluster.restart(node)));
  await expectEverythingAt(3);
  const [name] = /kept-snap-\d+-s3alias/.exec(await run(`predastore snapshot add --bucket ${Bucket}`));
  await put('new', 'changed');
  expect(await contentsOf(2, name)).toEqual(LIVE);
}, 240_000);
