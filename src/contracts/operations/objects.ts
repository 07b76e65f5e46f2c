// Declares the operations that write, copy, delete and restore objects.

import { OBJECT_SIZE_HEADER } from '../access-log.ts';
import { operation } from '../declaration.ts';
import {
  replica,
  replicaWithBody,
  usedContext,
  bypassGovernance,
  CHECKSUM_ALGORITHMS,
  checksumElements,
  copySource,
  etag,
  expiration,
  ifMatch,
  ifNoneMatch,
  chosenVersion,
  newObject,
  ofBucket,
  ofObject,
  requestCharged,
  requestPayer,
  sentBody,
  storedChecksums,
  storedVersion,
  usedKey,
} from '../members.ts';
import { text, oneOf, integer, flag, list, object, INT32_MAX } from '../shape.ts';
import {
  BUCKET_ERRORS,
  OBJECT_ERRORS,
  VERSION_READ_ERRORS,
  NEW_OBJECT_ERRORS,
  BODY_ERRORS,
  timestamp,
  quotedEtag,
  checksumType,
  copySourceVersion,
} from './shared.ts';

const copyObjectResult = object(
  {
    ETag: quotedEtag,
    LastModified: timestamp,
    ...checksumElements('Of the object: %, base64.'),
    ChecksumType: checksumType.optional(),
  },
  'The new object.',
);

export const putObject = operation('PutObject', {
  kind: 'upload',
  direct: true,
  about: 'Stores an object under a key, replacing the current one.',
  support: { remark: 'can also [append](#append)' },
  http: 'PUT object',
  action: 's3:PutObject',
  takesBody: true,
  replyHeaders: ['X-Spx-Degraded-Write', 'X-Predastore-Pool-Pressure', 'X-Predastore-Overflow'],
  errors: [
    ...NEW_OBJECT_ERRORS,
    ...BODY_ERRORS,
    'ConditionalRequestConflict',
    'EncryptionTypeMismatch',
    'InvalidWriteOffset',
    'WriteCancelled',
    'NoSuchKey',
    'PreconditionFailed',
    'TooManyParts',
  ],
  request: {
    ...ofObject,
    ...sentBody,
    ...newObject,
    IfMatch: ifMatch,
    IfNoneMatch: ifNoneMatch,
    SkipMD5: flag(
      'With a CRC64NVME checksum and no ContentMD5, allows an ETag of that checksum and the length, 16 hex digits each. GetObject then sets ContentRange for the whole object too.',
    ).optional(),
    WriteOffsetBytes: integer(
      [0, Number.MAX_SAFE_INTEGER],
      'Appends the body to the object, which must have this size. 0 also creates an absent object.',
    )
      .header('x-amz-write-offset-bytes')
      .optional(),
    ...replicaWithBody,
  },
  reply: {
    Size: integer([0, Number.MAX_SAFE_INTEGER], 'After an append: the size of the object in bytes.')
      .header(OBJECT_SIZE_HEADER)
      .optional(),
    RequestCharged: requestCharged,
    ETag: etag,
    ...storedChecksums,
    ChecksumType: oneOf(['FULL_OBJECT'], 'How the checksum was made.')
      .header('x-amz-checksum-type')
      .optional(),
    VersionId: storedVersion,
    Expiration: expiration,
    ...usedKey,
    ...usedContext,
  },
});

export const copyObject = operation('CopyObject', {
  kind: 'create',
  needsAccount: 'Anonymous users cannot copy objects. Please authenticate.',
  about: 'Creates a copy of an object.',
  support: { partly: 'keeps ETag and parts; writes no data within a storage class' },
  http: 'PUT+copy object',
  action: 's3:PutObject',
  replyHeaders: ['X-Spx-Degraded-Write', OBJECT_SIZE_HEADER],
  errors: [
    ...NEW_OBJECT_ERRORS,
    'ConditionalRequestConflict',
    'NoSuchKey',
    'NoSuchVersion',
    'PreconditionFailed',
  ],
  request: {
    ...ofObject,
    ...copySource,
    MetadataDirective: oneOf(
      ['COPY', 'REPLACE'],
      'COPY (the default) takes content headers and metadata of the source, REPLACE those of this request.',
    )
      .header('x-amz-metadata-directive')
      .optional(),
    ...newObject,
    ChecksumAlgorithm: oneOf(
      CHECKSUM_ALGORITHMS,
      'Checksum algorithm of the copy; computed if the source uses another.',
    )
      .header('x-amz-checksum-algorithm')
      .optional(),
    IfMatch: ifMatch,
    IfNoneMatch: ifNoneMatch,
    TaggingDirective: oneOf(
      ['COPY', 'REPLACE'],
      'COPY (default) takes the tags of the source, REPLACE those of Tagging.',
    )
      .header('x-amz-tagging-directive')
      .optional(),
  },
  reply: {
    RequestCharged: requestCharged,
    CopyObjectResult: copyObjectResult.document('CopyObjectResult'),
    VersionId: storedVersion,
    CopySourceVersionId: copySourceVersion,
    Expiration: expiration,
    ...usedKey,
    ...usedContext,
  },
});

export const deleteObject = operation('DeleteObject', {
  kind: 'change',
  direct: true,
  about: 'Deletes an object; succeeds if there is none.',
  support: { remark: 'no MFA' },
  http: 'DELETE object',
  action: 's3:DeleteObject',
  errors: [
    ...OBJECT_ERRORS,
    'ConditionalRequestConflict',
    'InsufficientStorage',
    'InvalidRequest',
    'NoSuchKey',
    'NotImplemented',
    'PreconditionFailed',
    'QuotaExceeded',
  ],
  request: {
    ...ofObject,
    ...replica,
    IfMatch: ifMatch,
    VersionId: text(
      [1, 1024],
      'The version to delete permanently. Absent: the current one; a versioned bucket adds a delete marker.',
    )
      .query('versionId')
      .optional(),
    IfMatchLastModifiedTime: text(
      [1, 64],
      'Delete only if last modified at this time: RFC 3339 or RFC 9110, compared to the second.',
    )
      .header('x-amz-if-match-last-modified-time')
      .optional(),
    IfMatchSize: integer(Number.MAX_SAFE_INTEGER, 'Delete only if the size matches.')
      .header('x-amz-if-match-size')
      .optional(),
    BypassGovernanceRetention: bypassGovernance,
  },
  reply: {
    RequestCharged: requestCharged,
    DeleteMarker: flag('A delete marker was made, or the deleted version was one.')
      .header('x-amz-delete-marker')
      .optional(),
    VersionId: text(
      [1, 1024],
      'The version that was deleted, or that of the marker; absent in a bucket that was never versioned.',
    )
      .header('x-amz-version-id')
      .optional(),
  },
});

export const deleteObjects = operation('DeleteObjects', {
  kind: 'change',
  about: 'Deletes up to 1000 objects, each with its own outcome.',
  http: 'POST bucket?delete',
  action: 's3:DeleteObject',
  errors: BUCKET_ERRORS,
  replyDocument: 'DeleteResult',
  request: {
    ...ofBucket,
    Delete: object(
      {
        Objects: list(
          [1, 1000],
          object({
            Key: text(
              [1, 16_384],
              'Object key; at most 1024 bytes of UTF-8, else KeyTooLongError.',
            ).emptyIsNone(),
            ETag: text([1, 8192], 'Deletes only this one; as IfMatch of DeleteObject.').optional(),
            VersionId: text([1, 1024], 'Version to delete permanently.').optional(),
            LastModifiedTime: text([1, 64], 'Delete only if last modified at this time.').optional(),
            Size: integer(Number.MAX_SAFE_INTEGER, 'Delete only if the size matches.').optional(),
          }),
          'What to delete.',
        ).element('Object'),
        Quiet: flag('Report failures only.').optional(),
      },
      'The document of the HTTP request.',
    ).document('Delete'),
    BypassGovernanceRetention: bypassGovernance,
    RequestPayer: requestPayer,
  },
  reply: {
    RequestCharged: requestCharged,
    Deleted: list(
      1000,
      object({
        Key: text([1, 16_384], 'Key.'),
        VersionId: text([1, 1024], 'The version that was asked for.').optional(),
        DeleteMarker: flag('A delete marker was made, or the deleted version was one.').optional(),
        DeleteMarkerVersionId: text([1, 1024], 'The version of that marker.').optional(),
      }),
      'Deleted objects; absent when Quiet.',
    )
      .element('Deleted')
      .optional(),
    Errors: list(
      1000,
      object({
        Key: text([1, 16_384], 'Key.'),
        Code: text([1, 64], 'S3 error code.'),
        Message: text([1, 1024], 'Error message.'),
        VersionId: text([1, 1024], 'The version that was asked for.').optional(),
      }),
      'Failures.',
    )
      .element('Error')
      .optional(),
  },
});

export const restoreObject = operation('RestoreObject', {
  kind: 'read',
  about: 'Restores an archived object. Always fails, because no object is archived.',
  support: { partly: 'always 403: archive classes are refused when written' },
  http: 'POST object?restore',
  status: 202,
  action: 's3:RestoreObject',
  errors: [...VERSION_READ_ERRORS, 'InvalidObjectState'],
  request: {
    ...ofObject,
    VersionId: chosenVersion,
    RestoreRequest: object(
      {
        Days: integer([1, INT32_MAX], 'Days for which the restored copy is wanted.').optional(),
        GlacierJobParameters: object(
          { Tier: oneOf(['Standard', 'Bulk', 'Expedited'], 'How fast.') },
          'How it is to be restored.',
        ).optional(),
        Tier: oneOf(['Standard', 'Bulk', 'Expedited'], 'How fast.').optional(),
        Description: text(1024, 'What it is for.').optional(),
      },
      'Restore duration and tier. Validated but unused, because no object is archived.',
    )
      .lacking('Type', 'SelectParameters', 'OutputLocation')
      .document('RestoreRequest', { whenMissing: 'MalformedXML' })
      .optional(),
  },
  reply: { RequestCharged: requestCharged },
});
