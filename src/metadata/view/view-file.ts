// Names the file of a view and checks whether LMDB can open it without crashing.
//
// LMDB maps its file and trusts the contents, so a foreign, truncated or unreadable file kills the process
// with a signal instead of causing an error. This module therefore first checks the two meta pages and the
// length they declare, and reads the file.
//
// A meta page has a page header (24 bytes), magic (4), version (4), address (8), map size (8), two tables of
// 48 bytes (the first begins with the page size), the last page number (8) and the transaction id (8). LMDB
// uses native byte order, and all supported platforms are little-endian.

import { truncate } from 'node:fs/promises';
import { isDeviceError, messageOf, PredastoreError } from '../../base/core/errors.ts';
import { VIEW_RESERVE_BYTES } from '../../base/core/limits.ts';
import { systemFiles, type OpenFile } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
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
const META_PAGES = 2;
const MAGIC = 0xbeefc0de;
const MAGIC_AT = 24;
const PAGE_SIZE_AT = MAGIC_AT + 24;
const LAST_PAGE_AT = MAGIC_AT + 24 + 96;
const TRANSACTION_AT = LAST_PAGE_AT + 8;

export const UNREADABLE_REMEDY =
  'Check the disk. If the error persists, stop the node and run `predastore recover`';

/** The view has a bad sector, or its disk has a fault that may pass. That is no evidence of corruption. */
export class UnreadableViewError extends PredastoreError {
  readonly problem: string;

  constructor(problem: string, cause?: unknown) {
    super('metadata-unavailable', `${problem}. ${UNREADABLE_REMEDY}.`, cause);
    this.problem = problem;
  }
}

interface Meta {
  readonly transaction: bigint;
  readonly bytes: bigint;
}

/**
 * Returns true for a file that LMDB can open safely, an empty file or a missing one. A harmlessly short file
 * is extended with zeros, because reading past its end would kill the process. If those pages held data,
 * reading them is then an ordinary error. Rejects with UnreadableViewError if the disk cannot read a page in
 * use, which is not tested for a view above `readBytesMax`.
 */
export async function canBeOpened(path: string, readBytesMax = Infinity): Promise<boolean> {
  // Other errors, such as a lack of descriptors or permissions, are no evidence against the file.
  const file = await ifExists(systemFiles.open(path, 'read'));
  if (file === undefined) return true;
  try {
    const size = await file.sizeBytes();
    if (size === 0) return true;
    await requireReadable(file, path, META_PAGES * VIEW_PAGE_BYTES);
    const bytes = Number(declaredFileBytes(await readMetaPages(file)) ?? Infinity);
    if (size + UNWRITTEN_BYTES_MAX < bytes) return false;
    if (bytes <= readBytesMax) await requireReadable(file, path, bytes);
    if (size < bytes) await truncate(path, bytes);
    return true;
  } finally {
    await file.close();
  }
}

async function requireReadable(file: OpenFile, path: string, bytes: number): Promise<void> {
  try {
    await readMappedFile(file, bytes, { isBackwards: true });
  } catch (error) {
    if (!isDeviceError(error)) throw error;
    throw new UnreadableViewError(`the disk cannot read ${path} (${messageOf(error)})`, error);
  }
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

/** A short file is padded with zeros, which are not a valid meta page. */
export async function readMetaPages(file: Pick<OpenFile, 'pread'>): Promise<Buffer> {
  const pages = Buffer.alloc(META_PAGES * VIEW_PAGE_BYTES);
  await file.pread(pages, 0);
  return pages;
}

/** The file length that the meta pages declare; undefined if they are invalid. */
export function declaredFileBytes(metaPages: Buffer): bigint | undefined {
  const first = readMeta(metaPages.subarray(0, VIEW_PAGE_BYTES));
  const second = readMeta(metaPages.subarray(VIEW_PAGE_BYTES));
  if (first === undefined || second === undefined) return undefined;
  return first.transaction > second.transaction ? first.bytes : second.bytes;
}

function readMeta(page: Buffer): Meta | undefined {
  if (page.readUInt32LE(MAGIC_AT) !== MAGIC || page.readUInt32LE(PAGE_SIZE_AT) !== VIEW_PAGE_BYTES)
    return undefined;
  return {
    transaction: page.readBigUInt64LE(TRANSACTION_AT),
    bytes: (page.readBigUInt64LE(LAST_PAGE_AT) + 1n) * BigInt(VIEW_PAGE_BYTES),
  };
}
