// Finds the command that a `predastore` command line names, and checks the options and arguments against its
// declaration. Options may stand anywhere after the first word, also before a subcommand.

import { findCommand, subcommandsAt, type Found } from './command-tree.ts';
import {
  misuse,
  namesOf,
  optionsOf,
  parseOptions,
  suggest,
  type Commands,
  type Flags,
  type Options,
} from './command.ts';
import type { Input } from './input.ts';
import { configFileOf } from './local/config-file.ts';
import { alternatives, suggestSubcommand, unknownCommand } from './suggestions.ts';

interface ParsedCommand extends Pick<Input<unknown>, 'args' | 'cluster'> {
  /** The key of the command in the table. */
  readonly name: string;
  readonly subcommand: string;
  readonly flags: Flags;
  /** The options that take one value, and were given different ones. */
  readonly repeated: readonly string[];
  /** The usage line, for messages. */
  readonly usage: string;
}

/** Throws `invalid-config` for a usage error. */
export function parseCommand(commands: Commands, line: readonly string[]): ParsedCommand {
  const [noun = '', ...rest] = line;
  const first = findCommand(commands, [noun]);
  if (first === undefined) throw unknownCommand(commands, line);
  // Only the options tell which words are their values, so the subcommand is not known before this.
  const { values, positionals } = parseOptions(
    `predastore ${first.name}`,
    rest,
    optionsAfter(commands, noun),
  );
  const words = [noun, ...positionals];
  const given = Object.keys(values);
  const found = findCommand(commands, words) ?? first;
  refuseUnknownSubcommand(commands, found);
  const { name, command } = found;
  const subcommand = subcommandOf(found);
  const called = `predastore ${name} ${subcommand}`.trimEnd();
  const stray = given.find((flag) => !allowedFlags(found).includes(flag));
  if (stray !== undefined) throw misuse(`${called} does not take --${stray}. See ${called} --help.`);
  const { values: flags, repeated } = parseOptions(called, rest, optionsOf(command));
  return { name, subcommand, flags, repeated, ...argumentsOf(called, found, given) };
}

/** The options of every command whose words can begin with `noun`. */
function optionsAfter(commands: Commands, noun: string): Options {
  const reached = Object.entries(commands).filter(([name]) => name.split(' ')[0] === noun);
  return Object.fromEntries(reached.flatMap(([, command]) => Object.entries(optionsOf(command))));
}

/** A cluster in the place of the subcommand selects the default subcommand: `predastore key 3node`. */
function isSubcommandLike(word: string): boolean {
  return /^[\w-]+$/.test(word) && configFileOf(word) === undefined;
}

function refuseUnknownSubcommand(commands: Commands, found: Found): void {
  const { path, command } = found;
  const [word = '', next] = found.args;
  const known = Object.keys(subcommandsAt(commands, path));
  if (known.length === 0 || !isSubcommandLike(word)) return;
  const hint = suggestSubcommand(commands, path, word, next);
  // The word after `dev` or `tasks` may be meant as a cluster. The handler says where it has looked for it.
  if (hint === '' && command.subcommands === undefined && next === undefined) return;
  throw misuse(`predastore ${path} has no subcommand "${word}".${hint} It has: ${known.join(', ')}.`);
}

function subcommandOf({ command, subcommand }: Found): string {
  return subcommand ?? Object.keys(command.subcommands ?? {})[0] ?? '';
}

function allowedFlags(found: Found): string[] {
  const { command } = found;
  if (command.sharesOptions === true) return namesOf(optionsOf(command));
  const own = command.subcommands?.[subcommandOf(found)]?.options;
  return namesOf({ ...command.options, ...command.shared?.options, ...own });
}

function expectedArguments(found: Found): string[] {
  const { subcommands, args } = found.command;
  return [subcommands?.[subcommandOf(found)]?.args, args].flatMap((text) => text?.split(' ') ?? []);
}

function argumentsOf(
  called: string,
  found: Found,
  given: readonly string[],
): Pick<ParsedCommand, 'args' | 'cluster' | 'usage'> {
  const { args, command } = found;
  const isReplaced = command.insteadOfArgument?.some((name) => given.includes(name)) === true;
  const expected = expectedArguments(found).slice(isReplaced ? 1 : 0);
  const usage = `Usage: ${[called, ...expected].join(' ')}`;
  const next = expected[args.length];
  const { choices } = command;
  if (next?.startsWith('[') === false)
    throw misuse(`missing ${next}${choices ? `, which is ${alternatives(choices)}` : ''}. ${usage}`);
  if (args.length > expected.length) throw misuse(`too many arguments: ${args.join(' ')}. ${usage}`);
  const [first = ''] = args;
  if (choices?.includes(first) === false)
    throw misuse(
      `${expected[0] ?? ''} must be ${alternatives(choices)}, not "${first}".${suggest(first, choices)}`,
    );
  return { args, usage, cluster: args[expected.indexOf('[CLUSTER]')] };
}
