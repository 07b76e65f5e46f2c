// Declares the operations on a bucket's lifecycle rules.

import { operation } from '../declaration.ts';
import { ofBucket } from '../members.ts';
import { flag, INT32_MAX, integer, list, object, text, type Shape } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS, BUCKET_RULES_ERRORS, tag } from './shared.ts';

/** Negative numbers pass the schema, so that the handler can answer with AWS's error. */
const signed = (about: string) => integer([-INT32_MAX, INT32_MAX], about);

const abortIncompleteMultipartUpload = object(
  { DaysAfterInitiation: signed('Days after initiation.').optional() },
  'Aborts unfinished uploads.',
);

const transition = object(
  {
    Days: signed('Days after creation.').optional(),
    Date: text(64, 'ISO 8601, midnight UTC.').trimmed().optional(),
    StorageClass: text(64, 'Storage class, as AWS names it.').trimmed().optional(),
  },
  'A transition.',
);

const noncurrentVersionExpiration = object(
  {
    NoncurrentDays: signed('Days after they were replaced.').optional(),
    NewerNoncurrentVersions: signed('How many are kept.').optional(),
  },
  'Expires noncurrent versions.',
);

const lifecycleExpiration = object(
  {
    Days: signed('Days after creation.').optional(),
    Date: text(64, 'ISO 8601, midnight UTC.').trimmed().optional(),
    ExpiredObjectDeleteMarker: flag('Removes delete markers without older versions.').optional(),
  },
  'Expires current versions.',
);

const noncurrentVersionTransition = object(
  {
    NoncurrentDays: signed('Days after they were replaced.').optional(),
    NewerNoncurrentVersions: signed('How many are left alone.').optional(),
    StorageClass: text(64, 'Storage class, as AWS names it.').trimmed().optional(),
  },
  'A transition.',
);

const lifecycleRuleAndOperator = object(
  {
    Prefix: text(1024, 'Key prefix.').optional(),
    ObjectSizeGreaterThan: integer(Number.MAX_SAFE_INTEGER, 'Bytes.').optional(),
    ObjectSizeLessThan: integer(Number.MAX_SAFE_INTEGER, 'Bytes.').optional(),
    Tags: list(1000, tag, 'Tags that an object must have.').element('Tag').optional(),
  },
  'Several conditions.',
);

const lifecycleRuleFilter = object(
  {
    Prefix: text(1024, 'Key prefix.').optional(),
    ObjectSizeGreaterThan: integer(Number.MAX_SAFE_INTEGER, 'Bytes.').optional(),
    ObjectSizeLessThan: integer(Number.MAX_SAFE_INTEGER, 'Bytes.').optional(),
    Tag: tag.optional(),
    And: lifecycleRuleAndOperator.optional(),
  },
  'Which objects; all of them when empty.',
);

const id = text(1024, 'Name of the rule, at most 255 characters.');

/** A rule's id is optional in a request and required in a reply. */
const lifecycleRule = <Needed extends boolean>(ID: Shape<string, Needed>) =>
  object(
    {
      ID,
      Status: text(64, '`Enabled` or `Disabled`.'),
      Prefix: text(1024, 'Older form of a filter.').optional(),
      Filter: lifecycleRuleFilter.optional(),
      Expiration: lifecycleExpiration.optional(),
      NoncurrentVersionExpiration: noncurrentVersionExpiration.optional(),
      AbortIncompleteMultipartUpload: abortIncompleteMultipartUpload.optional(),
      Transitions: list(
        16,
        transition,
        'Storage class transitions of current versions. They take effect for a class that the operator has applied.',
      )
        .element('Transition')
        .optional(),
      NoncurrentVersionTransitions: list(
        16,
        noncurrentVersionTransition,
        'Storage class transitions of noncurrent versions. They take effect for a class that the operator has applied.',
      )
        .element('NoncurrentVersionTransition')
        .optional(),
    },
    'A rule.',
  );

const bucketLifecycleConfiguration = object(
  { Rules: list(1100, lifecycleRule(id.optional()), 'The rules.').element('Rule') },
  'The configuration.',
);

const minimumSize = text(
  64,
  '`all_storage_classes_128K` or `varies_by_storage_class`; with both, an object below 128 KiB moves only by a rule that filters on the size.',
)
  .header('x-amz-transition-default-minimum-object-size')
  .optional();

export const getBucketLifecycleConfiguration = operation('GetBucketLifecycleConfiguration', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reads the lifecycle rules of a bucket.',
  http: 'GET bucket?lifecycle',
  action: 's3:GetLifecycleConfiguration',
  errors: [...BUCKET_ERRORS, 'NoSuchLifecycleConfiguration'],
  request: ofBucket,
  replyDocument: 'LifecycleConfiguration',
  reply: {
    Rules: list(1000, lifecycleRule(id), 'The rules.').element('Rule'),
    TransitionDefaultMinimumObjectSize: minimumSize,
  },
});

export const putBucketLifecycleConfiguration = operation('PutBucketLifecycleConfiguration', {
  kind: 'change',
  about: 'Replaces the lifecycle rules of a bucket.',
  support: {
    partly:
      'transitions move data only to a [class](../guide/storage-classes.md) that the operator has applied',
  },
  http: 'PUT bucket?lifecycle',
  action: 's3:PutLifecycleConfiguration',
  errors: [...BUCKET_RULES_ERRORS, 'InvalidStorageClass'],
  request: {
    ...ofBucket,
    LifecycleConfiguration: bucketLifecycleConfiguration.document('LifecycleConfiguration'),
    TransitionDefaultMinimumObjectSize: minimumSize,
  },
  reply: {
    TransitionDefaultMinimumObjectSize: minimumSize,
  },
});

export const deleteBucketLifecycle = operation('DeleteBucketLifecycle', {
  kind: 'change',
  about: 'Deletes the lifecycle rules of a bucket; succeeds if there is none.',
  http: 'DELETE bucket?lifecycle',
  action: 's3:PutLifecycleConfiguration',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});
