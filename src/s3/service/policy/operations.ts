// Handles the operations on a bucket policy. Only the account that owns the bucket may read, set or delete
// the policy, which is returned exactly as it was set.

import { parseBucketPolicy, PolicyProblem, type Policy } from '../../../auth/policy/document.ts';
import { isPublicPolicy } from '../../../auth/policy/public-policy.ts';
import { refuseDerivedNames } from '../../../auth/policy/snapshot-names.ts';
import { checkNewPolicyText } from '../../../auth/policy/policy-text.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { accessOf, authorizeOwnBucket } from '../access/access.ts';
import { notConfigured, onBucket, storeSetting, requiredSetting } from '../bucket-settings.ts';
import { untyped, type ServiceParts } from '../handler.ts';
import { listDeniedActions } from './denied-actions.ts';

export const policyOperations = (parts: ServiceParts) => ({
  ...onBucket(
    parts,
    {
      GetBucketPolicy: (bucket) => ({ Policy: requiredSetting(bucket, 'policy', 'NoSuchBucketPolicy') }),
      PutBucketPolicy: (bucket, request) => {
        const policy = readPolicy(parts, request.Policy, bucket.name);
        if (accessOf(parts, bucket).block.BlockPublicPolicy && isPublicPolicy(policy))
          throw new S3Error('AccessDenied');
        return storeSetting(parts, bucket, 'policy', request.Policy);
      },
      DeleteBucketPolicy: (bucket) => storeSetting(parts, bucket, 'policy', undefined),
    },
    authorizeOwnBucket,
  ),
  ...onBucket(parts, {
    GetBucketPolicyStatus: (bucket) => {
      if (bucket.settings?.policy === undefined) throw notConfigured('NoSuchBucketPolicy', bucket);
      return { PolicyStatus: { IsPublic: accessOf(parts, bucket).policyIsPublic } };
    },
  }),
  ListDeniedActions: untyped(listDeniedActions(parts)),
});

function readPolicy({ accounts, userKeys }: ServiceParts, text: string, bucket: string): Policy {
  try {
    checkNewPolicyText(text);
    refuseDerivedNames(text);
    userKeys.refuseAsPrincipals(text);
    return parseBucketPolicy(text, { bucket, aliases: (name) => accounts.principalOf(name) });
  } catch (error) {
    if (error instanceof PolicyProblem) throw new S3Error('MalformedPolicy', error.message, {}, error);
    throw error;
  }
}
