// Encodes metadata records as JSON, and validates them strictly when it decodes them.
//
// A record with a missing field or a field of the wrong type is `metadata-corrupt`, because guessing would
// turn corruption into data. Unknown fields are ignored, so that an older node can read what a newer one
// wrote in the same record version.
//
// An object record larger than RECORD_PLAIN_BYTES_MAX stores `blobs` and `parts` in the field `packed`
// (blob-pack.ts). The other fields stay plain, so a listing unpacks nothing. The last blobs of an appended
// object stay in `blobs`, so that most appends keep the pack.

import { withFormatVersion } from '../../contracts/blob-origin.ts';
import { settings } from '../../contracts/bucket-settings.ts';
import { clusterFields, machineFields, type ClusterRecord } from '../../contracts/cluster-record.ts';
import { earlierVersionFields, type VersionRecord } from '../../contracts/cluster-version.ts';
import { forkFields } from '../../contracts/forks.ts';
import { iamIdentityFields } from '../../contracts/iam.ts';
import { keyDerivationFields } from '../../contracts/key-derivation.ts';
import type {
  AccessKeyRecord,
  BlobRecord,
  BucketRecord,
  FloorRecord,
  KmsKeyRecord,
  LifecycleRecord,
  NodeRecord,
  ObjectRecord,
  PartRecord,
  RingRecord,
  SuccessionRecord,
  TruncationRecord,
  UploadRecord,
} from '../../contracts/records.ts';
import type { RevocationRecord } from '../../contracts/roles.ts';
import {
  anyFields,
  checked,
  count,
  fields,
  flag,
  is,
  list,
  mapOf,
  oneOf,
  text,
  that,
  type Check,
  type Fields,
} from '../../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { isVersionId, isWriteId } from '../../base/core/ids.ts';
import { METADATA_RECORD_BYTES_MAX, MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { runAtOnce, type Steps } from '../../base/platform/steps.ts';
import { parseSubject } from '../subjects.ts';
import { blob, blobsToPack, node, packBlobs, part, unpackBlobs } from './blob-pack.ts';

/** The fields of an object that a listing needs: all but the location of its bytes. */
export type ObjectSummary = Omit<ObjectRecord, 'blobs' | 'parts'>;

const RECORD_PLAIN_BYTES_MAX = 16 * 1024;
/** A record with more blobs always exceeds RECORD_PLAIN_BYTES_MAX. */
const PLAIN_BLOBS_MAX = 200;

/** Encodes a record; refuses one that no NATS message could carry. */
export function encodeRecord(
  record:
    | AccessKeyRecord
    | BucketRecord
    | ClusterRecord
    | FloorRecord
    | KmsKeyRecord
    | LifecycleRecord
    | NodeRecord
    | PartRecord
    | RevocationRecord
    | RingRecord
    | SuccessionRecord
    | TruncationRecord
    | UploadRecord
    | VersionRecord,
): Buffer {
  return encodeJson('blobs' in record ? withFormatVersion(record) : record);
}

/**
 * Like `encodeRecord`, for records that reference blobs. An object may have so many that they must be packed.
 */
export function encodeObject(record: ObjectRecord | PartRecord): Buffer {
  return runAtOnce(encoding(record));
}

function* encoding(given: ObjectRecord | PartRecord): Steps<Buffer> {
  const record = withFormatVersion(given);
  if (record.blobs.length <= PLAIN_BLOBS_MAX) {
    const plain = Buffer.from(JSON.stringify(record));
    if (plain.length <= RECORD_PLAIN_BYTES_MAX) return plain;
  }
  const { blobs, parts, ...summary } = record as ObjectRecord;
  const first = summary.appended === undefined ? blobs : blobsToPack(blobs);
  const packed = yield* packBlobs({ blobs: first, ...(parts && { parts }) });
  return encodeJson({ ...summary, packed, ...(summary.appended && { blobs: blobs.slice(first.length) }) });
}

/** As `encodeRecord`, for a record whose type the caller knows. */
export function encodeJson(record: object): Buffer {
  const bytes = Buffer.from(JSON.stringify(record));
  if (bytes.length > METADATA_RECORD_BYTES_MAX) {
    throw new PredastoreError(
      'internal',
      `a record of ${bytes.length} bytes is too large for the metadata plane`,
    );
  }
  return bytes;
}

const texts = mapOf(text);
const yes: Check<true> = is((value) => value === true);
/** With an unparsable time, a period would either never end or end at once. */
const time: Check<string> = is((value) => typeof value === 'string' && !Number.isNaN(isoTimeMs(value)));

/** What objects and uploads have in common. */
const described = { headers: texts, meta: texts, request: text };
const properties = {
  tags: texts,
  acl: fields({ owner: text, grants: list(texts) }, {}),
  customerKey: texts,
  kms: fields({ algorithm: text, key: text, generation: count }, {}),
  storageClass: text,
  websiteRedirect: text,
  retention: fields({ mode: oneOf('GOVERNANCE', 'COMPLIANCE'), until: time }, {}),
  legalHold: oneOf('ON', 'OFF'),
  replication: text,
  copies: mapOf(texts),
  revised: texts,
};
const summary = fields(
  { ...described, size: count, etag: text, modified: text },
  {
    ...properties,
    checksums: texts,
    upload: text,
    versionId: is(isVersionId),
    nullVersion: yes,
    sources: list(text),
    arrived: time,
    deleteMarker: yes,
    appended: fields({ id: text, from: count, parts: count }, { after: is(isWriteId) }),
    loweredTo: text,
  },
);
const plainBlobs = fields({ blobs: list(blob) }, { parts: list(part) });

const upload = fields(
  { ...described, id: text, key: text, initiated: text, account: text },
  {
    ...properties,
    checksum: texts,
    initiator: text,
    initiatorId: text,
    replicaModified: text,
    idleAfter: text,
  },
);
const uploadedPart = fields(
  {
    number: is(
      (value) => Number.isInteger(value) && Number(value) >= 1 && Number(value) <= MULTIPART_PARTS_MAX,
    ),
    size: count,
    etag: text,
    modified: text,
    request: text,
    blobs: list(blob),
  },
  { checksums: texts, rewrites: text, arrived: text },
);
const bucket = fields(
  {
    id: text,
    name: text,
    account: text,
    region: text,
    created: text,
    state: oneOf('active', 'deleting'),
    public: flag,
    declared: flag,
  },
  { versioning: oneOf('Enabled', 'Suspended'), settings, fork: forkFields },
);
const member = fields(
  { id: node, port: count, host: text, peerId: text, startedAt: text },
  {
    machine: machineFields,
    formerAddresses: list(text),
    weight: is((value) => typeof value === 'number' && value > 0),
    domain: text,
    settings: texts,
    capacityBytes: count,
    disks: count,
    diskKinds: mapOf(fields({ disks: count, capacityBytes: count }, {})),
    capabilities: list(text),
  },
);
const kmsKey = fields(
  {
    id: text,
    account: text,
    alias: text,
    description: text,
    created: text,
    state: text,
    secrets: list(text),
  },
  {},
);
const accessKey = fields(
  { id: text, account: text, name: text, secret: text, created: text },
  {
    expires: text,
    policy: text,
    status: oneOf('inactive', 'deleted'),
    derived: keyDerivationFields,
    holder: text,
    adminCreators: list(text),
    iam: iamIdentityFields,
    awaitsImport: flag,
    importedAs: text,
  },
);
const weight = is((value) => typeof value === 'number' && value > 0);
const ringDisks = fields(
  { disks: count, capacityBytes: count, since: count },
  { grown: fields({ epoch: count, fromBytes: count }, {}) },
);
const ringMember = fields(
  { id: node, weight, state: oneOf('active', 'draining'), since: count },
  { domain: text, disks: count, grown: fields({ epoch: count, from: weight }, {}), kinds: mapOf(ringDisks) },
);
const ring = fields(
  { epoch: count, changed: text, nodes: that(list(ringMember), ({ length }) => length > 0) },
  {},
);

const day = { day: count, newest: count };
const reached = fields(
  { table: oneOf('versions', 'uploads'), bucket: text, bucketId: text, after: text },
  {},
);
const lifecycle = fields(
  { holder: text },
  {
    ended: fields({ ...day, at: text }, {}),
    pass: fields({ ...day, since: count, started: text }, { reached }),
  },
);

const successionV1 = fields({ from: text, applied: count, done: flag }, {});
const successionV2 = fields({ from: text, applied: count, upTo: count }, { sessionEpoch: text });

export function decodeObject(bytes: Uint8Array): ObjectRecord {
  return parse('object', bytes, (record) => {
    requireNaming('object', summary, record);
    if (record['packed'] === undefined) return checked(plainBlobs, record, 'object');
    const { packed, ...rest } = record;
    if ((rest['blobs'] !== undefined && rest['appended'] === undefined) || rest['parts'] !== undefined)
      throw new PredastoreError('metadata-corrupt', 'both plain and packed blobs');
    const first = unpackBlobs(checked(text, packed, 'pack'));
    if (rest['blobs'] === undefined) return { ...rest, ...first };
    return { ...rest, ...first, blobs: first.blobs.concat(checked(plainBlobs, rest, 'object').blobs) };
  }) as ObjectRecord;
}

/** As `decodeObject`, without looking at blobs and parts. */
export const decodeSummary = (bytes: Uint8Array) =>
  parse('object', bytes, (record) => requireNaming('object', summary, record)) as ObjectSummary;
export const decodeUpload = (bytes: Uint8Array) => decode('upload', upload, bytes) as UploadRecord;
export const decodePart = (bytes: Uint8Array) =>
  parse('part', bytes, (record) => requireNaming('part', uploadedPart, record)) as PartRecord;
export const decodeBucket = (bytes: Uint8Array) => decode('bucket', bucket, bytes) as BucketRecord;
export const decodeNode = (bytes: Uint8Array) => decode('node', member, bytes) as NodeRecord;
export const decodeKmsKey = (bytes: Uint8Array) => decode('encryption key', kmsKey, bytes) as KmsKeyRecord;
export const decodeAccessKey = (bytes: Uint8Array) =>
  parse('access key', bytes, (record) => {
    if (record['v'] !== 2) requireFirstVersion(record);
    return checked(accessKey, record, 'access key');
  }) as AccessKeyRecord;
export const decodeRing = (bytes: Uint8Array) => decode('ring', ring, bytes) as RingRecord;
export const decodeCluster = (bytes: Uint8Array) => decode('cluster', clusterFields, bytes) as ClusterRecord;
export const decodeLifecycle = (bytes: Uint8Array) =>
  decode('lifecycle', lifecycle, bytes) as LifecycleRecord;
export const decodeSuccession = (bytes: Uint8Array) =>
  parse('succession', bytes, (record) => {
    if (record['v'] === 2) return checked(successionV2, record, 'succession');
    requireFirstVersion(record);
    return checked(successionV1, record, 'succession');
  }) as SuccessionRecord;
export const decodeTruncation = (bytes: Uint8Array) =>
  (decode('truncation', fields({ upTo: count }, {}), bytes) as TruncationRecord).upTo;
export const decodeVersion = (bytes: Uint8Array) =>
  decode(
    'cluster version',
    fields({ version: count }, { finalizedMs: count, earlier: earlierVersionFields }),
    bytes,
  ) as VersionRecord;
export const decodeFloor = (bytes: Uint8Array) =>
  (decode('floor', fields({ floor: count }, {}), bytes) as FloorRecord).floor;

/** Parses a record, and validates it with `check`. */
export function decode(what: string, check: Check<unknown>, bytes: Uint8Array): unknown {
  return parse(what, bytes, (record) => {
    requireFirstVersion(record);
    checked(check, record, what);
    return record;
  });
}

/** Records that name blobs also exist in version 2 (contracts/blob-origin.ts). */
function requireNaming(what: string, check: Check<unknown>, record: Fields): unknown {
  if (record['v'] !== 2) requireFirstVersion(record);
  return checked(check, record, what);
}

function requireFirstVersion({ v }: Fields): void {
  if (v !== 1) throw new PredastoreError('metadata-corrupt', `unknown version ${String(v)}`);
}

function parse(what: string, bytes: Uint8Array, read: (record: Fields) => unknown): unknown {
  try {
    const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('utf8');
    return read(checked(anyFields, JSON.parse(text), 'record'));
  } catch (error) {
    throw new PredastoreError('metadata-corrupt', `${what} record: ${messageOf(error)}`, error);
  }
}

/** Decodes a stored record, and keeps its revision. */
export function decoded<T>(
  kept: { readonly record: Buffer; readonly revision: number } | undefined,
  decode: (bytes: Buffer) => T,
): { readonly record: T; readonly revision: number } | undefined {
  return kept && { record: decode(kept.record), revision: kept.revision };
}

const MARKER_TEXT = '"deleteMarker":true';

/**
 * Detects a delete marker without decoding the record. The search is safe, because quotes inside JSON strings
 * are escaped.
 */
export function isDeleteMarker(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).includes(MARKER_TEXT);
}

// Records that name blobs: objects, versions, parts and retained records. Extend this when a new kind names
// some; the code that counts, repairs and moves blobs relies on it alone.

/**
 * The content of a subject: a record that references blobs, an unreadable one that may reference any, or
 * nothing.
 */
export type Naming = ObjectRecord | PartRecord | 'unreadable' | undefined;

/**
 * Decodes the record at `subject`. Throws `metadata-corrupt` if it is unreadable or of a kind without blobs.
 */
export function namingRecord(subject: string, payload: Uint8Array): ObjectRecord | PartRecord {
  const { kind } = parseSubject(subject);
  if (kind === 'object' || kind === 'version' || kind === 'retained') return decodeObject(payload);
  if (kind === 'part') return decodePart(payload);
  throw new PredastoreError('metadata-corrupt', `a record of kind ${kind} names no blobs`);
}

/** The blobs of a readable record; otherwise none. */
export function blobsOf(naming: Naming): readonly BlobRecord[] {
  return typeof naming === 'object' ? naming.blobs : [];
}

/** Applies `change` to every blob of the record at `subject`. Returns `undefined` if nothing changes. */
export function* withBlobs(
  subject: string,
  payload: Uint8Array,
  change: (blob: BlobRecord) => BlobRecord,
): Steps<Buffer | undefined> {
  yield;
  const record = namingRecord(subject, payload);
  yield;
  const blobs = record.blobs.map(change);
  if (blobs.every((blob, at) => blob === record.blobs[at])) return undefined;
  yield;
  return yield* encoding({ ...record, blobs });
}
