// A cluster of real s3d processes in a temporary directory, for tests that kill, freeze and restart nodes.
//
// Every cluster has loopback addresses of its own (127.x.y.N), so that clusters of parallel test files never meet. Needs
// `npm run build`; a test fails at once, and says so, when the build is missing.

import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { Agent } from 'node:https';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { S3Client, type S3ClientConfig } from '@aws-sdk/client-s3';
import type { Bus } from '../../src/net/bus/connection.ts';
import { ClusterAccess } from '../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../src/tools/cli/commands/node-calls.ts';
import { loadConfig } from '../../src/contracts/config/load-config.ts';
import type { OperationName } from '../../src/contracts/operations.ts';
import { nodeId, type NodeId } from '../../src/base/core/ids.ts';
import { NODE_PROCESS_FLAGS } from '../../src/base/platform/process-flags.ts';
import { LocalCluster, type LocalClusterOptions } from '../../src/tools/cli/local/local-cluster.ts';
import { ensureNatsServer } from '../../src/cluster/nats-server/nats-binary.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { startBus } from '../../src/cluster/nats-server/start-bus.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { loadMasterKey } from '../../src/base/platform/master-key.ts';
import { runningProcess } from '../../src/storage/data-directory/process-record.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { S3Wire } from './faults/s3-wire.ts';
import { freezeProcess } from './freeze-process.ts';
import { remakeStream } from './metadata-stream.ts';
import { reserveNetwork } from './reservations.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** The built s3d. */
export const ENTRY = process.env['PREDASTORE_S3D'] ?? join(ROOT, 'dist/src/bin/s3d.cjs');
const READY_LIMIT_MS = 60_000;
export const PORTS = { nats: 4222, routes: 6222, shards: 9991, s3: 8443 };
/** `tsc` needs a while, jest none: tests use what was built. */
export const PREDASTORE = join(ROOT, 'dist/src/bin/predastore.cjs');
/** The Node.js flag of the launcher bin/predastore, with which a command starts faster. */
export const COMMAND_FLAGS = ['--use-openssl-ca'];
const BUILD_HINT = `${ENTRY} is missing: run \`npm run build\` before tests of whole clusters`;

export const TEST_CREDENTIALS = {
  accessKeyId: 'AKIATESTTESTTESTTEST',
  secretAccessKey: 'test-secret-access-key',
  accountId: '111111111111',
};
export const TEST_REGION = 'ap-southeast-2';
/** The same for programs of other people. */
export const TEST_KEYS = {
  AWS_ACCESS_KEY_ID: TEST_CREDENTIALS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: TEST_CREDENTIALS.secretAccessKey,
  AWS_DEFAULT_REGION: TEST_REGION,
};

/** For `[s3]` in tests whose reads must prove what the shards hold. */
export const NO_READ_CACHE = 'read_cache_mib = 0';

export interface TestClusterOptions {
  readonly nodes: number;
  readonly dataShards: number;
  readonly parityShards: number;
  /** Nodes without a NATS server that start later (`restart`), with a file that the first ones have not read. Default 0. */
  readonly later?: number;
  /** More lines for the configuration: tables (`[reclaim]\ngrace_seconds = 1`) or keys of tables that are not used here. */
  readonly config?: string;
  /** More lines for the table `[s3]`. */
  readonly s3?: string;
  /** The failure domain of each node, in the order of their ids. */
  readonly domains?: readonly string[];
  readonly logLevel?: string;
  /** More variables for the nodes. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** The path of the nats-server that nodes run. */
export function natsServerPath(): Promise<string> {
  return ensureNatsServer({ cacheDirectory: join(ROOT, '.cache'), logger: silentLogger });
}

/** The processes of a cluster with any configuration file. `TestCluster` and `FaultCluster` build on it. */
export class NodeProcesses extends LocalCluster {
  readonly options: LocalClusterOptions;

  private constructor(options: LocalClusterOptions) {
    super(options);
    this.options = options;
  }

  /** Creates the key and the certificates beside `file`, whose directory it then owns. Starts no node. */
  static async create(file: string, options: Partial<LocalClusterOptions> = {}): Promise<NodeProcesses> {
    try {
      if (!existsSync(ENTRY)) throw new Error(BUILD_HINT);
      const processes = new NodeProcesses({
        config: loadConfig(file),
        directory: dirname(file),
        entry: ENTRY,
        clock: systemClock,
        random: systemRandom,
        ...options,
        environment: { ...process.env, NATS_SERVER_BIN: await natsServerPath(), ...options.environment },
      });
      await processes.prepare();
      return processes;
    } catch (error) {
      await rm(dirname(file), { recursive: true, force: true });
      throw error;
    }
  }

  /** Starts nodes and waits until they are ready. */
  async bringUp(nodes: readonly number[], limitMs = READY_LIMIT_MS): Promise<void> {
    for (const node of nodes) await this.start(nodeId(node));
    await this.untilReady(nodes.map(nodeId), limitMs);
  }

  /** Kills s3d and its NATS server at once, as a power cut would, except that the page cache survives. */
  async powerOff(node: number): Promise<void> {
    await this.signalMachine(nodeId(node), 'SIGKILL');
    await this.untilGone(node);
  }

  /** Freezes s3d and its NATS server, and resolves when neither can answer any more. */
  async freeze(node: number): Promise<void> {
    const nats = await runningProcess(this.files.natsRecord(nodeId(node)));
    for (const pid of [await this.pidOf(nodeId(node)), nats?.pid]) if (pid !== undefined) freezeProcess(pid);
  }

  async untilGone(node: number): Promise<void> {
    while ((await this.pidOf(nodeId(node))) !== undefined) await systemClock.sleep(10);
  }

  log(node: number): Promise<string> {
    return readFile(this.logFile(nodeId(node)), 'utf8');
  }

  /** A client that tries once and reports everything. The caller closes it. */
  wire(node: number, options: WireSettings): S3Wire {
    const { accessKeyId, secretAccessKey } = TEST_CREDENTIALS;
    const [endpoint, ca] = [this.endpoint(nodeId(node)), readFileSync(this.certificates.caFile)];
    return new S3Wire({ endpoint, region: TEST_REGION, accessKeyId, secretAccessKey, ca, ...options });
  }

  /** Kills every process, also frozen ones. A drain would cost seconds for each test file. */
  async halt(): Promise<void> {
    for (const { id } of this.nodes) await this.signalMachine(id, 'SIGKILL');
    await this.stopAll();
  }

  /** Kills every process and removes every file. */
  async close(): Promise<void> {
    await this.halt();
    await rm(this.directory, { recursive: true, force: true });
  }
}

interface WireSettings {
  readonly silenceMs: number;
  readonly socketsMax?: number;
  readonly accessKeyId?: string;
  readonly secretAccessKey?: string;
  readonly nowMs?: () => number;
}

/** An SDK client of a node. The caller destroys it. */
export function sdkClientOf(ca: Buffer, config: S3ClientConfig, maxSockets = Infinity): S3Client {
  // Otherwise each connection builds its own, which delays a burst of handshakes.
  const secureContext = createSecureContext({ ca });
  // The agent drops an idle connection before the node does, or a request could meet the node's close.
  const httpsAgent = new Agent({ secureContext, keepAlive: true, maxSockets, timeout: 60_000 });
  return new S3Client({
    forcePathStyle: true,
    // The SDK warns on the console when a streamed upload is refused.
    logger: silentLogger,
    requestHandler: { httpsAgent, requestTimeout: 60_000 },
    ...config,
  });
}

export class TestCluster {
  readonly #cluster: NodeProcesses;
  readonly #clients: S3Client[] = [];
  #calls: Promise<NodeCalls> | undefined;

  private constructor(cluster: NodeProcesses) {
    this.#cluster = cluster;
  }

  /** Starts a cluster and waits until every node is ready; leaves nothing behind when that fails. */
  static async start(options: TestClusterOptions): Promise<TestCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'predastore-cluster-'));
    const [file, laterFile] = [join(directory, 'cluster.toml'), join(directory, 'later.toml')];
    const { nodes, later = 0 } = options;
    const network = reserveNetwork();
    await writeFile(
      file,
      tomlOf(options, (id) => `${network}.${id}`, nodes),
    );
    await writeFile(
      laterFile,
      tomlOf(options, (id) => `${network}.${id}`, nodes + later),
    );
    const cluster = await NodeProcesses.create(laterFile, {
      configFileOf: (id) => (id > nodes ? laterFile : file),
      logLevel: options.logLevel ?? 'info',
      environment: options.environment ?? {},
    });
    try {
      await cluster.bringUp(idsOf(cluster).slice(0, nodes));
      return new TestCluster(cluster);
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  /** The running cluster that another process has started in `directory`. */
  static async attach(directory: string): Promise<TestCluster> {
    return new TestCluster(await NodeProcesses.create(join(directory, 'later.toml')));
  }

  /** Gives the stopped cluster a file in which its first `nodes` nodes have a NATS server. They must be among those it was started with. */
  async reconfigure(options: TestClusterOptions): Promise<void> {
    const network = this.#cluster.nodes[0]!.host.replace(/\.\d+$/, '');
    for (const name of ['cluster.toml', 'later.toml'])
      await writeFile(
        join(this.directory, name),
        tomlOf(options, (id) => `${network}.${id}`, options.nodes),
      );
  }

  /** Runs a shell script in the data directory of a node, with the programs on PATH and the variables of its unit. */
  shell(node: number, script: string): Promise<{ code: number | null; text: string }> {
    return outputOf(
      spawn('sh', ['-ec', script], {
        cwd: join(this.directory, `node-${node}`),
        env: {
          ...process.env,
          PATH: `${join(ROOT, 'bin')}:${process.env['PATH'] ?? ''}`,
          PREDASTORE_CONFIG: join(this.directory, 'later.toml'),
          PREDASTORE_BASE_PATH: this.directory,
          PREDASTORE_ENCRYPTION_KEY_FILE: this.#cluster.encryptionKeyFile,
          PREDASTORE_NODE: String(node),
        },
      }),
    );
  }

  get directory(): string {
    return this.#cluster.directory;
  }

  /** As an operator: `predastore …` about this cluster, with the nodes that are to come; `text` is all it printed. */
  predastore(...args: readonly string[]): Promise<{ code: number | null; text: string }> {
    return outputOf(this.#spawnCommand(args));
  }

  /** Runs a command with `--json`, and returns the document of its standard output. Throws unless it exits with 0. */
  async json(...args: readonly string[]): Promise<Record<string, unknown>> {
    const child = this.#spawnCommand([...args, '--json']);
    let document = '';
    child.stdout.on('data', (chunk: Buffer) => (document += chunk.toString()));
    const { code, text } = await outputOf(child);
    if (code !== 0) throw new Error(`predastore ${args.join(' ')} has exited with ${code}: ${text}`);
    return JSON.parse(document);
  }

  #spawnCommand(args: readonly string[]): ChildProcessWithoutNullStreams {
    const command = [...COMMAND_FLAGS, PREDASTORE, ...args, join(this.directory, 'later.toml')];
    return spawn(process.execPath, command, { env: { ...process.env, PREDA_DIR: this.directory } });
  }

  get nodeIds(): readonly NodeId[] {
    return idsOf(this.#cluster);
  }

  /** Numbers of nodes are 1 … N. */
  endpoint(node: number): string {
    return this.#cluster.endpoint(nodeId(node));
  }

  /** A client of one node's endpoint, which tries once; closed together with the cluster. */
  s3(
    node = 1,
    maxAttempts = 1,
    credentials: { accessKeyId: string; secretAccessKey: string } = TEST_CREDENTIALS,
  ): S3Client {
    const ca = readFileSync(this.#cluster.certificates.caFile);
    const config = {
      endpoint: this.endpoint(node),
      region: TEST_REGION,
      credentials,
      maxAttempts,
    };
    const client = sdkClientOf(ca, config, 64);
    this.#clients.push(client);
    return client;
  }

  /** A client that tries once and tells everything; the test closes it. */
  wire(node: number, options: WireSettings): S3Wire {
    return this.#cluster.wire(node, options);
  }

  powerOff(node: number): Promise<void> {
    return this.#cluster.powerOff(node);
  }

  /** Kills only the s3d process; its NATS server goes on, orphaned. */
  async killProcess(node: number): Promise<void> {
    await this.#cluster.signal(nodeId(node), 'SIGKILL');
    await this.#cluster.untilGone(node);
  }

  /** Kills only the NATS server of a node; its s3d starts it again. */
  async killNats(node: number): Promise<void> {
    const pid = await this.#cluster.pidOf(nodeId(node));
    const children = await readFile(`/proc/${pid ?? 'none'}/task/${pid ?? 'none'}/children`, 'utf8');
    for (const child of children.split(' ').filter(Boolean)) {
      const command = await readFile(`/proc/${child}/cmdline`, 'utf8');
      if (command.includes('nats-server')) process.kill(Number(child), 'SIGKILL');
    }
  }

  /** Freezes s3d and its NATS server: sockets stay open and silent. */
  pause(node: number): Promise<void> {
    return this.#cluster.freeze(node);
  }

  resume(node: number): Promise<void> {
    return this.#cluster.signalMachine(nodeId(node), 'SIGCONT');
  }

  /** Drains and ends a node in order. */
  async stop(node: number): Promise<void> {
    await this.#cluster.stop(nodeId(node));
  }

  /** A node as a child of the test, which sees its output and its exit code, and ends it. */
  spawn(node: number): ChildProcessWithoutNullStreams {
    const { directory, encryptionKeyFile, certificates } = this.#cluster;
    const flags = {
      config: join(directory, 'cluster.toml'),
      node: String(node),
      'base-path': directory,
      'encryption-key-file': encryptionKeyFile,
      'tls-cert': certificates.certFile,
      'tls-key': certificates.keyFile,
    };
    const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
    return spawn(process.execPath, [...NODE_PROCESS_FLAGS, ENTRY, ...args], {
      env: { ...process.env, NATS_SERVER_BIN: this.#cluster.options.environment['NATS_SERVER_BIN'] },
    });
  }

  /** Starts a node and waits for nothing. */
  async launch(node: number): Promise<void> {
    await this.#cluster.start(nodeId(node));
  }

  /** Starts a node that was stopped or killed, and waits until it is ready. */
  restart(node: number): Promise<void> {
    return this.#cluster.bringUp([node]);
  }

  /** Of s3d; undefined when it does not run. */
  pidOf(node: number): Promise<number | undefined> {
    return this.#cluster.pidOf(nodeId(node));
  }

  /** What a probe of a node's endpoint says (`/-/readyz`, `/-/metrics`); empty when it does not answer with 200. */
  async probe(node: number, path: string): Promise<string> {
    const answer = await this.#cluster.probe(nodeId(node), path);
    return answer?.status === 200 ? answer.body : '';
  }

  /** Resident memory of the s3d process (Linux). */
  async residentBytes(node: number): Promise<number> {
    const pid = await this.#cluster.pidOf(nodeId(node));
    const status = await readFile(`/proc/${pid ?? 'none'}/status`, 'utf8');
    return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1]) * 1024;
  }

  /** Asks a node over NATS, as an operator does; throws when it does not answer. */
  async ask<T>(node: number, operation: OperationName, parameters: object = {}): Promise<T> {
    this.#calls ??= NodeCalls.connect(new ClusterAccess(this.#cluster));
    const answer = await (await this.#calls).ask<T>(nodeId(node), operation, parameters);
    if (answer.kind === 'silent') throw new Error(`node ${node}: ${answer.reason}`);
    return answer.result;
  }

  /** The key from which the NKEYs of all roles are derived. */
  masterKey(): Promise<Uint8Array> {
    return loadMasterKey(this.#cluster.encryptionKeyFile);
  }

  /** A connection with all permissions, as nodes have it. The test closes it. */
  nodeBus(): Promise<Bus> {
    return nodeBusOf(this.#cluster);
  }

  /** Removes the metadata stream and makes an empty one in its place, as a careless operator might. */
  async remakeMetadataStream(): Promise<void> {
    const bus = await this.nodeBus();
    await remakeStream(bus).finally(() => bus.close());
  }

  log(node: number): Promise<string> {
    return this.#cluster.log(node);
  }

  /** Closes the clients, and leaves the nodes running. */
  async disconnect(): Promise<void> {
    for (const client of this.#clients) client.destroy();
    await this.#calls?.then(
      (calls) => calls.close(),
      () => undefined,
    );
  }

  /** Ends every process, also frozen ones, and removes every file. */
  async close(): Promise<void> {
    await this.disconnect();
    await this.#cluster.close();
  }
}

function outputOf(child: ChildProcessWithoutNullStreams): Promise<{ code: number | null; text: string }> {
  return new Promise((resolve, reject) => {
    let text = '';
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', (chunk: Buffer) => (text += chunk.toString()));
    child.once('error', reject);
    child.once('close', (code) => resolve({ code, text }));
  });
}

function idsOf(cluster: LocalCluster): readonly NodeId[] {
  return cluster.nodes.map(({ id }) => id);
}

/** The default would depend on the machine. `TEST_WORKERS=2` runs any test of a cluster with workers. */
const WORKERS = process.env['TEST_WORKERS'] ?? 0;

/** The configuration file of `nodes` nodes, of which the first `options.nodes` have a NATS server. */
export function tomlOf(
  options: TestClusterOptions,
  hostOf: (node: number) => string,
  nodes = options.nodes,
): string {
  const { dataShards, parityShards, config = '', s3 = '' } = options;
  const entries = Array.from({ length: nodes }, (_, index) => {
    const host = hostOf(index + 1);
    const server = `
[[db]]
id = ${index + 1}
host = "${host}"
port = ${PORTS.nats}
cluster_port = ${PORTS.routes}`;
    return `${index < options.nodes ? server : ''}
[[storage]]
id = ${index + 1}
host = "${host}"
port = ${PORTS.shards}
${options.domains === undefined ? '' : `domain = "${options.domains[index]!}"\n`}`;
  });
  return `version = 1
region = "${TEST_REGION}"
[rs]
data = ${dataShards}
parity = ${parityShards}
[[auth]]
access_key_id = "${TEST_CREDENTIALS.accessKeyId}"
secret_access_key = "${TEST_CREDENTIALS.secretAccessKey}"
account_id = "${TEST_CREDENTIALS.accountId}"
[s3]
port = ${PORTS.s3}
${s3.includes('workers') ? '' : `workers = ${WORKERS}\n`}${s3}
${entries.join('')}
${config}
`;
}

/** Connections with the rights of a node. The caller closes them. */
export async function nodeBusOf({ config, encryptionKeyFile }: LocalCluster): Promise<Bus> {
  const masterKey = await loadMasterKey(encryptionKeyFile);
  const plan = { config, masterKey, role: 'node' as const, name: 'test' };
  return startBus(plan, { clock: systemClock, random: systemRandom, logger: silentLogger });
}
