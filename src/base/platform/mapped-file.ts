// Reads a file that LMDB maps into memory. In the map, a sector that the disk cannot read ends the process
// with SIGBUS, and a page of a hung disk blocks the main thread. A read on the thread pool reports the first
// as an error, and leaves the pages in the page cache, from which the kernel may evict them again.

import { isDeviceError } from '../core/errors.ts';
import type { OpenFile } from './files.ts';

/** A hard disk reads this much in about a second. A start reads a larger file only after a crash. */
export const ALWAYS_READ_BYTES = 64 * 1024 * 1024;
const PIECE_BYTES = 1024 * 1024;

interface ReadPlan {
  /** The read ends early once this is false. */
  readonly isWanted?: (() => boolean) | undefined;
  /**
   * Avoids read-ahead. Linux caches read-ahead data in pages of up to 2 MiB, and each later 4 KiB write would
   * pay for a whole one.
   */
  readonly isBackwards?: boolean;
}

/** Reads the first `bytes`, and returns how many it has read. Rejects if a piece fails twice. */
export async function readMappedFile(
  file: Pick<OpenFile, 'pread'>,
  bytes: number,
  { isWanted = () => true, isBackwards = false }: ReadPlan = {},
): Promise<number> {
  const buffer = Buffer.allocUnsafeSlow(Math.min(PIECE_BYTES, bytes));
  const pieces = Math.ceil(bytes / PIECE_BYTES);
  let read = 0;
  for (let step = 0; step < pieces && isWanted(); step += 1) {
    const at = (isBackwards ? pieces - 1 - step : step) * PIECE_BYTES;
    const piece = buffer.subarray(0, bytes - at);
    read += await file.pread(piece, at).catch((error: unknown) => {
      if (!isDeviceError(error)) throw error;
      return file.pread(piece, at);
    });
  }
  return read;
}
