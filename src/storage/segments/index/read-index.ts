// Reads the file of an index without its memory map, to find bad sectors and to fill the page cache.

import { join } from 'node:path';
import { isDeviceError, messageOf } from '../../../base/core/errors.ts';
import type { Files } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { repairUnusedPages } from '../../../base/platform/lmdb-repair.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { readMappedFile } from '../../../base/platform/mapped-file.ts';
import { INDEX_DIRECTORY } from '../store-directory.ts';

interface ReadPlan {
  /** Nothing of a larger index is read. */
  readonly bytesMax?: number;
  /** The read ends early once this is false. */
  readonly isWanted?: () => boolean;
  /** Default true. */
  readonly skipsFreePages?: boolean;
}

const pathOf = (directory: string): string => join(directory, INDEX_DIRECTORY, 'data.mdb');

/** If the disk fails to read a page in use, this resolves with a clause that names the file. */
export async function readIndex(
  files: Files,
  directory: string,
  { bytesMax = Infinity, isWanted, skipsFreePages = true }: ReadPlan = {},
): Promise<string | undefined> {
  const path = pathOf(directory);
  const file = await ifExists(files.open(path, 'read'));
  if (file === undefined) return undefined;
  try {
    const sizeBytes = await file.sizeBytes();
    if (sizeBytes > bytesMax) return undefined;
    return await readMappedFile(file, sizeBytes, { isWanted, skipsFreePages }).then(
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

/** Like `readIndex`, but it writes unreadable pages without data again. Nothing may have the index open. */
export async function readAndRepairIndex(
  {
    files,
    directory,
    logger,
  }: { readonly files: Files; readonly directory: string; readonly logger: Logger },
  bytesMax: number,
): Promise<string | undefined> {
  if ((await readIndex(files, directory, { bytesMax, skipsFreePages: false })) === undefined)
    return undefined;
  const path = pathOf(directory);
  try {
    const pages = await repairUnusedPages(files, path);
    if (pages > 0)
      logger.warn('rewrote unreadable pages of an index that held no data: check the disk', { path, pages });
  } catch (error) {
    // The index may be usable without the repair.
    logger.warn('cannot repair the unreadable pages of an index', { path, reason: messageOf(error) });
  }
  return readIndex(files, directory);
}
