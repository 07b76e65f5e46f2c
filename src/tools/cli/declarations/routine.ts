// Declares `predastore restart`, `reset` and `support-bundle`.

import { ACCESS, JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const RESTART = {
  ...OPERATOR,
  summary: 'restart the nodes one at a time, each when the cluster can spare it',
  options: {
    '--node ID...': 'restart only this node',
    '--force': 'restart even if a node is down, shards are missing, or requests will fail',
    '--timeout TIME': 'how long to wait for each node and for the cluster; default 30m',
    ...JSON_OPTION,
  },
  details: `Every node first checks its configuration file, keys and certificate. It then restarts inside its process,
so it needs no service manager. On one or two machines some requests fail meanwhile, and the command says
which. You can interrupt the command: a node that has begun to restart finishes by itself.`,
} as const;

export const RESET = {
  summary: 'delete the data, keys and configuration of a removed node from this machine',
  options: {
    '--config-dir DIR': ACCESS.options['--config-dir DIR'],
    '--dry-run': 'only list what would be deleted',
    '-y, --yes': 'do not ask for confirmation',
    ...JSON_OPTION,
  },
  details: `The command refuses unless the node's copy of the cluster record, or a running node of its cluster, says
that the node was removed. It stops the node. Afterwards the machine can join a cluster again.`,
} as const;

export const SUPPORT_BUNDLE = {
  ...OPERATOR,
  summary: 'write an archive of status, checks, settings, metrics and logs, without secrets',
  options: {
    '-o, --output FILE': 'the archive to create; default predastore-support-TIME.tar.gz',
    ...JSON_OPTION,
  },
  details: `The archive has no keys, secrets, tokens or object data. It does name addresses, paths and buckets, and
log lines can name objects. What cannot be collected is listed in the archive and on the terminal.`,
} as const;
