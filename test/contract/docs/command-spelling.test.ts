// Every `predastore` command in the manual, in a message or in an alert parses, and is spelled as in the help.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';
import { COMMANDS } from '../../../src/tools/cli/command-table.ts';
import { findCommand } from '../../../src/tools/cli/command-tree.ts';
import { problemOf, type Form } from '../../support/command-spelling.ts';

type Printed = readonly [text: string, form: Form];

/** Elsewhere, `predastore` may also be the name of a user, a unit, an image or a Helm release. */
const COMMAND_POSITION = /(^|[|;&(]|\b(sudo|until|if|do|then)|\bbin\/| --)\s*$/;
/** The labels of hashes and signatures. */
const LABEL = /^predastore (ring 1|join \w+ v1)\b/;

/** A table of the changelog, whose first column has the names that a release has removed. */
const REMOVED_NAMES = /^\| removed +\| replacement +\|\n(\|.*\n)+/gm;

function filesIn(directory: string, names: RegExp): string[] {
  const all = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return all.filter((name) => names.test(name)).map((name) => join(directory, name));
}

/** The rest of the line from each `predastore` that is a command. */
function commandsInLine(line: string, isCommandPosition: (before: string) => boolean): string[] {
  return [...line.matchAll(/(?<![\w.=-]|(?<!bin)\/)predastore (?=([\w-]+)(?![\w/-]))/g)]
    .filter(({ index, 1: word }) => findCommand(COMMANDS, [word]) ?? isCommandPosition(line.slice(0, index)))
    .map(({ index }) => line.slice(index))
    .filter((text) => !LABEL.test(text));
}

function commandsOfPage(page: string): Printed[] {
  const inShell = (line: string) => commandsInLine(line, (before) => COMMAND_POSITION.test(before));
  const current = page.replaceAll(REMOVED_NAMES, (table) => table.replaceAll(/^\|[^|]*/gm, ''));
  return current.split('```').flatMap((part, at): Printed[] => {
    if (at % 2 === 1) {
      const form = part.startsWith('sh\n') ? 'line' : 'prose';
      const lines = part.replaceAll(/\\\n/g, ' ').split('\n');
      return lines.flatMap((line) => [
        ...inShell(line.replace(/(^|\s)# .*/, '')).map((text) => [text, form] as const),
        ...commandsInLine(/(?:^|\s)# .*/.exec(line)?.[0] ?? '', () => false).map(
          (text) => [text, 'prose'] as const,
        ),
      ]);
    }
    const spans = [...part.matchAll(/`([^`]+)`/g)].map(([, span]) =>
      span.replaceAll(/\s+/g, ' ').replaceAll('\\|', '|'),
    );
    return spans.flatMap(inShell).map((text) => [text, 'mention']);
  });
}

/** Comments count, too. A command in double quotes or backticks ends at the closing one. */
function commandsOfSource(source: string): Printed[] {
  const text = source.replaceAll(/\$\{[^{}]*\}/g, '…').replaceAll('\\`', '`');
  return text.split('\n').flatMap((line) =>
    commandsInLine(line, (before) => /["`]$/.test(before)).map((rest): Printed => {
      const quote = line.at(-rest.length - 1);
      const isQuoted = (quote === '"' || quote === '`') && rest.includes(quote);
      // The source may compute a subcommand, an option or more.
      const isComputed = /^predastore \S+ …|--…|\$\{/.test(rest);
      return isQuoted && !isComputed ? [rest.slice(0, rest.indexOf(quote)), 'mention'] : [rest, 'prose'];
    }),
  );
}

function problemsIn(files: readonly string[], commandsOf: (text: string) => Printed[]): string[] {
  const printed = files.flatMap((file) =>
    commandsOf(readFileSync(file, 'utf8')).map(([text, form]) => ({ file, text, form })),
  );
  expect(printed.length).toBeGreaterThan(100);
  return printed.flatMap(({ file, text, form }) => {
    const problem = problemOf(text, form);
    return problem === undefined ? [] : `${file}: ${text}: ${problem}`;
  });
}

test.each([
  ['predastore key create --name ci', 'line', 'no subcommand "create"'],
  ['predastore user create app', 'mention', 'no subcommand "create"'],
  ['predastore help quota', 'line', 'no command'],
  ['predastore recover --check-view view', 'line', '--check-view is not in the help'],
  ['predastore stauts', 'prose', 'no command'],
  ['predastore bucket add', 'line', 'missing BUCKET'],
  ['predastore bucket add photos --size', 'line', '--size'],
  ['predastore node drain --now', 'mention', 'Unknown option --now'],
])('the check refuses %s', (text, form, problem) => expect(problemOf(text, form)).toContain(problem));

test('the check reads only the replacements in a table of removed names', () => {
  const table = '| removed | replacement |\n| - | - |\n| `predastore up` | `predastore dev up` |\n';
  expect(commandsOfPage(`${table}\n| \`predastore down\` | stops |\n`)).toEqual([
    ['predastore dev up', 'mention'],
    ['predastore down', 'mention'],
  ]);
});

test('the commands of the README and the manual are right', () => {
  expect(problemsIn(['README.md', ...filesIn('docs', /\.md$/)], commandsOfPage)).toEqual([]);
});

test('the commands of messages and alerts are right', () => {
  const files = [...filesIn('src', /\.ts$/), ...filesIn('config', /\.(ya?ml|txt|toml|service|tpl)$/)];
  expect(problemsIn(files, commandsOfSource)).toEqual([]);
});
