// Declares the IAM operations with which a tenant manages the users of its account. user-keys.ts has those
// for their access keys.

import { object, oneOf, text } from '../shape.ts';
import {
  alwaysEmpty,
  arn,
  date,
  document,
  encodedDocument,
  iamChange,
  iamName,
  iamRead,
  page,
  pageReply,
  pageRequest,
  path,
  pathPrefix,
  policyName,
  tagKeys,
  tags,
} from './iam-shared.ts';

const UserName = iamName(128, 'The name of the user. For a key that an operator created, its id.');
const User = object(
  {
    Path: path,
    UserName,
    UserId: text(256),
    Arn: arn,
    CreateDate: date.optional(),
    Tags: tags.optional(),
  },
  'A user of the configuration file has no CreateDate.',
);

export const createUser = iamChange(
  'CreateUser',
  {
    about: 'Creates a user. It has no access keys and no permissions.',
    request: {
      UserName: iamName(64, 'Unique in the account, whatever its case.'),
      Path: path.optional(),
      Tags: tags.optional(),
    },
    reply: { User },
  },
  'EntityAlreadyExists',
);

export const getUser = iamRead('GetUser', {
  about: "Describes a user, by default the caller's own.",
  request: { UserName: UserName.optional() },
  reply: { User },
});

export const listUsers = iamRead('ListUsers', {
  about: 'Lists the users that CreateUser has created in the account, without their tags.',
  request: { PathPrefix: pathPrefix, ...pageRequest },
  reply: { Users: page(User), ...pageReply },
});

export const deleteUser = iamChange(
  'DeleteUser',
  {
    about:
      'Deletes a user that has no access keys and no inline policies. Ends its role sessions and their keys, and the grants of bucket policies that name it.',
    request: { UserName },
    reply: {},
  },
  'DeleteConflict',
);

export const listGroupsForUser = iamRead('ListGroupsForUser', {
  about: 'Returns an empty list, because there are no groups.',
  request: { UserName, ...pageRequest },
  reply: { Groups: alwaysEmpty, ...pageReply },
});

export const putUserPolicy = iamChange(
  'PutUserPolicy',
  {
    about: 'Adds or replaces an inline policy of a user. It applies on every node at once.',
    request: { UserName, PolicyName: policyName, PolicyDocument: document },
    reply: {},
  },
  'MalformedPolicyDocument',
);

export const getUserPolicy = iamRead('GetUserPolicy', {
  about: 'Returns an inline policy of a user.',
  request: { UserName, PolicyName: policyName },
  reply: { UserName, PolicyName: policyName, PolicyDocument: encodedDocument },
});

export const listUserPolicies = iamRead('ListUserPolicies', {
  about: 'Lists the names of the inline policies of a user.',
  request: { UserName, ...pageRequest },
  reply: { PolicyNames: page(policyName), ...pageReply },
});

export const deleteUserPolicy = iamChange('DeleteUserPolicy', {
  about: 'Deletes an inline policy of a user.',
  request: { UserName, PolicyName: policyName },
  reply: {},
});

export const listAttachedUserPolicies = iamRead('ListAttachedUserPolicies', {
  about: 'Returns an empty list, because there are no managed policies.',
  request: { UserName, PathPrefix: pathPrefix, ...pageRequest },
  reply: { AttachedPolicies: alwaysEmpty, ...pageReply },
});

export const tagUser = iamChange('TagUser', {
  about: 'Adds tags to a user, or replaces their values.',
  request: { UserName, Tags: tags },
  reply: {},
});

export const untagUser = iamChange('UntagUser', {
  about: 'Removes tags from a user.',
  request: { UserName, TagKeys: tagKeys },
  reply: {},
});

export const listUserTags = iamRead('ListUserTags', {
  about: 'Lists the tags of a user.',
  request: { UserName, ...pageRequest },
  reply: { Tags: tags, ...pageReply },
});

export const getAccessKeyLastUsed = iamRead('GetAccessKeyLastUsed', {
  about:
    "Says when an access key last signed a request. The key is of the caller's user, or of one from CreateUser.",
  request: { AccessKeyId: text([3, 128], 'The id of the key.', '^[A-Za-z0-9._@+-]+$') },
  reply: {
    UserName,
    AccessKeyLastUsed: object(
      { LastUsedDate: date.optional(), ServiceName: oneOf(['s3', 'sts', 'iam', 'N/A']), Region: text(64) },
      'Without a recorded use there is no date, and the other two are `N/A`.',
    ),
  },
});
