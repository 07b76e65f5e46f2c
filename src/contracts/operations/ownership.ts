// Declares the operations on a bucket's object ownership controls.

import { operation } from '../declaration.ts';
import { ofBucket, digestOfDocument } from '../members.ts';
import { list, object } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS, objectOwnership } from './shared.ts';

const ownershipControlsRule = object({
  ObjectOwnership: objectOwnership,
});

const ownershipControls = object({ Rules: list([1, 1], ownershipControlsRule).element('Rule') });

export const getBucketOwnershipControls = operation('GetBucketOwnershipControls', {
  kind: 'read-bucket-or-snapshot',
  needsAccount: 's3:GetBucketOwnershipControls does not support Anonymous requests!',
  about: 'Returns who owns new objects of a bucket.',
  http: 'GET bucket?ownershipControls',
  action: 's3:GetBucketOwnershipControls',
  errors: [...BUCKET_ERRORS, 'OwnershipControlsNotFoundError'],
  request: ofBucket,
  reply: { OwnershipControls: ownershipControls.document('OwnershipControls') },
});

export const putBucketOwnershipControls = operation('PutBucketOwnershipControls', {
  kind: 'change',
  withdrawsAccess: true,
  needsAccount: 's3:PutBucketOwnershipControls does not support Anonymous requests!',
  about: 'Sets who owns new objects of a bucket, and whether ACLs apply.',
  http: 'PUT bucket?ownershipControls',
  action: 's3:PutBucketOwnershipControls',
  errors: [...BUCKET_CHANGE_ERRORS, 'InvalidBucketAclWithObjectOwnership', 'MalformedXML'],
  request: {
    ...ofBucket,
    OwnershipControls: ownershipControls.document('OwnershipControls', { whenMissing: 'MalformedXML' }),
    ...digestOfDocument,
  },
  reply: {},
});

export const deleteBucketOwnershipControls = operation('DeleteBucketOwnershipControls', {
  kind: 'change',
  needsAccount: 's3:PutBucketOwnershipControls does not support Anonymous requests!',
  about: 'Deletes the ownership controls of a bucket.',
  http: 'DELETE bucket?ownershipControls',
  action: 's3:PutBucketOwnershipControls',
  errors: BUCKET_CHANGE_ERRORS,
  request: ofBucket,
  reply: {},
});
