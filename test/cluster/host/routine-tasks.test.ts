// The commands of docs/guide/maintenance.md on a single machine.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';

const object = { Bucket: 'kept', Key: 'a' };
let machines;
let machine;
let configFile;

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
  configFile = join(machine.configDir, 'cluster.toml');
  await machine.s3().send(new CreateBucketCommand({ Bucket: object.Bucket }));
  await machine.s3().send(new PutObjectCommand({ ...object, Body: 'content' }));
}, 180_000);
afterAll(() => machines?.close(), 60_000);

const read = async () => (await machine.s3().send(new GetObjectCommand(object))).Body.transformToString();
const restarts = async () => (await machine.log()).split('restarting on request').length - 1;

async function withFile(file, edit, use) {
  const before = readFileSync(file);
  writeFileSync(file, edit(before.toString()));
  try {
    await use();
  } finally {
    writeFileSync(file, before);
  }
}

/** Every file of a new support bundle, as one text, and their names. */
async function bundle(name) {
  const file = join(machine.directory, name);
  const { missing } = await machine.json('support-bundle', '--output', file);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const tar = (flags) => execFileSync('tar', [flags, file], { encoding: 'utf8', maxBuffer: 2 ** 26 });
  return {
    missing,
    text: tar('-xzOf'),
    names: tar('-tzf')
      .replace(/^[^/]+\//gm, '')
      .trim()
      .split('\n'),
  };
}

test.each([
  ['cluster.toml', (text) => `misspelled = 1\n${text}`, /misspelled/],
  ['encryption.key', () => 'k'.repeat(32), /key/],
  ['environment', (text) => `${text}PREDASTORE_LOG_LEVEL=debug\n`, /systemctl restart predastore/],
])(
  'a restart that could not use %s as it is now is refused before the node stops',
  async (name, edit, cause) => {
    // The command itself needs intact files.
    const intact = join(machine.directory, `intact-${name}`);
    execFileSync('cp', ['-r', machine.configDir, intact]);
    await withFile(join(machine.configDir, name), edit, async () => {
      const { code, stderr } = await machine.predastore('restart', '--config-dir', intact);
      expect({ code, stderr }).toEqual({
        code: 1,
        stderr: expect.stringContaining('node 1 refuses to restart'),
      });
      expect(stderr).toMatch(cause);
    });
    expect(await restarts()).toBe(0);
  },
  60_000,
);

test('a node without a supervisor restarts with its edited file, and the command says what pauses', async () => {
  const pid = await machine.pid();
  writeFileSync(
    configFile,
    `${readFileSync(configFile, 'utf8')}\n[[bucket]]\nname = "declared"\naccount_id = "000000000000"\n`,
  );
  const { code, stdout, stderr } = await machine.predastore('restart');
  expect({ code, stdout }).toEqual({ code: 0, stdout: expect.stringMatching(/^Restarted node 1\. Healthy/) });
  expect(stderr).toContain('Restarting node 1. Meanwhile all requests wait');
  expect([await machine.pid(), await restarts(), await read()]).toEqual([pid, 1, 'content']);
  expect((await machine.predastore('stat', 'declared')).code).toBe(0);
}, 180_000);

test('a node whose new port is in use comes back with its previous settings', async () => {
  const other = createServer().listen(18_443, machine.address);
  await once(other, 'listening');
  const intact = join(machine.directory, 'intact-port');
  execFileSync('cp', ['-r', machine.configDir, intact]);
  await withFile(
    configFile,
    (text) => text.replace(/\b8443\b/, '18443'),
    async () => {
      const { code, stderr } = await machine.predastore('restart', '--config-dir', intact);
      expect({ code, stderr }).toEqual({
        code: 1,
        stderr: expect.stringMatching(/previous settings: .*18443/),
      });
    },
  ).finally(() => other.close());
  expect(await (await machine.s3(10).send(new GetObjectCommand(object))).Body.transformToString()).toBe(
    'content',
  );
}, 180_000);

test('down fails beside an installed node, and says how to stop it', async () => {
  const { code, stdout } = await machine.predastore('dev', 'down', configFile);
  expect({ code, stdout }).toEqual({ code: 1, stdout: expect.stringContaining('systemctl stop predastore') });
}, 60_000);

test('the last machine is neither retired nor reset', async () => {
  expect(await machine.predastore('node', 'retire', '1')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('Add machines first'),
  });
  expect((await machine.predastore('node', 'replace', '9')).code).toBe(3);
  expect(await machine.predastore('reset', '--yes')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('still belongs to its cluster'),
  });
  expect(await read()).toBe('content');
}, 60_000);

test('PREDASTORE_JSON=2 prints lists and failures as objects', async () => {
  const uniform = async (...args) =>
    JSON.parse((await machine.run(['env', 'PREDASTORE_JSON=2', 'predastore', ...args, '--json'])).stdout);
  expect(await machine.json('key', 'list')).toEqual([]);
  expect(await uniform('key', 'list')).toEqual({ items: [] });
  expect(await uniform('restart', '--node', '7')).toEqual({
    error: { message: expect.stringContaining('there is no node 7'), exit_code: 3 },
  });
}, 60_000);

test('a support bundle has every report, and no secret, key or token', async () => {
  const created = await machine.json('key', 'add', '--admin');
  const token = await machine.token();
  const { secretAccessKey } = machine.access;
  const key = readFileSync(join(machine.configDir, 'encryption.key'));
  const nodeKey = readFileSync(join(machine.nodeDir, 'node.key'), 'utf8');
  // Another program, or an earlier release, may have written secrets into the log file.
  writeFileSync(join(machine.dataDir, 's3d.log'), `${token} ${secretAccessKey} ${nodeKey}\n`, { flag: 'a' });
  const { names, text, missing } = await bundle('running.tar.gz');
  expect(missing).toEqual([]);
  expect(names.sort()).toEqual([
    ...['doctor.txt', 'local/s3d.log', 'local/settings.json', 'metadata.json'],
    ...['node-1/log.jsonl', 'node-1/metrics.txt', 'node-1/settings.json'],
    ...['status.json', 'status.txt', 'summary.json', 'tasks.json', 'versions.json'],
  ]);
  for (const part of ['a join token was created', 'predastore_task_runs_total', '"region": "us-east-1"'])
    expect(text).toContain(part);
  const secrets = [secretAccessKey, created.access_key_id, created.secret_access_key, token];
  secrets.push(key.toString('hex'), key.toString('base64'), nodeKey.split('\n')[1]);
  expect(secrets.filter((secret) => secret.length < 16 || text.includes(secret))).toEqual([]);
}, 120_000);

test('a stopped node is not reset without proof, and gives a support bundle even with a broken file', async () => {
  await machine.stop();
  expect(await machine.predastore('reset', '--yes')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('nothing shows that node 1 was removed'),
  });
  expect(existsSync(join(machine.nodeDir, 'segments'))).toBe(true);
  const { secretAccessKey } = machine.access;
  await withFile(
    configFile,
    (text) => `${text}\n[[auth]]\nsecret_access_key = "quote-is-missing\n`,
    async () => {
      const { names, text, missing } = await bundle('stopped.tar.gz');
      expect(names).toEqual(expect.arrayContaining(['local/s3d.log', 'doctor.txt', 'summary.json']));
      expect(missing.join('\n')).toContain('cluster.toml');
      expect([secretAccessKey, 'quote-is-missing'].filter((secret) => text.includes(secret))).toEqual([]);
    },
  );
}, 120_000);
