// Handles Requester Pays and the unsupported bucket settings. The latter return AWS's default and reject any
// other value.

import { S3Error } from '../../../contracts/s3-errors.ts';
import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';
import type { BucketRecord } from '../../../contracts/records.ts';

export const minorSettingOperations = (parts: ServiceParts) =>
  onBucket(parts, {
    GetBucketAccelerateConfiguration: () => ({}),
    PutBucketAccelerateConfiguration: (_, request) => {
      if (request.AccelerateConfiguration.Status === 'Enabled') throw new S3Error('NotImplemented');
      return {};
    },
    GetBucketRequestPayment: ({ settings }) => ({ Payer: settings?.requestPayment ?? 'BucketOwner' }),
    PutBucketRequestPayment: (bucket, { RequestPaymentConfiguration: { Payer } }) =>
      storeSetting(parts, bucket, 'requestPayment', Payer === 'Requester' ? Payer : undefined),
    ListBucketAnalyticsConfigurations: emptyList,
    ListBucketIntelligentTieringConfigurations: emptyList,
    ListBucketInventoryConfigurations: emptyList,
    ListBucketMetricsConfigurations: emptyList,
  });

function emptyList(bucket: BucketRecord, { Id: id }: { readonly Id?: string }): { IsTruncated: boolean } {
  if (id !== undefined) throw notConfigured('NoSuchConfiguration', bucket);
  return { IsTruncated: false };
}
