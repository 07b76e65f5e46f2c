// Declares the operations that create, inspect, list and delete buckets.

import { operation } from '../declaration.ts';
import { bucket, grants, identity, ofBucket } from '../members.ts';
import { text, integer, flag, list, object } from '../shape.ts';
import {
  BUCKET_ERRORS,
  BUCKET_CHANGE_ERRORS,
  GRANT_ERRORS,
  timestamp,
  continuationToken,
  cannedBucketAcl,
  objectOwnership,
  NO_ANONYMOUS_USE,
} from './shared.ts';

const owner = identity('Owner of what is listed.');

const bucketArn = text(256, 'Amazon resource name of the bucket.');

export const listBuckets = operation('ListBuckets', {
  kind: 'read',
  about: 'Lists the buckets of the calling account.',
  support: { remark: 'at most 10,000 a page over HTTP, and 4,000 over NATS' },
  http: 'GET service',
  action: 's3:ListAllMyBuckets',
  errors: ['AccessDenied', 'InvalidArgument'],
  replyDocument: 'ListAllMyBucketsResult',
  request: {
    Prefix: text(255, 'Only names that start with this.').query('prefix').optional(),
    ContinuationToken: continuationToken.query('continuation-token').optional(),
    MaxBuckets: integer([1, 10_000], 'Page size; all buckets when absent.').query('max-buckets').optional(),
    BucketRegion: text(64, 'Only buckets of this region.').query('bucket-region').optional(),
    OwnerAccountId: text(
      12,
      'Account to list instead of the caller; needs `every_account` credentials.',
      '^[0-9]{12}$',
    ).optional(),
  },
  reply: {
    Buckets: list(
      10_000,
      object({
        Name: text([1, 255], 'Name.'),
        CreationDate: timestamp,
        BucketRegion: text(64, 'Region.'),
        BucketArn: bucketArn.optional(),
      }),
      'In name order.',
    ).wrapping('Bucket'),
    Owner: owner,
    Prefix: text(255, 'The `Prefix` of the request.').optional(),
    ContinuationToken: continuationToken.optional(),
  },
});

export const createBucket = operation('CreateBucket', {
  kind: 'create',
  needsAccount: NO_ANONYMOUS_USE,
  about: 'Creates a bucket for the calling account.',
  http: 'PUT bucket',
  action: 's3:CreateBucket',
  errors: [
    ...GRANT_ERRORS,
    'AccessDenied',
    'BadRequest',
    'BucketAlreadyExists',
    'BucketAlreadyOwnedByYou',
    'IllegalLocationConstraintException',
    'InsufficientStorage',
    'InvalidArgument',
    'InvalidBucketAclWithObjectOwnership',
    'InvalidBucketName',
    'InvalidLocationConstraint',
    'InvalidTag',
    'TooManyBuckets',
  ],
  request: {
    Bucket: bucket,
    CreateBucketConfiguration: object(
      {
        LocationConstraint: text(64, 'Region; must be the one of this store, unless `s3.any_region` is set.')
          .trimmed()
          .emptyIsNone()
          .optional(),
        Tags: list(
          1000,
          object({ Key: text(1024, 'Name of the tag.'), Value: text(1024, 'Value of the tag.') }),
          'Initial tags of the bucket, as for PutBucketTagging.',
        )
          .wrapping('Tag')
          .optional(),
      },
      'Where to create it.',
    )
      .lacking('Location', 'Bucket')
      .document('CreateBucketConfiguration')
      .optional(),
    ACL: cannedBucketAcl,
    ...grants,
    ObjectOwnership: objectOwnership.header('x-amz-object-ownership').optional(),
    ObjectLockEnabledForBucket: flag('Enables Object Lock, and versioning that cannot be suspended.')
      .header('x-amz-bucket-object-lock-enabled')
      .optional(),
    AbortAbandonedUploads: flag('An extension: aborts uploads that receive no part for 7 days.').optional(),
  },
  reply: {
    Location: text([1, 256], '`/` and the name.').header('location'),
    BucketArn: bucketArn.header('x-amz-bucket-arn').optional(),
  },
});

export const headBucket = operation('HeadBucket', {
  kind: 'read-bucket-or-snapshot',
  namesRegion: true,
  about: 'Reports whether a bucket exists and may be used.',
  http: 'HEAD bucket',
  action: 's3:ListBucket',
  errors: BUCKET_ERRORS,
  request: ofBucket,
  reply: {
    BucketArn: bucketArn.header('x-amz-bucket-arn').optional(),
    BucketRegion: text(64, 'Region.').header('x-amz-bucket-region'),
    AccessPointAlias: flag('Always false.').header('x-amz-access-point-alias').optional(),
  },
});

export const deleteBucket = operation('DeleteBucket', {
  kind: 'change',
  about: 'Deletes an empty bucket.',
  support: { remark: 'aborts open uploads; configured buckets: 403' },
  http: 'DELETE bucket',
  action: 's3:DeleteBucket',
  errors: [...BUCKET_CHANGE_ERRORS, 'BucketNotEmpty'],
  request: ofBucket,
  reply: {},
});

export const getBucketLocation = operation('GetBucketLocation', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the region of a bucket.',
  http: 'GET bucket?location',
  action: 's3:GetBucketLocation',
  errors: BUCKET_ERRORS,
  request: ofBucket,
  reply: { LocationConstraint: text(64, 'Region; absent for us-east-1, as at AWS.').optional() },
});
