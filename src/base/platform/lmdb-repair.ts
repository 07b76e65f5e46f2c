// Repairs an LMDB file whose bad sectors lie in pages without data.
//
// LMDB writes rows only to free pages, so those are the ones that a power cut can leave unreadable. A write
// of the whole page makes the disk replace the sector, and needs no room for a copy. To skip the page would
// not be enough: Linux caches up to 2 MiB as one unit, all of which is unreadable while one sector is.
//
// Invariant: a page is written only if the disk cannot read it, and the last transaction does not need it.

import { isDeviceError } from '../core/errors.ts';
import { PAGE_BYTES, type Files, type OpenFile } from './files.ts';
import { areInFreePages } from './lmdb-pages.ts';
import { BAD_PAGES_MAX } from './mapped-file.ts';
import { META_PAGES, olderMetaPage, readMeta } from './lmdb-meta-pages.ts';

const PIECE_BYTES = 256 * PAGE_BYTES;
/** A page begins with its number (8 bytes) and the transaction that wrote it (8). */
const WRITER_AT = 8;

/** Returns the number of pages that it has written. Nothing may be writing the file. */
export async function repairUnusedPages(files: Files, path: string): Promise<number> {
  const file = await files.open(path, 'update');
  try {
    const reader = new PageReader(files, path, file);
    const contents = await replacementPages(reader, await file.sizeBytes());
    if (contents.size === 0) return 0;
    // A power cut must not bring back the transaction before the last one, which may need these pages.
    await file.datasync();
    let written = 0;
    for (const [position, page] of contents) {
      // The error may have passed, or a node that no lock excludes may have begun to use the page.
      if (await reader.isReadable(Buffer.alloc(PAGE_BYTES), position)) continue;
      await file.pwrite(page, position);
      written += 1;
    }
    await file.datasync();
    return written;
  } finally {
    await file.close();
  }
}

/** Whether the file has unreadable pages, and `repairUnusedPages` would write all of them. Only reads. */
export async function isRepairable(files: Files, path: string): Promise<boolean> {
  const file = await files.open(path, 'read');
  try {
    return (await replacementPages(new PageReader(files, path, file), await file.sizeBytes())).size > 0;
  } catch (error) {
    if (!isDeviceError(error)) throw error;
    return false;
  } finally {
    await file.close();
  }
}

/** By position. Empty if one of the unreadable pages may hold data. */
async function replacementPages(reader: PageReader, sizeBytes: number): Promise<Map<number, Buffer>> {
  const { bad, lastWriter } = await scan(reader, sizeBytes);
  const [first] = bad;
  if (first === undefined || bad.length > BAD_PAGES_MAX) return new Map();
  if (first >= META_PAGES * PAGE_BYTES) {
    const zeros = Buffer.alloc(PAGE_BYTES);
    return new Map((await areInFreePages(reader, bad)) ? bad.map((position) => [position, zeros]) : []);
  }
  if (bad.length > 1) return new Map();
  const other = Buffer.alloc(PAGE_BYTES);
  await reader.pread(other, PAGE_BYTES - first);
  const meta = readMeta(other);
  // Every transaction writes other pages before its meta page. If none is newer, the older meta page is bad.
  return new Map(meta?.transaction === lastWriter ? [[first, olderMetaPage(meta, first / PAGE_BYTES)]] : []);
}

interface Scan {
  /** The positions of the unreadable pages. The scan ends when there are too many. */
  readonly bad: readonly number[];
  /** The last transaction that has written a page other than a meta page. */
  readonly lastWriter: bigint;
}

async function scan(reader: PageReader, sizeBytes: number): Promise<Scan> {
  const bad: number[] = [];
  let lastWriter = -1n;
  const piece = Buffer.alloc(PIECE_BYTES);
  for (let start = 0; start < sizeBytes; start += PIECE_BYTES) {
    const isRead = await reader.isReadable(piece, start);
    for (let at = start; at < Math.min(start + PIECE_BYTES, sizeBytes); at += PAGE_BYTES) {
      const page = piece.subarray(at - start, at - start + PAGE_BYTES);
      if (!isRead && !(await reader.isReadable(page, at))) bad.push(at);
      else if (writerOf(page, at / PAGE_BYTES) > lastWriter) lastWriter = writerOf(page, at / PAGE_BYTES);
      if (bad.length > BAD_PAGES_MAX) return { bad, lastWriter };
    }
  }
  return { bad, lastWriter };
}

/** -1 for a meta page, and for one without a header, such as the second page of a large value. */
function writerOf(page: Buffer, number: number): bigint {
  const hasHeader = number >= META_PAGES && page.readBigUInt64LE() === BigInt(number);
  return hasHeader ? page.readBigUInt64LE(WRITER_AT) : -1n;
}

/** Reads single pages past the page cache where that has failed, so that only a bad page is unreadable. */
class PageReader implements Pick<OpenFile, 'pread'> {
  readonly #files: Files;
  readonly #path: string;
  readonly #file: OpenFile;
  readonly #failedPieces = new Set<number>();

  constructor(files: Files, path: string, file: OpenFile) {
    this.#files = files;
    this.#path = path;
    this.#file = file;
  }

  async pread(into: Uint8Array, position: number): Promise<number> {
    const isUncached = into.length === PAGE_BYTES && this.#failedPieces.has(pieceOf(position));
    const page = isUncached ? await this.#files.readUncached?.(this.#path, position) : undefined;
    return page?.copy(into) ?? this.#file.pread(into, position);
  }

  isReadable(into: Uint8Array, position: number): Promise<boolean> {
    return this.pread(into, position).then(
      () => true,
      (error: unknown) => {
        if (!isDeviceError(error)) throw error;
        this.#failedPieces.add(pieceOf(position));
        return false;
      },
    );
  }
}

const pieceOf = (position: number): number => Math.floor(position / PIECE_BYTES);
