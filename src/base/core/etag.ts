// The ETag of an object that was stored in one piece, and the digest that it stands for.
//
// It is the MD5 of the body, unless the sender asked to skip that, as Viperblock does for its chunks. Then it
// is the CRC64NVME and the length, with 16 hex digits each. The length tells the two apart, so records need
// no flag for it. An MD5 ends in the length once in 2^64 bodies.

import type { DigestClaim } from './body.ts';

const ETAG = /^[0-9a-f]{32}$/;
const CRC_DIGITS = 16;

export function crcEtagOf(crc64: Buffer, sizeBytes: number): string {
  return crc64.toString('hex') + lengthDigitsOf(sizeBytes);
}

/**
 * The digest of the body according to an ETag without quotes; undefined for a multipart object. The caller
 * must know that the object has no SSE-C or SSE-KMS key, because the ETag is then a keyed hash.
 */
export function digestInEtag(etag: string, sizeBytes: number): DigestClaim | undefined {
  if (!ETAG.test(etag)) return undefined;
  return etag.endsWith(lengthDigitsOf(sizeBytes))
    ? { algorithm: 'crc64nvme', digest: Buffer.from(etag.slice(0, CRC_DIGITS), 'hex') }
    : { algorithm: 'md5', digest: Buffer.from(etag, 'hex') };
}

function lengthDigitsOf(sizeBytes: number): string {
  return sizeBytes.toString(16).padStart(CRC_DIGITS, '0');
}
