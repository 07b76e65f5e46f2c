// On real processes: a loss is reported by name and can be given up, and shards that an outage crowded into
// one rack spread out again.

import { cp, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterEach, expect, jest, test } from '@jest/globals';
import { NO_READ_CACHE, TestCluster } from '../../support/cluster.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(300_000);

const Bucket = 'bucket';
const BODY = 'x'.repeat(100_000);
let cluster: TestCluster;

afterEach(() => cluster.close(), 60_000);

async function start(options) {
  cluster = await TestCluster.start({ s3: NO_READ_CACHE, ...options });
  await cluster.s3(1, 5).send(new CreateBucketCommand({ Bucket }));
}

const put = (Key) => cluster.s3(1, 10).send(new PutObjectCommand({ Bucket, Key, Body: BODY }));
const read = async (Key) =>
  (await cluster.s3(1, 3).send(new GetObjectCommand({ Bucket, Key }))).Body.transformToString();
const health = () => cluster.ask(1, 'AdminHealth');
const caughtUp = () => until(async () => (await health()).caught_up, 100_000);
const segmentsOf = (node) => join(cluster.directory, `node-${node}`, 'segments');

test('a lost object is counted, named and discarded, also from a locked snapshot', async () => {
  const key = 'payroll\u001b[2J\u009b';
  await start({ nodes: 1, dataShards: 1, parityShards: 0 });
  await put('sound');
  await cluster.stop(1);
  await cp(segmentsOf(1), join(cluster.directory, 'backup'), { recursive: true });
  await cluster.restart(1);
  await put(key);
  await cluster.predastore('snapshot', 'add', '--bucket', Bucket, '--name', 'nightly', '--lock', '365d');
  await cluster.stop(1);
  await rm(segmentsOf(1), { recursive: true });
  await cp(join(cluster.directory, 'backup'), segmentsOf(1), { recursive: true });
  await cluster.restart(1);
  // A failed read leaves an entry in the repair journal.
  await expect(read(key)).rejects.toThrow();

  await until(async () => (await health()).lost_objects === 1);
  expect((await cluster.predastore('status')).text).toContain('Data lost: 1 object is unreadable.');
  await until(async () => (await cluster.probe(1, '/-/metrics')).includes('cluster_lost_objects 1'));
  expect(await cluster.log(1)).toMatch(/an object is lost.*payroll|payroll.*an object is lost/);
  await followRemedy(terminalOf(cluster), 'status', 'gives up what cannot be restored', async ({ run }) => {
    expect(await run('predastore lost list')).toMatch(
      /^lost +bucket "payroll\\u001b\[2J\u009b" .*in snapshot nightly$/m,
    );
    // Without a terminal, the command cannot ask for confirmation.
    expect(await run('predastore lost discard', { code: 2 })).toContain('--yes');
    await run('predastore lost discard', { append: '--dry-run' });
    const text = await run('predastore lost discard', { append: '--yes --json' });
    expect(JSON.parse(text)).toMatchObject({ objects: [{ key }], discarded: 1, kept: 0 });
  });
  await caughtUp();
  expect(await read('sound')).toBe(BODY);

  const name = (await readdir(segmentsOf(1), { recursive: true })).sort().find((one) => one.endsWith('.seg'));
  const file = await open(join(segmentsOf(1), name), 'r+');
  await file.write('damage', 50_000).finally(() => file.close());
  await cluster.predastore('tasks', 'start', 'scrub');
  await until(async () => (await health()).lost_objects === 1);
  expect(await cluster.predastore('lost', 'discard', '--all', '--yes')).toMatchObject({ code: 1 });
  await put('sound');
  // The snapshot still holds the corrupt object.
  const forced = await cluster.predastore('lost', 'discard', '--all', '--partly-readable', '--yes');
  expect(forced.text).toContain('Discarded 1 object; 0 kept.');
  await caughtUp();
  expect(await read('sound')).toBe(BODY);
});

test('objects that were written while a rack was down survive the loss of another one', async () => {
  await start({ nodes: 3, later: 1, dataShards: 2, parityShards: 1, domains: ['a', 'b', 'c', 'c'] });
  await cluster.restart(4);
  await until(async () => (await cluster.predastore('node', 'add', '4')).code === 0);
  await caughtUp();
  await cluster.stop(2);
  const keys = ['one', 'two', 'three', 'four'];
  for (const key of keys) await put(key);
  await cluster.restart(2);
  await caughtUp();
  await cluster.powerOff(3);
  await cluster.powerOff(4);
  for (const key of keys) await until(async () => (await read(key)) === BODY);
});
