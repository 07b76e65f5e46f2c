// Every command that overwrites a setting names what it has replaced or dropped, and the command that it
// prints restores the earlier state. The rows are in test/support/setting-changes.ts.

import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { NodeCalls } from '../../../src/tools/cli/commands/node-calls.ts';
import { runCommand } from '../../../src/tools/cli/run-command.ts';
import { processOutput } from '../../../src/tools/cli/store/output.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { ADDITIONS, SETTERS, type Setter } from '../../support/setting-changes.ts';

const SECRET = 'planted0secret0planted0secret0planted0secret';
const RESTORE = /^To restore the earlier settings: (.+)$/m;
const directory = process.cwd();
let machines: Machines;
let machine: Machine;
let values: Record<string, string>;

/** Runs exactly these words in this process. */
async function runWords(words: readonly string[]) {
  const spies = [process.stdout, process.stderr].map((stream) =>
    jest.spyOn(stream, 'write').mockImplementation((...args: unknown[]) => {
      args.find((one) => typeof one === 'function')?.();
      return true;
    }),
  );
  try {
    expect(await runCommand(words, { environment: {}, output: processOutput })).toBe(0);
    const [stdout, stderr] = spies.map(({ mock }) => mock.calls.map(([text]) => String(text)).join(''));
    return { stdout, stderr };
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
}

function run(line: string) {
  const words = line.replaceAll(/\$([A-Z]+)/g, (_all, name) => values[name]).split(' ');
  return runWords([...words, '--config-dir', machine.configDir]);
}

/** The value of each setting of the row. A policy is compared without its white space. */
async function stateOf({ show, options }: Setter): Promise<Record<string, unknown>> {
  const document = JSON.parse((await run(`${show} --json`)).stdout);
  const entries = Object.entries(options).map(([name, [, , member]]) => {
    const value = member.split('.').reduce((part, key) => part?.[key], document);
    return [name, member.endsWith('policy') && value ? JSON.parse(value) : value];
  });
  return Object.fromEntries(entries);
}

/** A shell splits the printed command, which has to select the cluster by itself. */
async function restore(messages: string): Promise<void> {
  expect(messages).toMatch(RESTORE);
  const script = `predastore() { printf '%s\\0' "$@"; }; ${RESTORE.exec(messages)[1]}`;
  await runWords(execFileSync('bash', ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1));
}

function writeFiles(): void {
  for (const name of ['secret', 'EARLIER_SECRET_FILE', 'EARLIER_TOKEN_FILE', 'EARLIER_CLIENT_SECRET_FILE'])
    writeFileSync(name, SECRET, { mode: 0o600 });
  for (const name of ['EARLIER_WEBHOOK_CA', 'EARLIER_SITE_CA', 'EARLIER_PROVIDER_CA'])
    copyFileSync(join(machine.configDir, 'ca.pem'), name);
  const key = generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' });
  writeFileSync('keys.json', JSON.stringify({ keys: [key] }));
  const statements = {
    'policy.json': { Effect: 'Allow', Action: 's3:GetObject', Resource: "arn:aws:s3:::photos/it's  */$" },
    'deny.json': { Effect: 'Deny', Action: 's3:*', Resource: '*' },
    'trust.json': { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: '111122223333' } },
  };
  for (const [name, statement] of Object.entries(statements))
    writeFileSync(name, JSON.stringify({ Version: '2012-10-17', Statement: [statement] }, undefined, 2));
}

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
  process.chdir(machine.directory);
  writeFiles();
  // No command of this file connects to these URLs.
  const url = `https://${machine.address}:901`;
  const disk = join(machine.directory, 'second-disk');
  values = { KEY: 'IMPORTEDKEY000000001', URL: url, ISSUER: `${url}/issuer`, DISK: disk };
  // The classes need a hard disk while the kind of the other one changes.
  for (const path of [disk, `${disk}-b`]) mkdirSync(path);
  const setup = [
    'bucket add photos',
    'bucket add logs',
    'account add acme',
    ...ADDITIONS,
    'user add app --bucket photos',
  ];
  for (const line of setup) await run(line);
  await run('account add first --id 111122223333');
  await run('bucket add theirs --account acme');
  await run('disk set 1 --kind ssd');
  await run('disk add $DISK --kind hdd');
  await run('disk add $DISK-b --kind hdd');
  await run('class set ONEZONE_IA --kind hdd --code 1+0');
}, 180_000);

afterEach(() => void jest.restoreAllMocks());

afterAll(async () => {
  process.chdir(directory);
  await machines.close();
});

describe.each(SETTERS)('$line', (row) => {
  const { line, options, required = [], more = {} } = row;
  const names = Object.keys(options);
  const all = [line, ...names.map((name) => options[name][0])].join(' ');
  const alone = names.map((name): [string, readonly string[]] => {
    const needed = required.filter((other) => other !== name).map((other) => options[other][0]);
    return [[line, ...needed, options[name][1]].join(' '), []];
  });

  test.each([...alone, ...Object.entries(more)])(
    '%j names what it loses, and is undone',
    async (change, words) => {
      await run(all);
      const before = await stateOf(row);
      expect(Object.values(before)).not.toContain(undefined);
      const { stdout, stderr } = await run(`${change} --json`);
      expect(JSON.parse(stdout)).toBeInstanceOf(Object);
      const after = await stateOf(row);
      const lost = names.filter((name) => JSON.stringify(before[name]) !== JSON.stringify(after[name]));
      const listed = stderr.match(/^(Dropped from|Replaced in) .*/gm)?.join('\n') ?? '';
      expect(lost.filter((name) => !listed.includes(name))).toEqual([]);
      for (const word of words) expect(stderr).toContain(word);
      expect(stdout + stderr).not.toContain(SECRET);
      await restore(stderr);
      expect(await stateOf(row)).toEqual(before);
    },
  );
});

test.each([...ADDITIONS, 'account add another --id 111122223333'])(
  '%s does not replace what has the name',
  async (line) => {
    await expect(run(line)).rejects.toThrow(/already|exists|has the name/);
  },
);

test('a first or a repeated setting replaces nothing, and says nothing', async () => {
  for (const line of ['bucket quota logs --size 1G', 'bucket rate-limit logs --requests 5'])
    for (const _time of [1, 2]) expect((await run(line)).stderr).toBe('');
});

test('a setting that was not stored before is unset again', async () => {
  const shown = async () => (await run('config get s3.public_endpoint')).stdout;
  const before = await shown();
  const { stderr } = await run('config set s3.public_endpoint $URL');
  expect(stderr).toContain('s3.public_endpoint = no value (default)');
  await restore(stderr);
  expect(await shown()).toBe(before);
});

test('dropping signing secrets is said', async () => {
  expect((await run('webhook set hook --rotate-secret')).stderr).toBe('');
  expect((await run('webhook set hook --drop-old-secrets')).stderr).toContain(
    'Only the newest signing secret',
  );
});

test('a change is made even if the earlier setting cannot be read', async () => {
  const busy = new PredastoreError('peer-unreachable', 'The node is busy.');
  jest.spyOn(NodeCalls.prototype, 'askAny').mockRejectedValueOnce(busy);
  expect((await run('bucket quota logs --size 2G')).stderr).toMatch(/could not be read.*The node is busy/);
  expect((await run('bucket quota logs')).stdout).toContain('may hold at most 2.0 GiB');
});

test.each([
  'bucket quota photos --size 1G --clear',
  'bucket quota photos --show --clear',
  'bucket rate-limit photos --show --requests 5',
  'bucket fast-reads photos --show --convert',
  'bucket fast-reads --cluster --leases --clear',
  'bucket class photos STANDARD_IA --clear',
])('%s is refused', async (line) => {
  await expect(run(line)).rejects.toThrow('leave it out, or leave out');
});
