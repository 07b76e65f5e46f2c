// Names the file of a view and checks whether LMDB can open it without crashing.
//
// LMDB maps its file and trusts the contents, so a foreign, truncated or unreadable file kills the process
// with a signal instead of causing an error. This module therefore first checks the two meta pages and the
// length they declare, and reads the file. An unreadable page counts against it only if it holds data.

import { truncate } from 'node:fs/promises';
import { isDeviceError, messageOf, PredastoreError } from '../../base/core/errors.ts';
import { VIEW_RESERVE_BYTES } from '../../base/core/limits.ts';
import { systemFiles, type OpenFile } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { declaredFileBytes, readMetaPages } from '../../base/platform/lmdb-meta-pages.ts';
import { isRepairable, repairUnusedPages } from '../../base/platform/lmdb-repair.ts';
import type { Logger } from '../../base/platform/log.ts';
import { readMappedFile } from '../../base/platform/mapped-file.ts';
import { VIEW_PAGE_BYTES } from '../rows/view-tables.ts';

export const VIEW_VERSION = 10;
/**
 * Earlier releases discard a view that they cannot read, although it may hold the only copy of its records.
 * Each new format therefore has a file name that they do not look for.
 */
export const VIEW_FILE = `view-${VIEW_VERSION}.lmdb`;

/**
 * LMDB does not write pages that a transaction allocated at the end of the file and freed again. One such
 * page is rare, and several have never been observed.
 */
const UNWRITTEN_BYTES_MAX = 256 * VIEW_PAGE_BYTES;
const KEPT_RESERVE_BYTES = 256 * VIEW_PAGE_BYTES;

export const UNREADABLE_REMEDY =
  'Check the disk. If the error persists, stop the node and run `predastore recover`';

/** The view has a bad sector, or its disk has a fault that may pass. That is no evidence of corruption. */
export class UnreadableViewError extends PredastoreError {
  readonly path: string;
  readonly problem: string;
  /** The unreadable pages hold no data, and only a dry run has kept them from being written again. */
  readonly isRepairable: boolean;

  constructor(path: string, cause: unknown, isRepairable: boolean) {
    const what = isRepairable ? `a page of ${path} that holds no data` : path;
    const problem = `the disk cannot read ${what} (${messageOf(cause)})`;
    super('metadata-unavailable', `${problem}. ${UNREADABLE_REMEDY}.`, cause);
    this.path = path;
    this.problem = problem;
    this.isRepairable = isRepairable;
  }
}

export interface FileCheck {
  /** A larger view is not searched for bad sectors. Default: no limit. */
  readonly readBytesMax?: number;
  /** Reports repairs. */
  readonly logger?: Logger;
  /** No unreadable page is then written again. Default false. */
  readonly isDryRun?: boolean;
}

/**
 * Returns true for a file that LMDB can open safely, an empty file or a missing one. A harmlessly short file
 * is extended with zeros, because reading past its end would kill the process. If those pages held data,
 * reading them is then an ordinary error. Rejects with UnreadableViewError if the disk cannot read a page in
 * use. Other unreadable pages are written again, so nothing may have the view open.
 */
export async function canBeOpened(
  path: string,
  { readBytesMax = Infinity, logger, isDryRun = false }: FileCheck = {},
): Promise<boolean> {
  // Other errors, such as a lack of descriptors or permissions, are no evidence against the file.
  const file = await ifExists(systemFiles.open(path, 'read'));
  if (file === undefined) return true;
  try {
    return await checkFile(file, path, { readBytesMax, skipsFreePages: false }).catch(
      async (error: unknown) => {
        if (!isDeviceError(error)) throw error;
        if (!isDryRun) await repair(path, logger);
        return checkFile(file, path, { readBytesMax, skipsFreePages: true });
      },
    );
  } catch (error) {
    if (!isDeviceError(error)) throw error;
    throw new UnreadableViewError(path, error, isDryRun && (await isRepairable(systemFiles, path)));
  } finally {
    await file.close();
  }
}

async function checkFile(
  file: OpenFile,
  path: string,
  { readBytesMax, skipsFreePages }: { readonly readBytesMax: number; readonly skipsFreePages: boolean },
): Promise<boolean> {
  const size = await file.sizeBytes();
  if (size === 0) return true;
  const bytes = Number(declaredFileBytes(await readMetaPages(file)) ?? Infinity);
  if (size + UNWRITTEN_BYTES_MAX < bytes) return false;
  if (bytes <= readBytesMax) await readMappedFile(file, bytes, { isBackwards: true, skipsFreePages });
  if (size < bytes) await truncate(path, bytes);
  return true;
}

/** A failure is only logged, because the view may be usable without the repair. */
function repair(path: string, logger: Logger | undefined): Promise<void> {
  return repairUnusedPages(systemFiles, path).then(
    (pages) => {
      if (pages > 0)
        logger?.warn('Rewrote unreadable pages of the metadata view that held no data. Check the disk.', {
          path,
          pages,
        });
    },
    (error: unknown) => {
      logger?.warn('Cannot repair the unreadable pages of the metadata view', {
        path,
        reason: messageOf(error),
      });
    },
  );
}

/**
 * Gives most of the zeros at the end of a view back to the file system. Nothing may write the view meanwhile.
 * The bytes are read first, because a damaged meta page may declare too short a length.
 */
export async function releaseViewReserve(path: string): Promise<void> {
  const file = await ifExists(systemFiles.open(path, 'read'));
  if (file === undefined) return;
  try {
    const keptBytes = Number(declaredFileBytes(await readMetaPages(file)) ?? Infinity) + KEPT_RESERVE_BYTES;
    const spareBytes = (await file.sizeBytes()) - keptBytes;
    if (spareBytes <= 0 || spareBytes > VIEW_RESERVE_BYTES) return;
    const spare = Buffer.alloc(spareBytes);
    await file.pread(spare, keptBytes);
    if (spare.equals(Buffer.alloc(spareBytes))) await truncate(path, keptBytes);
  } finally {
    await file.close();
  }
}
