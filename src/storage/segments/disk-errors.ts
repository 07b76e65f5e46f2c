// Maps file system errors to the store's error codes, `store-full` and `store-failed`.

import { PredastoreError, isPredastoreError, messageOf, systemCodeOf } from '../../base/core/errors.ts';

/** No room: the device is full or the quota is used up. */
const FULL_CODES = new Set(['ENOSPC', 'EDQUOT']);

/**
 * Maps a lack of space to `store-full` and any other failure to `store-failed`. A PredastoreError passes
 * through.
 */
export function diskError(what: string, error: unknown): PredastoreError {
  if (isPredastoreError(error)) return error;
  const code = FULL_CODES.has(systemCodeOf(error) ?? '') ? 'store-full' : 'store-failed';
  return new PredastoreError(code, `${what}: ${messageOf(error)}`, error);
}

/** Runs a disk operation, and maps its failure with `diskError`. */
export async function onDisk<T>(what: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    throw diskError(what, error);
  }
}
