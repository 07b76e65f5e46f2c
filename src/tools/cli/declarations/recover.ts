// Declares `predastore recover`.

import { ACCESS, JSON_OPTION } from '../shared-options.ts';

export const RECOVER = {
  args: '[CLUSTER]',
  summary: 'recover a stopped node, and then review and accept the result',
  options: {
    '--disk PATH...': 'a surviving disk of the node',
    '--backup PATH...': 'a metadata backup, or a directory of them',
    '--peer HOST[:PORT]...': 'another machine of the cluster, and the NATS port; default 4222',
    '--without ID...': 'do not wait for this node, which is lost',
    '--replace-view': 'give up the view of this node',
    '--rebuild': 'give up every view and the stream, and use a backup and the shards',
    '--complete-uploads': 'in a rebuild, make objects of multipart uploads that show all their parts',
    '--apply': 'recover, instead of only reporting',
    ...JSON_OPTION,
    '--config-dir DIR': ACCESS.options['--config-dir DIR'],
    '--node ID': 'the node of a configuration file (PREDASTORE_NODE); default: those on this machine',
    '--base-path DIR': 'base directory of the data (PREDASTORE_BASE_PATH)',
    '--metadata-path DIR': 'base directory of the metadata, if it has one (PREDASTORE_METADATA_PATH)',
    '--encryption-key-file FILE': ACCESS.options['--encryption-key-file FILE'],
    '--previous-encryption-key-file FILE': 'the old key, during key rotation',
    '--cluster-key-file FILE': ACCESS.options['--cluster-key-file FILE'],
    // The command runs itself with these (recover/file-checks.ts).
    '--check-view DIR': '',
    '--check-index DIR': '',
  },
  rules: { once: ['node'] },
  details: `Without a subcommand, it recovers a node from its disks, peers and backups; without --apply it
only prints the plan. Stop the node, or every node if the cluster does not serve. Run this on each, repeat it
with --apply, and start them. It deletes nothing. If it is interrupted, repeat it. CLUSTER is the configuration
file of the nodes (PREDASTORE_CONFIG). If that file is lost, run \`predastore recover config\` first. The other
subcommands are those of \`predastore recovery\`, and need running nodes.`,
} as const;

export const RECOVER_CONFIG = {
  args: 'PATH',
  summary: 'restore the configuration and the keys from a surviving disk',
  options: {
    '--secret-file FILE': "file with the administrator's secret, mode 0600; default: standard input",
    '--config-dir DIR':
      'where the node had its configuration; default /etc/predastore (PREDASTORE_CONFIG_DIR)',
    ...JSON_OPTION,
  },
  details: `PATH is the directory of a disk of the node, such as /mnt/disk2/predastore. Each disk has a copy of the
configuration directory, sealed under the administrator's secret. The command replaces no file. If it is
interrupted, repeat it.`,
} as const;
