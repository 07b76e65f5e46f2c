// `predastore dev up`, `dev down`, `dev clean`, `dev certs` and `env` start, stop, delete and describe a
// cluster whose nodes all run on this machine, in the background.

import { systemCodeOf } from '../../../base/core/errors.ts';
import { nodeId } from '../../../base/core/ids.ts';
import { NodeAccessError } from '../../../cluster/enrollment/installed-node.ts';
import { dataDirectoryOf, runningNode } from '../../../storage/data-directory/data-directory.ts';
import { cacheDirectoryFor } from '../../../cluster/nats-server/cache-directory.ts';
import { ensureNatsServer } from '../../../cluster/nats-server/nats-binary.ts';
import type { LogFields, Logger } from '../../../base/platform/log.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import type { DEV_CERTS, DEV_CLEAN, DEV_DOWN, DEV_UP } from '../declarations/dev.ts';
import type { ENV } from '../declarations/credentials.ts';
import type { Input } from '../input.ts';
import { emptySelector } from '../cluster-selectors.ts';
import { misuse, report, say } from '../command.ts';
import { printLines, printMessage } from '../terminal.ts';
import {
  chosenDirectory,
  clusterDirectories,
  clusterDirectory,
  clusterNamed,
  clusterToEnd,
  clusterToStart,
  endpointsOf,
  rebootNote,
  recordName,
} from './clusters.ts';
import { findCertifiedEndpoint } from './certified-endpoint.ts';
import { findPublicEndpoint, type PublicEndpoint } from './public-endpoint.ts';
import { awsLines, awsSetupLines, awsVariables, type Variables } from './shell-lines.ts';
import { accessToFiles } from './cluster-access.ts';
import { clusterOfNode, defaultNode } from './default-node.ts';

export async function up({ flags, cluster: name }: Input<typeof DEV_UP>): Promise<number> {
  const cluster = clusterToStart(name);
  await cluster.requireSpaceAndAddresses();
  await prepare(cluster, flags);
  const started = [];
  for (const { id } of cluster.nodes) if (await cluster.start(id)) started.push(id);
  const others = cluster.nodes.length - started.length;
  const { directory } = cluster;
  if (flags.json !== true)
    say(
      `started ${counted(started.length, 'node')}${others === 0 ? '' : `, ${others} ran already`}; logs in ${directory}/logs`,
    );
  // A user who sets PREDA_DIR has chosen the place.
  if (chosenDirectory() === undefined) printMessage(...rebootNote(directory));
  if (flags.wait === true) await (await import('./node-readiness.ts')).untilServing(cluster);
  const document = { started, directory, endpoints: endpointsOf(cluster) };
  if (flags.wait === true)
    report(flags, { ...document, environment: awsVariables(cluster) }, ['ready', ...awsLines(cluster)]);
  else if (flags.json === true) report(flags, document, []);
  return 0;
}

export async function down({ flags, cluster: name }: Input<typeof DEV_DOWN>): Promise<number> {
  const clusters = name === undefined ? await clusterDirectories() : [clusterToEnd(name).files];
  const counts = await Promise.all(clusters.map((cluster) => cluster.stopAll()));
  const stopped = counts.reduce((sum, count) => sum + count, 0);
  // Only a configuration names endpoints, and PREDA_DIR may not say which one its cluster has.
  const hasEndpoints = name !== undefined || chosenDirectory() === undefined;
  const problems = hasEndpoints ? [...(await clusterNamed(name).unknownListeners())] : [];
  for (const cluster of clusters) problems.push(...(await cluster.unrecordedNodes()).values());
  const installed = stopped === 0 ? await installedNodeProblem(name) : undefined;
  if (installed !== undefined) problems.unshift(installed);
  const idle = installed === undefined ? 'nothing was running' : 'nothing was stopped';
  const summary = stopped === 0 ? idle : `stopped ${counted(stopped, 'node')}`;
  report(flags, { stopped, problems }, [summary, ...problems]);
  return problems.length === 0 ? 0 : 1;
}

/** Says how to stop the node of `init` or `join`; undefined if none runs on this machine. */
async function installedNodeProblem(cluster: string | undefined): Promise<string | undefined> {
  const remedy =
    'This command stops only development clusters. Stop an installed node with: systemctl stop predastore';
  try {
    const node = defaultNode({ configDir: undefined, cluster, environment: process.env });
    if (node === undefined) return undefined;
    const ids = node.id === undefined ? clusterOfNode(node).nodes.map(({ id }) => id) : [nodeId(node.id)];
    const running = await Promise.all(ids.map((id) => runningNode(dataDirectoryOf(node.basePath, id))));
    const user = running.find((found) => found !== undefined);
    if (user === undefined) return undefined;
    const byHand = user.pid === undefined ? 'in a container: stop that' : `without systemd: kill ${user.pid}`;
    return `The node in ${node.directory} is running. ${remedy} (${byHand})`;
  } catch (error) {
    if (!(error instanceof NodeAccessError) && systemCodeOf(error) !== 'EACCES') throw error;
    return `A node is installed on this machine, and this user may not see whether it runs. ${remedy}`;
  }
}

export async function clean({ flags, cluster: name }: Input<typeof DEV_CLEAN>): Promise<number> {
  // Elsewhere an empty variable counts as unset. Here that would delete all clusters in place of one.
  if (name === undefined && process.env['PREDA_DIR'] === '') throw emptySelector('PREDA_DIR');
  const clusters = name === undefined ? await clusterDirectories() : [clusterToEnd(name).files];
  // A refusal comes before the first removal.
  for (const cluster of clusters) await cluster.mayRemove();
  const isDryRun = flags['dry-run'] === true;
  const directories = [];
  const lines = clusters.length === 0 ? ['nothing to remove'] : [];
  for (const cluster of clusters) {
    const { path } = cluster;
    const isRemoved = await (isDryRun ? cluster.mayRemove() : cluster.remove());
    if (isRemoved) directories.push(path);
    lines.push(
      isRemoved
        ? `${isDryRun ? 'would remove' : 'removed'} ${path}`
        : `nothing to remove: ${path} is not a development cluster of yours`,
    );
  }
  // Programs for earlier releases read `removed`, which has always been one path.
  report(
    flags,
    isDryRun ? { dry_run: true, directories } : { removed: clusterDirectory(name), directories },
    lines,
  );
  return 0;
}

export async function certs(input: Input<typeof DEV_CERTS>): Promise<number> {
  const cluster = clusterToStart(input.cluster);
  await cluster.prepare();
  await recordName(cluster);
  const { caFile, certFile, keyFile } = cluster.certificates;
  const text = `authority    ${caFile}
certificate  ${certFile}
private key  ${keyFile}

To add the CA certificate to the system trust store:
  Debian, Ubuntu  sudo cp ${caFile} /usr/local/share/ca-certificates/predastore.crt && sudo update-ca-certificates
  RHEL, Fedora    sudo cp ${caFile} /etc/pki/ca-trust/source/anchors/predastore.pem && sudo update-ca-trust`;
  report(input.flags, { ca_file: caFile, certificate_file: certFile, key_file: keyFile }, text.split('\n'));
  return 0;
}

/** For `eval "$(predastore env)"`. */
export async function env(input: Input<typeof ENV>): Promise<number> {
  const access = accessToFiles(input);
  const { local, caFile, node } = access;
  if (local === undefined)
    throw misuse('name the configuration file, which lists the endpoints; see --help.');
  if (input.flags.endpoints === true) {
    const endpoints = endpointsOf(local);
    report(input.flags, { endpoints }, [endpoints.join(',')]);
    return 0;
  }
  const environment = awsVariables(local, caFile, node?.id);
  const found =
    (await findPublicEndpoint(access)) ??
    (await findCertifiedEndpoint(access, environment['AWS_ENDPOINT_URL']));
  if (found !== undefined) return reportPublicEnvironment(input, environment, found);
  report(input.flags, { environment }, awsLines(local, caFile, node?.id));
  if (local.config.s3.tls && environment['AWS_CA_BUNDLE'] === undefined)
    printMessage(untrusted(caFile ?? local.certificates.caFile));
  return 0;
}

function reportPublicEnvironment(
  { flags }: Input<typeof ENV>,
  ofNode: Variables,
  found: PublicEndpoint,
): number {
  const environment = { ...ofNode, AWS_ENDPOINT_URL: found.endpoint, AWS_CA_BUNDLE: found.ca_file };
  report(flags, { environment }, awsSetupLines(environment, ofNode['AWS_CA_BUNDLE']));
  if (found.ca_file === undefined && found.notes.length > 0) printMessage(...found.notes);
  return 0;
}

/** For the terminal, not for the shell that evaluates the lines. */
function untrusted(caFile: string): string {
  return `predastore: AWS_CA_BUNDLE is not set, because there is no ${caFile}. Set PREDA_DIR to the folder of \`predastore dev\`; elsewhere \`predastore ca > ca.pem\`, and --ca ca.pem here.`;
}

/** Also downloads nats-server if necessary, so that the nodes do not each download it. */
export async function prepare(cluster: LocalCluster, flags: { readonly json?: boolean }): Promise<void> {
  await cluster.prepare();
  await recordName(cluster);
  await ensureNatsServer({
    cacheDirectory: await cacheDirectoryFor(cluster.directory, process.env),
    environmentPath: process.env['NATS_SERVER_BIN'],
    logger: terminalLogger(flags.json === true ? process.stderr : process.stdout),
  });
}

/** Writes plain lines for a person. */
function terminalLogger(stream: NodeJS.WriteStream): Logger {
  const print = (message: string, fields: LogFields = {}): void => {
    const words = Object.entries(fields).map(([name, value]) => `${name} ${String(value)}`);
    printLines(stream, [[message, ...words].join(', ')]);
  };
  const logger: Logger = { debug: () => {}, info: print, warn: print, error: print, child: () => logger };
  return logger;
}
