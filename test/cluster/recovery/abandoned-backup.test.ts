// A backup survives the return to an archive, and has a higher position than the backups made since.

import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, ListBucketsCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(300_000);

let machines, machine;

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
});
afterAll(() => machines.close());

async function backUpWith(buckets, destination) {
  await machine.start();
  for (const Bucket of buckets) await machine.s3(8).send(new CreateBucketCommand({ Bucket }));
  const count = async () => (await machine.log()).split('metadata backup finished').length;
  const before = await count();
  await machine.json('tasks', 'start', 'backups');
  await until(async () => (await count()) > before, 60_000);
  await machine.stop();
  await cp(join(machine.nodeDir, 'metadata-copies'), destination, { recursive: true });
}

test('the recovery uses the backup of the history that the disks have seen', async () => {
  const [archive, backups] = ['archive', 'backups'].map((name) => join(machine.directory, name));
  await machine.stop();
  await cp(machine.nodeDir, archive, { recursive: true });
  await backUpWith(
    Array.from({ length: 30 }, (_, at) => `abandoned-${at}`),
    backups,
  );
  await rm(machine.nodeDir, { recursive: true });
  await cp(archive, machine.nodeDir, { recursive: true });
  await backUpWith(['current'], backups);
  for (const name of ['nats', 'view', 'metadata-copies'])
    await rm(join(machine.nodeDir, name), { recursive: true });
  await machine.json('recover', '--backup', backups, '--apply');
  await machine.start();
  const { Buckets } = await machine.s3(8).send(new ListBucketsCommand({}));
  expect(Buckets.map(({ Name }) => Name)).toEqual(['current']);
});
