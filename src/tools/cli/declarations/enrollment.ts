// Declares `predastore init`, `token` and `join`.

import { JSON_OPTION, OPERATOR, PARITY_OPTIONS } from '../shared-options.ts';

const SETUP_OPTIONS = {
  '--config-dir DIR': 'directory for configuration and keys (PREDASTORE_CONFIG_DIR)',
  '--data-dir DIR': 'directory for the data',
  '--no-start': 'only write the files',
  ...JSON_OPTION,
} as const;

const SETUP_DETAILS = `For root, the directories default to /etc/predastore and /var/lib/predastore, and for other users to
~/.config/predastore and ~/.local/share/predastore. Both must be empty. The node in /etc/predastore runs as
the systemd unit if that is installed; otherwise it runs in the background and logs to its data directory.
If the command is interrupted, repeat it.`;

export const INIT = {
  summary: 'create a cluster with this machine as its first node',
  options: {
    '--address ADDR': 'the only address to listen on; default: that of the default route, and all for S3',
    '--port PORT': 'S3 port; default 8443',
    '--shard-port PORT': 'UDP port for shards; default 9991',
    '--nats-port PORT': 'NATS client port; default 4222',
    '--cluster-port PORT': 'port for routes between NATS servers; default: the NATS port + 2000',
    '--no-s3': 'open no S3 port; clients use NATS',
    '--region NAME': 'S3 region; default us-east-1',
    ...SETUP_OPTIONS,
  },
  rules: { excludes: { 'no-s3': ['port'] } },
  details: SETUP_DETAILS,
} as const;

export const TOKEN = {
  ...OPERATOR,
  summary: 'list, add or remove the tokens with which machines join',
  subcommands: {
    list: { summary: 'list the tokens' },
    add: {
      summary: 'print the command that joins a machine',
      options: {
        '--ttl TIME': 'how long the token is valid, such as 30m; default 1h, at most 7d',
        '--uses N': 'how many machines may join with it; default 1, at most 64',
      },
    },
    remove: { args: 'ID', summary: 'revoke a token' },
  },
  options: JSON_OPTION,
  details: "The holder of a token can fetch the cluster's keys. Creating one requires the cluster key.",
} as const;

export const JOIN = {
  args: '[TOKEN]',
  summary: 'add this machine to a cluster',
  options: {
    '--token-file FILE': 'read the token from a file; other users can see an argument',
    '--address ADDR': 'address that other nodes connect to; default: the one that reaches the cluster',
    '--port PORT': 'S3 port; default: that of the node that answers',
    '--shard-port PORT': 'port for shards; default: that of the node that answers',
    '--domain NAME': 'failure domain, such as a rack; default: this machine',
    '--weight N': 'share of the data, 0.01 to 64; default: by capacity',
    '--no-s3': 'store shards, but open no S3 port',
    '--no-storage': 'serve S3, but store neither shards nor metadata',
    ...PARITY_OPTIONS,
    ...SETUP_OPTIONS,
  },
  rules: {
    excludes: {
      'no-s3': ['port'],
      'no-storage': ['shard-port', 'domain', 'weight', 'parity', 'no-parity'],
      parity: ['no-parity'],
    },
  },
  details: `\`predastore token add\` on a node prints this command with its TOKEN. With - for TOKEN, it reads the token
from standard input.
${SETUP_DETAILS}`,
} as const;
