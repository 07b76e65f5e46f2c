// Handles a bucket's Block Public Access settings. Omitted settings default to false.

import { onBucket, storeSetting, requiredSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';

const OPEN = {
  BlockPublicAcls: false,
  IgnorePublicAcls: false,
  BlockPublicPolicy: false,
  RestrictPublicBuckets: false,
};

export const publicAccessOperations = (parts: ServiceParts) =>
  onBucket(parts, {
    GetPublicAccessBlock: (bucket) => ({
      PublicAccessBlockConfiguration: requiredSetting(
        bucket,
        'publicAccessBlock',
        'NoSuchPublicAccessBlockConfiguration',
      ),
    }),
    PutPublicAccessBlock: (bucket, request) =>
      storeSetting(parts, bucket, 'publicAccessBlock', {
        ...OPEN,
        ...request.PublicAccessBlockConfiguration,
      }),
    DeletePublicAccessBlock: (bucket) => storeSetting(parts, bucket, 'publicAccessBlock', undefined),
  });
