// Defines the interface of a `predastore` subcommand, and parses its arguments.

import { parseArgs, type ParseArgsConfig } from 'node:util';
import { PredastoreError, messageOf, systemCodeOf } from '../../core/errors.ts';

export interface Command {
  /** As shown in the usage: `FILE`, `[-w] CLUSTER`. */
  readonly parameters: string;
  /** One line. */
  readonly summary: string;
  /** More lines for `--help`, where the command has more to say. */
  readonly details?: string;
  /** Resolves with the exit code; a thrown error is printed as one line. */
  run(args: readonly string[]): Promise<number>;
}

/**
 * Imports a command on demand, so that it loads only its own dependencies and not those of the server.
 */
export type CommandLoader = () => Promise<Command>;

export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

type Options = NonNullable<ParseArgsConfig['options']>;
type Parsed<O extends Options> = ReturnType<
  typeof parseArgs<{ args: string[]; options: O; allowPositionals: true }>
>;

/** Parses flags in any position, and positionals in order. An unknown flag throws a one-line usage error. */
export function parseLine<O extends Options>(args: readonly string[], options: O): Parsed<O> {
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true });
  } catch (error) {
    throw new PredastoreError('invalid-config', usageErrorText(error, Object.keys(options)), error);
  }
}

function usageErrorText(error: unknown, known: readonly string[]): string {
  const [, flag] = /'(-[^' ]+)/.exec(messageOf(error)) ?? [];
  if (systemCodeOf(error) !== 'ERR_PARSE_ARGS_UNKNOWN_OPTION' || flag === undefined)
    return `${messageOf(error)}; see --help.`;
  const others =
    known.length === 0
      ? 'This command takes none'
      : `Known here: ${known.map((name) => `--${name}`).join(', ')}`;
  return `there is no flag ${flag}. ${others}; see --help.`;
}
