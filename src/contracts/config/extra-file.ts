// Merges the extra file, `NAME.extra.toml`, into `NAME.toml`. Two kinds of file have one. Spinifex parses a
// file with `[[host]]` entries too, and refuses our settings in it (spinifex-keys.ts). And a container keeps
// the settings that it was given apart from the file that its setup has generated.
//
// Invariants:
//   1. The extra file wins, and every value that it replaces causes a notice. An error would stop the node
//      when an upgrade of Spinifex adds the same key to its file.
//   2. A message about a key names the file that holds it, and counts the entries of that file.
//   3. The extra file is as strict as a file in our own format.

import { isDeepStrictEqual } from 'node:util';
import {
  isTable,
  refuseUnknownKeys,
  Section,
  type Setting,
  type Settings,
  type TomlTable,
} from './schema.ts';
import { SETTINGS } from './settings/config-file.ts';

export function extraFileOf(file: string): string {
  return `${file.replace(/\.toml$/, '')}.extra.toml`;
}

/** Returns the top level of both files together. It starts with the notices of both. */
export function mergeExtraFile(main: Section, extra: Section): Section {
  refuseUnknownKeys(extra, SETTINGS);
  refuseOtherNodes(main, extra);
  const merger = new Merger(main.source.file);
  const table = merger.tables(main.table, extra, SETTINGS);
  const originOf = (merged: TomlTable, key: string): Section | undefined => {
    const origin = merger.origins.get(merged);
    // A missing key belongs into the extra file if its table is there.
    const isMissing = merged !== table && !Object.hasOwn(merged, key);
    return isMissing || origin?.has(key) === true ? origin : undefined;
  };
  const root = new Section({ ...main.source, originOf }, table);
  root.notices.push(...main.notices, ...merger.notices);
  return root;
}

function refuseOtherNodes(main: Section, extra: Section): void {
  const { file } = main.source;
  for (const key of ['db', 'storage', 'gateway', 'host'].filter((name) => extra.has(name))) {
    if (!main.has('host')) extra.refuse(key, `conflicts with the node in ${file}`, 'Remove it.');
    if (key !== 'host')
      extra.refuse(key, `conflicts with [[host]] in ${file}`, 'Describe the node as a [[host]].');
  }
}

class Merger {
  /** For each merged table, the section of the extra file that contributed to it. */
  readonly origins = new Map<TomlTable, Section>();
  readonly notices: string[] = [];
  readonly #mainFile: string;

  constructor(mainFile: string) {
    this.#mainFile = mainFile;
  }

  tables(main: TomlTable, extra: Section, known: Settings): TomlTable {
    const added = Object.keys(extra.table).map((key) => [key, this.#value(main, extra, key, known)] as const);
    const merged = Object.fromEntries([...Object.entries(main), ...added]);
    this.origins.set(merged, extra);
    return merged;
  }

  #value(main: TomlTable, extra: Section, key: string, known: Settings): unknown {
    const setting = Object.hasOwn(known, key) ? known[key] : known['*'];
    const [old, value] = [Object.hasOwn(main, key) ? main[key] : undefined, extra.table[key]];
    if (setting?.settings === undefined) return this.#replace(old, extra, key);
    const { settings } = setting;
    if (isTable(value)) {
      if (!isTable(old)) this.#replace(old, extra, key);
      return this.tables(isTable(old) ? old : {}, extra.child(key), settings);
    }
    if (!areTables(value)) return this.#replace(old, extra, key);
    const entries = value.map((_, index) => extra.child(key, index));
    const unique = identifierOf(setting);
    if (unique !== undefined && areTables(old)) return this.#entries(old, entries, { settings, unique });
    this.#replace(old, extra, key);
    return entries.map((entry) => this.tables({}, entry, settings));
  }

  /** Returns the value of the extra file. The notice leaves out both values, because they may be secrets. */
  #replace(old: unknown, extra: Section, key: string): unknown {
    if (old !== undefined && !isDeepStrictEqual(old, extra.table[key]))
      this.notices.push(`${extra.placeOf(key)} replaces the value in ${this.#mainFile}. Keep one of the two`);
    return extra.table[key];
  }

  /** An entry extends the one with the same value for `unique`. Other entries are appended. */
  #entries(
    main: readonly TomlTable[],
    extra: readonly Section[],
    { settings, unique }: { settings: Settings; unique: string },
  ): readonly TomlTable[] {
    const merged = [...main];
    for (const entry of extra) {
      const name = entry.table[unique];
      const found = merged.findIndex((table) => name !== undefined && table[unique] === name);
      const index = found < 0 ? merged.length : found;
      const old = merged[index] ?? {};
      if (this.origins.has(old))
        entry.refuse(unique, `${JSON.stringify(name)} is used twice`, 'Join the two entries.');
      merged[index] = this.tables(old, entry, settings);
    }
    return merged;
  }
}

function areTables(value: unknown): value is readonly TomlTable[] {
  return Array.isArray(value) && value.every(isTable);
}

/** `[[host.node]]` declares no `unique`, because its ids must differ across all hosts. */
function identifierOf({ unique, settings = {} }: Setting): string | undefined {
  return unique ?? (Object.hasOwn(settings, 'id') ? 'id' : undefined);
}
