// Declares the operations by which operators manage roles and revoke sessions.

import { BUCKET_POLICY_BYTES_MAX } from '../../base/core/limits.ts';
import { operation } from '../declaration.ts';
import { ROLE_DESCRIPTION } from '../iam.ts';
import {
  ROLE_KEY_SECONDS,
  ROLE_NAME,
  ROLE_SESSION_SECONDS,
  ROLE_WARNINGS_MAX,
  ROLES_PER_PAGE_MAX,
} from '../roles.ts';
import { NAMED_SCHEDULES_MAX } from '../sessions.ts';
import { flag, integer, list, object, text } from '../shape.ts';

const CHANGE_ERRORS = ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'] as const;
const TRUSTED_MAX = 100;

const account = text([12, 12], 'The account of the role: twelve digits.', '^[0-9]{12}$');
const name = text([1, 64], 'Letters, digits and `_+=,.@-`.', `^${ROLE_NAME}$`);
const description = text(1000, 'Free-form description.', ROLE_DESCRIPTION);
const policy = text([1, BUCKET_POLICY_BYTES_MAX], 'What its sessions may do: an IAM policy, as JSON.');
const trustPolicy = text([1, BUCKET_POLICY_BYTES_MAX], 'Who may assume the role: a trust policy, as JSON.');
const buckets = list(1000, text([1, 255]), 'Its sessions may use only these buckets; `*` means all.');
const readOnly = flag('Its sessions may only read.');
const maxSessionSeconds = integer(
  [ROLE_SESSION_SECONDS.min, ROLE_SESSION_SECONDS.max],
  'The longest session that a caller may ask for. Default 3600.',
);
const maxKeySeconds = integer(
  [ROLE_KEY_SECONDS.min, ROLE_KEY_SECONDS.max],
  'How long an access key lasts that a session creates. Absent: 30 days.',
).optional();
const trusted = (about: string) => list([1, TRUSTED_MAX], text([1, 1024]), about).optional();

const settings = {
  account,
  name,
  description: description.optional(),
  max_session_seconds: maxSessionSeconds.optional(),
  max_key_seconds: maxKeySeconds,
  policy: policy.optional(),
  buckets: buckets.optional(),
  read_only: readOnly.optional(),
  trust_policy: trustPolicy.optional(),
  trust: object(
    {
      keys: trusted('Access key ids.'),
      roles: trusted('Names of roles in the same account, or ARNs of roles.'),
      accounts: trusted('Accounts. Each decides with its own policies who may assume the role.'),
      external_id: text([2, 1224], 'What these must send as `ExternalId`.', '^[\\w+=,.@:/-]+$').optional(),
      provider: text([1, 512], 'The issuer or ARN of an OIDC provider of the account.').optional(),
      subjects: trusted('Subjects of that provider; `*` is a wildcard.'),
      groups: trusted('Groups of that provider. A token needs one of the subjects or one of the groups.'),
    },
    'Builds the whole trust policy, instead of `trust_policy`.',
  ).optional(),
};

const summary = {
  arn: text(128, 'The ARN by which callers assume it.'),
  id: text(64, 'Unique. A new role of the same name gets another.'),
  account,
  name,
  description,
  created: text(64, 'ISO 8601.'),
  max_session_seconds: maxSessionSeconds,
  max_key_seconds: maxKeySeconds,
  generation: integer(Number.MAX_SAFE_INTEGER, 'How often all its sessions were revoked.'),
  warnings: list(ROLE_WARNINGS_MAX, text(1024), 'What is dangerous or ineffective in its policies.'),
  permissions_summary: text(1024, 'What its sessions may do, in a few words.').optional(),
  trust_summary: text(1024, 'Who may assume it, in a few words.').optional(),
};
const scope = object(
  { buckets, read_only: readOnly },
  'What its policy was built from; no buckets means all. Absent for a custom policy.',
).optional();
const role = { ...summary, policy, trust_policy: trustPolicy, scope };

export const adminCreateRole = operation('AdminCreateRole', {
  kind: 'change',
  grantsAccess: true,
  about:
    'Creates a role. It needs `trust` or `trust_policy`, and `policy` or at least one of `buckets` and `read_only`.',
  subject: 's3.admin.createrole',
  errors: CHANGE_ERRORS,
  request: settings,
  reply: role,
});

export const adminSetRole = operation('AdminSetRole', {
  kind: 'change',
  withdrawsAccess: true,
  grantsAccess: true,
  about:
    'Changes the named settings of a role. A new policy applies to its sessions at once; a new trust policy does not end them.',
  subject: 's3.admin.setrole',
  errors: CHANGE_ERRORS,
  request: settings,
  reply: role,
});

export const adminListRoles = operation('AdminListRoles', {
  kind: 'read',
  about: 'Lists roles. With `name`, the reply also has their policies.',
  subject: 's3.admin.listroles',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  request: {
    account: account.optional(),
    name: text([1, 64], 'Only this role; it needs `account`.').optional(),
    after: text(128, 'Page cursor: `next` of the previous page.').optional(),
  },
  reply: {
    roles: list(
      ROLES_PER_PAGE_MAX,
      object({ ...summary, policy: policy.optional(), trust_policy: trustPolicy.optional(), scope }),
      'By account and name.',
    ),
    next: text(128, 'Cursor of the next page; empty on the last page.'),
  },
});

export const adminDeleteRole = operation('AdminDeleteRole', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Deletes a role, and ends its sessions on every node at once.',
  subject: 's3.admin.deleterole',
  errors: CHANGE_ERRORS,
  request: { account, name },
  reply: role,
});

export const adminRevokeRoleSessions = operation('AdminRevokeRoleSessions', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Ends all present sessions of a role on every node at once. Trusted callers can assume it again.',
  subject: 's3.admin.revokerolesessions',
  errors: CHANGE_ERRORS,
  request: { account, name },
  reply: role,
});

export const adminRevokeSession = operation('AdminRevokeSession', {
  kind: 'change',
  withdrawsAccess: true,
  about:
    'Ends one session, or all sessions of a subject, and the keys that they created, on every node at once. Sessions are not stored, so any well-formed id or subject is accepted.',
  subject: 's3.admin.revokesession',
  errors: CHANGE_ERRORS,
  request: {
    access_key_id: text([1, 128], 'The `AccessKeyId` of the session.').optional(),
    web_identity: object(
      {
        provider: text([1, 512], 'The issuer or ARN of an OIDC provider.'),
        subject: text([1, 255], 'The `sub` claim, exactly.'),
        account: text([12, 12], 'Default: every account with that provider.', '^[0-9]{12}$').optional(),
      },
      'Instead of `access_key_id`: its sessions in all roles, also chained ones.',
    ).optional(),
  },
  reply: {
    already_revoked: flag('An earlier request has revoked the session. False for a subject.'),
    revoked_keys: integer(Number.MAX_SAFE_INTEGER, 'For a subject: how many keys it had.').optional(),
    stopped_schedules: list(
      NAMED_SCHEDULES_MAX,
      text([1, 128]),
      'For a subject: the snapshot schedules of its sessions, as ACCOUNT/NAME; the list may be truncated.',
    ).optional(),
  },
});
