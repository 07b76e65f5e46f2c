// Where accesses to a bucket are logged: what the operations say and hear.

import { operation } from '../../contracts/declaration.ts';
import { ofBucket } from '../../contracts/members.ts';
import { object, oneOf, text } from '../../contracts/shape.ts';

const keyFormat = object(
  {
    SimplePrefix: object({}, 'The prefix, then the time.').optional(),
    PartitionedPrefix: object({
      PartitionDateSource: oneOf(
        ['EventTime', 'DeliveryTime'],
        'Both are the time of delivery here.',
      ).optional(),
    }).optional(),
  },
  'How the keys of logs are made.',
);

const enabled = {
  LoggingEnabled: object({
    TargetBucket: text(255, 'Where the logs go: a bucket of the same account.'),
    TargetPrefix: text(1024, 'What their keys begin with.'),
    TargetObjectKeyFormat: keyFormat.optional(),
  })
    // The policy of the target says who may read logs.
    .lacking('TargetGrants')
    .optional(),
};

export const getBucketLogging = operation('GetBucketLogging', {
  about: 'Answers where accesses to a bucket are logged.',
  http: 'GET bucket?logging',
  action: 's3:GetBucketLogging',
  readOnly: true,
  errors: ['AccessDenied', 'NoSuchBucket'],
  request: ofBucket,
  replyDocument: 'BucketLoggingStatus',
  reply: enabled,
});

export const putBucketLogging = operation('PutBucketLogging', {
  about:
    'Has accesses logged into a bucket that the caller may write to, in the format of AWS. Best effort, within minutes.',
  support: { partly: 'no grants for the logs' },
  http: 'PUT bucket?logging',
  action: 's3:PutBucketLogging',
  errors: ['AccessDenied', 'InvalidTargetBucketForLogging', 'MalformedXML', 'NoSuchBucket', 'NotImplemented'],
  request: {
    ...ofBucket,
    BucketLoggingStatus: object(enabled, 'Empty: no logging.').document('BucketLoggingStatus'),
  },
  reply: {},
});
