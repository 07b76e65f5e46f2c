// Finds the row that holds a key in a snapshot: the retained row with the lowest number that is not below
// the snapshot's, or else the live record.

import { PredastoreError } from '../../base/core/errors.ts';
import type { ReadView } from '../blobs/blob-records.ts';
import { scanRange, type ScannedRecord } from '../blobs/record-scan.ts';
import { objectSubject, retainedSubject } from '../subjects.ts';
import { REVISION_BYTES, storedRecord, ViewCorruptionError, viewKey } from '../rows/view-rows.ts';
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

export interface Located {
  readonly subject: string;
  readonly revision: number;
  readonly row: Buffer;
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

/** Undefined if the key is absent from the snapshot. Throws `metadata-corrupt` if its record was lost. */
export function locate(
  tables: ViewTables,
  snapshot: number,
  bucketId: string,
  key: Buffer,
): Located | undefined {
  const entry = retainedAt(tables, bucketId, key).find(({ number }) => number >= snapshot);
  if (entry?.isAbsent === true) return undefined;
  const row =
    entry === undefined
      ? tables.objects.getBinary(viewKey(bucketId, key))
      : retainedRow(tables, bucketId, entry.number, key);
  if (row === undefined) return undefined;
  const name = key.toString('utf8');
  const subject = entry ? retainedSubject(bucketId, entry.number, name) : objectSubject(bucketId, name);
  return { subject, revision: row.readUIntBE(0, REVISION_BYTES), row };
}

/** A row that `retainedKeys` lists as not absent. Throws `metadata-corrupt` if its record was lost. */
export function retainedRow(tables: ViewTables, bucketId: string, number: number, key: Buffer): Buffer {
  const row = tables.retained.getBinary(retainedRowKey(bucketId, number, key));
  if (row === undefined) throw new ViewCorruptionError('The index of the retained rows');
  if (row.length > MARK_ROW_BYTES_MAX || markIn(storedRecord(row)) === undefined) return row;
  const name = JSON.stringify(key.toString('utf8'));
  throw new PredastoreError(
    'metadata-corrupt',
    `the record that a snapshot held of the key ${name} was lost`,
  );
}

export type RetainedRecord = ScannedRecord & { readonly key: string };

/** The blobs of the retained rows of a bucket, in pages. */
export function* retainedBlobs(view: ReadView, bucketId: string): Generator<readonly RetainedRecord[], void> {
  const range = { start: retainedRowsEnd(bucketId, 0), end: retainedRowsEnd(bucketId, Infinity) };
  for (const page of scanRange(view, 'retained', range))
    yield page.map((row) => ({ key: splitRetainedKey(row.rowKey).key.toString('utf8'), ...row }));
}
