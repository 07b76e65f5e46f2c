// Finds the keys that rotations have left on a machine. It goes by their content, because operators and
// releases have given them different names.

import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCodeOf } from '../../../base/core/errors.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { MASTER_KEY_BYTES } from '../../../base/platform/master-key.ts';

interface LeftKeys {
  /** Files with the content of one of the node's keys. */
  readonly copies: readonly string[];
  /** Other files that have the form of a key. */
  readonly unknown: readonly string[];
}

/** `own` are the files of the node. Those of `candidates` that are no regular files are ignored. */
export async function leftKeys(own: readonly string[], candidates: readonly string[]): Promise<LeftKeys> {
  const known = await Promise.all(own.map(contentIfKeySized));
  const [copies, unknown]: [string[], string[]] = [[], []];
  for (const path of candidates) {
    const content = await contentIfKeySized(path);
    if (content === undefined) continue;
    if (content !== '' && known.includes(content)) copies.push(path);
    // A key is random bytes, so a password of the same length is not taken for one.
    else if (!/^[\t\n\r -~]+$/.test(content)) unknown.push(path);
  }
  return { copies, unknown };
}

/** The entries of a directory at any depth; none if it is no directory that this user can read. */
export async function pathsBelow(path: string): Promise<readonly string[]> {
  const entries = await readdir(path, { withFileTypes: true }).catch((error: unknown) => {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(systemCodeOf(error) ?? '')) return [];
    throw error;
  });
  const paths = entries.map(({ name }) => join(path, name));
  for (const entry of entries.filter((one) => one.isDirectory()))
    paths.push(...(await pathsBelow(join(path, entry.name))));
  return paths;
}

/** Empty if this user may not read the file. */
async function contentIfKeySized(path: string): Promise<string | undefined> {
  const found = await ifExists(stat(path));
  if (found?.isFile() !== true || found.size !== MASTER_KEY_BYTES) return undefined;
  return readFile(path, 'latin1').catch((error: unknown) => {
    if (systemCodeOf(error) === 'EACCES') return '';
    throw error;
  });
}
