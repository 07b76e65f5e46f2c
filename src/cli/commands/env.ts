// `predastore env` prints shell exports that point AWS tools at the cluster: `eval "$(predastore env)"`.

import { PredastoreError } from '../../core/errors.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { endpointsOf } from './clusters.ts';
import { parseLine, say, type Command } from './command.ts';
import { awsLines } from './shell-lines.ts';

export const env: Command = {
  parameters: '[--endpoints] [CLUSTER]',
  summary: 'print shell exports that point AWS tools at a cluster, or list its endpoints',
  details: ACCESS_HELP,
  run: (args) => {
    const { values, positionals } = parseLine(args, { ...ACCESS_OPTIONS, endpoints: { type: 'boolean' } });
    const { local, caFile } = clusterAccess(values, positionals);
    if (local === undefined)
      throw new PredastoreError(
        'invalid-config',
        'name the configuration file, which lists the endpoints; see --help.',
      );
    if (values.endpoints === true) {
      say(endpointsOf(local).join(','));
      return Promise.resolve(0);
    }
    const lines = awsLines(local, caFile);
    for (const line of lines) say(line);
    if (local.config.s3.tls && !lines.some((line) => line.includes('AWS_CA_BUNDLE')))
      process.stderr.write(`${untrusted(caFile ?? local.certificates.caFile)}\n`);
    return Promise.resolve(0);
  },
};

/** For the terminal, not for the shell that evaluates the lines. */
function untrusted(caFile: string): string {
  return `predastore: AWS_CA_BUNDLE is not set, because there is no ${caFile}. Set PREDA_DIR to the folder of \`predastore up\` or \`dev\`; elsewhere \`predastore ca > ca.pem\`, and --ca ca.pem here.`;
}
