// Changes values in a configuration file that `init` or `join` has generated. Saving keeps the comment at the
// top of the file and drops all other comments.

import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parse, stringify } from 'smol-toml';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { readSecretFile } from '../../base/platform/text-file.ts';
import { loadConfig, parseConfig, readConfigText } from './load-config.ts';
import { isTable, pathIn } from './schema.ts';

type Table = Record<string, unknown>;

const TOP_COMMENT = /^(#.*\n)*/;

export class ConfigDocument {
  readonly root: Table;
  readonly #file: string;
  readonly #original: string;

  /** Throws `invalid-config` if the file is not TOML. */
  constructor(file: string) {
    this.#file = file;
    this.#original = readConfigText(file);
    try {
      this.root = parse(this.#original);
    } catch (error) {
      // It throws the message that names the line and the remedy.
      loadConfig(file);
      throw error;
    }
  }

  /** `[name]`, which is added if it is missing. */
  table(name: string): Table {
    const found = (this.root[name] ??= {});
    // `validate` refuses a value of another type.
    return isTable(found) ? found : {};
  }

  /** The `[[name]]` entries. */
  entries(name: string): Table[] {
    const found = this.root[name];
    return Array.isArray(found) ? found.filter(isTable) : [];
  }

  append(name: string, entry: Table): Table {
    this.root[name] = [...this.entries(name), entry];
    return entry;
  }

  /** Returns whether the value has changed. Undefined changes nothing; `fallback` is the key's default. */
  set(table: Table, key: string, value: unknown, fallback?: unknown): boolean {
    if (value === undefined || isDeepStrictEqual(value, table[key] ?? fallback)) return false;
    table[key] = value;
    return true;
  }

  /** Throws `invalid-config` if a node would. `secrets` are files that are not written yet, by path. */
  validate(secrets: ReadonlyMap<string, string>): void {
    const directory = dirname(this.#file);
    const readSecret = (path: string): string =>
      secrets.get(pathIn(directory, path)) ?? readSecretFile(pathIn(directory, path), ignoreNotice);
    parseConfig(stringify(this.root), { file: this.#file, directory, overrides: {}, readSecret });
  }

  /** Replaces the file atomically, unless no value has changed. Root leaves it its owner and mode. */
  async save(): Promise<void> {
    const text = stringify(this.root);
    if (text === stringify(parse(this.#original))) return;
    const comment = TOP_COMMENT.exec(this.#original)?.[0] ?? '';
    const kept = process.getuid?.() === 0 ? await stat(this.#file) : undefined;
    await replaceFile(this.#file, `${comment}${text.trimEnd()}\n`, kept?.mode ?? PRIVATE_MODE, kept);
  }
}

/** The node logs the notices of its file when it starts. */
function ignoreNotice(): void {}
