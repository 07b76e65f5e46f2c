// What the command line prints on a real pseudo-terminal, which util-linux's `script` provides.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { shellWord } from '../../../src/tools/cli/commands/shell-lines.ts';
import { Machines } from '../../support/machines.ts';

const KEY = 'é\u001b[2J\nforged\r\u007f\u009b\u202e\u2066\u2028';
const SHOWN = String.raw`é\u001b[2J\nforged\r\u007f\u009b\u202e\u2066\u2028`;
const BODY = '\u001b[31mred\u009b';
let machines;
let machine;

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
  await machine.s3().send(new CreateBucketCommand({ Bucket: 'names' }));
  await machine.s3().send(new PutObjectCommand({ Bucket: 'names', Key: KEY, Body: BODY }));
}, 180_000);
afterAll(() => machines?.close(), 60_000);

/** What the terminal receives from a command line of the shell. */
async function onTerminal(line) {
  const { stdout } = await machine.run(['script', '--quiet', '--command', line, '/dev/null']);
  return stdout.replaceAll('\r\n', '\n');
}

test('a terminal gets the escapes of a key, and a pipe gets the key', async () => {
  expect(await onTerminal('predastore ls names')).toBe(`${SHOWN}\n`);
  expect((await machine.predastore('ls', 'names')).stdout).toBe(`${KEY}\n`);
  const lines = (await onTerminal(`predastore stat ${shellWord(`names/${KEY}`)}`)).split('\n');
  expect(lines.slice(0, 2)).toEqual([`names/${SHOWN}`, expect.stringMatching(/^ {2}Bucket +names$/)]);
}, 60_000);

test('JSON keeps its value on a terminal, and a body keeps its bytes', async () => {
  const text = await onTerminal('predastore ls names --json');
  expect([JSON.parse(text).Key, text]).toEqual([KEY, expect.stringContaining(SHOWN)]);
  expect((await machine.predastore('ls', 'names', '--json')).stdout).toContain(JSON.stringify(KEY));
  expect(await onTerminal(`predastore get ${shellWord(`names/${KEY}`)} -`)).toBe(BODY);
}, 60_000);

test('an error is escaped if standard error alone is a terminal', async () => {
  expect(await onTerminal(`predastore ls ${shellWord(KEY)} > /dev/null`)).toContain(`"${SHOWN}"`);
}, 60_000);

test("an operator's command escapes a description", async () => {
  await machine.json('kms', 'add', '--description', 'a\u009b2J\u202eb');
  expect(await onTerminal('predastore kms list')).toContain(String.raw`a\u009b2J\u202eb`);
}, 60_000);

test.each(['--help', 'ls --help', 'completion bash', 'ca', 'nats-users', 'nats-users --nsc', 'config'])(
  'predastore %s has the same lines on a terminal as in a pipe',
  async (words) => {
    const { code, stdout } = await machine.predastore(...words.split(' '));
    expect([code, await onTerminal(`predastore ${words} 2> /dev/null`)]).toEqual([0, stdout]);
  },
  60_000,
);

test('no command writes to a standard stream itself', () => {
  const folder = join(import.meta.dirname, '../../../src/tools/cli');
  const writers = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (file) => file.endsWith('.ts') && /std(out|err)\.write\(/.test(readFileSync(join(folder, file), 'utf8')),
  );
  // These two write the text of terminal.ts, and wait for a slow reader.
  expect(writers.sort()).toEqual(['commands/lost.ts', 'store/output.ts']);
});
