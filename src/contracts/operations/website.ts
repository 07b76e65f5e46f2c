// Declares the operations on a bucket's static website configuration.

import { operation } from '../declaration.ts';
import { ofBucket } from '../members.ts';
import { WEBSITE_DOCUMENT_BYTES_MAX } from '../../base/core/limits.ts';
import { text, list, object } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS, BUCKET_RULES_ERRORS } from './shared.ts';

const errorDocument = object({ Key: text(2048, 'Key.') }, 'Page for 4xx errors.');

const indexDocument = object(
  { Suffix: text(1024, 'Name, such as `index.html`.') },
  'Index page of a directory.',
);

const redirectAllRequestsTo = object(
  { HostName: text(1024, 'Host.'), Protocol: text(16, 'http or https.').optional() },
  'Redirects all requests.',
);

const redirectCondition = object(
  {
    HttpErrorCodeReturnedEquals: text(16, 'Status.').optional(),
    KeyPrefixEquals: text(1024, 'Prefix.').optional(),
  },
  'Condition.',
);

const redirect = object(
  {
    HostName: text(1024, 'Host.').optional(),
    HttpRedirectCode: text(16, '3xx.').optional(),
    Protocol: text(16, 'http or https.').optional(),
    ReplaceKeyPrefixWith: text(1024, 'Prefix.').optional(),
    ReplaceKeyWith: text(1024, 'Key.').optional(),
  },
  'Destination.',
);

const routingRule = object({ Condition: redirectCondition.optional(), Redirect: redirect }, 'A redirect.');

const settings = {
  IndexDocument: indexDocument.optional(),
  ErrorDocument: errorDocument.optional(),
  RedirectAllRequestsTo: redirectAllRequestsTo.optional(),
  RoutingRules: list(1000, routingRule, 'Redirects.').wrapping('RoutingRule').optional(),
};

const websiteConfiguration = object(settings, 'The configuration.');

export const getBucketWebsite = operation('GetBucketWebsite', {
  kind: 'read',
  about: 'Reads the website configuration of a bucket.',
  http: 'GET bucket?website',
  action: 's3:GetBucketWebsite',
  errors: [...BUCKET_ERRORS, 'NoSuchWebsiteConfiguration'],
  request: ofBucket,
  replyDocument: 'WebsiteConfiguration',
  reply: settings,
});

export const resolveWebsite = operation('ResolveWebsite', {
  kind: 'read',
  direct: true,
  about:
    "Gives a gateway's website listener the configuration of a bucket that it is to serve. Other callers are refused.",
  errors: [...BUCKET_ERRORS, 'NoSuchWebsiteConfiguration'],
  request: { Bucket: ofBucket.Bucket },
  reply: settings,
});

export const putBucketWebsite = operation('PutBucketWebsite', {
  kind: 'edit',
  about: 'Sets the website configuration of a bucket.',
  support: { remark: 'served where `[website]` is configured' },
  http: 'PUT bucket?website',
  action: 's3:PutBucketWebsite',
  errors: BUCKET_RULES_ERRORS,
  request: {
    ...ofBucket,
    WebsiteConfiguration: websiteConfiguration.document('WebsiteConfiguration', {
      limitBytes: WEBSITE_DOCUMENT_BYTES_MAX,
    }),
  },
  reply: {},
});

export const deleteBucketWebsite = operation('DeleteBucketWebsite', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Deletes the website configuration of a bucket; succeeds if there is none.',
  http: 'DELETE bucket?website',
  action: 's3:DeleteBucketWebsite',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});
