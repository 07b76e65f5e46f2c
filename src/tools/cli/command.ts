// Defines how a command is declared, parses a command line against a declaration, and prints results.
//
// `--help` loads this module, so it must not import the server or any third-party package.

import { parseArgs } from 'node:util';
import { invalidConfig, PredastoreError, messageOf, systemCodeOf } from '../../base/core/errors.ts';
import { nearestWord } from '../../base/core/nearest-word.ts';
import { jsonText } from './json-output.ts';
import { printLines } from './terminal.ts';

/** Exit codes. Scripts rely on them. */
export const EXIT = { ok: 0, failed: 1, misused: 2, missing: 3, denied: 4, unavailable: 5 } as const;

/**
 * Maps the syntax of each option to its help text: `--json` is a switch, `-q, --quiet` has a short form,
 * `--name TEXT` takes a value, and `--bucket NAME...` is repeatable. The help omits an option without a text.
 */
export type Options = Readonly<Record<string, string>>;

/** Maps an option to other options, by their long names. A name in capitals is a positional argument. */
export type Relation = Readonly<Record<string, readonly string[]>>;

/** Says when options cannot take effect. option-rules.ts refuses such a line, or warns about it. */
export interface OptionRules {
  /** The option is refused without one of the others. */
  readonly needs?: Relation;
  /** The option is refused with any of the others. */
  readonly excludes?: Relation;
  /**
   * These select what the command acts on, so a second value is refused. For other options the last value
   * applies with a warning, because a wrapper may give a default first.
   */
  readonly once?: readonly string[];
  /** The value `none` empties these lists, so it is refused together with another value. */
  readonly emptiedByNone?: readonly string[];
  /** An empty value is refused, except for these. */
  readonly mayBeEmpty?: readonly string[];
  /** These get a warning. Released versions ignored them without harm, as they did in the next two cases. */
  readonly ignores?: readonly string[];
  /** The option gets a warning without one of the others. */
  readonly ignoredWithout?: Relation;
  /** With the option, each of the others gets a warning. */
  readonly overrides?: Relation;
}

export interface Subcommand {
  /** The positional arguments, with optional ones in brackets: `FILE [CLUSTER]`. */
  readonly args?: string;
  /** The values that the first argument may have. */
  readonly choices?: readonly string[];
  readonly summary: string;
  /** The options of a command apply to all of its subcommands, and those of a subcommand only to itself. */
  readonly options?: Options;
  readonly rules?: OptionRules;
}

export interface Command extends Subcommand {
  /** The first one is the default. Their arguments come before those of the command. */
  readonly subcommands?: Readonly<Record<string, Subcommand>>;
  /** Options that take the place of the first argument. With one of them, the other arguments move up. */
  readonly insteadOfArgument?: readonly string[];
  /** The parser reads the options of the other subcommands too, so that a refusal can say whose they are. */
  readonly sharesOptions?: true;
  /** Follows the options in the help. */
  readonly details?: string;
  /** Options that several commands have in common. The help lists them in a section of their own. */
  readonly shared?: { readonly options: Options; readonly rules?: OptionRules };
}

/** Commands by their words. `bucket add` is a subcommand of `bucket` that has its own options and handler. */
export type Commands = Readonly<Record<string, Command>>;

type NameOf<Syntax> = Syntax extends `${string}--${infer Rest}`
  ? Rest extends `${infer Name} ${string}`
    ? Name
    : Rest
  : never;
type ValueOf<Syntax> = Syntax extends `${string}...`
  ? string[]
  : Syntax extends `${string}--${string} ${string}`
    ? string
    : boolean;

/** The parsed values of the options with the given syntax, by their long names. */
export type FlagsOf<Syntax extends string> = { readonly [S in Syntax as NameOf<S>]?: ValueOf<S> };
export type Flags = Readonly<Record<string, string | boolean | (string | boolean)[] | undefined>>;

export function syntaxOf(syntax: string): { name: string; short?: string; value?: string } {
  const [, short, name = '', value] = /^(?:-(\w), )?--(\S+)(?: (.+))?$/.exec(syntax) ?? [];
  return { name, ...(short !== undefined && { short }), ...(value !== undefined && { value }) };
}

export function namesOf(options: Options = {}): string[] {
  return Object.keys(options).map((syntax) => syntaxOf(syntax).name);
}

/** Every option that a command accepts with any of its subcommands. */
export function optionsOf({ options, subcommands = {}, shared }: Command): Options {
  const all = [...Object.values(subcommands).map((one) => one.options), options, shared?.options];
  return Object.fromEntries(all.flatMap((some = {}) => Object.entries(some)));
}

/**
 * Parses options in any position. `program` names the command in the message of a usage error. `repeated` are
 * the options that take one value and were given different ones; `values` has the last.
 */
export function parseOptions(
  program: string,
  args: readonly string[],
  declared: Options,
): { readonly values: Flags; readonly positionals: string[]; readonly repeated: string[] } {
  const options = Object.keys(declared).map((syntax) => {
    const { name, short, value } = syntaxOf(syntax);
    const type = value === undefined ? 'boolean' : 'string';
    return [name, { type, multiple: syntax.endsWith('...'), ...(short !== undefined && { short }) }] as const;
  });
  try {
    const config = { options: Object.fromEntries(options), allowPositionals: true, tokens: true } as const;
    const { values, positionals, tokens } = parseArgs({ args: [...args], ...config });
    const repeated = Object.keys(values).filter(
      (name) =>
        typeof values[name] === 'string' &&
        tokens.some((one) => one.kind === 'option' && one.name === name && one.value !== values[name]),
    );
    return { values, positionals, repeated };
  } catch (error) {
    const [, flag] = /'(-[^' ]+)/.exec(messageOf(error)) ?? [];
    const known = namesOf(declared).map((name) => `--${name}`);
    const isUnknown = systemCodeOf(error) === 'ERR_PARSE_ARGS_UNKNOWN_OPTION' && flag !== undefined;
    const problem = isUnknown
      ? `Unknown option ${flag}.${suggest(flag, known)}`
      : messageOf(error).replaceAll('\n', ' ');
    throw misuse(`${problem.replace(/\w$|'$/, '$&.')} See ${program} --help.`, error);
  }
}

/** A sentence that names the known word that `word` is a misspelling of, or nothing. */
export function suggest(word: string, known: readonly string[]): string {
  const meant = nearestWord(word, known);
  return meant === undefined ? '' : ` Did you mean ${meant}?`;
}

/** A usage error. The program prints the message and exits with 2. */
export function misuse(message: string, cause?: unknown): PredastoreError {
  return invalidConfig(message, cause);
}

/** A failure that has an exit code of its own. The program prints the message and exits with that code. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: number;

  constructor(exitCode: number, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.exitCode = exitCode;
  }
}

/** The key, node, bucket or other thing that the command line names does not exist. The exit code is 3. */
export function notFound(message: string, cause?: unknown): CommandError {
  return new CommandError(EXIT.missing, message, cause);
}

/** Each argument is one line. A terminal shows a line break inside it as an escape. */
export function say(...lines: readonly string[]): void {
  printLines(process.stdout, lines);
}

/** Prints a result: the document with --json, and otherwise the lines. */
export function report(
  flags: { readonly json?: boolean },
  document: unknown,
  lines: readonly string[],
): void {
  printLines(process.stdout, flags.json === true ? jsonText(document, 2).split('\n') : lines);
}

/** Prints one of a series of results: the document as one line with --json, and otherwise the lines. */
export function reportEvent(
  flags: { readonly json?: boolean },
  document: unknown,
  lines: readonly string[],
): void {
  printLines(process.stdout, flags.json === true ? [jsonText(document)] : lines);
}
