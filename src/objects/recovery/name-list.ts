// A list of object names for a recovery report. It counts all names and keeps the first NAMES_MAX.

const NAMES_MAX = 1_000;

export interface NamedKeys {
  readonly count: number;
  /** `bucket/key`; of a version: `bucket/key?versionId=…`. */
  readonly names: readonly string[];
}

/** Counts a name once if both lists show it. */
export function unionOf(one: NamedKeys, other: NamedKeys): NamedKeys {
  const known = new Set(one.names);
  const added = other.names.filter((name) => !known.has(name));
  const count = one.count + other.count - (other.names.length - added.length);
  return { count, names: [...one.names, ...added].slice(0, NAMES_MAX) };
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
