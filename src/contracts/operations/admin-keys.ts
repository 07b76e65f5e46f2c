// Declares the admin operations for access keys and KMS keys.

import {
  ACCESS_KEYS_PER_PAGE_MAX,
  BUCKET_POLICY_BYTES_MAX,
  KEY_BUCKETS_MAX,
} from '../../base/core/limits.ts';
import { namedActions } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { counter, flag, integer, list, object, oneOf, text } from '../shape.ts';

const accessKeyId = text([3, 128], 'The id of the key.', '^[A-Za-z0-9._@+-]+$');
const keyPolicy = text(
  BUCKET_POLICY_BYTES_MAX,
  'IAM user policy of the key, as JSON. Empty: all permissions of its account.',
);
const keyEnd = text(64, 'Key expiry, ISO 8601. Empty: never.');
const keyBuckets = list(
  1000,
  text([1, 255]),
  'The key may use only these buckets. Empty: all buckets of its account.',
);
const keyReadOnly = flag('The key may only read.');
const keyReplication = flag('The key may write replicas for another site.');
const keyScope = {
  buckets: keyBuckets.optional(),
  read_only: keyReadOnly.optional(),
  replication: keyReplication.optional(),
};
const accessKey = {
  access_key_id: accessKeyId,
  account: text([12, 12], 'Twelve digits.'),
  name: text(128, 'Display name; may be empty.'),
  created: text(64, 'ISO 8601.'),
  expires: keyEnd,
  limited: flag('It has a policy.'),
  is_admin: flag('It may use the admin API, at least under some condition. Absent: it may not.').optional(),
  scope: object(
    { buckets: keyBuckets, read_only: keyReadOnly, replication: keyReplication },
    'What its policy was built from. Absent for a custom policy or none. In a list of all keys, also absent if the policy names many buckets.',
  ).optional(),
  status: oneOf(
    ['inactive', 'deleted', 'ended'],
    "Absent: active. `deleted`: it still holds the policy and expiry of its user's other keys. `ended`: its user or role is gone, the role's sessions were revoked, or it is of a user or role and has expired.",
  ).optional(),
  is_user: flag('This is no key, but the user `name` from CreateUser or AdminAddUser.').optional(),
  created_by: text(
    128,
    'The key or session that created it, through IAM or the admin API over HTTP.',
  ).optional(),
  user: text(
    512,
    'For a key that a tenant created: whose permissions and expiry it has. The id of a key, or the ARN of a role session.',
  ).optional(),
  user_name: text(64, 'In a list, for the key of an IAM user: the name of that user.').optional(),
  subject: text(1024, 'For the key of a role: the subject of the web identity that created it.').optional(),
};

export const adminCreateKey = operation('AdminCreateKey', {
  kind: 'change',
  about: 'Creates an S3 access key, valid on every node at once.',
  subject: 's3.admin.createkey',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: {
    account: text([12, 12], 'Owner: twelve digits.', '^[0-9]{12}$'),
    name: text(128, 'Display name.').optional(),
    policy: keyPolicy.optional(),
    ...keyScope,
    expires: keyEnd.optional(),
    access_key_id: accessKeyId.optional(),
    secret_access_key: text([8, 128], 'An existing secret to import. Absent: one is generated.').optional(),
  },
  reply: {
    ...accessKey,
    secret_access_key: text(128, 'Returned only in this reply.'),
  },
});

export const adminKms = operation('AdminKms', {
  kind: 'change',
  about: 'Lists or changes the KMS keys that encrypt objects (SSE-KMS).',
  subject: 's3.admin.kms',
  errors: ['InsufficientStorage', 'InvalidRequest', 'NotImplemented', 'ServiceUnavailable'],
  actions: namedActions({
    create: 'change',
    rotate: 'change',
    disable: 'withdrawal',
    enable: 'change',
    delete: 'withdrawal',
    // It grants nothing, because the key stays disabled. Refusing it would let the deletion destroy data.
    restore: 'withdrawal',
  }),
  request: {
    action: oneOf(
      ['create', 'rotate', 'disable', 'enable', 'delete', 'restore'],
      '`rotate`: new objects use a new secret; existing ones keep theirs. `delete`: after `days`, all data under the key is permanently unreadable; `restore` cancels that. Absent: only list.',
    ).optional(),
    key: text(
      [1, 2048],
      'Id, ARN or alias; every action but `create` needs it. Absent: all keys.',
    ).optional(),
    account: text([12, 12], 'Account that owns the key: twelve digits.', '^[0-9]{12}$').optional(),
    alias: text([1, 250], 'With `create`: another name of the key.', '^[A-Za-z0-9/_-]+$').optional(),
    description: text(8192, 'With `create`: a description.').optional(),
    guard: text(
      [1, 250],
      'With `create`: the transit key in Vault that wraps it.',
      '^[A-Za-z0-9._-]+$',
    ).optional(),
    days: integer([7, 30], 'With `delete`: waiting period. Default 30.').optional(),
    after: text(64, 'Page cursor: `next` of the previous page.').optional(),
  },
  reply: {
    keys: list(
      ACCESS_KEYS_PER_PAGE_MAX,
      object({
        key_id: text(64, 'A UUID.'),
        arn: text(2048, 'ARN of the key.'),
        account: text([12, 12], 'Twelve digits.'),
        alias: text(256, 'Another name, as `alias/NAME`; empty: none.'),
        description: text(8192, 'Free-form description.'),
        created: text(64, 'ISO 8601.'),
        state: oneOf(['enabled', 'disabled', 'deleting', 'deleted'], 'Whether it encrypts and decrypts.'),
        deletes: text(64, 'Time of deletion, ISO 8601; empty: never.'),
        guard: text(
          250,
          'The transit key in Vault that wraps it; absent if the cluster key does.',
        ).optional(),
        rotations: counter('Number of rotations.'),
        erasure: object(
          {
            pending: list(16, text(1024), 'Where its secrets may still be; empty if the node found none.'),
            other_nats_servers: flag(
              'Some NATS servers are not part of a storage node, so no node checks their files.',
            ),
          },
          'For a deleted key: its erasure from the files of the node that answers. Ask every storage node.',
        ).optional(),
      }),
      'By id.',
    ),
    next: text(64, 'Cursor of the next page; empty on the last page.'),
  },
});

export const adminKmsUse = operation('AdminKmsUse', {
  kind: 'read',
  about:
    'Counts the data encrypted under a KMS key, which would be lost with the key. Scans all records in pages; add up their counts.',
  subject: 's3.admin.kmsuse',
  errors: ['InvalidRequest', 'NotImplemented', 'ServiceUnavailable'],
  request: {
    key: text([1, 2048], 'Id, ARN or alias.'),
    account: text([12, 12], 'Account of the alias: twelve digits.', '^[0-9]{12}$').optional(),
    after: text(4096, 'Page cursor: `next` of the previous page.').optional(),
  },
  reply: {
    arn: text(2048, 'ARN of the key.'),
    objects: counter('Current objects.'),
    bytes: counter('Current object bytes.'),
    versions: counter('Noncurrent versions, and objects that snapshots retain.'),
    version_bytes: counter('Bytes of noncurrent versions, and of objects that snapshots retain.'),
    uploads: counter('Open uploads.'),
    buckets: list(
      KEY_BUCKETS_MAX,
      text([1, 255]),
      'Buckets that use the key by default and reject writes without it. First page only; the list may be truncated.',
    ),
    next: text(4096, 'Cursor of the next page; empty on the last page.'),
  },
});

export const adminListKeys = operation('AdminListKeys', {
  kind: 'read',
  about: 'Lists access keys without their secrets. Keys of the configuration file are omitted.',
  subject: 's3.admin.listkeys',
  errors: ['ServiceUnavailable'],
  request: {
    access_key_id: text(128, 'Only this key, and its policy too.').optional(),
    after: text(128, 'Page cursor: `next` of the previous page.').optional(),
  },
  reply: {
    keys: list(ACCESS_KEYS_PER_PAGE_MAX, object({ ...accessKey, policy: keyPolicy.optional() }), 'By id.'),
    next: text(128, 'Cursor of the next page; empty on the last page.'),
  },
});

export const adminLimitKey = operation('AdminLimitKey', {
  kind: 'change',
  withdrawsAccess: true,
  grantsAccess: true,
  about: 'Changes the permissions or expiry of an access key. Omitted fields are kept.',
  subject: 's3.admin.limitkey',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: {
    access_key_id: accessKeyId,
    policy: keyPolicy.optional(),
    ...keyScope,
    expires: keyEnd.optional(),
  },
  reply: accessKey,
});

export const adminRevokeKey = operation('AdminRevokeKey', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Permanently revokes an access key, and the keys that it created, on every node at once.',
  subject: 's3.admin.revokekey',
  errors: ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'],
  request: {
    access_key_id: accessKeyId,
    keep_created: flag('The keys that it created keep working.').optional(),
  },
  reply: {
    ...accessKey,
    also_revoked: list(
      ACCESS_KEYS_PER_PAGE_MAX,
      accessKeyId,
      'The keys that it created, directly or not; the list may be truncated. Absent: none.',
    ).optional(),
    keys_to_review: list(
      ACCESS_KEYS_PER_PAGE_MAX,
      accessKeyId,
      'The keys that it or its sessions created through the admin API, directly or not. They keep working. The list may be truncated. Absent: none.',
    ).optional(),
    roles_to_review: list(
      ACCESS_KEYS_PER_PAGE_MAX,
      text([1, 64]),
      'Roles that the key may have created or changed through IAM. They keep working.',
    ).optional(),
  },
});
