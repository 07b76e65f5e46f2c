// `predastore doctor` on a machine that `predastore init` has set up, with the faults that prevent a start.

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, cp, mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';
import { until, untilValue } from '../../support/until.ts';

const TIMEOUT_MS = 120_000;

let machines, machine;
beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init('--no-start');
}, TIMEOUT_MS);
afterAll(() => machines?.close(), TIMEOUT_MS);

async function failures() {
  const { code, stdout } = await machine.predastore('doctor', '--json');
  const failed = JSON.parse(stdout).checks.filter(({ result }) => result === 'failed');
  expect(code).toBe(1);
  return failed.map(({ check, detail, remedy }) => `${check}: ${detail} ${remedy}`).join('\n');
}

test(
  'a data directory that is not mounted is named, and is not created',
  async () => {
    await rename(machine.dataDir, `${machine.dataDir}.away`);
    try {
      const text = await failures();
      expect(text).toMatch(/^configuration: .*cluster\.json is missing/m);
      expect(text).toContain(`files: ${machine.nodeDir} does not exist. Mount`);
      expect(text).toMatch(/^node: .*has to wait for this machine/m);
      expect(existsSync(machine.dataDir)).toBe(false);
    } finally {
      await rename(`${machine.dataDir}.away`, machine.dataDir);
    }
  },
  TIMEOUT_MS,
);

test(
  'a configuration file that does not load is a failure with its line',
  async () => {
    const file = join(machine.configDir, 'cluster.toml');
    const original = await readFile(file);
    await appendFile(file, '\nthis is no TOML\n');
    try {
      expect(await failures()).toMatch(/^configuration: .*cluster\.toml:\d+:\d+/m);
      expect((await machine.predastore('check')).code).toBe(2);
    } finally {
      await writeFile(file, original);
    }
  },
  TIMEOUT_MS,
);

test(
  'a cluster that does not exist is a usage error',
  async () => {
    const { code, stdout } = await machine.predastore('doctor', 'no-such-cluster');
    expect({ code, stdout }).toEqual({ code: 2, stdout: '' });
  },
  TIMEOUT_MS,
);

test(
  'a running node reports a key file that is gone or replaced, until it is restored',
  async () => {
    const [key, intact] = [join(machine.configDir, 'encryption.key'), join(machine.directory, 'intact')];
    await machine.start();
    await cp(machine.configDir, intact, { recursive: true });
    const environment = join(intact, 'environment');
    await writeFile(environment, (await readFile(environment, 'utf8')).replaceAll(machine.configDir, intact));
    const original = await readFile(key);
    const reported = (pattern) =>
      untilValue(
        async () => (await machine.predastore('status', '--config-dir', intact)).stdout,
        (text) => pattern.test(text),
        40_000,
      );
    await rename(key, `${key}.away`);
    await reported(/does not exist\. \[key-file-unusable]/);
    expect(await machine.predastore('check')).toMatchObject({
      code: 2,
      stdout: expect.stringContaining(`CRITICAL - Node 1: ${key} does not exist`),
    });
    await writeFile(key, randomBytes(32), { mode: 0o600 });
    await reported(/^Degraded[^]*different master key.*\[key-file-unusable]/);
    await writeFile(key, original);
    await reported(/^Healthy/);
    await machine.stop();
  },
  2 * TIMEOUT_MS,
);

test(
  'an added disk is measured with the node running or stopped, and is left alone when it is unmounted',
  async () => {
    const disk = join(machine.directory, 'disk');
    const measured = async () => {
      const { checks } = JSON.parse((await machine.predastore('doctor', '--json')).stdout);
      return checks.filter(({ detail }) => detail.startsWith(`An fsync in ${disk} takes`)).length;
    };
    await mkdir(disk);
    await machine.start();
    await machine.json('disk', 'add', disk);
    expect(await measured()).toBe(1);
    await machine.stop();
    expect(await measured()).toBe(1);

    await rename(disk, `${disk}.away`);
    await mkdir(disk);
    expect(await failures()).toContain(`disks: The disk ${disk} has a problem`);
    expect(await measured()).toBe(0);
    expect(await readdir(disk)).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  'a node waits for its data directory, writes nothing there, and takes a disk that comes later still',
  async () => {
    const disk = join(machine.directory, 'disk');
    const away = join(machine.directory, 'unmounted');
    const { length } = await machine.log();
    const untilLogged = (text) => until(async () => (await machine.log()).includes(text, length), 60_000);
    await rename(machine.nodeDir, away);
    await machine.launch();
    await untilLogged('has to wait for this machine');
    await machine.signal('SIGHUP');
    expect(existsSync(machine.nodeDir)).toBe(false);
    await rename(away, machine.nodeDir);
    await untilLogged('"msg":"ready"');
    await rename(`${disk}.away`, disk);
    await untilLogged('a disk is in service again');
  },
  TIMEOUT_MS,
);
