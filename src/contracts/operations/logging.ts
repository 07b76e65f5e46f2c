// Declares the operations on a bucket's server access logging.

import { operation } from '../declaration.ts';
import { ofBucket } from '../members.ts';
import { object, oneOf, text } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS } from './shared.ts';

const keyFormat = object(
  {
    SimplePrefix: object({}, 'The prefix, then the time.').optional(),
    PartitionedPrefix: object({
      PartitionDateSource: oneOf(['EventTime', 'DeliveryTime'], 'Both use the delivery time.').optional(),
    }).optional(),
  },
  'Key format of log objects.',
);

const enabled = {
  LoggingEnabled: object({
    TargetBucket: text(255, 'Where the logs go: a bucket of the same account.'),
    TargetPrefix: text(1024, 'Key prefix of the logs.'),
    TargetObjectKeyFormat: keyFormat.optional(),
  })
    // The policy of the target bucket decides who may read the logs.
    .lacking('TargetGrants')
    .optional(),
};

export const getBucketLogging = operation('GetBucketLogging', {
  kind: 'read',
  about: 'Returns the access logging settings of a bucket.',
  http: 'GET bucket?logging',
  action: 's3:GetBucketLogging',
  errors: BUCKET_ERRORS,
  request: ofBucket,
  replyDocument: 'BucketLoggingStatus',
  reply: enabled,
});

export const putBucketLogging = operation('PutBucketLogging', {
  kind: 'change',
  about:
    'Sends access logs in AWS format to a bucket that the caller may write to. Best effort, within minutes.',
  support: { partly: 'no grants for the logs' },
  http: 'PUT bucket?logging',
  action: 's3:PutBucketLogging',
  errors: [
    ...BUCKET_CHANGE_ERRORS,
    'InvalidArgument',
    'InvalidTargetBucketForLogging',
    'MalformedXML',
    'NotImplemented',
  ],
  request: {
    ...ofBucket,
    BucketLoggingStatus: object(enabled, 'Empty: no logging.').document('BucketLoggingStatus'),
  },
  reply: {},
});
