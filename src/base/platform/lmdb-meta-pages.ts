// Reads the two meta pages at the beginning of an LMDB file. Transactions write them in turn. A file whose
// pages are not of PAGE_BYTES counts as invalid.
//
// A meta page has a page header (24 bytes), magic (4), version (4), address (8), map size (8), two tables of
// 48 bytes (the first begins with the page size), the last page number (8) and the transaction id (8). LMDB
// uses native byte order, and all supported platforms are little-endian.

import { PAGE_BYTES, type OpenFile } from './files.ts';

export const META_PAGES = 2;
const MAGIC = 0xbeefc0de;
const MAGIC_AT = 24;
const PAGE_SIZE_AT = MAGIC_AT + 24;
const LAST_PAGE_AT = MAGIC_AT + 24 + 96;
const TRANSACTION_AT = LAST_PAGE_AT + 8;

interface Meta {
  readonly page: Buffer;
  readonly transaction: bigint;
  readonly bytes: bigint;
}

/** A short file is padded with zeros, which are not a valid meta page. */
export async function readMetaPages(file: Pick<OpenFile, 'pread'>): Promise<Buffer> {
  const pages = Buffer.alloc(META_PAGES * PAGE_BYTES);
  await file.pread(pages, 0);
  return pages;
}

/** The file length that the meta pages declare; undefined if they are invalid. */
export function declaredFileBytes(metaPages: Buffer): bigint | undefined {
  const first = readMeta(metaPages.subarray(0, PAGE_BYTES));
  const second = readMeta(metaPages.subarray(PAGE_BYTES));
  if (first === undefined || second === undefined) return undefined;
  return first.transaction > second.transaction ? first.bytes : second.bytes;
}

export function readMeta(page: Buffer): Meta | undefined {
  if (page.readUInt32LE(MAGIC_AT) !== MAGIC || page.readUInt32LE(PAGE_SIZE_AT) !== PAGE_BYTES)
    return undefined;
  return {
    page,
    transaction: page.readBigUInt64LE(TRANSACTION_AT),
    bytes: (page.readBigUInt64LE(LAST_PAGE_AT) + 1n) * BigInt(PAGE_BYTES),
  };
}

/** A meta page with this number for the transaction before `meta`. It has the same trees. */
export function olderMetaPage(meta: Meta, number: number): Buffer {
  const page = Buffer.from(meta.page);
  page.writeBigUInt64LE(BigInt(number));
  page.writeBigUInt64LE(meta.transaction - 1n, TRANSACTION_AT);
  return page;
}
