// The commands of the guide's pages on operating a cluster run as they are printed. The tests share two sites
// and build on each other: `centre` is one machine with many disks, and `first` replicates to it.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  GetObjectCommand,
  HeadObjectCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { GuideBlocks } from '../../support/guide-blocks.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { systemctlOf } from '../../support/remedies.ts';
import { Terminal } from '../../support/terminal.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 180_000;
const SYSTEMCTL = /^ *(systemctl \w+ predastore)$/m;
const KEPT = { Bucket: 'photos', Key: 'cat' };
const LOST = { Bucket: 'payroll', Key: '2026/11.csv' };
const BODY = 'x'.repeat(1_000);

jest.setTimeout(2 * WAIT_MS);
const testWithAws = hasAwsClients ? test : test.skip;
const blocks = new GuideBlocks(import.meta.url);
let machines: Machines;
let centre: Machine, first: Machine;

function terminalOf(machine: Machine, examples: Record<string, string> = {}): Terminal {
  return new Terminal(machine, {
    '/etc/predastore': machine.configDir,
    'chown predastore:': `chown ${userInfo().uid}`,
    '111122223333': '000000000000',
    ...examples,
  });
}

/** Runs commands on a machine, with `systemctl` acting on its node. Resolves with their output. */
async function run(machine: Machine, commands: string, examples?: Record<string, string>): Promise<string> {
  let output = '';
  for (const part of commands.split(SYSTEMCTL)) {
    if (part.includes('systemctl stop')) await machine.stop();
    else if (SYSTEMCTL.test(part)) await systemctlOf(machine).run([part]);
    else if (part.trim() !== '') output += await terminalOf(machine, examples).run(part);
  }
  return output;
}

function follow(machine: Machine, page: string, heading: string, examples?: Record<string, string>) {
  return run(machine, blocks.takeAll(page, heading), examples);
}

/** For commands that are refused while a node answers late, as on a loaded machine. */
async function followUntilAccepted(machine: Machine, page: string, heading: string): Promise<void> {
  const commands = blocks.takeAll(page, heading);
  await until(() => run(machine, commands).then(() => true), WAIT_MS);
}

async function read(machine: Machine): Promise<string> {
  return (await machine.s3(8).send(new GetObjectCommand(KEPT))).Body!.transformToString();
}

async function addDisks(kind: string, numbers: readonly number[]): Promise<void> {
  for (const number of numbers) {
    const path = join(centre.directory, `disk${number}`);
    mkdirSync(path);
    await centre.json('disk', 'add', path, '--kind', kind);
  }
}

beforeAll(async () => {
  machines = await Machines.create();
  [centre, first] = [machines.add(), machines.add()];
  const setUp = async (machine: Machine) => {
    await machine.init();
    const s3 = machine.s3(5);
    const { Bucket } = KEPT;
    await s3.send(new CreateBucketCommand({ Bucket }));
    await s3.send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: { Status: 'Enabled' } }));
    await run(
      machine,
      `export NO_PROXY=${machine.address} no_proxy=${machine.address}; eval "$(predastore env)"`,
    );
  };
  await Promise.all([centre, first].map(setUp));
  await first.s3(5).send(new PutObjectCommand({ ...KEPT, Body: BODY }));
});

afterAll(() => machines.close());

test('Monitor a cluster', async () => {
  // The exit code of `doctor` depends on the limits of the test machine.
  const { stdout } = await terminalOf(first).try(
    `predastore status --wait\n${blocks.take('monitoring.md', 'Check the cluster')}`,
  );
  expect(stdout).toMatch(/Healthy.*Healthy.*checks/s);
  expect(await follow(first, 'monitoring.md', 'Background tasks')).toContain('starts a new pass');
  const probe = await follow(first, 'monitoring.md', 'Health checks over HTTP', {
    'https://10.0.0.1:8443': first.endpoint,
  });
  expect(probe).toMatch(/^(ok|ready)/);
  await follow(first, 'monitoring.md', 'Collect metrics with Prometheus');
  expect(readFileSync(join(first.configDir, 'metrics.token'), 'utf8')).toMatch(/^[0-9a-f]{64}\n$/);
  expect(await follow(first, 'maintenance.md', 'Collect a support bundle')).toContain('node-1/log.jsonl');
});

test('Recover from a failure: lost objects', async () => {
  const s3 = centre.s3(5);
  await s3.send(new CreateBucketCommand({ Bucket: LOST.Bucket }));
  await s3.send(new PutObjectCommand({ ...LOST, Body: BODY }));
  await addDisks('ssd', [2]);
  await centre.json('disk', 'remove', '1', '--force');
  expect(await follow(centre, 'recovery.md', 'Lost objects')).toMatch(/^lost +payroll "2026\/11.csv"/);
  // The command asks only on a terminal.
  const examples = { '.csv': '.csv --yes' };
  expect(await follow(centre, 'recovery.md', 'Give them up', examples)).toContain('Discarded 1 object');
  await expect(s3.send(new GetObjectCommand(LOST))).rejects.toMatchObject({ name: 'NoSuchKey' });
});

test('List the disks, and set their kind', async () => {
  await follow(centre, 'storage-classes.md', 'Set the kind of a disk');
  expect(await follow(centre, 'disks.md', '')).toContain('hdd');
  await addDisks('ssd', [3, 4, 5]);
  await addDisks('hdd', [6, 7, 8, 9, 10, 11]);
});

testWithAws('Storage classes', async () => {
  await follow(centre, 'storage-classes.md', 'Define a class');
  writeFileSync(join(centre.directory, 'backup.tar'), BODY);
  await follow(centre, 'storage-classes.md', 'Choose the class of an object');
  await follow(centre, 'storage-classes.md', 'Watch and limit the moves');
  const [s3, later] = [centre.s3(5), { Bucket: 'photos', Key: 'later' }];
  await s3.send(new PutObjectCommand({ ...later, Body: BODY }));
  expect(await s3.send(new HeadObjectCommand(later))).toMatchObject({ StorageClass: 'STANDARD_IA' });
  await centre.json('class', 'set', 'STANDARD', '--kind', 'hdd');
});

test('Change the erasure code', async () => {
  expect(await follow(centre, 'cluster.md', 'Change the erasure code')).toMatch(/4\+2/);
});

testWithAws('Replicate to a second site', async () => {
  const printed = await run(centre, blocks.take('replication.md', 'Set up'));
  const [, keyId, secret] = /KEY_ID='?(\w+).*ACCESS_KEY='?([^'\s]+)/s.exec(printed)!;
  cpSync(join(centre.directory, 'centre-ca.pem'), join(first.directory, 'centre-ca.pem'));
  writeFileSync(join(first.directory, 'centre.secret'), secret!, { mode: 0o600 });
  await follow(first, 'replication.md', 'Set up', {
    'https://10.9.0.1:8443': centre.endpoint,
    'PDSK…': keyId!,
  });
  await until(async () => (await read(centre)) === BODY, WAIT_MS);
  await follow(first, 'replication.md', 'Watch the backlog');
  expect(await follow(first, 'replication.md', 'Pause replication')).toMatch(/paused/i);
  await first.json('replication', 'pause');
});

test('Change a setting', async () => {
  await centre.stop();
  expect(await follow(first, 'settings.md', '')).toContain('Restarted node 1');
  expect(await follow(first, 'settings.md', 'Show a setting, or go back')).toContain('14 after a restart');
  await follow(first, 'settings.md', 'Change a setting of one machine');
  await follow(first, 'settings.md', 'Find differences between nodes');
});

test('Back up the metadata', async () => {
  const count = async () => (await first.log()).split('metadata backup finished').length;
  const before = await count();
  await follow(first, 'recovery.md', 'Metadata backups');
  await until(async () => (await count()) > before, WAIT_MS);
});

test('Start without the stored settings', async () => {
  const file = join(first.configDir, 'environment');
  const environment = readFileSync(file);
  await follow(first, 'settings.md', 'If a setting keeps a node from starting');
  expect(await run(first, 'predastore config get s3.domains')).toContain('s3.domains = []');
  writeFileSync(file, environment);
});

test('Start alone', async () => {
  await first.stop();
  expect(await follow(first, 'recovery.md', 'A node waits at its start')).toContain('at its next start');
  // test/cluster/recovery/step-to-three.test.ts checks what these commands do during the move.
  await follow(first, 'cluster.md', 'From one member to three');
  await follow(first, 'monitoring.md', 'Wait until the cluster has caught up');
  await followUntilAccepted(first, 'maintenance.md', 'Reboot a node');
  expect(await read(first)).toBe(BODY);
});

testWithAws('no block is left out', () => {
  expect(blocks.remaining).toEqual([]);
});
