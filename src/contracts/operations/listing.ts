// Declares the operations that list the objects and versions of a bucket.

import { operation } from '../declaration.ts';
import { identity, isTruncated, listedKeys, namedKeys, ofBucket, requestCharged } from '../members.ts';
import { text, integer, flag, list, dictionary, object, INT32_MAX } from '../shape.ts';
import {
  BUCKET_ERRORS,
  timestamp,
  quotedEtag,
  continuationToken,
  listedChecksums,
  position,
  POSITION_HEADER,
} from './shared.ts';

const owner = identity('Owner of what is listed.');

const listingPosition = position('Watch from the position of the first page to get every later change.')
  .header(POSITION_HEADER)
  .optional();

const includeMetadata = flag(
  'Adds `UserMetadata` and `UserTags` to each object, as in MinIO. Pages may then be shorter.',
)
  .query('metadata')
  .optional();

const listedDetails = {
  UserMetadata: dictionary(1100, text(16_384), {
    about:
      'With `IncludeMetadata`: content headers and `X-Amz-Meta-` headers, if the caller may read the object without an SSE-C key.',
  }).optional(),
  UserTags: text(
    65_536,
    'With `IncludeMetadata`: the tags as a URL query, if there are any and the caller may read them.',
  ).optional(),
} as const;

const listedObject = object({
  Key: text([1, 16_384], 'Key of the object.'),
  LastModified: timestamp,
  ETag: quotedEtag,
  Size: integer(Number.MAX_SAFE_INTEGER, 'Bytes.'),
  StorageClass: text(64, 'Storage class.'),
  Owner: owner.optional(),
  ...listedChecksums,
  ...listedDetails,
});

const maxKeys = integer(
  [-INT32_MAX - 1, INT32_MAX],
  'Objects and common prefixes in a page; above 1000 counts as 1000, below 0 is InvalidArgument.',
)
  .query('max-keys')
  .optional();

const objectPage = {
  Position: listingPosition,
  RequestCharged: requestCharged,
  Name: text([1, 255], 'Bucket.'),
  ...listedKeys,
  MaxKeys: integer(100_000, 'The page size that was used.'),
  IsTruncated: isTruncated,
  Contents: list(100_000, listedObject, 'Objects in UTF-8 byte order of their keys.')
    .element('Contents')
    .optional(),
} as const;

export const listObjectsV2 = operation('ListObjectsV2', {
  kind: 'list-objects',
  namesRegion: true,
  ignoresUnknown: true,
  direct: true,
  about: 'Lists the objects of a bucket, page by page.',
  http: 'GET bucket?list-type',
  action: 's3:ListBucket',
  errors: [...BUCKET_ERRORS, 'InvalidArgument', 'ServiceUnavailable'],
  request: {
    ...ofBucket,
    ...namedKeys,
    StartAfter: text(16_384, 'Only keys after this one; ignored with a token.')
      .query('start-after')
      .optional(),
    ContinuationToken: continuationToken.query('continuation-token').optional(),
    MaxKeys: maxKeys,
    FetchOwner: flag('Adds the owner to each object.').query('fetch-owner').optional(),
    IncludeMetadata: includeMetadata,
  },
  replyDocument: 'ListBucketResult',
  reply: {
    ...objectPage,
    KeyCount: integer(100_000, 'Objects and common prefixes of this page.'),
    StartAfter: text(16_384, 'The `StartAfter` of the request.').optional(),
    ContinuationToken: continuationToken.optional(),
    NextContinuationToken: continuationToken.optional(),
  },
});

export const listObjects = operation('ListObjects', {
  kind: 'list-objects',
  namesRegion: true,
  direct: true,
  about: 'Lists the objects of a bucket, version 1 of the API.',
  http: 'GET bucket',
  action: 's3:ListBucket',
  errors: [...BUCKET_ERRORS, 'InvalidArgument', 'ServiceUnavailable'],
  request: {
    ...ofBucket,
    ...namedKeys,
    Marker: text(16_384, 'Only keys after this one.').query('marker').optional(),
    MaxKeys: maxKeys,
  },
  replyDocument: 'ListBucketResult',
  reply: {
    ...objectPage,
    Marker: text(16_384, 'The `Marker` of the request.'),
    NextMarker: text(16_384, 'Marker of the next page; set on every truncated page.').optional(),
  },
});

const listedVersion = {
  Key: text([1, 16_384], 'Key.'),
  VersionId: text([1, 1024], 'Its id, or `null`.'),
  IsLatest: flag('It is the current version of its key.'),
  LastModified: timestamp,
} as const;

export const listObjectVersions = operation('ListObjectVersions', {
  kind: 'list-objects',
  ignoresUnknown: true,
  direct: true,
  about: 'Lists the versions of all objects: by key, newest first.',
  http: 'GET bucket?versions',
  action: 's3:ListBucketVersions',
  errors: [...BUCKET_ERRORS, 'InvalidArgument', 'ServiceUnavailable'],
  request: {
    ...ofBucket,
    ...namedKeys,
    KeyMarker: text(
      16_384,
      'Only versions after this key; with VersionIdMarker also older versions of this very key.',
    )
      .query('key-marker')
      .optional(),
    VersionIdMarker: text(1024, 'Only versions of KeyMarker that are older than this one.')
      .query('version-id-marker')
      .optional(),
    MaxKeys: maxKeys,
    IncludeMetadata: includeMetadata,
  },
  replyDocument: 'ListVersionsResult',
  reply: {
    Position: listingPosition,
    RequestCharged: requestCharged,
    Name: text([1, 255], 'Bucket.'),
    ...listedKeys,
    KeyMarker: text(16_384, 'The `KeyMarker` of the request.'),
    VersionIdMarker: text(1024, 'The `VersionIdMarker` of the request.'),
    NextKeyMarker: text([1, 16_384], 'KeyMarker of the next page.').optional(),
    NextVersionIdMarker: text(
      [1, 1024],
      'VersionIdMarker of the next page; absent after a common prefix.',
    ).optional(),
    MaxKeys: integer(100_000, 'The page size that was used.'),
    IsTruncated: isTruncated,
    Versions: list(
      100_000,
      object({
        ...listedVersion,
        ETag: quotedEtag,
        Size: integer(Number.MAX_SAFE_INTEGER, 'Bytes.'),
        StorageClass: text(64, 'Storage class.'),
        ...listedChecksums,
        Owner: owner.optional(),
        ...listedDetails,
      }),
      'Objects, by key, newest first.',
    )
      .element('Version')
      .optional(),
    DeleteMarkers: list(
      100_000,
      object({ ...listedVersion, Owner: owner.optional() }),
      'Delete markers, by key, newest first.',
    )
      .element('DeleteMarker')
      .optional(),
  },
});
