// Handles the operations that read, set and delete a bucket's CORS configuration.

import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';
import { checkedCors } from './rules.ts';

export const corsOperations = (parts: ServiceParts) => ({
  GetBucketCors: onBucket(parts, 'GetBucketCors', (bucket) => {
    const { cors } = bucket.settings ?? {};
    if (cors === undefined) throw notConfigured('NoSuchCORSConfiguration', bucket);
    return cors;
  }),
  PutBucketCors: onBucket(parts, 'PutBucketCors', (bucket, { CORSConfiguration: cors }) =>
    storeSetting(parts, bucket, 'cors', checkedCors(cors)),
  ),
  DeleteBucketCors: onBucket(parts, 'DeleteBucketCors', (bucket) =>
    storeSetting(parts, bucket, 'cors', undefined),
  ),
});
