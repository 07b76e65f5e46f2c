// `predastore recover` on real processes. The tests follow one cluster from one machine to two.

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { cp, mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { writeLabel } from '../../../src/storage/disks/disk-records.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(400_000);

const Bucket = 'kept';
const [DRY_RUN, APPLY] = documentedCommands('recovery.md', 'Recover a node or a cluster', 4);
const objects = new Map();
let machines: Machines;
let first: Machine, second: Machine;
let disk: string;

async function put(machine: Machine, Key: string) {
  const Body = randomBytes(100_000);
  await machine.s3(8).send(new PutObjectCommand({ Bucket, Key, Body }));
  objects.set(Key, Body);
}

async function expectAllObjects(machine: Machine) {
  const s3 = machine.s3(8);
  for (const [Key, body] of objects) {
    const { Body } = await s3.send(new GetObjectCommand({ Bucket, Key }));
    expect([Key, body.equals(await Body!.transformToByteArray())]).toEqual([Key, true]);
  }
}

/** Runs a command of the manual, and resolves with its output. */
async function recover(machine: Machine, options = '', command = APPLY) {
  const outcome = await machine.run(['sh', '-c', `${command!.trim()} ${options}`]);
  expect(outcome).toMatchObject({ code: 0, stderr: '' });
  return outcome.stdout;
}

const remove = (machine: Machine, ...names: string[]) =>
  Promise.all(names.map((name) => rm(join(machine.nodeDir, name), { recursive: true, force: true })));
const onBoth = (work) => Promise.all([first, second].map(work));
const caughtUp = () =>
  until(async () => (await first.predastore('status', '--caught-up')).code === 0, 180_000);

async function makeBackup(machine: Machine) {
  const count = async () => (await machine.log()).split('metadata backup finished').length;
  const before = await count();
  await machine.json('tasks', 'start', 'backups');
  await until(async () => (await count()) > before, 60_000);
  const copies = join(machine.directory, `copies-${before}`);
  await cp(join(machine.nodeDir, 'metadata-copies'), copies, { recursive: true });
  return copies;
}

beforeAll(async () => {
  machines = await Machines.create();
  [first, second] = [machines.add(), machines.add()];
  await first.init();
  disk = join(first.directory, 'disk2');
  await mkdir(disk);
  await first.json('disk', 'add', disk);
  await first.json('rs', 'set', '1+1', '--wait');
  await first.s3(8).send(new CreateBucketCommand({ Bucket }));
  await put(first, 'a');
});

afterAll(() => machines.close());

test('a wrong disk, key or backup gets one message and changes nothing', async () => {
  expect(await first.predastore('recover', '--apply')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('in use'),
  });
  const copies = await makeBackup(first);
  await first.stop();
  await rename(first.nodeDir, `${first.nodeDir}.kept`);
  const [foreign, otherKey, otherFile] = ['foreign', 'other.key', 'other.toml'].map((name) =>
    join(first.directory, name),
  );
  await cp(disk, foreign, { recursive: true });
  await writeLabel(foreign, { cluster: 'f'.repeat(32), node: 1, disk: 2 });
  await writeFile(otherKey, randomBytes(32), { mode: 0o600 });
  const file = await readFile(join(first.configDir, 'cluster.toml'), 'utf8');
  const otherCluster = file.replace(/cluster_id = ".*"/, `cluster_id = "${'f'.repeat(32)}"`);
  await writeFile(otherFile, otherCluster.replace(/_file = "/, `_file = "${first.configDir}/`), {
    mode: 0o600,
  });
  const key = join(first.configDir, 'encryption.key');
  for (const [args, message] of [
    [[], 'no disk, view or stream'],
    [['--disk', first.configDir], 'holds no shard store'],
    [['--disk', foreign], 'a disk of another cluster'],
    [['--disk', disk, '--encryption-key-file', otherKey], 'is not the key of its cluster'],
    [['--disk', disk, '--encryption-key-file', `${otherKey}.lost`], 'Restore the key file'],
    [['--disk', disk, '--backup', otherKey], 'no usable metadata backup'],
    [
      [otherFile, '--base-path', first.dataDir, '--encryption-key-file', key, '--backup', copies],
      'is a backup of cluster',
    ],
  ]) {
    const { code, stderr } = await first.predastore('recover', ...args, '--apply');
    expect([code, stderr.trim().split('\n')]).toEqual([2, [expect.stringContaining(message)]]);
    expect(existsSync(first.nodeDir)).toBe(false);
  }
  await rename(`${first.nodeDir}.kept`, first.nodeDir);
});

test('one machine returns from its second disk, and an interrupted recovery has to be repeated', async () => {
  await first.start();
  await put(first, 'b');
  await first.stop();
  await rm(first.nodeDir, { recursive: true });
  expect(await recover(first, `--disk ${disk}`, DRY_RUN)).toContain('from the mirror');
  expect(existsSync(first.nodeDir)).toBe(false);
  await recover(first, `--disk ${disk}`);
  const request = join(first.nodeDir, 'recovery', 'request.json');
  await writeFile(
    request,
    (await readFile(request, 'utf8')).replace('"isPrepared":true', '"isPrepared":false'),
  );
  const start = () =>
    first.start().then(
      () => '',
      ({ message }) => message,
    );
  await followRemedy(first, start, 'was interrupted in', ({ run }) =>
    run('predastore recover', { append: `--disk ${disk}` }),
  );
  await first.stop();
  await recover(first);
  await writeFile(request, '{');
  await followRemedy(first, start, 'request.json cannot be used', ({ run }) => run('predastore recover'));
  await expectAllObjects(first);
  expect(existsSync(request)).toBe(false);
  await caughtUp();
});

test('a disk of the earlier release, with a damaged index, is enough together with a backup', async () => {
  const copies = await makeBackup(first);
  await put(first, 'after the backup');
  await first.stop();
  await rm(first.nodeDir, { recursive: true });
  for (const name of ['description.json', 'metadata-mirror']) await rm(join(disk, name));
  await writeFile(join(disk, 'index', 'data.mdb'), randomBytes(65_536));
  expect(await recover(first, `--disk ${disk} --backup ${copies}`)).toContain('rebuild the index of disk 2');
  await first.start();
  await expectAllObjects(first);
  await caughtUp();
});

test('a node with an empty data directory gets the layout from a peer, and needs no `node accept`', async () => {
  await second.join(first);
  await caughtUp();
  await second.kill();
  await rm(second.nodeDir, { recursive: true });
  expect(await recover(second, `--peer ${first.address}`)).toContain('from the other nodes');
  await second.start();
  await expectAllObjects(second);
  await caughtUp();
});

test('the only member, restored from a backup, takes the view of the other node and waits for it', async () => {
  await first.stop();
  const backup = join(first.directory, 'backup');
  await cp(first.nodeDir, backup, { recursive: true });
  await first.start();
  await put(second, 'after the backup of node 1');
  await onBoth((machine) => machine.stop());
  await rm(first.nodeDir, { recursive: true });
  await cp(backup, first.nodeDir, { recursive: true });
  expect(await recover(first)).toContain('node 2 did not answer');
  await recover(second);
  const started = first.start();
  await until(
    async () => (await first.log()).includes('the recovery waits: node 2 does not answer'),
    120_000,
  );
  await Promise.all([started, second.start()]);
  await expectAllObjects(first);
  expect(await readdir(first.nodeDir)).toContainEqual(expect.stringMatching(/^nats\.aside-/));
  await caughtUp();
});

test('the only member returns with nothing but its configuration', async () => {
  await onBoth((machine) => machine.stop());
  await rm(first.dataDir, { recursive: true });
  await rm(disk, { recursive: true });
  await Promise.all([recover(first, `--peer ${second.address}`), recover(second)]);
  await onBoth((machine) => machine.start());
  await expectAllObjects(first);
  await caughtUp();
});

test('two machines go back to a backup that only the second has, and keep later writes', async () => {
  const copies = await makeBackup(second);
  await first.s3(8).send(new DeleteObjectCommand({ Bucket, Key: 'a' }));
  await put(first, 'last');
  await onBoth((machine) => machine.stop());
  await remove(first, 'metadata-copies');
  await Promise.all([recover(first, '--rebuild'), recover(second, `--rebuild --backup ${copies}`)]);
  await onBoth((machine) => machine.start());
  await expectAllObjects(second);
  const report = JSON.parse(await readFile(join(first.nodeDir, 'rebuild-report.json'), 'utf8'));
  expect(report).toMatchObject({ nodes: [1, 2], objects: 1, copied: { node: 2 } });
});

test('two machines without a view keep the changes of their truncated stream', async () => {
  await first.s3(8).send(new DeleteObjectCommand({ Bucket, Key: 'last' }));
  objects.delete('last');
  await onBoth((machine) => machine.stop());
  await onBoth((machine) => remove(machine, 'view'));
  await onBoth((machine) => recover(machine));
  await onBoth((machine) => machine.start());
  await expectAllObjects(second);
  await expect(second.s3(8).send(new GetObjectCommand({ Bucket, Key: 'last' }))).rejects.toMatchObject({
    name: 'NoSuchKey',
  });
});
