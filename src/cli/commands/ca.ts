// `predastore ca` prints the CA certificate of the S3 endpoints, which it derives from the cluster key.

import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, type Command } from './command.ts';

export const ca: Command = {
  parameters: '[CLUSTER]',
  summary: 'print the CA certificate of the S3 endpoints (for AWS_CA_BUNDLE)',
  details: `Nodes that have no configured certificate generate one, signed by this CA.\n\n${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, ACCESS_OPTIONS);
    const { s3AuthorityPem } = await import('../../pki/s3-authority.ts');
    process.stdout.write(await clusterAccess(values, positionals).withClusterKey(s3AuthorityPem));
    return 0;
  },
};
