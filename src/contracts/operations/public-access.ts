// Declares the operations on a bucket's Block Public Access settings.

import { operation } from '../declaration.ts';
import { ofBucket, digestOfDocument } from '../members.ts';
import { flag, object } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS } from './shared.ts';

const publicAccessBlockConfiguration = object(
  {
    BlockPublicAcls: flag('Reject new public ACLs.').optional(),
    IgnorePublicAcls: flag('Ignore public grants in ACLs.').optional(),
    BlockPublicPolicy: flag('Reject public policies.').optional(),
    RestrictPublicBuckets: flag('Restrict a bucket with a public policy to its account.').optional(),
  },
  'Omitted settings are off.',
);

export const getPublicAccessBlock = operation('GetPublicAccessBlock', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the public access block of a bucket.',
  http: 'GET bucket?publicAccessBlock',
  action: 's3:GetBucketPublicAccessBlock',
  errors: [...BUCKET_ERRORS, 'NoSuchPublicAccessBlockConfiguration'],
  request: ofBucket,
  reply: {
    PublicAccessBlockConfiguration: publicAccessBlockConfiguration.document('PublicAccessBlockConfiguration'),
  },
});

export const putPublicAccessBlock = operation('PutPublicAccessBlock', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Sets the public access block of a bucket.',
  support: { remark: 'per bucket, not per account' },
  http: 'PUT bucket?publicAccessBlock',
  action: 's3:PutBucketPublicAccessBlock',
  errors: BUCKET_CHANGE_ERRORS,
  request: {
    ...ofBucket,
    PublicAccessBlockConfiguration: publicAccessBlockConfiguration.document(
      'PublicAccessBlockConfiguration',
      { whenMissing: 'MalformedXML' },
    ),
    ...digestOfDocument,
  },
  reply: {},
});

export const deletePublicAccessBlock = operation('DeletePublicAccessBlock', {
  kind: 'change',
  about: 'Deletes the public access block of a bucket.',
  http: 'DELETE bucket?publicAccessBlock',
  action: 's3:PutBucketPublicAccessBlock',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});
