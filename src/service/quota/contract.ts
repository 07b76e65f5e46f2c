// How much buckets and accounts have, and may have: what operators say and hear, and what everybody hears of their own.

import { operation } from '../../contracts/declaration.ts';
import { integer, list, object, text } from '../../contracts/shape.ts';
import { USAGE_PER_PAGE_MAX } from '../../core/limits.ts';

const COUNT = Number.MAX_SAFE_INTEGER;
const bucketName = text(255, 'The bucket.');
const accountId = text(64, 'The account.');

const quota = {
  quota_bytes: integer(COUNT, 'Bytes that it may have; absent: any number.').optional(),
  quota_objects: integer(COUNT, 'Objects and versions that it may have; absent: any number.').optional(),
};

export const adminUsage = operation('AdminUsage', {
  about:
    'Says how much is in each bucket, and which quotas there are. It includes every acknowledged write, unless the metadata is unavailable: the node then answers from what it has.',
  subject: 's3.admin.usage',
  readOnly: true,
  errors: ['ServiceUnavailable'],
  request: {
    bucket: bucketName.optional(),
    account: accountId.optional(),
    after: text(255, 'Only buckets after this one, by name: `next` of the page before.').optional(),
  },
  reply: {
    buckets: list(
      USAGE_PER_PAGE_MAX,
      object({
        bucket: bucketName,
        account: accountId,
        objects: integer(COUNT, 'Current objects.'),
        bytes: integer(COUNT, 'Bytes of them.'),
        versions: integer(COUNT, 'Older versions.'),
        version_bytes: integer(COUNT, 'Bytes of them.'),
        uploads: integer(COUNT, 'Open uploads.'),
        part_bytes: integer(COUNT, 'Bytes of their parts.'),
        ...quota,
      }),
      'By name.',
    ),
    accounts: list(COUNT, object({ account: accountId, ...quota }), 'Accounts that have a quota.'),
    next: text(255, 'Where the next page begins; empty: this was the last one.'),
  },
});

export const adminSetQuota = operation('AdminSetQuota', {
  about:
    'Limits what a bucket or an account may have, in the place of the limits it had. A request without numbers lifts them.',
  subject: 's3.admin.setquota',
  errors: ['InvalidRequest', 'NoSuchBucket', 'ServiceUnavailable'],
  request: { bucket: bucketName.optional(), account: accountId.optional(), ...quota },
  reply: {},
});

export const listBucketUsage = operation('ListBucketUsage', {
  about:
    'Says how much is in the buckets of the calling account, as far as the caller may list them. It includes every acknowledged write.',
  support: { remark: "this store's own: `GET /?usage`" },
  http: 'GET service?usage',
  action: 's3:ListBucket',
  readOnly: true,
  errors: ['AccessDenied', 'InvalidArgument'],
  replyDocument: 'ListBucketUsageResult',
  request: {
    BucketName: text(255, 'Only this one.').query('bucket').optional(),
    ContinuationToken: text(32_768, 'Opaque; from the reply before.').query('continuation-token').optional(),
  },
  reply: {
    Buckets: list(
      USAGE_PER_PAGE_MAX,
      object({
        Name: text([1, 255], 'Name.'),
        Objects: integer(COUNT, 'Current objects.'),
        Bytes: integer(COUNT, 'Bytes of them.'),
        Versions: integer(COUNT, 'Older versions.'),
        VersionBytes: integer(COUNT, 'Bytes of them.'),
        Uploads: integer(COUNT, 'Open uploads.'),
        PartBytes: integer(COUNT, 'Bytes of their parts.'),
        QuotaBytes: integer(COUNT, 'Bytes that it may have; absent: any number.').optional(),
        QuotaObjects: integer(COUNT, 'Objects and versions that it may have; absent: any number.').optional(),
      }),
      'In name order.',
    ).wrapping('Bucket'),
    ContinuationToken: text(32_768, 'Where the next page begins; absent: this was the last.').optional(),
  },
});
