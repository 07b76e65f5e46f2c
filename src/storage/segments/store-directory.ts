// The subdirectories of a store, and checks of its segment files that run before the store is opened. The
// state file (state-file.ts) is next to the subdirectories.

import { join } from 'node:path';
import { PredastoreError, isPredastoreError } from '../../base/core/errors.ts';
import type { Files } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { parseSegmentFileName } from './write/segment.ts';
import { onDisk } from './disk-errors.ts';
import { FILE_HEADER_BYTES } from './format/extent.ts';
import { decodeFileHeader } from './format/file-header.ts';

export const SEGMENTS_DIRECTORY = 'segments';
export const INDEX_DIRECTORY = 'index';

/** Checks whether a data directory contains segment files, without opening the store. */
export async function holdsSegments(files: Files, directory: string): Promise<boolean> {
  const names = (await ifExists(files.readdir(join(directory, SEGMENTS_DIRECTORY)))) ?? [];
  return names.some((name) => parseSegmentFileName(name) !== undefined);
}

/**
 * Throws `store-damaged` when a file in `directory` has an intact header that names another store, for
 * example after a restore from the wrong node's backup. Nothing in such a segment can be decrypted, so
 * without this check it would look empty and be removed.
 */
export async function rejectForeignSegments(files: Files, directory: string, storeId: Buffer): Promise<void> {
  for (const name of await onDisk('listing segments', files.readdir(directory))) {
    if (parseSegmentFileName(name) === undefined) continue;
    const path = join(directory, name);
    const owner = await onDisk('opening a segment', storeIdIn(files, path));
    if (owner === undefined || owner.equals(storeId)) continue;
    const cause = `${path} belongs to store ${owner.toString('hex')}, but the state file to store ${storeId.toString('hex')}`;
    const remedy =
      'Restore the state file that belongs to the segments, or move the foreign files to another directory.';
    throw new PredastoreError('store-damaged', `${cause}. ${remedy}`);
  }
}

/** `undefined` when the header is damaged or its sector cannot be read; opening the store logs that. */
async function storeIdIn(files: Files, path: string): Promise<Buffer | undefined> {
  const file = await files.open(path, 'read');
  try {
    const page = Buffer.alloc(FILE_HEADER_BYTES);
    return decodeFileHeader(page.subarray(0, await onDisk('reading a header', file.pread(page, 0)))).storeId;
  } catch (error) {
    if (isPredastoreError(error)) return undefined;
    throw error;
  } finally {
    await file.close();
  }
}
