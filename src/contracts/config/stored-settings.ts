// Applies the settings that the cluster stores to the configuration of a node. They replace the values of its
// file, and pass the same declarations and cross-checks.
//
// Invariant: a stored value never makes the configuration unusable. One that this node cannot take, because
// of its file or its release, is left out and reported.

import { isPredastoreError } from '../../base/core/errors.ts';
import type { StoredSettings } from '../cluster-record.ts';
import { is, parsed } from '../stored-fields.ts';
import type { Config, NodeConfig } from './config.ts';
import { deepFreeze } from './load-config.ts';
import { isTable, Section, type TomlTable } from './schema.ts';
import { appliesTo, settingKey, type SettingKey } from './setting-keys.ts';
import { CONFIG_FILE } from './settings/config-file.ts';

/** Takes the place of the file name in messages, and is removed from them. */
const PLACE = 'stored settings';

export interface Outcome {
  readonly config: Config;
  /** The stored settings that `config` has. */
  readonly applied: StoredSettings;
  /** For each of the others, the problem and the remedy. Unused settings are in neither. */
  readonly refused: ReadonlyMap<string, string>;
}

export function withStoredSettings(file: Config, node: NodeConfig, stored: StoredSettings = {}): Outcome {
  const refused = new Map<string, string>();
  const keys = Object.keys(stored).filter(
    (key) => appliesTo(key, node) && settingKey(key)?.scope !== 'unused',
  );
  const known = keys.filter((key) => settingKey(key)?.scope === 'cluster').sort();
  for (const key of keys.filter((one) => !known.includes(one)))
    refused.set(key, 'The release of this node cannot take it from the cluster. Upgrade the node.');
  if (known.length === 0) return { config: file, applied: {}, refused };
  const pick = (some: readonly string[]): StoredSettings =>
    Object.fromEntries(some.map((key) => [key, stored[key]]));
  const whole = orProblem(() => configWith(file, pick(known)));
  if ('value' in whole) return { config: whole.value, applied: pick(known), refused };
  let [config, taken, before] = [file, [] as readonly string[], -1];
  // A value may be valid only together with a later one, so the passes repeat until one adds nothing.
  while (taken.length > before) {
    before = taken.length;
    for (const key of known.filter((one) => !taken.includes(one))) {
      const tried = [...taken, key];
      const result = orProblem(() => configWith(file, pick(tried)));
      if ('value' in result) {
        [config, taken] = [result.value, tried];
        refused.delete(key);
      } else refused.set(key, result.problem);
    }
  }
  return { config, applied: pick(taken), refused };
}

/**
 * Converts the text of a command line to a valid value of the setting. The text may be JSON, a bare string,
 * or the items of a list with commas between them.
 */
export function parseValue({ key, setting }: SettingKey, text: string): Result<unknown> {
  const json = parsed<unknown>(
    is((value) => value !== null),
    text,
  );
  const items = text === '' ? [] : text.split(',').map((item) => item.trim());
  const isList = Array.isArray(setting.options.default);
  const [first, second] = isList ? [Array.isArray(json) ? json : items] : [json ?? text, text];
  const section = new Section({ file: PLACE, directory: '', overrides: {}, readSecret: () => '' }, {});
  const check = (value: unknown): Result<unknown> =>
    orProblem(() => {
      setting.parse(value, section, key);
      return value;
    });
  const result = check(first);
  // "1.3" and an account id are strings that look like numbers.
  const other = 'problem' in result && second !== undefined ? check(second) : result;
  return 'value' in other ? other : result;
}

type Result<T> = { readonly value: T } | { readonly problem: string };

function orProblem<T>(read: () => T): Result<T> {
  try {
    return { value: read() };
  } catch (error) {
    if (!isPredastoreError(error) || error.code !== 'invalid-config') throw error;
    // The advice about quotes is for files.
    return {
      problem: error.message.replace(`${PLACE}: `, '').replace(/Write it \w+ quotes\.$/, 'Correct it.'),
    };
  }
}

/** Throws `invalid-config`. It reads no file, because the input has the secrets that were read with it. */
function configWith(file: Config, values: StoredSettings): Config {
  const { input } = file;
  const read = (table: TomlTable): Config => {
    const readSecret = (path: string): string =>
      input.secrets.find((file) => file.path === path)?.secret ?? '';
    const root = new Section({ ...input, file: PLACE, readSecret }, table);
    const config = CONFIG_FILE.read(root);
    return { ...config, file: file.file, input: { ...input, table }, notices: root.notices };
  };
  let { table } = input;
  for (const [key, value] of Object.entries(values)) table = withValue(table, key.split('.'), value);
  const [before, after] = [read(input.table), read(table)];
  const added = after.notices.filter((notice) => !before.notices.includes(notice));
  const s3 = { ...after.s3, fileDomains: file.s3.fileDomains };
  return deepFreeze({ ...after, s3, notices: [...file.notices, ...added] });
}

function withValue(table: TomlTable, [name = '', ...rest]: readonly string[], value: unknown): TomlTable {
  const child = table[name];
  return {
    ...table,
    [name]: rest.length === 0 ? value : withValue(isTable(child) ? child : {}, rest, value),
  };
}
