// Lists the bucket events that the store publishes, and identifies the targets that receive them.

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
] as const;

/** Topics and queues such as `arn:predastore:nats:::events` receive events over NATS. */
export function isNatsTarget(arn: string): boolean {
  return arn.startsWith('arn:predastore:nats:');
}

/**
 * Whether an event type of a configuration includes an event: `s3:ObjectCreated:*` covers
 * `ObjectCreated:Put`.
 */
export function coversEvent(wanted: string, name: string): boolean {
  const pattern = wanted.replace(/^s3:/, '');
  return pattern === name || (pattern.endsWith(':*') && name.startsWith(pattern.slice(0, -1)));
}
