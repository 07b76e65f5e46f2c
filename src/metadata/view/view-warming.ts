// Reads the file of the view once after startup to warm the page cache.
//
// A cold lookup waits for several disk reads in sequence, while reading the whole file takes seconds. The
// file is not read if it is larger than three quarters of the free memory.

import { freemem } from 'node:os';
import { messageOf } from '../../core/errors.ts';
import { systemFiles, type Files } from '../../platform/files.ts';
import type { Logger } from '../../platform/log.ts';

const PIECE_BYTES = 1024 * 1024;
/** Of the free memory. */
const SHARE_MAX = 0.75;

export interface WarmingOptions {
  readonly path: string;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  readonly files?: Pick<Files, 'open'>;
  readonly freeBytes?: () => number;
}

/** Bytes read. Never rejects: without it everything works, slower. */
export async function warmView(options: WarmingOptions): Promise<number> {
  const { path, logger, signal, files = systemFiles, freeBytes = freemem } = options;
  let read = 0;
  try {
    const file = await files.open(path, 'read');
    try {
      const size = await file.sizeBytes();
      if (size > freeBytes() * SHARE_MAX) {
        logger.info('the metadata view does not fit into memory: the first reads are slower', {
          bytes: size,
        });
        return 0;
      }
      const piece = Buffer.allocUnsafeSlow(PIECE_BYTES);
      // From the end: what Linux reads ahead it keeps in pages of up to 2 MiB, and each later write of 4 KiB
      // pays for all of one.
      for (let at = size - (size % PIECE_BYTES); at >= 0 && !signal.aborted; at -= PIECE_BYTES)
        read += await file.pread(piece, at);
    } finally {
      await file.close();
    }
  } catch (error) {
    logger.warn('failed to preload the metadata view into the page cache', { reason: messageOf(error) });
  }
  return read;
}
