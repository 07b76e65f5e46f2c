// Declares `predastore bucket` and its subcommands.

import { JSON_OPTION, OPERATOR, OWN_KEY_OVERRIDES, STORE } from '../shared-options.ts';

const SHOW_OR_CLEAR = {
  '--show': 'show the setting, and change nothing',
  '--clear': 'remove the setting',
  ...JSON_OPTION,
} as const;

const BUCKET_SETTING = {
  ...OPERATOR,
  args: '[BUCKET] [CLUSTER]',
  insteadOfArgument: ['bucket', 'account', 'cluster'],
} as const;

const TARGET = {
  '--bucket NAME': 'same as BUCKET',
  '--account ACCOUNT': 'select an account instead of a bucket',
} as const;

export const BUCKET = {
  summary: 'list, add, remove or configure buckets',
  subcommands: { list: { summary: 'list the buckets', options: { '-l, --long': 'show creation times' } } },
  shared: STORE,
} as const;

export const BUCKET_ADD = {
  args: 'BUCKET',
  summary: 'create a bucket',
  shared: STORE,
} as const;

export const BUCKET_REMOVE = {
  args: 'BUCKET',
  summary: 'remove a bucket',
  options: {
    '-f, --force': 'first delete all its objects and versions',
    '--dry-run': 'only list what would be deleted, without checking locks and permissions',
  },
  shared: STORE,
} as const;

export const BUCKET_QUOTA = {
  ...BUCKET_SETTING,
  summary: 'show, set or clear the storage quota of a bucket or an account',
  options: {
    ...TARGET,
    '--size SIZE': 'maximum size in bytes, or as 500M, 10GiB or 1.5T; GB is a power of 1000',
    '--objects N': 'maximum number of objects, including versions',
    ...SHOW_OR_CLEAR,
  },
  rules: { once: ['bucket', 'account'] },
  details: `A new quota replaces the previous one, and an omitted value is unlimited. A write over it gets 403
QuotaExceeded. Without a value or --clear, the command shows the quota.`,
} as const;

export const BUCKET_RATE_LIMIT = {
  ...BUCKET_SETTING,
  summary: 'show, set or clear the rate limit of a bucket or an account',
  options: {
    ...TARGET,
    '--requests N': 'requests per second',
    '--bytes SIZE': 'bytes per second, in both directions together: 64K or more, also as 50M or 1G',
    ...SHOW_OR_CLEAR,
  },
  rules: { once: ['bucket', 'account'] },
  details: `A limit applies to the whole cluster and replaces the previous one. An omitted rate is unlimited.
A bucket's owner, all other accounts together, and anonymous callers each get the whole limit of the bucket.
A copy, or the end of an upload, may exceed the limit if its client would otherwise time out.
New transfers under the same limit are then rejected until the average rate is back within it.
Without a rate or --clear, the command shows the limit, or all limits if it names no bucket or account.`,
} as const;

export const BUCKET_FAST_READS = {
  ...BUCKET_SETTING,
  summary: 'show, set or clear the options that shorten the reads of a bucket or of the cluster',
  options: {
    '--bucket NAME': 'same as BUCKET',
    '--cluster': 'instead of BUCKET: all buckets, including future ones; only for --leases',
    '--leases': 'read all keys under a lease instead of asking a quorum; this assumes working clocks',
    '--write-once PATTERN...': 'read only these keys under a lease',
    '--full-copy PATTERN...': 'keys that are stored as full copies, which need more space',
    '--lease-ms N': 'the duration of a lease, 20 to 2000; default 100',
    '--convert': 'then rewrite the stored objects to match --full-copy; Ctrl-C stops, a new run continues',
    ...SHOW_OR_CLEAR,
  },
  rules: { once: ['bucket'] },
  details: `In a pattern, * is any run of characters and ? is one: '*/chunks/*'. The given options replace all
earlier ones. With only BUCKET or --cluster, the command shows them. Every node must run a release that
has them. Replacing or deleting a key with leases waits for all nodes, or 1.1 leases if one is silent.
Without --convert, --full-copy and --clear affect only new objects.`,
} as const;

export const BUCKET_CLASS = {
  ...OPERATOR,
  args: 'BUCKET [NAME] [CLUSTER]',
  summary: 'show, set or clear the storage class of new objects that name none',
  options: SHOW_OR_CLEAR,
  details: 'NAME is a class that `predastore class list` shows. Without one, the command shows the default.',
} as const;

export const BUCKET_FORK = {
  ...OPERATOR,
  args: 'SOURCE NEW_BUCKET [CLUSTER]',
  summary: 'create NEW_BUCKET from a snapshot of SOURCE, without copying data',
  options: {
    '--snapshot SNAPSHOT': 'the number or the name of the snapshot; required',
    '--account ACCOUNT': 'as an operator, act for this account',
    '--own': 'use your S3 access key; the default without a cluster key',
    ...JSON_OPTION,
  },
  rules: { overrides: OWN_KEY_OVERRIDES },
  details: `SOURCE may have been deleted, and NEW_BUCKET may then have its name. The fork belongs to the account of
SOURCE. It is private, and inherits only the default encryption. It refuses requests until it is complete.
If the command is interrupted, run it again, or delete the fork with \`predastore bucket remove\`.`,
} as const;
