// Checks a `predastore` command that a page or a message prints, without running it: it must parse, and must
// use the spelling of the help.
//
//   problemOf('predastore key create')    // 'predastore key has no subcommand "create". …'

import { messageOf } from '../../src/base/core/errors.ts';
import { COMMANDS } from '../../src/tools/cli/command-table.ts';
import { findCommand } from '../../src/tools/cli/command-tree.ts';
import { namesOf, optionsOf } from '../../src/tools/cli/command.ts';
import { checkOptions } from '../../src/tools/cli/option-rules.ts';
import { parseCommand } from '../../src/tools/cli/parse-command.ts';

/**
 * - `line`: a complete line for a shell.
 * - `mention`: a quotation in a sentence, which may leave out arguments and the values of options.
 * - `prose`: a sentence continues after the command, so only its first words count.
 */
export type Form = 'line' | 'mention' | 'prose';

/** A word with its quotes and substitutions, or the operator or comment that ends a command. */
const TOKEN = /\d?[<>]|[|;&)#`]|(?:\$\([^)]*\)|"(?:\$\([^)]*\)|[^"])*"|'[^']*'|[^\s|;&)<>`"'])+|["']/g;
const END = /^(\d?[<>]|[|;&)#`"'])$/;
const PLACEHOLDER = /^([A-Z][A-Z_]*|"?\$.*|…|\.\.\.)$/;
const OMISSION = /^missing |argument missing|argument is ambiguous/;

/** `text` begins with `predastore`, and may continue after the command. Undefined if it is right. */
export function problemOf(text: string, form: Form = 'line'): string | undefined {
  const line = wordsOf(text);
  const words = line.filter((word) => word !== 'help' && !word.startsWith('-'));
  const [first] = words;
  if (first === undefined || PLACEHOLDER.test(first) || line.join(' ') === 'help connect') return undefined;
  const found = findCommand(COMMANDS, words);
  if (found === undefined) return `there is no command "${first}"`;
  if (form === 'prose' || line[0] === 'help' || line.includes('--help')) return undefined;
  return parsingProblem(withValues(line, form, found.command.choices), form);
}

/** Replaces each placeholder. An ellipsis at the end of a mention stands for whatever is left out. */
function withValues(line: readonly string[], form: Form, choices: readonly string[] = []): string[] {
  const given = form === 'mention' && /^(…|\.\.\.)$/.test(line.at(-1)) ? line.slice(0, -1) : line;
  return given.map((word) => (PLACEHOLDER.test(word) ? (choices[0] ?? './value') : word));
}

/** The words after `predastore`. Brackets, which mark an optional word, are dropped. */
function wordsOf(text: string): string[] {
  const tokens = text.match(TOKEN) ?? [];
  const end = tokens.findIndex((token) => END.test(token));
  return tokens
    .slice(1, end === -1 ? undefined : end)
    .map((word) => word.replace(/^\[|[\].,:]$(?<!\.\.\.)/g, '') || word);
}

function parsingProblem(line: readonly string[], form: Form): string | undefined {
  try {
    const parsed = parseCommand(COMMANDS, line);
    const { name, flags } = parsed;
    const [warning] = form === 'line' ? checkOptions('predastore', COMMANDS[name], parsed) : [];
    if (warning !== undefined) return warning;
    const omitted = Object.entries(optionsOf(COMMANDS[name])).filter(([, text]) => text === '');
    const hidden = namesOf(Object.fromEntries(omitted)).find((option) => option in flags);
    if (hidden !== undefined) return `--${hidden} is not in the help`;
    return undefined;
  } catch (error) {
    return form === 'mention' && OMISSION.test(messageOf(error)) ? undefined : messageOf(error);
  }
}
