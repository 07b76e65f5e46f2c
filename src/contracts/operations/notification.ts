// Declares the operations on a bucket's event notifications.

import { operation } from '../declaration.ts';
import { ofBucket } from '../members.ts';
import { flag, list, object, text, type Shape } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_RULES_ERRORS } from './shared.ts';

const filterRule = object(
  { Name: text(64, '`prefix` or `suffix`.'), Value: text(1024, 'The text.') },
  'A condition.',
);

const s3KeyFilter = object(
  {
    FilterRules: list(100, filterRule, 'At most one prefix and one suffix.').element('FilterRule').optional(),
  },
  'By prefix and suffix.',
);

const notificationConfigurationFilter = object(
  { Key: s3KeyFilter.element('S3Key').optional() },
  'Which keys.',
);

const id = text(1024, 'Name of the configuration, at most 255 characters.');

/**
 * The configurations of every kind of destination. An id is optional in a request and required in a reply.
 */
const configurations = <Needed extends boolean>(Id: Shape<string, Needed>) => {
  const notified = {
    Events: list(100, text(128, 'An event type.'), '`s3:ObjectCreated:*`, …').element('Event'),
    Filter: notificationConfigurationFilter.optional(),
  };
  const arn = text(2048, 'Destination.');
  const topic = object({ Id, TopicArn: arn.element('Topic'), ...notified }, 'A destination.');
  const queue = object({ Id, QueueArn: arn.element('Queue'), ...notified }, 'A destination.');
  const lambda = object(
    { Id, LambdaFunctionArn: arn.element('CloudFunction'), ...notified },
    'A destination.',
  );
  return {
    TopicConfigurations: list(100, topic, 'Topics.').element('TopicConfiguration').optional(),
    QueueConfigurations: list(100, queue, 'Queues.').element('QueueConfiguration').optional(),
    LambdaFunctionConfigurations: list(100, lambda, 'Functions.')
      .element('CloudFunctionConfiguration')
      .optional(),
    EventBridgeConfiguration: object(
      {},
      'It receives nothing, so it needs `SkipDestinationValidation`.',
    ).optional(),
  };
};

export const getBucketNotificationConfiguration = operation('GetBucketNotificationConfiguration', {
  kind: 'read',
  about: 'Returns the event notifications of a bucket.',
  http: 'GET bucket?notification',
  action: 's3:GetBucketNotification',
  errors: BUCKET_ERRORS,
  request: ofBucket,
  replyDocument: 'NotificationConfiguration',
  reply: configurations(id),
});

export const putBucketNotificationConfiguration = operation('PutBucketNotificationConfiguration', {
  kind: 'change',
  about: 'Sets the event notifications of a bucket; an empty configuration disables them.',
  support: { remark: '[to NATS and webhooks](../guide/events.md); others are refused' },
  http: 'PUT bucket?notification',
  action: 's3:PutBucketNotification',
  errors: BUCKET_RULES_ERRORS,
  request: {
    ...ofBucket,
    NotificationConfiguration: object(configurations(id.optional()), 'The configuration.').document(
      'NotificationConfiguration',
    ),
    SkipDestinationValidation: flag('Stores a destination although it receives nothing.')
      .header('x-amz-skip-destination-validation')
      .optional(),
  },
  reply: {},
});
