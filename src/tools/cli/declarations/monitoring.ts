// Declares `predastore status`, `top` and `du`.

import {
  JSON_LINES_OPTION,
  JSON_OPTION,
  OPERATOR,
  OWN_KEY_OVERRIDES,
  TARGET_OPTIONS,
} from '../shared-options.ts';

export const STATUS = {
  ...OPERATOR,
  summary: 'show the health and capacity of the cluster, and every node',
  options: {
    '--verbose': 'also show the disks, all figures of capacity, and the findings that need no action',
    '--caught-up': 'also exit with 1 until it is safe to stop the next node',
    '--wait': 'wait until --caught-up would succeed, also for nodes that do not answer yet',
    '--timeout TIME': 'with --wait, exit with 1 after a time such as 90s or 2h; default: no limit',
    '--allow-unprotected':
      'with --wait or --caught-up, accept objects without parity, for restarts that keep every disk',
    ...JSON_OPTION,
  },
  rules: { needs: { timeout: ['wait'], 'allow-unprotected': ['wait', 'caught-up'] } },
  details: `Exits with 1 while a node is not ready. With --caught-up it also exits with 1 while a shard or a
metadata replica is missing, a node has not checked its shards yet, or objects of an earlier [rs] setting
have no parity, because losing a disk would destroy them. --wait prints what it waits for to standard error.`,
} as const;

export const TOP = {
  ...OPERATOR,
  summary: 'show live request rates, latency and throughput of every node',
  options: { '--seconds N': 'refresh interval; default 2', ...JSON_LINES_OPTION },
  details: 'The PENDING column counts the shards that a node is missing and has yet to repair.',
} as const;

export const DU = {
  ...OPERATOR,
  summary: 'show the storage usage of each bucket',
  options: {
    ...TARGET_OPTIONS,
    '--own': 'show your own buckets; the default without a cluster key',
    '--classes': 'also add up the objects by storage class, which lists all of them',
    ...JSON_OPTION,
  },
  rules: { once: ['bucket'], overrides: { own: [...OWN_KEY_OVERRIDES.own, 'CLUSTER'] } },
  details: `--own needs only an S3 access key with s3:ListBucket. Set AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID,
AWS_SECRET_ACCESS_KEY, AWS_REGION and AWS_CA_BUNDLE; or NATS_URL and the variables of the object commands.`,
} as const;
