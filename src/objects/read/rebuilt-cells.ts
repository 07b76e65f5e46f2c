// Computes the data of one stripe from the same columns of any K of its cells.

import { present } from '../../base/core/assert.ts';
import type { ByteRange } from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import {
  cellColumns,
  storedCellBytes,
  type BlobShape,
  type Stripe,
} from '../../storage/placement/stripes.ts';
import type { BlobReadContext } from '../object-context.ts';

interface GatheredStripe {
  readonly stripe: Stripe;
  readonly columns: ByteRange;
  /** By shard index; undefined for a cell that was not read. */
  readonly cells: readonly (Uint8Array | undefined)[];
}

/** The columns of a stripe that lie in a range of its shards. */
export function columnsOf({ shardStart, cellBytes }: Stripe, { start, end }: ByteRange): ByteRange {
  return { start: Math.max(0, start - shardStart), end: Math.min(cellBytes, end - shardStart) };
}

/** How many bytes a cell stores in these columns. */
export function storedBytes(shape: BlobShape, stripe: Stripe, columns: ByteRange, index: number): number {
  return Math.max(0, Math.min(columns.end, storedCellBytes(shape, stripe, index)) - columns.start);
}

/** The cells before any is read. Data cells that store nothing in these columns are known zeros. */
export function emptyCells(shape: BlobShape, stripe: Stripe, columns: ByteRange): (Uint8Array | undefined)[] {
  const cells: (Uint8Array | undefined)[] = [];
  for (let index = 0; index < shape.k + shape.m; index += 1) {
    const isZeros = index < shape.k && storedBytes(shape, stripe, columns, index) === 0;
    cells.push(isZeros ? new Uint8Array(0) : undefined);
  }
  return cells;
}

/** The parts of the stripe's data cells that lie in the range. They are valid until the iteration ends. */
export function* rebuiltCells(
  context: BlobReadContext,
  { k, m }: BlobShape,
  { stripe, columns, cells }: GatheredStripe,
  range: ByteRange,
): Generator<Uint8Array> {
  const wanted: number[] = [];
  for (let index = 0; index < k; index += 1) {
    const part = cellColumns(stripe, index, range);
    if (part.start < part.end && cells[index] === undefined) wanted.push(index);
  }
  const rebuilt = wanted.map(() => bodyBuffers.take(columns.end - columns.start));
  context.erasureCode(k, m).reconstruct(cells, columns.end - columns.start, wanted, rebuilt);
  for (let index = 0; index < k; index += 1) {
    const part = cellColumns(stripe, index, range);
    if (part.start >= part.end) continue;
    const cell = cells[index] ?? present(rebuilt[wanted.indexOf(index)], 'rebuilt cell');
    yield cell.subarray(part.start - columns.start, part.end - columns.start);
  }
  for (const cell of rebuilt) bodyBuffers.give(cell);
}
