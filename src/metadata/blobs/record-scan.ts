// Iterates over every record of the view that names blobs, in pages, and decodes each record once.
//
// The scan is not a snapshot. It reports every record that stays unchanged throughout, so a caller that must
// not miss a blob also watches the changes (record-changes.ts). Unreadable records are skipped; the view
// counts them (`hasUnreadable`).

import { TimeSlice } from '../../base/platform/steps.ts';
import { decodeObject, decodePart } from '../records/record-codec.ts';
import { markIn } from '../rows/retained-rows.ts';
import { uploadIdOfPart } from '../subjects.ts';
import { storedRow, subjectOfRow } from '../rows/stored-row.ts';
import { storedRecord } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { readable, uploadOfPart, type NamedBlobs, type ReadView } from './blob-records.ts';

/** In the direction in which blobs usually move. */
export const BLOB_TABLES = ['parts', 'objects', 'versions', 'retained'] as const;
const PAGE_ROWS = 200;
const ZERO = Buffer.from([0]);

type Table = (typeof BLOB_TABLES)[number];

export interface ScannedRecord extends NamedBlobs {
  /** Of a part: the id of its upload. The parts of one upload are reported one after the other. */
  readonly upload?: string;
}

type ScannedRow = ScannedRecord & { readonly rowKey: Buffer };

interface Range {
  readonly start?: Buffer;
  readonly end?: Buffer;
}

interface Page {
  readonly records: readonly ScannedRow[];
  /** The row key at which the next page begins; undefined at the end of the table. */
  readonly next: Buffer | undefined;
}

/** Pages may be empty. Each takes one time slice, or the time of one large record. */
export function* scanRecords(view: ReadView): Generator<readonly ScannedRecord[], void> {
  for (const table of BLOB_TABLES) yield* scanRange(view, table, {});
}

/** The same for a range of row keys in one table. */
export function* scanRange(
  view: ReadView,
  table: Table,
  range: Range,
): Generator<readonly ScannedRow[], void> {
  let { start } = range;
  do {
    const page = view.read((tables) => readPage(tables, table, { ...range, ...(start && { start }) }));
    start = page.next;
    yield page.records;
  } while (start !== undefined);
}

/** The records at these subjects, in pages. Subjects without a readable record are skipped. */
export function* recordsAt(
  view: ReadView,
  subjects: readonly string[],
): Generator<readonly ScannedRecord[], void> {
  const slice = new TimeSlice();
  let page: ScannedRecord[] = [];
  for (const subject of subjects) {
    const record = view.read((tables) => recordAt(tables, subject));
    if (record !== undefined) page.push(record);
    if (!slice.isOver) continue;
    yield page;
    page = [];
    slice.restart();
  }
  if (page.length > 0) yield page;
}

/** Undefined if there is no such record, or if it cannot be read. */
export function recordAt(tables: ViewTables, subject: string): ScannedRecord | undefined {
  return readable(() => {
    const row = storedRow(tables, subject);
    return row && decoded(tables, subject, storedRecord(row));
  });
}

function readPage(tables: ViewTables, table: Table, range: Range): Page {
  const slice = new TimeSlice();
  const records: ScannedRow[] = [];
  let rows = 0;
  for (const { key, value } of tables[table].getRange({ ...range, limit: PAGE_ROWS })) {
    const record = recordIn(tables, table, key, value);
    if (record !== undefined) records.push(record);
    rows += 1;
    if (rows === PAGE_ROWS || slice.isOver) return { records, next: Buffer.concat([key, ZERO]) };
  }
  return { records, next: undefined };
}

function recordIn(tables: ViewTables, table: Table, rowKey: Buffer, row: Buffer): ScannedRow | undefined {
  return readable(() => {
    const payload = storedRecord(row);
    const record = decoded(tables, subjectOfRow(table, rowKey, payload), payload);
    return record && { rowKey, ...record };
  });
}

function decoded(tables: ViewTables, subject: string, payload: Buffer): ScannedRecord | undefined {
  const mark = markIn(payload);
  if (mark !== undefined) return mark === 'lost' ? { subject, blobs: [] } : undefined;
  const upload = uploadIdOfPart(subject);
  if (upload === undefined) {
    const { blobs, storageClass } = decodeObject(payload);
    return { subject, blobs, storageClass };
  }
  const owner = uploadOfPart(tables, subject);
  return owner && { subject, blobs: decodePart(payload).blobs, storageClass: owner.storageClass, upload };
}
