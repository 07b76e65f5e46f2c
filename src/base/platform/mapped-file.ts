// Reads a file that LMDB maps into memory. In the map, a sector that the disk cannot read ends the process
// with SIGBUS, and a page of a hung disk blocks the main thread. A read on the thread pool reports the first
// as an error, and leaves the pages in the page cache, from which the kernel may evict them again.

import { isDeviceError } from '../core/errors.ts';
import { PAGE_BYTES, type OpenFile } from './files.ts';
import { areInFreePages } from './lmdb-pages.ts';

/** A hard disk reads this much in about a second. A start reads a larger file only after a crash. */
export const ALWAYS_READ_BYTES = 64 * 1024 * 1024;
const PIECE_BYTES = 1024 * 1024;
/** A hard disk takes seconds to report each bad sector, so a file with more counts as unreadable. */
export const BAD_PAGES_MAX = 16;

interface ReadPlan {
  /** The read ends early once this is false. */
  readonly isWanted?: (() => boolean) | undefined;
  /**
   * Avoids read-ahead. Linux caches read-ahead data in pages of up to 2 MiB, and each later 4 KiB write would
   * pay for a whole one.
   */
  readonly isBackwards?: boolean;
  /** Accepts a bad sector in a free page. LMDB never reads it, and the next write of that page repairs it. */
  readonly skipsFreePages?: boolean;
}

/** Reads the first `bytes`, and returns how many it has read. Rejects if a piece fails twice. */
export async function readMappedFile(
  file: Pick<OpenFile, 'pread'>,
  bytes: number,
  { isWanted = () => true, isBackwards = false, skipsFreePages = false }: ReadPlan = {},
): Promise<number> {
  const buffer = Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, bytes));
  const pieces = Math.ceil(bytes / PIECE_BYTES);
  const badPages = new Map<number, unknown>();
  let read = 0;
  for (let step = 0; step < pieces && isWanted(); step += 1) {
    const at = (isBackwards ? pieces - 1 - step : step) * PIECE_BYTES;
    const piece = buffer.subarray(0, bytes - at);
    read += await file.pread(piece, at).catch((error: unknown) => {
      if (!isDeviceError(error)) throw error;
      return skipsFreePages ? readPages(file, piece, at, badPages) : file.pread(piece, at);
    });
  }
  if (badPages.size > 0 && !(await areInFreePages(file, [...badPages.keys()])))
    throw badPages.values().next().value;
  return read;
}

/** Reads a piece page by page, and adds the position and the error of each bad one to `badPages`. */
async function readPages(
  file: Pick<OpenFile, 'pread'>,
  piece: Buffer,
  start: number,
  badPages: Map<number, unknown>,
): Promise<number> {
  let read = 0;
  for (let at = 0; at < piece.length; at += PAGE_BYTES) {
    try {
      read += await file.pread(piece.subarray(at, at + PAGE_BYTES), start + at);
    } catch (error) {
      if (!isDeviceError(error) || badPages.size === BAD_PAGES_MAX) throw error;
      badPages.set(start + at, error);
    }
  }
  return read;
}
