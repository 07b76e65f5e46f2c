// Declares the operations on bucket policies, and the one that tells a caller what policies deny it.

import { operation } from '../declaration.ts';
import { ofBucket, digestOfDocument } from '../members.ts';
import { text, flag, list, object } from '../shape.ts';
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

const ACTIONS_MAX = 32;
const action = text([1, 64], 'An action of a policy, such as `s3:PutObject`.', '^(s3|iam):[A-Za-z]+$');

export const listDeniedActions = operation('ListDeniedActions', {
  kind: 'read',
  about:
    'Reports which of some actions no policy grants to the caller, so that the console does not offer them. An action that it omits may still be refused.',
  support: { remark: 'an extension for the console: `GET /?denied-actions`' },
  http: 'GET service?denied-actions',
  // Rate limits count it as a listing. It needs no permission.
  action: 's3:ListBucket',
  errors: ['AccessDenied', 'NoSuchBucket'],
  replyDocument: 'ListDeniedActionsResult',
  request: {
    Actions: list([1, ACTIONS_MAX], action, 'The actions to check.').query('actions'),
    BucketName: text([1, 255], "Absent: any bucket, judged by the caller's own policies.")
      .query('bucket')
      .optional(),
    Prefix: text(1024, 'With a bucket: the keys that start with this.').query('prefix').optional(),
  },
  reply: { Denied: list(ACTIONS_MAX, action, 'In the order of the request.').wrapping('Action') },
});
