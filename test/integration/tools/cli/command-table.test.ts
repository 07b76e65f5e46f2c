// Parsing, help, suggestions and completions all follow from the command table.

import { execFileSync } from 'node:child_process';
import { afterEach, expect, jest, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { namesOf, optionsOf } from '../../../../src/tools/cli/command.ts';
import { completionScript } from '../../../../src/tools/cli/help.ts';
import { runCommand } from '../../../../src/tools/cli/run-command.ts';
import { S3D_COMMANDS } from '../../../../src/tools/cli/s3d-flags.ts';
import { processOutput } from '../../../../src/tools/cli/store/output.ts';

afterEach(() => void jest.restoreAllMocks());

async function printedBy(line: string): Promise<string> {
  let printed = '';
  jest.spyOn(process.stdout, 'write').mockImplementation((text) => Boolean((printed += String(text))));
  expect(await runCommand(line.split(' '), { environment: {}, output: processOutput })).toBe(0);
  return printed;
}

test.each(Object.entries(COMMANDS))('%s has a handler, and help for every option', async (name, command) => {
  expect(await command.load()).toBeInstanceOf(Function);
  const help = await printedBy(`help ${name}`);
  expect(await printedBy(`${name} --help`)).toBe(help);
  const documented = Object.entries(optionsOf(command)).filter(([, text]) => text !== '');
  for (const [syntax] of documented) expect(help).toContain(`  ${syntax}`);
  expect(await printedBy('--help')).toContain(command.summary);
});

test.each([...Object.entries(COMMANDS), ...Object.entries(S3D_COMMANDS)])(
  '%s takes --json with every subcommand',
  (_name, { options, shared }) => {
    expect(namesOf({ ...options, ...shared?.options })).toContain('json');
  },
);

test.each([
  ['stauts', 'there is no command "stauts". Did you mean status?'],
  ['help constructor', 'there is no command "constructor"'],
  ['key frob', 'predastore key has no subcommand "frob". It has: list, create, show, limit, revoke.'],
  ['key revok AKIA', 'Did you mean revoke?'],
  ['key ./absent.toml', 'there is no cluster "./absent.toml"'],
  ['key show', 'missing ID. Usage: predastore key show ID [CLUSTER]'],
  ['status --jsno', 'Unknown option --jsno. Did you mean --json? See predastore status --help.'],
  ['status one two', 'too many arguments'],
  ['node accept 2 --force', 'predastore node accept does not take --force'],
  ['repair start --accept', 'Unknown option --accept'],
  ['site remove edge --region eu', 'does not take --region'],
  ['completion tcsh', 'bash, zsh or fish'],
])('predastore %s is a usage error', async (line, message) => {
  await expect(printedBy(line)).rejects.toMatchObject({
    code: 'invalid-config',
    message: expect.stringContaining(message),
  });
});

test.each([
  ['key 3node', { subcommand: 'list', cluster: '3node' }],
  ['key show 3node', { subcommand: 'show', args: ['3node'], cluster: undefined }],
  ['key --json limit ID 3node', { subcommand: 'limit', cluster: '3node', flags: { json: true } }],
  [
    'key create --bucket a --bucket b --no-replication',
    { flags: { bucket: ['a', 'b'], 'no-replication': true } },
  ],
  ['ls -rl -- -odd', { args: ['-odd'], flags: { recursive: true, long: true } }],
])('predastore %s reaches its handler', async (line, input) => {
  const handler = jest.fn(() => 0);
  jest.spyOn(COMMANDS[line.split(' ')[0]], 'load').mockResolvedValue(handler);
  await printedBy(line);
  expect(handler.mock.calls).toMatchObject([[input]]);
});

test.each([
  ['sta', 'stat status'],
  ['key re', 'revoke'],
  ['key create --read', '--read-only --read-write'],
  ['put re', ''],
  ['orphans start --a', '--accept'],
  ['orphans status --a', ''],
  ['repair --j', '--json'],
  ['completion z', 'zsh'],
  ['help qu', 'quota'],
])('bash completes "%s"', (line, words) => {
  const call = `COMP_WORDS=(predastore ${line}); COMP_CWORD=${line.split(' ').length}; _predastore`;
  const script = `${completionScript('bash', COMMANDS)}\n${call}; echo "\${COMPREPLY[*]}"`;
  expect(execFileSync('bash', ['--norc', '-c', script], { encoding: 'utf8' }).trim()).toBe(words);
});
