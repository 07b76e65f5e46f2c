// A list of object names for a recovery report. It counts all names and keeps the first NAMES_MAX.

import { count, fields, list, text } from '../../contracts/stored-fields.ts';

const NAMES_MAX = 1_000;

export interface NamedKeys {
  readonly count: number;
  /** `bucket/key`; of a version: `bucket/key?versionId=…`. */
  readonly names: readonly string[];
}

/** Checks the `NamedKeys` of a stored report. */
export const namedFields = fields({ count, names: list(text) }, {});

/** The lists may overlap beyond the names that they keep, so the count is a lower bound. */
export function unionOf(one: NamedKeys, other: NamedKeys): NamedKeys {
  const names = [...new Set([...one.names, ...other.names])];
  return { count: Math.max(one.count, other.count, names.length), names: names.slice(0, NAMES_MAX) };
}

export class NameList implements NamedKeys {
  #count = 0;
  readonly #names: string[] = [];

  get count(): number {
    return this.#count;
  }

  get names(): readonly string[] {
    return this.#names;
  }

  add(name: string): void {
    this.#count += 1;
    if (this.#names.length < NAMES_MAX) this.#names.push(name);
  }

  toJSON(): NamedKeys {
    return { count: this.#count, names: this.#names };
  }
}
