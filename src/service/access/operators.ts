// Decides whether an access key may call admin operations over HTTP. For NATS callers, NATS permissions
// decide.
//
// Invariant: the check fails closed. It denies tenant accounts, unknown principals, policies that do not
// allow the action, and every request through a VPC endpoint.

import type { CallContext } from '../../bus/rpc/operation.ts';
import { evaluate } from '../../auth/policy/document.ts';
import type { ServiceParts } from '../handler.ts';
import { identityOf, isOfEveryAccount } from './access.ts';
import { requestValuesOf } from './request-values.ts';

/** The operator's account, here and in Spinifex. */
const OPERATOR_ACCOUNT = '000000000000';
/** `predastore:Admin`, as policies are compared. */
const ACTION = 'predastore:admin';
/** A policy that speaks of some buckets only does not speak of the cluster. */
const WHOLE_STORE = 'arn:aws:s3:::*';

export type OperatorParts = Pick<ServiceParts, 'identities' | 'everyAccountPrincipals' | 'region' | 'nowMs'>;

export async function isOperator(
  parts: OperatorParts,
  context: CallContext,
  operation: string,
): Promise<boolean> {
  if (context.origin?.endpoint !== undefined) return false;
  const identity = await identityOf(parts, context);
  if (identity === undefined) return false;
  const { caller, policies } = identity;
  if (caller.accountId !== OPERATOR_ACCOUNT && !isOfEveryAccount(parts, context)) return false;
  if (policies === undefined) return true;
  const { region, nowMs } = parts;
  const nothing = { request: {}, bucket: undefined, object: undefined };
  const values = requestValuesOf({ context, operation, identity, ...nothing, region, nowMs: nowMs() });
  const question = { action: ACTION, resource: WHOLE_STORE, caller, values };
  const verdicts = policies.map((policy) => evaluate(policy, question));
  return verdicts.includes('allow') && !verdicts.includes('deny');
}
