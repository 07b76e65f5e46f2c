// Declares the request and reply members that several S3 operations share.

import { present } from '../base/core/assert.ts';
import {
  text,
  base64,
  oneOf,
  integer,
  flag,
  list,
  dictionary,
  object,
  HEADER_TEXT,
  type Shape,
} from './shape.ts';

/** The checksums that S3 knows, by the names in its members and headers. */
export const CHECKSUM_ALGORITHMS = [
  'CRC32',
  'CRC32C',
  'CRC64NVME',
  'SHA1',
  'SHA256',
  'SHA512',
  'MD5',
  'XXHASH64',
  'XXHASH3',
  'XXHASH128',
] as const;
type Checksums = {
  readonly [Algorithm in (typeof CHECKSUM_ALGORITHMS)[number] as `Checksum${Algorithm}`]: Shape<
    string,
    false
  >;
};

/** One member for each algorithm, as an element of a document; `%` in `about` stands for its name. */
export function checksumElements(about: string): Checksums {
  const entries = CHECKSUM_ALGORITHMS.map((name) => [
    `Checksum${name}`,
    text(128, about.replace('%', name)).optional(),
  ]);
  // The names are built in the same way as in the type.
  return Object.fromEntries(entries) as Checksums;
}

/** One header member for each checksum algorithm. */
export function checksums(about: string): Checksums {
  const entries = Object.entries(checksumElements(about)).map(([name, shape]) => [
    name,
    shape.header(name.toLowerCase().replace('checksum', 'x-amz-checksum-')),
  ]);
  return Object.fromEntries(entries) as Checksums;
}

/** An account as documents name it. */
export function identity(about: string): Shape<{ ID: string; DisplayName?: string }> {
  return object({ ID: text(64, 'Account.'), DisplayName: text(64, 'Account.').optional() }, about);
}

/** The errors of a request that names a version. */
export const VERSION_ERRORS = [
  'AccessDenied',
  'ForkIncomplete',
  'InvalidArgument',
  'KeyTooLongError',
  'MethodNotAllowed',
  'NoSuchBucket',
  'NoSuchKey',
  'NoSuchVersion',
  'ServiceUnavailable',
] as const;

const commonPrefix = object({ Prefix: text([1, 16_384], 'Everything up to the delimiter.') });
export const bucket = text([1, 255], 'Name of the bucket.');
export const key = text([1, 16_384], 'Object key; at most 1024 bytes of UTF-8, else KeyTooLongError.');
export const expectedBucketOwner = text(64, 'Account that must own the bucket, else AccessDenied.')
  .header('x-amz-expected-bucket-owner')
  .optional();
export const storedVersion = text(
  [1, 1024],
  'The version, `null` for one without an id; absent in a bucket that was never versioned.',
)
  .header('x-amz-version-id')
  .optional();
export const chosenVersion = text(
  [1, 1024],
  'The version, `null` for the one without an id; absent: the current one.',
)
  .query('versionId')
  .optional();
export const ifMatch = text([1, 8192], 'One entity tag, a list of them, or `*`; quoted or bare.')
  .header('if-match')
  .optional();
export const ifNoneMatch = text([1, 8192], 'One entity tag, a list of them, or `*`; quoted or bare.')
  .header('if-none-match')
  .optional();
export const expiration = text(
  4096,
  'Lifecycle expiry, as in AWS\'s `x-amz-expiration`: `expiry-date="<HTTP date>", rule-id="<encoded id>"`. Absent if no rule applies.',
)
  .header('x-amz-expiration')
  .optional();
export const etag = text([2, 128], 'Entity tag, quoted.').header('etag');
export const isTruncated = flag('More pages follow.');
export const bypassGovernance = flag(
  'Bypasses GOVERNANCE retention. Ignored unless the caller has s3:BypassGovernanceRetention.',
)
  .header('x-amz-bypass-governance-retention')
  .optional();
export const bodyInMessage = base64(
  700_000,
  'The body in base64, up to 512 KiB; larger bodies are streamed.',
).optional();
export const uploadId = text([1, 1024], 'Id of the upload, from CreateMultipartUpload.').query('uploadId');
export const encodingType = oneOf(
  ['url'],
  'Asks for URL encoding of names in XML; echoed, applied by the gateway only.',
)
  .query('encoding-type')
  .optional();
export const echoedEncoding = oneOf(
  ['url'],
  'Asks for URL encoding of names in XML; echoed, applied by the gateway only.',
).optional();

export const requestPayer = text(64, '`requester` accepts the charges of a Requester Pays bucket.')
  .header('x-amz-request-payer')
  .optional();
export const requestCharged = oneOf(['requester'], 'The caller was charged for the request.')
  .header('x-amz-request-charged')
  .optional();

/** A request about a bucket. */
export const ofBucket = { Bucket: bucket, ExpectedBucketOwner: expectedBucketOwner } as const;

/** A request about an object. */
export const ofObject = { ...ofBucket, Key: key, RequestPayer: requestPayer } as const;

/** The members that another cluster sends with a replica, and `predastore import` with a version. */
export const replica = {
  ReplicaVersionId: text(64, 'Source version id, which the replica keeps. Needs s3:ReplicateObject.')
    .header('x-predastore-replica-version')
    .optional(),
  ReplicaModified: text(64, 'When that version was made: ISO 8601 with milliseconds.')
    .header('x-predastore-replica-modified')
    .optional(),
  ReplicaArrived: text(64, 'A later time than ReplicaModified from which lifecycle rules must count.')
    .header('x-predastore-replica-arrived')
    .optional(),
  ReplicaSources: text(520, 'Ids of the buckets that the version came through, with commas between them.')
    .header('x-predastore-replica-sources')
    .optional(),
  ImportedAs: oneOf(
    ['current', 'version', 'null-version'],
    'Keeps the given time and ETag without making a replica. Only `current` has no ReplicaVersionId.',
  )
    .header('x-predastore-imported-as')
    .optional(),
} as const;

/** The member that another cluster sends with a replicated change. */
export const replicatedChange = { ReplicaModified: replica.ReplicaModified } as const;

/** A replica with a body. Its ETag and checksum may not follow from the body as it is sent or encrypted. */
export const replicaWithBody = {
  ...replica,
  ReplicaETag: text(64, 'Entity tag of that version, without quotes.')
    .header('x-predastore-replica-etag')
    .optional(),
} as const;

/** A replica that is sent as a multipart upload. */
export const replicaInParts = {
  ...replicaWithBody,
  ReplicaChecksum: text(128, 'Checksum of that version as `algorithm:base64`, if the parts do not give it.')
    .header('x-predastore-replica-checksum')
    .optional(),
} as const;

/** The members of a customer-provided key (SSE-C). */
export const customerKey = {
  SSECustomerAlgorithm: text(64, '`AES256`, for a customer key (SSE-C).')
    .header('x-amz-server-side-encryption-customer-algorithm')
    .optional(),
  SSECustomerKey: text(128, 'The key: 32 bytes in base64. Send it only over encrypted connections.')
    .header('x-amz-server-side-encryption-customer-key')
    .optional(),
  SSECustomerKeyMD5: text(64, 'Base64 of the MD5 of the key.')
    .header('x-amz-server-side-encryption-customer-key-md5')
    .optional(),
} as const;

/** The errors of a KMS key. */
export const KMS_ERRORS = [
  'KMS.DisabledException',
  'KMS.KMSInvalidStateException',
  'KMS.NotFoundException',
] as const;

/** The members that the reply to a write has in addition to `usedKey`. */
export const usedContext = {
  SSEKMSEncryptionContext: text(8192, 'The KMS encryption context of the request.')
    .header('x-amz-server-side-encryption-context')
    .optional(),
} as const;

/** The reply members that describe an object's encryption. */
export const usedKey = {
  ServerSideEncryption: oneOf(
    ['aws:kms', 'aws:kms:dsse'],
    'Present if the object uses a KMS key; absent for SSE-S3 and SSE-C.',
  )
    .header('x-amz-server-side-encryption')
    .optional(),
  SSEKMSKeyId: text(2048, 'KMS key ARN.').header('x-amz-server-side-encryption-aws-kms-key-id').optional(),
  BucketKeyEnabled: flag('The `BucketKeyEnabled` with which the object was written.')
    .header('x-amz-server-side-encryption-bucket-key-enabled')
    .optional(),
  SSECustomerAlgorithm: oneOf(
    ['AES256'],
    'Present if the object uses a customer key (SSE-C). Other objects use AES-256 too.',
  )
    .header('x-amz-server-side-encryption-customer-algorithm')
    .optional(),
  SSECustomerKeyMD5: text(64, 'MD5 of the customer key, as sent.')
    .header('x-amz-server-side-encryption-customer-key-md5')
    .optional(),
} as const;

/** The ACL grant headers. */
export const grants = {
  GrantFullControl: text(
    4096,
    'Grantees of FULL_CONTROL: `id=…`, `uri=…` or `emailAddress=…`, separated by commas.',
  )
    .header('x-amz-grant-full-control')
    .optional(),
  GrantRead: text(4096, 'Grantees of READ: `id=…`, `uri=…` or `emailAddress=…`, separated by commas.')
    .header('x-amz-grant-read')
    .optional(),
  GrantReadACP: text(4096, 'Grantees of READ_ACP: `id=…`, `uri=…` or `emailAddress=…`, separated by commas.')
    .header('x-amz-grant-read-acp')
    .optional(),
  GrantWrite: text(4096, 'Grantees of WRITE: `id=…`, `uri=…` or `emailAddress=…`, separated by commas.')
    .header('x-amz-grant-write')
    .optional(),
  GrantWriteACP: text(
    4096,
    'Grantees of WRITE_ACP: `id=…`, `uri=…` or `emailAddress=…`, separated by commas.',
  )
    .header('x-amz-grant-write-acp')
    .optional(),
} as const;

/** The headers that are stored with an object and returned with it. */
export const contentHeaders = {
  CacheControl: text(8192, 'Stored and returned on reads.', HEADER_TEXT).header('cache-control').optional(),
  ContentDisposition: text(8192, 'Stored and returned on reads.', HEADER_TEXT)
    .header('content-disposition')
    .optional(),
  ContentEncoding: text(
    8192,
    'Stored and returned on reads, without `aws-chunked`, which is framing.',
    HEADER_TEXT,
  )
    .header('content-encoding')
    .optional(),
  ContentLanguage: text(8192, 'Stored and returned on reads.', HEADER_TEXT)
    .header('content-language')
    .optional(),
  Expires: text(8192, 'Stored and returned on reads.', HEADER_TEXT).header('expires').optional(),
} as const;

export type ContentField = 'ContentType' | keyof typeof contentHeaders;

/** The members of `contentHeaders` and the media type, each with the name under which a record stores it. */
export const STORED_HEADERS: readonly (readonly [field: ContentField, header: string])[] = [
  ['ContentType', 'content-type'],
  ...Object.entries(contentHeaders).map(
    ([field, { place }]) => [field as ContentField, present(place.header, 'the name of a header')] as const,
  ),
];

export const cannedObjectAcl = text(
  64,
  'Canned ACL: private, public-read, public-read-write, authenticated-read, aws-exec-read, bucket-owner-read, bucket-owner-full-control.',
)
  .header('x-amz-acl')
  .optional();

/** The members of every request that creates an object. */
export const newObject = {
  ContentType: text(8192, 'Media type.', HEADER_TEXT).header('content-type').optional(),
  ...contentHeaders,
  Metadata: dictionary(1024, text(16_384, undefined, HEADER_TEXT), {
    names: text([1, 2048], undefined, "^[!#$%&'*+.^_`|~0-9A-Za-z-]+$"),
    about: 'User metadata, names without `x-amz-meta-`; at most 2 KiB in all.',
  })
    .headers('x-amz-meta-')
    .optional(),
  ACL: cannedObjectAcl,
  ...grants,
  Tagging: text(8192, 'Tags as a query string: `name=value&name=value`, percent-encoded. At most ten.')
    .header('x-amz-tagging')
    .optional(),
  ObjectLockMode: text(
    64,
    'Retention mode: GOVERNANCE or COMPLIANCE. Needs ObjectLockRetainUntilDate and a bucket with Object Lock.',
  )
    .header('x-amz-object-lock-mode')
    .optional(),
  ObjectLockRetainUntilDate: text(64, 'End of the retention period: ISO 8601, in the future.')
    .header('x-amz-object-lock-retain-until-date')
    .optional(),
  ObjectLockLegalHoldStatus: text(64, '`ON` places a legal hold on the new version; `OFF` does not.')
    .header('x-amz-object-lock-legal-hold')
    .optional(),
  ServerSideEncryption: text(
    64,
    '`aws:kms` or `aws:kms:dsse` for a KMS key, `AES256` for SSE-S3. Absent: the default of the bucket.',
  )
    .header('x-amz-server-side-encryption')
    .optional(),
  SSEKMSKeyId: text(2048, 'KMS key id, ARN or alias. Absent: the default key of the account.')
    .header('x-amz-server-side-encryption-aws-kms-key-id')
    .optional(),
  SSEKMSEncryptionContext: text(8192, 'JSON in base64; stored and returned.')
    .header('x-amz-server-side-encryption-context')
    .optional(),
  BucketKeyEnabled: flag('Stored and returned; has no effect on cost.')
    .header('x-amz-server-side-encryption-bucket-key-enabled')
    .optional(),
  StorageClass: text(
    64,
    'Places the object if the operator has defined the class. Absent: the default of the bucket. STANDARD, STANDARD_IA, ONEZONE_IA, INTELLIGENT_TIERING, REDUCED_REDUNDANCY or GLACIER_IR; others are InvalidStorageClass.',
  )
    .header('x-amz-storage-class')
    .optional(),
  WebsiteRedirectLocation: text(
    2048,
    'Website redirect target of the object: begins with `/`, `http://` or `https://`.',
  )
    .header('x-amz-website-redirect-location')
    .optional(),
  ...customerKey,
} as const;

/** The source of a copy and its preconditions. */
export const copySource = {
  CopySource: text(
    [3, 16_384],
    '`bucket/key` or `/bucket/key`, percent-encoded; `?versionId=null` is allowed.',
  ).header('x-amz-copy-source'),
  CopySourceIfMatch: text(
    [1, 8192],
    'For the source: one entity tag, a list of them, or `*`; quoted or bare.',
  )
    .header('x-amz-copy-source-if-match')
    .optional(),
  CopySourceIfNoneMatch: text(
    [1, 8192],
    'For the source: one entity tag, a list of them, or `*`; quoted or bare.',
  )
    .header('x-amz-copy-source-if-none-match')
    .optional(),
  CopySourceIfModifiedSince: text([1, 64], 'Of the source: HTTP date or ISO 8601.')
    .header('x-amz-copy-source-if-modified-since')
    .optional(),
  CopySourceIfUnmodifiedSince: text([1, 64], 'Of the source: HTTP date or ISO 8601.')
    .header('x-amz-copy-source-if-unmodified-since')
    .optional(),
  ExpectedSourceBucketOwner: text(64, 'Account that must own the bucket of the source, else AccessDenied.')
    .header('x-amz-source-expected-bucket-owner')
    .optional(),
  CopySourceSSECustomerAlgorithm: text(64, '`AES256`, if the source has a customer key (SSE-C).')
    .header('x-amz-copy-source-server-side-encryption-customer-algorithm')
    .optional(),
  CopySourceSSECustomerKey: text(
    128,
    'Key of the source: 32 bytes in base64. Send it only over encrypted connections.',
  )
    .header('x-amz-copy-source-server-side-encryption-customer-key')
    .optional(),
  CopySourceSSECustomerKeyMD5: text(64, 'Base64 of the MD5 of the key.')
    .header('x-amz-copy-source-server-side-encryption-customer-key-md5')
    .optional(),
} as const;

/** The members that describe a request body. */
export const sentBody = {
  ContentLength: integer(
    Number.MAX_SAFE_INTEGER,
    'Bytes of the body; more than 5 TiB, of a part 5 GiB, is EntityTooLarge.',
  )
    .header('content-length')
    .optional(),
  ContentMD5: text(128, 'MD5 of the body, base64.').header('content-md5').optional(),
  ChecksumAlgorithm: oneOf(CHECKSUM_ALGORITHMS, 'A checksum to compute and keep.')
    .header('x-amz-sdk-checksum-algorithm')
    .optional(),
  ...checksums('Expected %, base64.'),
  Body: bodyInMessage,
} as const;

/** Checksums of what was stored. */
export const storedChecksums = { ...checksums('Computed %, base64.') } as const;

/** The members that select the keys of a listing. */
export const namedKeys = {
  Prefix: text(16_384, 'Only keys that start with this.').query('prefix').keepsEmpty().optional(),
  Delimiter: text(1024, 'Groups keys by its first occurrence after the prefix.')
    .query('delimiter')
    .keepsEmpty()
    .optional(),
  EncodingType: encodingType,
  RequestPayer: requestPayer,
} as const;

/** The request members that a listing echoes, and its common prefixes. */
export const listedKeys = {
  Prefix: text(16_384, 'The `Prefix` of the request.'),
  Delimiter: text(1024, 'The `Delimiter` of the request.').optional(),
  EncodingType: echoedEncoding,
  CommonPrefixes: list(100_000, commonPrefix, 'Keys grouped by the delimiter.')
    .element('CommonPrefixes')
    .optional(),
} as const;

/** The digest of the request document, for HTTP only. A NATS message arrives intact or not at all. */
export const digestOfDocument = {
  ContentMD5: text(64, 'Accepted and ignored, as ChecksumAlgorithm.').optional(),
  ChecksumAlgorithm: oneOf(
    CHECKSUM_ALGORITHMS,
    'Accepted and ignored: a NATS message arrives whole or not at all.',
  ).optional(),
} as const;
