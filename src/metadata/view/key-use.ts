// Counts and lists the objects, versions and uploads that are encrypted under a KMS key.
//
// The view has no index for this, because it is needed only before a key is deleted and after a recovery.
// The scan reads every record, in pages.

import type { KmsUse, ObjectProperties } from '../../contracts/records.ts';
import { subjectOfRow } from '../rows/stored-row.ts';
import { parseSubject } from '../subjects.ts';
import type { Usage } from '../../contracts/usage.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import { decodeSummary, decodeUpload } from '../records/record-codec.ts';
import { storedRecord } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import type { View } from './view.ts';

/** Open uploads count without their parts. Records that snapshots retain count as versions. */
export type KeyUse = Omit<Usage, 'partBytes' | 'deleteMarkers' | 'snapshotObjects' | 'snapshotBytes'>;

export interface KeyUsePage extends KeyUse {
  /** Where the next page begins; empty: this was the last. */
  readonly next: string;
}

const TABLES = ['objects', 'versions', 'uploads', 'retained'] as const;
/** The rows scanned without yielding to the event loop. */
const ROWS_PER_TURN = 1_000;
const ROWS_PER_PAGE = 200_000;
const ZERO = Buffer.from([0]);

interface Place {
  readonly table: number;
  /** Row key; empty: the first. */
  readonly start: Buffer;
}

export async function keyUse(view: View, keyId: string, after: string): Promise<KeyUsePage> {
  const use = { objects: 0, bytes: 0, versions: 0, versionBytes: 0, uploads: 0 };
  let place = placeOf(after);
  for (let rows = 0; rows < ROWS_PER_PAGE; rows += ROWS_PER_TURN) {
    const next = view.read((tables) =>
      scanTurn(tables, `:key/${keyId}"`, place, (name, record) =>
        count(name === 'retained' ? 'versions' : name, record, keyId, use),
      ),
    );
    if (next === undefined) return { ...use, next: '' };
    place = next;
    await nextTurn();
  }
  return { ...use, next: `${place.table}.${place.start.toString('base64url')}` };
}

export function keyIdOf(arn: string): string {
  return arn.slice(arn.lastIndexOf('/') + 1);
}

export interface EncryptedRecord extends Pick<ObjectProperties, 'customerKey'> {
  readonly bucketId: string;
  readonly key: string;
  readonly kms: KmsUse;
}

/** Yields the objects and versions that have bytes under any KMS key. Pages may be empty. */
export function* encryptedRecords(view: View, withSnapshots = true): Generator<readonly EncryptedRecord[]> {
  for (let next: Place | undefined = placeOf(''); next !== undefined;) {
    const place: Place = next;
    const page: EncryptedRecord[] = [];
    next = view.read((tables) =>
      scanTurn(tables, ':key/', place, (table, record, rowKey) => {
        if (table === 'uploads' || (table === 'retained' && !withSnapshots)) return;
        const { kms, customerKey, size } = decodeSummary(record);
        const name = parseSubject(subjectOfRow(table, rowKey, record));
        if (kms === undefined || size === 0 || !('key' in name)) return;
        page.push({
          bucketId: name.bucketId,
          key: name.key.toString(),
          kms,
          ...(customerKey && { customerKey }),
        });
      }),
    );
    yield page;
  }
}

function placeOf(text: string): Place {
  const [table = '', start = ''] = text.split('.');
  return { table: Number(table), start: Buffer.from(start, 'base64url') };
}

type Counts = { -readonly [Name in keyof KeyUse]: number };

/** Returns undefined at the end of the scan. */
function scanTurn(
  tables: ViewTables,
  mark: string,
  { table, start }: Place,
  onMatch: (table: (typeof TABLES)[number], record: Buffer, rowKey: Buffer) => void,
): Place | undefined {
  const name = TABLES[table];
  if (name === undefined) return undefined;
  let rows = 0;
  let last = start;
  for (const { key, value } of tables[name].getRange({
    ...(start.length > 0 && { start }),
    limit: ROWS_PER_TURN,
  })) {
    rows += 1;
    last = key;
    const record = storedRecord(value);
    // A substring search is cheaper than decoding. A match may be in a client's text, so `onMatch` checks it.
    if (record.includes(mark)) onMatch(name, record, key);
  }
  if (rows < ROWS_PER_TURN) return { table: table + 1, start: Buffer.alloc(0) };
  return { table, start: Buffer.concat([last, ZERO]) };
}

function count(name: 'objects' | 'versions' | 'uploads', record: Buffer, keyId: string, use: Counts): void {
  const { kms, size } = name === 'uploads' ? { ...decodeUpload(record), size: 0 } : decodeSummary(record);
  if (kms?.key.endsWith(`/${keyId}`) !== true) return;
  use[name] += 1;
  if (name === 'objects') use.bytes += size;
  if (name === 'versions') use.versionBytes += size;
}
