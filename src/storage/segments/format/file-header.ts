// Encodes and decodes the first page of a segment file or sidecar. The header holds the store id and the
// wrapped data key, so that the master key alone can decrypt a segment if the rest of the directory is lost.

import { createHash } from 'node:crypto';
import { PredastoreError } from '../../../base/core/errors.ts';
import { readUint64, writeUint64 } from './big-endian.ts';
import { SALT_BYTES, STORE_ID_BYTES, WRAPPED_KEY_BYTES, type KeySlot } from './data-key.ts';
import { FILE_HEADER_BYTES } from './extent.ts';

const VERSION = 2;
const MAGICS = { segment: 'PDSEGMNT', sidecar: 'PDSIDECR' } as const;
/** Format 1 ends here; format 2 adds the salt. */
const SALT_AT = 112;
const DIGEST_BYTES = 32;

export type FileKind = keyof typeof MAGICS;

export interface FileHeader {
  readonly kind: FileKind;
  readonly storeId: Buffer;
  readonly segment: number;
  readonly createdMs: number;
  readonly keySlot: KeySlot;
  /** The salt of the segment key, in hex. Format 1 has none. */
  readonly salt: string | undefined;
}

export function encodeFileHeader(header: FileHeader & { readonly salt: string }): Buffer {
  const page = Buffer.alloc(FILE_HEADER_BYTES);
  page.write(MAGICS[header.kind], 0, 'latin1');
  page.writeUInt32BE(VERSION, 8);
  page.writeUInt32BE(FILE_HEADER_BYTES, 12);
  header.storeId.copy(page, 16);
  writeUint64(page, header.segment, 32);
  writeUint64(page, header.createdMs, 40);
  page.writeUInt32BE(header.keySlot.epoch, 48);
  header.keySlot.wrapped.copy(page, 52);
  const checkedBytes = SALT_AT + page.write(header.salt, SALT_AT, 'hex');
  digestOf(page, checkedBytes).copy(page, checkedBytes);
  return page;
}

/** Throws `store-damaged` for anything that is not a whole header of a known version. */
export function decodeFileHeader(page: Buffer): FileHeader {
  if (page.length < FILE_HEADER_BYTES) throw damaged('is cut short');
  const magic = page.toString('latin1', 0, 8);
  const kind = magic === MAGICS.segment ? 'segment' : magic === MAGICS.sidecar ? 'sidecar' : undefined;
  if (kind === undefined) throw damaged('has a wrong magic');
  const version = page.readUInt32BE(8);
  const checkedBytes = version === 1 ? SALT_AT : SALT_AT + SALT_BYTES;
  if (digestOf(page, checkedBytes).compare(page, checkedBytes, checkedBytes + DIGEST_BYTES) !== 0) {
    throw damaged('fails its checksum');
  }
  if (version !== 1 && version !== VERSION) {
    throw damaged(`has version ${version}, this program knows 1 and ${VERSION}`);
  }
  return {
    kind,
    storeId: Buffer.from(page.subarray(16, 16 + STORE_ID_BYTES)),
    segment: readUint64(page, 32),
    createdMs: readUint64(page, 40),
    keySlot: {
      epoch: page.readUInt32BE(48),
      wrapped: Buffer.from(page.subarray(52, 52 + WRAPPED_KEY_BYTES)),
    },
    salt: version === 1 ? undefined : page.toString('hex', SALT_AT, checkedBytes),
  };
}

function digestOf(page: Buffer, checkedBytes: number): Buffer {
  return createHash('sha256').update(page.subarray(0, checkedBytes)).digest();
}

function damaged(how: string): PredastoreError {
  return new PredastoreError('store-damaged', `a segment file header ${how}`);
}
