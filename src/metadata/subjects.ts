// Maps the names of metadata records to NATS subjects, and back. Every subject begins with `$KV.s3.`:
//
//   b.<bucket name>                              n.<node id>
//   o.<bucket id>.<key>                          c.ring
//   v.<bucket id>.<version id or `null`>.<key>   k.<access key id>, k.kms.<KMS key id>
//   u.<bucket id>.<upload id>.<key>              _b.<node id>, _b.padding (barriers)
//   p.<bucket id>.<upload id>.<part number>      _g.<node id>.<number> (guards)
//   s.<bucket id>.<snapshot number>.<key>        _m.snapshot.<number>, _m.snapshot-counter
//   _x.<write id> (orphan marks)                 _w.<store id> (earlier versions only)
//   _m.last-policy.<bucket id>
//   _m.floor, _m.succession, _m.truncation, _m.lifecycle, _m.cluster, _m.version, _m.revocation-clock
//   _m.<prefix>, _m.<prefix>.<name> (record kinds, such as _m.join: records/record-kind.ts)
//
// In a name, '/' becomes '.', `[A-Za-z0-9_-]` stay as they are, every other UTF-8 byte becomes `=HH`, and an
// empty segment becomes `=`. The encoding is injective and keeps directories as subject prefixes. It turns
// 1024 bytes into at most 3072 characters, which is below the 4096-byte limit of a NATS control line. A
// server drops the whole connection for a longer line.

import { isUtf8 } from 'node:buffer';
import type { ObjectRecord } from '../contracts/records.ts';
import { SNAPSHOT_NUMBER_MAX } from '../contracts/snapshots.ts';
import { assert } from '../base/core/assert.ts';
import { PredastoreError } from '../base/core/errors.ts';
import { isVersionId, NULL_VERSION, type NodeId, type WriteId } from '../base/core/ids.ts';
import { MULTIPART_PARTS_MAX, OBJECT_KEY_BYTES_MAX } from '../base/core/limits.ts';
import { bytesOfText } from '../base/core/text.ts';

export const METADATA_STREAM = 'KV_s3';
export const METADATA_SUBJECTS = '$KV.s3.>';
/**
 * Earlier versions purged old tombstones and noted here up to which sequence. This version only reads the
 * note.
 */
export const FLOOR_SUBJECT = '$KV.s3._m.floor';
/** In a restored stream: which one it succeeds (stream-succession.ts). */
export const SUCCESSION_SUBJECT = '$KV.s3._m.succession';
/** Which node carries out lifecycle rules, and how far it is (note-tables.ts). */
export const LIFECYCLE_SUBJECT = '$KV.s3._m.lifecycle';
/** How far records may have left the stream (space/stream-truncation.ts). */
export const TRUNCATION_SUBJECT = '$KV.s3._m.truncation';
/** Random bytes that fill a block of the stream (space/key-erasure.ts). Views ignore them like a barrier. */
export const PADDING_SUBJECT = '$KV.s3._b.padding';
/** The highest number that a snapshot ever had. */
export const SNAPSHOT_COUNTER_SUBJECT = '$KV.s3._m.snapshot-counter';
/** Counts the hours for which revocations have been kept (tables/revoked-sessions.ts). */
export const REVOCATION_CLOCK_SUBJECT = '$KV.s3._m.revocation-clock';
/** Which nodes take new shards. */
export const RING_SUBJECT = '$KV.s3.c.ring';
/** The cluster record. It is a note because older views keep notes and drop unknown subjects. */
export const CLUSTER_SUBJECT = '$KV.s3._m.cluster';
/** The cluster version (contracts/cluster-version.ts). */
export const VERSION_SUBJECT = '$KV.s3._m.version';
export const REPAIR_STREAM = 'S3_REPAIR';
export const REPAIR_SUBJECTS = 's3.journal.repair.>';

const ROOT = '$KV.s3.';
const BUCKETS = `${ROOT}b.`;
const OBJECTS = `${ROOT}o.`;
const VERSIONS = `${ROOT}v.`;
const UPLOADS = `${ROOT}u.`;
const PARTS = `${ROOT}p.`;
const RETAINED = `${ROOT}s.`;
const NODES = `${ROOT}n.`;
const ACCESS_KEYS = `${ROOT}k.`;
const KMS_KEYS = 'kms/';
const BARRIERS = `${ROOT}_b.`;
/** Written by earlier versions only: the nonce counters of a data directory. */
const WITNESSES = `${ROOT}_w.`;
const ORPHAN_MARKS = `${ROOT}_x.`;
const GUARDS = `${ROOT}_g.`;
export const NOTES = `${ROOT}_m.`;
const SNAPSHOTS = `${NOTES}snapshot.`;
const LAST_POLICIES = `${NOTES}last-policy.`;

/** The notes that backups omit. They describe one particular stream, or must not outlast it. */
const UNSAVED_NOTES: readonly string[] = [
  FLOOR_SUBJECT,
  SUCCESSION_SUBJECT,
  LIFECYCLE_SUBJECT,
  TRUNCATION_SUBJECT,
  REVOCATION_CLOCK_SUBJECT,
  `${NOTES}revoked.`,
  `${NOTES}join`,
];

/** Every note of the cluster about itself. */
export const ALL_NOTES: readonly string[] = [`${WITNESSES}>`, `${NOTES}>`];

export const ANY_BUCKET = `${BUCKETS}>`;
export const ANY_NODE = `${NODES}>`;

/** Finds the last record of any access key. */
export const ANY_ACCESS_KEY = `${ACCESS_KEYS}>`;

const BUCKET_ID_PATTERN = /^[A-Za-z0-9_-]{1,64}$/;
const NODE_ID_PATTERN = /^[0-9]{1,10}$/;
const UPLOAD_ID_PATTERN = /^[0-9a-f]{32}$/;
const PART_NUMBER_PATTERN = /^[1-9][0-9]{0,4}$/;
const SNAPSHOT_NUMBER_PATTERN = /^[1-9][0-9]{0,9}$/;
const PLAIN_SEGMENT = /^[A-Za-z0-9_-]+$/;
const LONE_SURROGATE = /\p{Surrogate}/u;
const SLASH = 0x2f;
const DOT = 0x2e;
const EQUALS = 0x3d;

/** How each byte is written; index by byte. */
const BYTE_TEXT: readonly string[] = Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  if (PLAIN_SEGMENT.test(character)) return character;
  return byte === SLASH ? '.' : `=${byte.toString(16).toUpperCase().padStart(2, '0')}`;
});

export type RecordName =
  | { readonly kind: 'object'; readonly bucketId: string; readonly key: Buffer }
  | { readonly kind: 'version'; readonly bucketId: string; readonly version: string; readonly key: Buffer }
  | {
      readonly kind: 'upload';
      readonly bucketId: string;
      readonly uploadId: string;
      readonly key: Buffer;
    }
  | {
      readonly kind: 'part';
      readonly bucketId: string;
      readonly uploadId: string;
      readonly number: number;
    }
  /** What a key was in a snapshot (rows/retained-rows.ts). */
  | { readonly kind: 'retained'; readonly bucketId: string; readonly number: number; readonly key: Buffer }
  | { readonly kind: 'bucket'; readonly name: string }
  | { readonly kind: 'node'; readonly id: string }
  | { readonly kind: 'accessKey'; readonly id: string }
  | { readonly kind: 'ring' }
  /**
   * The mark of a write whose shards are deleted because no record referenced it. It is removed like a
   * tombstone.
   */
  | { readonly kind: 'orphanMark' }
  /** The cluster's own records: everything under `_m.`, and the `_w.` records of earlier versions. */
  | { readonly kind: 'note' }
  /** Barriers and guards: their sequence is all that matters. */
  | { readonly kind: 'mark' }
  /** Written by a later version or by hand; ignored by the view. */
  | { readonly kind: 'foreign' };

export function objectSubject(bucketId: string, key: string): string {
  assert(BUCKET_ID_PATTERN.test(bucketId), 'a bucket id is one subject token');
  return `${OBJECTS}${bucketId}.${encodeName(key)}`;
}

export const isObjectSubject = (subject: string): boolean => subject.startsWith(OBJECTS);

export const isNoteSubject = (subject: string): boolean =>
  subject.startsWith(NOTES) || subject.startsWith(WITNESSES);

/** An archived version; `version` is its id or `null`. */
export function versionSubject(bucketId: string, version: string, key: string): string {
  assert(BUCKET_ID_PATTERN.test(bucketId), 'a bucket id is one subject token');
  assert(isVersionName(version), 'a version has a name');
  return `${VERSIONS}${bucketId}.${version}.${encodeName(key)}`;
}

/** The name by which clients address this version: its id, or `null`. */
export function versionName({
  versionId,
  nullVersion,
}: Pick<ObjectRecord, 'versionId' | 'nullVersion'>): string {
  return versionId === undefined || nullVersion === true ? NULL_VERSION : versionId;
}

/** Whether a text can name a version: an id, or `null`. */
export function isVersionName(text: string): boolean {
  return text === NULL_VERSION || isVersionId(text);
}

export function retainedSubject(bucketId: string, number: number, key: string): string {
  assert(BUCKET_ID_PATTERN.test(bucketId), 'a bucket id is one subject token');
  return `${RETAINED}${bucketId}.${number}.${encodeName(key)}`;
}

export const isRetainedSubject = (subject: string): boolean => subject.startsWith(RETAINED);

export function snapshotSubject(number: number): string {
  return SNAPSHOTS + String(number);
}

export const lastPolicySubject = (bucketId: string): string => LAST_POLICIES + bucketId;

export function snapshotNumberOf(subject: string): number | undefined {
  return subject.startsWith(SNAPSHOTS) ? parseSnapshotNumber(subject.slice(SNAPSHOTS.length)) : undefined;
}

function parseSnapshotNumber(digits: string): number | undefined {
  return SNAPSHOT_NUMBER_PATTERN.test(digits) && Number(digits) <= SNAPSHOT_NUMBER_MAX
    ? Number(digits)
    : undefined;
}

export function uploadSubject(bucketId: string, uploadId: string, key: string): string {
  return `${UPLOADS}${uploadTokens(bucketId, uploadId)}.${encodeName(key)}`;
}

export function partSubject(bucketId: string, uploadId: string, number: number): string {
  assert(Number.isInteger(number) && number >= 1 && number <= MULTIPART_PARTS_MAX, 'a part has a number');
  return `${PARTS}${uploadTokens(bucketId, uploadId)}.${number}`;
}

/** The upload id in the subject of a part; undefined for other subjects. */
export function uploadIdOfPart(subject: string): string | undefined {
  return subject.startsWith(PARTS) ? subject.split('.').at(-2) : undefined;
}

/** The id of the upload whose own record or part has this subject. */
export function uploadIdOf(subject: string): string | undefined {
  return subject.startsWith(UPLOADS) ? subject.slice(UPLOADS.length).split('.')[1] : uploadIdOfPart(subject);
}

/** Whether a text is a well-formed upload id. */
export function isUploadId(text: string): boolean {
  return UPLOAD_ID_PATTERN.test(text);
}

function uploadTokens(bucketId: string, uploadId: string): string {
  assert(BUCKET_ID_PATTERN.test(bucketId), 'a bucket id is one subject token');
  assert(isUploadId(uploadId), 'an upload id is 32 hex digits');
  return `${bucketId}.${uploadId}`;
}

export function bucketSubject(name: string): string {
  return BUCKETS + encodeName(name);
}

export function nodeSubject(id: NodeId): string {
  return NODES + String(id);
}

export function accessKeySubject(id: string): string {
  return ACCESS_KEYS + encodeName(id);
}

/**
 * KMS keys share the subjects of access keys. They cannot collide, because no access key id contains a slash.
 */
export function kmsKeySubject(id: string): string {
  return accessKeySubject(kmsKeyRow(id));
}

/** The key of its row among the access keys of a view. */
export function kmsKeyRow(id: string): string {
  return KMS_KEYS + id;
}

/** The KMS key id in a row key of the access key table; undefined for an access key. */
export function kmsKeyOf(id: string): string | undefined {
  return id.startsWith(KMS_KEYS) ? id.slice(KMS_KEYS.length) : undefined;
}

export function barrierSubject(id: NodeId): string {
  return BARRIERS + String(id);
}

export function guardSubject(id: NodeId, number: number): string {
  return `${GUARDS}${id}.${number}`;
}

/** Whether backups and rebuilt views keep a note. They keep every kind that is not listed as an exception. */
export const isOperatorNote = (subject: string): boolean =>
  subject.startsWith(NOTES) &&
  !UNSAVED_NOTES.some((note) => (note.endsWith('.') ? subject.startsWith(note) : subject === note));

/** Where a write is marked as an orphan (blob-ledger.ts). */
export function orphanMarkSubject(write: WriteId): string {
  return ORPHAN_MARKS + write;
}

export function isOrphanMarkSubject(subject: string): boolean {
  return subject.startsWith(ORPHAN_MARKS);
}

export function repairSubject(id: NodeId): string {
  return `s3.journal.repair.${id}`;
}

/** What a subject of the metadata stream names. */
export function parseSubject(subject: string): RecordName {
  if (subject === RING_SUBJECT) return { kind: 'ring' };
  for (const [start, parse] of FAMILIES)
    if (subject.startsWith(start)) return parse(subject.slice(start.length));
  return { kind: 'foreign' };
}

/** The most frequent ones first. */
const FAMILIES: readonly (readonly [string, (rest: string) => RecordName])[] = [
  [OBJECTS, parseObject],
  [BUCKETS, parseBucket],
  [VERSIONS, parseVersion],
  [UPLOADS, parseUpload],
  [PARTS, parsePart],
  [RETAINED, parseRetained],
  [NODES, parseNode],
  [ACCESS_KEYS, parseAccessKey],
  [ORPHAN_MARKS, () => ({ kind: 'orphanMark' })],
  [WITNESSES, () => ({ kind: 'note' })],
  [NOTES, () => ({ kind: 'note' })],
  [BARRIERS, () => ({ kind: 'mark' })],
  [GUARDS, () => ({ kind: 'mark' })],
];

function parseBucket(text: string): RecordName {
  const name = decodeName(text);
  if (name === undefined || !isUtf8(name)) return { kind: 'foreign' };
  return { kind: 'bucket', name: name.toString('utf8') };
}

function parseAccessKey(text: string): RecordName {
  const id = decodeName(text);
  return id === undefined ? { kind: 'foreign' } : { kind: 'accessKey', id: id.toString('latin1') };
}

function parseNode(id: string): RecordName {
  return NODE_ID_PATTERN.test(id) ? { kind: 'node', id } : { kind: 'foreign' };
}

function parseObject(rest: string): RecordName {
  const end = rest.indexOf('.');
  const bucketId = rest.slice(0, end);
  const key = end < 0 ? undefined : decodeName(rest.slice(end + 1));
  if (key === undefined || !BUCKET_ID_PATTERN.test(bucketId)) return { kind: 'foreign' };
  return { kind: 'object', bucketId, key };
}

function parseVersion(rest: string): RecordName {
  const [bucketId = '', version = ''] = rest.split('.', 2);
  const key = decodeName(rest.slice(bucketId.length + version.length + 2));
  if (key === undefined || !BUCKET_ID_PATTERN.test(bucketId) || !isVersionName(version)) {
    return { kind: 'foreign' };
  }
  return { kind: 'version', bucketId, version, key };
}

function parseRetained(rest: string): RecordName {
  const [bucketId = '', digits = ''] = rest.split('.', 2);
  const number = parseSnapshotNumber(digits);
  const key = decodeName(rest.slice(bucketId.length + digits.length + 2));
  if (key === undefined || number === undefined || !BUCKET_ID_PATTERN.test(bucketId))
    return { kind: 'foreign' };
  return { kind: 'retained', bucketId, number, key };
}

function parseUpload(rest: string): RecordName {
  const [bucketId = '', uploadId = ''] = rest.split('.', 2);
  const key = decodeName(rest.slice(bucketId.length + uploadId.length + 2));
  if (key === undefined || !BUCKET_ID_PATTERN.test(bucketId) || !isUploadId(uploadId)) {
    return { kind: 'foreign' };
  }
  return { kind: 'upload', bucketId, uploadId, key };
}

function parsePart(rest: string): RecordName {
  const [bucketId = '', uploadId = '', digits = '', ...more] = rest.split('.');
  const number = PART_NUMBER_PATTERN.test(digits) ? Number(digits) : 0;
  const inRange = number >= 1 && number <= MULTIPART_PARTS_MAX;
  if (more.length > 0 || !inRange || !BUCKET_ID_PATTERN.test(bucketId) || !isUploadId(uploadId)) {
    return { kind: 'foreign' };
  }
  return { kind: 'part', bucketId, uploadId, number };
}

/** Encodes an S3 name: any well-formed string of 1 … 1024 UTF-8 bytes. */
export function encodeName(name: string): string {
  if (name !== lastName.plain) lastName = { plain: name, encoded: encodedName(name) };
  return lastName.encoded;
}

/** A request looks its key up several times in a row. */
let lastName = { plain: 'a', encoded: 'a' };

function encodedName(name: string): string {
  const bytes = bytesOfText(name);
  if (bytes.length !== name.length && LONE_SURROGATE.test(name))
    throw new PredastoreError('internal', 'a name is not well-formed Unicode');
  if (bytes === '' || bytes.length > OBJECT_KEY_BYTES_MAX) {
    throw new PredastoreError(
      'internal',
      `a name must have 1 to ${OBJECT_KEY_BYTES_MAX} bytes, not ${bytes.length}`,
    );
  }
  let text = isEmptySegmentAt(bytes, 0) ? '=' : '';
  let plainFrom = 0;
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes.charCodeAt(at);
    const written = BYTE_TEXT[byte] ?? '';
    if (written.length === 1 && byte !== SLASH) continue;
    text += bytes.slice(plainFrom, at) + written;
    plainFrom = at + 1;
    if (byte === SLASH && isEmptySegmentAt(bytes, plainFrom)) text += '=';
  }
  return text + bytes.slice(plainFrom);
}

function isEmptySegmentAt(name: string, at: number): boolean {
  return at === name.length || name.charCodeAt(at) === SLASH;
}

/** The bytes of an encoded name; `undefined` for anything `encodeName` does not write. */
export function decodeName(text: string): Buffer | undefined {
  const bytes = Buffer.allocUnsafe(text.length);
  let length = 0;
  let at = 0;
  while (at < text.length) {
    const code = text.charCodeAt(at);
    if (code === EQUALS && isSegmentEnd(text, at + 1)) {
      if (!isSegmentEnd(text, at - 1)) return undefined;
      at += 1;
      continue;
    }
    const byte = code === EQUALS ? hexByte(text, at + 1) : plainByte(text, at);
    if (byte === undefined) return undefined;
    bytes[length] = byte;
    length += 1;
    at += code === EQUALS ? 3 : 1;
  }
  return length === 0 || length > OBJECT_KEY_BYTES_MAX ? undefined : bytes.subarray(0, length);
}

function isSegmentEnd(text: string, at: number): boolean {
  return at < 0 || at >= text.length || text.charCodeAt(at) === DOT;
}

function plainByte(text: string, at: number): number | undefined {
  const code = text.charCodeAt(at);
  // An empty segment is written as '=', so a dot never ends the text or follows another one.
  if (code === DOT) return isSegmentEnd(text, at - 1) || isSegmentEnd(text, at + 1) ? undefined : SLASH;
  return BYTE_TEXT[code] === text[at] ? code : undefined;
}

function hexByte(text: string, at: number): number | undefined {
  const byte = Number.parseInt(text.slice(at, at + 2), 16);
  return BYTE_TEXT[byte] === `=${text.slice(at, at + 2)}` ? byte : undefined;
}
