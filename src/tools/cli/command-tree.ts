// Follows the words of a command line through the commands and their subcommands, in any spelling.
//
// A path is the words of a command or subcommand as the help spells them, such as `replication site add`.

import type { Command, Commands, Subcommand } from './command.ts';
import { EARLIER_SPELLINGS, VERB_SYNONYMS } from './earlier-spellings.ts';

/** What the first words of a command line name. */
export interface Found {
  readonly path: string;
  /** The key of the command in the table. */
  readonly name: string;
  readonly command: Command;
  /** One of the command's own subcommands; undefined if the words name none. */
  readonly subcommand: string | undefined;
  /** The words after the path. */
  readonly args: readonly string[];
  /** How the help spells the words that named the command. One may be an argument: `tasks start scrub`. */
  readonly spelling: string;
  /** Those words as they were typed, if they differ. */
  readonly typedAs: string | undefined;
}

/** Undefined if the first word is no command. */
export function findCommand(commands: Commands, typed: readonly string[]): Found | undefined {
  const { words, replaced, inserted } = respell(typed);
  const [noun = ''] = words;
  if (!Object.hasOwn(commands, noun) || noun.includes(' ')) return undefined;
  const steps = [noun];
  for (const word of words.slice(1)) {
    const verb = VERB_SYNONYMS.get(word) ?? word;
    if (!Object.hasOwn(subcommandsAt(commands, steps.join(' ')), verb)) break;
    steps.push(verb);
  }
  const path = steps.join(' ');
  const [name, subcommand] = Object.hasOwn(commands, path) ? [path] : [parentOf(path), steps.at(-1)];
  const command = commands[name];
  const spelled = [...steps, ...words.slice(steps.length, inserted)];
  const spelling = spelled.join(' ');
  const asTyped = typed.slice(0, spelled.length - inserted + replaced).join(' ');
  const typedAs = asTyped === spelling ? undefined : asTyped;
  return command && { path, name, command, subcommand, args: words.slice(steps.length), spelling, typedAs };
}

/** Replaces the longest earlier spelling with which the words begin, and counts the words on both sides. */
function respell(typed: readonly string[]): { words: readonly string[]; replaced: number; inserted: number } {
  for (const replaced of [2, 1].filter((count) => count <= typed.length)) {
    const current = EARLIER_SPELLINGS.get(typed.slice(0, replaced).join(' '))?.split(' ');
    if (current !== undefined)
      return { words: [...current, ...typed.slice(replaced)], replaced, inserted: current.length };
  }
  return { words: typed, replaced: 0, inserted: 0 };
}

/** The subcommands that the declaration lists, and then those that are commands of their own. */
export function subcommandsAt(commands: Commands, path: string): Readonly<Record<string, Subcommand>> {
  const nested = Object.entries(commands)
    .filter(([name]) => parentOf(name) === path)
    .map(([name, command]) => [name.slice(path.length + 1), command] as const);
  return { ...commands[path]?.subcommands, ...Object.fromEntries(nested) };
}

export function nounsOf(commands: Commands): string[] {
  return Object.keys(commands).filter((name) => !name.includes(' '));
}

/** The path of every command and subcommand, each before those of its subcommands. */
export function pathsOf(commands: Commands): string[] {
  return Object.entries(commands).flatMap(([name, { subcommands = {} }]) => [
    name,
    ...Object.keys(subcommands).map((word) => `${name} ${word}`),
  ]);
}

function parentOf(path: string): string {
  return path.split(' ').slice(0, -1).join(' ');
}
