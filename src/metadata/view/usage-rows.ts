// How much is in each bucket: counted in the transaction that changes a record, so that asking costs nothing.
//
// Row: bucket id → six numbers (doubles, big-endian) in the order of `Usage`. A bucket without anything has none.
// Copies and versions that share bytes on the disks count in full: what a client sees, not what the disks hold.

import type { Usage } from '../../contracts/usage.ts';
import type { Naming } from '../records/record-codec.ts';
import type { RowChanges } from './row-changes.ts';

const NUMBERS = ['objects', 'bytes', 'versions', 'versionBytes', 'uploads', 'partBytes'] as const;
const NUMBER_BYTES = 8;
const NOTHING = Buffer.alloc(NUMBERS.length * NUMBER_BYTES);

/** As what a record of each kind counts. */
const COUNTED = {
  object: { count: 'objects', bytes: 'bytes' },
  version: { count: 'versions', bytes: 'versionBytes' },
  part: { count: undefined, bytes: 'partBytes' },
} as const;

/** Where a record counts, and as what. */
export interface Counted {
  readonly bucketId: string;
  readonly kind: keyof typeof COUNTED;
}

export function usageIn(row: Buffer | undefined): Usage {
  const numbers = NUMBERS.map((name, at) => [name, (row ?? NOTHING).readDoubleBE(at * NUMBER_BYTES)]);
  return Object.fromEntries(numbers) as Record<(typeof NUMBERS)[number], number>;
}

/** A record was `before` and is `after` now. */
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
}

export function addUsage(
  rows: RowChanges,
  bucketId: string,
  name: (typeof NUMBERS)[number],
  amount: number,
): void {
  if (amount === 0) return;
  const key = Buffer.from(bucketId, 'latin1');
  const row = Buffer.from(rows.get(key) ?? NOTHING);
  const at = NUMBERS.indexOf(name) * NUMBER_BYTES;
  row.writeDoubleBE(row.readDoubleBE(at) + amount, at);
  rows.set(key, row.equals(NOTHING) ? undefined : row);
}

/** Bytes that a client sees. Undefined: nothing is there, or a delete marker, or what cannot be read. */
function sizeOf(naming: Naming): number | undefined {
  return typeof naming !== 'object' || 'deleteMarker' in naming ? undefined : naming.size;
}
