// Declares `predastore account` and `predastore user`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const ACCOUNT = {
  ...OPERATOR,
  summary: 'manage the accounts that own buckets, users and keys',
  subcommands: {
    list: { summary: 'list the accounts' },
    add: {
      args: 'NAME',
      summary: 'create an account with a new id',
      options: { '--id DIGITS': 'give the name to this twelve-digit account instead' },
      rules: { once: ['id'] },
    },
    show: { args: 'ACCOUNT', summary: 'show an account with its buckets, users and quota' },
    rename: { args: 'ACCOUNT NAME', summary: 'change the name of an account' },
    remove: { args: 'ACCOUNT', summary: 'delete an account that owns nothing' },
  },
  options: JSON_OPTION,
  details: `ACCOUNT is a name or twelve digits, here and in every --account option. A name grants nothing; policies
and ARNs use the digits. Account 000000000000 is that of the administrators.`,
} as const;

export const USER = {
  ...OPERATOR,
  summary: 'give an application a bucket and a key, without admin rights',
  subcommands: {
    list: { summary: 'list the users with their buckets and keys' },
    add: {
      args: 'NAME',
      summary: 'create a user, its bucket and a key, and print the key',
      options: {
        '--bucket NAME...': 'the bucket that the user may use; it is created if it is missing',
        '--read-only': 'allow only reads',
        '--read-write': 'the default; with --update, lets a read-only user write',
        '--format FORMAT': `shell (the default): exports for the AWS CLI and SDKs; rclone: exports that
define the remote "predastore:"; env: plain NAME=value lines`,
        '--new-key': 'create another key, to replace the present one',
        '--update': 'replace the buckets of an existing user; a read-only user stays so',
      },
      rules: { excludes: { 'read-only': ['read-write'], json: ['format'] } },
    },
    show: { args: 'NAME', summary: 'show a user with its buckets and keys' },
    remove: { args: 'NAME', summary: 'remove a user and revoke its keys; its buckets stay' },
  },
  options: {
    '--account ACCOUNT': `account of the user; default for add: the owner of the bucket, or else the
account of the first key in the configuration`,
    ...JSON_OPTION,
  },
  details: `A user may read, write, list and delete the objects of its buckets. It cannot change their policies or other
settings, create keys, or use the admin API. Repeating user add prints the same key for ten minutes; after
that, only --new-key prints one. For example:
  eval "$(predastore user add app --bucket photos)" && aws s3 ls s3://photos`,
} as const;
