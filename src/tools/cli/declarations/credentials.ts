// Declares the commands that print or write credentials: `predastore env`, `ca`, `client-key`, `keygen` and
// `nats-users`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

export const ENV = {
  ...OPERATOR,
  summary: 'print shell exports that point AWS tools at a cluster',
  options: { '--endpoints': 'list the S3 endpoints instead', ...JSON_OPTION },
} as const;

export const CA = {
  ...OPERATOR,
  summary: 'print the CA certificate of the S3 endpoints (for AWS_CA_BUNDLE)',
  options: {
    '--with-nats': 'also print the CA certificate of the NATS servers (for NATS_CA)',
    ...JSON_OPTION,
  },
  details: 'Nodes that have no configured certificate generate one, signed by this CA.',
} as const;

export const CLIENT_KEY = {
  ...OPERATOR,
  args: 'FILE [CLUSTER]',
  summary: 'write a NATS key for a role; a client key may only call s3.*',
  options: { '--role ROLE': 'client (the default), operator, debug, gateway or node', ...JSON_OPTION },
  details:
    'An operator key can run `status`, `node` and the like from any machine. A debug key lets the `nats` CLI also watch requests, and FILE.system lets it read the reports of the NATS servers. Protect both roles like a node key.',
} as const;

export const KEYGEN = {
  args: 'FILE',
  summary: 'write a new encryption key (32 bytes, mode 0600)',
  options: JSON_OPTION,
} as const;

export const NATS_USERS = {
  ...OPERATOR,
  summary: 'print NATS users and permissions for external NATS servers',
  options: { '--nsc': 'print nsc commands instead of a part of nats.conf', ...JSON_OPTION },
} as const;
