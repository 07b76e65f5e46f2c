// Maps internal errors to the S3 errors that clients receive. The mapping is exhaustive: an internal code
// without an S3 code does not compile.

import {
  errorCodeOf,
  isDigestMismatch,
  messageOf,
  UnreadableError,
  type DigestMismatchError,
  type ErrorCode,
} from '../base/core/errors.ts';
import { isS3Error, S3Error, type S3ErrorCode } from './s3-errors.ts';

const S3_CODE_OF: Readonly<Record<ErrorCode, S3ErrorCode>> = {
  'metadata-unavailable': 'ServiceUnavailable',
  'metadata-fenced': 'ServiceUnavailable',
  'metadata-full': 'InsufficientStorage',
  'metadata-corrupt': 'InternalError',
  'shards-unavailable': 'ServiceUnavailable',
  'shard-corrupt': 'InternalError',
  'shard-exists': 'InternalError',
  'store-full': 'InsufficientStorage',
  'store-failed': 'ServiceUnavailable',
  'store-closed': 'ServiceUnavailable',
  'store-rewound': 'InternalError',
  'index-missing': 'InternalError',
  'store-damaged': 'InternalError',
  'quota-exceeded': 'QuotaExceeded',
  overloaded: 'SlowDown',
  'peer-unreachable': 'ServiceUnavailable',
  'peer-rejected': 'ServiceUnavailable',
  'peer-protocol': 'ServiceUnavailable',
  'peer-stalled': 'ServiceUnavailable',
  'stream-aborted': 'ServiceUnavailable',
  'body-incomplete': 'IncompleteBody',
  'body-too-long': 'IncompleteBody',
  'body-stalled': 'RequestTimeout',
  'body-malformed': 'IncompleteBody',
  'body-trailer-malformed': 'MalformedTrailerError',
  'body-digest-mismatch': 'BadDigest',
  'body-sha256-mismatch': 'XAmzContentSHA256Mismatch',
  'body-signature-mismatch': 'SignatureDoesNotMatch',
  cancelled: 'RequestTimeout',
  'invalid-config': 'InternalError',
  'invalid-key-file': 'InternalError',
  'server-unsuitable': 'InternalError',
  internal: 'InternalError',
};

/** Client errors, whose message helps the client. The messages of other failures appear only in the log. */
const SENDER_CODES: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'body-incomplete',
  'body-too-long',
  'body-malformed',
  'body-trailer-malformed',
  'quota-exceeded',
]);

const RETRY_AFTER_S = '1';

/** Returns an S3 error unchanged, and maps any other error to an S3 error with the original as its cause. */
export function s3ErrorOf(error: unknown): S3Error {
  if (isS3Error(error)) return error;
  if (isDigestMismatch(error)) return digestErrorOf(error);
  if (error instanceof UnreadableError) {
    const detail = { headers: { 'Retry-After': RETRY_AFTER_S }, fields: { ObjectState: error.state } };
    return new S3Error('ServiceUnavailable', error.message, detail, error);
  }
  const internal = errorCodeOf(error);
  const code = S3_CODE_OF[internal];
  const words = SENDER_CODES.has(internal) ? messageOf(error) : undefined;
  const busy = code === 'ServiceUnavailable' || code === 'SlowDown';
  return new S3Error(code, words, busy ? { headers: { 'Retry-After': RETRY_AFTER_S } } : {}, error);
}

/** Whether a 503 concerns only the data of one object. The request has changed nothing then. */
export function isOfUnreadableObject({ fields }: S3Error): boolean {
  return fields['ObjectState'] !== undefined;
}

/** Names the digest and both values, which show on which side the bytes were damaged. */
function digestErrorOf(error: DigestMismatchError): S3Error {
  const { algorithm, claimed, actual } = error;
  const [ours, theirs] = [Buffer.from(actual), Buffer.from(claimed)];
  if (error.code === 'body-sha256-mismatch') {
    const fields = {
      ClientComputedContentSHA256: theirs.toString('hex'),
      S3ComputedContentSHA256: ours.toString('hex'),
    };
    return new S3Error('XAmzContentSHA256Mismatch', undefined, { fields }, error);
  }
  if (algorithm === 'md5' && !error.ofChecksum) {
    // AWS reports the client's digest in hex, and the computed one in Base64.
    const fields = { ExpectedDigest: theirs.toString('hex'), CalculatedDigest: ours.toString('base64') };
    return new S3Error('BadDigest', undefined, { fields }, error);
  }
  const words = `The ${algorithm.toUpperCase()} you specified did not match the calculated checksum.`;
  return new S3Error('BadDigest', words, {}, error);
}
