// Declares `predastore key`.

import { JSON_OPTION, OPERATOR, OWNER_OPTION } from '../shared-options.ts';

const LIMITS = {
  '--bucket NAME...': "restrict the key to this bucket or pattern; '*' means all",
  '--read-only': 'allow only reads',
  '--read-write': 'the default; with key limit, lets a read-only key write',
  '--replication': 'the key may write replicas; a new key can do nothing else without --read-write',
  '--no-replication': 'undo --replication',
  '--policy FILE':
    'an IAM policy (a file, or the JSON itself), instead of the five flags above; "none" removes the policy',
  '--expires WHEN': '30d, 12h, 2027-01-31 (UTC), 2027-01-31T18:00+02:00, or "never"',
} as const;

const ADMIN = { '--admin': 'the key may manage the cluster, and create keys for every account' } as const;

const SCOPE = ['bucket', 'read-only', 'read-write', 'replication', 'no-replication'] as const;

const LIMIT_RULES = {
  excludes: {
    'read-only': ['read-write'],
    replication: ['no-replication'],
    policy: SCOPE,
  },
  once: ['policy', 'id'],
} as const;

export const KEY = {
  ...OPERATOR,
  summary: 'list, add, restrict or remove S3 access keys',
  subcommands: {
    list: { summary: 'list the keys of all accounts, or of --account' },
    add: {
      summary: 'print shell exports for a new key; the secret is shown only once',
      options: {
        '--name TEXT': 'descriptive name',
        ...LIMITS,
        ...ADMIN,
        '--id ID': 'import an existing key, with --secret-file',
        '--secret-file FILE': 'the secret of that key',
      },
      rules: { ...LIMIT_RULES, excludes: { ...LIMIT_RULES.excludes, admin: SCOPE }, mayBeEmpty: ['name'] },
    },
    show: { args: 'ID', summary: 'show a key and its policy' },
    limit: {
      args: 'ID',
      summary: 'change the buckets, access, policy or expiry of a key, and keep the rest',
      options: { ...LIMITS, ...ADMIN },
      rules: { ...LIMIT_RULES, needs: { admin: ['policy'] } },
    },
    remove: {
      args: 'ID',
      summary: 'revoke a key and the keys that it created',
      options: { '--keep-created': 'the keys that it created keep working' },
    },
  },
  sharesOptions: true,
  options: { ...OWNER_OPTION, ...JSON_OPTION },
  details: `For an application, use predastore user add. A key of account 000000000000, the default after init,
needs --admin unless --bucket, --read-only or its policy restricts it; key limit needs it to lift that.
To replace a policy from a file, give --bucket with --read-only or --read-write.
Changes take effect at once on every node. These commands do not affect keys in the configuration file.`,
} as const;
