// Maintains the usage counters of each bucket. They change in the same transaction as the records, so reading
// them takes no scan.
//
// A row maps a bucket id to big-endian doubles in the order of NUMBERS. It ends before `deleteMarkers` or
// `snapshotObjects` if the rest is zero, and an empty bucket has no row. Usage is logical: copies, versions
// and retained records that share bytes on disk each count in full.

import type { Usage } from '../../contracts/usage.ts';
import type { Naming } from '../records/record-codec.ts';
import type { RowChanges } from '../rows/row-changes.ts';

const NUMBERS = [
  'objects',
  'bytes',
  'versions',
  'versionBytes',
  'uploads',
  'partBytes',
  'deleteMarkers',
  'snapshotObjects',
  'snapshotBytes',
] as const;
const NUMBER_BYTES = 8;
const NOTHING = Buffer.alloc(NUMBERS.length * NUMBER_BYTES);
const MARKERS_AT = NUMBERS.indexOf('deleteMarkers') * NUMBER_BYTES;
const SNAPSHOTS_AT = NUMBERS.indexOf('snapshotObjects') * NUMBER_BYTES;

/** The counters to which each kind of record contributes. */
const COUNTED = {
  object: { count: 'objects', bytes: 'bytes' },
  version: { count: 'versions', bytes: 'versionBytes' },
  part: { count: undefined, bytes: 'partBytes' },
  retained: { count: 'snapshotObjects', bytes: 'snapshotBytes' },
} as const;

/** The bucket and the kind of a counted record. */
export interface Counted {
  readonly bucketId: string;
  readonly kind: keyof typeof COUNTED;
}

export function usageIn(row: Buffer | undefined): Usage {
  const whole = padded(row);
  const numbers = NUMBERS.map((name, at) => [name, whole.readDoubleBE(at * NUMBER_BYTES)]);
  return Object.fromEntries(numbers) as Record<(typeof NUMBERS)[number], number>;
}

/** Updates the counters for a record that changes from `before` to `after`. */
export function countRecord(
  rows: RowChanges,
  { bucketId, kind }: Counted,
  before: Naming,
  after: Naming,
): void {
  const { count, bytes } = COUNTED[kind];
  const [was, is] = [sizeOf(before), sizeOf(after)];
  if (count !== undefined)
    addUsage(rows, bucketId, count, Number(is !== undefined) - Number(was !== undefined));
  addUsage(rows, bucketId, bytes, (is ?? 0) - (was ?? 0));
  addUsage(rows, bucketId, 'deleteMarkers', Number(isMarker(after)) - Number(isMarker(before)));
}

export function addUsage(
  rows: RowChanges,
  bucketId: string,
  name: (typeof NUMBERS)[number],
  amount: number,
): void {
  if (amount === 0) return;
  const key = Buffer.from(bucketId, 'latin1');
  const row = padded(rows.get(key));
  const at = NUMBERS.indexOf(name) * NUMBER_BYTES;
  row.writeDoubleBE(row.readDoubleBE(at) + amount, at);
  // A row of an earlier release did not count its delete markers, so removing one could make the count
  // negative.
  if (row.readDoubleBE(MARKERS_AT) < 0) row.writeDoubleBE(0, MARKERS_AT);
  const isZeroFrom = (start: number): boolean => NOTHING.compare(row, start, row.length, start) === 0;
  const length = [MARKERS_AT, SNAPSHOTS_AT].find(isZeroFrom) ?? row.length;
  const kept = row.subarray(0, length);
  rows.set(key, kept.equals(NOTHING.subarray(0, length)) ? undefined : kept);
}

/** A copy of the row, padded with zeros to its full length. */
function padded(row: Buffer | undefined): Buffer {
  return Buffer.concat([row ?? NOTHING], NOTHING.length);
}

function isMarker(naming: Naming): boolean {
  return typeof naming === 'object' && 'deleteMarker' in naming;
}

/** The size that a client sees. Undefined for an absent or unreadable record, and for a delete marker. */
function sizeOf(naming: Naming): number | undefined {
  return typeof naming !== 'object' || isMarker(naming) ? undefined : naming.size;
}
