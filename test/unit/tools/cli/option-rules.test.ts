// No command silently drops an option or one of its values. This file checks what reaches the handlers, and
// test/integration/tools/cli/option-effects.test.ts checks that the handlers use it.

import { afterEach, describe, expect, jest, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { findCommand } from '../../../../src/tools/cli/command-tree.ts';
import { namesOf, optionsOf, syntaxOf } from '../../../../src/tools/cli/command.ts';
import { runCommand } from '../../../../src/tools/cli/run-command.ts';
import { parseS3dFlags, S3D_COMMANDS, s3dHelp } from '../../../../src/tools/cli/s3d-flags.ts';
import { processOutput } from '../../../../src/tools/cli/store/output.ts';
import { declarationOf, PATHS } from '../../../support/command-options.ts';

/** Account ids, which need no cluster to look them up. */
const [ONE, OTHER] = ['111111111111', '222222222222'];

/** An empty value had a meaning in a release: no text, the first page, or to disregard a variable. */
const MAY_BE_EMPTY =
  /(--(ca|nkey|creds|inbox-prefix|description|after)|^key add --name|^kms add --alias|^import --accounts|^watch --since)$/;

afterEach(() => void jest.restoreAllMocks());

/** `refused: …`, `warned: …` or `runs`. A refused line has not reached the handler. */
async function outcomeOf(line: readonly string[]): Promise<string> {
  let warned = '';
  const handler = jest.fn(() => 0);
  const words = line.filter((word) => !word.startsWith('-'));
  jest.spyOn(COMMANDS[findCommand(COMMANDS, words).name], 'load').mockResolvedValue(handler);
  jest.spyOn(process.stderr, 'write').mockImplementation((text) => Boolean((warned += String(text))));
  try {
    await runCommand(line, { environment: {}, output: processOutput });
  } catch (error) {
    expect([error.code, handler.mock.calls.length]).toEqual(['invalid-config', 0]);
    return `refused: ${error.message}`;
  }
  expect(handler).toHaveBeenCalledTimes(1);
  return warned === '' ? 'runs' : `warned: ${warned}`;
}

test.each(PATHS)('predastore %s drops no option and no value in silence', async (path) => {
  const { command, options, args } = declarationOf(path);
  const required = args.filter((name) => !name.startsWith('[')).map(() => command.choices?.[0] ?? 'a.b');
  const run = (...given: string[]) => outcomeOf([...path.split(' '), ...required, ...given]);
  expect(await run()).toBe('runs');
  const dropped = [];
  for (const { name, value, isList, isBorrowed } of options) {
    const flag = `--${name}`;
    const once = value === undefined ? [flag] : [flag, ONE];
    const alone = await run(...once);
    if (isBorrowed && !alone.includes(flag)) dropped.push(flag);
    expect(await run(...once, ...once)).toBe(alone);
    if (value === undefined) continue;
    if (!isList && !(await run(...once, flag, OTHER)).includes(flag)) dropped.push(`the first ${flag}`);
    if (!(await run(flag, '')).includes(flag) && !MAY_BE_EMPTY.test(`${path} ${flag}`))
      dropped.push(`an empty ${flag}`);
  }
  expect(dropped).toEqual([]);
});

test.each(PATHS)('predastore %s refuses "none" beside another value of a list', async (path) => {
  const { command, args } = declarationOf(path);
  const own = command.subcommands?.[path.split(' ').at(-1)];
  const line = [...path.split(' '), ...args.filter((name) => !name.startsWith('[')).map(() => 'a.b')];
  const accepted = [];
  for (const [syntax, help] of Object.entries({ ...command.options, ...own?.options })) {
    if (!syntax.endsWith('...') || !help.includes('"none"')) continue;
    const flag = `--${syntaxOf(syntax).name}`;
    const outcome = await outcomeOf([...line, flag, ONE, flag, 'none']);
    if (!outcome.startsWith(`refused: ${flag} none`)) accepted.push(flag);
  }
  expect(accepted).toEqual([]);
});

test.each(PATHS)('the rules of %s name only its options and arguments', (path) => {
  const { command, args, rules } = declarationOf(path);
  const known = [...namesOf(optionsOf(command)), ...args.map((text) => /[A-Z_]+/.exec(text)[0])];
  const named = rules
    .flatMap((one) => Object.values(one))
    .flatMap((rule) => (Array.isArray(rule) ? rule : Object.entries(rule).flat(2)));
  expect(named.filter((name) => !known.includes(name))).toEqual([]);
});

test.each([
  ['key remove ID --bucket logs', 'does not take --bucket, which is an option of add and limit'],
  ['key remove ID --expires 7d', 'does not take --expires'],
  ['key limit ID --read-only --secret-file new', 'does not take --secret-file'],
  ['key show ID --keep-created', 'does not take --keep-created'],
  ['kms remove KEY --alias old', 'does not take --alias'],
  ['kms rotate KEY --vault-key transit', 'does not take --vault-key'],
  ['bucket quota --bucket a --bucket b --size 1G', '--bucket takes one value'],
  ['disk drain 1 --node 1 --node=2', '--node takes one value'],
  ['rm b/k --version-id 1 --version-id 2', '--version-id takes one value'],
  ['role add app --policy a --policy b', '--policy takes one value'],
  ['rm b/k --versions', '--versions needs --recursive'],
  ['rm -r b/k --version-id 1', '--version-id cannot be combined with --recursive'],
  ['status --allow-unprotected', '--allow-unprotected needs --wait or --caught-up'],
  ['replication verify --site edge', '--site needs --refill'],
  ['replication verify --refill --site edge --lost - --dry-run', '--lost cannot be combined with --dry-run'],
  ['key add --policy file --no-replication', '--policy cannot be combined with --no-replication'],
  ['join - --no-storage --weight 2', '--no-storage cannot be combined with --weight'],
  ['kms add --vault-key=', '--vault-key has an empty value'],
  ['init --data-dir=', '--data-dir has an empty value'],
  ['snapshot add --bucket a --bucket=', '--bucket has an empty value'],
])('predastore %s is refused', async (line, message) => {
  expect(await outcomeOf(line.split(' '))).toMatch(new RegExp(`^refused: .*${message}`));
});

test.each([
  ['node retire 3 --count', '--count has no effect'],
  ['ls --nkey a --creds b', '--creds has no effect with --nkey'],
  ['import --from a --from b', '--from was given several values'],
  ['ls --versions', '--versions has no effect without BUCKET'],
  ['rm -r b/k --bypass-governance', '--bypass-governance has no effect without --versions or --version-id'],
  ['snapshot list --own --nats other', '--nats has no effect with --own'],
  ['token add --ttl 1h --ttl 2h', '--ttl was given several values, and only the last one applies'],
  [`ls --account ${ONE} --account ${OTHER}`, '--account was given several values'],
])('predastore %s keeps working, with a warning', async (line, message) => {
  expect(await outcomeOf(line.split(' '))).toMatch(new RegExp(`^warned: predastore: warning: ${message}`));
});

test.each([
  'key remove ID --json --keep-created',
  'rm -rq --versions --bypass-governance b/k --quiet',
  'ls --versions photos',
  'ls --nkey= --creds b',
  'role set app --description=',
  'replication list --after=',
  'lost discard --all --dry-run --yes',
])('predastore %s runs without a warning', async (line) => {
  expect(await outcomeOf(line.split(' '))).toBe('runs');
});

test('a warning does not repeat a value, which may contain a password', async () => {
  expect(
    await outcomeOf('ls --nats nats://a:secret@one --nats nats://a:secret@two'.split(' ')),
  ).not.toContain('secret');
});

describe('s3d', () => {
  const withValue = [...s3dHelp().matchAll(/^ {2}(--[\w-]+) [A-Zi]/gm)].map(([, flag]) => flag);

  test.each(withValue)('takes the last value of %s, and says so', (flag) => {
    expect(parseS3dFlags([flag, '1', flag.slice(1), '2'])).toEqual({
      flags: { [flag.slice(2)]: '2' },
      warnings: [expect.stringContaining(flag)],
    });
    expect(parseS3dFlags([flag, '1', flag, '1']).warnings).toEqual([]);
  });

  test.each([
    ['--base-path a --data-dir b', '--data-dir has no effect with --base-path'],
    [
      '--encryption-key b --encryption-key-file a',
      '--encryption-key has no effect with --encryption-key-file',
    ],
    ['--debug --log-level warn', '--debug has no effect with --log-level'],
  ])('%s starts with a warning', (line, warning) => {
    expect(parseS3dFlags(line.split(' ')).warnings).toEqual([warning]);
  });

  test.each(Object.entries(S3D_COMMANDS))('%s drops no value in silence', (_name, command) => {
    for (const { name, value } of Object.keys(command.options).map(syntaxOf)) {
      if (value === undefined) continue;
      const twice = () => parseS3dFlags([`--${name}=1`, `--${name}=2`], command);
      if (name === 'timeout') expect(twice().warnings).toHaveLength(1);
      else expect(twice).toThrow(`--${name} takes one value`);
      expect(() => parseS3dFlags([`--${name}=`], command)).toThrow('empty');
    }
    expect(parseS3dFlags(['--json', '--json'], command).warnings).toEqual([]);
  });
});
