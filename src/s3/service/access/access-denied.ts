// Builds the AccessDenied error. Only callers in the account that owns the bucket are given the reason.
//
// Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/troubleshoot-403-errors.html (access denied
// message examples).

import { denialOf, resourceOf, type Denial, type Refusal } from '../../../auth/authorize.ts';
import { DENY_FOR_EVERYONE, isDenyForEveryone } from '../../../auth/policy/deny-for-everyone.ts';
import { reachOfStatement } from '../../../auth/policy/statement.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';

/** Builds the error for a denied request. Callers of the owning account also get the reason. */
export function accessDenied(question: Refusal, cause?: S3Error): S3Error {
  const { caller, bucket, action } = question;
  const reason = isOfOwner(question) ? reasonFor(question) : undefined;
  if (reason === undefined) return new S3Error('AccessDenied', undefined, {}, cause);
  const user = caller.arns[0] ?? `arn:aws:iam::${caller.accountId ?? ''}:root`;
  const isOfNothing = bucket === undefined && question.resource === undefined;
  const resource = isOfNothing ? 'arn:aws:s3:::*' : resourceOf(question, action.toLowerCase());
  const message = `User: ${user} is not authorized to perform: ${action} on resource: "${resource}" ${reason}`;
  const advice = adviceFor(question);
  return new S3Error('AccessDenied', advice === undefined ? message : `${message}. ${advice}`, {}, cause);
}

function isOfOwner({ caller: { accountId }, bucket }: Refusal): boolean {
  return (
    accountId !== undefined &&
    (bucket === undefined || !('account' in bucket) || bucket.account === accountId)
  );
}

/** Undefined unless a Deny for "*" has refused a caller of the owning account. */
export function adviceFor(refusal: Refusal): string | undefined {
  const policy = refusal.access?.policy;
  if (typeof policy !== 'object' || !isOfOwner(refusal) || denialOf(refusal) !== 'resource-deny')
    return undefined;
  const action = refusal.action.toLowerCase();
  const asked = {
    action,
    resource: resourceOf(refusal, action),
    caller: refusal.caller,
    values: refusal.values,
  };
  return policy.statements.some((one) => isDenyForEveryone(one) && reachOfStatement(one, asked) !== 'none')
    ? `${DENY_FOR_EVERYONE.cause} ${DENY_FOR_EVERYONE.remedy}`
    : undefined;
}

/** The end of a sentence that says what was refused. Only the owning account may learn it. */
export function reasonFor(refusal: Refusal): string | undefined {
  return refusal.reason ?? reasonOf(denialOf(refusal), refusal.action);
}

function reasonOf(denial: Denial, action: string): string | undefined {
  return {
    'identity-deny': 'with an explicit deny in an identity-based policy',
    'resource-deny': 'with an explicit deny in a resource-based policy',
    'identity-silent': `because no identity-based policy allows the ${action} action`,
    'session-deny': 'with an explicit deny in a session policy',
    'session-silent': `because no session policy allows the ${action} action`,
    'endpoint-deny': 'with an explicit deny in a VPC endpoint policy',
    'endpoint-silent': `because no VPC endpoint policy allows the ${action} action`,
    ungranted: undefined,
  }[denial];
}
