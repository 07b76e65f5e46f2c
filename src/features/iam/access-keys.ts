// Handles the IAM operations that manage the access keys of a user.
//
// Invariants:
//   1. The caller has proved its identity with a long-lived key or a role session of this store.
//   2. It sees and changes only the keys of its own user. The administrator of an account also manages
//      those of the users from CreateUser (./administrator.ts), but never those of operators.
//   3. Of a role, only a session creates keys, and only if the role's policy names the action.

import { keyIdOfArn } from '../../auth/access-keys.ts';
import type { Identity } from '../../auth/identity.ts';
import { evaluate } from '../../auth/policy/document.ts';
import { isNamedByRole } from '../../auth/sessions/role-identity.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import { deniedBecause, S3Error } from '../../contracts/s3-errors.ts';
import { accountOf, identityOf } from '../../s3/service/access/access.ts';
import { isAuthenticated } from '../../s3/service/access/bus-callers.ts';
import { callerValuesOf } from '../../s3/service/access/request-values.ts';
import { resultHandlers, type ServiceParts } from '../../s3/service/handler.ts';
import { administratorOf } from './administrator.ts';
import { existing } from './entities.ts';
import type { IamSource } from './iam-parts.ts';
import { isNameOfOtherUser, userSlot } from './user-slot.ts';
import type { KeyCaller, KeysOfUser, UserKey } from '../../s3/service/user-key-store.ts';

const DEFAULT_PAGE_KEYS = 100;

export const userKeyOperations = (parts: ServiceParts) =>
  resultHandlers({
    CreateAccessKey: async ({ UserName }, call) => {
      const keys = await authorizedKeys(parts, call, UserName);
      const key = await keys.create(() => authorizedKeys(parts, call, UserName));
      return { AccessKey: { ...described(keys, key), SecretAccessKey: key.secret, CreateDate: key.created } };
    },
    ListAccessKeys: async ({ UserName, Marker = '', MaxItems = DEFAULT_PAGE_KEYS }, call) => {
      // A read is answered before its barrier, and is not repeated for a change of the user's other keys.
      await parts.view.barrier().pass();
      const keys = await authorizedKeys(parts, call, UserName);
      const rest = keys.list().filter(({ id }) => id > Marker);
      const page = rest.slice(0, MaxItems);
      const last = rest.length > page.length ? page.at(-1) : undefined;
      return {
        AccessKeyMetadata: page.map((key) => described(keys, key)),
        IsTruncated: last !== undefined,
        ...(last && { Marker: last.id }),
      };
    },
    UpdateAccessKey: async ({ UserName, AccessKeyId, Status }, call) => {
      await (await authorizedKeys(parts, call, UserName)).setActive(AccessKeyId, Status === 'Active');
      return {};
    },
    DeleteAccessKey: async ({ UserName, AccessKeyId }, call) => {
      await (await authorizedKeys(parts, call, UserName)).delete(AccessKeyId);
      return {};
    },
  });

function described({ userName }: KeysOfUser, { id, isActive, created, expires }: UserKey) {
  const Status = isActive ? ('Active' as const) : ('Inactive' as const);
  return {
    UserName: userName,
    AccessKeyId: id,
    Status,
    ...(created !== undefined && { CreateDate: created }),
    ...(expires !== undefined && { Expiration: expires }),
  };
}

/** The keys of the named user, or of the caller's, if the caller may use the call's operation on them. */
export async function authorizedKeys(
  parts: ServiceParts & IamSource,
  call: OperationCall,
  userName: string | undefined,
): Promise<KeysOfUser> {
  const { context } = call;
  if (context.origin?.endpoint !== undefined)
    throw deniedBecause('IAM is not available through a VPC endpoint.');
  if (!isAuthenticated(context))
    throw deniedBecause('Sign the request with an access key to manage access keys.');
  const [account, identity] = [accountOf(context), await identityOf(parts, context)];
  if (account === undefined || identity === undefined) throw new S3Error('AccessDenied');
  const caller = callerOf(call, account, identity);
  const keys = parts.userKeys.keysOf(caller);
  if (userName !== undefined && userName !== keys.userName)
    return parts.userKeys.keysOf(caller, await otherUser(parts, call, userName));
  // The role is part of the path, so that a session cannot pass for a user by its name.
  const role = identity.assumedRole?.name;
  const path = role === undefined ? keys.userName : `${role}/${keys.userName}`;
  requireAllowed(parts, call, identity, `arn:aws:iam::${account}:user/${path}`);
  return keys;
}

async function otherUser(parts: ServiceParts, call: OperationCall, name: string): Promise<AccessKeyRecord> {
  const administrator = await administratorOf(parts, call);
  const slot = userSlot(administrator, name);
  if (slot.get() === undefined && (await isNameOfOtherUser(administrator, name)))
    throw deniedBecause(
      'A caller manages only its own access keys and those of users from CreateUser. Omit UserName.',
    );
  return existing(slot);
}

function callerOf({ context }: OperationCall, account: string, { session }: Identity): KeyCaller {
  if (context.sessionToken === undefined) return { account, keyId: keyIdOfArn(context.principalArn) ?? '' };
  if (session?.role !== undefined)
    return { account, sessionId: session.id, issuedMs: session.issuedMs, role: session.role };
  throw deniedBecause('The session of an access key cannot manage access keys. Sign with the key itself.');
}

function requireAllowed(
  parts: ServiceParts,
  call: OperationCall,
  identity: Identity,
  resource: string,
): void {
  const { caller, policies } = identity;
  if (policies === undefined) return;
  const { operation } = call;
  const values = callerValuesOf(parts, call, identity);
  const action = `iam:${operation}`;
  const question = { action: action.toLowerCase(), resource, caller, values };
  const verdicts = policies.map((policy) => evaluate(policy, question));
  const refusal = `User: ${caller.arns[0] ?? ''} is not authorized to perform: ${action} on resource: ${resource}`;
  if (!verdicts.includes('allow') || verdicts.includes('deny')) throw deniedBecause(refusal);
  if (operation !== 'CreateAccessKey' || identity.assumedRole === undefined) return;
  if (identity.session === undefined)
    throw deniedBecause('The access key of a role cannot create keys. Sign in again, and use that session.');
  if (!isNamedByRole(policies, question))
    throw deniedBecause(`${refusal}. The policy of the role must name this action; "*" does not include it.`);
}
