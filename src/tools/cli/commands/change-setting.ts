// Changes a setting, and says on standard error what that has replaced or dropped, with the command that
// restores it. Every handler that overwrites a setting goes through `changeSetting`.
//
// Secrets and certificates cannot be read back. The restoring command has a placeholder for their file.

import { isDeepStrictEqual } from 'node:util';
import { isPredastoreError } from '../../../base/core/errors.ts';
import { escapedControls } from '../../../base/core/text.ts';
import { CommandError, namesOf, type Flags } from '../command.ts';
import { ACCESS } from '../shared-options.ts';
import { printMessage } from '../terminal.ts';
import { shellWord } from './shell-lines.ts';

/** The value of an option that names a file whose content the cluster does not return. */
export const HIDDEN = Symbol('hidden');
/** The value that clears an option of a command that keeps the omitted ones. */
export const NONE = 'none';

type Value = string | number | boolean | readonly string[] | typeof HIDDEN | undefined;

/**
 * Settings as the options that would set them: `{ '--size': '10M' }`. A name without dashes describes a value
 * that the command takes as an argument.
 */
export type Values = Readonly<Record<string, Value>>;

export interface Comparison {
  /** Follows "in" and "from": `the quota of the bucket photos`. */
  readonly subject: string;
  readonly before: Values;
  readonly after: Values;
  /** The words and arguments of the command that restores `before`. */
  readonly command: readonly string[];
  /** Its options other than the settings, such as `--account`. */
  readonly options?: Values;
  /** That command keeps the settings that it does not name, so it names only the changed ones. */
  readonly merges?: true;
  /** Sentences about the consequences. */
  readonly notes?: readonly string[];
}

interface Selection {
  readonly flags: Flags;
  readonly cluster: string | undefined;
}

interface Steps<State, Reply> {
  /** Resolves with undefined if there is nothing to replace. */
  readonly read: () => Promise<State | undefined>;
  readonly write: () => Promise<Reply>;
  readonly compare: (before: State, reply: Reply) => Comparison | undefined;
}

const OPPOSITES: Readonly<Record<string, string>> = {
  '--read-only': '--read-write',
  '--replication': '--no-replication',
};
/** A longer value, such as a policy, appears only in the restoring command. */
const LISTED_LENGTH_MAX = 100;

/**
 * A failed `read` does not prevent the change: a busy cluster still accepts one that withdraws access, and a
 * change may replace a damaged record.
 */
export async function changeSetting<State, Reply>(
  selection: Selection,
  { read, write, compare }: Steps<State, Reply>,
): Promise<Reply> {
  let before: State | undefined;
  let lines: readonly string[] = [];
  try {
    before = await read();
  } catch (error) {
    if (!isPredastoreError(error) && !(error instanceof CommandError)) throw error;
    lines = [`The earlier settings could not be read, so no command restores them: ${error.message}`];
  }
  const reply = await write();
  const comparison = before === undefined ? undefined : compare(before, reply);
  if (comparison !== undefined) lines = linesOf(selection, comparison);
  if (lines.length > 0) printMessage(...lines);
  return reply;
}

/** The value of an option that names a file. `given` is what the command line has just set it to. */
export function fileValue(isSet: boolean, given?: string): Value {
  return isSet ? (given ?? HIDDEN) : NONE;
}

/** The value of a repeatable option of a command that keeps the omitted ones. */
export function listValue(items: readonly string[]): Value {
  return items.length === 0 ? NONE : items;
}

function linesOf(selection: Selection, comparison: Comparison): readonly string[] {
  const { subject, before, after, notes = [] } = comparison;
  const known = Object.entries(before).filter(([, value]) => value !== undefined);
  const changed = known.filter(([name, value]) => !isDeepStrictEqual(value, after[name]));
  if (changed.length === 0) return notes;
  const dropped = changed.filter(([name, value]) => isSet(value) && !isSet(after[name]));
  const replaced = changed.filter((entry) => !dropped.includes(entry));
  const restored = (comparison.merges === true ? changed : known).filter(([name]) => name.startsWith('--'));
  return [
    ...(dropped.length === 0 ? [] : [`Dropped from ${subject}: ${dropped.map(listed).join(', ')}`]),
    ...(replaced.length === 0 ? [] : [`Replaced in ${subject}: ${replaced.map(listed).join(', ')}`]),
    ...notes,
    `To restore the earlier settings: ${commandLine(selection, comparison, Object.fromEntries(restored))}`,
    ...restored
      .filter(([, value]) => value === HIDDEN)
      .map(([name]) => `Replace ${placeholderOf(name)} with the earlier file, which cannot be shown.`),
  ];
}

function isSet(value: Value): boolean {
  return value !== undefined && value !== false && value !== NONE;
}

function listed([name, value]: readonly [string, Value]): string {
  if (value === HIDDEN) return name;
  if (!name.startsWith('--')) return `${name} ${String(value)}`;
  const text = optionWords([name, value]).map(quoted).join(' ');
  return typeof value === 'string' && value.length > LISTED_LENGTH_MAX ? name : text;
}

/** It selects the cluster as the command line did. */
function commandLine(
  { flags, cluster }: Selection,
  { command, options }: Comparison,
  values: Values,
): string {
  const selectors = [...namesOf(ACCESS.options), 'own'].map((name): [string, Value] => {
    const value = flags[name];
    if (typeof value !== 'string') return [`--${name}`, value === true || undefined];
    return [`--${name}`, name === 'nats' ? value.replaceAll(/(?<=^|,|\/\/)[^,/]*@/g, '') : value];
  });
  const named = [...Object.entries({ ...options, ...values }), ...selectors].flatMap(optionWords);
  const positional = [...command, ...(cluster === undefined ? [] : [cluster])];
  // Only after `--` may an argument begin with a dash.
  const dashed = positional.findIndex((word) => word.startsWith('-'));
  const rest = dashed === -1 ? [] : ['--', ...positional.splice(dashed)];
  return ['predastore', ...positional, ...named, ...rest].map(quoted).join(' ');
}

function optionWords([name, value]: readonly [string, Value]): readonly string[] {
  if (value === undefined) return [];
  if (typeof value === 'boolean') return value ? [name] : [OPPOSITES[name] ?? []].flat();
  if (value === HIDDEN) return [name, placeholderOf(name)];
  return [value]
    .flat()
    .map(String)
    .flatMap((text) => (text.startsWith('-') ? [`${name}=${text}`] : [name, text]));
}

function placeholderOf(option: string): string {
  return `EARLIER_${option.slice(2).toUpperCase().replaceAll('-', '_')}`;
}

/** A terminal shows control characters as escapes, so the word has them in a form that a shell decodes. */
function quoted(word: string): string {
  if (escapedControls(word) === word) return shellWord(word);
  const hexOf = (text: string): string => Buffer.from(text).toString('hex').replaceAll(/../g, '\\x$&');
  return `$'${word.replaceAll(/[^\w .,]+/gu, hexOf)}'`;
}
