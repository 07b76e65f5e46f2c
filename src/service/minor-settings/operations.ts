// Handles Requester Pays and the unsupported bucket settings. The latter return AWS's default and reject any
// other value.

import type { OperationHandler } from '../../bus/rpc/operation.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { notConfigured, onBucket, storeSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';

type ListName = `ListBucket${'Analytics' | 'IntelligentTiering' | 'Inventory' | 'Metrics'}Configurations`;

export const minorSettingOperations = (parts: ServiceParts) => {
  const list = (name: ListName): OperationHandler =>
    onBucket(parts, name, (bucket, { Id: id }) => {
      if (id !== undefined) throw notConfigured('NoSuchConfiguration', bucket);
      return { IsTruncated: false };
    });
  return {
    GetBucketAccelerateConfiguration: onBucket(parts, 'GetBucketAccelerateConfiguration', () => ({})),
    PutBucketAccelerateConfiguration: onBucket(parts, 'PutBucketAccelerateConfiguration', (_, request) => {
      if (request.AccelerateConfiguration.Status === 'Enabled') throw new S3Error('NotImplemented');
      return {};
    }),
    GetBucketRequestPayment: onBucket(parts, 'GetBucketRequestPayment', ({ settings }) => ({
      Payer: settings?.requestPayment ?? 'BucketOwner',
    })),
    PutBucketRequestPayment: onBucket(parts, 'PutBucketRequestPayment', (bucket, request) => {
      const { Payer } = request.RequestPaymentConfiguration;
      return storeSetting(parts, bucket, 'requestPayment', Payer === 'Requester' ? Payer : undefined);
    }),
    ListBucketAnalyticsConfigurations: list('ListBucketAnalyticsConfigurations'),
    ListBucketIntelligentTieringConfigurations: list('ListBucketIntelligentTieringConfigurations'),
    ListBucketInventoryConfigurations: list('ListBucketInventoryConfigurations'),
    ListBucketMetricsConfigurations: list('ListBucketMetricsConfigurations'),
  };
};
