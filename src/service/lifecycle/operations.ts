// Handles the operations that read, set and delete a bucket's lifecycle rules. maintenance/ applies the
// rules.

import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import { definedFields, type ServiceParts } from '../handler.ts';
import { checkedLifecycle, checkedMinimumSize } from './rules.ts';

export const lifecycleOperations = (parts: ServiceParts) => ({
  GetBucketLifecycleConfiguration: onBucket(parts, 'GetBucketLifecycleConfiguration', (bucket) => {
    const { lifecycle } = bucket.settings ?? {};
    if (lifecycle === undefined) throw notConfigured('NoSuchLifecycleConfiguration', bucket);
    return lifecycle;
  }),
  PutBucketLifecycleConfiguration: onBucket(
    parts,
    'PutBucketLifecycleConfiguration',
    async (bucket, request) => {
      const lifecycle = {
        Rules: checkedLifecycle(request.LifecycleConfiguration.Rules),
        TransitionDefaultMinimumObjectSize: checkedMinimumSize(request.TransitionDefaultMinimumObjectSize),
      };
      await storeSetting(parts, bucket, 'lifecycle', lifecycle);
      const { TransitionDefaultMinimumObjectSize } = lifecycle;
      return definedFields({ TransitionDefaultMinimumObjectSize });
    },
  ),
  DeleteBucketLifecycle: onBucket(parts, 'DeleteBucketLifecycle', (bucket) =>
    storeSetting(parts, bucket, 'lifecycle', undefined),
  ),
});
