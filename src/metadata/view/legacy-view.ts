// Converts a view of formats 4 to 8 into the current format (docs/internals/metadata-formats.md, "View").
//
// The old file is only read. Records are packed again, so that every node gets the same digest whichever
// versions wrote its rows. A record that fails its old checksum stays corrupt in the new file.

import { crc32 } from 'node:zlib';
import type { TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import { isPredastoreError } from '../../base/core/errors.ts';
import type { Logger } from '../../base/platform/log.ts';
import { isDeleteMarker, namingRecord } from '../records/record-codec.ts';
import { parseSubject } from '../subjects.ts';
import { unpackRecord } from '../rows/packed-record.ts';
import type { RowChanges } from '../rows/row-changes.ts';
import { recordsOf } from '../rows/stored-row.ts';
import { addUsage, countRecord } from './usage-rows.ts';
import { ViewCorruptionError, stored } from '../rows/view-rows.ts';
import { STATE_KEY, type ViewState } from '../rows/view-state.ts';
import { ViewStore } from '../rows/view-store.ts';
import {
  openRows,
  RECORD_TABLES,
  SNAPSHOT_TABLES,
  TABLES,
  type ChangedTables,
  type Rows,
  type TableName,
} from '../rows/view-tables.ts';

/** This format has no usage table. */
const UNCOUNTED_FORMAT = 'predastore-view-4';
/** Old formats that another node may send. */
export const LEGACY_FORMATS = [
  'predastore-view-8',
  'predastore-view-7',
  'predastore-view-6',
  'predastore-view-5',
];

const LEGACY_TABLES = TABLES.filter((name) => !SNAPSHOT_TABLES.includes(name));
const ROWS_PER_TRANSACTION = 10_000;
const CHECKED_GROUP = Buffer.from([0xff, 0xff, 0xff, 0xff]);
const UNCHECKED_GROUP = Buffer.from([0, 0, 0xff]);
const INDEX_AT = 10;
const ENTRY_HEAD_BYTES = 6;
const RECORD_AT = 8;
const REVISION_MAX = 2 ** 39;

type LegacyRow = readonly [key: Buffer, value: Buffer];

interface LegacyState {
  readonly format: string;
  readonly position: TailPosition;
  readonly stream: string;
  readonly fence: string;
  readonly knowsAccessKeys?: true;
  readonly notesTo?: number;
}

/** The state of the view at `path`; undefined if the file is not a view of formats 4 to 8. */
export async function legacyStateOf(path: string): Promise<LegacyState | undefined> {
  const { root, state } = openRows(path, ['state']);
  try {
    const found = JSON.parse(state.get(STATE_KEY)?.toString('utf8') ?? '{}') as Partial<LegacyState> | null;
    const isLegacy = [...LEGACY_FORMATS, UNCOUNTED_FORMAT].includes(found?.format ?? '');
    return isLegacy ? (found as LegacyState) : undefined;
  } catch (error) {
    // The state of the current format begins with a checksum and is not JSON.
    if (error instanceof SyntaxError) return undefined;
    throw error;
  } finally {
    await root.close();
  }
}

/**
 * Writes a new file at `to`, which is durable when the promise resolves. Throws a `ViewCorruptionError` if
 * keys are corrupt.
 */
export async function convertView(from: string, old: LegacyState, to: string, logger: Logger): Promise<void> {
  const { position, stream, fence, knowsAccessKeys } = old;
  const knowsNotes = old.notesTo === position.applied || undefined;
  const state: ViewState = { position, stream, fence, knowsAccessKeys, knowsNotes };
  const store = await ViewStore.create(to, state);
  try {
    const markers = await copyTables(from, store, old.format, logger);
    if (old.format === UNCOUNTED_FORMAT) await countUsage(store);
    else
      await inTransactions(store, markers, ({ usage }, [id, count]) =>
        addUsage(usage, id, 'deleteMarkers', count),
      );
  } finally {
    await store.close();
  }
}

/** Returns the number of delete markers by bucket id, which the old usage rows lack. */
async function copyTables(
  from: string,
  store: ViewStore,
  format: string,
  logger: Logger,
): Promise<ReadonlyMap<string, number>> {
  const markers = new Map<string, number>();
  const source = openRows(from, LEGACY_TABLES);
  try {
    for (const name of LEGACY_TABLES) {
      if (name === 'usage' && format === UNCOUNTED_FORMAT) continue;
      const isRecord = RECORD_TABLES.some((table) => table === name);
      const hasMarkers = name === 'markers' || name === 'versions';
      await inTransactions(store, rowsIn(source[name], name), (tables, [key, value]) => {
        if (!isRecord) {
          tables[name].set(key, value);
          return;
        }
        const record = copyRecord(tables[name], key, value);
        if (!hasMarkers || record === undefined || !isDeleteMarker(record)) return;
        const bucketId = key.toString('latin1', 0, key.indexOf(0));
        markers.set(bucketId, (markers.get(bucketId) ?? 0) + 1);
      });
      const rows = store.tables[name].count;
      if (rows > ROWS_PER_TRANSACTION) logger.info('Converted a table of the metadata view', { name, rows });
    }
    return markers;
  } finally {
    await source.root.close();
  }
}

function countUsage(store: ViewStore): Promise<void> {
  return inTransactions(store, recordsOf(store.tables), ({ usage }, { subject, payload }) => {
    const name = parseSubject(subject);
    if (name.kind === 'upload') addUsage(usage, name.bucketId, 'uploads', 1);
    if (name.kind === 'object' || name.kind === 'version' || name.kind === 'part')
      countRecord(usage, name, undefined, namingRecord(subject, payload));
  });
}

async function inTransactions<Item>(
  store: ViewStore,
  items: Iterable<Item>,
  write: (tables: ChangedTables, item: Item) => void,
): Promise<void> {
  const waiting: Item[] = [];
  const flush = (): Promise<void> =>
    store.update((tables) => {
      for (const item of waiting.splice(0)) write(tables, item);
      return undefined;
    });
  for (const item of items) if (waiting.push(item) === ROWS_PER_TRANSACTION) await flush();
  if (waiting.length > 0) await flush();
}

/**
 * An old row is `checksum:2 revision:6 record`. Format 4 has 0 in place of the checksum. Returns an intact
 * record.
 */
function copyRecord(table: RowChanges, key: Buffer, value: Buffer): Uint8Array | undefined {
  const packed = value.subarray(RECORD_AT);
  const checksum = packed.length === 0 ? undefined : value.readUInt16BE(0);
  const isIntact = checksum === 0 ? packed[0] !== 0 : checksum === (crc32(packed) & 0xffff || 1);
  try {
    if (isIntact) {
      const record = unpackRecord(packed);
      table.set(key, stored(value.readUIntBE(2, 6), record));
      return record;
    }
  } catch (error) {
    if (!isPredastoreError(error) || error.code !== 'metadata-corrupt') throw error;
  }
  table.setCorrupt(key, value);
  return undefined;
}

function* rowsIn(rows: Rows, name: TableName): Generator<LegacyRow> {
  for (const { key, value } of rows.getRange()) {
    if (name === 'objects' || name === 'versions') yield* groupRows(key, value);
    else yield [key, value];
  }
}

function groupRows(first: Buffer, group: Buffer): readonly LegacyRow[] {
  if (group.subarray(0, UNCHECKED_GROUP.length).equals(UNCHECKED_GROUP))
    return entriesOf(first, group, UNCHECKED_GROUP.length);
  if (group.length > INDEX_AT && group.subarray(0, CHECKED_GROUP.length).equals(CHECKED_GROUP)) {
    const valuesAt = INDEX_AT + group.readUInt16BE(INDEX_AT - 2);
    const checksum = crc32(group.subarray(INDEX_AT - 2, valuesAt), crc32(first, group.length));
    if (checksum !== group.readUInt32BE(CHECKED_GROUP.length))
      throw new ViewCorruptionError('A group of rows');
    return entriesOf(first, group, INDEX_AT, valuesAt);
  }
  const revision = group.length < RECORD_AT ? 0 : group.readUIntBE(2, 6);
  if (revision === 0 || revision >= REVISION_MAX) throw new ViewCorruptionError('A group of rows');
  return [[first, group]];
}

/** In format 8 the values start at `valuesAt`. In format 7 each value follows its key. */
function entriesOf(first: Buffer, group: Buffer, indexAt: number, valuesAt?: number): readonly LegacyRow[] {
  const rows: LegacyRow[] = [];
  let [at, valueEnd] = [indexAt, valuesAt ?? indexAt];
  while (at + ENTRY_HEAD_BYTES <= (valuesAt ?? group.length)) {
    const keyEnd = at + ENTRY_HEAD_BYTES + group.readUInt16BE(at + 1);
    const valueAt = valuesAt === undefined ? keyEnd : valueEnd;
    valueEnd = valueAt + group.readUIntBE(at + 3, 3);
    const key = Buffer.concat([first.subarray(0, group[at]), group.subarray(at + ENTRY_HEAD_BYTES, keyEnd)]);
    rows.push([key, group.subarray(valueAt, valueEnd)]);
    at = valuesAt === undefined ? valueEnd : keyEnd;
  }
  if (valueEnd !== group.length) throw new ViewCorruptionError('A group of rows');
  return rows;
}
