// Keeps the keys that a rotation replaces, beside the encryption key file, and finds them again.
//
// Invariant: the name of a kept key follows from its content, so keeping one never replaces another.

import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCodeOf } from '../../base/core/errors.ts';
import { PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { deriveSecret, loadMasterKey } from '../../base/platform/master-key.ts';

const NAME_BYTES = 8;
const KEPT_NAME = /^(encryption|cluster)-[0-9a-f]{16}\.key$/;

export type KeyRole = 'encryption' | 'cluster';

export interface KeyFile {
  readonly path: string;
  readonly key: Buffer;
}

/** Resolves with the path of the copy, which has the owner of the encryption key file. */
export async function keepKey(encryptionKeyFile: string, role: KeyRole, key: Buffer): Promise<string> {
  const path = join(dirname(encryptionKeyFile), keptName(role, key));
  await replaceFile(path, key, PRIVATE_MODE, await stat(encryptionKeyFile));
  return path;
}

/** Whether the name of the file follows from `content`, which shows that `keepKey` has written it. */
export function isKeptKey(path: string, content: Buffer): boolean {
  const role = roleOfKept(path);
  return role !== undefined && basename(path) === keptName(role, content);
}

function keptName(role: KeyRole, key: Buffer): string {
  return `${role}-${deriveSecret(key, 'kept key name v1', NAME_BYTES).toString('hex')}.key`;
}

/** Undefined for a file that `keepKey` has not named. */
export function roleOfKept(path: string): KeyRole | undefined {
  return KEPT_NAME.exec(basename(path))?.[1] as KeyRole | undefined;
}

/** The usable `.key` files beside the encryption key file. The caller overwrites the keys after use. */
export async function keyFilesBeside(encryptionKeyFile: string): Promise<readonly KeyFile[]> {
  const directory = dirname(encryptionKeyFile);
  const names = (await ifExists(readdir(directory), ['EACCES'])) ?? [];
  const found: KeyFile[] = [];
  for (const name of names.filter((one) => one.endsWith('.key')).sort()) {
    const path = join(directory, name);
    try {
      found.push({ path, key: await loadMasterKey(path) });
    } catch (error) {
      // Keys of other kinds, such as that of a certificate, have the same ending.
      if (errorCodeOf(error) !== 'invalid-key-file') throw error;
    }
  }
  return found;
}
