// Decides whether an access key may call admin operations over HTTP. For NATS callers, NATS permissions
// decide.
//
// Invariant: the check fails closed. It denies tenant accounts, unknown principals, policies that do not
// allow the action, sessions of access keys, and every request through a VPC endpoint. The policy of a role
// must name the action: `*` does not include it.

import type { CallContext } from '../../../net/bus/rpc/operation.ts';
import type { Identity } from '../../../auth/identity.ts';
import { ADMIN_ACTION, OPERATOR_ACCOUNT } from '../../../auth/operator-keys.ts';
import { evaluate } from '../../../auth/policy/document.ts';
import { isNamedByRole } from '../../../auth/sessions/role-identity.ts';
import type { ServiceParts } from '../handler.ts';
import { identityOf, isOfEveryAccount } from './access.ts';
import { requestValuesOf } from './request-values.ts';

/** A policy that covers only some buckets grants no admin operations. */
const WHOLE_STORE = 'arn:aws:s3:::*';

export type OperatorParts = Pick<
  ServiceParts,
  'identities' | 'sessions' | 'everyAccountPrincipals' | 'region' | 'nowMs'
>;

/**
 * The check at a gateway, which may have no view of the roles. A session of the operator's account passes it,
 * and the node decides (session-guard.ts).
 */
export function passesGateway(
  parts: OperatorParts,
  context: CallContext,
  operation: string,
): Promise<boolean> {
  if (context.sessionToken === undefined) return isOperator(parts, context, operation);
  return Promise.resolve(context.accountId === OPERATOR_ACCOUNT && context.origin?.endpoint === undefined);
}

export async function isOperator(
  parts: OperatorParts,
  context: CallContext,
  operation: string,
): Promise<boolean> {
  if (context.origin?.endpoint !== undefined) return false;
  const identity = await identityOf(parts, context);
  if (identity === undefined || isExcluded(identity)) return false;
  const { caller, policies } = identity;
  if (caller.accountId !== OPERATOR_ACCOUNT && !isOfEveryAccount(parts, context)) return false;
  if (policies === undefined) return true;
  const { region, nowMs } = parts;
  const nothing = { request: {}, bucket: undefined, object: undefined };
  const values = requestValuesOf({ context, operation, identity, ...nothing, region, nowMs: nowMs() });
  const question = { action: ADMIN_ACTION, resource: WHOLE_STORE, caller, values };
  if (identity.assumedRole !== undefined && !isNamedByRole(policies, question)) return false;
  const verdicts = policies.map((policy) => evaluate(policy, question));
  return verdicts.includes('allow') && !verdicts.includes('deny');
}

function isExcluded({ neverOperator, session }: Identity): boolean {
  return neverOperator === true || session?.key !== undefined;
}
