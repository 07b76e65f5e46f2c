// `predastore up`, `down`, `clean`, `certs` and `env` start, stop, delete and describe a cluster whose nodes
// all run on this machine, in the background.

import { cacheDirectoryFor } from '../../nats-server/cache-directory.ts';
import { ensureNatsServer } from '../../nats-server/nats-binary.ts';
import type { LogFields, Logger } from '../../platform/log.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import type { Input } from '../command-table.ts';
import { misuse, say } from '../command.ts';
import { clusterNamed, servingNodes, endpointsOf } from './clusters.ts';
import { awsLines } from './shell-lines.ts';
import { clusterAccess } from './cluster-access.ts';

export async function up(input: Input<'up'>): Promise<number> {
  const cluster = clusterNamed(input.cluster);
  await cluster.requireSpaceAndAddresses();
  await prepare(cluster);
  const started = [];
  for (const { id } of cluster.nodes) if (await cluster.start(id)) started.push(id);
  const others = cluster.nodes.length - started.length;
  say(
    `started ${started.length} nodes${others === 0 ? '' : `, ${others} ran already`}; logs in ${cluster.directory}/logs`,
  );
  if (input.flags.wait !== true) return 0;
  await cluster.untilReadyWhileProgressing(servingNodes(cluster));
  say('ready', ...awsLines(cluster));
  return 0;
}

export async function down(input: Input<'down'>): Promise<number> {
  const cluster = clusterNamed(input.cluster);
  const stopped = await cluster.stopAll();
  say(stopped === 0 ? 'nothing was running' : `stopped ${stopped} nodes`);
  const left = await cluster.unrecordedProcesses();
  say(...left);
  return left.length === 0 ? 0 : 1;
}

export async function clean(input: Input<'clean'>): Promise<number> {
  const cluster = clusterNamed(input.cluster);
  await cluster.remove();
  say(`removed ${cluster.directory}`);
  return 0;
}

export async function certs(input: Input<'certs'>): Promise<number> {
  const cluster = clusterNamed(input.cluster);
  await cluster.prepare();
  const { caFile, certFile, keyFile } = cluster.certificates;
  say(`authority    ${caFile}
certificate  ${certFile}
private key  ${keyFile}

To add the CA certificate to the system trust store:
  Debian, Ubuntu  sudo cp ${caFile} /usr/local/share/ca-certificates/predastore.crt && sudo update-ca-certificates
  RHEL, Fedora    sudo cp ${caFile} /etc/pki/ca-trust/source/anchors/predastore.pem && sudo update-ca-trust`);
  return 0;
}

/** For `eval "$(predastore env)"`. */
export function env(input: Input<'env'>): number {
  const { local, caFile } = clusterAccess(input);
  if (local === undefined)
    throw misuse('name the configuration file, which lists the endpoints; see --help.');
  if (input.flags.endpoints === true) {
    say(endpointsOf(local).join(','));
    return 0;
  }
  const lines = awsLines(local, caFile);
  say(...lines);
  if (local.config.s3.tls && !lines.some((line) => line.includes('AWS_CA_BUNDLE')))
    process.stderr.write(`${untrusted(caFile ?? local.certificates.caFile)}\n`);
  return 0;
}

/** For the terminal, not for the shell that evaluates the lines. */
function untrusted(caFile: string): string {
  return `predastore: AWS_CA_BUNDLE is not set, because there is no ${caFile}. Set PREDA_DIR to the folder of \`predastore up\` or \`dev\`; elsewhere \`predastore ca > ca.pem\`, and --ca ca.pem here.`;
}

/** Also downloads nats-server if necessary, so that the nodes do not each download it. */
export async function prepare(cluster: LocalCluster): Promise<void> {
  await cluster.prepare();
  await ensureNatsServer({
    cacheDirectory: await cacheDirectoryFor(cluster.directory, process.env),
    environmentPath: process.env['NATS_SERVER_BIN'],
    log: terminal,
  });
}

/** For a terminal, not for a log. */
const terminal: Logger = {
  debug: () => {},
  info: printLog,
  warn: printLog,
  error: printLog,
  child: () => terminal,
};

function printLog(message: string, fields: LogFields = {}): void {
  const words = Object.entries(fields).map(([name, value]) => `${name} ${String(value)}`);
  say([message, ...words].join(', '));
}
