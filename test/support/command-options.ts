// Lists the options of every command of the table, for the tests that no option is ignored.

import { COMMANDS } from '../../src/tools/cli/command-table.ts';
import { findCommand, pathsOf } from '../../src/tools/cli/command-tree.ts';
import { namesOf, optionsOf, syntaxOf } from '../../src/tools/cli/command.ts';

/** A command with a default subcommand appears only with its subcommands. */
export const PATHS = pathsOf(COMMANDS).filter((path) => COMMANDS[path]?.subcommands === undefined);

export function declarationOf(path: string) {
  const { name, command, subcommand } = findCommand(COMMANDS, path.split(' '));
  const own = command.subcommands?.[subcommand];
  const parts = [own, command, command.shared].filter(Boolean);
  const declared = Object.assign({}, ...parts.map((part) => part.options));
  const options = Object.keys(command.sharesOptions ? optionsOf(command) : declared).map((syntax) => ({
    ...syntaxOf(syntax),
    isList: syntax.endsWith('...'),
    /** It belongs to another subcommand. */
    isBorrowed: !(syntax in declared),
    isShared: namesOf(command.shared?.options).includes(syntaxOf(syntax).name),
  }));
  const args = [own?.args, command.args].flatMap((text) => text?.split(' ') ?? []);
  return { name, command, options, args, rules: parts.map((part) => part.rules ?? {}) };
}
