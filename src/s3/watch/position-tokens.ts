// Encodes and decodes the positions that listings and the change feed give to clients (docs/formats.md).
//
// A position is encrypted and authenticated with a key of the cluster. A client therefore cannot make one up
// in order to read changes from before it was allowed to list, and cannot count the writes of other tenants.
// AES Key Wrap (RFC 3394) needs no nonce, so every node gives the same change the same position.

import { createCipheriv, createDecipheriv, createHash, createSecretKey, type KeyObject } from 'node:crypto';
import type { BucketRecord } from '../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../contracts/s3-errors.ts';
import type { StreamPoint } from '../../metadata/records/commits.ts';

const VERSION = '1';
const TOKEN = /^1[A-Za-z0-9_-]{54}$/;
const CIPHER = 'id-aes256-wrap';
/** The default of RFC 3394. Unwrapping fails unless it finds this value. */
const INITIAL_VALUE = Buffer.alloc(8, 0xa6);
const NUMBER_BYTES = 6;
/** The offsets of the fields. The sequence comes first, and the last three are truncated SHA-256 hashes. */
const AT = { storedMs: 6, name: 12, bucketId: 16, stream: 24, end: 32 } as const;

export interface PositionScope {
  readonly stream: string;
  readonly bucket: Pick<BucketRecord, 'id' | 'name'>;
}

export function positionExpired(cause: string): S3Error {
  return new S3Error('PositionExpired', `${cause} List the bucket again, and watch from the new position.`);
}

export class PositionTokens {
  readonly #key: KeyObject;

  /** `key` has 32 bytes, and is the same on every node. */
  constructor(key: Uint8Array) {
    this.#key = createSecretKey(key);
  }

  /** Returns a function, so that the positions of one reply share the hashes. */
  encoder(scope: PositionScope): (point: StreamPoint) => string {
    const plain = scopeFields(scope);
    return ({ sequence, storedMs }) => {
      plain.writeUIntBE(sequence, 0, NUMBER_BYTES);
      plain.writeUIntBE(storedMs, AT.storedMs, NUMBER_BYTES);
      return VERSION + createCipheriv(CIPHER, this.#key, INITIAL_VALUE).update(plain).toString('base64url');
    };
  }

  /**
   * Throws InvalidArgument if the bucket never had this position, and PositionExpired if it no longer has.
   */
  decode(token: string, scope: PositionScope): StreamPoint {
    const plain = this.#unwrap(token);
    if (plain === undefined)
      throw invalidArgument('The position is not from this cluster. Use one from a listing.', 'since');
    const expected = scopeFields(scope);
    const differs = (from: number, to: number): boolean => plain.compare(expected, from, to, from, to) !== 0;
    if (differs(AT.name, AT.bucketId))
      throw invalidArgument('The position is from another bucket. Use one from this bucket.', 'since');
    if (differs(AT.bucketId, AT.stream)) throw positionExpired('The bucket was deleted and created again.');
    if (differs(AT.stream, AT.end)) throw positionExpired('The metadata of the cluster was restored.');
    return {
      sequence: plain.readUIntBE(0, NUMBER_BYTES),
      storedMs: plain.readUIntBE(AT.storedMs, NUMBER_BYTES),
    };
  }

  #unwrap(token: string): Buffer | undefined {
    if (!TOKEN.test(token)) return undefined;
    const wrapped = Buffer.from(token.slice(VERSION.length), 'base64url');
    try {
      return createDecipheriv(CIPHER, this.#key, INITIAL_VALUE).update(wrapped);
    } catch {
      return undefined; // it was changed, or encrypted with another key
    }
  }
}

function scopeFields({ stream, bucket }: PositionScope): Buffer {
  const fields = Buffer.alloc(AT.end);
  const hashOf = (text: string): Buffer => createHash('sha256').update(text).digest();
  hashOf(bucket.name).copy(fields, AT.name, 0, AT.bucketId - AT.name);
  hashOf(bucket.id).copy(fields, AT.bucketId, 0, AT.stream - AT.bucketId);
  hashOf(stream).copy(fields, AT.stream, 0, AT.end - AT.stream);
  return fields;
}
