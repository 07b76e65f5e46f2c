// Runs a `predastore` command line: finds the command in the table, checks the subcommand, options and
// arguments against its declaration, and only then imports its handler.

import { withAccountIds } from './account-options.ts';
import { COMMANDS, type Context, type Handlers, type Input } from './command-table.ts';
import {
  EXIT,
  misuse,
  namesOf,
  optionsOf,
  parseOptions,
  say,
  suggest,
  type Command,
  type Flags,
} from './command.ts';
import { commandHelp, commandList } from './help.ts';
import { configFileOf } from './local/config-file.ts';

/** The annotation makes the compiler check every handler against its declaration. */
const HANDLERS: Handlers = COMMANDS;
const HELP_FLAGS = ['--help', '-h'];

interface ParsedCommand extends Pick<Input<'up'>, 'args' | 'cluster'> {
  readonly flags: Flags;
  readonly subcommand: string;
}

/** Resolves with the exit code, and rejects with `invalid-config` for a usage error. */
export async function runCommand(line: readonly string[], context: Context): Promise<number> {
  const [name, ...args] = line;
  if (name === undefined || name === 'help' || HELP_FLAGS.includes(name)) {
    const topic = args.find((arg) => !arg.startsWith('-') && arg !== 'help');
    const help = topic === undefined ? overview() : commandHelp(`predastore ${topic}`, commandNamed(topic));
    say(...help.split('\n'));
    return name === undefined ? EXIT.misused : EXIT.ok;
  }
  if (name === '--version') return runCommand(['version'], context);
  if (args.some((arg) => HELP_FLAGS.includes(arg))) return runCommand(['help', name], context);
  const command = commandNamed(name);
  const parsed = parseCommand(`predastore ${name}`, command, args);
  const input = { ...context, ...parsed, flags: await withAccountIds(command, parsed, context) };
  // `input` was parsed with the declaration that the handler's parameter type is derived from.
  return (await command.load())(input as never);
}

function commandNamed(name: string): Handlers[keyof Handlers] {
  if (Object.hasOwn(HANDLERS, name)) return HANDLERS[name as keyof Handlers];
  throw misuse(
    `there is no command "${name}".${suggest(name, Object.keys(COMMANDS))} See predastore --help.`,
  );
}

function overview(): string {
  return `Usage: predastore COMMAND [options]\n\n${commandList(COMMANDS)}

CLUSTER is a configuration file: a path, or a name in config/ such as 3node. \`predastore help COMMAND\` lists
the options of a command and explains how it connects to a cluster. Every command takes --json.

Exit codes: 0 success, 1 failure, 2 usage error, 3 not found, 4 access denied, 5 unavailable.`;
}

function parseCommand(program: string, command: Command, line: readonly string[]): ParsedCommand {
  const { values: flags, positionals: args } = parseOptions(program, line, optionsOf(command));
  const subcommand = takeSubcommand(program, command, args);
  const chosen = command.subcommands?.[subcommand];
  const called = `${program} ${subcommand}`.trimEnd();
  const allowed = namesOf({ ...command.options, ...command.shared?.options, ...chosen?.options });
  const stray = Object.keys(flags).find((flag) => !allowed.includes(flag));
  if (stray !== undefined) throw misuse(`${called} does not take --${stray}. See ${program} --help.`);
  const expected = [chosen?.args, command.args].flatMap((text) => text?.split(' ') ?? []);
  return { flags, subcommand, ...argumentsOf(called, expected, args) };
}

/** Removes the subcommand from `args`. A cluster in its place selects the default: `predastore key 3node`. */
function takeSubcommand(program: string, { subcommands = {} }: Command, args: string[]): string {
  const words = Object.keys(subcommands);
  const [fallback = '', first = ''] = [words[0], args[0]];
  if (words.includes(first)) return args.shift() ?? first;
  const isWord = words.length > 0 && /^[\w-]+$/.test(first);
  if (!isWord || configFileOf(first) !== undefined) return fallback;
  throw misuse(
    `${program} has no subcommand "${first}".${suggest(first, words)} It has: ${words.join(', ')}.`,
  );
}

function argumentsOf(
  called: string,
  expected: string[],
  args: string[],
): Pick<Input<'up'>, 'args' | 'cluster'> {
  const usage = `Usage: ${[called, ...expected].join(' ')}`;
  const next = expected[args.length];
  if (next?.startsWith('[') === false) throw misuse(`missing ${next}. ${usage}`);
  if (args.length > expected.length) throw misuse(`too many arguments: ${args.join(' ')}. ${usage}`);
  return { args, cluster: args[expected.indexOf('[CLUSTER]')] };
}
