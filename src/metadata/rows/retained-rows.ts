// Defines the layout of the three tables of the view that hold snapshots.
//
//   retained         bucket id ‖ 00 ‖ number (4 bytes) ‖ key → as in `objects`, or a mark
//   retainedKeys     bucket id ‖ 00 ‖ key → for each retained row, ascending: number (4) ‖ 01 if it is the
//                    absent mark, otherwise 00
//   snapshotBuckets  bucket id → the numbers (4 bytes each) of its live snapshots, ascending
//
// A retained row holds what a key was until it first changed after the snapshot with that number. The other
// two tables are derived.

import { viewKey } from './view-rows.ts';

const NUMBER_BYTES = 4;
const ENTRY_BYTES = NUMBER_BYTES + 1;
const NO_KEY = Buffer.alloc(0);

/** The key did not exist, or its current version was a delete marker. */
export const ABSENT_MARK = Buffer.from('{"v":1,"absent":true}');
/** The key existed, but its record was lost. Reading it is an error. */
export const LOST_MARK = Buffer.from('{"v":1,"lost":true}');

export interface RetainedEntry {
  readonly number: number;
  readonly isAbsent: boolean;
}

/** Undefined if the payload of a retained row is an object record. */
export function markIn(payload: Uint8Array): 'absent' | 'lost' | undefined {
  if (ABSENT_MARK.equals(payload)) return 'absent';
  return LOST_MARK.equals(payload) ? 'lost' : undefined;
}

export function retainedRowKey(bucketId: string, number: number, key: Uint8Array): Buffer {
  return viewKey(bucketId, Buffer.concat([encodeNumbers([number]), key]));
}

/** The exclusive bound of the rows of a bucket that have a lower number; `Infinity`: of all its rows. */
export function retainedRowsEnd(bucketId: string, number: number): Buffer {
  return number === Infinity
    ? Buffer.from(`${bucketId}\x01`, 'latin1')
    : retainedRowKey(bucketId, number, NO_KEY);
}

export function splitRetainedKey(rowKey: Buffer): {
  readonly bucketId: string;
  readonly number: number;
  readonly key: Buffer;
} {
  const end = rowKey.indexOf(0);
  return {
    bucketId: rowKey.toString('latin1', 0, end),
    number: rowKey.readUInt32BE(end + 1),
    key: rowKey.subarray(end + 1 + NUMBER_BYTES),
  };
}

/** Decodes a row of `retainedKeys`. */
export function entriesIn(row: Buffer | undefined): RetainedEntry[] {
  const entries: RetainedEntry[] = [];
  for (let at = 0; row !== undefined && at < row.length; at += ENTRY_BYTES)
    entries.push({ number: row.readUInt32BE(at), isAbsent: row[at + NUMBER_BYTES] === 1 });
  return entries;
}

export function encodeEntries(entries: readonly RetainedEntry[]): Buffer {
  const row = Buffer.allocUnsafe(entries.length * ENTRY_BYTES);
  for (const [at, { number, isAbsent }] of entries.entries())
    row[row.writeUInt32BE(number, at * ENTRY_BYTES)] = Number(isAbsent);
  return row;
}

/** Decodes a row of `snapshotBuckets`. */
export function numbersIn(row: Buffer | undefined): number[] {
  const numbers: number[] = [];
  for (let at = 0; row !== undefined && at < row.length; at += NUMBER_BYTES)
    numbers.push(row.readUInt32BE(at));
  return numbers;
}

export function encodeNumbers(numbers: readonly number[]): Buffer {
  const row = Buffer.allocUnsafe(numbers.length * NUMBER_BYTES);
  for (const [at, number] of numbers.entries()) row.writeUInt32BE(number, at * NUMBER_BYTES);
  return row;
}
