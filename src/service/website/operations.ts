// Handles the operations on a bucket's website configuration. src/website/ serves the site.

import type { WebsiteSettings } from '../../contracts/bucket-settings.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { findBucket } from '../access/access.ts';
import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import { untyped, type ServiceParts } from '../handler.ts';
import { checkedWebsite } from './rules.ts';

export const websiteOperations = (parts: ServiceParts) => ({
  GetBucketWebsite: onBucket(parts, 'GetBucketWebsite', websiteOf),
  ResolveWebsite: untyped<'ResolveWebsite'>(async (request, { context }) => {
    // Only a gateway can state an origin.
    if (context.origin?.website !== true) throw new S3Error('AccessDenied');
    return { result: websiteOf(await findBucket(parts, request)) };
  }),
  PutBucketWebsite: onBucket(parts, 'PutBucketWebsite', (bucket, { WebsiteConfiguration: website }) =>
    storeSetting(parts, bucket, 'website', checkedWebsite(website)),
  ),
  DeleteBucketWebsite: onBucket(parts, 'DeleteBucketWebsite', (bucket) =>
    storeSetting(parts, bucket, 'website', undefined),
  ),
});

function websiteOf(bucket: BucketRecord): WebsiteSettings {
  const { website } = bucket.settings ?? {};
  if (website === undefined) throw notConfigured('NoSuchWebsiteConfiguration', bucket);
  return website;
}
