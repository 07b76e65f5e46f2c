// Finds the keys that rotations have left on a machine. It goes by their content, because operators and
// releases have given them different names.

import { lstat, readdir, readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { systemCodeOf } from '../../../base/core/errors.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { MASTER_KEY_BYTES } from '../../../base/platform/master-key.ts';
import { isKeptKey } from '../../../storage/data-directory/kept-keys.ts';

interface LeftKeys {
  /** The files of the configuration directory with one of the node's present or earlier keys. */
  readonly copies: readonly string[];
  /** Other files that have the form of a key. */
  readonly unknown: readonly string[];
}

/**
 * `own` are the files of the node in `directory`. No rotation writes elsewhere, so a copy in another place
 * may be a backup, or the key of another node. Candidates that are no regular files are ignored.
 */
export async function leftKeys(
  directory: string,
  own: readonly string[],
  candidates: readonly string[],
): Promise<LeftKeys> {
  const known = await Promise.all(own.map(contentIfKeySized));
  const found = new Map<string, string>();
  for (const path of candidates) {
    const content = await contentIfKeySized(path);
    if (content === undefined) continue;
    found.set(path, content);
    if (dirname(path) === directory && isKeptKey(path, Buffer.from(content, 'latin1'))) known.push(content);
  }
  const [copies, unknown]: [string[], string[]] = [[], []];
  for (const [path, content] of found) {
    if (dirname(path) === directory && content !== '' && known.includes(content)) copies.push(path);
    // A key is random bytes, so a password of the same length is not taken for one.
    else if (!/^[\t\n\r -~]+$/.test(content)) unknown.push(path);
  }
  return { copies, unknown };
}

/** The entries of a directory at any depth; none for a link, or a directory that this user cannot read. */
export async function pathsBelow(path: string): Promise<readonly string[]> {
  if ((await ifExists(lstat(path), ['EACCES']))?.isDirectory() !== true) return [];
  const entries = (await ifExists(readdir(path, { withFileTypes: true }), ['EACCES'])) ?? [];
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
