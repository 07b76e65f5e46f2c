// Produces one page of the listing of a snapshot, with the semantics of view/listing.ts.
//
// It merges the live objects with the index of the retained rows. Any number of keys may have been created
// since the snapshot, and all of them must be skipped, so the scan runs in time slices. That is consistent
// because the contents of a snapshot never change.

import { TimeSlice } from '../../base/platform/steps.ts';
import type { ReadView } from '../blobs/blob-records.ts';
import { listedFieldsOf } from '../view/listed-fields.ts';
import { decodedKey, type ListEntry, type ListPage, type ListQuery } from '../view/listing.ts';
import { bytesOf, latin1Of, type Row } from '../rows/row-group.ts';
import { revisionIn, ROW_KEY_BYTES_MAX } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { entriesIn } from '../rows/retained-rows.ts';
import { covers, retainedRow } from './snapshot-lookup.ts';

/** Above every UTF-8 byte. Keys are latin1 strings of their bytes here. */
const GROUP_END = '\xff';

export async function listSnapshot(
  view: ReadView,
  snapshot: number,
  query: ListQuery,
): Promise<ListPage | 'gone'> {
  const listing = new SnapshotListing(snapshot, query);
  const slice = new TimeSlice();
  for (;;) {
    const page = view.read((tables) =>
      covers(tables, snapshot, query.bucketId) ? listing.advance(tables, slice) : 'gone',
    );
    if (page !== undefined) return page;
    if (slice.isOver) await slice.pause();
  }
}

class SnapshotListing {
  readonly #snapshot: number;
  readonly #query: ListQuery;
  readonly #prefix: string;
  readonly #delimiter: string;
  /** What row keys have in front of the key. */
  readonly #head: string;
  readonly #entries: ListEntry[] = [];
  /** The lowest key that has not been looked at. */
  #start: string;

  constructor(snapshot: number, query: ListQuery) {
    this.#snapshot = snapshot;
    this.#query = query;
    this.#prefix = latin1Of(Buffer.from(query.prefix));
    this.#delimiter = latin1Of(Buffer.from(query.delimiter));
    this.#head = `${query.bucketId}\0`;
    const marker = latin1Of(Buffer.from(query.after));
    if (marker === '' || marker < this.#prefix) this.#start = this.#prefix;
    else this.#start = marker + (this.#groupOf(marker) === marker ? GROUP_END : '\0');
  }

  /** Scans until the page is complete, a common prefix is listed or the slice is over. */
  advance(tables: ViewTables, slice: TimeSlice): ListPage | undefined {
    const entries = this.#entries;
    const start = this.#rowKey(this.#start);
    const end = this.#rowKey(this.#prefix + GROUP_END);
    if (this.#query.limit <= 0 || start.compare(end) >= 0) return { entries, truncated: false };
    for (const [rowKey, live, index] of merged(tables, { start, end })) {
      const key = rowKey.slice(this.#head.length);
      const row = this.#rowOf(tables, key, live, index);
      this.#start = `${key}\0`;
      if (row !== undefined && entries.length >= this.#query.limit) return { entries, truncated: true };
      if ((row !== undefined && this.#list(key, row) === 'prefix') || slice.isOver) return undefined;
    }
    return { entries, truncated: false };
  }

  /** Undefined if the key is absent from the snapshot. The row is read only if it is listed. */
  #rowOf(tables: ViewTables, key: string, live?: Row, index?: Row): (() => string) | undefined {
    if (index !== undefined) tables.retainedKeys.verify(index);
    const entry = index && entriesIn(bytesOf(index[1])).find(({ number }) => number >= this.#snapshot);
    if (entry?.isAbsent === true) return undefined;
    if (entry)
      return () => latin1Of(retainedRow(tables, this.#query.bucketId, entry.number, bytesOf(key)).row);
    if (live === undefined) return undefined;
    tables.objects.verify(live);
    return () => live[1];
  }

  #list(key: string, readRow: () => string): ListEntry['kind'] {
    const group = this.#groupOf(key);
    if (group !== undefined) {
      this.#entries.push({ kind: 'prefix', prefix: decodedKey(group) });
      this.#start = group + GROUP_END;
      return 'prefix';
    }
    const row = readRow();
    const object = { key: decodedKey(key), record: listedFieldsOf(row), revision: revisionIn(row) };
    this.#entries.push({ kind: 'object', object });
    return 'object';
  }

  /** The key up to and including the first delimiter after the prefix. */
  #groupOf(key: string): string | undefined {
    const at = this.#delimiter === '' ? -1 : key.indexOf(this.#delimiter, this.#prefix.length);
    return at < 0 ? undefined : key.slice(0, at + this.#delimiter.length);
  }

  /** A prefix or marker may be longer than any key that LMDB takes. */
  #rowKey(key: string): Buffer {
    return bytesOf((this.#head + key).slice(0, ROW_KEY_BYTES_MAX));
  }
}

/** The unverified rows of `objects` and `retainedKeys` in a range, paired by row key. */
function* merged(
  { objects, retainedKeys }: ViewTables,
  range: { readonly start: Buffer; readonly end: Buffer },
): Generator<readonly [rowKey: string, live: Row | undefined, index: Row | undefined]> {
  const [liveRows, indexRows] = [objects.unverifiedRows(range), retainedKeys.unverifiedRows(range)];
  try {
    let index = nextOf(indexRows);
    for (const live of liveRows) {
      for (; index !== undefined && index[0] < live[0]; index = nextOf(indexRows))
        yield [index[0], undefined, index];
      const isPaired = index?.[0] === live[0];
      yield [live[0], live, isPaired ? index : undefined];
      if (isPaired) index = nextOf(indexRows);
    }
    for (; index !== undefined; index = nextOf(indexRows)) yield [index[0], undefined, index];
  } finally {
    indexRows.return(undefined);
  }
}

function nextOf(rows: Iterator<Row>): Row | undefined {
  const next = rows.next();
  return next.done === true ? undefined : next.value;
}
