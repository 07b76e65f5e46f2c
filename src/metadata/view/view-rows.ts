// Rows of the view: how keys and values lie in LMDB.
//
//   objects      bucket id ‖ 00 ‖ key                                    → check (2 bytes) ‖ revision (6 bytes) ‖ record (packed-record.ts)
//   markers      as objects, for keys whose current version is a delete marker
//   versions     bucket id ‖ 00 ‖ key, 00 as 00 FF ‖ 00 01 ‖ version id, inverted → likewise; archived versions, newest first
//   nullVersions bucket id ‖ 00 ‖ key                                    → row key in `versions` of the version named `null`
//   uploads      bucket id ‖ 00 ‖ key, 00 as 00 FF ‖ 00 ‖ upload id      → likewise
//   openUploads  bucket id ‖ 00 ‖ upload id                              → row key in `uploads`
//   parts        bucket id ‖ 00 ‖ upload id ‖ number (2 bytes)           → as objects
//
// Rows of `objects` and `versions` lie in groups (row-groups.ts).
// Numbers are big-endian. The check is of what follows the revision: a row may be all that is left of a record. 0: an earlier version wrote the
// row without one.
// FF occurs in no UTF-8 text, so the order of uploads and versions is by key bytes and then by id, also where a key holds a 00.

import { crc32 } from 'node:zlib';
import { PredastoreError } from '../../core/errors.ts';
import { versionIdBytes } from '../../core/ids.ts';
import type { Versioned } from '../log/commits.ts';
import { packRecord, unpackRecord } from './packed-record.ts';

/** With the check before it. */
const REVISION_BYTES = 8;
const CHECK_BYTES = 2;
const SEPARATOR = Buffer.from([0]);
export const UPLOAD_ID_BYTES = 32;
/** Bytes after the key in the row key of an upload. */
export const UPLOAD_TAIL_BYTES = SEPARATOR.length + UPLOAD_ID_BYTES;
/** LMDB takes 1978 bytes with our page size. Only an upload whose key has some 800 zero bytes gets there. */
export const ROW_KEY_BYTES_MAX = 1_900;

/** In front of a version id, so that no byte of it can be taken for that of an escaped zero. */
const VERSION_SEPARATOR = Buffer.from([0, 1]);
const VERSION_ID_BYTES = 24;
/** Bytes after the key in the row key of a version. */
export const VERSION_TAIL_BYTES = VERSION_SEPARATOR.length + VERSION_ID_BYTES;

/** Row key of the ring, among the nodes: those have numbers. */
export const RING_ROW = Buffer.from('ring');

/** The disk gave other bytes than were written. The view of another node has them. */
export class RotError extends PredastoreError {
  constructor(what: string) {
    super('metadata-corrupt', `${what} of the metadata view has rotted`);
  }
}

/** What LMDB says of damage to its own pages: not found, corrupted, and of every later step of that transaction. */
const LMDB_ROT: ReadonlySet<unknown> = new Set([-30_797, -30_796, -30_782]);

export function isRot(error: unknown): boolean {
  return error instanceof RotError || LMDB_ROT.has((error as { readonly code?: unknown } | undefined)?.code);
}

export function viewKey(bucketId: string, key: Uint8Array): Buffer {
  return Buffer.concat([Buffer.from(bucketId, 'latin1'), SEPARATOR, key]);
}

/** Where the row keys of uploads, or versions, of this key begin; of a prefix likewise. */
export function escapedKey(bucketId: string, key: Buffer): Buffer {
  return viewKey(bucketId, escapeZeros(key));
}

/** `versionId` absent: the version that is older than all. */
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

/** The key, or the part of it, that `escapeZeros` wrote. */
export function unescapeZeros(bytes: Buffer): Buffer {
  return bytes.includes(0xff) ? Buffer.from(bytes.filter((byte) => byte !== 0xff)) : bytes;
}

export function stored(revision: number, record: Uint8Array): Buffer {
  const packed = packRecord(record);
  const row = Buffer.allocUnsafe(REVISION_BYTES + packed.length);
  row.writeUInt16BE(checkOf(packed), 0);
  row.writeUIntBE(revision, CHECK_BYTES, REVISION_BYTES - CHECK_BYTES);
  row.set(packed, REVISION_BYTES);
  return row;
}

/** What `decode` makes of the record of a row, and its revision. Throws a `RotError`. */
export function decodedRow<T>(row: Buffer, decode: (record: Buffer) => T): Versioned<T> {
  const record = decode(storedRecord(row));
  return { record, revision: row.readUIntBE(CHECK_BYTES, REVISION_BYTES - CHECK_BYTES) };
}

/** The record of a row, as the stream had it. Throws a `RotError`. */
export function storedRecord(row: Buffer): Buffer {
  return unpackRecord(checkedBytes(row));
}

/** The same, still packed. */
export function checkedBytes(row: Buffer): Buffer {
  const packed = row.subarray(REVISION_BYTES);
  const check = packed.length === 0 ? undefined : row.readUInt16BE(0);
  // A sector of zeros looks like a row without a check, but for its record.
  if (check === 0 ? packed[0] === 0 : check !== checkOf(packed)) throw new RotError('a row');
  return packed;
}

function checkOf(packed: Uint8Array): number {
  return crc32(packed) & 0xffff || 1;
}
