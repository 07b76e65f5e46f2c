// The embedded record: a copy of the write's metadata record that is stored, encrypted, with every shard, so
// that metadata can be rebuilt from the shards alone.
//
//   object: { "bucket": <id>, "key", "record": <ObjectRecord>, "in": <EmbeddedBucket>, "at" }
//   part:   { "bucket": <id>, "key", "upload", "record": <PartRecord>, "of": <UploadRecord>, "in", "at" }
//
// Shards written by earlier versions lack `in`, `of`, `left` and `at`. The record is written once, before the
// commit, so it does not reflect later changes (tags, ACL, copies, completion, deletion).
//
// Invariant: the record has at most SHARD_RECORD_BYTES_MAX bytes, whatever a client sends. Fields that do not
// fit are omitted and listed in `left`. The fields needed to read and identify the data (key, size, ETag,
// checksums, blobs, customer key) are never omitted.

import type { BucketRecord, ObjectRecord, PartRecord, UploadRecord } from '../../contracts/records.ts';
import {
  anyFields,
  checked,
  fields,
  is,
  list,
  text,
  type Check,
  type Fields,
} from '../../contracts/stored-fields.ts';
import { SHARD_RECORD_BYTES_MAX } from '../../base/core/limits.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { decodeBucket, decodeObject, decodePart, decodeUpload } from '../../metadata/records/record-codec.ts';
import { usesAllDisks } from '../../storage/placement/blob-layout.ts';

/** A bucket without its settings, which may be too large for an embedded record. */
export type EmbeddedBucket = Omit<BucketRecord, 'settings' | 'state' | 'fork'>;

type WritePosition = readonly [streamMs: number, position: number];

interface SealedBase {
  /** Id of the bucket. */
  readonly bucket: string;
  readonly key: string;
  readonly in?: EmbeddedBucket;
  /**
   * The creation time of the metadata stream in milliseconds, and a position in it before the commit, at
   * which the bucket and the upload existed. It is written from cluster version 5 on.
   */
  readonly at?: WritePosition | undefined;
  /**
   * The fields of `record` or `of` that were omitted for their size. The entry `of` means that all of `of`
   * was omitted.
   */
  readonly left?: readonly string[];
}

export interface EmbeddedObject extends SealedBase {
  readonly record: ObjectRecord;
  readonly upload?: undefined;
}

export interface EmbeddedPart extends SealedBase {
  readonly record: PartRecord;
  /** Id of the upload that the part belongs to. */
  readonly upload: string;
  readonly of?: UploadRecord;
}

export type EmbeddedRecord = EmbeddedObject | EmbeddedPart;

/** The fields to omit from an oversized record: first the largest and the easiest to set again. */
const SHEDDING: readonly (readonly string[])[] = [
  [],
  ['acl'],
  ['acl', 'tags'],
  ['acl', 'tags', 'headers', 'meta'],
  ['acl', 'tags', 'headers', 'meta', 'websiteRedirect', 'of'],
];
/** Required by the format of a record: left empty, not absent. */
const REQUIRED: ReadonlySet<string> = new Set(['headers', 'meta']);

export function embeddedBucketOf({
  settings: _settings,
  state: _state,
  fork: _fork,
  ...bucket
}: BucketRecord): EmbeddedBucket {
  return bucket;
}

export function encodeEmbeddedRecord(sealed: EmbeddedRecord): Buffer {
  for (const left of SHEDDING) {
    const bytes = Buffer.from(JSON.stringify(left.length === 0 ? sealed : without(sealed, left)));
    if (bytes.length <= SHARD_RECORD_BYTES_MAX) return bytes;
  }
  throw new PredastoreError('internal', 'the embedded record of the object exceeds its size limit');
}

function without(sealed: EmbeddedRecord, left: readonly string[]): Fields {
  const { of, ...rest } = sealed as EmbeddedPart;
  return {
    ...rest,
    record: shed(sealed.record, left),
    ...(of !== undefined && !left.includes('of') && { of: shed(of, left) }),
    left,
  };
}

function shed(record: ObjectRecord | PartRecord | UploadRecord, left: readonly string[]): Fields {
  return Object.fromEntries(
    Object.entries(record).flatMap(([name, value]): [string, unknown][] => {
      if (!left.includes(name)) return [[name, value]];
      return REQUIRED.has(name) ? [[name, {}]] : [];
    }),
  );
}

const position: Check<WritePosition> = is(
  (value) => Array.isArray(value) && value.length === 2 && value.every(Number.isSafeInteger),
);
const seal = fields(
  { bucket: text, key: text, record: anyFields },
  { upload: text, of: anyFields, in: anyFields, left: list(text), at: position },
);

/** Strictly checked. Throws `metadata-corrupt`. */
export function decodeEmbeddedRecord(bytes: Uint8Array): EmbeddedRecord {
  try {
    const json = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString();
    const { bucket, key, upload, record, of, in: home, left, at } = checked(seal, JSON.parse(json), 'seal');
    const base = {
      bucket,
      key,
      ...(left && { left }),
      ...(at && { at }),
      ...(home && { in: bucketIn(home) }),
    };
    if (upload === undefined) return { ...base, record: inner(record, decodeObject) };
    const part = { ...base, upload, record: inner(record, decodePart) };
    return of === undefined ? part : { ...part, of: inner(of, decodeUpload) };
  } catch (error) {
    throw new PredastoreError('metadata-corrupt', `sealed record: ${messageOf(error)}`, error);
  }
}

/** Whether the record shows that the blob names no kind of disk. One that cannot be decoded does not. */
export function allowsAnyDisk(write: WriteId, bytes: Uint8Array): boolean {
  try {
    const { blobs } = decodeEmbeddedRecord(bytes).record;
    return blobs.some((blob) => blob.write === write && usesAllDisks(blob));
  } catch (error) {
    if (errorCodeOf(error) !== 'metadata-corrupt') throw error;
    return false;
  }
}

function bucketIn(bucket: Fields): EmbeddedBucket {
  return embeddedBucketOf(inner({ ...bucket, state: 'active' }, decodeBucket));
}

function inner<T>(record: Fields, decode: (bytes: Uint8Array) => T): T {
  return decode(Buffer.from(JSON.stringify(record)));
}
