// One machine with two disks whose data directory goes back in time, or is lost.

import { cp, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { readDescription } from '../../../src/cluster/disks/history/disk-description.ts';
import { HOLD_REMEDY } from '../../../src/contracts/disk-status.ts';
import { recordText } from '../../../src/storage/disks/disk-records.ts';
import { Machines } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';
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
  await machine.json('disk', 'add', disk, '--parity');
  await until(async () => (await machine.predastore('rs', 'set', '1+1', '--wait')).code === 0, WAIT_MS);
  await machine.s3(10).send(new CreateBucketCommand({ Bucket: 'bucket' }));
  await put('first');
});
afterAll(async () => {
  await machines.close();
  await rm(disk, { recursive: true, force: true });
});

test('the verdict promises the loss of a disk on another file system, and asks to keep the secret', async () => {
  const reasons = (await untilHealth(({ state }) => state === 'healthy')).reasons.join(' ');
  const isSeparate = (await stat(disk)).dev !== (await stat(machine.nodeDir)).dev;
  expect(reasons).toContain(isSeparate ? 'objects survive 1 failed disk' : 'share a file system');
  expect(reasons).toContain('off this machine');
});

async function keys() {
  const { Contents } = await machine.s3(10).send(new ListObjectsV2Command({ Bucket: 'bucket' }));
  return Contents.map(({ Key }) => Key);
}

/** Restores the data directory to before the upload of `key`, and serves that old metadata. */
async function forget(key) {
  const backup = join(machine.directory, `before ${key}`);
  await machine.stop();
  await cp(machine.nodeDir, backup, { recursive: true });
  await machine.start();
  await put(key);
  await machine.stop();
  await rm(machine.nodeDir, { recursive: true });
  await cp(backup, machine.nodeDir, { recursive: true });
  // A node that crashes just after an idle minute leaves a description that is so much older than the upload.
  const description = await readDescription(disk);
  await writeFile(
    join(disk, 'description.json'),
    recordText({ ...description, writtenMs: description.writtenMs - 60_000 }),
  );
  await machine.launch();
  await followRemedy(machine, 'status', 'was written under newer metadata', ({ run }) =>
    run('predastore node start-alone'),
  );
  expect((await untilHealth(({ caught_up: isCaughtUp }) => isCaughtUp)).state).toBe('degraded');
}

async function recoverAsPrinted({ run }) {
  await machine.stop();
  await run('predastore recover');
  await machine.start();
  await untilHealth(({ state }) => state === 'healthy');
}

test('a disk that is ahead of the restored data directory is held until the operator accepts the loss', async () => {
  await forget('given up');
  expect((await machine.predastore('recovery', 'status')).stdout).toMatch(
    /is provisional.*disk 2 is held.*bucket\/given up/s,
  );
  await machine.predastore('tasks', 'start', 'orphans');
  await until(
    async () => (await machine.predastore('tasks', 'status', 'orphans')).stdout.includes('disk 2 is held'),
    WAIT_MS,
  );
  expect((await machine.predastore('status')).stdout).toContain('bucket/given%20up');
  expect(await readFile(join(disk, 'description.json'), 'utf8')).not.toContain('given');
  expect((await machine.predastore('disk', 'drain', '2')).stderr).toContain(HOLD_REMEDY);
  await followRemedy(machine, 'status', 'is held, and nothing is deleted from it', ({ run }) =>
    run('predastore tasks start orphans --accept'),
  );
  await untilHealth(({ state }) => state === 'healthy');
  expect(await keys()).toEqual(['first']);
});

test('the recovery of a held disk restores its objects, and keeps what clients did meanwhile', async () => {
  await forget('forgotten');
  await machine.stop();
  const view = join(machine.directory, 'view behind the stream');
  await cp(join(machine.nodeDir, 'view'), view, { recursive: true });
  await machine.start();
  await put('meanwhile');
  await machine.s3(10).send(new DeleteObjectCommand({ Bucket: 'bucket', Key: 'first' }));
  await followRemedy(machine, 'status', 'is held, and nothing is deleted from it', async (remedy) => {
    // After a power cut, only the stream has the last changes.
    await machine.stop();
    await cp(view, join(machine.nodeDir, 'view'), { recursive: true });
    await recoverAsPrinted(remedy);
  });
  // The orphan collector has not deleted the shard of the test before yet.
  expect(await keys()).toEqual(['forgotten', 'given up', 'meanwhile']);
});

test('the recovery restores the shards of earlier metadata on a disk without a description', async () => {
  await machine.stop();
  const view = join(machine.directory, 'view');
  await cp(join(machine.nodeDir, 'view'), view, { recursive: true });
  await machine.start();
  await put('foreign');
  await machine.stop();
  for (const name of ['nats', 'view', 'maintenance.json'])
    await rm(join(machine.nodeDir, name), { recursive: true });
  for (const path of [disk, join(machine.nodeDir, 'segments')]) await rm(join(path, 'description.json'));
  await cp(view, join(machine.nodeDir, 'view'), { recursive: true });
  // This single step restores the stream without a look at the shards.
  await writeFile(join(machine.nodeDir, 'restore-metadata'), '');
  await machine.start();
  await untilHealth(({ caught_up: isCaughtUp }) => isCaughtUp);
  await machine.json('tasks', 'start', 'orphans');
  await followRemedy(machine, 'status', 'keeps shards of earlier metadata', recoverAsPrinted);
  expect(await keys()).toContain('foreign');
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
