// No command escapes test/cluster/tenants/changed-settings.test.ts, and the settings of a bucket have one form.

import { expect, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { findCommand, pathsOf } from '../../../../src/tools/cli/command-tree.ts';
import { namesOf } from '../../../../src/tools/cli/command.ts';
import { parseCommand } from '../../../../src/tools/cli/parse-command.ts';
import { ADDITIONS, EXEMPT, SETTERS, type Setter } from '../../../support/setting-changes.ts';

const pathOf = (line: string): string => findCommand(COMMANDS, line.split(' ')).path;
const changesOf = ({ line, more = {} }: Setter): string[] => [line, ...Object.keys(more)];
const TESTED = [...new Set(SETTERS.flatMap(changesOf).map(pathOf))];

test('every command is tested as a setter, or is exempt for a reason', () => {
  const exempt = Object.values(EXEMPT).flatMap((paths) => paths.split(/,\s+/));
  const runnable = pathsOf(COMMANDS).filter((path) => COMMANDS[path]?.subcommands === undefined);
  expect([...TESTED, ...ADDITIONS.map(pathOf), ...exempt].sort()).toEqual(runnable.sort());
});

test.each(TESTED)('the rows of %s use each of its options', (path) => {
  const { command, subcommand } = findCommand(COMMANDS, path.split(' '));
  const rows = SETTERS.filter((row) => changesOf(row).map(pathOf).includes(path));
  const used = JSON.stringify(rows).match(/(?<=--)[\w-]+/g) ?? [];
  const declared = namesOf({ ...command.options, ...command.subcommands?.[subcommand]?.options });
  expect(declared.filter((name) => name !== 'json' && !used.includes(name))).toEqual([]);
});

test.each(TESTED.filter((path) => path.startsWith('bucket ')))(
  '%s takes the bucket as its argument, with --show or --clear',
  (path) => {
    for (const flag of ['show', 'clear']) {
      const { args, cluster, flags } = parseCommand(COMMANDS, `${path} photos --${flag}`.split(' '));
      expect([args, cluster, { ...flags }]).toEqual([['photos'], undefined, { [flag]: true }]);
    }
  },
);

/** Nodes and disks depend on each other, and the settings of `snapshot` are those of its schedules. */
const SHOWN_AS_LIST = ['node', 'disk', 'snapshot'];

test('a command that adds named entries and changes their settings also has show', () => {
  const nouns = TESTED.map((path) => path.replace(/ \S+$/, '')).filter(
    (noun) => COMMANDS[noun]?.subcommands?.add !== undefined && !SHOWN_AS_LIST.includes(noun),
  );
  expect(nouns).toContain('webhook');
  expect(nouns.filter((noun) => COMMANDS[noun].subcommands.show === undefined)).toEqual([]);
});

test.each([
  'bucket quota photos 3node',
  'bucket quota --bucket photos 3node',
  'bucket rate-limit 3node --account acme --clear',
  'bucket fast-reads --cluster 3node',
])('%s selects the cluster', (line) => {
  expect(parseCommand(COMMANDS, line.split(' ')).cluster).toBe('3node');
});
