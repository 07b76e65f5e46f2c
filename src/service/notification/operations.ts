// Handles the operations on a bucket's event notifications. An empty configuration disables them, and reading
// an empty one is not an error.

import { onBucket, storeSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';
import { checkedNotification } from './rules.ts';

export const notificationOperations = (parts: ServiceParts) => ({
  GetBucketNotificationConfiguration: onBucket(
    parts,
    'GetBucketNotificationConfiguration',
    ({ settings }) => {
      const { EventBridgeConfiguration: everything, ...targets } = settings?.notification ?? {};
      return everything === undefined ? targets : { ...targets, EventBridgeConfiguration: {} };
    },
  ),
  PutBucketNotificationConfiguration: onBucket(
    parts,
    'PutBucketNotificationConfiguration',
    (bucket, request) => {
      const notification = checkedNotification(request.NotificationConfiguration);
      const isEmpty = Object.keys(notification).length === 0;
      return storeSetting(parts, bucket, 'notification', isEmpty ? undefined : notification);
    },
  ),
});
