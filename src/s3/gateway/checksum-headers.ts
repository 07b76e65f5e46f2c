// Parses the checksum headers and trailers of S3 requests.

import type { CHECKSUM_ALGORITHMS } from '../../contracts/members.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { DigestAlgorithm, DigestClaim } from '../../base/core/body.ts';
import { lowerCased, trimmed } from '../../base/core/text.ts';

interface ChecksumKind {
  readonly name: (typeof CHECKSUM_ALGORITHMS)[number];
  readonly algorithm: DigestAlgorithm;
  readonly digestBytes: number;
}

export const CHECKSUM_KINDS: readonly ChecksumKind[] = [
  { name: 'CRC32', algorithm: 'crc32', digestBytes: 4 },
  { name: 'CRC32C', algorithm: 'crc32c', digestBytes: 4 },
  { name: 'CRC64NVME', algorithm: 'crc64nvme', digestBytes: 8 },
  { name: 'SHA1', algorithm: 'sha1', digestBytes: 20 },
  { name: 'SHA256', algorithm: 'sha256', digestBytes: 32 },
  { name: 'SHA512', algorithm: 'sha512', digestBytes: 64 },
  { name: 'MD5', algorithm: 'md5', digestBytes: 16 },
  { name: 'XXHASH64', algorithm: 'xxhash64', digestBytes: 8 },
  { name: 'XXHASH3', algorithm: 'xxhash3', digestBytes: 8 },
  { name: 'XXHASH128', algorithm: 'xxhash128', digestBytes: 16 },
];

const HEADER_PREFIX = 'x-amz-checksum-';
const KIND_OF_HEADER: ReadonlyMap<string, ChecksumKind> = new Map(
  CHECKSUM_KINDS.map((kind) => [HEADER_PREFIX + kind.algorithm, kind]),
);
/** Headers with the prefix that say something about checksums but carry none. */
const NOT_A_CHECKSUM: ReadonlySet<string> = new Set(
  ['algorithm', 'mode', 'type'].map((name) => HEADER_PREFIX + name),
);

export interface AnnouncedChecksum {
  readonly kind: ChecksumKind;
  /** The value from a header; absent when it comes in a trailer. */
  readonly digest?: Uint8Array;
  /** The trailer's name. */
  readonly trailer?: string;
}

export type Headers = Readonly<Record<string, string | readonly string[] | undefined>>;

/** Returns the checksum that a request declares in addition to MD5, validated as at AWS. */
export function announcedChecksum(headers: Headers): AnnouncedChecksum | undefined {
  const [inHeader, inTrailer] = [checksumInHeader(headers), checksumInTrailer(headers)];
  if (inHeader !== undefined && inTrailer !== undefined) throw severalChecksums();
  const found = inHeader ?? inTrailer;
  const wanted = headers['x-amz-sdk-checksum-algorithm'];
  if (typeof wanted !== 'string') return found;
  if (!CHECKSUM_KINDS.some((kind) => kind.name === wanted.toUpperCase())) {
    throw invalidRequest('Value for x-amz-sdk-checksum-algorithm header is invalid.');
  }
  if (found === undefined) {
    throw invalidRequest(
      'x-amz-sdk-checksum-algorithm specified, but no corresponding x-amz-checksum-* or x-amz-trailer headers were found.',
    );
  }
  if (found.kind.name !== wanted.toUpperCase()) {
    throw invalidRequest('Value for x-amz-sdk-checksum-algorithm header is invalid.');
  }
  return found;
}

function checksumInHeader(headers: Headers): AnnouncedChecksum | undefined {
  let found: { readonly kind: ChecksumKind; readonly name: string } | undefined;
  for (const name in headers) {
    if (!name.startsWith(HEADER_PREFIX) || NOT_A_CHECKSUM.has(name)) continue;
    const kind = KIND_OF_HEADER.get(name);
    if (kind === undefined)
      throw invalidRequest('The algorithm type you specified in x-amz-checksum- header is invalid.');
    if (found !== undefined) throw severalChecksums();
    found = { kind, name };
  }
  if (found === undefined) return undefined;
  const { kind, name } = found;
  return { kind, digest: parseDigest(kind, name, String(headers[name])) };
}

function severalChecksums(): S3Error {
  return invalidRequest(
    'Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed.',
  );
}

function checksumInTrailer(headers: Headers): AnnouncedChecksum | undefined {
  const trailer = headers['x-amz-trailer'];
  if (typeof trailer !== 'string') return undefined;
  const names = trailerNames(trailer);
  const kind = names.length === 1 ? KIND_OF_HEADER.get(names[0] ?? '') : undefined;
  if (kind === undefined) {
    throw invalidRequest('The value specified in the x-amz-trailer header is not supported');
  }
  return { kind, trailer: HEADER_PREFIX + kind.algorithm };
}

function trailerNames(value: string): readonly string[] {
  return value
    .split(',')
    .map((name) => lowerCased(trimmed(name)))
    .filter((name) => name !== '');
}

/** The claim that a trailer makes once it has arrived. */
export function trailerClaim(kind: ChecksumKind, name: string, value: string): DigestClaim {
  return {
    algorithm: kind.algorithm,
    digest: parseDigest(kind, `${name} trailing`, value),
    ofChecksum: true,
  };
}

function parseDigest(kind: ChecksumKind, header: string, value: string): Uint8Array {
  const digest = strictBase64(value);
  if (digest?.length === kind.digestBytes) return digest;
  throw invalidRequest(`Value for ${header} header is invalid.`);
}

const MD5_BASE64 = /^[A-Za-z0-9+/]{22}==$/;

/** Parses Content-MD5. As at AWS, the unused bits of the last Base64 digit may be set. */
export function parseContentMd5(value: string): Uint8Array {
  if (MD5_BASE64.test(value)) return Buffer.from(value, 'base64');
  throw new S3Error('InvalidDigest', undefined, { fields: { 'Content-MD5': value } });
}

/** Node's Base64 decoder accepts invalid input, so this requires the canonical encoding. */
function strictBase64(text: string): Buffer | undefined {
  const bytes = Buffer.from(text, 'base64');
  return bytes.toString('base64') === text ? bytes : undefined;
}

/** Removes the checksum headers, for a request whose checksums do not describe its body. */
export function withoutChecksums(headers: Headers): Headers {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => !KIND_OF_HEADER.has(name)));
}
