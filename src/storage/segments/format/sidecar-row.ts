// Encodes and decodes one sidecar entry: an encrypted row that describes a shard, followed by the shard's
// fragments if it is stored inline. Format 1 rows are only read. sidecar.ts scans whole files.
//
// Invariants:
//   R1. A format 2 row passes authentication only in its own store and segment, at the offset where it was
//       written. Neither user data nor a copy of a row can be mistaken for an entry.
//   R2. The data key is enough to decrypt a row, because the row contains the salt of its segment. A corrupt
//       file header therefore loses no shard.

import { crc32 } from 'node:zlib';
import { zeros } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { parseWriteId, writeIdBytes } from '../../../base/core/ids.ts';
import { SHARD_RECORD_BYTES_MAX } from '../../../base/core/limits.ts';
import { openSealed } from '../../../base/platform/aes-gcm.ts';
import { readUint64, writeUint64 } from './big-endian.ts';
import {
  NONCE_BYTES,
  STORE_ID_BYTES,
  sealInto,
  writeCounterNonce,
  type DataKey,
  type KeyRing,
} from './data-key.ts';
import {
  INLINE_BYTES_MAX,
  SEAL_TAG_BYTES,
  extentBytes,
  type Extent,
  type Format2Extent,
  type SegmentFormat,
  type ShardIdentity,
} from './extent.ts';

/** Every entry begins at a multiple of this. */
export const ENTRY_STEP_BYTES = 64;
const ROW_MAGIC = 0x5052;
/**
 * By format: the clear header, which ends with its CRC-32, and the plaintext in front of the object record.
 */
const HEADER_BYTES = { 1: 32, 2: 44 } as const;
const FIXED_BYTES = { 1: 90, 2: 74 } as const;
const NONCE_AT = 8;
const SALT_AT = NONCE_AT + NONCE_BYTES;
const EPOCH_AT = 36;
/** This value in place of the extent's offset means that the fragments follow the row. */
const INLINE_OFFSET = 0;

export const ENTRY_BYTES_MAX = padded(
  rowBytes(2, SHARD_RECORD_BYTES_MAX) + extentBytes({ format: 2, lengthBytes: INLINE_BYTES_MAX }),
);

export interface SidecarRow<E extends Extent = Extent> {
  readonly identity: ShardIdentity;
  readonly extent: E;
  readonly record: Buffer;
}

/** Where an entry begins. */
export interface RowPlace {
  readonly segment: number;
  readonly offset: number;
}

export interface RowSeal {
  /** The key of the segment. */
  readonly key: DataKey;
  readonly nonce: Buffer;
  /** Where the entry begins in its sidecar. */
  readonly offset: number;
}

/** Length of a sealed row; inline fragments begin directly behind it. */
export function rowBytes(format: SegmentFormat, recordBytes: number): number {
  return HEADER_BYTES[format] + FIXED_BYTES[format] + recordBytes + SEAL_TAG_BYTES;
}

/** Length of an entry with its inline fragments and its padding. */
export function entryBytes({ extent, record }: SidecarRow): number {
  return padded(rowBytes(extent.format, record.length) + (extent.isInline ? extentBytes(extent) : 0));
}

/**
 * Fills `target`, which has `entryBytes(row)` bytes. `fragments` are the sealed fragments of an inline shard.
 */
export function encodeEntry(
  target: Buffer,
  row: SidecarRow<Format2Extent>,
  { key, nonce, offset }: RowSeal,
  fragments?: Buffer,
): void {
  const { extent } = row;
  const plain = encodePlain(row);
  const header = target.subarray(0, HEADER_BYTES[2]);
  header.writeUInt16BE(ROW_MAGIC, 0);
  header.writeUInt16BE(extent.format, 2);
  header.writeUInt32BE(plain.length, 4);
  nonce.copy(header, NONCE_AT);
  header.write(extent.salt, SALT_AT, 'hex');
  header.writeUInt32BE(extent.keyEpoch, EPOCH_AT);
  header.writeUInt32BE(crc32(header.subarray(0, -4)), header.length - 4);
  const context = rowContext(header, key.storeId, [extent.segment, offset]);
  sealInto(target.subarray(header.length), { key: key.key, nonce }, context, plain);
  const rowEnd = rowBytes(2, row.record.length);
  target.fill(0, rowEnd + (fragments?.copy(target, rowEnd) ?? 0));
}

/**
 * The row at the beginning of `bytes`; `undefined` when it is torn or damaged. Inline fragments are not
 * looked at.
 */
export function decodeRow(bytes: Buffer, keys: KeyRing, place: RowPlace): SidecarRow | undefined {
  const format = formatOf(bytes);
  if (format === undefined) return undefined;
  const header = bytes.subarray(0, HEADER_BYTES[format]);
  if (crc32(header.subarray(0, -4)) !== header.readUInt32BE(header.length - 4)) return undefined;
  const recordBytes = header.readUInt32BE(4) - FIXED_BYTES[format];
  const end = rowBytes(format, recordBytes);
  if (recordBytes < 0 || recordBytes > SHARD_RECORD_BYTES_MAX || end > bytes.length) return undefined;
  try {
    const open = format === 1 ? openFormat1 : openFormat2;
    return open(header, bytes.subarray(header.length, end), keys, place);
  } catch (error) {
    if (error instanceof PredastoreError) return undefined;
    throw error;
  }
}

/** The format of the row whose header `bytes` seem to begin with. */
function formatOf(bytes: Buffer): SegmentFormat | undefined {
  if (bytes.length < ENTRY_STEP_BYTES || bytes.readUInt16BE(0) !== ROW_MAGIC) return undefined;
  const format = bytes.readUInt16BE(2);
  return format === 1 || format === 2 ? format : undefined;
}

function openFormat1(
  header: Buffer,
  sealed: Buffer,
  keys: KeyRing,
  { segment }: RowPlace,
): SidecarRow | undefined {
  const { key, storeId } = keys.get(header.readUInt32BE(16));
  const nonce = zeros(NONCE_BYTES);
  writeCounterNonce(nonce, readUint64(header, NONCE_AT), storeId);
  const plain = openSealed(key, nonce, rowContext(header, storeId, [segment]), sealed);
  if (plain === undefined) return undefined;
  const extent: Extent = {
    format: 1,
    segment,
    offset: readUint64(plain, 50),
    isInline: false,
    shardNumber: readUint64(plain, 70),
    lengthBytes: readUint64(plain, 78),
    keyEpoch: plain.readUInt32BE(86),
    firstFragment: readUint64(plain, 62),
  };
  return { identity: identityIn(plain), extent, record: plain.subarray(FIXED_BYTES[1]) };
}

function openFormat2(
  header: Buffer,
  sealed: Buffer,
  keys: KeyRing,
  { segment, offset }: RowPlace,
): SidecarRow | undefined {
  const salt = header.toString('hex', SALT_AT, EPOCH_AT);
  const { key, storeId, epoch } = keys.segmentKey(header.readUInt32BE(EPOCH_AT), salt);
  const context = rowContext(header, storeId, [segment, offset]);
  const plain = openSealed(key, header.subarray(NONCE_AT, SALT_AT), context, sealed);
  if (plain === undefined) return undefined;
  const extentOffset = readUint64(plain, 50);
  const isInline = extentOffset === INLINE_OFFSET;
  const extent: Extent = {
    format: 2,
    segment,
    offset: isInline ? offset + header.length + sealed.length : extentOffset,
    isInline,
    shardNumber: readUint64(plain, 58),
    lengthBytes: readUint64(plain, 66),
    keyEpoch: epoch,
    salt,
  };
  return { identity: identityIn(plain), extent, record: plain.subarray(FIXED_BYTES[2]) };
}

function encodePlain({ identity, extent, record }: SidecarRow<Format2Extent>): Buffer {
  const plain = zeros(FIXED_BYTES[2] + record.length);
  writeIdBytes(identity.key.writeId).copy(plain, 0);
  plain.writeUInt16BE(identity.key.index, 16);
  plain.set(identity.objectHash, 18);
  writeUint64(plain, extent.isInline ? INLINE_OFFSET : extent.offset, 50);
  writeUint64(plain, extent.shardNumber, 58);
  writeUint64(plain, extent.lengthBytes, 66);
  record.copy(plain, FIXED_BYTES[2]);
  return plain;
}

function identityIn(plain: Buffer): ShardIdentity {
  return {
    key: { writeId: parseWriteId(plain.toString('hex', 0, 16)), index: plain.readUInt16BE(16) },
    objectHash: plain.subarray(18, 50),
  };
}

/**
 * The additional authenticated data of a row: its header, the store id, and the numbers that name its place.
 */
function rowContext(header: Buffer, storeId: Buffer, place: readonly number[]): Buffer {
  const placeAt = header.length + STORE_ID_BYTES;
  const context = zeros(placeAt + 8 * place.length);
  header.copy(context);
  storeId.copy(context, header.length);
  for (const [at, number] of place.entries()) writeUint64(context, number, placeAt + 8 * at);
  return context;
}

function padded(bytes: number): number {
  return Math.ceil(bytes / ENTRY_STEP_BYTES) * ENTRY_STEP_BYTES;
}
