// `predastore recover` on one machine that has a part of its metadata: an outdated mirror, a truncated
// stream, or the records of shards.

import { copyFile, mkdir, readFile, rm } from 'node:fs/promises';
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
import { readDescription, writeDescription } from '../../../src/cluster/disks/history/disk-description.ts';
import { systemFiles } from '../../../src/base/platform/files.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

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

test('a mirror that had fallen behind is completed from the shards', async () => {
  await put('empty', '');
  await put('replaced', 'first');
  await caughtUp();
  await machine.stop();
  const [mirror, outdated] = [join(disk, 'metadata-mirror'), join(machine.directory, 'outdated')];
  await copyFile(mirror, outdated);
  await machine.start();
  await put('replaced', 'second');
  await put('later', 'later');
  await machine.stop();
  const description = await readDescription(disk);
  expect(description.currentMirrors).toEqual([2]);
  await writeDescription(systemFiles, disk, { ...description, currentMirrors: [] });
  await copyFile(outdated, mirror);
  await rm(machine.nodeDir, { recursive: true });

  // The second run finds the view that the first has restored.
  await machine.json('recover', '--disk', disk, '--apply');
  await machine.json('recover', '--disk', disk, '--apply');
  await machine.start();
  expect(await contents()).toEqual({ empty: '', replaced: 'second', later: 'later' });
  expect((await report()).copied.undecided.names).toEqual(['kept/replaced']);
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
  expect(await contents()).toEqual({ replaced: '' });
  expect((await report()).replayed).toMatchObject({ isOutdated: false });
  await put('last', 'last');
  await caughtUp();
});

test('--complete-uploads does not replace an object with an abandoned upload', async () => {
  for (const Key of ['last', 'uploaded']) {
    const { UploadId } = await send(new CreateMultipartUploadCommand({ Bucket, Key }));
    await send(new UploadPartCommand({ Bucket, Key, UploadId, PartNumber: 1, Body: 'part' }));
  }
  await machine.stop();
  await machine.json('recover', '--rebuild', '--complete-uploads', '--apply');
  await machine.start();
  expect(await contents()).toMatchObject({ last: 'last', uploaded: 'part' });
  expect(await report()).toMatchObject({
    guessed: { names: ['kept/uploaded'] },
    leftOpen: { names: ['kept/last'] },
  });
});
