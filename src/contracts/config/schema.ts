// The functions that declare settings. A declaration gives the key, type, range, default and description of
// a setting once. The parser, the check for unknown keys, the TypeScript type and the reference in
// docs/reference/configuration.md all derive from it.
//
// Every error names the file, the key, the problem and the remedy.

import { isAbsolute, join } from 'node:path';
import { invalidConfig } from '../../base/core/errors.ts';
import { nearestWord } from '../../base/core/nearest-word.ts';

export type TomlTable = Readonly<Record<string, unknown>>;
export type Settings = Readonly<Record<string, Setting>>;

/** Returns the problem, without a full stop, and a sentence with the remedy; undefined for a valid value. */
export type Check = (value: string) => readonly [problem: string, remedy: string] | undefined;

/** A setting with neither `default` nor `required` becomes an optional field. */
export interface Options<T = unknown> {
  /** In the unit of the file. */
  readonly default?: T;
  /** Documents a default that depends on other settings, or that the user of the field applies. */
  readonly defaultText?: string;
  readonly required?: true;
  /** The placeholder for the value in the message about a missing setting. */
  readonly example?: string;
  /** The name of the parsed field, if it is not the key in camel case. */
  readonly as?: string;
  /** Why the setting has no effect. It is validated and causes a notice, but has no field. */
  readonly ignored?: string;
}

interface NumberOptions extends Options<number> {
  readonly min: number;
  readonly max: number;
  /** The factor from the unit of the file to the unit of the field. */
  readonly unit?: number;
}

// Without `object`, TypeScript would reject options that have none of the properties of `Options`.
export interface Setting<T = unknown, O extends Options = Options & object> {
  readonly about: string;
  readonly options: O;
  /** The settings of a table. `*` stands for names that the operator chooses. */
  readonly settings?: Settings;
  /** The file has a `[[key]]` entry for each element. */
  readonly repeated?: true;
  /** The key that identifies such an entry. */
  readonly unique?: string | undefined;
  parse(value: unknown, section: Section, key: string): T;
}

type CamelCase<Key> = Key extends `${infer A}_${infer B}` ? `${A}${Capitalize<CamelCase<B>>}` : Key & string;
type FieldName<Key, O> = O extends { ignored: string }
  ? never
  : O extends { as: infer Name extends string }
    ? Name
    : CamelCase<Key>;
type Always = { default: unknown } | { required: true };

/** Makes the fields that may be undefined optional, as `withoutUndefined` does. */
type Defined<T> = T extends object
  ? { readonly [K in keyof T as undefined extends T[K] ? never : K]: T[K] } & {
      readonly [K in keyof T as undefined extends T[K] ? K : never]?: Exclude<T[K], undefined>;
    }
  : T;

export type ValueOf<S extends Setting> = ReturnType<S['parse']>;

/** The parsed fields of a table. */
export type Fields<S extends Settings> = Defined<{
  [K in keyof S as FieldName<K, S[K]['options']>]:
    ValueOf<S[K]> | (S[K]['options'] extends Always ? never : undefined);
}>;

/** What flags may change in a file, for the process that reads it. */
export interface ConfigOverrides {
  readonly s3Host?: string;
  readonly s3Port?: number;
  /** The listen address of sockets that have none of their own, instead of `bind_addr`. */
  readonly bindHost?: string;
  /** Restricts Spinifex's system key to its `policy` and its account. */
  readonly bindSystemKey?: boolean;
  /** Counts as the file's `[s3] public_endpoint`, so a value that the cluster stores replaces it. */
  readonly publicEndpoint?: string;
}

export interface ConfigSource {
  readonly file: string;
  /** The base of relative paths. */
  readonly directory: string;
  readonly overrides: ConfigOverrides;
  /** Reads the file that a setting names; the path may be relative to `directory`. */
  readonly readSecret: (path: string) => string;
  /** For a key that comes from another file than `file`, its section there. */
  readonly originOf?: (table: TomlTable, key: string) => Section | undefined;
}

/** One table of the file, with its position for messages. */
export class Section {
  readonly source: ConfigSource;
  readonly table: TomlTable;
  /** The top level of the file. */
  readonly root: Section;
  /** Warnings for the operator, shared by all sections of the file. */
  readonly notices: string[];
  /** The table as the file writes it: `[rs]`, `[[storage]] #2`; empty for the top level. */
  readonly #path: string;

  constructor(source: ConfigSource, table: TomlTable, parent?: Section, header = '') {
    this.source = source;
    this.table = table;
    this.root = parent?.root ?? this;
    this.notices = parent?.notices ?? [];
    this.#path = parent === undefined ? header : parent.#path + header;
  }

  has(key: string): boolean {
    return Object.hasOwn(this.table, key);
  }

  /** The table `[key]`, or with an index that entry of `[[key]]`. It is empty if the file has none. */
  child(key: string, index?: number): Section {
    const value = this.table[key];
    const table: unknown = index !== undefined && Array.isArray(value) ? value[index] : value;
    const header = index === undefined ? `[${key}]` : `[[${key}]] #${index + 1}`;
    return new Section(this.source, isTable(table) ? table : {}, this, header);
  }

  /** The file that holds the key, and its position there. */
  placeOf(key: string): string {
    const origin = this.source.originOf?.(this.table, key) ?? this;
    return `${origin.source.file}: ${`${origin.#path} ${key}`.trimStart()}`;
  }

  refuse(key: string, problem: string, remedy: string): never {
    refuseConfig(this.placeOf(key), problem, remedy);
  }

  /** Existing files contain settings without effect, so those cause a warning instead of an error. */
  noEffect(key: string, reason: string): void {
    if (this.has(key)) this.warn(key, `has no effect: ${reason}`);
  }

  warn(key: string, statement: string): void {
    const place = this.source.originOf?.(this.table, key)?.placeOf(key) ?? `${this.#path} ${key}`;
    this.notices.push(`${place} ${statement}`.trimStart());
  }
}

/** Refuses the configuration: `problem` ends without a full stop, `remedy` is a sentence. */
export function refuseConfig(place: string, problem: string, remedy: string): never {
  throw invalidConfig(`${place}: ${problem}. ${remedy}`);
}

export function withoutUndefined<T extends object>(fields: T): Defined<T> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<T>;
}

export function isTable(value: unknown): value is TomlTable {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);
}

/** Names the TOML type of a value. */
function describe(value: unknown): string {
  if (Array.isArray(value)) return 'an array';
  if (value instanceof Date) return 'a date';
  if (isTable(value)) return 'a table';
  return typeof value === 'string' ? JSON.stringify(value) : String(value);
}

export function flag<const O extends Options<boolean>>(about: string, options: O): Setting<boolean, O> {
  const parse = (value: unknown, section: Section, key: string): boolean =>
    typeof value === 'boolean'
      ? value
      : section.refuse(key, `must be true or false, got ${describe(value)}`, 'Write it without quotes.');
  return { about, options, parse };
}

export function integer<const O extends NumberOptions>(about: string, options: O): Setting<number, O> {
  return numeric(about, options, 'whole number');
}

export function number<const O extends NumberOptions>(about: string, options: O): Setting<number, O> {
  return numeric(about, options, 'number');
}

function numeric<O extends NumberOptions>(about: string, options: O, kind: string): Setting<number, O> {
  const { min, max, unit = 1 } = options;
  const parse = (value: unknown, section: Section, key: string): number => {
    const isInRange = typeof value === 'number' && value >= min && value <= max;
    if (isInRange && (kind === 'number' || Number.isInteger(value))) return value * unit;
    section.refuse(key, `must be a ${kind} from ${min} to ${max}, got ${describe(value)}`, 'Correct it.');
  };
  return { about, options: { example: `<${min} … ${max}>`, ...options }, parse };
}

export function choice<const T extends string, const O extends Options<NoInfer<T>>>(
  about: string,
  choices: readonly T[],
  options: O,
): Setting<T, O> {
  const parse = (value: unknown, section: Section, key: string): T =>
    choices.find((one) => one === value) ??
    section.refuse(key, `cannot be ${describe(value)}`, `Use one of: ${choices.join(', ')}.`);
  return { about, options: { example: `<one of: ${choices.join(', ')}>`, ...options }, parse };
}

interface TextOptions<T> extends Options<T> {
  /** Applies to the string, or to each string of a list. */
  readonly check?: Check;
}

export function text<const O extends TextOptions<string>>(about: string, options: O): Setting<string, O> {
  const parse = (value: unknown, section: Section, key: string): string => {
    if (typeof value !== 'string' || value === '')
      section.refuse(key, `must be a non-empty string, got ${describe(value)}`, 'Write it in quotes.');
    const failure = options.check?.(value);
    return failure === undefined ? value : section.refuse(key, ...failure);
  };
  return { about, options, parse };
}

/** A path that may be relative to the configuration file. */
export function path<const O extends Options<string>>(about: string, options: O): Setting<string, O> {
  const parse = (value: unknown, section: Section, key: string): string =>
    pathIn(section.source.directory, text(about, {}).parse(value, section, key));
  return { about, options, parse };
}

export function pathIn(directory: string, file: string): string {
  return isAbsolute(file) ? file : join(directory, file);
}

export function list<const O extends TextOptions<readonly string[]>>(
  about: string,
  options: O,
): Setting<readonly string[], O> {
  const item = text(about, withoutUndefined({ check: options.check }));
  const parse = (value: unknown, section: Section, key: string): readonly string[] => {
    if (!Array.isArray(value) || value.some((one) => typeof one !== 'string' || one === ''))
      section.refuse(
        key,
        `must be an array of strings, got ${describe(value)}`,
        `Write ${key} = ["…", "…"].`,
      );
    return value.map((one) => item.parse(one, section, key));
  };
  return { about, options, parse };
}

/** Requires a match of `pattern`; `meaning` says what the value should look like. */
export function matching(pattern: RegExp, meaning: string): Check {
  return (value) => (pattern.test(value) ? undefined : [`must be ${meaning}, got "${value}"`, 'Correct it.']);
}

/** Like `matching`, for the strings of a list. */
export function each(pattern: RegExp, meaning: string, remedy: string): Check {
  return (value) => (pattern.test(value) ? undefined : [`"${value}" is not ${meaning}`, remedy]);
}

type TableSetting<T> = Setting<T, { readonly default: TomlTable }>;

/**
 * A `[table]`; a file without it gets the defaults. `resolve` checks the settings against each other and may
 * reshape the fields. It should pass on the fields that it does not use, so that a new setting is one entry.
 */
export function table<S extends Settings, T extends object = Fields<S>>(
  about: string,
  settings: S,
  resolve?: (fields: Fields<S>, section: Section) => T,
): TableSetting<Defined<T>> & { read(section: Section): Defined<T> } {
  const read = (section: Section): Defined<T> => {
    const fields = readFields(section, settings);
    return withoutUndefined(resolve?.(fields as Fields<S>, section) ?? (fields as T));
  };
  const parse = (value: unknown, section: Section, key: string): Defined<T> =>
    isTable(value)
      ? read(section.child(key))
      : section.refuse(key, `must be a table, got ${describe(value)}`, `Write it as [${key}].`);
  return { about, options: { default: {} }, settings, parse, read };
}

function readFields(section: Section, settings: Settings): object {
  const fields = Object.entries(settings).flatMap(([name, setting]) =>
    (name === '*' ? Object.keys(section.table) : [name]).flatMap((key) => {
      const { default: fallback, required, example = '"…"', as, ignored } = setting.options;
      const value = section.has(key) ? section.table[key] : fallback;
      if (value === undefined && required) section.refuse(key, 'is missing', `Add ${key} = ${example} here.`);
      if (value === undefined) return [];
      const field = name === '*' ? key : key.replace(/_(.)/g, (_, first: string) => first.toUpperCase());
      const parsed = setting.parse(value, section, key);
      if (ignored === undefined) return [[as ?? field, parsed] as const];
      section.noEffect(key, ignored);
      return [];
    }),
  );
  return Object.fromEntries(fields);
}

/** A table whose field is absent if the file does not have it. */
export function optional<T>(setting: Setting<T>): Setting<T> {
  return { ...setting, options: {} };
}

/** Replaces an entry of `[[key]]` that is not to be read, so that messages still count the entries right. */
export const SKIPPED_ENTRY: TomlTable = Object.freeze({});

/** The entries of `[[key]]`, or an array of inline tables. No two may have the same value for `unique`. */
export function repeated<T>(
  entry: Setting<T> & { read(section: Section): T },
  unique?: string,
): Setting<readonly T[], { readonly default: readonly [] }> {
  const parse = (value: unknown, parent: Section, key: string): readonly T[] => {
    if (!Array.isArray(value))
      parent.refuse(key, `must be an array of tables, got ${describe(value)}`, `Write it as [[${key}]].`);
    const seen = new Set<unknown>();
    return value.flatMap((item: unknown, index) => {
      if (item === SKIPPED_ENTRY) return [];
      if (!isTable(item))
        parent.refuse(key, `must hold tables only, got ${describe(item)}`, `Write each as [[${key}]].`);
      const section = parent.child(key, index);
      const parsed = entry.read(section);
      if (unique === undefined) return [parsed];
      const remedy = unique === 'id' ? `Give every [[${key}]] a unique id.` : `Remove one [[${key}]] entry.`;
      if (seen.has(item[unique])) section.refuse(unique, `${describe(item[unique])} is used twice`, remedy);
      seen.add(item[unique]);
      return [parsed];
    });
  };
  return { ...entry, options: { default: [] }, repeated: true, unique, parse };
}

/** A key of the file that no declaration has. */
export interface UnknownKey {
  readonly section: Section;
  readonly key: string;
  /** The settings of its table. */
  readonly known: Settings;
}

/** Lists the unknown keys of a table and of the known tables within it. */
export function* unknownKeys(section: Section, known: Settings): Generator<UnknownKey> {
  for (const [key, value] of Object.entries(section.table)) {
    const setting = Object.hasOwn(known, key) ? known[key] : known['*'];
    if (setting === undefined) yield { section, key, known };
    if (setting?.settings === undefined) continue;
    // The parser reports type errors, such as a value in place of a table.
    for (const index of Array.isArray(value) ? value.keys() : [undefined])
      yield* unknownKeys(section.child(key, index), setting.settings);
  }
}

/**
 * Refuses the first unknown key, so that a typing error does not become a silent default. This covers the
 * whole file before any value is parsed: `regoin` is reported rather than the missing `region`.
 */
export function refuseUnknownKeys(root: Section, top: Settings): void {
  for (const { section, key, known } of unknownKeys(root, top))
    section.refuse(key, 'is not a setting of Predastore', suggestionFor(key, known, top));
}

function suggestionFor(key: string, known: Settings, top: Settings): string {
  const meant = nearestWord(key, Object.keys(known));
  if (meant !== undefined) return `Did you mean ${meant}?`;
  // TOML assigns a line to the last table header above it, which is easily overlooked.
  if (Object.hasOwn(top, key)) return 'It belongs at the top of the file, before the first [table].';
  const homes = Object.keys(top).filter((name) => Object.hasOwn(top[name]?.settings ?? {}, key));
  if (homes.length === 1 || homes.length === 2) return `It belongs to ${homes.join(' or ')}.`;
  return `Remove it, or correct it to one of: ${Object.keys(known).sort().join(', ')}.`;
}
