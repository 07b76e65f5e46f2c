// Handles a bucket's Block Public Access settings. Omitted settings default to false.

import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';

const OPEN = {
  BlockPublicAcls: false,
  IgnorePublicAcls: false,
  BlockPublicPolicy: false,
  RestrictPublicBuckets: false,
};

export const publicAccessOperations = (parts: ServiceParts) => ({
  GetPublicAccessBlock: onBucket(parts, 'GetPublicAccessBlock', (bucket) => {
    const { publicAccessBlock: block } = bucket.settings ?? {};
    if (block === undefined) throw notConfigured('NoSuchPublicAccessBlockConfiguration', bucket);
    return { PublicAccessBlockConfiguration: block };
  }),
  PutPublicAccessBlock: onBucket(parts, 'PutPublicAccessBlock', (bucket, request) =>
    storeSetting(parts, bucket, 'publicAccessBlock', { ...OPEN, ...request.PublicAccessBlockConfiguration }),
  ),
  DeletePublicAccessBlock: onBucket(parts, 'DeletePublicAccessBlock', (bucket) =>
    storeSetting(parts, bucket, 'publicAccessBlock', undefined),
  ),
});
