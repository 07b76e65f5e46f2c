// Finds the row that holds a key in a snapshot: the retained row with the lowest number that is not below
// the snapshot's, or else the live record.

import type { ObjectRecord } from '../../contracts/records.ts';
import { encodeObject } from '../records/record-codec.ts';
import type { ReadView } from '../blobs/blob-records.ts';
import { scanRange, type ScannedRecord } from '../blobs/record-scan.ts';
import { objectSubject, retainedSubject } from '../subjects.ts';
import { REVISION_BYTES, stored, storedRecord, ViewCorruptionError, viewKey } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import {
  entriesIn,
  LOST_MARK,
  markIn,
  numbersIn,
  retainedRowKey,
  retainedRowsEnd,
  splitRetainedKey,
  type RetainedEntry,
} from '../rows/retained-rows.ts';

/** A packed mark is shorter than this, and an object record is longer. */
const MARK_ROW_BYTES_MAX = REVISION_BYTES + 2 * LOST_MARK.length;

/**
 * Stands for a record that a snapshot has lost, in listings and comparisons. A sync tool would delete its own
 * copy of a key that is not listed.
 */
export const LOST_RECORD: ObjectRecord = {
  v: 1,
  size: 0,
  etag: '0'.repeat(32),
  modified: new Date(0).toISOString(),
  headers: {},
  meta: {},
  blobs: [],
  request: '',
};

interface ShownRow {
  readonly row: Buffer;
  /** The row has LOST_RECORD, which nothing may read or copy. */
  readonly isLost?: true;
}

export interface Located extends ShownRow {
  readonly subject: string;
  readonly revision: number;
}

/** The numbers of the live snapshots of a bucket, in ascending order. */
export function liveNumbers({ snapshotBuckets }: ViewTables, bucketId: string): readonly number[] {
  return numbersIn(snapshotBuckets.getBinary(Buffer.from(bucketId, 'latin1')));
}

/** Readers check this in the same transaction as their rows, which the collector may remove afterwards. */
export function covers(tables: ViewTables, snapshot: number, bucketId: string): boolean {
  return liveNumbers(tables, bucketId).includes(snapshot);
}

/** The retained rows of a key, in ascending order. */
export function retainedAt(tables: ViewTables, bucketId: string, key: Buffer): readonly RetainedEntry[] {
  return entriesIn(tables.retainedKeys.getBinary(viewKey(bucketId, key)));
}

/** Undefined if the key is absent from the snapshot. */
export function locate(
  tables: ViewTables,
  snapshot: number,
  bucketId: string,
  key: Buffer,
): Located | undefined {
  const entry = retainedAt(tables, bucketId, key).find(({ number }) => number >= snapshot);
  if (entry?.isAbsent === true) return undefined;
  const retained = entry && retainedRow(tables, bucketId, entry.number, key);
  const row = retained?.row ?? tables.objects.getBinary(viewKey(bucketId, key));
  if (row === undefined) return undefined;
  const name = key.toString('utf8');
  const subject = entry ? retainedSubject(bucketId, entry.number, name) : objectSubject(bucketId, name);
  return { subject, revision: row.readUIntBE(0, REVISION_BYTES), row, ...retained };
}

/** A row that `retainedKeys` lists as not absent. */
export function retainedRow(tables: ViewTables, bucketId: string, number: number, key: Buffer): ShownRow {
  const row = tables.retained.getBinary(retainedRowKey(bucketId, number, key));
  if (row === undefined) throw new ViewCorruptionError('The index of the retained rows');
  if (row.length > MARK_ROW_BYTES_MAX || markIn(storedRecord(row)) === undefined) return { row };
  return { row: stored(row.readUIntBE(0, REVISION_BYTES), encodeObject(LOST_RECORD)), isLost: true };
}

export type RetainedRecord = ScannedRecord & { readonly key: string };

/** The blobs of the retained rows of a bucket, in pages. */
export function* retainedBlobs(view: ReadView, bucketId: string): Generator<readonly RetainedRecord[], void> {
  const range = { start: retainedRowsEnd(bucketId, 0), end: retainedRowsEnd(bucketId, Infinity) };
  for (const page of scanRange(view, 'retained', range))
    yield page.map((row) => ({ key: splitRetainedKey(row.rowKey).key.toString('utf8'), ...row }));
}
