// Produces one page of a listing by scanning one or several ordered tables, in UTF-8 byte order of the keys.
//
// The scan rolls up keys with a common prefix by seeking past the whole group, unless that has only a few
// rows. The cost therefore depends on the size of the page, even in a directory of a million entries. The
// scan is synchronous, so a page comes from one snapshot and no LMDB cursor outlives it.
//
// A marker has the same meaning as in AWS S3:
//   - If it is a common prefix of this query (such as "photos/" at the end of a page), the whole group is
//     skipped.
//   - Any other marker is a key, and the page is built from the keys strictly after it. After "photos/b", the
//     group "photos/" is listed again if and only if it has a later key.

import type { StreamPoint, Versioned } from '../records/commits.ts';
import { listedFieldsOf, type ListedFields } from './listed-fields.ts';
import { bytesOf, latin1Of, type Row } from '../rows/row-group.ts';
import { escapedKey, revisionIn, ROW_KEY_BYTES_MAX, viewKey } from '../rows/view-rows.ts';
import type { GroupReader, RowGroups } from '../rows/row-groups.ts';

export interface ListedObject<Fields = ListedFields> extends Versioned<Fields> {
  readonly key: string;
}

export interface ListQuery {
  readonly bucketId: string;
  /** Only keys that start with this. */
  readonly prefix: string;
  /** Groups keys up to the first occurrence of this after the prefix. Empty: no grouping. */
  readonly delimiter: string;
  /**
   * Only entries after this key or common prefix, in UTF-8 byte order; empty: from the start. A key inside a
   * group that is rolled up leaves the rest of its group: the group is listed if it has a later key.
   */
  readonly after: string;
  /** Objects and common prefixes together. */
  readonly limit: number;
}

export interface PrefixEntry {
  readonly kind: 'prefix';
  readonly prefix: string;
}

export interface Page<Entry> {
  readonly entries: readonly (Entry | PrefixEntry)[];
  /** There is at least one more entry after the last one. */
  readonly truncated: boolean;
  /** The last message that the page shows. Only pages for the listings of clients have it. */
  readonly position?: StreamPoint;
}

export type ListPage = Page<{ readonly kind: 'object'; readonly object: ListedObject }>;
export type ListEntry = ListPage['entries'][number];

/** Above every UTF-8 byte, and so above every key of a group. */
export const GROUP_END = Buffer.from([0xff]);
export const NUL = Buffer.from([0]);

/** A table whose rows lie in the order of S3 keys. */
export interface Source {
  readonly rows: RowGroups<GroupReader>;
  /** The first row key for an S3 key or prefix. */
  readonly startOf: (key: Buffer) => Buffer;
  readonly keyOf: (rowKey: string) => string;
}

/** Keys and row are latin1 strings of their bytes, which need no buffers and sort in the same order. */
export interface FoundRow {
  readonly source: Source;
  readonly key: string;
  readonly rowKey: string;
  readonly row: string;
}

export interface Scan<Entry> extends Pick<ListQuery, 'prefix' | 'delimiter' | 'limit'> {
  /** Of one key, the rows of an earlier source come first. */
  readonly sources: readonly Source[];
  readonly marker: string;
  /** The page also ends once its rows have this many bytes. */
  readonly bytesMax?: number;
  /** The row key at which each source continues after a marker that is a key. */
  readonly behind: (marker: Buffer) => readonly Buffer[];
  /** Whether a row duplicates one that was already listed. */
  readonly isRepeated?: (found: FoundRow) => boolean;
  readonly entryOf: (found: FoundRow) => Entry;
}

export function scanObjects(
  tables: { readonly objects: RowGroups<GroupReader> },
  query: ListQuery,
): ListPage {
  const objects = singleRowSource(tables.objects, query.bucketId);
  return scanPage({
    ...query,
    sources: [objects],
    marker: query.after,
    behind: (marker) => [Buffer.concat([objects.startOf(marker), NUL])],
    entryOf: ({ key, row }) => ({
      kind: 'object',
      object: { key: decodedKey(key), record: listedFieldsOf(row), revision: revisionIn(row) },
    }),
  });
}

const NOT_ASCII = /[\x80-\xff]/;

/** The text whose UTF-8 bytes are in a latin1 string. */
export function decodedKey(key: string): string {
  return NOT_ASCII.test(key) ? bytesOf(key).toString('utf8') : key;
}

/** A table with a row for each key. */
export function singleRowSource(rows: RowGroups<GroupReader>, bucketId: string): Source {
  const headBytes = viewKey(bucketId, Buffer.alloc(0)).length;
  return {
    rows,
    startOf: (key) => viewKey(bucketId, key),
    keyOf: (rowKey) => rowKey.slice(headBytes),
  };
}

/** A table with several rows for each key, which differ in the `tailBytes` after the key. */
export function multiRowSource(rows: RowGroups, bucketId: string, tailBytes: number): Source {
  const headBytes = viewKey(bucketId, Buffer.alloc(0)).length;
  return {
    rows,
    startOf: (key) => escapedKey(bucketId, key),
    keyOf: (rowKey) => rowKey.slice(headBytes, -tailBytes).replaceAll('\0\xff', '\0'),
  };
}

export function scanPage<Entry>(scan: Scan<Entry>): Page<Entry> {
  // A client may send any prefix, but no row key is this long.
  if (scan.limit <= 0 || Buffer.byteLength(scan.prefix) >= ROW_KEY_BYTES_MAX)
    return { entries: [], truncated: false };
  const page = new PageScan(scan);
  try {
    return page.run();
  } finally {
    page.close();
  }
}

class PageScan<Entry> {
  readonly #scan: Scan<Entry>;
  readonly #prefix: Buffer;
  readonly #delimiter: string;
  readonly #cursors: readonly Cursor[];

  constructor(scan: Scan<Entry>) {
    this.#scan = scan;
    this.#prefix = Buffer.from(scan.prefix);
    this.#delimiter = latin1Of(Buffer.from(scan.delimiter));
    const end = Buffer.concat([this.#prefix, GROUP_END]);
    this.#cursors = scan.sources.map((source) => new Cursor(source, source.startOf(end)));
  }

  run(): Page<Entry> {
    const { limit, bytesMax = Infinity, isRepeated, entryOf } = this.#scan;
    let bytes = 0;
    const entries: (Entry | PrefixEntry)[] = [];
    this.#start();
    for (let cursor = this.#first(); cursor?.found !== undefined; cursor = this.#first()) {
      const { found } = cursor;
      const group = this.#groupOf(found.key);
      if (group === undefined && isRepeated?.(found) === true) {
        cursor.advance();
        continue;
      }
      if (entries.length >= limit || bytes >= bytesMax) return { entries, truncated: true };
      bytes += found.row.length;
      if (group === undefined) {
        entries.push(entryOf(found));
        cursor.advance();
      } else {
        entries.push({ kind: 'prefix', prefix: decodedKey(group) });
        this.#seek(Buffer.concat([bytesOf(group), GROUP_END]));
      }
    }
    return { entries, truncated: false };
  }

  close(): void {
    for (const cursor of this.#cursors) cursor.close();
  }

  /** The cursor with the lowest next row. */
  #first(): Cursor | undefined {
    let first: Cursor | undefined;
    for (const cursor of this.#cursors) {
      if (cursor.found === undefined) continue;
      if (first?.found === undefined || cursor.found.key < first.found.key) first = cursor;
    }
    return first;
  }

  /** The key up to and including the first delimiter after the prefix. */
  #groupOf(key: string): string | undefined {
    if (this.#delimiter.length === 0) return undefined;
    const at = key.indexOf(this.#delimiter, this.#prefix.length);
    return at < 0 ? undefined : key.slice(0, at + this.#delimiter.length);
  }

  #start(): void {
    const marker = Buffer.from(this.#scan.marker);
    // If the marker sorts before the prefix, the scan starts at the prefix.
    if (marker.length === 0 || marker.compare(this.#prefix) < 0) this.#seek(this.#prefix);
    else if (this.#groupOf(latin1Of(marker))?.length === marker.length)
      this.#seek(Buffer.concat([marker, GROUP_END]));
    else {
      const starts = this.#scan.behind(marker);
      for (const [at, cursor] of this.#cursors.entries()) cursor.seek(starts[at] ?? cursor.end);
    }
  }

  /** Moves every cursor to the first row at or after `key`. */
  #seek(key: Buffer): void {
    for (const cursor of this.#cursors) cursor.seek(cursor.source.startOf(key));
  }
}

/** A new scan opens two LMDB cursors, which costs several times as much as passing this many rows. */
const PASSED_ROWS_MAX = 24;

/** A position in one table. */
class Cursor {
  readonly source: Source;
  readonly end: Buffer;
  #iterator: Iterator<Row> | undefined;
  #isEnded = false;
  found: FoundRow | undefined;

  constructor(source: Source, end: Buffer) {
    this.source = source;
    this.end = bounded(end);
  }

  /** Goes forward only. */
  seek(to: Buffer): void {
    const start = bounded(to);
    const startKey = latin1Of(start);
    if (this.#isEnded || (this.found !== undefined && this.found.rowKey >= startKey)) return;
    for (let passed = 0; this.#iterator !== undefined && passed <= PASSED_ROWS_MAX; passed += 1) {
      const next = this.#iterator.next();
      if (next.done !== true && next.value[0] < startKey) continue;
      this.#moveTo(next);
      return;
    }
    this.close();
    if (start.compare(this.end) < 0)
      this.#iterator = this.source.rows.unverifiedRows({ start, end: this.end });
    this.advance();
  }

  advance(): void {
    this.#moveTo(this.#iterator?.next());
  }

  #moveTo(next: IteratorResult<Row> | undefined): void {
    if (next === undefined || next.done === true) {
      this.#isEnded = true;
      this.#iterator = undefined;
      this.found = undefined;
      return;
    }
    this.source.rows.verify(next.value);
    const [rowKey, row] = next.value;
    this.found = { source: this.source, key: this.source.keyOf(rowKey), rowKey, row };
  }

  close(): void {
    this.#iterator?.return?.();
    this.#iterator = undefined;
    this.found = undefined;
  }
}

/** A client's marker may exceed LMDB's key limit. Truncating it is safe, because no row key is that long. */
export function bounded(rowKey: Buffer): Buffer {
  return rowKey.subarray(0, ROW_KEY_BYTES_MAX);
}
