// Lists the keys that differ between two snapshots of a bucket, or between a snapshot and the live bucket.
//
// A key can differ between snapshots T1 and T2 only if it has a retained row with T1 <= number < T2. Only
// those rows are visited, so the time depends on the number of changes and not on the size of the bucket.

import type { ObjectRecord } from '../../contracts/records.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import type { ReadView } from '../blobs/blob-records.ts';
import type { Versioned } from '../records/commits.ts';
import { decodeObject } from '../records/record-codec.ts';
import { decodedKey } from '../view/listing.ts';
import { bytesOf, latin1Of } from '../rows/row-group.ts';
import { decodedRow, ROW_KEY_BYTES_MAX } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { retainedRowKey, retainedRowsEnd, splitRetainedKey } from '../rows/retained-rows.ts';
import { isSameObject } from '../view/same-object.ts';
import { covers, locate } from './snapshot-lookup.ts';

/** A page also ends once its stored records have this size. */
const PAGE_BYTES_MAX = 4 * 1024 * 1024;
/** Stands for the live bucket: no row has a number as high. */
const LIVE = Infinity;

export interface ChangesQuery {
  readonly bucketId: string;
  readonly from: number;
  /** Absent: the live bucket. It may be older than `from`. */
  readonly to?: number | undefined;
  readonly prefix: string;
  /** Only keys after this one; empty: from the start. */
  readonly after: string;
  /** At least 1. */
  readonly limit: number;
}

/** `before` is the record in `from`, and `after` that in `to`. At least one of them is present. */
export interface ChangedKey {
  readonly key: string;
  readonly before?: Versioned<ObjectRecord>;
  readonly after?: Versioned<ObjectRecord>;
}

export interface ChangesPage {
  /** There may be fewer than the limit, or none, although `next` is present. */
  readonly entries: readonly ChangedKey[];
  /** The `after` of the next page; absent on the last one. */
  readonly next?: string;
}

export async function diffPage(view: ReadView, query: ChangesQuery): Promise<ChangesPage | 'gone'> {
  const { bucketId, from, to = LIVE, limit } = query;
  const exist = (tables: ViewTables): boolean =>
    covers(tables, from, bucketId) && (to === LIVE || covers(tables, to, bucketId));
  if (!view.read(exist)) return 'gone';
  const keys = await firstChangedKeys(view, query);
  const entries: ChangedKey[] = [];
  const slice = new TimeSlice();
  let [compared, bytes] = [0, 0];
  for (const key of keys.slice(0, limit)) {
    const found = view.read((tables) => compare(tables, query, key));
    if (found.change !== undefined) entries.push(found.change);
    compared += 1;
    bytes += found.bytes;
    if (bytes >= PAGE_BYTES_MAX) break;
    if (slice.isOver) await slice.pause();
  }
  // A deletion is final, so if both snapshots exist now, every row above was read while they did.
  if (!view.read(exist)) return 'gone';
  const last = compared < keys.length ? keys[compared - 1] : undefined;
  return last === undefined ? { entries } : { entries, next: decodedKey(last) };
}

function compare(
  tables: ViewTables,
  { bucketId, from, to = LIVE }: ChangesQuery,
  key: string,
): { readonly change?: ChangedKey; readonly bytes: number } {
  const rows = [from, to].map((snapshot) => locate(tables, snapshot, bucketId, bytesOf(key))?.row);
  const bytes = rows.reduce((sum, row) => sum + (row?.length ?? 0), 0);
  const [before, after] = rows.map((row) => row && decodedRow(row, decodeObject));
  if (before && after ? isSameObject(before.record, after.record) : before === after) return { bytes };
  return { bytes, change: { key: decodedKey(key), ...(before && { before }), ...(after && { after }) } };
}

/** The lowest `limit` + 1 keys that have a row between the snapshots, as latin1 strings. */
async function firstChangedKeys(view: ReadView, query: ChangesQuery): Promise<readonly string[]> {
  const { bucketId, from, to = LIVE, limit } = query;
  const prefix = latin1Of(Buffer.from(query.prefix));
  const after = query.after === '' ? '' : `${latin1Of(Buffer.from(query.after))}\0`;
  const start = after > prefix ? after : prefix;
  const rowKey = (number: number, key: string): Buffer =>
    retainedRowKey(bucketId, number, bytesOf(key)).subarray(0, ROW_KEY_BYTES_MAX);
  const slice = new TimeSlice();
  let keys: string[] = [];
  for (let number = Math.min(from, to); ; number += 1) {
    const range = { start: rowKey(number, ''), end: retainedRowsEnd(bucketId, Math.max(from, to)), limit: 1 };
    const [first] = view.read(({ retained }) => [...retained.unverifiedRows(range)]);
    if (first === undefined) return keys;
    ({ number } = splitRetainedKey(bytesOf(first[0])));
    const end = keys[limit] ?? `${prefix}\xff`;
    if (start >= end) return keys;
    const own = { start: rowKey(number, start), end: rowKey(number, end), limit: limit + 1 };
    const rows = view.read(({ retained }) => [...retained.unverifiedRows(own)]);
    const found = rows.map(([key]) => key.slice(range.start.length));
    if (found.length > 0) keys = [...new Set([...keys, ...found])].sort().slice(0, limit + 1);
    if (slice.isOver) await slice.pause();
  }
}
