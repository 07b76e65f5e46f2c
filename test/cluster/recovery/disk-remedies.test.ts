// The remedies for the disks of one machine work as they are printed. Every object is read after each.

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, afterEach, beforeAll, expect, jest, test } from '@jest/globals';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { readDiskList, writeDiskList } from '../../../src/storage/disks/disk-records.ts';
import { STATE_FILE } from '../../../src/storage/segments/format/state-file.ts';
import { openLmdbTables } from '../../../src/storage/segments/index/lmdb-tables.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { followRemedy, recoverAfterPlan, type PrintedRemedy } from '../../support/remedies.ts';
import { FAST_DISK, temporaryDirectory } from '../../support/segment-stores.ts';
import { unreadableFile, type UnreadableFile } from '../../support/unreadable-file.ts';

jest.setTimeout(400_000);

const Bucket = 'kept';
const WAIT = ['status', '--wait', '--timeout', '2m'];
const LMDB_PAGE = { bytes: 4096, flagsAt: 18 };
const objects = new Map<string, Buffer>();
let machines: Machines, machine: Machine;
let mounts: string, disk: string, metadataDisk: string;
let unreadable: UnreadableFile;

async function newDisk(name: string): Promise<string> {
  await mkdir(join(mounts, name));
  return join(mounts, name);
}

async function put(Key: string, more = {}): Promise<void> {
  const Body = randomBytes(200_000);
  await machine.s3(8).send(new PutObjectCommand({ Bucket, Key, Body, ...more }));
  objects.set(Key, Body);
}

async function expectObjects(): Promise<void> {
  for (const [Key, body] of objects) {
    const { Body } = await machine.s3(8).send(new GetObjectCommand({ Bucket, Key }));
    expect(body.equals(await Body!.transformToByteArray())).toBe(true);
  }
}

async function rebuildIndex({ message, run }: PrintedRemedy): Promise<void> {
  expect(message).toMatch(/[Ss]top the node, run .*, and start it/);
  await machine.stop();
  await run('s3d rebuild-index');
  await machine.start();
  expect((await machine.predastore('status', '--verbose')).stdout).toContain(`${disk}  active`);
}

beforeAll(async () => {
  machines = await Machines.create();
  // The node detects no kind for a disk in memory.
  mounts = await temporaryDirectory(FAST_DISK);
  [disk, metadataDisk] = [await newDisk('second'), await newDisk('metadata')];
  unreadable = await unreadableFile(mounts);
  const { NODE_OPTIONS } = unreadable;
  machine = machines.add({ environment: { PREDASTORE_METADATA_PATH: metadataDisk, NODE_OPTIONS } });
  await machine.init('--no-start');
  await machine.start();
  await machine.json('disk', 'add', disk, '--kind', 'ssd', '--parity');
  await machine.json('rs', 'set', '1+1', '--wait');
  await machine.s3(8).send(new CreateBucketCommand({ Bucket }));
  await put('first');
});

afterEach(expectObjects);

afterAll(async () => {
  await machines.close();
  await rm(mounts, { recursive: true });
});

test('a directory for backups that cannot be created', async () => {
  const directory = join(machine.nodeDir, 'metadata-copies');
  await rm(directory, { recursive: true, force: true });
  await writeFile(directory, '');
  await machine.json('tasks', 'start', 'backups');
  await followRemedy(machine, 'status', 'Remove the cause, and run', async ({ run }) => {
    expect((await machine.predastore('status')).stdout).toMatch(
      /cannot back up its metadata: .*metadata-copies/,
    );
    await rm(directory);
    await run('predastore tasks start backups');
  });
  expect(await readdir(directory)).not.toEqual([]);
});

test('an index with damaged sidecar marks', async () => {
  await machine.stop();
  const tables = openLmdbTables(join(disk, 'index'));
  await tables.write(() => tables.about.put(Buffer.from('sidecar marks'), Buffer.from('damaged')));
  await tables.close();
  expect((await machine.predastore('recover')).stdout).toMatch(/to do +rebuild the index/);
  await machine.start();
  await followRemedy(machine, 'status', 'the sidecar marks in the index are damaged', rebuildIndex);
});

test('an index with a damaged page', async () => {
  await machine.stop();
  const tables = openLmdbTables(join(disk, 'index'));
  const [key] = Array.from(tables.shards.keys(undefined), (found) => Buffer.from(found));
  await tables.close();
  const file = join(disk, 'index/data.mdb');
  const bytes = await readFile(file);
  for (let at = bytes.indexOf(key!); at >= 0; at = bytes.indexOf(key!, at + 1))
    bytes.writeUInt16LE(0, at - (at % LMDB_PAGE.bytes) + LMDB_PAGE.flagsAt);
  await writeFile(file, bytes);
  await machine.start();
  await expectObjects();
  await followRemedy(machine, 'status', 'its index cannot be read', rebuildIndex);
});

test('an index with a bad sector, beside a missing sidecar', async () => {
  await machine.stop();
  const names = await readdir(disk, { recursive: true });
  for (const name of names.filter((one) => one.endsWith('.idx'))) await rm(join(disk, name));
  await unreadable.choose(join(disk, 'index/data.mdb'));
  await machine.start();
  await expectObjects();
  await followRemedy(machine, 'status', 'The node keeps this index and tries it again', rebuildIndex);
  await unreadable.heal();
  // Repair restores the shards that the new index lacks.
  await machine.json(...WAIT);
});

test('a disk that returns errors', async () => {
  await machine.stop();
  // Opening a socket fails with ENXIO, like a device that is gone.
  const socket = createServer().listen(join(disk, 'socket'));
  await once(socket, 'listening');
  await rename(join(disk, 'socket'), join(disk, STATE_FILE));
  socket.close();
  await machine.start();
  await followRemedy(machine, 'status', 'If the disk is lost, run', async ({ run }) => {
    await rm(disk, { recursive: true });
    await mkdir(disk);
    await run('predastore disk replace');
  });
  await machine.json(...WAIT);
});

test('a draining disk with a shard that cannot be moved', async () => {
  await machine.json('disk', 'add', await newDisk('third'), '--kind', 'hdd');
  // Repair would replace the damaged shard before the report.
  await machine.json('config', 'set', 'repair.enabled', 'false');
  await machine.stop();
  const names = await readdir(disk, { recursive: true });
  for (const file of names.filter((name) => name.endsWith('.seg')).map((name) => join(disk, name))) {
    const bytes = await readFile(file);
    bytes[100_000]! ^= 1;
    await writeFile(file, bytes);
  }
  await machine.start();
  await machine.json('disk', 'drain', disk);
  await followRemedy(machine, 'doctor', 'Keep the disk until it is empty', async ({ run }) => {
    expect(await run('predastore disk list')).toContain('Add a disk, or wait for repair');
    await machine.json('config', 'set', 'repair.enabled', 'true');
    await machine.stop();
    await machine.start();
    await machine.json(...WAIT);
    disk = await newDisk('fourth');
    await machine.json('disk', 'add', disk, '--kind', 'ssd');
  });
  expect((await machine.predastore('disk', 'list')).stdout).toContain('drained');
});

test('a storage class whose disk has lost its kind', async () => {
  await machine.json('disk', 'set', '1', '--kind', 'hdd');
  await machine.json('class', 'set', 'ONEZONE_IA', '--kind', 'ssd', '--code', '1+0', '--force');
  await machine.stop();
  const directory = dataDirectoryOf(machine.dataDir, machine.id);
  const list = (await readDiskList(directory))!;
  const disks = list.disks.map(({ kind, ...entry }) => (kind === 'ssd' ? entry : { ...entry, kind }));
  await writeDiskList(directory, { ...list, disks });
  await machine.start();
  await followRemedy(machine, 'status', 'A disk without a kind', ({ run }) =>
    run('predastore disk set', { values: { DISK: disk } }),
  );
  await put('in the class', { StorageClass: 'ONEZONE_IA' });
});

test('a lost metadata disk', async () => {
  await machine.stop();
  await rm(metadataDisk, { recursive: true });
  await followRemedy(machine, 'doctor', 'mount a new one and run', async (remedy) => {
    await mkdir(metadataDisk);
    await recoverAfterPlan(remedy, machine);
  });
});
