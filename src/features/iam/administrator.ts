// Decides who may manage the users, roles and OIDC providers of an account, and wraps the handlers in that
// decision.
//
// A caller who writes a policy or a trust policy can permanently obtain every right of the account. So it
// must have those rights already: it is a long-lived key of this store without a policy and without an
// expiry. No policy and no session grants these operations (docs/internals/decisions/0049-user-keys.md).

import { keyIdOfArn } from '../../auth/access-keys.ts';
import { expiryOf } from '../../auth/identity.ts';
import type { OperationCall, OperationHandler } from '../../net/bus/rpc/operation.ts';
import { operations, type OperationName, type RequestOf } from '../../contracts/operations.ts';
import { deniedBecause, S3Error } from '../../contracts/s3-errors.ts';
import { identityOf } from '../../s3/service/access/access.ts';
import { isAuthenticated } from '../../s3/service/access/bus-callers.ts';
import { mapHandlers, untyped, type Result, type ServiceParts } from '../../s3/service/handler.ts';
import type { IamParts, IamSource } from './iam-parts.ts';

export interface Administrator {
  readonly parts: ServiceParts;
  readonly iam: IamParts;
  /** Every record that the call reads or changes belongs to this account. */
  readonly account: string;
  readonly keyId: string;
  /** Throws if the caller has lost its rights since the call began. */
  readonly confirm: () => Promise<unknown>;
}

type Handler<Name extends OperationName> = (
  request: Readonly<RequestOf<Name>>,
  administrator: Administrator,
) => Result<Name> | Promise<Result<Name>>;

/** The members of a request that name what it changes. */
const LOGGED_MEMBERS = ['RoleName', 'UserName', 'PolicyName', 'Url', 'OpenIDConnectProviderArn'];

export function administratorHandlers<Names extends OperationName>(
  parts: ServiceParts & IamSource,
  handlers: { readonly [Name in Names]: Handler<Name> },
): Record<Names, OperationHandler> {
  return mapHandlers<Names, unknown>(handlers, (_, name) =>
    untyped<Names>(async (request, call) => {
      const administrator = await administratorOf(parts, call);
      const result = await handlers[name](request, administrator);
      if (!operations[name].readOnly) logChange(administrator, call);
      return { result };
    }),
  );
}

/** Throws `AccessDenied` for every other caller. */
export async function administratorOf(
  parts: ServiceParts & IamSource,
  call: OperationCall,
): Promise<Administrator> {
  const { iam } = parts;
  const { context } = call;
  const { readOnly } = operations[call.operation as OperationName];
  const [account, keyId] = [context.accountId, keyIdOfArn(context.principalArn)];
  if (context.origin?.endpoint !== undefined)
    throw deniedBecause('IAM is not available through a VPC endpoint.');
  if (iam === undefined || account === undefined || keyId === undefined) throw denied(call);
  const confirm = async (): Promise<void> => {
    if (!(await hasAllRights(parts, iam, call, keyId))) throw denied(call);
  };
  // A read is not repeated when the record of another user changes, so it passes its barrier first.
  if (readOnly) await parts.view.barrier().pass();
  await confirm();
  return { parts, iam, account, keyId, confirm };
}

async function hasAllRights(
  parts: ServiceParts,
  { ownKeys }: IamParts,
  { context }: OperationCall,
  keyId: string,
): Promise<boolean> {
  const identity = isAuthenticated(context) ? await identityOf(parts, context) : undefined;
  if (identity === undefined || identity.policies !== undefined || expiryOf(identity) !== undefined)
    return false;
  return (await ownKeys.find(keyId))?.principalArn === context.principalArn;
}

function denied({ context, operation }: OperationCall): S3Error {
  return deniedBecause(
    `User: ${context.principalArn ?? 'anonymous'} is not authorized to perform: iam:${operation}. Sign with a long-lived access key of the account that has no policy and no expiry.`,
  );
}

function logChange({ iam, account, keyId }: Administrator, { operation, parameters }: OperationCall): void {
  const names = LOGGED_MEMBERS.flatMap((member) => parameters[member] ?? []);
  iam.logger.info('a tenant changed its identities', { operation, names, account, by: keyId });
}
