// One process at a time owns a data directory or a disk, also if it cannot see the process of the owner, as
// in another container. The tests give the owner a record whose pid means nothing here.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { readLayoutCopy, writeLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { recordOf, signalProcess } from '../../../src/storage/data-directory/process-record.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

const IN_USE = /in use by another|another process, possibly in another container/;
/** These need a stopped node. A command that claims a data directory belongs in one of the two lists. */
const OFFLINE = [
  's3d',
  's3d --metadata-path $MACHINE/fast',
  's3d rebuild-index',
  's3d rotate-key --new-cluster-key $MACHINE/new.key',
  's3d rotate-key --new-key $MACHINE/new.key --encryption-key-file $MACHINE/etc/encryption.key',
  'predastore recover',
  'predastore recover --rebuild --apply',
  'env PREDA_DIR=$MACHINE/data predastore dev clean',
];
/** These work beside a running node, but not beside another command. */
const ONLINE = ['s3d rotate-key', 'predastore node start-alone', 'predastore node set-addresses 1=127.0.0.9'];

jest.setTimeout(180_000);
let machines: Machines;
let machine: Machine;

const run = (line: string) => machine.run(line.replaceAll('$MACHINE', machine.directory).split(' '));
const recordFile = () => join(machine.nodeDir, 's3d.process.json');

/** The inode of every file shows what was created, replaced or moved. */
const files = (only = /./) =>
  fs
    .readdirSync(machine.directory, { recursive: true })
    .filter((name) => only.test(name))
    .map((name) => `${name} ${fs.lstatSync(join(machine.directory, name)).ino}`);

async function expectRefusal(line: string, only?: RegExp, message = IN_USE): Promise<void> {
  const before = files(only);
  const { code, stdout, stderr } = await run(line);
  expect(stdout + stderr).toMatch(message);
  expect(code).not.toBe(0);
  expect(files(only)).toEqual(before);
}

/** Returns a function that restores the record. */
function hideProcess(): () => void {
  const record = fs.readFileSync(recordFile());
  fs.writeFileSync(recordFile(), JSON.stringify({ pid: 1, startTicks: 'of another container' }));
  return () => fs.writeFileSync(recordFile(), record);
}

/** Runs `call` in another process until the returned function kills that. */
async function holdWith(call: string): Promise<() => Promise<unknown>> {
  const script = `
    import { tryFlock } from '${resolve('dist/src/base/platform/flock.js')}';
    import * as data from '${resolve('dist/src/storage/data-directory/data-directory.js')}';
    const directory = data.dataDirectoryOf('${machine.dataDir}', 1);
    const hold = (lock) => new Promise(() => console.log('held', process.stdin.on('data', () => lock).fd));
    await ${call};`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script]);
  await once(child.stdout, 'readable');
  expect(String(child.stdout.read())).toContain('held');
  return () => {
    child.kill('SIGKILL');
    return once(child, 'exit');
  };
}

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
  fs.writeFileSync(join(machine.directory, 'new.key'), randomBytes(32), { mode: 0o600 });
  // With these, the base path also counts as a development cluster.
  for (const name of ['logs', 'run', 'encryption.key']) fs.mkdirSync(join(machine.dataDir, name));
});

afterAll(() => machines.close());

describe('beside a node in another container', () => {
  let restore: () => void;
  beforeAll(() => void (restore = hideProcess()));
  afterAll(() => restore());

  test.each(OFFLINE)('%s is refused', (line) =>
    expectRefusal(line, /^etc|^fast|(index|view|nats|restore-metadata)[^/]*$/, /in use by|is running|uses /),
  );

  test('a command that needs no stopped node works', async () => {
    expect(await run(`predastore node set-addresses 1=${machine.address}`)).toMatchObject({ code: 0 });
    expect(await run('s3d segscan')).toMatchObject({ code: 0 });
  });
});

test('a node starts at once after a kill that its NATS server has outlived', async () => {
  const [pid, server] = await machine.pids();
  signalProcess(pid, 'SIGKILL');
  await until(async () => (await machine.pid()) === undefined);
  expect(await recordOf(server)).toBeDefined();
  await machine.start();
  await machine.stop();
});

describe('beside a command in another container', () => {
  let end: () => Promise<unknown>;
  beforeAll(async () => {
    end = await holdWith('data.whileClaimed(directory, hold)');
    hideProcess();
  });
  afterAll(() => end());

  test.each([...OFFLINE, ...ONLINE])('%s is refused', (line) => expectRefusal(line));
});

test.each(['s3d rebuild-index', 'predastore recover --disk $MACHINE/data/node-1/segments'])(
  '%s refuses a disk that the process of another data directory uses',
  async (line) => {
    const end = await holdWith(`hold(await tryFlock(directory.segments + '/segments'))`);
    await expectRefusal(line, /index/).finally(end);
  },
);

test('without locks a node starts, and is noticed by its process as one of 0.8.0 is', async () => {
  const programs = join(machines.directory, 'no-locks');
  fs.mkdirSync(programs);
  const refusal = '#!/bin/sh\necho "flock: 3: No locks available" >&2; exit 1\n';
  fs.writeFileSync(join(programs, 'flock'), refusal, { mode: 0o755 });
  const path = process.env.PATH;
  process.env.PATH = `${programs}:${path}`;
  await machine.start().finally(() => (process.env.PATH = path));
  expect(await machine.log()).toContain('No locks available');
  await expectRefusal('s3d rebuild-index', /index[^/]*$/, /in use by process \d+/);
  await machine.stop();
});

test('init does not continue a setup that runs in another container', async () => {
  const other = machines.add();
  fs.mkdirSync(other.configDir, { recursive: true });
  const end = await holdWith(`hold(await tryFlock('${other.configDir}'))`);
  const { stderr } = await other.predastore('init', ...other.setupFlags).finally(end);
  expect(stderr).toContain('another process is setting up');
  expect(fs.readdirSync(other.configDir)).toEqual([]);
});

test('a reset deletes nothing until the process in the other container has ended', async () => {
  await machine.stop();
  for (const name of ['logs', 'run', 'encryption.key']) fs.rmdirSync(join(machine.dataDir, name));
  const data = dataDirectoryOf(machine.dataDir, 1);
  const record = readLayoutCopy(data, loadConfig(join(machine.configDir, 'cluster.toml')));
  await writeLayoutCopy(data, { ...record, machines: [{ ...record.machines[0], id: 2 }], removed: [1] });
  for (const call of [
    'data.whileClaimed(directory, hold)',
    'hold(await data.claimDataDirectory(directory))',
  ]) {
    const end = await holdWith(call);
    hideProcess();
    await expectRefusal('predastore reset --yes').finally(end);
  }
  expect(await run('predastore reset --yes')).toMatchObject({ code: 0 });
});
