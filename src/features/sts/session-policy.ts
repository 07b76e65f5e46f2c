// Checks the session policies of a request and combines them into the one document that a token carries.
//
// As at AWS, the inline policy and the managed policies add up, and the session gets what both their sum and
// its role allow.

import { MANAGED_BY_AWS } from '../../auth/iam/grants.ts';
import { PolicyProblem, VERSION_WITH_VARIABLES } from '../../auth/policy/document.ts';
import { openEnforceable } from '../../auth/policy/enforceable.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';

type Policies = Pick<RequestOf<'AssumeRole'>, 'Policy' | 'PolicyArns'>;

/**
 * The policies of AWS that grant S3 permissions.
 *
 * Source: https://docs.aws.amazon.com/aws-managed-policy/latest/reference/
 */
const MANAGED_ACTIONS: ReadonlyMap<string, readonly string[]> = new Map([
  [`${MANAGED_BY_AWS}AdministratorAccess`, ['*']],
  [`${MANAGED_BY_AWS}AmazonS3FullAccess`, ['s3:*']],
  [`${MANAGED_BY_AWS}AmazonS3ReadOnlyAccess`, ['s3:Get*', 's3:List*', 's3:Describe*']],
]);

/** Undefined if the request does not restrict its session. */
export function sessionPolicyOf(request: Policies): string | undefined {
  return request.Policy === undefined && !request.PolicyArns?.length ? undefined : combined(request);
}

/**
 * As at AWS, a federated user may do nothing without a policy, and never manages keys or assumes roles.
 * Policies see the user as its key, so one that names the user's id would give all users the same rights.
 */
export function federationPolicyOf(request: Policies): string {
  const policy = combined(request, { Effect: 'Deny', Action: ['iam:*', 'sts:*'], Resource: '*' });
  if (!/aws:user(id|name)/i.test(policy)) return policy;
  throw new S3Error(
    'MalformedPolicyDocument',
    'aws:userid and aws:username are the same for all federated users of a key. Write the name into the policy.',
  );
}

function combined({ Policy: text, PolicyArns: arns = [] }: Policies, ...more: readonly object[]): string {
  const { version, statements } =
    text === undefined ? { version: VERSION_WITH_VARIABLES, statements: [] } : inlinePolicyOf(text);
  const managed = arns.map(({ arn }) => ({
    Effect: 'Allow',
    Action: MANAGED_ACTIONS.get(arn) ?? unknownPolicy(),
    Resource: '*',
  }));
  return JSON.stringify({ Version: version, Statement: [...statements, ...managed, ...more] });
}

/** A statement that cannot be enforced as it is written is refused now, instead of denying requests later. */
function inlinePolicyOf(text: string): ReturnType<typeof openEnforceable> {
  try {
    return openEnforceable(text);
  } catch (error) {
    if (error instanceof PolicyProblem)
      throw new S3Error('MalformedPolicyDocument', error.message, {}, error);
    throw error;
  }
}

function unknownPolicy(): never {
  throw new S3Error(
    'MalformedPolicyDocument',
    'PolicyArns can name only AdministratorAccess, AmazonS3FullAccess and AmazonS3ReadOnlyAccess, each after arn:aws:iam::aws:policy/. Pass any other policy as Policy.',
  );
}
