// Turns the absence of a file into a value. It is apart from files.ts, which loads the native core, so that
// commands start without that.

import { statSync } from 'node:fs';
import { systemCodeOf } from '../core/errors.ts';

/**
 * Like `existsSync`, but a disk error propagates. Use it where the caller replaces what seems to be absent.
 * A path that this user cannot reach counts as absent, because the user cannot replace it either.
 */
export function pathExists(path: string): boolean {
  try {
    statSync(path);
    return true;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(systemCodeOf(error) ?? '')) return false;
    throw error;
  }
}

/** Resolves with undefined if `work` fails with ENOENT or one of `otherCodes`. Other errors propagate. */
export async function ifExists<T>(
  work: Promise<T>,
  otherCodes: readonly string[] = [],
): Promise<T | undefined> {
  try {
    return await work;
  } catch (error) {
    const code = systemCodeOf(error) ?? '';
    if (code === 'ENOENT' || otherCodes.includes(code)) return undefined;
    throw error;
  }
}
