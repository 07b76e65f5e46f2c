// Declares the IAM operations with which a tenant manages the roles of its account.

import { ROLE_DESCRIPTION } from '../iam.ts';
import { ROLE_SESSION_SECONDS } from '../roles.ts';
import { integer, object, text } from '../shape.ts';
import {
  alwaysEmpty,
  arn,
  date,
  document,
  encodedDocument,
  iamChange,
  iamEdit,
  iamWithdrawal,
  iamName,
  iamRead,
  page,
  pageReply,
  pageRequest,
  path,
  pathPrefix,
  policyAndTagOperations,
  tags,
} from './iam-shared.ts';

const RoleName = iamName(64, 'The name of the role.');
const description = text(1000, 'Free-form description.', ROLE_DESCRIPTION);
const settings = {
  Description: description.optional(),
  MaxSessionDuration: integer(
    [ROLE_SESSION_SECONDS.min, ROLE_SESSION_SECONDS.max],
    'The longest session, in seconds. Default: 3600.',
  ).optional(),
};
const Role = object({
  Path: path,
  RoleName,
  RoleId: text(128),
  Arn: arn,
  CreateDate: date,
  AssumeRolePolicyDocument: encodedDocument,
  ...settings,
  Tags: tags.optional(),
});

export const createRole = iamChange(
  'CreateRole',
  {
    about: 'Creates a role. Its sessions may do nothing until it has an inline policy.',
    request: {
      RoleName,
      Path: path.optional(),
      AssumeRolePolicyDocument: document,
      ...settings,
      Tags: tags.optional(),
    },
    reply: { Role },
  },
  'EntityAlreadyExists',
  'MalformedPolicyDocument',
);

export const getRole = iamRead('GetRole', {
  about: 'Describes a role.',
  request: { RoleName },
  reply: { Role },
});

export const listRoles = iamRead('ListRoles', {
  about: 'Lists the roles of the account, without their tags. A page of large roles ends early.',
  request: { PathPrefix: pathPrefix, ...pageRequest },
  reply: { Roles: page(Role), ...pageReply },
});

export const updateRole = iamWithdrawal('UpdateRole', {
  about: 'Changes the description or the longest session of a role.',
  request: { RoleName, ...settings },
  reply: { Role },
});

export const updateRoleDescription = iamEdit('UpdateRoleDescription', {
  about: 'Changes the description of a role.',
  request: { RoleName, Description: description },
  reply: { Role },
});

export const updateAssumeRolePolicy = iamWithdrawal(
  'UpdateAssumeRolePolicy',
  {
    about: 'Replaces the trust policy of a role. Its present sessions continue.',
    request: { RoleName, PolicyDocument: document },
    reply: {},
  },
  'MalformedPolicyDocument',
);

export const deleteRole = iamWithdrawal(
  'DeleteRole',
  {
    about: 'Deletes a role that has no inline policies, and ends its sessions.',
    request: { RoleName },
    reply: {},
  },
  'DeleteConflict',
);

export const listInstanceProfilesForRole = iamRead('ListInstanceProfilesForRole', {
  about: 'Returns an empty list, because there are no instance profiles.',
  request: { RoleName, ...pageRequest },
  reply: { InstanceProfiles: alwaysEmpty, ...pageReply },
});

export const {
  putPolicy: putRolePolicy,
  getPolicy: getRolePolicy,
  listPolicies: listRolePolicies,
  deletePolicy: deleteRolePolicy,
  listAttachedPolicies: listAttachedRolePolicies,
  tag: tagRole,
  untag: untagRole,
  listTags: listRoleTags,
} = policyAndTagOperations('Role', { RoleName });
