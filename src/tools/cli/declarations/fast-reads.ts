// Declares `predastore fast-reads`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const FAST_READS = {
  ...OPERATOR,
  summary: 'show, set or remove the options that shorten the reads of a bucket or of the cluster',
  options: {
    '--bucket NAME': 'the bucket; required unless --cluster is given',
    '--cluster': 'all buckets, including future ones; takes only --leases, --lease-ms and --remove',
    '--leases': 'read all keys under a lease instead of asking a quorum; this assumes working clocks',
    '--write-once PATTERN...': 'read only these keys under a lease',
    '--full-copy PATTERN...': 'keys that are stored as full copies, which need more space',
    '--lease-ms N': 'the duration of a lease, 20 to 2000; default 100',
    '--remove': 'remove all options',
    '--convert': 'then rewrite the stored objects to match --full-copy; Ctrl-C stops, a new run continues',
    ...JSON_OPTION,
  },
  details: `In a pattern, * is any run of characters and ? is one: '*/chunks/*'. The given options replace all
earlier ones. With only --bucket or --cluster, the command shows them. Every node must run a release that
has them. Replacing or deleting a key with leases waits for all nodes, or 1.1 leases if one is silent.
Without --convert, --full-copy and --remove affect only new objects.`,
  load: async () => (await import('../commands/fast-reads.ts')).fastReads,
} as const;
