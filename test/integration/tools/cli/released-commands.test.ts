// Every command line of a release keeps its meaning: it reaches the same work with the same options and
// arguments, however the help spells it today.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { pathsOf } from '../../../../src/tools/cli/command-tree.ts';
import { parseCommand } from '../../../../src/tools/cli/parse-command.ts';

/** Written apart from the table of the program, so that a wrong entry there fails here. */
const RENAMED: readonly (readonly [RegExp, string])[] = [
  [/^(up|down|clean|certs)$/, 'dev $1'],
  [/^mb$/, 'bucket add'],
  [/^rb$/, 'bucket remove'],
  [/^(quota|rate-limit|fast-reads)$/, 'bucket $1'],
  [/^class default$/, 'bucket class'],
  [/^site /, 'replication site '],
  [/^(repair|scrub|orphans|lifecycle|backups) (\w+)$/, 'tasks $2 $1'],
  [/^copies (\w+)$/, 'tasks $1 backups'],
  [/ create$/, ' add'],
  [/(?<!^session) (delete|revoke)$/, ' remove'],
];

const [store, access, ...lines] = readFileSync(new URL('released-commands.txt', import.meta.url), 'utf8')
  .split('\n')
  .filter((line) => /^\w/.test(line))
  .map((line) => line.split(' '));
const COMMON = { STORE: store.slice(1), ACCESS: access.slice(1) };

const RELEASED = lines.map((parts) => {
  const all = parts.flatMap((part) => COMMON[part] ?? part);
  return {
    words: all.filter((part) => /^[a-z]/.test(part)).join(' '),
    expected: all.filter((part) => /^[[A-Z]/.test(part)),
    options: all.filter((part) => part.startsWith('-')),
  };
});

/** The words of the command in today's spelling, followed by its arguments. */
function meaningOf(line: string | string[]) {
  const parsed = parseCommand(COMMANDS, Array.isArray(line) ? line : line.split(' '));
  const { name, subcommand, args, cluster, flags } = parsed;
  return { words: [name, subcommand, ...args].filter(Boolean).join(' '), cluster, flags: { ...flags } };
}

/** Gives every option once, in its short form if it has one. */
function sampleOf(options: readonly string[]) {
  const parts = options.map((option) => /^(?:(-\w)\|)?--([\w-]+)(=X)?(\.\.\.)?$/.exec(option));
  const given = parts.flatMap(([, short, name, value]) => [short ?? `--${name}`, ...(value ? ['add'] : [])]);
  const flags = parts.map(([, , name, value, repeats]) => [name, repeats ? ['add'] : value ? 'add' : true]);
  return { given, flags: Object.fromEntries(flags) };
}

test.each(RELEASED)('predastore $words keeps its meaning', ({ words, expected, options }) => {
  const [noun, ...subcommand] = words.split(' ');
  const args = expected.map((name, at) => (name === 'SHELL' ? 'zsh' : `argument.${at}`));
  const { given, flags } = sampleOf(options);
  const current = RENAMED.reduce((text, [earlier, now]) => text.replace(earlier, now), words);
  const meaning = {
    words: [current, ...args].join(' '),
    cluster: args[expected.indexOf('[CLUSTER]')],
    flags,
  };
  expect(meaningOf([noun, ...subcommand, ...args, ...given])).toEqual(meaning);
  expect(meaningOf([noun, ...given, ...subcommand, ...args])).toEqual(meaning);
  expect(meaningOf([...current.split(' '), ...args, ...given])).toEqual(meaning);
  const isDefault = RELEASED.find((other) => other.words.split(' ')[0] === noun).words === words;
  expect(meaningOf([noun, ...(isDefault ? [] : subcommand), ...args, ...given])).toEqual(meaning);
});

test.each(pathsOf(COMMANDS).filter((path) => / (add|remove)$/.test(path)))(
  'predastore %s also takes the other verb',
  (path) => {
    const args = ['key add', 'kms add', 'snapshot add', 'token add'].includes(path) ? '' : ' name';
    const other = path.replace(/add$/, 'create').replace(/remove$/, 'delete');
    expect(meaningOf(other + args)).toEqual(meaningOf(path + args));
  },
);

describe('beside files that are named like subcommands', () => {
  const before = process.cwd();
  const directory = mkdtempSync(join(tmpdir(), 'released-commands-'));
  beforeAll(() => {
    for (const name of ['up', 'status', 'add', 'create', 'site', 'quota'])
      writeFileSync(join(directory, name), '');
    mkdirSync(join(directory, 'certs'));
    process.chdir(directory);
  });
  afterAll(() => {
    process.chdir(before);
    rmSync(directory, { recursive: true });
  });

  test.each([
    // A word that was no subcommand named the file.
    ['dev up', 'dev up', 'up'],
    ['tasks --json status', 'tasks status', 'status'],
    ['key add', 'key list add', 'add'],
    ['user create', 'user list create', 'create'],
    ['replication site', 'replication status site', 'site'],
    ['bucket add copy --snapshot 1', 'bucket fork add copy', undefined],
    // A released subcommand had precedence over the file.
    ['key create', 'key add', undefined],
    ['repair status', 'tasks status repair', undefined],
    // These lines were errors.
    ['dev up -w', 'dev up', undefined],
    ['dev up 3node', 'dev up 3node', '3node'],
    ['dev certs', 'dev certs', undefined],
    ['tasks status scrub', 'tasks status scrub', undefined],
    ['bucket add photos', 'bucket add photos', undefined],
    ['bucket quota', 'bucket quota', undefined],
  ])('predastore %s means %s', (line, words, cluster) => {
    expect(meaningOf(line)).toMatchObject({ words, cluster });
  });
});
