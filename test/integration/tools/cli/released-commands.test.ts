// Every command line that the help of release 0.9.0 shows keeps its meaning: it reaches the same work with the
// same options and arguments.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { parseCommand } from '../../../../src/tools/cli/parse-command.ts';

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

/** The words of the command, followed by its arguments. */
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
  const args = expected.map((_name, at) => (at === 0 && COMMANDS[words]?.choices?.[0]) || `argument.${at}`);
  const { given, flags } = sampleOf(options);
  const meaning = {
    words: [words, ...args].join(' '),
    cluster: args[expected.indexOf('[CLUSTER]')],
    flags,
  };
  expect(meaningOf([noun, ...subcommand, ...args, ...given])).toEqual(meaning);
  expect(meaningOf([noun, ...given, ...subcommand, ...args])).toEqual(meaning);
});
