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
import { EARLIER_SPELLINGS } from './earlier-spellings.ts';
import type { Input } from './input.ts';
import { configFileOf, isClusterFile } from './local/config-file.ts';
import { alternatives, suggestSubcommand, unknownCommand } from './suggestions.ts';

interface ParsedCommand extends Pick<Input<unknown>, 'args' | 'cluster' | 'typedAs'> {
  /** The key of the command in the table. */
  readonly name: string;
  readonly subcommand: string;
  readonly flags: Flags;
  /** The options that take one value, and were given different ones. */
  readonly repeated: readonly string[];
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
  const found = releasedDefault(commands, first, words, given) ?? findCommand(commands, words) ?? first;
  refuseUnknownSubcommand(commands, found);
  const { name, command, typedAs } = found;
  const subcommand = subcommandOf(found);
  const called = `predastore ${name} ${subcommand}`.trimEnd();
  const stray = given.find((flag) => !allowedFlags(found).includes(flag));
  if (stray !== undefined) throw misuse(`${called} does not take --${stray}. See ${called} --help.`);
  const { values: flags, repeated } = parseOptions(called, rest, optionsOf(command));
  return { name, subcommand, flags, repeated, typedAs, ...argumentsOf(called, found, given) };
}

/** The options of every command whose words can begin with `noun`. */
function optionsAfter(commands: Commands, noun: string): Options {
  const startsWithNoun = (words: string): boolean => words.split(' ')[0] === noun;
  const respelled = [...EARLIER_SPELLINGS.keys()]
    .filter(startsWithNoun)
    .map((words) => findCommand(commands, words.split(' '))?.name);
  const reached = Object.entries(commands).filter(
    ([name]) => startsWithNoun(name) || respelled.includes(name),
  );
  return Object.fromEntries(reached.flatMap(([, command]) => Object.entries(optionsOf(command))));
}

/**
 * The meaning that a line without a subcommand once had, where it would have another now. The default of
 * `bucket` was `fork`, and `dev up` or `key add` named a configuration file `up` or `add`.
 */
function releasedDefault(
  commands: Commands,
  noun: Found,
  words: readonly string[],
  flags: readonly string[],
): Found | undefined {
  const [, word = '', ...more] = words;
  if (noun.name === 'bucket' && flags.includes('snapshot') && word !== 'fork' && !isSubcommandLike(word)) {
    const fork = findCommand(commands, ['bucket', 'fork', ...words.slice(1)]);
    return fork && { ...fork, typedAs: 'bucket' };
  }
  const isCluster =
    more.length === 0 &&
    isNewSubcommand(noun, word) &&
    expectedArguments(noun).join(' ') === '[CLUSTER]' &&
    flags.every((flag) => allowedFlags(noun).includes(flag)) &&
    isClusterFile(word);
  return isCluster ? { ...noun, args: [word] } : undefined;
}

/** Whether `word` became a subcommand of the command only after those defaults had changed. */
function isNewSubcommand({ name, command, typedAs }: Found, word: string): boolean {
  const words = `${typedAs ?? name} ${word}`;
  if (EARLIER_SPELLINGS.has(words)) return false;
  return !Object.hasOwn(command.subcommands ?? {}, word) || [...EARLIER_SPELLINGS.values()].includes(words);
}

/** A cluster in the place of the subcommand selects the default subcommand: `predastore key 3node`. */
function isSubcommandLike(word: string): boolean {
  return /^[\w-]+$/.test(word) && configFileOf(word) === undefined;
}

function refuseUnknownSubcommand(commands: Commands, found: Found): void {
  const { path, spelling, typedAs = spelling, command } = found;
  const [word = '', next] = found.args.slice(spelling.split(' ').length - path.split(' ').length);
  const earlier = [...EARLIER_SPELLINGS.keys()].filter((words) => words.startsWith(`${typedAs} `));
  const known = Object.keys(subcommandsAt(commands, path));
  if (known.length + earlier.length === 0 || !isSubcommandLike(word)) return;
  const hint = suggestSubcommand(commands, typedAs, word, next);
  // The word after `dev` or `tasks` may be meant as a cluster. The handler says where it has looked for it.
  if (hint === '' && command.subcommands === undefined && next === undefined) return;
  const list = known.length === 0 ? `See predastore ${path} --help.` : `It has: ${known.join(', ')}.`;
  throw misuse(`predastore ${typedAs} has no subcommand "${word}".${hint} ${list}`);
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
): Pick<ParsedCommand, 'args' | 'cluster'> {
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
  return { args, cluster: args[expected.indexOf('[CLUSTER]')] };
}
