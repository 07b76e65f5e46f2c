// Keeps the index of a disk in the page cache, by reading it on the thread pool from time to time. Lookups
// read the index through a memory map on the main thread, where a missing page of a hung disk would block the
// whole node. The kernel may still evict pages between two readings.

import { join } from 'node:path';
import type { Files } from '../../base/platform/files.ts';
import { INDEX_DIRECTORY } from '../segments/store-directory.ts';

const CHUNK_BYTES = 256 * 1024;

/** Reads nothing of an index that is larger than `bytesMax`, and ends early once `isWanted` is false. */
export async function cacheIndex(
  files: Files,
  directory: string,
  { bytesMax, isWanted }: { readonly bytesMax: number; readonly isWanted: () => boolean },
): Promise<void> {
  const file = await files.open(join(directory, INDEX_DIRECTORY, 'data.mdb'), 'read');
  try {
    const sizeBytes = await file.sizeBytes();
    if (sizeBytes > bytesMax) return;
    const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
    for (let at = 0; at < sizeBytes && isWanted(); at += CHUNK_BYTES) await file.pread(chunk, at);
  } finally {
    await file.close();
  }
}
