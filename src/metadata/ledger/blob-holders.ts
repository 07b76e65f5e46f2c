// Pages through the records that name blobs, and says whose each record is: its bucket, its key, and its
// upload or the snapshots that show it. A page can be continued on another node. A record that a snapshot has
// lost appears as LOST_RECORD.

import type { BlobRecord, ObjectRecord, PartRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import type { Versioned } from '../records/commits.ts';
import { namingRecord } from '../records/record-codec.ts';
import { markIn } from '../rows/retained-rows.ts';
import { liveNumbers, LOST_RECORD, retainedAt } from '../snapshots/snapshot-lookup.ts';
import { parseSubject } from '../subjects.ts';
import { storedRow, subjectOfRow } from '../rows/stored-row.ts';
import {
  decodedRow,
  openUploadKey,
  storedRecord,
  unescapeZeros,
  UPLOAD_TAIL_BYTES,
} from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import type { ReadView } from '../blobs/blob-records.ts';
import { BLOB_TABLES, scanRange } from '../blobs/record-scan.ts';

export type BlobHolder = {
  readonly subject: string;
  readonly bucketId: string;
  readonly key: string;
  /** The numbers of the live snapshots that read this record, in ascending order. */
  readonly snapshots: readonly number[];
} & (
  | ({ readonly kind: 'object' | 'version' | 'retained' } & Versioned<ObjectRecord>)
  | ({ readonly kind: 'part'; readonly uploadId: string } & Versioned<PartRecord>)
);

export interface HolderQuery {
  /** Absent: all buckets. */
  readonly bucketIds?: readonly string[] | undefined;
  /** `next` of the previous page; empty for the first. */
  readonly from: Buffer;
  readonly limit: number;
}

export interface HolderPage {
  readonly rows: readonly {
    readonly blobs: readonly BlobRecord[];
    /** Reads the record that is now at this position, if there is one. */
    readonly read: () => BlobHolder | undefined;
  }[];
  /** The index of a table and a row key; undefined after the last page. */
  readonly next: Buffer | undefined;
}

/** Pages may be empty. */
export function holderPage(
  view: ReadView & { readonly damage: string | undefined },
  { bucketIds, from, limit }: HolderQuery,
): HolderPage {
  const bounds = bucketIds?.toSorted().map((id) => [`${id}\x00`, `${id}\x01`]) ?? [['\x00', '\xff']];
  for (const [index, table] of BLOB_TABLES.entries()) {
    const position = (rowKey: Buffer): Buffer => Buffer.concat([Buffer.of(index), rowKey]);
    for (const [first = '', last = ''] of bounds) {
      const [lowest, end] = [Buffer.from(first, 'latin1'), Buffer.from(last, 'latin1')];
      if (from.compare(position(end)) >= 0) continue;
      const start = from.compare(position(lowest)) > 0 ? from.subarray(1) : lowest;
      for (const page of scanRange(view, table, { start, end })) {
        const taken = page.slice(0, limit);
        const lastKey = taken.at(-1)?.rowKey;
        if (lastKey === undefined) continue;
        const rows = taken.map(({ rowKey, blobs }) => ({
          blobs,
          read: () =>
            view.read((tables) => {
              const row = tables[table].getBinary(rowKey);
              const holder = row && holderAt(tables, subjectOfRow(table, rowKey, storedRecord(row)));
              // Other nodes may have the record that a damaged view has lost.
              return holder?.record === LOST_RECORD && view.damage !== undefined ? undefined : holder;
            }),
        }));
        return { rows, next: position(Buffer.concat([lastKey, Buffer.of(0)])) };
      }
    }
  }
  return { rows: [], next: undefined };
}

/** Undefined if there is no such record, or if only deleted snapshots have retained it. */
export function holderAt(tables: ViewTables, subject: string): BlobHolder | undefined {
  const held = heldAt(tables, subject);
  if (held === undefined) return undefined;
  const { record, revision } = held;
  const name = parseSubject(subject);
  if (name.kind === 'part') {
    const { bucketId, uploadId } = name;
    const uploadRowKey = tables.openUploads.getBinary(openUploadKey(bucketId, uploadId));
    if (uploadRowKey === undefined || !('number' in record)) return undefined;
    const key = unescapeZeros(uploadRowKey.subarray(bucketId.length + 1, -UPLOAD_TAIL_BYTES)).toString();
    return { kind: 'part', subject, bucketId, key, uploadId, snapshots: [], record, revision };
  }
  assert(name.kind === 'object' || name.kind === 'version' || name.kind === 'retained', 'it names blobs');
  assert('headers' in record, 'it is the record of an object');
  const { kind, bucketId, key } = name;
  const number = name.kind === 'retained' ? name.number : Infinity;
  const snapshots = kind === 'version' ? [] : snapshotsOf(tables, bucketId, key, number);
  if (kind === 'retained' && snapshots.length === 0) return undefined;
  return { kind, subject, bucketId, key: key.toString(), snapshots, record, revision };
}

function heldAt(tables: ViewTables, subject: string): Versioned<ObjectRecord | PartRecord> | undefined {
  const row = storedRow(tables, subject);
  const mark = row && markIn(storedRecord(row));
  if (row === undefined || mark === 'absent') return undefined;
  return decodedRow(row, (payload) => (mark === 'lost' ? LOST_RECORD : namingRecord(subject, payload)));
}

/** The snapshots that read a key from the retained row with this number; `Infinity`: from the live record. */
function snapshotsOf(tables: ViewTables, bucketId: string, key: Buffer, number: number): readonly number[] {
  const previous = retainedAt(tables, bucketId, key).findLast((entry) => entry.number < number)?.number ?? 0;
  return liveNumbers(tables, bucketId).filter((snapshot) => snapshot > previous && snapshot <= number);
}
