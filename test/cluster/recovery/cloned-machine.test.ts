// A clone of a machine does not serve beside the original unnoticed. The tests build on each other.

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines, type Machine } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 120_000;

jest.setTimeout(3 * WAIT_MS);
let machines: Machines;
let first: Machine, original: Machine, clone: Machine;

const isReported = async () =>
  (await first.predastore('status', '--json')).stdout.includes('"node-duplicated"');

beforeAll(async () => {
  machines = await Machines.create();
  [first, original, clone] = [machines.add(), machines.add(), machines.add()];
  await first.init();
  await original.join(first);
  await original.stop();
  cpSync(original.directory, clone.directory, { recursive: true });
  for (const name of ['environment', 'cluster.toml']) {
    const file = join(clone.configDir, name);
    const text = readFileSync(file, 'utf8').replaceAll(original.directory, clone.directory);
    writeFileSync(file, text.replaceAll(original.address, clone.address));
  }
  await original.start();
});

afterAll(() => machines.close());

test('the clone does not start while the original answers', async () => {
  await expect(clone.start()).rejects.toThrow('another process already serves as node 2');
  expect(await isReported()).toBe(false);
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
