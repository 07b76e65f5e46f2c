// Searches files for records of deleted KMS keys. It looks for their ids, because their secrets are no longer
// known.

import { createReadStream } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { DeletedKeys } from '../../../metadata/space/key-erasure.ts';
import { isDeviceError } from '../../../base/core/errors.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';

const CHUNK_BYTES = 256 * 1024;
/** Longer than any match, so that none is lost between two chunks. */
const OVERLAP_CHARACTERS = 64;
/** Views pack the last group of digits of an id, so only the groups before it are compared. */
const ID_PREFIX_CHARACTERS = 23;
const PATTERNS = {
  /** The subject of a key's record. Records of objects name the key too, but not like this. */
  subjects: /\$KV\.s3\.k\.kms\.([0-9a-f-]{23})/g,
  ids: /([0-9a-f]{8}(?:-[0-9a-f]{4}){3})/g,
} as const;

/** The regular files below a directory; none if it does not exist. */
export async function filesBelow(
  directory: string,
  isSkipped?: (path: string) => boolean,
): Promise<readonly string[]> {
  const entries = await ifExists(readdir(directory, { withFileTypes: true }));
  const files: string[] = [];
  for (const entry of entries ?? []) {
    const path = join(directory, entry.name);
    if (isSkipped?.(path) === true) continue;
    if (entry.isFile()) files.push(path);
    if (entry.isDirectory()) files.push(...(await filesBelow(path, isSkipped)));
  }
  return files;
}

/** Changes whenever the file is written or replaced; undefined if it is gone. */
export async function versionOfFile(path: string): Promise<string | undefined> {
  const found = await ifExists(stat(path, { bigint: true }));
  return found && `${found.ino} ${found.size} ${found.mtimeNs}`;
}

interface Searched {
  readonly version: string;
  readonly ids: ReadonlySet<string>;
}

export class KeySearch {
  readonly #pattern: RegExp;
  readonly #signal: AbortSignal;
  /** The files of the last search, which are not read again while they and the keys stay the same. */
  #searched = new Map<string, Searched>();

  constructor(pattern: keyof typeof PATTERNS, signal: AbortSignal) {
    this.#pattern = PATTERNS[pattern];
    this.#signal = signal;
  }

  /** Returns the ids that were found, for each file that has any. A file with a bad sector may have all. */
  async search(
    paths: readonly string[],
    { records, fingerprint }: DeletedKeys,
  ): Promise<ReadonlyMap<string, ReadonlySet<string>>> {
    const wanted = new Map(records.map(({ id }) => [id.slice(0, ID_PREFIX_CHARACTERS), id]));
    const searched = new Map<string, Searched>();
    for (const path of paths) {
      const version = `${await versionOfFile(path)} ${fingerprint}`;
      const known = this.#searched.get(path);
      const ids = known?.version === version ? known.ids : await ifExists(this.#idsIn(path, wanted));
      if (ids !== undefined) searched.set(path, { version, ids });
    }
    this.#searched = searched;
    return new Map([...searched].flatMap(([path, { ids }]) => (ids.size === 0 ? [] : [[path, ids]])));
  }

  async #idsIn(path: string, wanted: ReadonlyMap<string, string>): Promise<ReadonlySet<string>> {
    const ids = new Set<string>();
    const options = { encoding: 'latin1', highWaterMark: CHUNK_BYTES, signal: this.#signal } as const;
    let text = '';
    try {
      for await (const chunk of createReadStream(path, options) as AsyncIterable<string>) {
        text = text.slice(-OVERLAP_CHARACTERS) + chunk;
        for (const [, prefix = ''] of text.matchAll(this.#pattern)) {
          const id = wanted.get(prefix);
          if (id !== undefined) ids.add(id);
        }
      }
    } catch (error) {
      if (!isDeviceError(error)) throw error;
      return new Set(wanted.values());
    }
    return ids;
  }
}
