// Runs a whole cluster as separate processes on this machine, for development, scripts and tests.
// cluster-directory.ts stops and removes it. A production cluster needs only `s3d` and nothing of this class.

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { CHANGED_ADDRESS_REMEDY } from '../../../contracts/config/address.ts';
import { nodeOf, processNodes, type Config, type NodeConfig } from '../../../contracts/config/config.ts';
import { invalidConfig, PredastoreError, rootCodeOf } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { processFlagsFor } from '../../../base/platform/process-flags.ts';
import { createMasterKey, loadMasterKey } from '../../../base/platform/master-key.ts';
import { PRIVATE_MODE } from '../../../base/platform/atomic-file.ts';
import { certificateFilesIn, type CertificateFiles } from '../../../net/pki/certificate-files.ts';
import { dataDirectoryOf, ensurePrivateDirectory } from '../../../storage/data-directory/data-directory.ts';
import { ClusterDirectory } from './cluster-directory.ts';
import { endpointOf, probeEndpoint, READY_PATH, type ProbeAnswer } from './endpoint-probe.ts';
import { findListenProblem } from '../../../cluster/free-addresses.ts';
import { tailOf } from '../../../cluster/nats-server/log-tail.ts';
import { acceptsConnections } from '../../../cluster/nats-server/port-probes.ts';
import {
  runningProcess,
  signalProcess,
  writeRecord,
} from '../../../storage/data-directory/process-record.ts';
import { requireStartupSpace } from '../../../storage/data-directory/startup-space.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

type ReadinessTest = (id: NodeId) => Promise<boolean>;

const POLL_MS = 100;
/** A starting node logs its progress periodically. One that is silent for this long counts as hung. */
const SILENCE_MAX_MS = 10 * 60_000;
const NOTICE_INTERVAL_MS = 10_000;
/** Variables that are not passed to the nodes, because their values must differ between nodes. */
const OWN_VARIABLES = [
  'PORT',
  ...['HOST', 'PORT', 'BIND_ADDR', 'GATE_BIND_ADDR'].map((name) => `PREDASTORE_${name}`),
  ...['HOST', 'PORT'].map((name) => `SPINIFEX_PREDASTORE_${name}`),
];

export interface LocalClusterOptions extends Pick<Runtime, 'clock' | 'random'> {
  readonly config: Config;
  readonly directory: string;
  /** The built `s3d.js`. */
  readonly entry: string;
  /**
   * A file of its own for a node that sees the others at other addresses (behind proxies); else
   * `config.file`.
   */
  readonly configFileOf?: (id: NodeId) => string;
  /** How `node` is started for an s3d. The default is that of `processFlagsFor`. */
  readonly processFlags?: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly logLevel?: string;
  /** Periodically receives a line that explains a long wait. */
  readonly onProgress?: (line: string) => void;
}

/**
 * The default size of the thread pool. Syncs and writes occupy Node's four threads, so that disk reads would
 * wait.
 */
export const NODE_POOL_THREADS = '16';

export class LocalCluster {
  readonly config: Config;
  readonly directory: string;
  readonly certificates: CertificateFiles;
  readonly files: ClusterDirectory;
  readonly #options: LocalClusterOptions;
  #authority: Buffer | undefined;

  /** Does no I/O, so the cluster need not exist or run. */
  constructor(options: LocalClusterOptions) {
    this.config = options.config;
    this.directory = options.directory;
    this.certificates = certificateFilesIn(join(options.directory, 'certs'));
    this.files = new ClusterDirectory(options.directory, options);
    this.#options = options;
  }

  /**
   * Throws if a stopped node lacks disk space or cannot bind its addresses. Call it before creating any
   * files.
   */
  async requireSpaceAndAddresses(): Promise<void> {
    const { config, directory } = this;
    for (const node of this.nodes) {
      if ((await this.pidOf(node.id).catch(this.#explainDenial)) !== undefined) continue;
      const data = dataDirectoryOf(directory, node.id);
      // The module loads the native core, which other commands of a cluster do not need.
      const { systemFiles } = await import('../../../base/platform/files.ts');
      // A node that has run before may have a space reserve with which it can start.
      if (!existsSync(data.path)) await requireStartupSpace(systemFiles, [data.path]);
      const obstacle = await findListenProblem({ config, node }, data);
      if (obstacle === undefined) continue;
      const { problem, takenFor } = obstacle;
      const remedy = obstacle.remedy.startsWith(CHANGED_ADDRESS_REMEDY)
        ? 'A development cluster needs all addresses of its configuration file on this machine.'
        : obstacle.remedy;
      const isOther = takenFor !== undefined && resolve(takenFor) !== resolve(directory);
      const there = isOther
        ? `${problem}, of the cluster in ${takenFor}. Set PREDA_DIR=${takenFor} if you mean that one, or stop it first.`
        : `${problem}. ${remedy}`;
      throw invalidConfig(there);
    }
  }

  /** Makes the directory with key and certificates, where they are missing. Starts nothing. */
  async prepare(): Promise<void> {
    const { config, directory, clock, random } = this.#options;
    for (const path of ['', 'logs', 'run'])
      await ensurePrivateDirectory(join(directory, path)).catch(this.#explainDenial);
    if (!existsSync(this.encryptionKeyFile)) await createMasterKey(this.encryptionKeyFile, random);
    // Loaded on demand, because no other command needs the certificate library.
    const { openS3Authority } = await import('../../../net/pki/s3-authority.ts');
    const { endpointNames, ensureCertificates } = await import('../../../net/pki/certificates.ts');
    const clusterKey = await loadMasterKey(this.encryptionKeyFile);
    const authority = await openS3Authority(clusterKey);
    clusterKey.fill(0);
    const hosts = endpointNames(config, config.nodes);
    await ensureCertificates({ directory: join(directory, 'certs'), hosts, authority, clock, random });
  }

  /** The default directory belongs to the first user who has run a cluster on this machine. */
  readonly #explainDenial = (error: unknown): never => {
    if (rootCodeOf(error) !== 'EACCES') throw error;
    throw invalidConfig(`you may not write to ${this.directory}. Set PREDA_DIR to another directory.`, error);
  };

  get encryptionKeyFile(): string {
    return join(this.directory, 'encryption.key');
  }

  get nodes(): readonly NodeConfig[] {
    return processNodes(this.config);
  }

  /** `https://127.11.12.1:8443` */
  endpoint(id: NodeId): string {
    const endpoint = endpointOf(this.config, nodeOf(this.config, id));
    if (endpoint === undefined) throw invalidConfig(`node ${id} has no S3 endpoint`);
    return endpoint;
  }

  logFile(id: NodeId): string {
    return join(this.directory, 'logs', `node-${id}.log`);
  }

  /** The pid of a node that runs. */
  async pidOf(id: NodeId): Promise<number | undefined> {
    return (await runningProcess(this.files.recordFile(id)))?.pid;
  }

  /** Starts a node in the background; false when it runs already. */
  async start(id: NodeId): Promise<boolean> {
    if ((await this.pidOf(id)) !== undefined) return false;
    const environment = { UV_THREADPOOL_SIZE: NODE_POOL_THREADS, ...this.#options.environment };
    for (const name of OWN_VARIABLES) Reflect.deleteProperty(environment, name);
    const { processFlags = processFlagsFor(environment) } = this.#options;
    const log = await open(this.logFile(id), 'a', PRIVATE_MODE);
    try {
      const child = spawn(process.execPath, [...processFlags, this.#options.entry, ...this.#flags(id)], {
        stdio: ['ignore', log.fd, log.fd],
        detached: true,
        env: environment,
      });
      const pid = await new Promise<number>((resolve, reject) => {
        child.once('error', reject);
        child.once('spawn', () => resolve(child.pid ?? 0));
      });
      await writeRecord(this.files.recordFile(id), pid);
      child.unref();
      return true;
    } finally {
      await log.close();
    }
  }

  /** Waits until every node of `ids` answers; fails early when one has ended. */
  async untilReady(ids: readonly NodeId[], limitMs: number): Promise<void> {
    const { clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + limitMs;
    const isOver = (): boolean => clock.monotonicMs() > deadlineMs;
    for (const id of ids) await this.#whileNotReady(id, isOver, `is not ready after ${limitMs / 1000} s`);
  }

  /**
   * Like `untilReady`, but waits for as long as the nodes keep logging, and passes their last message to
   * `onProgress`. `isReady` replaces the request to the S3 port.
   */
  async untilReadyWhileProgressing(ids: readonly NodeId[], isReady?: ReadinessTest): Promise<void> {
    const { clock, onProgress } = this.#options;
    for (const id of ids) {
      let [lastOutput, outputAtMs, reportedAtMs] = ['', clock.monotonicMs(), clock.monotonicMs()];
      const isSilent = async (): Promise<boolean> => {
        const nowMs = clock.monotonicMs();
        if (nowMs - reportedAtMs < NOTICE_INTERVAL_MS) return false;
        reportedAtMs = nowMs;
        const tail = await tailOf(this.logFile(id));
        if (tail !== lastOutput) [lastOutput, outputAtMs] = [tail, nowMs];
        onProgress?.(`node ${id} is not ready yet: ${lastMessageOf(tail)}`);
        return nowMs - outputAtMs > SILENCE_MAX_MS;
      };
      await this.#whileNotReady(id, isSilent, 'is not ready and has stopped logging', isReady);
    }
  }

  async #whileNotReady(
    id: NodeId,
    isOver: () => boolean | Promise<boolean>,
    what: string,
    isReady: ReadinessTest = async () => (await this.probe(id, READY_PATH))?.status === 200,
  ): Promise<void> {
    while (!(await isReady(id))) {
      if ((await this.pidOf(id)) === undefined) throw await this.#failure(id, 'ended');
      if (await isOver()) throw await this.#failure(id, what);
      await this.#options.clock.sleep(POLL_MS);
    }
  }

  /** Asks a node's endpoint; undefined when it does not answer. */
  async probe(id: NodeId, path: string): Promise<ProbeAnswer | undefined> {
    this.#authority ??= await readFile(this.certificates.caFile);
    const endpoint = this.endpoint(id);
    const outcome = await probeEndpoint({ endpoint, path, ca: [this.#authority], names: [] });
    return outcome.kind === 'answer' ? outcome : undefined;
  }

  /** Sends a signal to a node; false when it does not run. */
  async signal(id: NodeId, signal: NodeJS.Signals): Promise<boolean> {
    const pid = await this.pidOf(id);
    return pid !== undefined && signalProcess(pid, signal);
  }

  /**
   * Sends a signal to a node and to its NATS server, as when a machine loses power (SIGKILL) or freezes
   * (SIGSTOP).
   */
  async signalMachine(id: NodeId, signal: NodeJS.Signals): Promise<void> {
    const nats = await runningProcess(this.files.natsRecord(id));
    await this.signal(id, signal);
    if (nats !== undefined) signalProcess(nats.pid, signal);
  }

  /** Sends a signal to the NATS server of a node only; false when it has none that runs. */
  async signalNats(id: NodeId, signal: NodeJS.Signals): Promise<boolean> {
    const nats = await runningProcess(this.files.natsRecord(id));
    return nats !== undefined && signalProcess(nats.pid, signal);
  }

  /** Drains and ends a node, and a NATS server it may have left behind. */
  stop(id: NodeId): Promise<boolean> {
    return this.files.stop(id);
  }

  /** Stops every node; resolves with how many were running. */
  async stopAll(): Promise<number> {
    const stopped = await Promise.all(this.nodes.map((node) => this.stop(node.id)));
    return stopped.filter(Boolean).length;
  }

  /** One line for each S3 endpoint at which an unknown process listens. It says how to find the process. */
  async unknownListeners(): Promise<readonly string[]> {
    const unrecorded = await this.files.unrecordedNodes();
    const found = await Promise.all(
      this.nodes.map(async ({ id, gateway }) => {
        if (unrecorded.has(id) || (await this.pidOf(id)) !== undefined) return undefined;
        if (gateway === undefined || !(await acceptsConnections(gateway.host, gateway.port)))
          return undefined;
        return `node ${id}: a process of which there is no record listens on ${joinHostPort(gateway)}. Find it with: ss -ltnp 'sport = :${gateway.port}'`;
      }),
    );
    return found.filter((line) => line !== undefined);
  }

  #flags(id: NodeId): readonly string[] {
    const { certFile, keyFile } = this.certificates;
    const flags = {
      config: this.#options.configFileOf?.(id) ?? this.config.file,
      node: String(id),
      'base-path': this.directory,
      'encryption-key-file': this.encryptionKeyFile,
      'tls-cert': certFile,
      'tls-key': keyFile,
      'log-level': this.#options.logLevel ?? 'info',
    };
    return Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]);
  }

  /** Builds a one-line error, with the end of the node's log as its cause. */
  async #failure(id: NodeId, what: string): Promise<PredastoreError> {
    const file = this.logFile(id);
    const tail = (await tailOf(file)).trim();
    return new PredastoreError('internal', `node ${id} ${what}: ${lastMessageOf(tail)} (log: ${file})`, tail);
  }
}

/** The last message in a node's log: its exit message, or else the text of its last log entry. */
export function lastMessageOf(log: string): string {
  const line = log.trimEnd().split('\n').at(-1) ?? '';
  if (line === '') return 'its log is empty';
  return /"msg":"((?:[^"\\]|\\.)*)"\}$/.exec(line)?.[1] ?? line.replace(/^s3d: /, '');
}
