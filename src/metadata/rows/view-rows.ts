// Defines the layout of keys and values in the tables of the view, and the errors that report corruption.
//
//   objects      bucket id ‖ 00 ‖ key → revision (6 bytes) ‖ record (packed-record.ts)
//   markers      as in `objects`, for keys whose current version is a delete marker
//   versions     bucket id ‖ 00 ‖ escaped key ‖ 00 01 ‖ inverted version id (newest first) → as in `objects`
//   nullVersions bucket id ‖ 00 ‖ key → row key in `versions` of the version named `null`
//   uploads      bucket id ‖ 00 ‖ escaped key ‖ 00 ‖ upload id → as in `objects`
//   openUploads  bucket id ‖ 00 ‖ upload id → row key in `uploads`
//   parts        bucket id ‖ 00 ‖ upload id ‖ part number (2 bytes) → as in `objects`
//
// Rows are stored in checksummed groups (row-groups.ts). Numbers are big-endian. An escaped key has 00 FF for
// each 00. FF does not occur in UTF-8, so uploads and versions sort by key bytes and then by id, even if a
// key contains 00.

import { PredastoreError } from '../../base/core/errors.ts';
import { versionIdBytes } from '../../base/core/ids.ts';
import type { Versioned } from '../records/commits.ts';
import { packRecord, unpackRecord } from './packed-record.ts';

export const REVISION_BYTES = 6;
const SEPARATOR = Buffer.from([0]);
export const UPLOAD_ID_BYTES = 32;
/** Bytes after the key in the row key of an upload. */
export const UPLOAD_TAIL_BYTES = SEPARATOR.length + UPLOAD_ID_BYTES;
/**
 * LMDB allows keys of 1978 bytes with this page size. Only an upload whose key has about 800 zero bytes
 * reaches the limit.
 */
export const ROW_KEY_BYTES_MAX = 1_900;

/** Precedes a version id, so that none of its bytes can be mistaken for part of an escaped zero. */
const VERSION_SEPARATOR = Buffer.from([0, 1]);
const VERSION_ID_BYTES = 24;
/** Bytes after the key in the row key of a version. */
export const VERSION_TAIL_BYTES = VERSION_SEPARATOR.length + VERSION_ID_BYTES;

/** The row key of the ring in the table of nodes, whose other keys are numbers. */
export const RING_ROW = Buffer.from('ring');

/** The disk returned other bytes than were written. */
export class ViewCorruptionError extends PredastoreError {
  constructor(what: string) {
    super('metadata-corrupt', `${what} of the metadata view is corrupt`);
  }
}

/** Only the value of one row is corrupt. Its neighbours can be read, and the row can be replaced. */
export class CorruptRowError extends ViewCorruptionError {
  constructor() {
    super('A row');
  }
}

/**
 * LMDB's errors for damaged pages: page not found, corrupted, invalid, cursor full, incompatible and bad
 * transaction.
 */
const LMDB_CORRUPTION_CODES: ReadonlySet<unknown> = new Set([
  -30_797, -30_796, -30_793, -30_787, -30_784, -30_782,
]);

export function isViewCorruption(error: unknown): boolean {
  return (
    error instanceof ViewCorruptionError ||
    LMDB_CORRUPTION_CODES.has((error as { readonly code?: unknown } | undefined)?.code)
  );
}

export function viewKey(bucketId: string, key: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(bucketId, 'latin1'), SEPARATOR, key]);
}

/** The first row key of the uploads or versions of a key or prefix. */
export function escapedKey(bucketId: string, key: Buffer): Buffer {
  return viewKey(bucketId, escapeZeros(key));
}

/** Without `versionId`, the row sorts as the oldest version. */
export function versionRowKey(bucketId: string, key: Buffer, versionId: string | undefined): Buffer {
  const inverted = versionIdBytes(versionId).map((byte) => 0xff - byte);
  return Buffer.concat([escapedKey(bucketId, key), VERSION_SEPARATOR, inverted]);
}

/** Below and above the row keys of every version of exactly this key. */
export function versionBounds(
  bucketId: string,
  key: Buffer,
): { readonly start: Buffer; readonly end: Buffer } {
  const stem = escapedKey(bucketId, key);
  return { start: Buffer.concat([stem, VERSION_SEPARATOR]), end: Buffer.concat([stem, Buffer.from([0, 2])]) };
}

export function uploadRowKey(bucketId: string, key: Buffer, uploadId: string): Buffer {
  return Buffer.concat([escapedKey(bucketId, key), SEPARATOR, Buffer.from(uploadId, 'latin1')]);
}

export function openUploadKey(bucketId: string, uploadId: string): Buffer {
  return viewKey(bucketId, Buffer.from(uploadId, 'latin1'));
}

/** Row key of a part; number 0 is below every part of the upload. */
export function partRowKey(bucketId: string, uploadId: string, number: number): Buffer {
  return Buffer.concat([openUploadKey(bucketId, uploadId), Buffer.from([number >> 8, number & 0xff])]);
}

/** The number in a row key that `partRowKey` made. */
export function partNumberOf(rowKey: Buffer): number {
  return rowKey.readUInt16BE(rowKey.length - 2);
}

/** Above every part of the upload. */
export function partsEnd(bucketId: string, uploadId: string): Buffer {
  return partRowKey(bucketId, uploadId, 0xffff);
}

function escapeZeros(bytes: Buffer): Buffer {
  if (!bytes.includes(0)) return bytes;
  const escaped: number[] = [];
  for (const byte of bytes) {
    escaped.push(byte);
    if (byte === 0) escaped.push(0xff);
  }
  return Buffer.from(escaped);
}

/** The inverse of `escapeZeros`. */
export function unescapeZeros(bytes: Buffer): Buffer {
  return bytes.includes(0xff) ? Buffer.from(bytes.filter((byte) => byte !== 0xff)) : bytes;
}

export function stored(revision: number, record: Uint8Array): Buffer {
  const packed = packRecord(record);
  const row = Buffer.allocUnsafe(REVISION_BYTES + packed.length);
  row.writeUIntBE(revision, 0, REVISION_BYTES);
  row.set(packed, REVISION_BYTES);
  return row;
}

export function decodedRow<T>(row: Buffer, decode: (record: Buffer) => T): Versioned<T> {
  const record = decode(storedRecord(row));
  return { record, revision: row.readUIntBE(0, REVISION_BYTES) };
}

/** The revision in a row that is a latin1 string. */
export function revisionIn(row: string): number {
  let revision = 0;
  for (let at = 0; at < REVISION_BYTES; at += 1) revision = 256 * revision + row.charCodeAt(at);
  return revision;
}

/** The record of a row, as the stream had it. */
export function storedRecord(row: Buffer): Buffer {
  if (row.length <= REVISION_BYTES) throw new CorruptRowError();
  return unpackRecord(row.subarray(REVISION_BYTES));
}
