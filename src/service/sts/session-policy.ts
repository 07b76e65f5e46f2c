// Checks the session policies of a request and combines them into the one document that a token carries.
//
// As at AWS, the inline policy and the managed policies add up, and the session gets what both their sum and
// its role allow.

import { managedStatement } from '../../auth/iam/grants.ts';
import { PolicyProblem, VERSION_WITH_VARIABLES } from '../../auth/policy/document.ts';
import { openEnforceable } from '../../auth/policy/enforceable.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';

/** Undefined if the request does not restrict its session. */
export function sessionPolicyOf({
  Policy: text,
  PolicyArns: arns = [],
}: Pick<RequestOf<'AssumeRole'>, 'Policy' | 'PolicyArns'>): string | undefined {
  if (text === undefined && arns.length === 0) return undefined;
  const { version, statements } =
    text === undefined ? { version: VERSION_WITH_VARIABLES, statements: [] } : inlinePolicyOf(text);
  const managed = arns.map(({ arn }) => managedStatement(arn) ?? unknownPolicy());
  return JSON.stringify({ Version: version, Statement: [...statements, ...managed] });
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
