// Turns the absence of a file into a value. It is apart from files.ts, which loads the native core, so that
// commands start without that.

import { systemCodeOf } from '../core/errors.ts';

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
