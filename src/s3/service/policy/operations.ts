// Handles the operations on a bucket policy. Only the account that owns the bucket may read, set or delete
// the policy, which is returned exactly as it was set.

import { isOnlyOfSnapshots } from '../../../auth/policy/actions.ts';
import { IS_SNAPSHOT_KEY, isSessionKey, TOKEN_ISSUE_TIME_KEY } from '../../../auth/policy/condition-keys.ts';
import { parseBucketPolicy, PolicyProblem, type Policy } from '../../../auth/policy/document.ts';
import { isPublicPolicy } from '../../../auth/policy/public-policy.ts';
import { refuseDerivedNames } from '../../../auth/policy/snapshot-names.ts';
import { checkNewPolicyText } from '../../../auth/policy/policy-text.ts';
import { invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import { accessOf, authorizeOwnBucket } from '../access/access.ts';
import { notConfigured, onBucket, storeSetting, requiredSetting } from '../bucket-settings.ts';
import type { ServiceParts } from '../handler.ts';

/** The names of variables that releases without sessions can parse. */
const EARLIER_VARIABLE = /^[a-z0-9]+:[^~]+$/;

export const policyOperations = (parts: ServiceParts) => ({
  ...onBucket(
    parts,
    {
      GetBucketPolicy: (bucket) => ({ Policy: requiredSetting(bucket, 'policy', 'NoSuchBucketPolicy') }),
      PutBucketPolicy: (bucket, request) => {
        const policy = readPolicy(parts, request.Policy, bucket.name);
        if (accessOf(parts, bucket).block.BlockPublicPolicy && isPublicPolicy(policy))
          throw new S3Error('AccessDenied');
        requireReadableEverywhere(parts, policy);
        requireProviderKeysEverywhere(parts, policy);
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
});

/** A node that cannot read a policy denies every request in the bucket. */
function requireReadableEverywhere({ snapshots }: ServiceParts, { statements }: Policy): void {
  const problem = snapshots.historyProblem();
  if (problem === undefined) return;
  const patterns = statements.flatMap(({ actions }) => actions.entries);
  if (patterns.some((pattern) => isOnlyOfSnapshots((action) => pattern.matches(action, () => undefined))))
    throw invalidRequest(`A policy cannot name snapshot actions yet. ${problem}`);
  if (statements.some(({ conditions }) => conditions.some(({ key }) => key === IS_SNAPSHOT_KEY)))
    throw new S3Error(
      'MalformedPolicy',
      `The condition key predastore:IsSnapshot is not available yet. ${problem}`,
    );
}

/** Releases without sessions cannot read the condition keys and variables of OIDC providers either. */
function requireProviderKeysEverywhere({ sts }: ServiceParts, { statements }: Policy): void {
  const [name] = statements.flatMap(({ conditions, resources }) => [
    ...conditions.map(({ key }) => key).filter((key) => isSessionKey(key) && key !== TOKEN_ISSUE_TIME_KEY),
    ...resources.entries
      .flatMap(({ variables = [] }) => variables)
      .filter((one) => !EARLIER_VARIABLE.test(one)),
  ]);
  if (name === undefined) return;
  const problem = sts.missingSupport();
  if (problem !== undefined)
    throw new S3Error('MalformedPolicy', `The key ${name.slice(0, 300)} is not available yet. ${problem}`);
}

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
