// Declares `predastore bucket`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const BUCKET = {
  ...OPERATOR,
  summary: 'make a writable bucket from a snapshot, without copying data',
  subcommands: {
    fork: {
      args: 'SOURCE NEW_BUCKET',
      summary: 'create NEW_BUCKET with the objects that SOURCE has in a snapshot',
      options: { '--snapshot SNAPSHOT': 'the number or the name of the snapshot; required' },
    },
  },
  options: {
    '--account ACCOUNT': 'as an operator, act for this account',
    '--own': 'use your S3 access key; the default without a cluster key',
    ...JSON_OPTION,
  },
  details: `SOURCE may have been deleted, and NEW_BUCKET may then have its name. The fork belongs to the account of
SOURCE. It is private, and inherits only the default encryption. It refuses requests until it is complete.
If the command is interrupted, run it again, or delete the fork with \`predastore rb\`.`,
  load: async () => (await import('../commands/bucket-fork.ts')).bucketFork,
} as const;
