// Each layout of "What survives what" is built with the commands of the manual and no others. Objects are
// written before it grows, while it grows and during a reboot of each machine, and survive what the table says.

import { mkdirSync, readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import type { Machine } from '../../support/machines.ts';
import { Deployment, WAIT_MS } from '../../support/recovery/deployment.ts';
import { eachDiskIsLost } from '../../support/recovery/events.ts';
import { Ledger } from '../../support/recovery/ledger.ts';
import { followRemedy } from '../../support/remedies.ts';

jest.setTimeout(5 * WAIT_MS);
let site: Deployment;

afterEach(() => site.close());

async function begin(): Promise<void> {
  site = await Deployment.create();
  const first = site.newMachine();
  await first.init('--no-start');
  await first.start();
  site.members.push(first);
  site.ledger = await Ledger.begin(first);
}

const wait = () => site.run(site.first, 'predastore status --wait');
const write = (machine = site.first) => site.ledger.write(machine.s3(10));

async function growTo(count: number): Promise<void> {
  while (site.members.length < count) await Promise.all([site.addMachine(), write()]);
}

async function expectCode(code: string): Promise<void> {
  await wait();
  expect(await site.run(site.first, 'predastore rs --wait')).toContain(`every object has RS ${code}.`);
}

/** The only metadata member takes the others down with it. */
async function writeDuringReboots(machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) {
    await machine.stop();
    await site.expectServing(site.members.find((other) => other !== machine)!);
    await machine.start();
    await wait();
  }
}

/** A machine that is off gives the others as little as one that is destroyed. */
async function expectToSurvive(...groups: readonly (readonly Machine[])[]): Promise<void> {
  for (const lost of groups) {
    await Promise.all(lost.map((machine) => machine.kill()));
    await site.expectIntact([site.members.find((other) => !lost.includes(other))!]);
    await site.start(lost);
    await wait();
  }
}

/** The machines lose their disks at the same time, and are recovered as the manual says. */
async function expectToRefill(lost: readonly Machine[]): Promise<void> {
  const verdict = await site.health();
  site.saveConfigurations();
  await Promise.all(lost.map((machine) => machine.kill()));
  for (const machine of lost) site.reinstall(machine);
  const other = site.members.find((machine) => !lost.includes(machine))!;
  await site.expectIntact([other]);
  await site.recover(lost);
  await site.expectRecovered(verdict);
}

test('one machine with two disks survives the loss of either', async () => {
  await begin();
  const [addDisk] = documentedCommands('disks.md', 'Add a disk', 1);
  // The disks of the test machine may differ much in size.
  await Promise.all([site.run(site.first, `${addDisk.trim()} --parity`), write()]);
  site.disks.push(join(site.mountPoints, 'disk2/predastore'));
  await expectCode('1+1');
  site.saveConfigurations();
  await eachDiskIsLost(site, await site.health());
});

test('two machines survive the loss of either', async () => {
  await begin();
  await growTo(2);
  await expectCode('1+1');
  await writeDuringReboots(site.members.slice(1));
  site.saveConfigurations();
  await eachDiskIsLost(site, await site.health());
});

test('three machines survive the loss of any one, and five with 3+2 that of two', async () => {
  await begin();
  await growTo(3);
  expect(await wait()).toContain('Healthy: the cluster tolerates 1 node failure.');
  await expectCode('2+1');
  await writeDuringReboots(site.members);
  site.saveConfigurations();
  await eachDiskIsLost(site, await site.health());

  await growTo(5);
  await expectCode('2+1');
  await site.run(site.first, 'predastore rs set 3+2 --wait');
  await writeDuringReboots(site.members);
  await expectToSurvive(site.members.slice(0, 2), site.members.slice(2, 4));
  await expectToRefill([site.members[4]!, site.first]);
});

test('a chosen code stays, and a directory on the same file system changes nothing', async () => {
  await begin();
  const directory = join(site.first.directory, 'beside');
  mkdirSync(directory);
  expect(await site.first.json('disk', 'add', directory)).not.toHaveProperty('notice');
  const second = site.newMachine();
  await second.join(site.first, '--no-parity');
  expect(await wait()).toMatch(/^Healthy/);
  expect(await second.json('rs')).toMatchObject({ data_shards: 1, parity_shards: 0 });
  const refusal = await site.newMachine().tryJoin(await second.token(), '--parity');
  expect(refusal).toMatchObject({ code: 2, stderr: expect.stringContaining('only "predastore rs set"') });
});

test('--no-parity chooses nothing if the node of that join never starts', async () => {
  await begin();
  await site.newMachine().join(site.first, '--no-parity', '--no-start');
  await growTo(2);
  await expectCode('1+1');
});

const { bavail, blocks } = statfsSync(tmpdir());
/** The highest watermark makes a file system nearly full if a tenth of it is used. */
const testIfUsed = bavail / blocks < 0.9 ? test : test.skip;

testIfUsed(
  'a nearly full store asks before it grows, and is degraded if it has grown without a choice',
  async () => {
    await begin();
    const { first } = site;
    const file = join(first.configDir, 'cluster.toml');
    const nearlyFull = `${readFileSync(file, 'utf8')}\n[watermark]\nnear_full_fraction = 0.9\n`;
    const restartWith = async (text: string) => {
      await first.stop();
      writeFileSync(file, text);
      await first.start();
    };
    await restartWith(nearlyFull);
    const [second, token] = [site.newMachine(), await first.token()];
    expect(await second.tryJoin(token)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/With --parity .* of objects fit.* With --no-parity .* fit/),
    });
    // With [rs], the store grows as it did with earlier releases.
    await restartWith(`${nearlyFull}[rs]\ndata = 1\nparity = 0\n`);
    await second.join(token);
    await restartWith(nearlyFull);
    expect(await wait()).toMatch(/^Degraded/);
    await followRemedy(first, 'status', 'To accept the risk', ({ run }) => run('predastore rs set 1+0'));
    expect(await wait()).toMatch(/^Healthy/);
  },
);
