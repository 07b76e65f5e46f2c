// Describes the body of a PUT for the store: its length, its decoded bytes and its declared digests.
//
// The signed `x-amz-content-sha256` header alone selects the framing; Content-Encoding never does.

import { AwsChunkedDecoder, decodeChunked, type ChunkedFraming } from '../../auth/chunked-body.ts';
import { invalidPayloadName, UNSIGNED_PAYLOAD, type Authentication } from '../../auth/sigv4.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type {
  DigestAlgorithm,
  DigestClaim,
  IncomingBody,
  OutgoingBody,
  SenderSpeed,
} from '../../base/core/body.ts';
import { PUT_BYTES_MAX } from '../../base/core/limits.ts';
import {
  announcedChecksum,
  parseContentMd5,
  trailerClaim,
  type AnnouncedChecksum,
  type Headers,
} from './checksum-headers.ts';
import type { SocketBody } from './socket-body.ts';

/** The framing of the body, as the payload hash header declares it. */
interface Framing {
  readonly chunked: boolean;
  readonly signed: boolean;
  readonly trailer: boolean;
  /** The signed digest of a body that comes in one piece. */
  readonly sha256?: Uint8Array;
}

const PLAIN: Framing = { chunked: false, signed: false, trailer: false };
const FRAMINGS: ReadonlyMap<string, Framing> = new Map([
  [UNSIGNED_PAYLOAD, PLAIN],
  ['STREAMING-UNSIGNED-PAYLOAD-TRAILER', { chunked: true, signed: false, trailer: true }],
  ['STREAMING-AWS4-HMAC-SHA256-PAYLOAD', { chunked: true, signed: true, trailer: false }],
  ['STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER', { chunked: true, signed: true, trailer: true }],
]);
const SHA256_PATTERN = /^[0-9a-fA-F]{64}$/;

/** Describes the body of a request whose headers are verified. Nothing is read yet. */
export function describeUpload(
  headers: Headers,
  authentication: Authentication,
  bytes: SocketBody,
): IncomingBody & { readonly checksum?: AnnouncedChecksum } {
  const framing = framingOf(authentication.payload);
  if (framing.signed && authentication.kind !== 'signed') throw anonymousSigned();
  if (!framing.chunked && headers['transfer-encoding'] !== undefined) {
    // This is AWS's answer to a body without a declared length.
    throw new S3Error('NotImplemented', undefined, { fields: { Header: 'Transfer-Encoding' } });
  }
  const lengthBytes = lengthOf(headers, framing);
  const checksum = announcedChecksum(headers);
  const claims = headerClaims(headers, framing, checksum);
  const announced = announcedDigests(framing, checksum);
  const common = { lengthBytes, announced, ...(checksum === undefined ? {} : { checksum }) };
  if (!framing.chunked) {
    if (checksum?.trailer !== undefined) {
      throw invalidRequest('x-amz-trailer needs a streaming x-amz-content-sha256.');
    }
    bytes.expect(lengthBytes);
    return { bytes, claims: () => claims, ...common };
  }
  const decoder = new AwsChunkedDecoder(decoderFraming(framing, authentication, lengthBytes, checksum));
  bytes.expect(lengthBytes);
  // The decoder yields slices of one chunk before it asks for the next.
  const borrow = (sender: SenderSpeed): void => bytes.borrow(sender);
  return {
    bytes: Object.assign(decodeChunked(bytes, decoder), { borrow }),
    claims: () =>
      checksum?.trailer === undefined ? claims : [...claims, ...claimOfTrailer(checksum, decoder)],
    ...common,
  };
}

/** Returns the message fields that describe the body. */
export function bodyFields(
  headers: Headers,
  { lengthBytes, checksum }: { readonly lengthBytes: number; readonly checksum?: AnnouncedChecksum },
): Pick<RequestOf<'PutObject'>, 'ContentLength' | 'ContentMD5' | 'ChecksumAlgorithm'> {
  const md5 = headers['content-md5'];
  return {
    ContentLength: lengthBytes,
    // The body carries these digests too. Object Lock needs to see them in the message.
    ...(typeof md5 === 'string' && md5 !== '' && { ContentMD5: md5 }),
    ...(checksum !== undefined && { ChecksumAlgorithm: checksum.kind.name }),
  };
}

/** The digests to compute in addition to MD5: the signed payload hash and the checksum. */
function announcedDigests(
  { sha256 }: Framing,
  checksum: AnnouncedChecksum | undefined,
): readonly DigestAlgorithm[] {
  const wanted: DigestAlgorithm[] = sha256 === undefined ? [] : ['sha256'];
  if (checksum !== undefined && !wanted.includes(checksum.kind.algorithm))
    wanted.push(checksum.kind.algorithm);
  return wanted;
}

/** Describes the file of a form, with the digests that the form's fields (passed as headers) declare. */
export function describeFormFile(
  headers: Headers,
  file: OutgoingBody,
): IncomingBody & { readonly checksum?: AnnouncedChecksum } {
  if (file.lengthBytes > PUT_BYTES_MAX) throw tooLarge(String(file.lengthBytes));
  const checksum = announcedChecksum(headers);
  const claims = headerClaims(headers, PLAIN, checksum);
  const announced = checksum === undefined ? [] : [checksum.kind.algorithm];
  return { ...file, announced, claims: () => claims, ...(checksum === undefined ? {} : { checksum }) };
}

/** The length of the request body, including chunk framing. */
export function requestLength(headers: Headers): number {
  return lengthOf(headers, PLAIN);
}

function anonymousSigned(): S3Error {
  return invalidRequest(
    "Anonymous requests don't support this x-amz-content-sha256 value. Please use UNSIGNED-PAYLOAD or STREAMING-UNSIGNED-PAYLOAD-TRAILER.",
  );
}

function claimOfTrailer(checksum: AnnouncedChecksum, decoder: AwsChunkedDecoder): readonly DigestClaim[] {
  const name = checksum.trailer ?? '';
  const value = decoder.trailers.get(name);
  return value === undefined ? [] : [trailerClaim(checksum.kind, name, value)];
}

function framingOf(payload: string): Framing {
  const known = FRAMINGS.get(payload);
  if (known !== undefined) return known;
  if (SHA256_PATTERN.test(payload)) return { ...PLAIN, sha256: Buffer.from(payload, 'hex') };
  if (payload.startsWith('STREAMING-AWS4-ECDSA-')) throw new S3Error('NotImplemented');
  throw invalidPayloadName(payload);
}

function lengthOf(headers: Headers, framing: Framing): number {
  const name = framing.chunked ? 'x-amz-decoded-content-length' : 'content-length';
  const text = headers[name];
  if (typeof text !== 'string' || !/^\d{1,16}$/.test(text)) throw new S3Error('MissingContentLength');
  const length = Number(text);
  if (length <= PUT_BYTES_MAX) return length;
  throw tooLarge(text);
}

function tooLarge(size: string): S3Error {
  return new S3Error('EntityTooLarge', undefined, {
    fields: { ProposedSize: size, MaxSizeAllowed: String(PUT_BYTES_MAX) },
  });
}

function headerClaims(
  headers: Headers,
  framing: Framing,
  checksum: AnnouncedChecksum | undefined,
): readonly DigestClaim[] {
  const claims: DigestClaim[] = [];
  const md5 = headers['content-md5'];
  if (typeof md5 === 'string') claims.push({ algorithm: 'md5', digest: parseContentMd5(md5) });
  if (framing.sha256 !== undefined) {
    claims.push({ algorithm: 'sha256', digest: framing.sha256, signedPayload: true });
  }
  if (checksum?.digest !== undefined) {
    claims.push({ algorithm: checksum.kind.algorithm, digest: checksum.digest, ofChecksum: true });
  }
  return claims;
}

function decoderFraming(
  framing: Framing,
  authentication: Authentication,
  decodedLength: number,
  checksum: AnnouncedChecksum | undefined,
): ChunkedFraming {
  const signing =
    framing.signed && authentication.kind === 'signed' ? authentication.chunkSigning : undefined;
  const trailerNames = checksum?.trailer === undefined ? [] : [checksum.trailer];
  return {
    decodedLength,
    ...(signing === undefined ? {} : { signing }),
    ...(framing.trailer ? { trailerNames } : {}),
  };
}
