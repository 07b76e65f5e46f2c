// Decides whether a bucket policy is public as AWS defines it: it allows an action to all callers, without a
// condition that restricts their identity or origin.
//
// Source: "The meaning of public" in
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/access-control-block-public-access.html.

import type { Condition } from './condition.ts';
import type { Policy } from './document.ts';
import { parseIpRange } from '../../base/core/ip-range.ts';
import type { Statement } from './statement.ts';

/** Keys that fix the caller when they are compared with values without wildcards. */
const FIXING_KEYS: ReadonlySet<string> = new Set([
  ...[
    'aws:principalarn',
    'aws:principalaccount',
    'aws:principalorgid',
    'aws:userid',
    'aws:username',
    'aws:sourcearn',
  ],
  ...['aws:sourceaccount', 'aws:sourceowner', 'aws:sourcevpc', 'aws:sourcevpce', 'aws:principalorgpaths'],
  ...['s3:dataaccesspointarn', 's3:dataaccesspointaccount', 's3:x-amz-server-side-encryption-aws-kms-key-id'],
]);
/** Operators that accept only the listed values. */
const FIXING_OPERATOR =
  /^(ForAnyValue:)?(StringEquals|StringLike|StringEqualsIgnoreCase|ArnEquals|ArnLike|IpAddress)$/;
/** Address ranges that are wider than these count as public. */
const PREFIX_BITS_MIN = { 4: 8, 6: 32 } as const;

export function isPublicPolicy(policy: Policy): boolean {
  return policy.statements.some(isPublicStatement);
}

export function isPublicStatement({ effect, principals, conditions }: Statement): boolean {
  if (effect !== 'Allow' || principals === undefined) return false;
  const everyone = principals.inverted || principals.list.includesEveryone;
  return everyone && !conditions.some(fixesCaller);
}

function fixesCaller({ key, operator, wanted }: Condition): boolean {
  if (!FIXING_OPERATOR.test(operator)) return false;
  if (key === 'aws:sourceip') {
    return wanted.every((text) => {
      const range = parseIpRange(text);
      return range !== undefined && range.prefixBits >= PREFIX_BITS_MIN[range.version];
    });
  }
  return FIXING_KEYS.has(key) && wanted.every((text) => !/[*?]|\$\{/.test(text));
}
