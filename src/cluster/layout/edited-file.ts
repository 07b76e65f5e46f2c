// Notices that the configuration file was edited after this node read it. The edit takes effect only at the
// next start, or prevents that start. The file is parsed again only when its size or time has changed.
//
// Invariant: the results name keys but never values, which may be secrets.

import { statSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { isPredastoreError, messageOf } from '../../base/core/errors.ts';
import type { StoredSettings } from '../../contracts/cluster-record.ts';
import type { Config } from '../../contracts/config/config.ts';
import { extraFileOf } from '../../contracts/config/extra-file.ts';
import { loadConfig } from '../../contracts/config/load-config.ts';
import { isTable } from '../../contracts/config/schema.ts';
import { LAYOUT_TABLES } from '../../contracts/config/setting-keys.ts';

export const NEEDS_RESTART = 'The node needs a restart to apply';
export const UNUSABLE =
  'The node would not start with its file as it is now. Run "predastore config check --local" on its machine.';

export class EditedFile {
  readonly #loaded: Config;
  /** It starts as that of missing files, so the first look parses a file that exists. */
  #stamp = '';
  /** Undefined while the file is unusable. */
  #changedKeys: readonly string[] | undefined = [];

  constructor(loaded: Config) {
    this.#loaded = loaded;
  }

  /** An edit of a key in `overridden` changes nothing, because the cluster sets that key. */
  problems(overridden: StoredSettings): readonly string[] {
    this.#look();
    const keys = this.#changedKeys?.filter((key) => !Object.hasOwn(overridden, key));
    if (keys === undefined) return [UNUSABLE];
    if (keys.length === 0) return [];
    return [`${NEEDS_RESTART} the edit of ${keys.join(', ')} in its file.`];
  }

  #look(): void {
    const { file, input } = this.#loaded;
    const stamp = stampOf(file) + stampOf(extraFileOf(file));
    // The cause of a failure may be in a secret file, which the stamp does not cover.
    if (stamp === this.#stamp && this.#changedKeys !== undefined) return;
    this.#stamp = stamp;
    try {
      const keys = differingKeys(input.table, loadConfig(file, input.overrides).input.table, []);
      this.#changedKeys = keys.filter((key) => !LAYOUT_TABLES.includes(key.split('.')[0] ?? ''));
    } catch (error) {
      if (!isPredastoreError(error)) throw error;
      this.#changedKeys = undefined;
    }
  }
}

function stampOf(path: string): string {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    return stats === undefined ? '' : `${stats.ino} ${stats.size} ${stats.ctimeMs};`;
  } catch (error) {
    return messageOf(error);
  }
}

function differingKeys(before: unknown, after: unknown, path: readonly string[]): readonly string[] {
  if (isDeepStrictEqual(before, after)) return [];
  const [old = {}, current = {}] = [before, after];
  if (!isTable(old) || !isTable(current)) return [path.join('.')];
  const names = new Set([...Object.keys(old), ...Object.keys(current)]);
  return [...names].flatMap((name) => differingKeys(old[name], current[name], [...path, name]));
}
