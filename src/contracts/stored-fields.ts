// Provides validators for stored JSON, declared field by field. They check types and preserve unknown fields,
// so an older node can read and rewrite a record of a newer node without losing data.

import { PredastoreError } from '../base/core/errors.ts';

/**
 * Returns the path of the first invalid value, such as `.Rules[0].ID`, or undefined if the value is valid.
 */
export interface Check<T> {
  (value: unknown): string | undefined;
  /** Exists only in the type system. */
  readonly type?: T;
}
type Checks = Readonly<Record<string, Check<unknown>>>;
export type TypeOf<C> = C extends Check<infer T> ? T : never;
type Flat<T> = { [Name in keyof T]: T[Name] };
type FieldsOf<Needed extends Checks, Others extends Checks> = Flat<
  { readonly [Name in keyof Needed]: TypeOf<Needed[Name]> } & {
    readonly [Name in keyof Others]?: TypeOf<Others[Name]>;
  }
>;
export type Fields = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Makes a check from a predicate. The type comes from the declaration that it is assigned to. */
export function is(holds: (value: unknown) => boolean): Check<never> {
  return (value) => (holds(value) ? undefined : '');
}

export const text: Check<string> = is((value) => typeof value === 'string');
export const count: Check<number> = is((value) => Number.isSafeInteger(value) && Number(value) >= 0);
export const flag: Check<boolean> = is((value) => typeof value === 'boolean');
export const anyFields: Check<Fields> = is(isObject);
export const firstVersion: Check<1> = is((value) => value === 1);

export function oneOf<const Choices extends readonly string[]>(...choices: Choices): Check<Choices[number]> {
  return is((value) => choices.some((choice) => choice === value));
}

export function list<T>(item: Check<T>): Check<readonly T[]> {
  return (value) => {
    if (!Array.isArray(value)) return '';
    for (const [index, entry] of value.entries()) {
      const where = item(entry);
      if (where !== undefined) return `[${index}]${where}`;
    }
    return undefined;
  };
}

/** Fields of any name, all of one type. */
export function mapOf<T>(item: Check<T>): Check<Readonly<Record<string, T>>> {
  return (value) => {
    if (!isObject(value)) return '';
    for (const name of Object.keys(value)) {
      const where = item(value[name]);
      if (where !== undefined) return `.${name}${where}`;
    }
    return undefined;
  };
}

export function fields<Needed extends Checks, Others extends Checks>(
  needed: Needed,
  others: Others,
): Check<FieldsOf<Needed, Others>> {
  const checks = Object.entries({ ...needed, ...others }).map(([name, check]) => ({
    name,
    check,
    isNeeded: !(name in others),
  }));
  return (value) => {
    if (!isObject(value)) return '';
    for (const { name, check, isNeeded } of checks) {
      const found = value[name];
      if (found === undefined && !isNeeded) continue;
      const where = check(found);
      if (where !== undefined) return `.${name}${where}`;
    }
    return undefined;
  };
}

/** A value that passes `check` and also satisfies `holds`. */
export function that<T>(check: Check<T>, holds: (value: T) => boolean): Check<T> {
  return (value) => check(value) ?? (holds(value as T) ? undefined : '');
}

/**
 * Returns the value if it passes `check`. Throws `metadata-corrupt` otherwise, so that damage is never used
 * as data.
 */
export function checked<T>(check: Check<T>, value: unknown, what: string): T {
  const where = check(value);
  if (where === undefined) return value as T;
  throw new PredastoreError('metadata-corrupt', `malformed ${what}${where}`);
}

/**
 * Parses JSON and returns the value if it passes `check`. Otherwise it returns undefined, and not the
 * parser's error, which quotes the text and could reveal a secret.
 */
export function parsed<T>(check: Check<T>, json: string | Uint8Array = ''): T | undefined {
  let value: unknown;
  try {
    value = JSON.parse(typeof json === 'string' ? json : Buffer.from(json).toString('utf8'));
  } catch {
    return undefined;
  }
  return check(value) === undefined ? (value as T) : undefined;
}
