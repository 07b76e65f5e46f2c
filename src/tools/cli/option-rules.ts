// Makes sure that every option of a command line takes effect. An option that cannot is refused before the
// handler runs. If released versions ignored it without harm, it only gets a warning.

import {
  misuse,
  namesOf,
  type Command,
  type Flags,
  type OptionRules,
  type Relation,
  type Subcommand,
} from './command.ts';

export interface ParsedOptions {
  readonly flags: Flags;
  /** The options that take one value, and were given different ones. */
  readonly repeated: readonly string[];
  readonly subcommand?: string;
  readonly args?: readonly string[];
}

/** Returns the warnings, and throws `invalid-config` for a usage error. `called` names the command. */
export function checkOptions(called: string, command: Command, parsed: ParsedOptions): string[] {
  const { flags, repeated, subcommand = '', args = [] } = parsed;
  const own = command.subcommands?.[subcommand];
  const parts = [own, command, command.shared].filter((part) => part !== undefined);
  const rules = parts.map((part) => part.rules ?? {});
  const listed = (rule: 'once' | 'emptiedByNone' | 'mayBeEmpty' | 'ignores'): string[] =>
    rules.flatMap((one) => one[rule] ?? []);
  const declared = parts.flatMap((part) => namesOf(part.options));
  const ignored = Object.keys(flags).filter((name) => listed('ignores').includes(name));
  const used = Object.keys(flags).filter((name) => !ignored.includes(name));
  const given = [
    ...used.filter((name) => flags[name] !== ''),
    ...argumentNames(own, command).slice(0, args.length),
  ];
  const [problem] = [
    ...used.filter((name) => !declared.includes(name)).map((name) => misplaced(called, command, name)),
    ...used
      .filter((name) => [flags[name]].flat().includes('') && !listed('mayBeEmpty').includes(name))
      .map((name) => `--${name} has an empty value. Give a value, or omit the option.`),
    ...repeated
      .filter((name) => listed('once').includes(name))
      .map((name) => `--${name} takes one value, but was given several. Run the command once for each.`),
    ...listed('emptiedByNone')
      .filter((name) => mixesNone(flags[name]))
      .map((name) => `--${name} none empties the list, so it cannot be combined with another --${name}.`),
    ...rules.flatMap((one) => contradictions(one, given)),
  ];
  if (problem !== undefined) throw misuse(`${problem} See ${called} --help.`);
  return [
    ...ignored.map((name) => `--${name} has no effect on ${called}`),
    ...repeated.filter((name) => used.includes(name)).map(lastValueWarning),
    ...rules.flatMap((one) => redundancies(one, given)),
  ];
}

/** It omits the values, because a URL may contain a password. */
export function lastValueWarning(name: string): string {
  return `--${name} was given several values, and only the last one applies`;
}

function mixesNone(values: Flags[string]): boolean {
  return Array.isArray(values) && values.includes('none') && values.some((value) => value !== 'none');
}

function misplaced(called: string, { subcommands = {} }: Command, name: string): string {
  const owners = Object.entries(subcommands).filter(([, { options }]) => namesOf(options).includes(name));
  return `${called} does not take --${name}, which is an option of ${owners.map(([word]) => word).join(' and ')}.`;
}

function contradictions({ needs, excludes }: OptionRules, given: readonly string[]): string[] {
  return [
    ...withoutAny(needs, given).map(([name, others]) => `${name} needs ${others}.`),
    ...together(excludes, given).map(([name, other]) => `${name} cannot be combined with ${other}.`),
  ];
}

function redundancies({ ignoredWithout, overrides }: OptionRules, given: readonly string[]): string[] {
  return [
    ...withoutAny(ignoredWithout, given).map(([name, others]) => `${name} has no effect without ${others}`),
    ...together(overrides, given).map(([name, other]) => `${other} has no effect with ${name}`),
  ];
}

type Pair = readonly [string, string];

/** The given options of which no related one is given, each with the list of those. */
function withoutAny(relation: Relation | undefined, given: readonly string[]): Pair[] {
  return Object.entries(relation ?? {})
    .filter(([name, others]) => given.includes(name) && !others.some((other) => given.includes(other)))
    .map(([name, others]) => [spelled(name), others.map(spelled).join(' or ')]);
}

/** The pairs of related options that are both given. */
function together(relation: Relation | undefined, given: readonly string[]): Pair[] {
  return Object.entries(relation ?? {})
    .filter(([name]) => given.includes(name))
    .flatMap(([name, others]) =>
      others.filter((other) => given.includes(other)).map((other): Pair => [spelled(name), spelled(other)]),
    );
}

function spelled(name: string): string {
  return name === name.toUpperCase() ? name : `--${name}`;
}

/** The first word of each argument: `BUCKET` for `[BUCKET[/PREFIX]]`. */
function argumentNames(own: Subcommand | undefined, command: Command): string[] {
  const expected = [own?.args, command.args].flatMap((text) => text?.split(' ') ?? []);
  return expected.map((text) => /[A-Z_]+/.exec(text)?.[0] ?? text);
}
