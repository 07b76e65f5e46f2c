// Recognizes and explains a Deny for the principal "*". MinIO applies a bucket policy to anonymous requests
// only, so a policy that was written for it can refuse the bucket's owner here.

import type { ConditionText } from './condition.ts';
import type { Statement } from './statement.ts';

/** MinIO accepts the key only in lower case. */
export const ONLY_ANONYMOUS: ConditionText = {
  operator: 'StringEquals',
  key: 'aws:principaltype',
  wanted: ['Anonymous'],
};

export const DENY_FOR_EVERYONE = {
  cause: 'A Deny for the principal "*" also applies to signed requests, as at AWS and unlike at MinIO.',
  // With the condition in the Deny alone, a key of any account would get all that the policy allows to "*".
  remedy:
    'If the policy is meant only for anonymous requests, add "Condition": {"StringEquals": {"aws:principaltype": "Anonymous"}} to each Allow and Deny for "*".',
} as const;

/** The author of a statement with one of these keys has considered signed requests. */
const CALLER_KEY = /^(aws:(principal|userid|username|sourcevpc)|s3:(authtype|signature)|predastore:)/;

export function isDenyForEveryone({ effect, principals, conditions }: Statement): boolean {
  const isForEveryone = principals?.inverted === false && principals.list.includesEveryone;
  return effect === 'Deny' && isForEveryone && !conditions.some(({ key }) => CALLER_KEY.test(key));
}
