// Declares the long poll of the change feed.

import { operation } from '../declaration.ts';
import { listedKeys, namedKeys, ofBucket, requestCharged } from '../members.ts';
import { flag, integer, list, object, oneOf, text } from '../shape.ts';
import {
  BUCKET_ERRORS,
  listedChecksums,
  position,
  quotedEtag,
  timestamp,
  WATCH_CHANGES_MAX,
  WATCH_WAIT_MAX_MS,
} from './shared.ts';

const change = object({
  Type: oneOf(
    ['put', 'delete', 'delete-marker'],
    'A put adds or replaces the entry of a listing, and a delete removes it. Delete markers are reported ' +
      'as such only with IncludeVersions.',
  ),
  Key: text([1, 16_384], 'Key of the object.'),
  VersionId: text([1, 1024], 'With IncludeVersions: the version that was added or deleted.').optional(),
  IsLatest: flag('With IncludeVersions: the added version is now the latest of its key.').optional(),
  LatestVersionId: text(
    [1, 1024],
    'With IncludeVersions: the version that is now the latest, because the latest one was deleted.',
  ).optional(),
  LastModified: timestamp.optional(),
  ETag: quotedEtag.optional(),
  Size: integer(Number.MAX_SAFE_INTEGER, 'Bytes.').optional(),
  StorageClass: text(64, 'Storage class.').optional(),
  ...listedChecksums,
  Position: position('Watching from here continues after this change.'),
});

export const watch = operation('Watch', {
  kind: 'watch',
  direct: true,
  about: 'Returns the changes of a bucket after a position, in order, and waits if there are none.',
  http: 'GET bucket?watch',
  action: 's3:ListBucket',
  errors: [...BUCKET_ERRORS, 'InvalidArgument', 'PositionExpired', 'ServiceUnavailable'],
  request: {
    ...ofBucket,
    Prefix: text(1024, 'Only keys that start with this.').query('prefix').optional(),
    Since: position('From a listing or an earlier poll. Default: now.').query('since').optional(),
    WaitMs: integer(WATCH_WAIT_MAX_MS, 'The longest wait for a change. Default: 0.')
      .query('wait-ms')
      .optional(),
    MaxChanges: integer(
      [1, WATCH_CHANGES_MAX],
      'The most changes in the reply; both changes of a rename even if it is 1. Default: 1000.',
    )
      .query('max-changes')
      .optional(),
    IncludeVersions: flag('Reports what ListObjectVersions shows. Needs s3:ListBucketVersions.')
      .query('include-versions')
      .optional(),
    EncodingType: namedKeys.EncodingType,
    RequestPayer: namedKeys.RequestPayer,
  },
  replyDocument: 'WatchResult',
  reply: {
    RequestCharged: requestCharged,
    EncodingType: listedKeys.EncodingType,
    Position: position('Since of the next poll. It advances even if there are no changes.'),
    IsTruncated: flag('The node has more messages, so the next poll may return changes at once.'),
    Changes: list(WATCH_CHANGES_MAX, change, 'In the order in which they were committed.').element('Change'),
  },
});
