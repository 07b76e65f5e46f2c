// Declares the operations that report usage and set quotas.

import { operation } from '../declaration.ts';
import { flag, integer, list, object, text } from '../shape.ts';
import { USAGE_PER_PAGE_MAX } from '../../base/core/limits.ts';
import { continuationToken } from './shared.ts';

const COUNT = Number.MAX_SAFE_INTEGER;
const bucketName = text(255, 'The bucket.');
const accountId = text(64, 'The account.');

const SNAPSHOT_OBJECTS = 'Overwritten and deleted objects that snapshots retain; absent: none.';
const SNAPSHOT_BYTES =
  'Bytes of the objects that snapshots retain, which count towards quotas; absent: none.';
const DELETED =
  'Set for a deleted bucket that still has snapshots: the name it had. The entry is named after its newest snapshot.';

const quota = {
  quota_bytes: integer(COUNT, 'Maximum bytes; absent: unlimited.').optional(),
  quota_objects: integer(COUNT, 'Maximum objects and versions; absent: unlimited.').optional(),
};

const position = {
  key: text(1024, 'The key that was counted last.').optional(),
  version: text(1024, 'Its version.').optional(),
};

export const adminUsage = operation('AdminUsage', {
  kind: 'read',
  about:
    'Reports bucket usage and quotas. It includes every acknowledged write, unless the metadata is unavailable: the node then answers from its local view.',
  subject: 's3.admin.usage',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {
    bucket: bucketName.optional(),
    account: accountId.optional(),
    after: text(255, 'Only buckets after this one, by name: `next` of the page before.').optional(),
    count_classes: object(
      position,
      'With `bucket`: counts its next 1,000 versions by storage class. Empty at first, then `counted_classes.next`.',
    ).optional(),
  },
  reply: {
    buckets: list(
      USAGE_PER_PAGE_MAX,
      object({
        bucket: bucketName,
        account: accountId,
        created: text(64, 'When the bucket was created, ISO 8601. ').optional(),
        objects: integer(COUNT, 'Current objects.'),
        bytes: integer(COUNT, 'Current object bytes.'),
        versions: integer(COUNT, 'Noncurrent versions.'),
        version_bytes: integer(COUNT, 'Noncurrent bytes.'),
        uploads: integer(COUNT, 'Open uploads.'),
        part_bytes: integer(COUNT, 'Open upload bytes.'),
        snapshot_objects: integer(COUNT, SNAPSHOT_OBJECTS).optional(),
        snapshot_bytes: integer(COUNT, SNAPSHOT_BYTES).optional(),
        deleted_bucket: text(255, DELETED).optional(),
        ...quota,
      }),
      'By name.',
    ),
    accounts: list(COUNT, object({ account: accountId, ...quota }), 'Accounts that have a quota.'),
    next: text(255, 'Cursor of the next page; empty on the last page.'),
    has_storage_classes: flag('The cluster defines storage classes; absent if it does not.').optional(),
    counted_classes: object(
      {
        classes: list(
          COUNT,
          object({
            name: text(64, 'The storage class that the objects report.'),
            objects: integer(COUNT, 'Current objects and noncurrent versions.'),
            bytes: integer(COUNT, 'Bytes of the current objects and noncurrent versions.'),
          }),
          'The totals of this page.',
        ),
        next: object(position, 'Where the count continues; absent on the last page.').optional(),
      },
      'Only with `count_classes`.',
    ).optional(),
  },
});

export const adminSetQuota = operation('AdminSetQuota', {
  kind: 'change',
  about: 'Replaces the quota of a bucket or an account. A request without numbers removes it.',
  subject: 's3.admin.setquota',
  errors: ['InsufficientStorage', 'InvalidRequest', 'NoSuchBucket', 'ServiceUnavailable'],
  request: { bucket: bucketName.optional(), account: accountId.optional(), ...quota },
  reply: {},
});

export const listBucketUsage = operation('ListBucketUsage', {
  kind: 'read',
  about:
    'Reports the usage of those buckets of the calling account that the caller may list. It includes every acknowledged write.',
  support: { remark: 'an extension: `GET /?usage`' },
  http: 'GET service?usage',
  action: 's3:ListBucket',
  errors: ['AccessDenied', 'InvalidArgument'],
  replyDocument: 'ListBucketUsageResult',
  request: {
    BucketName: text(255, 'Only this one.').query('bucket').optional(),
    ContinuationToken: continuationToken.query('continuation-token').optional(),
  },
  reply: {
    Buckets: list(
      USAGE_PER_PAGE_MAX,
      object({
        Name: text([1, 255], 'Name.'),
        Objects: integer(COUNT, 'Current objects.'),
        Bytes: integer(COUNT, 'Current object bytes.'),
        Versions: integer(COUNT, 'Noncurrent versions.'),
        VersionBytes: integer(COUNT, 'Noncurrent bytes.'),
        Uploads: integer(COUNT, 'Open uploads.'),
        PartBytes: integer(COUNT, 'Open upload bytes.'),
        SnapshotObjects: integer(COUNT, SNAPSHOT_OBJECTS).optional(),
        SnapshotBytes: integer(COUNT, SNAPSHOT_BYTES).optional(),
        DeletedBucket: text(255, DELETED).optional(),
        QuotaBytes: integer(COUNT, 'Maximum bytes; absent: unlimited.').optional(),
        QuotaObjects: integer(COUNT, 'Maximum objects and versions; absent: unlimited.').optional(),
      }),
      'In name order.',
    ).wrapping('Bucket'),
    ContinuationToken: text(32_768, 'Cursor of the next page; absent on the last page.').optional(),
  },
});
