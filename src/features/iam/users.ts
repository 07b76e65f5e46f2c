// Handles the IAM operations on users. access-keys.ts handles those that change their access
// keys.

import { principalArnOf } from '../../auth/credentials.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import {
  IMPORTED_USER_POLICIES_BYTES_MAX,
  IMPORTED_USERS_MAX,
  NAMED_BUCKETS_MAX,
} from '../../contracts/accounts.ts';
import { importedKeyOf, userIdOf, userRecordId } from '../../contracts/iam.ts';
import { isFirstKeyOf } from '../../contracts/key-derivation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import { S3Error, validationError } from '../../contracts/s3-errors.ts';
import { ACCESS_KEYS_MAX } from '../../base/core/limits.ts';
import { identityOf } from '../../s3/service/access/access.ts';
import { resultHandlers, type Result, type ServiceParts } from '../../s3/service/handler.ts';
import { authorizedKeys } from './access-keys.ts';
import { administratorHandlers, administratorOf, type Administrator } from './administrator.ts';
import {
  alreadyExists,
  changeEntity,
  changeTags,
  createEntity,
  emptyPage,
  existing,
  listTags,
  noSuchEntity,
  pageOf,
  requireRootPath,
  tagsOf,
} from './entities.ts';
import type { IamSource } from './iam-parts.ts';
import {
  deletePolicy,
  getPolicy,
  listPolicies,
  newIdentity,
  putPolicy,
  requireNoPolicies,
} from './inline-policies.ts';
import { grantingBuckets } from '../keys/user-grants.ts';
import { isNameOfOtherUser, userSlot } from './user-slot.ts';

const USERS_PER_ACCOUNT_MAX = 500;
const CLUSTER_RECORDS_MAX = ACCESS_KEYS_MAX * 0.9;
/** Deleting a user stores a revocation, which is never refused. At this number, tenants create no users. */
const CLUSTER_REVOCATIONS_MAX = 9_000;
/** AWS's quota. */
const POLICY_BYTES_MAX = 2_048;

type Parts = ServiceParts & IamSource;

export const iamUserOperations = (parts: Parts) => ({
  ...resultHandlers({
    GetUser: ({ UserName }, call) => getUser(parts, call, UserName),
    GetAccessKeyLastUsed: ({ AccessKeyId }, call) => getLastUse(parts, call, AccessKeyId),
  }),
  ...administratorHandlers(parts, {
    CreateUser: (request, caller) => {
      if (caller.iam.revokedSessions.count() >= CLUSTER_REVOCATIONS_MAX)
        throw new S3Error(
          'LimitExceeded',
          'The cluster has too many recent revocations. Try again later, or ask its operator to run predastore user add.',
        );
      return createUser(request, caller);
    },
    ListUsers: (request, caller) =>
      pageOf('Users', usersOf(caller).map(described), (user) => user.UserName, request),
    DeleteUser: ({ UserName }, caller) => deleteUser(caller, UserName),
    PutUserPolicy: (request, caller) => {
      const slot = userSlot(caller, request.UserName);
      return putPolicy(
        slot,
        request,
        isImported(slot.get()) ? IMPORTED_USER_POLICIES_BYTES_MAX : POLICY_BYTES_MAX,
      );
    },
    GetUserPolicy: ({ UserName, PolicyName }, caller) => ({
      UserName,
      ...getPolicy(userSlot(caller, UserName), PolicyName),
    }),
    ListUserPolicies: (request, caller) => listPolicies(userSlot(caller, request.UserName), request),
    DeleteUserPolicy: ({ UserName, PolicyName }, caller) =>
      deletePolicy(userSlot(caller, UserName), PolicyName),
    ListAttachedUserPolicies: ({ UserName }, caller) =>
      emptyPage('AttachedPolicies', userSlot(caller, UserName)),
    ListGroupsForUser: ({ UserName }, caller) => emptyPage('Groups', userSlot(caller, UserName)),
    TagUser: (request, caller) => changeTags(userSlot(caller, request.UserName), request),
    UntagUser: (request, caller) => changeTags(userSlot(caller, request.UserName), request),
    ListUserTags: (request, caller) => listTags(userSlot(caller, request.UserName), request),
  }),
});

export async function createUser(
  { UserName: name, Path, Tags }: Readonly<RequestOf<'CreateUser'>>,
  caller: Administrator,
  marks: Pick<AccessKeyRecord, 'awaitsImport'> = {},
): Promise<Result<'CreateUser'>> {
  const { parts, iam, account } = caller;
  const slot = userSlot(caller, name);
  requireRootPath(Path);
  const user: AccessKeyRecord = {
    v: 2,
    id: userRecordId(account, name),
    account,
    name,
    secret: '',
    status: 'deleted',
    created: new Date(parts.nowMs()).toISOString(),
    ...newIdentity(caller, Tags),
    ...marks,
  };
  if (await isNameOfOtherUser(caller, name)) throw alreadyExists(slot.title);
  await createEntity(caller, slot, user, {
    noun: 'users',
    accountMax: isImported(user) ? IMPORTED_USERS_MAX : USERS_PER_ACCOUNT_MAX,
    clusterMax: CLUSTER_RECORDS_MAX,
    inAccount: () => usersOf(caller).filter((other) => isImported(other) === isImported(user)).length,
    inCluster: () => iam.keys.count(),
  });
  const buckets = grantingBuckets(caller, user).map((bucket) => bucket.name);
  if (buckets.length > 0)
    iam.logger.warn('bucket policies already grant access to the name of a new user', {
      account,
      name,
      buckets: buckets.slice(0, NAMED_BUCKETS_MAX),
    });
  return describedWithTags(user);
}

async function deleteUser(caller: Administrator, name: string): Promise<Record<string, never>> {
  const { parts, iam } = caller;
  const slot = userSlot(caller, name);
  const requireUnused = (user: AccessKeyRecord): void => {
    if (user.iam !== undefined) requireNoPolicies(user.iam);
    if (iam.keys.ofAccount(user.account).some((key) => isFirstKeyOf(key, user)))
      throw new S3Error('DeleteConflict', 'Cannot delete entity, must delete access keys first.');
  };
  await parts.view.barrier().pass();
  const user = existing(slot);
  requireUnused(user);
  await iam.removal.end(parts, user);
  await changeEntity(slot, (current) => {
    if (current.created !== user.created) throw noSuchEntity(slot.title);
    requireUnused(current);
    return undefined;
  });
  return {};
}

async function getUser(
  parts: Parts,
  call: OperationCall,
  name: string | undefined,
): Promise<Result<'GetUser'>> {
  const own = (await identityOf(parts, call.context))?.userName;
  if (name !== undefined && name !== own)
    return describedWithTags(existing(userSlot(await administratorOf(parts, call), name)));
  const { account, userName, record } = await authorizedKeys(parts, call, name);
  if (own === undefined)
    throw validationError('Must specify userName when calling with non-User credentials');
  if (record?.iam !== undefined) return describedWithTags(record);
  const user = { Path: '/', UserName: userName, UserId: userName, Arn: principalArnOf(account, userName) };
  return { User: { ...user, ...(record && { CreateDate: record.created }) } };
}

async function getLastUse(
  parts: Parts,
  call: OperationCall,
  id: string,
): Promise<Result<'GetAccessKeyLastUsed'>> {
  const { iam, view, region } = parts;
  await view.barrier().pass();
  const user = iam?.keys.get(iam.keys.get(id)?.derived?.user ?? '');
  const isNamed = user?.iam !== undefined && user.account === call.context.accountId;
  const keys = await authorizedKeys(parts, call, isNamed ? user.name : undefined);
  if (!keys.list().some((key) => key.id === id)) throw noSuchEntity(`Access Key with id ${id}`);
  const use = await iam?.keyUses.lastUseOf(keys.account, id);
  const AccessKeyLastUsed =
    use === undefined
      ? { ServiceName: 'N/A' as const, Region: 'N/A' }
      : { LastUsedDate: new Date(use.atMs).toISOString(), ServiceName: use.service, Region: region };
  return { UserName: keys.userName, AccessKeyLastUsed };
}

function usersOf({ iam, account }: Administrator): readonly AccessKeyRecord[] {
  return iam.keys.ofAccount(account).filter((record) => record.iam !== undefined);
}

function isImported(user: AccessKeyRecord | undefined): boolean {
  return importedKeyOf(user) !== undefined;
}

function described(user: AccessKeyRecord): ReplyOf<'GetUser'>['User'] {
  const { account, name, created } = user;
  return {
    Path: '/',
    UserName: name,
    UserId: userIdOf(user),
    Arn: principalArnOf(account, name),
    CreateDate: created,
  };
}

function describedWithTags(user: AccessKeyRecord): Result<'GetUser'> {
  return { User: { ...described(user), ...tagsOf(user) } };
}
