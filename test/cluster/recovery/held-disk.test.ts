// One machine with two disks whose data directory goes back in time, or is lost.

import { cp, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';
import { FAST_DISK, temporaryDirectory } from '../../support/segment-stores.ts';
import { until, untilValue } from '../../support/until.ts';

const WAIT_MS = 120_000;
jest.setTimeout(3 * WAIT_MS);

let machines, machine, disk;

const put = (Key) => machine.s3(10).send(new PutObjectCommand({ Bucket: 'bucket', Key, Body: Key }));

function untilHealth(holds) {
  const read = async () => JSON.parse((await machine.predastore('status', '--json')).stdout).health;
  return untilValue(read, holds, WAIT_MS);
}

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  disk = await temporaryDirectory(FAST_DISK);
  await machine.init();
  await machine.json('disk', 'add', disk);
  await until(async () => (await machine.predastore('rs', 'set', '1+1', '--wait')).code === 0, WAIT_MS);
  await machine.s3(10).send(new CreateBucketCommand({ Bucket: 'bucket' }));
  await put('first');
});
afterAll(async () => {
  await machines.close();
  await rm(disk, { recursive: true, force: true });
});

test('the verdict promises the loss of a disk on another file system, and asks for a copy of the key', async () => {
  const reasons = (await untilHealth(({ state }) => state === 'healthy')).reasons.join(' ');
  const isSeparate = (await stat(disk)).dev !== (await stat(machine.nodeDir)).dev;
  expect(reasons).toContain(isSeparate ? 'objects survive 1 failed disk' : 'share a file system');
  expect(reasons).toContain('off this machine');
});

test('a disk that is ahead of the restored data directory is held until the operator accepts the loss', async () => {
  const backup = join(machine.directory, 'backup');
  await machine.stop();
  await cp(machine.nodeDir, backup, { recursive: true });
  await machine.start();
  await put('after the backup');
  await machine.stop();
  await rm(machine.nodeDir, { recursive: true });
  await cp(backup, machine.nodeDir, { recursive: true });
  await machine.launch();
  await until(async () => (await machine.log()).includes('disk 2 was written under newer metadata'), WAIT_MS);
  await machine.json('node', 'start-alone');
  const health = await untilHealth(({ caught_up: isCaughtUp }) => isCaughtUp);
  expect(health.state).toBe('degraded');
  expect(health.reasons[0]).toMatch(/^Disk 2 of node 1 is held.*predastore recover/);
  await machine.predastore('orphans', 'start');
  await until(async () => (await machine.predastore('orphans')).stdout.includes('disk 2 is held'), WAIT_MS);

  await machine.json('orphans', 'start', '--accept');
  await untilHealth(({ state }) => state === 'healthy');
});

test('an empty data directory with a saved layout does not start as an empty store', async () => {
  await machine.kill();
  const layout = await readFile(join(machine.nodeDir, 'cluster.json'));
  await rm(machine.nodeDir, { recursive: true });
  await mkdir(machine.nodeDir, { mode: 0o700 });
  await writeFile(join(machine.nodeDir, 'cluster.json'), layout);
  const hasEnded = await machine.launch();
  await until(async () => hasEnded(), WAIT_MS);
  expect(await machine.log()).toMatch(/does not start as an empty store.*predastore recover/);
});
