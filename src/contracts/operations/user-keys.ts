// Declares the operations that manage the access keys of a user. The names are those of AWS IAM.

import { operation } from '../declaration.ts';
import { flag, integer, list, object, oneOf, text } from '../shape.ts';

const PAGE_MAX = 1000;

const ownName = text(
  [1, 128],
  "The caller's own user, which is the default, or one from CreateUser.",
).optional();
const accessKeyId = text([3, 128], 'The id of the key.', '^[A-Za-z0-9._@+-]+$');
const status = oneOf(['Active', 'Inactive'], 'Requests that are signed with an inactive key are refused.');
const accessKey = {
  UserName: text(
    [1, 128],
    "The name from CreateUser, or the id of the user's first key. For the key of a role, the session name.",
  ),
  AccessKeyId: accessKeyId,
  Status: status,
  Expiration: text(64, 'An extension: when the key expires, ISO 8601.').optional(),
};
const created = text(64, 'ISO 8601.');
const CHANGE_ERRORS = [
  'InsufficientStorage',
  'InvalidRequest',
  'NoSuchEntity',
  'ServiceUnavailable',
  'UnmodifiableEntity',
] as const;

export const createAccessKey = operation('CreateAccessKey', {
  kind: 'change',
  about:
    "Creates another access key for a user. It shares that user's permissions and expiry. The key of a role expires after the role's limit.",
  support: { remark: 'IAM; at most 10 for a user' },
  action: 'iam:CreateAccessKey',
  returnsSecret: true,
  errors: ['InsufficientStorage', 'InvalidRequest', 'LimitExceeded', 'NoSuchEntity', 'ServiceUnavailable'],
  request: { UserName: ownName },
  reply: {
    AccessKey: object({
      ...accessKey,
      SecretAccessKey: text(128, 'Returned only in this reply.'),
      CreateDate: created,
    }),
  },
});

export const listAccessKeys = operation('ListAccessKeys', {
  kind: 'read-access-keys',
  about: 'Lists the access keys of a user, without their secrets.',
  action: 'iam:ListAccessKeys',
  errors: ['NoSuchEntity', 'ServiceUnavailable'],
  request: {
    UserName: ownName,
    Marker: text([1, 320], 'Marker of the previous page.').optional(),
    MaxItems: integer([1, PAGE_MAX], 'The most keys in the reply. Default: 100.').optional(),
  },
  reply: {
    AccessKeyMetadata: list(
      PAGE_MAX,
      object({ ...accessKey, CreateDate: created.optional() }),
      'By id. A key of the configuration file has no CreateDate.',
    ),
    IsTruncated: flag('There is another page.'),
    Marker: text([1, 320], 'Where the next page begins.').optional(),
  },
});

export const updateAccessKey = operation('UpdateAccessKey', {
  kind: 'change-access-keys',
  withdrawsAccess: true,
  about: 'Activates or deactivates an access key of a user, on every node at once.',
  action: 'iam:UpdateAccessKey',
  errors: CHANGE_ERRORS,
  request: { UserName: ownName, AccessKeyId: accessKeyId, Status: status },
  reply: {},
});

export const deleteAccessKey = operation('DeleteAccessKey', {
  kind: 'change-access-keys',
  withdrawsAccess: true,
  about: "Deletes an access key of a user. The user's other keys keep working.",
  action: 'iam:DeleteAccessKey',
  errors: CHANGE_ERRORS,
  request: { UserName: ownName, AccessKeyId: accessKeyId },
  reply: {},
});
