// Follows the words of a command line through the commands and their subcommands.
//
// A path is the words of a command or subcommand as the help spells them, such as `replication site add`.

import type { Command, Commands, Subcommand } from './command.ts';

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
}

/** Undefined if the first word is no command. */
export function findCommand(commands: Commands, words: readonly string[]): Found | undefined {
  const [noun = ''] = words;
  if (!Object.hasOwn(commands, noun) || noun.includes(' ')) return undefined;
  const steps = [noun];
  for (const word of words.slice(1)) {
    if (!Object.hasOwn(subcommandsAt(commands, steps.join(' ')), word)) break;
    steps.push(word);
  }
  const path = steps.join(' ');
  const [name, subcommand] = Object.hasOwn(commands, path) ? [path] : [parentOf(path), steps.at(-1)];
  const command = commands[name];
  return command && { path, name, command, subcommand, args: words.slice(steps.length) };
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
