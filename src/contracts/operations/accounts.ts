// Declares the admin operations that name accounts, and that give applications a user and a key.

import {
  ACCOUNT_ID,
  ACCOUNT_NAME,
  ACCOUNTS_PER_PAGE_MAX,
  IMPORTED_KEY_ID,
  IMPORTED_POLICY_BYTES_MAX,
  IMPORTED_SECRET_CHARACTERS_MAX,
  NAMED_BUCKETS_MAX,
  SECRET_REPEAT_MINUTES,
  USER_BUCKETS_MAX,
  USER_NAME_CHARACTERS_MAX,
  USERS_PER_PAGE_MAX,
} from '../accounts.ts';
import { operation } from '../declaration.ts';
import { IAM_NAME } from '../iam.ts';
import { counter, flag, list, object, oneOf, text } from '../shape.ts';
import { ACCESS_KEYS_PER_PAGE_MAX } from '../../base/core/limits.ts';

const account = text([12, 12], 'The id of the account: twelve digits.', ACCOUNT_ID);
const after = text(128, 'Page cursor: `next` of the previous page.').optional();
const next = text(128, 'Cursor of the next page; empty on the last page.');
const accountEntry = {
  account,
  name: text(63, 'Its name; empty if it has none.'),
  created: text(64, 'When it was first named, ISO 8601; empty if it has no name.'),
  buckets: counter('Its buckets.'),
  keys: counter('Its access keys, including those of users and of the configuration file.'),
  users: counter('Its IAM users.'),
  roles: counter('Its roles.'),
};

const userName = text([1, USER_NAME_CHARACTERS_MAX], 'The name of the user.', `^${IAM_NAME}$`);
const buckets = list([1, USER_BUCKETS_MAX], text([1, 255]), 'The buckets that the user may use.');
const readOnly = flag('The user may only read.');
const userEntry = {
  name: userName,
  account,
  created: text(64, 'ISO 8601.'),
  access_key_ids: list(100, text(128), 'Its access keys.'),
  scope: object(
    { buckets, read_only: readOnly },
    'What AdminAddUser has granted. Absent if all its policies were written through IAM.',
  ).optional(),
  other_policies: counter('Its inline policies that were written through IAM.'),
  expires: text(64, 'When the user and all its keys expire, ISO 8601. Absent: never.').optional(),
  imported_key: text(
    128,
    'For a user from AdminImportUser: the id of the key that it was created for.',
  ).optional(),
};

const grantedBy = list(
  NAMED_BUCKETS_MAX,
  text([1, 255]),
  'The buckets whose policy grants access to any user of this name. Absent if there are none.',
).optional();

export const adminAccounts = operation('AdminAccounts', {
  kind: 'read',
  about: 'Lists the accounts that have a name, buckets, access keys, users or roles.',
  subject: 's3.admin.accounts',
  errors: ['ServiceUnavailable'],
  request: {
    account: account.optional(),
    named_only: flag('Omit accounts without a name.').optional(),
    after,
  },
  reply: { accounts: list(ACCOUNTS_PER_PAGE_MAX, object(accountEntry), 'By id.'), next },
});

export const adminCreateAccount = operation('AdminCreateAccount', {
  kind: 'change',
  about:
    'Creates a named account with an unused id, or names an existing account. A name grants nothing. A repeated request changes nothing.',
  subject: 's3.admin.createaccount',
  errors: [
    'EntityAlreadyExists',
    'InsufficientStorage',
    'InvalidRequest',
    'LimitExceeded',
    'ServiceUnavailable',
  ],
  request: {
    name: text([1, 63], 'The name, which is unique in the cluster.', ACCOUNT_NAME),
    account: text([12, 12], 'The account to name. Absent: a new one.', ACCOUNT_ID).optional(),
    rename: flag('With `account`: replace the name that it has.').optional(),
  },
  reply: accountEntry,
});

export const adminDeleteAccount = operation('AdminDeleteAccount', {
  kind: 'change',
  withdrawsAccess: true,
  about:
    'Deletes a named account that owns nothing. Its name becomes free, and its id is not assigned again.',
  subject: 's3.admin.deleteaccount',
  errors: ['DeleteConflict', 'InsufficientStorage', 'NoSuchEntity', 'ServiceUnavailable'],
  request: { account },
  reply: accountEntry,
});

export const adminUsers = operation('AdminUsers', {
  kind: 'read',
  about: 'Lists the IAM users of all accounts, whether an operator or a tenant created them.',
  subject: 's3.admin.users',
  errors: ['ServiceUnavailable'],
  request: { account: account.optional(), name: userName.optional(), after },
  reply: { users: list(USERS_PER_PAGE_MAX, object(userEntry), 'By account and name.'), next },
});

export const adminAddUser = operation('AdminAddUser', {
  kind: 'change',
  grantsAccess: true,
  returnsSecret: true,
  about:
    'Creates an IAM user who may use only the objects of the named buckets, the buckets that are missing, and an access key. A repeated request returns the same key, and its secret only while the key is new.',
  subject: 's3.admin.adduser',
  errors: [
    'BucketAlreadyExists',
    'EntityAlreadyExists',
    'InsufficientStorage',
    'InvalidRequest',
    'LimitExceeded',
    'NoSuchEntity',
    'ServiceUnavailable',
    'TooManyBuckets',
  ],
  actions: {
    effects: { 'add-user': 'change', 'update-user': 'withdrawal' },
    select: ({ update }) => (update === true ? 'update-user' : 'add-user'),
  },
  request: {
    name: userName,
    buckets,
    read_only: readOnly.optional(),
    account: text(
      [12, 12],
      'Default: the owner of the buckets, or else the account of the first key in the configuration.',
      ACCOUNT_ID,
    ).optional(),
    update: flag(
      'Replace the buckets of an existing user, and its access if `read_only` is present.',
    ).optional(),
    new_key: flag('Create another key, even if the user has one.').optional(),
  },
  reply: {
    user: object(userEntry),
    access_key_id: text(128, 'The newest active key that this operation has created for the user.'),
    secret_access_key: text(
      128,
      `Its secret. Absent if the key is older than ${SECRET_REPEAT_MINUTES} minutes.`,
    ).optional(),
    region: text(64, 'The region of the cluster.'),
    created_buckets: list(USER_BUCKETS_MAX, text([1, 255]), 'The buckets that this request created.'),
    granting_buckets: grantedBy,
    is_new_user: flag('This request created the user.'),
    is_new_key: flag('This request created the key.'),
  },
});

export const adminImportUser = operation('AdminImportUser', {
  kind: 'change',
  grantsAccess: true,
  about:
    'Creates or updates the IAM user for one access key of MinIO. As at MinIO, bucket policies grant that user nothing, and ListBuckets shows it the buckets that it may use. It changes no other user or key, and a repeated request changes nothing.',
  subject: 's3.admin.importuser',
  errors: [
    'AccessDenied',
    'EntityAlreadyExists',
    'InsufficientStorage',
    'InvalidRequest',
    'LimitExceeded',
    'MalformedPolicyDocument',
    'NoSuchEntity',
    'ServiceUnavailable',
  ],
  actions: {
    // An import may narrow a policy or replace a secret. Its handler checks the space for new users and keys.
    effects: { 'dry-run': 'read', import: 'withdrawal', deactivate: 'withdrawal' },
    select: ({ dry_run: isDryRun, user }) => {
      if (isDryRun === true) return 'dry-run';
      return user === undefined ? 'deactivate' : 'import';
    },
  },
  request: {
    account,
    access_key_id: text([3, 128], 'The id of the key.', IMPORTED_KEY_ID),
    user: object(
      {
        name: text(
          [1, USER_NAME_CHARACTERS_MAX],
          'The name for a new user. It gets a suffix if another imported user has it.',
          `^${IAM_NAME}$`,
        ),
        secret_access_key: text([1, IMPORTED_SECRET_CHARACTERS_MAX], 'The secret of the key.'),
        is_active: flag('The key may be used.'),
        policy: text([1, IMPORTED_POLICY_BYTES_MAX], 'The inline policy `minio-import`, as JSON.'),
        expires: text([1, 64], 'When the user expires, ISO 8601. Absent: never.').optional(),
      },
      'Absent: only deactivate the key, which an earlier request has imported.',
    ).optional(),
    restore: flag('With `user`: also undo what `turned_off` would report.').optional(),
    dry_run: flag('Check the request and report its outcome, but change nothing.').optional(),
  },
  reply: {
    name: userName,
    outcome: oneOf(
      ['created', 'updated', 'unchanged', 'revoked'],
      '`revoked`: the key was revoked in this cluster after an earlier import, and is not created again.',
    ),
    turned_off: oneOf(
      ['user', 'key', 'policy'],
      'What was removed or deactivated in this cluster and stays so. `user` may be the parent of a service account.',
    ).optional(),
    adds_no_access: flag(
      'With the outcome `updated` or `revoked`: the policy stays, and the key is neither activated nor valid for longer.',
    ).optional(),
  },
});

export const adminRemoveUser = operation('AdminRemoveUser', {
  kind: 'change',
  withdrawsAccess: true,
  about:
    'Removes an IAM user and revokes its access keys, its role sessions and their keys. It also removes its imported service accounts, and withdraws what bucket policies grant to its name. Its buckets and objects stay.',
  subject: 's3.admin.removeuser',
  errors: ['InsufficientStorage', 'InvalidRequest', 'NoSuchEntity', 'ServiceUnavailable'],
  request: {
    account,
    name: userName,
    by_import: flag(
      'The user is no longer at MinIO. Its service accounts stay, and an import may create it again.',
    ).optional(),
  },
  reply: {
    ...userEntry,
    granting_buckets: grantedBy,
    also_revoked: list(
      USERS_PER_PAGE_MAX,
      text(128),
      'The first of the other keys that were revoked with it, such as those of its sessions. Absent: none.',
    ).optional(),
    keys_to_review: list(
      ACCESS_KEYS_PER_PAGE_MAX,
      text(128),
      'The keys that the revoked keys created through the admin API, directly or not. They keep working. The list may be truncated. Absent: none.',
    ).optional(),
    service_accounts: list(
      USERS_PER_PAGE_MAX,
      text(128),
      'The keys of the first service accounts that were removed with it. Absent if there are none.',
    ).optional(),
    withdrawn_grants: list(
      NAMED_BUCKETS_MAX,
      text([1, 255]),
      'The buckets whose policy no longer grants access to its name. Absent if there are none.',
    ).optional(),
  },
});
