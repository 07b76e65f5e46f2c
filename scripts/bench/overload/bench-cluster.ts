// The cluster under the overload benchmark: three nodes of a built checkout on loopback, with HTTPS and two accounts.

import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { promisify } from 'node:util';
import { deriveNkey } from '../../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../../src/net/client/environment.ts';
import { connectStore, type Store } from '../../../src/net/client/index.ts';
import { natsUrls } from '../../../src/contracts/config/config.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { present } from '../../../src/base/core/assert.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import { ensureNatsServer } from '../../../src/cluster/nats-server/nats-binary.ts';
import { PROJECT_DIRECTORY } from '../../../src/base/platform/version.ts';
import { systemClock as clock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { loadMasterKey } from '../../../src/base/platform/master-key.ts';
import { systemRandom as random } from '../../../src/base/platform/random.ts';
import type { SigningIdentity } from '../../../src/auth/signer.ts';
import { LatencyProbe, type Latency } from './latency-probe.ts';
import { readMetrics } from './node-readings.ts';
import type { S3Request, Target } from './paced-client.ts';

export const MEMORY_LIMIT_MIB = 1024;

const REGION = 'ap-southeast-2';
const ACCOUNTS = { system: '000000000000', tenant: '111111111111' } as const;
type Account = keyof typeof ACCOUNTS;

/** Every node reads the limit where it would read that of its control group, and V8 gets the heap that it would choose there. */
const NODE_OPTIONS = `--max-old-space-size=${MEMORY_LIMIT_MIB / 2} --import=data:text/javascript,process.constrainedMemory=()=>${MEMORY_LIMIT_MIB * 2 ** 20}`;

export interface ClusterPlace {
  readonly checkout: string;
  /** The cluster's directory is created in this one. */
  readonly parent: string;
  /** The first three bytes of the nodes' addresses. */
  readonly network: string;
}

export class BenchCluster {
  /** Of the three nodes. The load goes to the first. */
  readonly pids: number[] = [];
  readonly #local: LocalCluster;
  readonly #checkout: string;
  readonly #probe = new LatencyProbe();
  #ca = '';

  private constructor(local: LocalCluster, checkout: string) {
    this.#local = local;
    this.#checkout = checkout;
  }

  static async create({ checkout, parent, network }: ClusterPlace): Promise<BenchCluster> {
    const directory = await mkdtemp(join(parent, 'predastore-overload-'));
    const file = join(directory, 'cluster.toml');
    const usual = await readFile(join(checkout, 'config/3node.toml'), 'utf8');
    const keys = (['system', 'tenant'] as const).map((account) => {
      const { accessKeyId, secretAccessKey } = identityOf(account);
      return `[[auth]]\naccess_key_id = "${accessKeyId}"\nsecret_access_key = "${secretAccessKey}"\naccount_id = "${ACCOUNTS[account]}"\n`;
    });
    await writeFile(file, [usual.replaceAll('127.11.12', network), ...keys].join('\n'), { mode: 0o600 });
    const entry = join(checkout, 'dist/src/bin/s3d.js');
    return new BenchCluster(
      new LocalCluster({ config: loadConfig(file), directory, entry, environment: {}, clock, random }),
      checkout,
    );
  }

  /** The checkout's own `predastore` starts the nodes, so that they get the process flags of their version. */
  async start(): Promise<void> {
    const { config, directory, nodes, certificates } = this.#local;
    const natsServer = await ensureNatsServer({
      cacheDirectory: join(PROJECT_DIRECTORY, '.cache'),
      logger: silentLogger,
    });
    const env = { ...process.env, NODE_OPTIONS, PREDA_DIR: directory, NATS_SERVER_BIN: natsServer };
    const program = join(this.#checkout, 'dist/src/bin/predastore.js');
    await promisify(execFile)(process.execPath, [program, 'dev', 'up', '-w', config.file], { env });
    this.#ca = await readFile(certificates.caFile, 'utf8');
    for (const { id } of nodes)
      this.pids.push(present(await this.#local.pidOf(id), `the process of node ${id}`));
  }

  get pid(): number {
    return present(this.pids[0], 'a started cluster');
  }

  target(account: Account): Target {
    const endpoint = new URL(this.#local.endpoint(nodeId(1)));
    return { endpoint, secureContext: createSecureContext({ ca: this.#ca }), identity: identityOf(account) };
  }

  /** The tenant's NATS client. It does not retry. */
  async connectStore(): Promise<Store> {
    const { seed } = deriveNkey(await loadMasterKey(this.#local.encryptionKeyFile), 'client');
    const login = { auth: { kind: 'nkey', seed }, inboxPrefix: CLIENT_INBOX_PREFIX } as const;
    return connectStore({
      ...login,
      servers: natsUrls(this.#local.config),
      accountId: ACCOUNTS.tenant,
      attempts: 1,
    });
  }

  latency(account: Account, request: S3Request, durationMs: number): Promise<Latency> {
    const endpoint = this.#local.endpoint(nodeId(1));
    return this.#probe.measure({
      endpoint,
      ca: this.#ca,
      identity: identityOf(account),
      request,
      durationMs,
    });
  }

  /** The metrics page of each node. */
  async metrics(): Promise<string[]> {
    const { identity, secureContext } = this.target('system');
    return Promise.all(
      this.#local.nodes.map(({ id }) =>
        readMetrics({ endpoint: new URL(this.#local.endpoint(id)), identity, secureContext }),
      ),
    );
  }

  /** How often any node has marked a peer down so far. */
  async peersMarkedDown(): Promise<number> {
    const logs = await Promise.all(
      this.#local.nodes.map(({ id }) => readFile(this.#local.logFile(id), 'utf8')),
    );
    return logs.join('').split('"node is down"').length - 1;
  }

  /** Kills the processes. Returns the directory if it is kept. */
  async close(keepsFiles: boolean): Promise<string | undefined> {
    this.#probe.close();
    for (const { id } of this.#local.nodes) await this.#local.signalMachine(id, 'SIGKILL');
    await this.#local.stopAll();
    if (keepsFiles) return this.#local.directory;
    await rm(this.#local.directory, { recursive: true, force: true });
    return undefined;
  }
}

function identityOf(account: Account): SigningIdentity {
  return {
    accessKeyId: `BENCH${account.toUpperCase()}`,
    secretAccessKey: `benchmark-secret-of-${account}`,
    region: REGION,
  };
}
