// Declares `predastore fast-reads`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const FAST_READS = {
  ...OPERATOR,
  summary: 'show, set or remove the options that shorten the reads of a bucket',
  options: {
    '--bucket NAME': 'the bucket; required',
    '--write-once PATTERN...': 'keys that are read under a lease; deleting or replacing them waits for it',
    '--full-copy PATTERN...': 'keys that are stored as full copies, which need more space',
    '--lease-ms N': 'the duration of a lease, 20 to 2000; default 100',
    '--remove': 'remove all options',
    '--convert': 'then rewrite the stored objects to match --full-copy; Ctrl-C stops, a new run continues',
    ...JSON_OPTION,
  },
  details: `In a pattern, * is any run of characters and ? is one: '*/chunks/*'. The given options replace all
earlier ones. With only --bucket, the command shows them. Every node must run a release that has them.
Without --convert, --full-copy and --remove affect only new objects.`,
  load: async () => (await import('../commands/fast-reads.ts')).fastReads,
} as const;
