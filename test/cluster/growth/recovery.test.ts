// The recovery procedures of the manual work on a cluster that `init` made, with several disks in one machine.

import { cp, mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { VerifyingClient } from '../../support/growth/client.ts';
import { Machines } from '../../support/machines.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until, untilValue } from '../../support/until.ts';

const WAIT_MS = 240_000;
jest.setTimeout(2 * WAIT_MS);

const client = new VerifyingClient(new SeededChance('recovery'));
let machines, first, second, third;

const diskOf = (number) => join(first.directory, `disk-${number}`);

function untilHealth(holds) {
  const read = async () => JSON.parse((await first.predastore('status', '--json')).stdout).health;
  return untilValue(read, holds, WAIT_MS);
}

const untilOneMayFail = () => untilHealth((now) => now.caught_up && now.failures_tolerated === 1);

async function expectAllObjects() {
  await client.verifyAll();
  expect(client.wrong).toEqual([]);
}

beforeAll(async () => {
  machines = await Machines.create();
  [first, second, third] = [machines.add(), machines.add(), machines.add()];
  await first.init();
  client.addGateway(first.s3(10));
  await client.fill(2);
});
afterAll(() => machines.close());

test('one machine at RS(2,1) on three disks serves without one of them, and refills its replacement', async () => {
  for (const path of [diskOf(2), diskOf(3)]) {
    await mkdir(path);
    await first.json('disk', 'add', path);
  }
  await until(async () => (await first.predastore('rs', 'set', '2+1', '--wait')).code === 0, WAIT_MS);
  const health = await untilHealth(({ reasons }) => reasons.join().includes('share a file system'));
  expect(health.failures_tolerated).toBe(0);

  for (const disk of [2, 3]) {
    await rename(diskOf(disk), `${diskOf(disk)}.lost`);
    await untilHealth((now) => !now.caught_up && now.reasons.join().includes(`Disk ${disk} of node 1`));
    await expectAllObjects();
    await mkdir(diskOf(disk));
    await first.json('disk', 'replace', String(disk));
    await untilHealth(({ state }) => state === 'healthy');
  }
});

test('the shards move apart when two machines join, and then any machine may fail', async () => {
  await second.join(first);
  await third.join(first);
  await untilOneMayFail();
  await second.kill();
  await expectAllObjects();
});

test('a machine that lost its data directory returns under its id', async () => {
  await rm(second.nodeDir, { recursive: true });
  await until(async () => (await first.predastore('node', 'accept', String(second.id))).code === 0, WAIT_MS);
  await mkdir(second.nodeDir, { mode: 0o700 });
  await cp(join(first.nodeDir, 'cluster.json'), join(second.nodeDir, 'cluster.json'));
  await second.start();
  await untilOneMayFail();
  await third.kill();
  await expectAllObjects();
});

test('lost metadata is restored from a view', async () => {
  await Promise.all([first.stop(), second.stop()]);
  // The killed machine has the oldest view, so the start must choose another one.
  for (const machine of machines.all) {
    await rm(join(machine.nodeDir, 'nats'), { recursive: true });
    await machine.json('recover', '--apply');
  }
  await Promise.all(machines.all.map((machine) => machine.start()));
  await untilOneMayFail();
  await expectAllObjects();
});
