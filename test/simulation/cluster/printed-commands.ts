// Checks the commands that a verdict, a log or another command recommends. The operator may type them on any
// machine, where a `disk` command without `--node` would change a disk of that machine.

import { problemOf } from '../../support/command-spelling.ts';

/** The closing quote is escaped in a line of JSON. */
const QUOTED = /["`](predastore [^"`\\]+)\\?["`]/g;
const CHANGES_GIVEN_DISK = /^predastore disk \w+ '?[\d/]/;

const problems = new Map<string, string | undefined>();

/** Says what is wrong with a command that the text quotes; undefined if all are right. */
export function printedCommandProblem(text: string): string | undefined {
  for (const [, command] of text.matchAll(QUOTED)) {
    if (!problems.has(command))
      problems.set(command, problemOf(command, 'mention') ?? nodeProblemOf(command));
    const problem = problems.get(command);
    if (problem !== undefined) return `the printed "${command}" is wrong: ${problem}`;
  }
  return undefined;
}

function nodeProblemOf(command: string): string | undefined {
  return CHANGES_GIVEN_DISK.test(command) && !/ --node \d/.test(command) ? 'it names no node' : undefined;
}
