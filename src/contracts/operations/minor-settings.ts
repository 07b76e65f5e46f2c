// Declares the operations on minor bucket settings, most of which have no effect here. Tools such as
// Terraform read all of them after creating a bucket.

import { operation } from '../declaration.ts';
import { ofBucket } from '../members.ts';
import { flag, object, oneOf, text } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS } from './shared.ts';

export const getBucketAccelerateConfiguration = operation('GetBucketAccelerateConfiguration', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reports that a bucket has no accelerated endpoint.',
  support: { partly: 'there is no accelerated endpoint' },
  http: 'GET bucket?accelerate',
  action: 's3:GetAccelerateConfiguration',
  errors: BUCKET_ERRORS,
  request: ofBucket,
  replyDocument: 'AccelerateConfiguration',
  reply: {},
});

export const putBucketAccelerateConfiguration = operation('PutBucketAccelerateConfiguration', {
  kind: 'edit',
  about: 'Accepts only disabled acceleration.',
  support: { partly: 'only `Suspended`' },
  http: 'PUT bucket?accelerate',
  action: 's3:PutAccelerateConfiguration',
  errors: [...BUCKET_ERRORS, 'MalformedXML', 'NotImplemented'],
  request: {
    ...ofBucket,
    AccelerateConfiguration: object({
      Status: oneOf(['Enabled', 'Suspended'], 'Only Suspended: there is no accelerated endpoint.').refused(
        'Enabled',
      ),
    }).document('AccelerateConfiguration'),
  },
  reply: {},
});

const payer = oneOf(
  ['BucketOwner', 'Requester'],
  'Requester: other accounts are denied unless they agree to pay.',
);

export const getBucketRequestPayment = operation('GetBucketRequestPayment', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns who pays for requests to a bucket.',
  http: 'GET bucket?requestPayment',
  action: 's3:GetBucketRequestPayment',
  errors: BUCKET_ERRORS,
  request: ofBucket,
  replyDocument: 'RequestPaymentConfiguration',
  reply: { Payer: payer },
});

export const putBucketRequestPayment = operation('PutBucketRequestPayment', {
  kind: 'change',
  about: 'Sets who pays for requests to a bucket.',
  support: { remark: 'other accounts need `x-amz-request-payer`; there is no billing' },
  http: 'PUT bucket?requestPayment',
  action: 's3:PutBucketRequestPayment',
  errors: [...BUCKET_CHANGE_ERRORS, 'MalformedXML'],
  request: {
    ...ofBucket,
    RequestPaymentConfiguration: object({ Payer: payer }).document('RequestPaymentConfiguration'),
  },
  reply: {},
});

/** AWS stores several of these configurations in a bucket, each with an id. Here the list is always empty. */
const listed = {
  kind: 'read',
  errors: [...BUCKET_ERRORS, 'NoSuchConfiguration'],
  request: {
    ...ofBucket,
    Id: text(64, 'Asks for the configuration with this id, which fails with NoSuchConfiguration.')
      .query('id')
      .optional(),
    ContinuationToken: text(32_768, 'Ignored: there is one page.').query('continuation-token').optional(),
  },
  reply: { IsTruncated: flag('More pages follow.') },
} as const;

export const listBucketAnalyticsConfigurations = operation('ListBucketAnalyticsConfigurations', {
  ...listed,
  about: 'Lists analytics configurations: there are none.',
  support: { partly: 'there are none' },
  http: 'GET bucket?analytics',
  action: 's3:GetAnalyticsConfiguration',
  replyDocument: 'ListBucketAnalyticsConfigurationsResult',
});

export const listBucketIntelligentTieringConfigurations = operation(
  'ListBucketIntelligentTieringConfigurations',
  {
    ...listed,
    about: 'Lists configurations of intelligent tiering: there are none.',
    support: { partly: 'there are none' },
    http: 'GET bucket?intelligent-tiering',
    action: 's3:GetIntelligentTieringConfiguration',
    replyDocument: 'ListBucketIntelligentTieringConfigurationsOutput',
  },
);

export const listBucketInventoryConfigurations = operation('ListBucketInventoryConfigurations', {
  ...listed,
  about: 'Lists inventory configurations: there are none.',
  support: { partly: 'there are none' },
  http: 'GET bucket?inventory',
  action: 's3:GetInventoryConfiguration',
  replyDocument: 'ListInventoryConfigurationsResult',
});

export const listBucketMetricsConfigurations = operation('ListBucketMetricsConfigurations', {
  ...listed,
  about: 'Lists metrics configurations: there are none.',
  support: { partly: 'there are none' },
  http: 'GET bucket?metrics',
  action: 's3:GetMetricsConfiguration',
  replyDocument: 'ListMetricsConfigurationsResult',
});
