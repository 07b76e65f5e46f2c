// Declares the groups of errors and the members that several features share. An operation lists every error
// that its handler can throw, except those of all operations (`COMMON_ERRORS` in
// scripts/contracts/publish.ts).

import { CHECKSUM_ALGORITHMS, KMS_ERRORS, VERSION_ERRORS } from '../members.ts';
import { list, object, oneOf, text, type Shape } from '../shape.ts';

/** Errors of any request that names an existing bucket. */
export const BUCKET_ERRORS = ['AccessDenied', 'ForkIncomplete', 'InvalidBucketName', 'NoSuchBucket'] as const;

/** Errors of a change to a bucket's record. */
export const BUCKET_CHANGE_ERRORS = [...BUCKET_ERRORS, 'InsufficientStorage', 'OperationAborted'] as const;

/** Errors of a request that sets a list of rules. */
export const BUCKET_RULES_ERRORS = [
  ...BUCKET_CHANGE_ERRORS,
  'InvalidArgument',
  'InvalidRequest',
  'MalformedXML',
] as const;

/** Errors of any request that names a key. */
export const OBJECT_ERRORS = [
  ...BUCKET_ERRORS,
  'InvalidArgument',
  'InvalidURI',
  'KeyTooLongError',
  'ServiceUnavailable',
] as const;

/** Errors of a request that reads a stored version. */
export const VERSION_READ_ERRORS = [...VERSION_ERRORS, 'InvalidBucketName', 'InvalidURI'] as const;

/** Errors of a request that changes a stored version. */
export const VERSION_CHANGE_ERRORS = [
  ...VERSION_READ_ERRORS,
  'InsufficientStorage',
  'OperationAborted',
] as const;

/** Errors of a request that writes an object or a part. */
export const WRITE_ERRORS = [
  ...OBJECT_ERRORS,
  ...KMS_ERRORS,
  'InsufficientStorage',
  'InvalidEncryptionAlgorithmError',
  'InvalidRequest',
  'QuotaExceeded',
] as const;

/** Errors of the grants in an ACL. */
export const GRANT_ERRORS = ['MalformedACLError', 'UnresolvableGrantByEmailAddress'] as const;

/** Errors of a request that sets the properties of a new object. */
export const NEW_OBJECT_ERRORS = [
  ...WRITE_ERRORS,
  ...GRANT_ERRORS,
  'AccessControlListNotSupported',
  'BadRequest',
  'InvalidRedirectLocation',
  'InvalidStorageClass',
  'InvalidTag',
  'MetadataTooLarge',
  'NotImplemented',
] as const;

/** Errors of a request body. */
export const BODY_ERRORS = [
  'BadDigest',
  'EntityTooLarge',
  'IncompleteBody',
  'InvalidDigest',
  'MissingContentLength',
  'SlowDown',
  'XAmzContentSHA256Mismatch',
] as const;

export const timestamp = text([20, 64], 'ISO 8601 with milliseconds.');
export const quotedEtag = text([2, 128], 'Entity tag, quoted.');
export const checksumType = oneOf(['FULL_OBJECT', 'COMPOSITE'], 'How the checksum was made.');
export const continuationToken = text(32_768, 'Opaque pagination token.');
export const listedChecksums = {
  ChecksumAlgorithm: list(5, oneOf(CHECKSUM_ALGORITHMS), 'Algorithms of the stored checksums.')
    .element('ChecksumAlgorithm')
    .optional(),
  ChecksumType: oneOf(['COMPOSITE', 'FULL_OBJECT'], 'How the stored checksum was made.').optional(),
} as const;
export const WATCH_CHANGES_MAX = 1000;
/** Proxies and load balancers commonly close a connection that is silent for 60 s. */
export const WATCH_WAIT_MAX_MS = 30_000;
export const POSITION_HEADER = 'x-predastore-position';
/** An opaque, URL-safe position in the change feed of a bucket. */
export const position = (about: string): Shape<string> => text([1, 256], about);
export const tag = object({ Key: text(1024, 'Name.'), Value: text(1024, 'Value.') }, 'A tag.');
export const copySourceVersion = text(
  [1, 1024],
  'The version that was copied; absent when the bucket of the source was never versioned.',
)
  .header('x-amz-copy-source-version-id')
  .optional();
export const cannedBucketAcl = text(
  64,
  'Canned ACL: private, public-read, public-read-write, authenticated-read, aws-exec-read, log-delivery-write.',
)
  .header('x-amz-acl')
  .optional();
export const objectOwnership = oneOf(
  ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'],
  'Who owns new objects, and whether ACLs apply. BucketOwnerEnforced disables them.',
);

/** AWS's usual message for `needsAccount`. */
export const NO_ANONYMOUS_USE = 'Anonymous users cannot invoke this API. Please authenticate.';
