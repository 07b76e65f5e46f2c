// A clone of a machine does not serve beside the original unnoticed. The tests build on each other.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { readLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 120_000;

jest.setTimeout(3 * WAIT_MS);
let machines: Machines;
let first: Machine, original: Machine, clone: Machine;

const isReported = async () =>
  (await first.predastore('status', '--json')).stdout.includes('"node-duplicated"');

/** Copies the files of a machine that is stopped meanwhile, and gives the copy an address of its own. */
async function cloneOf(machine: Machine): Promise<Machine> {
  const copy = machines.add();
  await machine.stop();
  cpSync(machine.directory, copy.directory, { recursive: true });
  for (const name of ['environment', 'cluster.toml']) {
    const file = join(copy.configDir, name);
    const text = readFileSync(file, 'utf8').replaceAll(machine.directory, copy.directory);
    writeFileSync(file, text.replaceAll(machine.address, copy.address));
  }
  await machine.start();
  return copy;
}

const recordOn = ({ configDir, dataDir, id }: Machine) =>
  readLayoutCopy(dataDirectoryOf(dataDir, id), loadConfig(join(configDir, 'cluster.toml')));

const addressOf = ({ id }: Machine, knownBy: Machine) =>
  recordOn(knownBy).machines.find((one) => one.id === id).host;

async function expectRefusal(copy: Machine, of: Machine, peer: Machine): Promise<void> {
  const { length } = await copy.log();
  await expect(copy.start()).rejects.toThrow(`another process already serves as node ${of.id}`);
  expect((await copy.log()).slice(length)).not.toMatch(/nats-server|metadata/);
  expect([of, peer, copy].map((machine) => addressOf(of, machine))).toEqual(Array(3).fill(of.address));
}

beforeAll(async () => {
  machines = await Machines.create();
  [first, original] = [machines.add(), machines.add()];
  await first.init();
  await original.join(first);
  clone = await cloneOf(original);
});

afterAll(() => machines.close());

test('the clone does not start while the original answers', async () => {
  await expectRefusal(clone, original, first);
  expect(await isReported()).toBe(false);
});

test('the clone of the only metadata member does not start', async () => {
  await expectRefusal(await cloneOf(first), first, original);
});

test('a clone that started while the original was frozen is a finding, until one process is left', async () => {
  await original.signal('SIGSTOP');
  await clone.start();
  await original.signal('SIGCONT');
  await until(isReported, WAIT_MS);
  expect((await first.predastore('check')).code).toBe(2);
  await clone.stop();
  expect(await isReported()).toBe(true);
  await original.stop();
  await original.start();
  await until(async () => !(await isReported()), WAIT_MS);
});

test('the clone of one of three members starts no NATS server, until the original is killed', async () => {
  const third = machines.add();
  await third.join(first);
  const hasGrown = ({ metadata }) => metadata?.carriedFrom !== undefined && metadata.change === undefined;
  await until(() => hasGrown(recordOn(third)), WAIT_MS);
  const copy = await cloneOf(third);
  await expectRefusal(copy, third, first);

  await third.kill();
  await copy.start();
  await until(() => addressOf(copy, first) === copy.address, WAIT_MS);
  // The files of the killed machine still name it as the address of the node.
  await expect(third.start()).rejects.toThrow('another process already serves as node 3');
  expect(addressOf(copy, first)).toBe(copy.address);
});

test('a node moves although another node has taken its old address', async () => {
  const moves = [
    [first, machines.add().address],
    [original, first.address],
  ] as const;
  for (const [machine] of moves) await machine.stop();
  const addresses = moves.map(([{ id }, address]) => `${id}=${address}`).join(',');
  for (const [machine] of moves) await machine.json('node', 'set-addresses', addresses);
  await original.start();
  await first.start();
  await until(() => moves.every(([machine, address]) => addressOf(machine, first) === address), WAIT_MS);
});
