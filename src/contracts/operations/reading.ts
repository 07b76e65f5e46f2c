// Declares GetObject, HeadObject and GetObjectAttributes.

import { DEGRADED_READ_HEADER } from '../degraded-read.ts';
import { operation } from '../declaration.ts';
import {
  KMS_ERRORS,
  bodyInMessage,
  checksumElements,
  checksums,
  contentHeaders,
  customerKey,
  etag,
  expiration,
  ifMatch,
  ifNoneMatch,
  ofObject,
  requestCharged,
  storedVersion,
  usedKey,
} from '../members.ts';
import { text, oneOf, integer, flag, list, dictionary, object, INT32_MAX, HEADER_TEXT } from '../shape.ts';
import { VERSION_READ_ERRORS, timestamp, checksumType } from './shared.ts';

const getObjectAttributesParts = object(
  {
    TotalPartsCount: integer(10_000, 'Parts of the object (`PartsCount` in XML).').element('PartsCount'),
    PartNumberMarker: text(32, 'The `PartNumberMarker` of the request, or `0`.'),
    NextPartNumberMarker: text(32, 'Marker of the next page: the last part of this one.').optional(),
    MaxParts: integer(10_000, 'The page size that was used.'),
    IsTruncated: flag('More pages follow.'),
    Parts: list(
      10_000,
      object({
        PartNumber: integer([1, 10_000], 'Number of the part.'),
        Size: integer(Number.MAX_SAFE_INTEGER, 'Bytes.'),
        ...checksumElements('Of the part: %, base64.'),
      }),
      'In the order of their numbers.',
    )
      .element('Part')
      .optional(),
  },
  'Parts of an object that was uploaded in parts; absent for any other.',
);

/** The reply members that describe an object. */
const objectHead = {
  AcceptRanges: oneOf(['bytes']).header('accept-ranges'),
  ContentLength: integer(Number.MAX_SAFE_INTEGER, 'Bytes of the body, or of the range.').header(
    'content-length',
  ),
  ContentRange: text(128, 'Set when a range was served: `bytes 0-99/1234`, HTTP status 206.')
    .header('content-range')
    .optional(),
  ETag: etag,
  LastModified: timestamp.header('last-modified'),
  ContentType: text(8192, 'Media type.', HEADER_TEXT).header('content-type'),
  ...contentHeaders,
  Metadata: dictionary(1024, text(16_384, undefined, HEADER_TEXT), {
    names: text([1, 2048], undefined, "^[!#$%&'*+.^_`|~0-9A-Za-z-]+$"),
    about: 'User metadata, lower-case names without `x-amz-meta-`.',
  }).headers('x-amz-meta-'),
  ...checksums('Of the whole object: %, base64.'),
  ChecksumType: checksumType.header('x-amz-checksum-type').optional(),
  PartsCount: integer(
    10_000,
    'Parts of the object; set when PartNumber was asked for and the object was uploaded in parts.',
  )
    .header('x-amz-mp-parts-count')
    .optional(),
  VersionId: storedVersion,
  Expiration: expiration,
  TagCount: integer([1, 10], 'How many tags the object has; absent when none.')
    .header('x-amz-tagging-count')
    .optional(),
  StorageClass: text(64, 'Storage class; absent for STANDARD.').header('x-amz-storage-class').optional(),
  WebsiteRedirectLocation: text(2048, 'Website redirect target of the object.')
    .header('x-amz-website-redirect-location')
    .optional(),
  ObjectLockMode: oneOf(
    ['GOVERNANCE', 'COMPLIANCE'],
    'Mode of the retention; absent: none, or the caller lacks s3:GetObjectRetention.',
  )
    .header('x-amz-object-lock-mode')
    .optional(),
  ObjectLockRetainUntilDate: text([1, 64], 'End of the retention period: ISO 8601 with milliseconds.')
    .header('x-amz-object-lock-retain-until-date')
    .optional(),
  ObjectLockLegalHoldStatus: oneOf(
    ['ON', 'OFF'],
    'Absent: there never was a legal hold, or the caller lacks s3:GetObjectLegalHold.',
  )
    .header('x-amz-object-lock-legal-hold')
    .optional(),
  ...usedKey,
  ReplicationStatus: oneOf(
    ['PENDING', 'COMPLETED', 'FAILED', 'REPLICA'],
    'Replication state of the version; `REPLICA`: it came from another site.',
  )
    .header('x-amz-replication-status')
    .optional(),
  RequestCharged: requestCharged,
} as const;

const readVersion = text(
  [1, 1024],
  'The version to read, `null` for the one without an id; absent: the current one.',
)
  .query('versionId')
  .optional();

/** The request members that select a version and a range, and the preconditions. */
const read = {
  ...ofObject,
  Range: text(
    1024,
    'The bytes to read, in the form of the HTTP header: `bytes=0-99`. Several or malformed ranges are ignored.',
  )
    .header('range')
    .optional(),
  IfMatch: ifMatch,
  IfNoneMatch: ifNoneMatch,
  IfModifiedSince: text([1, 64], 'HTTP date or ISO 8601.').header('if-modified-since').optional(),
  IfUnmodifiedSince: text([1, 64], 'HTTP date or ISO 8601.').header('if-unmodified-since').optional(),
  ChecksumMode: oneOf(['ENABLED'], 'Asks for the stored checksums of the object.')
    .header('x-amz-checksum-mode')
    .optional(),
  PartNumber: integer(
    [-INT32_MAX - 1, INT32_MAX],
    'Reads one part of an object that was uploaded in parts; 1 is all of any other. Not together with Range.',
  )
    .query('partNumber')
    .optional(),
  VersionId: readVersion,
  ...customerKey,
} as const;

const READ_ERRORS = [
  'InvalidEncryptionAlgorithmError',
  'InvalidPartNumber',
  'InvalidRange',
  'InvalidRequest',
  'NotModified',
  'PreconditionFailed',
] as const;

export const getObject = operation('GetObject', {
  kind: 'read-object',
  ignoresUnknown: true,
  direct: true,
  about: 'Reads an object or a range of it.',
  http: 'GET object',
  action: 's3:GetObject',
  returnsBody: true,
  replyHeaders: [DEGRADED_READ_HEADER],
  errors: [...VERSION_READ_ERRORS, ...KMS_ERRORS, ...READ_ERRORS],
  request: read,
  reply: { ...objectHead, Body: bodyInMessage },
});

export const headObject = operation('HeadObject', {
  kind: 'read-object',
  ignoresUnknown: true,
  direct: true,
  about: 'Describes an object.',
  http: 'HEAD object',
  action: 's3:GetObject',
  errors: [...VERSION_READ_ERRORS, ...READ_ERRORS],
  request: read,
  reply: objectHead,
});

export const getObjectAttributes = operation('GetObjectAttributes', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns selected attributes of an object, such as parts.',
  http: 'GET object?attributes',
  action: 's3:GetObjectAttributes',
  errors: [...VERSION_READ_ERRORS, 'InvalidEncryptionAlgorithmError'],
  request: {
    ...ofObject,
    ObjectAttributes: list(
      16,
      oneOf(['ETag', 'Checksum', 'ObjectParts', 'StorageClass', 'ObjectSize']),
      'Attributes to return.',
    ).header('x-amz-object-attributes'),
    MaxParts: integer(
      [-INT32_MAX - 1, INT32_MAX],
      'Parts in a page; above 1000 counts as 1000, below 0 is InvalidArgument.',
    )
      .header('x-amz-max-parts')
      .optional(),
    PartNumberMarker: text(32, 'A number: only parts after it.')
      .header('x-amz-part-number-marker')
      .optional(),
    VersionId: readVersion,
    ...customerKey,
  },
  replyDocument: 'GetObjectAttributesResponse',
  reply: {
    RequestCharged: requestCharged,
    LastModified: timestamp.header('last-modified'),
    ETag: text([2, 128], 'Entity tag, without quotes, as on AWS.').optional(),
    Checksum: object(
      {
        ...checksumElements('Of the object: %, base64.'),
        ChecksumType: checksumType.optional(),
      },
      'Stored checksum of the object.',
    ).optional(),
    ObjectParts: getObjectAttributesParts.optional(),
    StorageClass: text(64, 'Storage class.').optional(),
    ObjectSize: integer(Number.MAX_SAFE_INTEGER, 'Bytes.').optional(),
    VersionId: storedVersion,
  },
});
