// Declares the operations on bucket policies.

import { operation } from '../declaration.ts';
import { ofBucket, digestOfDocument } from '../members.ts';
import { text, flag, object } from '../shape.ts';
import { BUCKET_ERRORS, BUCKET_CHANGE_ERRORS } from './shared.ts';

export const getBucketPolicy = operation('GetBucketPolicy', {
  kind: 'read-bucket-or-snapshot',
  about: 'Returns the policy of a bucket as it was put.',
  http: 'GET bucket?policy',
  action: 's3:GetBucketPolicy',
  errors: [...BUCKET_ERRORS, 'MethodNotAllowed', 'NoSuchBucketPolicy'],
  request: ofBucket,
  reply: { Policy: text(20_480, 'The policy as JSON text.').document('Policy') },
});

export const putBucketPolicy = operation('PutBucketPolicy', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Sets a bucket policy.',
  http: 'PUT bucket?policy',
  action: 's3:PutBucketPolicy',
  errors: [...BUCKET_CHANGE_ERRORS, 'MalformedPolicy', 'MethodNotAllowed'],
  request: {
    ...ofBucket,
    Policy: text([1, 20_480], 'The policy as JSON text, at most 20 KiB.').document('Policy'),
    ConfirmRemoveSelfBucketAccess: flag(
      'Accepted and ignored: the owning account can always change the policy.',
    )
      .header('x-amz-confirm-remove-self-bucket-access')
      .optional(),
    ...digestOfDocument,
  },
  reply: {},
});

export const deleteBucketPolicy = operation('DeleteBucketPolicy', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Deletes the policy of a bucket.',
  http: 'DELETE bucket?policy',
  action: 's3:DeleteBucketPolicy',
  errors: [...BUCKET_CHANGE_ERRORS, 'MethodNotAllowed'],
  request: ofBucket,
  reply: {},
});

export const getBucketPolicyStatus = operation('GetBucketPolicyStatus', {
  kind: 'read-bucket-or-snapshot',
  about: 'Reports whether the policy of a bucket is public.',
  http: 'GET bucket?policyStatus',
  action: 's3:GetBucketPolicyStatus',
  errors: [...BUCKET_ERRORS, 'NoSuchBucketPolicy'],
  request: ofBucket,
  reply: { PolicyStatus: object({ IsPublic: flag() }).document('PolicyStatus') },
});
