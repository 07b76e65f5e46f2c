// Handles the IAM operations on roles.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { roleArn, ROLES_MAX, type RoleRecord } from '../../contracts/roles.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import type { Result, ServiceParts } from '../../s3/service/handler.ts';
import { administratorHandlers, type Administrator } from './administrator.ts';
import {
  alreadyExists,
  changeEntity,
  changeTags,
  createEntity,
  emptyPage,
  existing,
  listTags,
  pageOf,
  requireRootPath,
  tagsOf,
  type Slot,
} from './entities.ts';
import {
  compactDocument,
  deletePolicy,
  encodedDocument,
  getPolicy,
  listPolicies,
  malformed,
  newIdentity,
  putPolicy,
  requireNoPolicies,
} from './inline-policies.ts';

const ROLES_PER_ACCOUNT_MAX = 250;
const CLUSTER_ROLES_MAX = ROLES_MAX * 0.9;
/** AWS's quotas. */
const POLICY_BYTES_MAX = 10_240;
const TRUST_POLICY_BYTES_MAX = 4_096;

type Settings = Readonly<RequestOf<'UpdateRole'>> & { readonly AssumeRolePolicyDocument?: string };

export const iamRoleOperations = (parts: ServiceParts) =>
  administratorHandlers(parts, {
    CreateRole: createRole,
    GetRole: ({ RoleName }, caller) => describedWithTags(existing(slotOf(caller, RoleName))),
    ListRoles: (request, caller) =>
      pageOf('Roles', rolesOf(caller).map(described), (role) => role.RoleName, request),
    UpdateRole: updateRole,
    UpdateRoleDescription: updateRole,
    UpdateAssumeRolePolicy: async ({ RoleName, PolicyDocument }, caller) => {
      await updateRole({ RoleName, AssumeRolePolicyDocument: PolicyDocument }, caller);
      return {};
    },
    DeleteRole: async ({ RoleName }, caller) => {
      await changeEntity(slotOf(caller, RoleName), ({ iam }) => {
        requireNoPolicies(iam);
        return undefined;
      });
      return {};
    },
    PutRolePolicy: (request, caller) =>
      putPolicy(slotOf(caller, request.RoleName), request, POLICY_BYTES_MAX),
    GetRolePolicy: ({ RoleName, PolicyName }, caller) => ({
      RoleName,
      ...getPolicy(slotOf(caller, RoleName), PolicyName),
    }),
    ListRolePolicies: (request, caller) => listPolicies(slotOf(caller, request.RoleName), request),
    DeleteRolePolicy: ({ RoleName, PolicyName }, caller) =>
      deletePolicy(slotOf(caller, RoleName), PolicyName),
    ListAttachedRolePolicies: ({ RoleName }, caller) =>
      emptyPage('AttachedPolicies', slotOf(caller, RoleName)),
    ListInstanceProfilesForRole: ({ RoleName }, caller) =>
      emptyPage('InstanceProfiles', slotOf(caller, RoleName)),
    TagRole: (request, caller) => changeTags(slotOf(caller, request.RoleName), request),
    UntagRole: (request, caller) => changeTags(slotOf(caller, request.RoleName), request),
    ListRoleTags: (request, caller) => listTags(slotOf(caller, request.RoleName), request),
  });

async function createRole(
  request: Readonly<RequestOf<'CreateRole'>>,
  caller: Administrator,
): Promise<Result<'CreateRole'>> {
  const { parts, iam, account } = caller;
  const { RoleName: name } = request;
  const slot = exactSlot(caller, name);
  requireRootPath(request.Path);
  const blank = { ...iam.roleRules.newRole({ account, name }), ...newIdentity(caller, request.Tags) };
  const role = withSettings(caller, blank, request);
  // Only Spinifex resolves the ARN of an assumed role.
  const ofSpinifex = await parts.identities.identityOf(
    account,
    `arn:aws:sts::${account}:assumed-role/${name}/any`,
  );
  if (ofSpinifex !== undefined || rolesLike(caller, name).length > 0) throw alreadyExists(slot.title);
  await createEntity(caller, slot, role, {
    noun: 'roles',
    accountMax: ROLES_PER_ACCOUNT_MAX,
    clusterMax: CLUSTER_ROLES_MAX,
    inAccount: () => rolesOf(caller).filter((other) => other.iam !== undefined).length,
    inCluster: () => iam.roles.list().length,
  });
  return describedWithTags(role);
}

/** AWS's UpdateRole has an empty result, whose element SDKs require. Returning the role provides it. */
async function updateRole(settings: Settings, caller: Administrator): Promise<Result<'UpdateRole'>> {
  const slot = slotOf(caller, settings.RoleName);
  await changeEntity(slot, (before) => withSettings(caller, before, settings));
  return describedWithTags(existing(slot));
}

function withSettings({ iam, account }: Administrator, before: RoleRecord, settings: Settings): RoleRecord {
  const { Description, MaxSessionDuration, AssumeRolePolicyDocument: trust } = settings;
  const request = {
    account,
    name: before.name,
    description: Description ?? before.description,
    max_session_seconds: MaxSessionDuration ?? before.maxSessionSeconds,
    ...(trust !== undefined && { trust_policy: compactDocument(trust, TRUST_POLICY_BYTES_MAX) }),
  };
  try {
    return iam.roleRules.withSettings(before, request);
  } catch (error) {
    // The schema has checked the other settings.
    throw isS3Error(error) ? malformed(error.message, error) : error;
  }
}

/** As at AWS, the case of the name is ignored, unless an operator's roles differ only in it. */
function slotOf(caller: Administrator, wanted: string): Slot<RoleRecord> {
  const [first, second] = rolesLike(caller, wanted);
  return exactSlot(caller, first !== undefined && second === undefined ? first.name : wanted);
}

function exactSlot({ iam: { roles }, account }: Administrator, name: string): Slot<RoleRecord> {
  return {
    title: `role with name ${name}`,
    get: () => roles.get(account, name),
    change: (changed) => roles.change(account, name, changed),
  };
}

function rolesOf({ iam, account }: Administrator): readonly RoleRecord[] {
  return iam.roles.list().filter((role) => role.account === account);
}

function rolesLike(caller: Administrator, name: string): readonly RoleRecord[] {
  return rolesOf(caller).filter((role) => role.name.toLowerCase() === name.toLowerCase());
}

function described(role: RoleRecord): ReplyOf<'GetRole'>['Role'] {
  return {
    Path: '/',
    RoleName: role.name,
    RoleId: role.id,
    Arn: roleArn(role),
    CreateDate: role.created,
    AssumeRolePolicyDocument: encodedDocument(role.trustPolicy),
    ...(role.description !== '' && { Description: role.description }),
    MaxSessionDuration: role.maxSessionSeconds,
  };
}

function describedWithTags(role: RoleRecord): Result<'GetRole'> {
  return { Role: { ...described(role), ...tagsOf(role) } };
}
