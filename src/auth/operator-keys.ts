// Names the account and the action of operators, and recognizes the access keys that may have them.
// service/access/operators.ts decides each request.

import type { AccessKeyRecord } from '../contracts/records.ts';
import { parseIdentityPolicy, PolicyProblem } from './policy/document.ts';
import { mayAllowAnonymous } from './policy/statement.ts';

/** The operator's account, here and in Spinifex. */
export const OPERATOR_ACCOUNT = '000000000000';
/** `predastore:Admin` in lower case, which is how actions are compared. */
export const ADMIN_ACTION = 'predastore:admin';

/** Whether the key may call the admin API under some condition. True if its policy cannot be read. */
export function mayBeOperatorKey({
  account,
  derived,
  iam,
  policy,
}: Pick<AccessKeyRecord, 'account' | 'derived' | 'iam' | 'policy'>): boolean {
  if (account !== OPERATOR_ACCOUNT || derived !== undefined || iam !== undefined) return false;
  if (policy === undefined) return true;
  try {
    // The statements of an identity policy name no principal, so the caller does not matter.
    return parseIdentityPolicy(policy).statements.some((one) => mayAllowAnonymous(one, ADMIN_ACTION));
  } catch (error) {
    if (error instanceof PolicyProblem) return true;
    throw error;
  }
}
