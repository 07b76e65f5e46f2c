// The commands of docs/guide/maintenance.md on three machines with the erasure code 2+1.

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  GetObjectCommand,
  PutBucketTaggingCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { recordOf } from '../../../src/storage/data-directory/process-record.ts';
import { PREDASTORE } from '../../support/cluster.ts';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Machines } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

const Bucket = 'kept';
const TAGS = [{ Key: 'tag', Value: 'any' }];
const bodies = Array.from({ length: 4 }, () => randomBytes(150_000));
const started = [];
let machines;
let first;
let second;
let third;

beforeAll(async () => {
  machines = await Machines.create();
  [first, second, third] = [machines.add(), machines.add(), machines.add()];
  await first.init();
  await second.join(first);
  await third.join(first, '--domain', 'rack c');
  await until(async () => (await first.log()).includes('"msg":"the metadata members change"'), 120_000);
  await until(async () => (await first.predastore('rs', 'set', '2+1')).code === 0, 120_000);
  await first.s3(5).send(new CreateBucketCommand({ Bucket }));
  for (const [at, Body] of bodies.entries())
    await first.s3(5).send(new PutObjectCommand({ Bucket, Key: String(at), Body }));
}, 400_000);

afterAll(async () => {
  for (const child of started) child.kill();
  await machines?.close();
}, 60_000);

async function expectObjects(machine) {
  for (const [at, body] of bodies.entries()) {
    const { Body } = await machine.s3(5).send(new GetObjectCommand({ Bucket, Key: String(at) }));
    expect(body.equals(await Body.transformToByteArray())).toBe(true);
  }
}

/** Runs a `node replace` command on the first machine, and the line that it prints on `successor`. */
async function replace(successor, command) {
  const line = [PREDASTORE, ...command.trim().split(' ').slice(1), '--config-dir', first.configDir];
  const child = spawn(process.execPath, line, { env: {} });
  started.push(child);
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr']) child[name].on('data', (bytes) => (printed[name] += bytes));
  const closed = once(child, 'close');
  await until(async () => printed.stdout.includes('\n') || child.exitCode !== null, 60_000);
  expect(printed.stdout || printed.stderr).toMatch(/^echo pdjoin/);
  const joined = await successor.run([
    'sh',
    '-c',
    `${printed.stdout.trim()} "$@"`,
    'sh',
    ...successor.setupFlags,
  ]);
  expect(joined).toMatchObject({ code: 0 });
  const [code] = await closed;
  expect({ code, ...printed }).toMatchObject({ code: 0 });
  return printed;
}

test('a rolling restart has one node down at a time', async () => {
  const [everyNode, oneNode] = documentedCommands('maintenance.md', 'Restart every node', 1)[0].split('\n');
  const { code, stdout, stderr } = await first.run(['sh', '-c', everyNode]);
  expect({ code, stdout, stderr }).toMatchObject({
    code: 0,
    stdout: 'Restarted nodes 1, 2, 3. Healthy: the cluster tolerates 1 node failure.\n',
  });
  const events = [];
  for (const machine of [first, second, third]) {
    const lines = (await machine.log())
      .split('\n')
      .filter((line) => /"msg":"(restarting on request|ready)"/.test(line));
    events.push(...lines.slice(-2).map((line) => JSON.parse(line)));
  }
  expect(events.sort((a, b) => a.time - b.time).map(({ msg }) => msg)).toEqual(
    Array(3).fill(['restarting on request', 'ready']).flat(),
  );
  expect((await first.run(['sh', '-c', oneNode])).stdout).toMatch(/^Restarted node 2\./);
  await expectObjects(second);
}, 400_000);

test('a dead machine blocks a restart, is replaced with --force, and is reset on the word of the cluster', async () => {
  expect((await first.predastore('node', 'retire', '3', '--force')).stderr).toContain('so it is not lost');
  await third.kill();
  expect(await first.predastore('restart')).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/no answer came from node 3.*No restart was completed/),
  });
  expect((await first.predastore('node', 'replace', '3')).stderr).toContain('add --force');
  // Node 3 may have led the metadata, and --force is refused until the others have elected a leader.
  const commit = () => first.s3(5).send(new PutBucketTaggingCommand({ Bucket, Tagging: { TagSet: TAGS } }));
  await until(() => commit().then(Boolean, () => false), 120_000);
  await until(async () => (await first.predastore('status')).stdout.includes('Degraded'), 120_000);
  await followRemedy(
    first,
    'status',
    'If it is permanently lost, replace its machine',
    async ({ command }) => {
      const [documented] = documentedCommands('recovery.md', 'A lost machine', 1);
      expect(command('predastore node replace')).toBe(documented.trim());
      const { stdout } = await replace(machines.add(), documented);
      expect(stdout).toContain('Node 3 is removed, and node 4 has replaced it.');
    },
  );
  expect((await first.json('node')).nodes).toMatchObject([
    { node: 1 },
    { node: 2 },
    { node: 4, domain: 'rack c', shards: bodies.length },
  ]);
  expect(await third.json('reset', '--yes')).toMatchObject({ node: 3, reset: true, notes: [] });
  expect([readdirSync(third.configDir), readdirSync(third.dataDir)]).toEqual([[], []]);
  expect(await third.json('reset', '--yes')).toMatchObject({ reset: false });
}, 400_000);

test('a machine that was reset replaces a living one, whose reset deletes only its own files', async () => {
  const disk = join(second.directory, 'disk');
  mkdirSync(disk);
  await second.json('disk', 'add', disk);
  writeFileSync(join(disk, 'notes.txt'), '');
  await replace(third, ...documentedCommands('maintenance.md', 'Replace a machine', 1));
  expect((await first.json('metadata')).members.map(({ node }) => node)).toEqual([1, 4, 5]);
  expect(await first.json('node', 'retire', '2')).toEqual({ node: 2, removed: true });
  const { nodeDir } = second;
  const pid = await second.pid();
  expect(await second.predastore('reset')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('--yes'),
  });
  expect(existsSync(nodeDir)).toBe(true);
  await second.json('reset', '--yes');
  expect([existsSync(nodeDir), readdirSync(disk)]).toEqual([false, ['notes.txt']]);
  expect(await recordOf(pid)).toBeUndefined();
  await expectObjects(third);
}, 400_000);
