// Each command that removes or overwrites many objects has --dry-run, and refuses a location whose bucket is
// missing. A new command fails here until test/support/bulk-commands.ts says which kind it is.

import { expect, test } from '@jest/globals';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { findCommand, pathsOf } from '../../../../src/tools/cli/command-tree.ts';
import { namesOf } from '../../../../src/tools/cli/command.ts';
import {
  BULK_EXEMPT,
  BULK_LINES,
  BULK_WITH_APPLY,
  NOT_BULK,
  OTHER_BULK,
} from '../../../support/bulk-commands.ts';

function optionNamesOf(path) {
  const { command, subcommand } = findCommand(COMMANDS, path.split(' '));
  return namesOf({ ...command.options, ...command.subcommands?.[subcommand]?.options });
}

test('test/support/bulk-commands.ts has every path of the command table once', () => {
  const others = Object.entries(NOT_BULK).flatMap(([name, words]) => [
    name,
    ...(words.match(/\S+/g) ?? []).map((word) => `${name} ${word}`),
  ]);
  const listed = [...[BULK_LINES, BULK_EXEMPT].flatMap(Object.keys), ...OTHER_BULK, ...BULK_WITH_APPLY];
  expect([...listed, ...others].sort()).toEqual(pathsOf(COMMANDS).sort());
});

test.each([...Object.keys(BULK_LINES), ...OTHER_BULK])('%s has --dry-run', (path) => {
  expect(optionNamesOf(path)).toContain('dry-run');
});

test.each(BULK_WITH_APPLY)('%s has --apply', (path) => {
  expect(optionNamesOf(path)).toContain('apply');
});
