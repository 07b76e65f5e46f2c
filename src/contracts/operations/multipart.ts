// Declares the multipart upload operations.

import { OBJECT_SIZE_HEADER } from '../access-log.ts';
import { REPLAYED_HEADER } from '../messages.ts';
import { operation } from '../declaration.ts';
import {
  usedContext,
  bucket,
  CHECKSUM_ALGORITHMS,
  checksumElements,
  checksums,
  copySource,
  customerKey,
  echoedEncoding,
  encodingType,
  etag,
  expiration,
  identity,
  ifMatch,
  ifNoneMatch,
  isTruncated,
  key,
  listedKeys,
  namedKeys,
  newObject,
  ofBucket,
  ofObject,
  replicaInParts,
  replicatedChange,
  requestCharged,
  sentBody,
  storedChecksums,
  storedVersion,
  uploadId,
  usedKey,
} from '../members.ts';
import { flag, text, oneOf, integer, list, object, INT32_MAX } from '../shape.ts';
import {
  BUCKET_ERRORS,
  OBJECT_ERRORS,
  WRITE_ERRORS,
  NEW_OBJECT_ERRORS,
  BODY_ERRORS,
  timestamp,
  quotedEtag,
  checksumType,
  copySourceVersion,
} from './shared.ts';

const initiator = object(
  {
    ID: text(2048, 'Account, or the ARN of a user or session.'),
    DisplayName: text(2048, 'Its name.').optional(),
  },
  'Upload initiator.',
);

const owner = identity('Who will own the object.');

const part = object({
  PartNumber: integer([1, 10_000], 'Number of the part.'),
  LastModified: timestamp,
  ETag: quotedEtag,
  Size: integer(Number.MAX_SAFE_INTEGER, 'Bytes.'),
  ...checksumElements('Of the part: %, base64.'),
});

const completedMultipartUpload = object(
  {
    Parts: list(
      10_000,
      object({
        PartNumber: integer([-INT32_MAX - 1, INT32_MAX], '1 to 10000, else InvalidArgument.'),
        ETag: text([1, 256], 'Entity tag of the part, quoted or bare.'),
        ...checksumElements('Of the part: %, base64.'),
      }),
      'Parts of the object.',
    )
      .element('Part')
      .optional(),
  },
  'The parts in ascending order. Without any: all that were uploaded.',
);

const uploadChecksumType = oneOf(
  ['FULL_OBJECT', 'COMPOSITE'],
  'How the checksum of the object will be made.',
);

const abortRule = {
  AbortDate: text(64, 'When a lifecycle rule will abort the upload, if any. ISO 8601.')
    .header('x-amz-abort-date')
    .optional(),
  AbortRuleId: text(1024, 'Id of that rule.').header('x-amz-abort-rule-id').optional(),
} as const;

export const createMultipartUpload = operation('CreateMultipartUpload', {
  kind: 'create',
  needsAccount: 'Anonymous users cannot initiate multipart uploads. Please authenticate.',
  about: 'Starts a multipart upload.',
  aliases: ['s3.multipart.init'],
  http: 'POST object?uploads',
  action: 's3:PutObject',
  errors: NEW_OBJECT_ERRORS,
  request: {
    ...ofObject,
    ...newObject,
    ...replicatedChange,
    ChecksumAlgorithm: oneOf(
      CHECKSUM_ALGORITHMS,
      'The checksum of the parts and of the object. Without it the object has the one that its completion claims, if any.',
    )
      .header('x-amz-checksum-algorithm')
      .optional(),
    ChecksumType: oneOf(
      ['FULL_OBJECT', 'COMPOSITE'],
      'How the checksum of the object is made. CRC64NVME is always of the full object, SHA1 and SHA256 are always composite.',
    )
      .header('x-amz-checksum-type')
      .optional(),
  },
  replyDocument: 'InitiateMultipartUploadResult',
  reply: {
    RequestCharged: requestCharged,
    Bucket: bucket,
    Key: key,
    UploadId: text([1, 1024], 'Id of the upload, from CreateMultipartUpload.'),
    ChecksumAlgorithm: oneOf(CHECKSUM_ALGORITHMS, 'The `ChecksumAlgorithm` of the request.')
      .header('x-amz-checksum-algorithm')
      .optional(),
    ChecksumType: uploadChecksumType.header('x-amz-checksum-type').optional(),
    ...abortRule,
    ...usedKey,
    ...usedContext,
  },
});

export const uploadPart = operation('UploadPart', {
  kind: 'upload',
  direct: true,
  about: 'Stores one part of an upload, replacing any part with the same number.',
  aliases: ['s3.multipart.upload'],
  http: 'PUT object?uploadId',
  action: 's3:PutObject',
  takesBody: true,
  replyHeaders: ['X-Spx-Degraded-Write', 'X-Predastore-Pool-Pressure', 'X-Predastore-Overflow'],
  errors: [...WRITE_ERRORS, ...BODY_ERRORS, 'NoSuchUpload'],
  request: {
    ...ofObject,
    UploadId: uploadId,
    PartNumber: integer([-INT32_MAX - 1, INT32_MAX], '1 to 10000, else InvalidArgument.').query('partNumber'),
    ...sentBody,
    ...customerKey,
  },
  reply: { RequestCharged: requestCharged, ETag: etag, ...storedChecksums, ...usedKey },
});

export const uploadPartCopy = operation('UploadPartCopy', {
  kind: 'create',
  needsAccount: false,
  about: 'Stores a part of an upload from an object, or a range of one.',
  http: 'PUT+copy object?uploadId',
  action: 's3:PutObject',
  replyHeaders: [
    'X-Spx-Degraded-Write',
    'X-Predastore-Pool-Pressure',
    'X-Predastore-Overflow',
    OBJECT_SIZE_HEADER,
  ],
  errors: [
    ...WRITE_ERRORS,
    'EntityTooLarge',
    'InvalidRange',
    'NoSuchKey',
    'NoSuchUpload',
    'NoSuchVersion',
    'PreconditionFailed',
    'SlowDown',
  ],
  request: {
    ...ofObject,
    UploadId: uploadId,
    PartNumber: integer([-INT32_MAX - 1, INT32_MAX], '1 to 10000, else InvalidArgument.').query('partNumber'),
    ...copySource,
    CopySourceRange: text(1024, '`bytes=0-99`; both ends are needed and must be inside the object.')
      .header('x-amz-copy-source-range')
      .optional(),
    ...customerKey,
  },
  reply: {
    RequestCharged: requestCharged,
    CopyPartResult: object(
      {
        ETag: quotedEtag,
        LastModified: timestamp,
        ...checksumElements('Computed %, base64.'),
      },
      'The part.',
    ).document('CopyPartResult'),
    CopySourceVersionId: copySourceVersion,
    ...usedKey,
  },
});

export const completeMultipartUpload = operation('CompleteMultipartUpload', {
  kind: 'change',
  about: 'Assembles uploaded parts into an object.',
  support: { remark: 'repeatable; over NATS an empty list means all parts' },
  aliases: ['s3.multipart.complete'],
  http: 'POST object?uploadId',
  action: 's3:PutObject',
  replyHeaders: [OBJECT_SIZE_HEADER, REPLAYED_HEADER],
  errors: [
    ...WRITE_ERRORS,
    'BadDigest',
    'ConditionalRequestConflict',
    'EntityTooLarge',
    'EntityTooSmall',
    'InvalidPart',
    'InvalidPartOrder',
    'MalformedXML',
    'NoSuchKey',
    'NoSuchUpload',
    'PreconditionFailed',
  ],
  request: {
    ...ofObject,
    UploadId: uploadId,
    MultipartUpload: completedMultipartUpload.document('CompleteMultipartUpload').optional(),
    ...checksums('Expected of the object: %, base64.'),
    ChecksumType: oneOf(
      ['FULL_OBJECT', 'COMPOSITE'],
      'How the expected checksum was made; must be that of the upload.',
    )
      .header('x-amz-checksum-type')
      .optional(),
    MpuObjectSize: integer(Number.MAX_SAFE_INTEGER, 'Expected size of the object.')
      .header('x-amz-mp-object-size')
      .optional(),
    FullObjectMD5: flag(
      'The node reads all parts once, and the object gets their MD5 as its ETag and has no part numbers, as after PutObject. Ignored with SSE-C and SSE-KMS.',
    ).optional(),
    PutObjectParameters: text(
      [2, 262_144],
      'For an upload that replaces one PutObject: the parameters of that request, as JSON. The idempotency key then counts as its key. Needs PutObjectSHA256 and MpuObjectSize.',
    ).optional(),
    PutObjectSHA256: text(44, 'With PutObjectParameters: the SHA-256 of the whole body, base64.').optional(),
    IfMatch: ifMatch,
    IfNoneMatch: ifNoneMatch,
    ...customerKey,
    ...replicaInParts,
  },
  replyDocument: 'CompleteMultipartUploadResult',
  reply: {
    RequestCharged: requestCharged,
    Location: text(32_768, 'Path of the object, `/bucket/key`, percent-encoded.'),
    Bucket: bucket,
    Key: key,
    ETag: quotedEtag,
    ...checksumElements('Of the object: %, base64.'),
    ChecksumType: checksumType.optional(),
    VersionId: storedVersion,
    Expiration: expiration,
    ServerSideEncryption: usedKey.ServerSideEncryption,
    SSEKMSKeyId: usedKey.SSEKMSKeyId,
    BucketKeyEnabled: usedKey.BucketKeyEnabled,
    SSECustomerAlgorithm: usedKey.SSECustomerAlgorithm,
  },
});

export const abortMultipartUpload = operation('AbortMultipartUpload', {
  kind: 'change',
  about: 'Aborts an upload and deletes its parts.',
  aliases: ['s3.multipart.abort'],
  http: 'DELETE object?uploadId',
  action: 's3:AbortMultipartUpload',
  errors: [...OBJECT_ERRORS, 'InsufficientStorage', 'NoSuchUpload', 'PreconditionFailed'],
  request: {
    ...ofObject,
    UploadId: uploadId,
    IfMatchInitiatedTime: text(
      [1, 64],
      'Abort only if the upload began at this time: RFC 3339 or RFC 9110, compared to the second. A future time is ignored.',
    )
      .header('x-amz-if-match-initiated-time')
      .optional(),
  },
  reply: { RequestCharged: requestCharged },
});

export const listParts = operation('ListParts', {
  kind: 'read',
  about: 'Lists the parts of an upload.',
  http: 'GET object?uploadId',
  action: 's3:ListMultipartUploadParts',
  errors: [...OBJECT_ERRORS, 'NoSuchUpload'],
  request: {
    ...ofObject,
    UploadId: uploadId,
    MaxParts: integer(
      [-INT32_MAX - 1, INT32_MAX],
      'Parts in a page; above 1000 counts as 1000, below 0 is InvalidArgument.',
    )
      .query('max-parts')
      .optional(),
    PartNumberMarker: text(32, 'A number: only parts after it.').query('part-number-marker').optional(),
    EncodingType: encodingType,
  },
  replyDocument: 'ListPartsResult',
  reply: {
    RequestCharged: requestCharged,
    Bucket: bucket,
    Key: key,
    UploadId: text([1, 1024], 'Id of the upload, from CreateMultipartUpload.'),
    EncodingType: echoedEncoding,
    PartNumberMarker: text(32, 'The `PartNumberMarker` of the request, or `0`.'),
    NextPartNumberMarker: text(32, 'Marker of the next page: the last part of this one.').optional(),
    MaxParts: integer(10_000, 'The page size that was used.'),
    IsTruncated: isTruncated,
    Parts: list(10_000, part, 'In the order of their numbers.').element('Part').optional(),
    Initiator: initiator.optional(),
    Owner: owner.optional(),
    StorageClass: text(64, 'Storage class.'),
    ChecksumAlgorithm: oneOf(CHECKSUM_ALGORITHMS, 'Of the upload.').optional(),
    ChecksumType: uploadChecksumType.optional(),
    ...abortRule,
  },
});

export const listMultipartUploads = operation('ListMultipartUploads', {
  kind: 'list-objects',
  about: 'Lists the open multipart uploads of a bucket.',
  http: 'GET bucket?uploads',
  action: 's3:ListBucketMultipartUploads',
  errors: [...BUCKET_ERRORS, 'InvalidArgument', 'ServiceUnavailable'],
  request: {
    ...ofBucket,
    ...namedKeys,
    KeyMarker: text(16_384, 'Only uploads after this key.').query('key-marker').optional(),
    UploadIdMarker: text(1024, 'With KeyMarker: also the uploads of that key after this id. Ignored alone.')
      .query('upload-id-marker')
      .optional(),
    MaxUploads: integer(
      [-INT32_MAX - 1, INT32_MAX],
      'Uploads and common prefixes in a page; above 1000 counts as 1000, below 0 is InvalidArgument.',
    )
      .query('max-uploads')
      .optional(),
  },
  replyDocument: 'ListMultipartUploadsResult',
  reply: {
    RequestCharged: requestCharged,
    Bucket: text([1, 255], 'Bucket.'),
    ...listedKeys,
    KeyMarker: text(16_384, 'The `KeyMarker` of the request.'),
    UploadIdMarker: text(1024, 'The `UploadIdMarker` of the request.'),
    NextKeyMarker: text(16_384, 'With IsTruncated: the next marker.').optional(),
    NextUploadIdMarker: text(
      1024,
      'With IsTruncated: the next marker; empty after a common prefix.',
    ).optional(),
    MaxUploads: integer(100_000, 'The page size that was used.'),
    IsTruncated: isTruncated,
    Uploads: list(
      100_000,
      object({
        Key: text([1, 16_384], 'Object key; at most 1024 bytes of UTF-8, else KeyTooLongError.'),
        UploadId: text([1, 1024], 'Id of the upload, from CreateMultipartUpload.'),
        Initiated: text([20, 64], 'When the upload began: ISO 8601 with milliseconds.'),
        StorageClass: text(64, 'Storage class.'),
        Initiator: initiator.optional(),
        Owner: owner.optional(),
        ChecksumAlgorithm: oneOf(CHECKSUM_ALGORITHMS, 'Of the upload.').optional(),
        ChecksumType: uploadChecksumType.optional(),
      }),
      'By key in UTF-8 byte order, then by time.',
    )
      .element('Upload')
      .optional(),
  },
});
