// The type of the parsed command line that a handler receives, derived from the declaration of its command.

import type { FlagsOf } from './command.ts';
import type { Output } from './store/output.ts';

type SyntaxOf<C> = C extends { readonly options: infer O } ? keyof O & string : never;
type SubcommandsOf<C> = C extends { readonly subcommands: infer S } ? S : never;
type PartsOf<C> = C | SubcommandsOf<C>[keyof SubcommandsOf<C>] | C[keyof C & 'shared'];

/** The environment and the output streams of the object commands. Tests replace them. */
export interface Context {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly output: (json: boolean, quiet: boolean) => Output;
}

export interface Input<Declaration> extends Context {
  readonly flags: FlagsOf<SyntaxOf<PartsOf<Declaration>>>;
  readonly subcommand: keyof SubcommandsOf<Declaration>;
  /** The positional arguments after the subcommand. The required ones are present. */
  readonly args: readonly string[];
  readonly cluster: string | undefined;
}
