// Finds the digest that was stored with an object, and that a download of all its bytes must have.

import type { DigestAlgorithm, DigestClaim } from '../../base/core/body.ts';
import { digestInEtag } from '../../base/core/etag.ts';

type Members = Readonly<Record<string, unknown>>;

export interface ExpectedDigest extends DigestClaim {
  readonly source: 'checksum' | 'etag';
}

/** The cheapest come first. */
const CHECKSUMS: readonly (readonly [member: string, algorithm: DigestAlgorithm])[] = [
  ['ChecksumCRC32C', 'crc32c'],
  ['ChecksumCRC32', 'crc32'],
  ['ChecksumCRC64NVME', 'crc64nvme'],
  ['ChecksumXXHASH3', 'xxhash3'],
  ['ChecksumXXHASH64', 'xxhash64'],
  ['ChecksumXXHASH128', 'xxhash128'],
  ['ChecksumSHA1', 'sha1'],
  ['ChecksumSHA256', 'sha256'],
  ['ChecksumSHA512', 'sha512'],
  ['ChecksumMD5', 'md5'],
];

export function asksForRange(parameters: Members): boolean {
  return (parameters['Range'] ?? parameters['PartNumber'] ?? undefined) !== undefined;
}

/**
 * A composite checksum and the ETag of a multipart object do not count. They depend on the sizes of the
 * parts, and an import or a copy may keep them without those parts.
 */
export function expectedDigestOf(
  parameters: Members,
  result: Members,
  lengthBytes: number,
): ExpectedDigest | undefined {
  // A whole object with a CRC ETag has a `ContentRange` too (service/objects/skip-md5.ts).
  // An empty part has none.
  if (asksForRange(parameters) && (result['ContentRange'] !== undefined || lengthBytes === 0))
    return undefined;
  if (result['ChecksumType'] === 'FULL_OBJECT') {
    for (const [member, algorithm] of CHECKSUMS) {
      const value = result[member];
      if (typeof value === 'string')
        return { source: 'checksum', algorithm, digest: Buffer.from(value, 'base64') };
    }
  }
  // The entity tag of an object under SSE-C or SSE-KMS is no digest of its body.
  if ((result['SSECustomerAlgorithm'] ?? result['SSEKMSKeyId']) !== undefined) return undefined;
  const claim = digestInEtag(String(result['ETag']).replaceAll('"', ''), lengthBytes);
  return claim && { source: 'etag', algorithm: claim.algorithm, digest: claim.digest };
}
