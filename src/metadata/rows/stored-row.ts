// Maps a subject of the stream to its table and row key in the view, and a row back to its subject.

import type { Transaction } from 'lmdb';
import { present } from '../../base/core/assert.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { nodeId, NULL_VERSION } from '../../base/core/ids.ts';
import { decodeSummary } from '../records/record-codec.ts';
import { retainedRowKey, splitRetainedKey } from './retained-rows.ts';
import {
  accessKeySubject,
  bucketSubject,
  isNoteSubject,
  isOperatorNote,
  nodeSubject,
  objectSubject,
  parseSubject,
  partSubject,
  retainedSubject,
  RING_SUBJECT,
  uploadSubject,
  versionName,
  versionSubject,
  type RecordName,
} from '../subjects.ts';
import {
  decodedRow,
  partNumberOf,
  partRowKey,
  RING_ROW,
  unescapeZeros,
  UPLOAD_ID_BYTES,
  UPLOAD_TAIL_BYTES,
  uploadRowKey,
  VERSION_TAIL_BYTES,
  versionRowKey,
  viewKey,
} from './view-rows.ts';
import type { TableName, ViewTables } from './view-tables.ts';

export interface ViewRecord {
  readonly subject: string;
  readonly payload: Buffer;
  /** The revision of the record. */
  readonly sequence: number;
}

/** The row of an archived version; `undefined` when the view has none. */
export function archivedRow(
  tables: ViewTables,
  { bucketId, key, version }: Omit<RecordName & { readonly kind: 'version' }, 'kind'>,
): Buffer | undefined {
  const rowKey =
    version === NULL_VERSION
      ? tables.nullVersions.getBinary(viewKey(bucketId, key))
      : versionRowKey(bucketId, key, version);
  return rowKey && tables.versions.getBinary(rowKey);
}

/** The row of whatever a subject names; `undefined` when the view has none. */
export function storedRow(tables: ViewTables, subject: string): Buffer | undefined {
  const name = parseSubject(subject);
  if (name.kind === 'version') return archivedRow(tables, name);
  if (name.kind === 'object') {
    const rowKey = viewKey(name.bucketId, name.key);
    return tables.objects.getBinary(rowKey) ?? tables.markers.getBinary(rowKey);
  }
  if (name.kind === 'upload')
    return tables.uploads.getBinary(uploadRowKey(name.bucketId, name.key, name.uploadId));
  if (name.kind === 'part')
    return tables.parts.getBinary(partRowKey(name.bucketId, name.uploadId, name.number));
  if (name.kind === 'retained')
    return tables.retained.getBinary(retainedRowKey(name.bucketId, name.number, name.key));
  const [table, rowKey] = smallTableLocation(name, subject) ?? [];
  return table && rowKey && tables[table].getBinary(rowKey);
}

/** The table and row key of a record in one of the small tables. */
export function smallTableLocation(
  name: RecordName,
  subject: string,
): readonly [TableName, Buffer] | undefined {
  if (name.kind === 'bucket') return ['buckets', Buffer.from(name.name)];
  if (name.kind === 'node') return ['nodes', Buffer.from(name.id)];
  if (name.kind === 'ring') return ['nodes', RING_ROW];
  if (name.kind === 'accessKey') return ['accessKeys', Buffer.from(name.id)];
  return name.kind === 'note' ? ['notes', Buffer.from(subject, 'latin1')] : undefined;
}

/**
 * The record tables and the subject of each row. Uploads come before their parts. The notes come last: an
 * object that is applied after the note of a snapshot would count as created after that snapshot.
 */
const SUBJECTS: readonly (readonly [TableName, (rowKey: Buffer, record: Buffer) => string])[] = [
  ['buckets', (rowKey) => bucketSubject(rowKey.toString('utf8'))],
  ['objects', currentSubject],
  ['markers', currentSubject],
  ['versions', archivedSubject],
  ['uploads', openSubject],
  ['parts', uploadedSubject],
  ['retained', retainedRowSubject],
  [
    'nodes',
    (rowKey) =>
      rowKey.equals(RING_ROW) ? RING_SUBJECT : nodeSubject(nodeId(Number(rowKey.toString('utf8')))),
  ],
  ['accessKeys', (rowKey) => accessKeySubject(rowKey.toString('utf8'))],
  ['notes', (rowKey) => rowKey.toString('latin1')],
];

export function subjectOfRow(table: TableName, rowKey: Buffer, record: Buffer): string {
  const [, subjectOf] = present(
    SUBJECTS.find(([name]) => name === table),
    'a table of records',
  );
  return subjectOf(rowKey, record);
}

/**
 * Every record of the view, in an order in which they can be applied, as of `transaction` if there is one.
 * Throws `metadata-corrupt` for a corrupt row.
 */
export function* allRecordsOf(tables: ViewTables, transaction?: Transaction): Generator<ViewRecord> {
  for (const [table, subjectOf] of SUBJECTS) {
    for (const { key, value } of tables[table].getRange(transaction && { transaction })) {
      const { record: payload, revision: sequence } = decodedRow(value, (record) => record);
      let subject: string;
      try {
        subject = subjectOf(key, payload);
      } catch (error) {
        throw new PredastoreError(
          'metadata-corrupt',
          `a row of the view has an invalid key: ${messageOf(error)}`,
          error,
        );
      }
      yield { subject, payload, sequence };
    }
  }
}

/**
 * Like `allRecordsOf`, without the notes that describe one particular stream. Quotas, rate limits and sites
 * remain.
 */
export function* recordsOf(tables: ViewTables, transaction?: Transaction): Generator<ViewRecord> {
  for (const record of allRecordsOf(tables, transaction))
    if (!isNoteSubject(record.subject) || isOperatorNote(record.subject)) yield record;
}

function currentSubject(rowKey: Buffer): string {
  const { bucketId, rest } = split(rowKey);
  return objectSubject(bucketId, rest.toString('utf8'));
}

/**
 * The row key has the escaped key, two separator bytes and the inverted id. Only the record shows whether the
 * version is named `null`.
 */
function archivedSubject(rowKey: Buffer, record: Buffer): string {
  const { bucketId, rest } = split(rowKey);
  const key = unescapeZeros(rest.subarray(0, -VERSION_TAIL_BYTES));
  return versionSubject(bucketId, versionName(decodeSummary(record)), key.toString('utf8'));
}

function openSubject(rowKey: Buffer): string {
  const { bucketId, rest } = split(rowKey);
  const key = unescapeZeros(rest.subarray(0, -UPLOAD_TAIL_BYTES));
  return uploadSubject(
    bucketId,
    rest.toString('latin1', rest.length - UPLOAD_ID_BYTES),
    key.toString('utf8'),
  );
}

function uploadedSubject(rowKey: Buffer): string {
  const { bucketId, rest } = split(rowKey);
  return partSubject(bucketId, rest.toString('latin1', 0, UPLOAD_ID_BYTES), partNumberOf(rowKey));
}

function retainedRowSubject(rowKey: Buffer): string {
  const { bucketId, number, key } = splitRetainedKey(rowKey);
  return retainedSubject(bucketId, number, key.toString('utf8'));
}

/** A row key begins with the id of a bucket and a zero. */
function split(rowKey: Buffer): { readonly bucketId: string; readonly rest: Buffer } {
  const end = rowKey.indexOf(0);
  return { bucketId: rowKey.toString('latin1', 0, end), rest: rowKey.subarray(end + 1) };
}
