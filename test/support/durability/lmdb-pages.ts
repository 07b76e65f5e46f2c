// Reads the tables of an LMDB file from a copy of its bytes.
//
// The library would take a reader slot in the lock file of a running node, and it ends the process on some
// corrupt pages. This reader throws instead.

import type { TableRow, Tables } from './machine-reader.ts';

const PAGE_HEADER_BYTES = 24;
const PAGE_FLAGS_AT = 18;
const POINTER_BYTES_AT = 20;
const BRANCH = 1;
const LEAF = 2;
const NODE_HEADER_BYTES = 8;
const ON_OVERFLOW_PAGES = 1;
const MAGIC = 0xbeefc0de;
const PAGE_SIZE_AT = 48;
const MAIN_TABLE_AT = 96;
const LAST_PAGE_AT = 144;
const TRANSACTION_AT = 152;
const META_BYTES = 160;
/** In the description of a table. */
const ROOT_AT = 40;
const DEPTH_MAX = 16;
const COPIES_MAX = 200;

type ReadAt = (offset: number, length: number) => Buffer;

/**
 * A writer may run meanwhile. It overwrites the pages of a transaction only after the next one has committed,
 * so a copy is consistent if no commit happened while it was made.
 */
export function lmdbTablesOf(readAt: ReadAt): Tables {
  for (let copy = 0; copy < COPIES_MAX; copy += 1) {
    const meta = newestMeta(readAt);
    const pageBytes = meta.readUInt32LE(PAGE_SIZE_AT);
    const bytes = readAt(0, (Number(meta.readBigUInt64LE(LAST_PAGE_AT)) + 1) * pageBytes);
    if (!newestMeta(readAt).equals(meta)) continue;
    const file = { bytes, pageBytes };
    // The name of a table may end in a zero.
    const tables = new Map(
      rowsOf(file, meta.subarray(MAIN_TABLE_AT)).map(({ key, value }) => [
        key.toString('latin1').replace(/\0$/, ''),
        value,
      ]),
    );
    return (name) => (tables.has(name) ? rowsOf(file, tables.get(name)!) : []);
  }
  throw new Error('the LMDB file changed during every attempt to copy it');
}

function newestMeta(readAt: ReadAt): Buffer {
  const first = readAt(0, META_BYTES);
  const second = readAt(first.readUInt32LE(PAGE_SIZE_AT), META_BYTES);
  if ([first, second].some((meta) => meta.readUInt32LE(PAGE_HEADER_BYTES) !== MAGIC))
    throw new Error('an LMDB meta page is corrupt');
  return first.readBigUInt64LE(TRANSACTION_AT) > second.readBigUInt64LE(TRANSACTION_AT) ? first : second;
}

interface PagedFile {
  readonly bytes: Buffer;
  readonly pageBytes: number;
}

function rowsOf(file: PagedFile, table: Buffer): TableRow[] {
  const root = Number(table.readBigInt64LE(ROOT_AT));
  return root < 0 ? [] : [...rowsBelow(file, root, 0)];
}

function* rowsBelow(file: PagedFile, number: number, depth: number): Generator<TableRow> {
  const { bytes, pageBytes } = file;
  const page = bytes.subarray(number * pageBytes, (number + 1) * pageBytes);
  const kind = page.readUInt16LE(PAGE_FLAGS_AT) & (BRANCH | LEAF);
  if (kind === 0 || depth > DEPTH_MAX) throw new Error(`LMDB page ${number} is corrupt`);
  for (let at = 0; at < page.readUInt16LE(POINTER_BYTES_AT); at += 2) {
    const node = page.subarray(PAGE_HEADER_BYTES + page.readUInt16LE(PAGE_HEADER_BYTES + at));
    if (kind === BRANCH) {
      yield* rowsBelow(file, node.readUIntLE(0, 6), depth + 1);
      continue;
    }
    const keyEnd = NODE_HEADER_BYTES + node.readUInt16LE(6);
    const data =
      (node.readUInt16LE(4) & ON_OVERFLOW_PAGES) === 0
        ? node.subarray(keyEnd)
        : bytes.subarray(node.readUIntLE(keyEnd, 6) * pageBytes + PAGE_HEADER_BYTES);
    yield { key: node.subarray(NODE_HEADER_BYTES, keyEnd), value: data.subarray(0, node.readUInt32LE(0)) };
  }
}
