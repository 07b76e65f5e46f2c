// `predastore recover` on one machine that has a part of its metadata: a damaged mirror, a truncated
// stream, or the records of shards.

import { mkdir, open, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines, type Machine } from '../../support/machines.ts';
import { until, untilValue } from '../../support/until.ts';

jest.setTimeout(400_000);

const Bucket = 'kept';
let machines: Machines;
let machine: Machine;
let disk: string;

const send = (command) => machine.s3(8).send(command);
const put = (Key, Body) => send(new PutObjectCommand({ Bucket, Key, Body, ContentLength: Body.length }));
const caughtUp = () =>
  until(async () => (await machine.predastore('status', '--caught-up')).code === 0, 180_000);
const report = async () => JSON.parse(await readFile(join(machine.nodeDir, 'rebuild-report.json'), 'utf8'));

async function contents() {
  const found = {};
  for (const { Key } of (await send(new ListObjectsV2Command({ Bucket }))).Contents)
    found[Key] = await (await send(new GetObjectCommand({ Bucket, Key }))).Body.transformToString();
  return found;
}

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
  disk = join(machine.directory, 'disk2');
  await mkdir(disk);
  await machine.json('disk', 'add', disk);
  await machine.json('rs', 'set', '1+1', '--wait');
  await send(new CreateBucketCommand({ Bucket }));
});

afterAll(() => machines.close());

const mirrorFile = () => join(disk, 'metadata-mirror');

async function flipBit(position) {
  const file = await open(mirrorFile(), 'r+');
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, position);
  await file.write(Buffer.of(buffer[0] ^ 1), 0, 1, position);
  await file.close();
}

test('scrubbing reports a damaged mirror, and has it written again', async () => {
  const lastPass = async () =>
    /(?:last pass ended|no pass) (\S+).* (\d+) damaged/.exec(
      (await machine.predastore('tasks', 'status', 'scrub')).stdout,
    );
  let ino;
  let position = 5_000;
  // A routine pass, or a replacement of the mirror, can remove the damage before the requested pass.
  await until(async () => {
    await caughtUp();
    const [, before] = await untilValue(lastPass, (pass) => pass !== null);
    ({ ino } = await stat(mirrorFile()));
    await flipBit((position += 1));
    await machine.json('tasks', 'start', 'scrub');
    const [, , damaged] = await untilValue(lastPass, (pass) => pass !== null && pass[1] !== before);
    return damaged === '1';
  }, 120_000);
  await until(async () => (await stat(mirrorFile())).ino !== ino, 60_000);
});

test('a damaged mirror is completed from the shards, and the node is healthy afterwards', async () => {
  await put('empty', '');
  await put('replaced', 'first');
  await put('deleted', 'deleted');
  await send(new DeleteObjectCommand({ Bucket, Key: 'deleted' }));
  await machine.stop();
  await machine.start();
  await caughtUp();
  const { size } = await stat(mirrorFile());
  await put('replaced', 'second');
  await put('later', 'later');
  await machine.stop();
  await flipBit(size + 60);
  await rm(machine.nodeDir, { recursive: true });

  // The second run finds the view that the first has restored.
  const { stdout } = await machine.predastore('recover', '--disk', disk, '--apply');
  expect(stdout).toMatch(/mirror on disk 2 .*damaged or cut off/);
  await machine.json('recover', '--disk', disk, '--apply');
  await machine.start();
  expect(await contents()).toEqual({ empty: '', replaced: 'second', later: 'later' });
  const { added, overwritten } = (await report()).later;
  expect([added.names.sort(), overwritten.names]).toEqual([
    ['kept/later', 'kept/replaced'],
    ['kept/replaced'],
  ]);
  await caughtUp();
  expect((await machine.json('status')).health.state).toBe('healthy');
  // The replaced object keeps its shard until the operator has read the report.
  await machine.json('tasks', 'start', 'orphans');
  await until(
    async () => (await machine.predastore('tasks', 'status', 'orphans')).stdout.includes('HELD'),
    60_000,
  );
  expect((await machine.json('status')).health.state).toBe('healthy');
});

test('a second restore keeps the guesses that the operator has not accepted yet', async () => {
  await machine.stop();
  await rm(join(machine.nodeDir, 'nats'), { recursive: true });
  await machine.json('recover', '--apply');
  await machine.start();
  const { findings } = await machine.json('recovery', 'status');
  expect(findings.find(({ kind }) => kind === 'guessed')).toMatchObject({
    count: 1,
    names: ['kept/replaced'],
  });
  await caughtUp();
});

// The restore above has left a truncated stream.
test('a rebuild includes the changes of a truncated stream', async () => {
  await send(new DeleteObjectCommand({ Bucket, Key: 'later' }));
  await send(new DeleteObjectCommand({ Bucket, Key: 'empty' }));
  await put('replaced', '');
  await machine.stop();
  await rm(join(machine.nodeDir, 'view'), { recursive: true });
  await rm(join(disk, 'metadata-mirror'), { force: true });
  await machine.json('recover', '--apply');
  await machine.start();
  // Only the view knew of the deletion before the restore.
  expect(await contents()).toEqual({ deleted: 'deleted', replaced: '' });
  expect((await report()).replayed).toMatchObject({ isOutdated: false });
  await put('last', 'last');
  await caughtUp();
});

test('a rebuild names the open uploads, and --complete-uploads replaces no object with one', async () => {
  for (const Key of ['last', 'uploaded']) {
    const { UploadId } = await send(new CreateMultipartUploadCommand({ Bucket, Key }));
    await send(new UploadPartCommand({ Bucket, Key, UploadId, PartNumber: 1, Body: 'part' }));
  }
  await machine.stop();
  const plan = await machine.predastore('recover', '--rebuild', '--apply');
  expect(plan.stdout).toMatch(/add --complete-uploads.*\n( {2}kept\/(last|uploaded)\n){2}/);
  await machine.start();
  expect((await report()).reopened.names.sort()).toEqual(['kept/last', 'kept/uploaded']);
  await machine.stop();
  const late = await machine.predastore('recover', '--complete-uploads');
  expect(late.stdout).toMatch(/--complete-uploads leaves out .* add --rebuild/);
  await machine.json('recover', '--rebuild', '--complete-uploads', '--apply');
  await machine.start();
  expect(await contents()).toMatchObject({ last: 'last', uploaded: 'part' });
  expect(await report()).toMatchObject({
    guessed: { names: ['kept/uploaded'] },
    leftOpen: { names: ['kept/last'] },
  });
});
