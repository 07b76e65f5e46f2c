// Declares `predastore dev` and its subcommands.

import { JSON_LINES_OPTION, JSON_OPTION } from '../shared-options.ts';

export const DEV = {
  args: '[CLUSTER]',
  summary: 'run a development cluster on this machine',
  options: JSON_LINES_OPTION,
  details: `Without a subcommand, it runs the cluster in the foreground until Ctrl-C. CLUSTER is a configuration
file: a path, or a name in config/. The default is the cluster in PREDA_DIR, or else 3node.`,
} as const;

export const DEV_UP = {
  args: '[CLUSTER]',
  summary: 'start the cluster in the background',
  options: { '-w, --wait': 'wait until it is ready', ...JSON_OPTION },
} as const;

export const DEV_DOWN = {
  args: '[CLUSTER]',
  summary: 'stop the cluster',
  options: JSON_OPTION,
  details: 'Without CLUSTER, it stops all of your clusters in /tmp/predastore, or the one in PREDA_DIR.',
} as const;

export const DEV_CLEAN = {
  args: '[CLUSTER]',
  summary: 'stop the cluster and delete all of its data',
  options: { '--dry-run': 'only list what would be deleted', ...JSON_OPTION },
  details: `Without CLUSTER, it removes all of your clusters in /tmp/predastore, running or not, or the one in
PREDA_DIR. It refuses a cluster with a node that it cannot stop, and leaves other directories alone.`,
} as const;

export const DEV_CERTS = {
  args: '[CLUSTER]',
  summary: 'generate the TLS certificates of the cluster',
  options: JSON_OPTION,
} as const;
