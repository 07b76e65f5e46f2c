// `dev down` and `dev clean` follow the directory, not a configuration file. Sleeping processes stand in for
// the nodes.
// Every command here gets PREDA_DIR, so that it cannot reach the clusters of the current user.

import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { ownDirectoriesIn } from '../../../../src/tools/cli/local/cluster-directory.ts';
import { recordOf, writeRecord } from '../../../../src/storage/data-directory/process-record.ts';
import { PREDASTORE } from '../../../support/cluster.ts';

let root = '';
let directory = '';
let children: ChildProcess[] = [];

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'predastore-clean-'));
  directory = join(root, 'cluster');
});

afterEach(async () => {
  for (const child of children) child.kill('SIGKILL');
  children = [];
  await rm(root, { recursive: true });
});

async function startNodes(count: number) {
  for (const name of ['logs', 'run']) await mkdir(join(directory, name), { recursive: true });
  await writeFile(join(directory, 'encryption.key'), 'key');
  for (let id = 1; id <= count; id += 1) {
    const child = spawn('sleep', ['600'], { stdio: 'ignore' });
    children.push(child);
    for (const record of [`run/node-${id}.json`, `node-${id}/s3d.process.json`])
      await writeRecord(join(directory, record), child.pid!);
  }
}

async function runningCount() {
  return (await Promise.all(children.map(({ pid }) => recordOf(pid!)))).filter(Boolean).length;
}

function predastore(...args: string[]) {
  const env = { ...process.env, PREDA_DIR: directory };
  const { status, stdout, stderr } = spawnSync(process.execPath, [PREDASTORE, ...args], {
    env,
    encoding: 'utf8',
  });
  return { status, said: stdout + stderr };
}

test('without a name, down stops all five nodes, and clean then removes them', async () => {
  await startNodes(5);
  expect(predastore('dev', 'down')).toEqual({ status: 0, said: 'stopped 5 nodes\n' });
  expect(await runningCount()).toBe(0);
  expect(JSON.parse(predastore('dev', 'clean', '--json').said)).toEqual({
    removed: directory,
    directories: [directory],
  });
  expect(existsSync(directory)).toBe(false);
  expect(predastore('dev', 'clean')).toEqual({
    status: 0,
    said: expect.stringMatching(/^nothing to remove/),
  });
});

test.each([[[]], [['3node']]])(
  'clean %j leaves no node running, and keeps foreign files',
  async (name) => {
    await startNodes(5);
    await writeFile(join(directory, 'node-1.txt'), 'notes');
    expect(predastore('dev', 'clean', ...name).status).toBe(0);
    expect(await runningCount()).toBe(0);
    expect(await readdir(directory)).toEqual(['node-1.txt']);
  },
  60_000,
);

test.each([[[]], [['3node']]])(
  'clean %j changes nothing under a node without a record',
  async (name) => {
    await startNodes(4);
    await rm(join(directory, 'run/node-4.json'));
    const before = await readdir(directory, { recursive: true });
    const { status, said } = predastore('dev', 'clean', ...name);
    expect(status).not.toBe(0);
    expect(said).toContain(`kill ${children[3]?.pid}`);
    expect(await runningCount()).toBe(4);
    expect(await readdir(directory, { recursive: true })).toEqual(before);
  },
  60_000,
);

test.each([
  [[], ['encryption.key', 'node-1']],
  [['3node'], ['certs', 'encryption.key', 'node-1']],
  [[], ['cache', 'logs', 'run']],
  [['3node'], ['cache', 'logs', 'run']],
])(
  'clean %j leaves a directory alone that has only %j',
  async (name, entries) => {
    for (const entry of entries) await mkdir(join(directory, entry), { recursive: true });
    const said = `nothing to remove: ${directory} is not a development cluster of yours\n`;
    expect(predastore('dev', 'clean', ...name)).toEqual({ status: 0, said });
    expect((await readdir(directory)).sort()).toEqual(entries);
  },
  60_000,
);

test('the name of another cluster leaves the one in PREDA_DIR alone', async () => {
  expect(predastore('dev', 'certs', '5node').status).toBe(0);
  await startNodes(5);
  const refusal = { status: 2, said: expect.stringContaining('holds the cluster 5node, not 3node') };
  for (const words of ['dev clean', 'dev down', 'dev certs', 'env', 'recover'])
    expect(predastore(...words.split(' '), '3node')).toEqual(refusal);
  expect(predastore('env', '--endpoints').said.split(',')).toHaveLength(5);
  expect(predastore('dev', 'clean', '--dry-run')).toEqual({ status: 0, said: `would remove ${directory}\n` });
  expect(await runningCount()).toBe(5);
  expect(predastore('dev', 'clean', '5node').status).toBe(0);
  expect(existsSync(directory)).toBe(false);
}, 120_000);

test('an empty PREDA_DIR does not select all clusters for removal', () => {
  directory = '';
  const said = expect.stringContaining('PREDA_DIR is empty');
  expect(predastore('dev', 'clean', '--dry-run')).toEqual({ status: 2, said });
}, 60_000);

test('down stops nodes whose key has been deleted', async () => {
  await startNodes(2);
  await rm(join(directory, 'encryption.key'));
  expect(predastore('dev', 'down')).toEqual({ status: 0, said: 'stopped 2 nodes\n' });
});

test('the search for clusters follows no link', async () => {
  for (const name of ['cluster', 'second']) await mkdir(join(root, name));
  await writeFile(join(root, 'file'), '');
  await symlink(directory, join(root, 'link'));
  expect(await ownDirectoriesIn(root)).toEqual([directory, join(root, 'second')]);
  expect(await ownDirectoriesIn(join(root, 'missing'))).toEqual([]);
});
