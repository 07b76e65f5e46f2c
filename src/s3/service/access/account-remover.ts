// Decides whether a request is part of the removal of a Spinifex account. Such a request is not subject to
// what the account has configured, except for locks.
//
// Invariants:
//   1. Only an unrestricted `every_account` key of the system account qualifies, and none of its sessions.
//   2. The account's record is read from Spinifex during the request, and must say TERMINATING. A missing or
//      unreadable record does not, and neither does a failure to read it.

import type { CallContext, OperationCall } from '../../../net/bus/rpc/operation.ts';
import { messageOf } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';

export interface AccountRemoval {
  /** The ARNs of the keys that may remove accounts. */
  readonly principals: ReadonlySet<string>;
  /** Reads the account's record, without a cache. Rejects if Spinifex's NATS system does not answer. */
  readonly isTerminating: (account: string) => Promise<boolean>;
  readonly logger: Logger;
}

interface Parts {
  readonly accountRemoval: AccountRemoval | undefined;
}

/** A request that checks many keys reads the record once. */
const answers = new WeakMap<OperationCall, { readonly account: string; readonly answer: Promise<boolean> }>();

export function isRemover({ principals }: AccountRemoval, context: CallContext): boolean {
  const { principalArn = '', sessionToken, origin } = context;
  return principals.has(principalArn) && sessionToken === undefined && origin?.endpoint === undefined;
}

/** False if the state of the account is unknown, so that the request continues as an ordinary one. */
export function isRemoving(
  { accountRemoval: removal }: Parts,
  call: OperationCall,
  account: string,
): Promise<boolean> {
  if (removal === undefined || account === call.context.accountId || !isRemover(removal, call.context))
    return Promise.resolve(false);
  const known = answers.get(call);
  if (known?.account === account) return known.answer;
  const answer = removal.isTerminating(account).catch((error: unknown) => {
    removal.logger.warn('the state of an account cannot be read', { account, reason: messageOf(error) });
    return false;
  });
  answers.set(call, { account, answer });
  return answer;
}
