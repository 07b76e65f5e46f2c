// Declares the IAM operations with which a tenant manages the users of its account. user-keys.ts has those
// for their access keys.

import { object, oneOf, text } from '../shape.ts';
import {
  alwaysEmpty,
  arn,
  date,
  iamChange,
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

export const deleteUser = iamWithdrawal(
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

export const {
  putPolicy: putUserPolicy,
  getPolicy: getUserPolicy,
  listPolicies: listUserPolicies,
  deletePolicy: deleteUserPolicy,
  listAttachedPolicies: listAttachedUserPolicies,
  tag: tagUser,
  untag: untagUser,
  listTags: listUserTags,
} = policyAndTagOperations('User', { UserName });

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
