// Lists the bucket events that the store publishes, and identifies the targets that receive them.

import type { NotificationFilter, NotificationSettings } from './bucket-settings.ts';
import { webhookNameOf } from './webhooks.ts';

/** Without `s3:`, as event messages name them. */
export const EVENT_NAMES = [
  'ObjectCreated:Put',
  'ObjectCreated:Post',
  'ObjectCreated:Copy',
  'ObjectCreated:CompleteMultipartUpload',
  'ObjectRemoved:Delete',
  'ObjectRemoved:DeleteMarkerCreated',
  'LifecycleExpiration:Delete',
  'LifecycleExpiration:DeleteMarkerCreated',
  'LifecycleTransition',
] as const;

export interface NotificationTarget {
  readonly Id: string;
  readonly Events: readonly string[];
  readonly Filter?: NotificationFilter;
  readonly arn: string;
  /** The name of the webhook that it selects. */
  readonly webhook: string | undefined;
}

export function queuesAndTopicsOf(
  notification: NotificationSettings | undefined,
): readonly NotificationTarget[] {
  const { TopicConfigurations = [], QueueConfigurations = [] } = notification ?? {};
  return [
    ...TopicConfigurations.map((topic) => ({ arn: topic.TopicArn, ...topic })),
    ...QueueConfigurations.map((queue) => ({ arn: queue.QueueArn, ...queue })),
  ].map((one) => ({ webhook: webhookNameOf(one.arn), ...one }));
}

/** Topics and queues such as `arn:predastore:nats:::events` receive events over NATS. */
export function receivesEvents({ arn, webhook }: NotificationTarget): boolean {
  return webhook !== undefined || arn.startsWith('arn:predastore:nats:');
}

/** The destinations that receive nothing. Functions and EventBridge never do. */
export function unreachableOf(
  notification: NotificationSettings | undefined,
): readonly Pick<NotificationTarget, 'Id' | 'arn'>[] {
  const { LambdaFunctionConfigurations = [], EventBridgeConfiguration } = notification ?? {};
  return [
    ...queuesAndTopicsOf(notification).filter((one) => !receivesEvents(one)),
    ...LambdaFunctionConfigurations.map(({ Id, LambdaFunctionArn }) => ({ Id, arn: LambdaFunctionArn })),
    ...(EventBridgeConfiguration === undefined ? [] : [{ Id: '', arn: 'EventBridge' }]),
  ];
}

/**
 * Whether an event type of a configuration includes an event: `s3:ObjectCreated:*` covers
 * `ObjectCreated:Put`.
 */
export function coversEvent(wanted: string, name: string): boolean {
  const pattern = wanted.replace(/^s3:/, '');
  return pattern === name || (pattern.endsWith(':*') && name.startsWith(pattern.slice(0, -1)));
}
