// Creates the cluster that a benchmark measures: one node without parity, or several with one parity shard.

import { execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { ensureNatsServer } from '../../../src/cluster/nats-server/nats-binary.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { PROJECT_DIRECTORY } from '../../../src/base/platform/version.ts';
import { present } from '../../../src/base/core/assert.ts';
import type { NodeId } from '../../../src/base/core/ids.ts';
import { RECLAIM_GRACE_MIN_MS } from '../../../src/base/core/limits.ts';
import { runningProcess, signalProcess } from '../../../src/storage/data-directory/process-record.ts';
import type { NatsAccess } from './nats-route.ts';
import type { Store } from './turns.ts';

export const IDENTITY = {
  accessKeyId: 'AKIABENCHBENCHBENCH0',
  secretAccessKey: 'bench',
  region: 'ap-southeast-2',
};
export const ACCOUNT = '111111111111';

/** Only a store that has its objects when the first scrub begins would scrub, and for the whole comparison. */
const CHECKOUT_SETTINGS = `[nats]\ntls = true\n[scrub]\nenabled = false
[reclaim]\ngrace_seconds = ${RECLAIM_GRACE_MIN_MS / 1000}`;

async function nodeEnvironment(): Promise<NodeJS.ProcessEnv> {
  const cacheDirectory = join(PROJECT_DIRECTORY, '.cache');
  return {
    ...process.env,
    NATS_SERVER_BIN: await ensureNatsServer({ cacheDirectory, logger: silentLogger }),
  };
}

/** Creates `directory` with the configuration. `settings` continues its table `[s3]`. Starts no node. */
export async function clusterIn(
  directory: string,
  hosts: readonly string[],
  settings = '',
  checkout = PROJECT_DIRECTORY,
): Promise<LocalCluster> {
  const file = join(directory, 'cluster.toml');
  const nodes = hosts.map((host, index) => {
    const place = `id = ${index + 1}\nhost = "${host}"`;
    return `[[db]]\n${place}\nport = 4222\ncluster_port = 6222\n[[storage]]\n${place}\nport = 9991\n`;
  });
  const parity = Math.min(1, hosts.length - 1);
  await mkdir(directory);
  await writeFile(
    file,
    `version = 1\nregion = "${IDENTITY.region}"\n[rs]\ndata = ${hosts.length - parity}\nparity = ${parity}
[s3]\nport = 8443\n${settings}
[[auth]]\naccess_key_id = "${IDENTITY.accessKeyId}"\nsecret_access_key = "${IDENTITY.secretAccessKey}"
account_id = "${ACCOUNT}"\n${nodes.join('')}`,
  );
  return new LocalCluster({
    config: loadConfig(file),
    directory,
    entry: join(checkout, 'dist/src/bin/s3d.js'),
    environment: await nodeEnvironment(),
    clock: systemClock,
    random: systemRandom,
  });
}

/**
 * Runs a cluster of a built checkout until this process exits. The checkout's own command starts it, because
 * the flags of Node.js differ between releases. NATS has TLS, as it has on any address other than loopback.
 */
export async function startCheckout(
  checkout: string,
  hosts: readonly string[],
): Promise<Omit<Store, 'name'>> {
  const parent = await mkdtemp(join(tmpdir(), 'predastore-bench-'));
  const cluster = await clusterIn(join(parent, 'cluster'), hosts, CHECKOUT_SETTINGS);
  const env = { ...(await nodeEnvironment()), PREDA_DIR: cluster.directory };
  const predastore = (...args: string[]): string =>
    execFileSync(join(checkout, 'bin/predastore'), [...args, cluster.config.file], {
      env,
      stdio: 'pipe',
      encoding: 'utf8',
    });
  const pids: number[] = [];
  process.once('exit', () => {
    // The data is deleted, so the nodes need not drain. `down` also stops those of an incomplete start.
    for (const pid of pids) signalProcess(pid, 'SIGKILL');
    predastore('dev', 'down');
    rmSync(parent, { recursive: true });
  });
  predastore('dev', 'up', '--wait');
  const clientKey = predastore('client-key', '--json', join(parent, 'client.nk'));
  const { environment } = JSON.parse(clientKey) as Pick<NatsAccess, 'environment'>;
  const gateway = gatewayOf(cluster, predastore('status', '--json'));
  // A NATS client picks one of its servers at random. With only that of the gateway, every load uses the node
  // of the HTTPS endpoint, so that two stores are compared with the same placement of their clients.
  const servers = present(environment['NATS_URL'], 'the NATS servers').split(',');
  const server = servers.find((url) => new URL(url).hostname === new URL(cluster.endpoint(gateway)).hostname);
  const others = cluster.nodes.map(({ id }) => id).filter((id) => id !== gateway);
  const records = [gateway, ...others].flatMap((id) => [
    cluster.files.recordFile(id),
    cluster.files.natsRecord(id),
  ]);
  for (const file of records) pids.push(present(await runningProcess(file), 'a server of the cluster').pid);
  return {
    endpoint: new URL(cluster.endpoint(gateway)),
    pids: pids.map(String),
    ca: await readFile(cluster.certificates.caFile),
    identity: IDENTITY,
    nats: { checkout, environment: { ...environment, NATS_URL: present(server, 'its NATS server') } },
    isOwn: true,
  };
}

/**
 * The node that gets the requests. It does not lead the metadata unless it is alone, because requests cost
 * less there, and the election would decide a comparison.
 */
function gatewayOf({ nodes }: LocalCluster, statusJson: string): NodeId {
  const status = JSON.parse(statusJson) as { nodes: { node: number; metadata_role: string }[] };
  const leader = status.nodes.find((node) => node.metadata_role === 'leader');
  const { node: leaderId } = present(leader, 'a leader of the metadata');
  return present(nodes.find(({ id }) => id !== leaderId) ?? nodes[0], 'a node').id;
}
