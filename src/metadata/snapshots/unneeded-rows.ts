// Finds the retained rows that no live snapshot needs any more after a snapshot was deleted.
//
// The row with number N serves the snapshots T with P < T <= N, where P is the number of the key's previous
// row. New snapshots get higher numbers than all rows, so a row that serves no snapshot never will again.
// The deletion of D can leave only such rows unneeded as have a number from D up to the next live snapshot.

import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { TimeSlice } from '../../base/platform/steps.ts';
import { retainedSubject } from '../subjects.ts';
import { NUL } from '../view/listing.ts';
import { bytesOf } from '../rows/row-group.ts';
import { ViewCorruptionError } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import type { View } from '../view/view.ts';
import { retainedRowKey, retainedRowsEnd, splitRetainedKey } from '../rows/retained-rows.ts';
import { liveNumbers, retainedAt } from './snapshot-lookup.ts';

/** One page becomes one atomic batch, and other commits wait while the stream syncs it. */
const PAGE_SUBJECTS = 32;

type ScannedView = Pick<View, 'read' | 'decoded'>;

interface Page {
  readonly subjects: readonly string[];
  /** The row key at which the next page begins; undefined after the last one. */
  readonly next: Buffer | undefined;
}

/** Yields the subjects of the rows in pages, which may be empty. The rows must show the deletion. */
export function* unneededRows(
  view: ScannedView,
  deleted: SnapshotRecord,
): Generator<readonly string[], void> {
  for (const { id } of deleted.buckets) {
    for (let start: Buffer | undefined = retainedRowsEnd(id, deleted.number); start !== undefined;) {
      const from: Buffer = start;
      const page: Page = view.read((tables) => {
        // The catalog comes from digested rows, so it also covers for a derived table that lacks a number.
        const live = [
          ...liveNumbers(tables, id),
          ...view.decoded.snapshots.of(id).map(({ number }) => number),
        ];
        const end = retainedRowsEnd(id, Math.min(...live.filter((number) => number >= deleted.number)));
        const newestBelow = Math.max(0, ...live.filter((number) => number < deleted.number));
        return readPage(tables, { start: from, end }, newestBelow);
      });
      start = page.next;
      yield page.subjects;
    }
  }
}

/** `newestLive` is the newest live snapshot below the rows of the range; 0 if there is none. */
function readPage(
  tables: ViewTables,
  range: { readonly start: Buffer; readonly end: Buffer },
  newestLive: number,
): Page {
  const slice = new TimeSlice();
  const subjects: string[] = [];
  // The values are not read, so a corrupt one is collected like any other.
  for (const [text] of tables.retained.unverifiedRows(range)) {
    const rowKey = bytesOf(text);
    const { bucketId, number, key } = splitRetainedKey(rowKey);
    if (newestLive === 0 || isServedEarlier(tables, rowKey, newestLive))
      subjects.push(retainedSubject(bucketId, number, key.toString('utf8')));
    if (subjects.length === PAGE_SUBJECTS || slice.isOver)
      return { subjects, next: Buffer.concat([rowKey, NUL]) };
  }
  return { subjects, next: undefined };
}

/** Whether the snapshot reads the key from a row with a lower number than this one. */
function isServedEarlier(tables: ViewTables, rowKey: Buffer, snapshot: number): boolean {
  const { bucketId, number, key } = splitRetainedKey(rowKey);
  const serving = retainedAt(tables, bucketId, key).find((entry) => entry.number >= snapshot)?.number;
  if (serving === number) return false;
  // The index is not part of the digest, so what it says is checked against the rows.
  if (serving !== undefined && serving < number) {
    const start = retainedRowKey(bucketId, serving, key);
    if ([...tables.retained.unverifiedRows({ start, end: Buffer.concat([start, NUL]) })].length > 0)
      return true;
  }
  throw new ViewCorruptionError('The index of the retained rows');
}
