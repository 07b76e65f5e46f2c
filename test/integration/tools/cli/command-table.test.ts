// Parsing, help, suggestions and completions all follow from the command table.

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { afterEach, expect, jest, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { findCommand, nounsOf, pathsOf } from '../../../../src/tools/cli/command-tree.ts';
import { namesOf, optionsOf, syntaxOf } from '../../../../src/tools/cli/command.ts';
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

/** The names in the first column of a help text. */
function listedIn(help: string): string[] {
  return [...help.matchAll(/^ {2}([a-z][\w-]*)/gm)].map(([, name]) => name);
}

test.each(Object.entries(COMMANDS))('%s has a handler', async (_name, command) => {
  expect(await command.load()).toBeInstanceOf(Function);
});

test.each(pathsOf(COMMANDS))('the help of %s shows what it takes, and no more', async (path) => {
  const { command, subcommand } = findCommand(COMMANDS, path.split(' '));
  const help = await printedBy(`help ${path}`);
  expect(await printedBy(`${path} --help`)).toBe(help);
  const below = pathsOf(COMMANDS).filter((other) => other.replace(/ [^ ]+$/, ' ') === `${path} `);
  expect(listedIn(help)).toEqual(expect.arrayContaining(below.map((other) => other.split(' ').at(-1))));
  const common = below.length === 0 && command.shared?.options;
  const taken = { ...command.subcommands?.[subcommand]?.options, ...command.options, ...common };
  const shown = [...help.matchAll(/^ {2}(?:-\w, )?--([\w-]+)/gm)].map(([, name]) => name);
  expect(shown).toEqual(namesOf(taken).filter((_name, at) => Object.values(taken)[at] !== ''));
  // Only an example, which is indented, may be wider.
  expect(help.split('\n').filter((line) => line.length > 80 && !line.includes('  predastore '))).toEqual([]);
});

test('the overview fits on one screen, and says where the manual is', async () => {
  const [, text, manual] = /^(.*)The manual: (.+)\n$/s.exec(await printedBy('--help'));
  expect(existsSync(manual)).toBe(true);
  expect(text.split('\n').length).toBeLessThanOrEqual(30);
  expect(text.split('\n').filter((line) => line.length > 80)).toEqual([]);
  expect(nounsOf(COMMANDS)).toEqual(expect.arrayContaining(listedIn(text)));
  expect(listedIn(text)).toEqual(expect.arrayContaining(['check', 'recover']));
  expect(text).not.toContain('CLUSTER');
});

test('help --all lists every command once', async () => {
  expect(listedIn(await printedBy('help --all')).sort()).toEqual(nounsOf(COMMANDS).sort());
});

// The parser reads the options before it knows the subcommand.
test.each(nounsOf(COMMANDS))('no option of %s is a switch and also takes a value', (noun) => {
  const family = Object.entries(COMMANDS).filter(([name]) => name.split(' ')[0] === noun);
  const options = family.flatMap(([, command]) => Object.keys(optionsOf(command)).map(syntaxOf));
  const switches = options.filter(({ value }) => value === undefined).map(({ name }) => name);
  expect(options.filter(({ name, value }) => value !== undefined && switches.includes(name))).toEqual([]);
});

test.each([...Object.entries(COMMANDS), ...Object.entries(S3D_COMMANDS)])(
  '%s takes --json with every subcommand',
  (_name, { options, shared }) => {
    expect(namesOf({ ...options, ...shared?.options })).toContain('json');
  },
);

test.each([
  ['stauts', 'there is no command "stauts". Did you mean `predastore status`?'],
  ['help constructor', 'there is no command "constructor"'],
  ['key frob', 'predastore key has no subcommand "frob". It has: list, add, show, limit, remove.'],
  ['key ./absent.toml', 'there is no cluster "./absent.toml"'],
  ['key show', 'missing ID. Usage: predastore key show ID [CLUSTER]'],
  ['status --jsno', 'Unknown option --jsno. Did you mean --json? See predastore status --help.'],
  ['status one two', 'too many arguments'],
  ['node accept 2 --force', 'predastore node accept does not take --force'],
  ['tasks start repair --accept', '--accept applies only to the task orphans'],
  ['tasks status orphans --accept', 'does not take --accept'],
  ['tasks start', 'missing NAME, which is repair, scrub, orphans, lifecycle or backups'],
  ['tasks start scrubb', 'not "scrubb". Did you mean scrub?'],
  ['tasks status copies', 'NAME must be repair, scrub, orphans, lifecycle or backups'],
  ['replication site remove edge --region eu', 'does not take --region'],
  ['bucket add photos --size 1G', 'predastore bucket add does not take --size'],
  ['dev absent', 'unexpected argument "absent"'],
  ['--json status', 'Options follow the command'],
  ['frobnicate', 'there is no command "frobnicate". See predastore help --all.'],
  ['completion tcsh', 'bash, zsh or fish'],
])('predastore %s is a usage error', async (line, message) => {
  await expect(printedBy(line)).rejects.toMatchObject({
    code: 'invalid-config',
    message: expect.stringContaining(message),
  });
});

test.each([
  ['scrub start', 'tasks start'],
  ['up', 'dev up'],
  ['mb photos', 'bucket add'],
  ['site list', 'replication site'],
  ['key create', 'key add'],
  ['snapshot delete 1', 'snapshot remove'],
  ['tasks scrub', 'tasks status scrub'],
  ['tasks scrub start', 'tasks start scrub'],
  ['quota --size 1G', 'bucket quota'],
  ['users', 'user'],
  ['keys create', 'key add'],
  ['Status', 'status'],
  ['add user app', 'user add'],
  ['list buckets', 'bucket list'],
  ['create-bucket photos', 'bucket add'],
  ['retire 3', 'node retire'],
  ['add', 'user add'],
  ['admin user ls', 'user list'],
  ['s3 mb s3://photos', 'bucket add'],
  ['mirror a b', 'put'],
  ['heal', 'tasks start repair'],
  ['key revoke AKIA', 'key remove'],
  ['user rm app', 'user remove'],
  ['key set AKIA', 'key limit'],
  ['disk remvoe 2', 'disk remove'],
  ['dev start', 'dev up'],
  ['dev upp -w', 'dev up'],
  ['bucket frok a b --snapshot 1', 'bucket fork'],
  ['replication site lsit', 'replication site list'],
])('predastore %s suggests %s', async (line, meant) => {
  await expect(printedBy(line)).rejects.toMatchObject({
    code: 'invalid-config',
    message: expect.stringContaining(`Did you mean \`predastore ${meant}\``),
  });
});

test.each(['kms recover KEY', 'node restore 2', 'node resize 2', 'bucket remote photos', 'revert'])(
  'predastore %s is not taken for a mistyped removal',
  async (line) => {
    await expect(printedBy(line)).rejects.toMatchObject({
      code: 'invalid-config',
      message: expect.not.stringContaining('Did you mean'),
    });
  },
);

test.each([
  ['key 3node', { subcommand: 'list', cluster: '3node' }],
  ['key show 3node', { subcommand: 'show', args: ['3node'], cluster: undefined }],
  ['key --json limit ID 3node', { subcommand: 'limit', cluster: '3node', flags: { json: true } }],
  [
    'key add --bucket a --bucket b --no-replication',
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
  ['m', 'metadata'],
  ['key re', 'remove'],
  ['key cr', ''],
  ['bucket f', 'fast-reads fork'],
  ['replication site re', 'remove'],
  ['tasks start s', 'scrub'],
  ['key add --read', '--read-only --read-write'],
  ['put re', ''],
  ['tasks start orphans --a', '--accept'],
  ['tasks status orphans --a', ''],
  ['tasks --j', '--json'],
  ['completion z', 'zsh'],
  ['help bu', 'bucket'],
])('bash completes "%s"', async (line, words) => {
  const call = `COMP_WORDS=(predastore ${line}); COMP_CWORD=${line.split(' ').length}; _predastore`;
  const script = `${await printedBy('completion bash')}\n${call}; echo "\${COMPREPLY[*]}"`;
  expect(execFileSync('bash', ['--norc', '-c', script], { encoding: 'utf8' }).trim()).toBe(words);
});
