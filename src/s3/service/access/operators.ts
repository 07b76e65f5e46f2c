// Decides whether an access key may call admin operations over HTTP. For NATS callers, NATS permissions
// decide.
//
// Invariant: the check fails closed. It denies tenant accounts, unknown principals, policies that do not
// allow the action, sessions of access keys, and every request through a VPC endpoint. The policy of a role
// must name the action: `*` does not include it.

import { deniedBecause } from '../../../contracts/s3-errors.ts';
import type { CallContext, OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { Identity } from '../../../auth/identity.ts';
import { ADMIN_ACTION, OPERATOR_ACCOUNT } from '../../../auth/operator-keys.ts';
import { evaluate } from '../../../auth/policy/document.ts';
import { isNamedByRole } from '../../../auth/sessions/role-identity.ts';
import type { ServiceParts } from '../handler.ts';
import { identityOf, isOfEveryAccount } from './access.ts';
import { callerValuesOf } from './request-values.ts';

/** A policy that covers only some buckets grants no admin operations. */
const WHOLE_STORE = 'arn:aws:s3:::*';

export type OperatorParts = Parameters<typeof identityOf>[0] &
  Pick<ServiceParts, 'everyAccountPrincipals' | 'region' | 'nowMs'>;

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
  if (identity.caller.accountId !== OPERATOR_ACCOUNT && !isOfEveryAccount(parts, context)) return false;
  return allows(parts, { context, operation }, identity, { action: ADMIN_ACTION, resource: WHOLE_STORE });
}

/** For what an operator's session may do only if its role names a further action. */
export async function requireNamedByRole(
  parts: OperatorParts,
  call: OperationCall,
  action: string,
  resource = WHOLE_STORE,
): Promise<void> {
  const identity = await identityOf(parts, call.context);
  const wanted = { action: action.toLowerCase(), resource };
  if (identity?.assumedRole !== undefined && allows(parts, call, identity, wanted)) return;
  throw deniedBecause(
    `A session can call ${call.operation} only if the policy of its role names ${action} on ${resource}.`,
  );
}

function allows(
  parts: OperatorParts,
  call: Pick<OperationCall, 'context' | 'operation'>,
  identity: Identity,
  wanted: { readonly action: string; readonly resource: string },
): boolean {
  const { caller, policies } = identity;
  if (policies === undefined) return true;
  const question = { ...wanted, caller, values: callerValuesOf(parts, call, identity) };
  if (identity.assumedRole !== undefined && !isNamedByRole(policies, question)) return false;
  const verdicts = policies.map((policy) => evaluate(policy, question));
  return verdicts.includes('allow') && !verdicts.includes('deny');
}

function isExcluded({ neverOperator, session }: Identity): boolean {
  return neverOperator === true || session?.key !== undefined;
}
