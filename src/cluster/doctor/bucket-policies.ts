// Reports the bucket policies that refuse the owner's own keys and were probably written for MinIO.

import { compileBucketAccess } from '../../auth/bucket-access.ts';
import { DENY_FOR_EVERYONE, isDenyForEveryone } from '../../auth/policy/deny-for-everyone.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { examplesOf, warning, type Check } from './check.ts';

export function checkBucketPolicies(
  buckets: readonly BucketRecord[],
  replacesMinio: boolean,
): readonly Check[] {
  const names = buckets.filter((bucket) => isSuspect(bucket, replacesMinio)).map(({ name }) => name);
  if (names.length === 0) return [];
  const detail = `A bucket policy can refuse the owner's own keys in ${examplesOf(names)}. ${DENY_FOR_EVERYONE.cause}`;
  return [warning('policies', detail, `${DENY_FOR_EVERYONE.remedy} Otherwise no change is needed.`)];
}

/** Policies for AWS often have such a Deny on purpose, but rarely without a condition in a public bucket. */
function isSuspect({ name, settings }: BucketRecord, replacesMinio: boolean): boolean {
  if (settings?.policy?.includes('Deny') !== true) return false;
  const { policy, policyIsPublic } = compileBucketAccess(name, settings);
  const denials = typeof policy === 'object' ? policy.statements.filter(isDenyForEveryone) : [];
  return denials.some(({ conditions }) => replacesMinio || (policyIsPublic && conditions.length === 0));
}
