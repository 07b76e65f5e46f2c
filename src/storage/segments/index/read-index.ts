// Reads the file of an index without its memory map, to find bad sectors and to fill the page cache.

import { join } from 'node:path';
import { isDeviceError, messageOf } from '../../../base/core/errors.ts';
import type { Files } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { readMappedFile } from '../../../base/platform/mapped-file.ts';
import { INDEX_DIRECTORY } from '../store-directory.ts';

/**
 * If the disk fails to read a page in use, this resolves with a clause that names the file. It reads nothing
 * of an index that is larger than `bytesMax`, and ends early once `isWanted` is false.
 */
export async function readIndex(
  files: Files,
  directory: string,
  { bytesMax = Infinity, isWanted }: { readonly bytesMax?: number; readonly isWanted?: () => boolean } = {},
): Promise<string | undefined> {
  const path = join(directory, INDEX_DIRECTORY, 'data.mdb');
  const file = await ifExists(files.open(path, 'read'));
  if (file === undefined) return undefined;
  try {
    const sizeBytes = await file.sizeBytes();
    if (sizeBytes > bytesMax) return undefined;
    return await readMappedFile(file, sizeBytes, { isWanted, skipsFreePages: true }).then(
      () => undefined,
      (error: unknown) => {
        if (!isDeviceError(error)) throw error;
        return `${path} cannot be read (${messageOf(error)})`;
      },
    );
  } finally {
    await file.close();
  }
}
