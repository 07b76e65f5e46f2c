// A cluster of real s3d processes whose cables and disks are ours: everything a test of faults does to it goes through here.
//
// Each node has a configuration of its own, in which the others live at the addresses of `Links`. Needs `npm run build`.

import { execFile } from 'node:child_process';
import { appendFile, mkdir, mkdtemp, open, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { ClusterAccess } from '../../../src/tools/cli/commands/cluster-access.ts';
import { ClusterWatcher, leaderOf } from '../../../src/tools/cli/commands/cluster-state.ts';
import { systemCodeOf } from '../../../src/base/core/errors.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { systemFiles } from '../../../src/base/platform/files.ts';
import { NODE_PROCESS_FLAGS } from '../../../src/base/platform/process-flags.ts';
import { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import {
  COMMAND_FLAGS,
  ENTRY,
  NO_READ_CACHE,
  nodeBusOf,
  natsServerPath,
  NodeProcesses,
  PORTS,
  PREDASTORE,
  tomlOf,
} from '../cluster.ts';
import { truncateStream } from '../metadata-stream.ts';
import { reserveNetwork } from '../reservations.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { until } from '../until.ts';
import { Links } from './links.ts';
import { NodeClocks } from './node-clocks.ts';
import { S3Wire } from './s3-wire.ts';

const READY_LIMIT_MS = 120_000;
const COMMAND_LIMIT_MS = 120_000;
const BALLAST = 'ballast';
const BALLAST_STEP_BYTES = 16 << 20;
const run = promisify(execFile);

/** The smallest `[nats] stream_messages`: most records of a run are then in the views alone. */
export const STREAM_MESSAGES = 1_000;
/** The stream keeps this many times as much while a node is away. */
const KEPT_FOR_ABSENT_NODES = 5;

export interface FaultClusterOptions {
  readonly nodes: number;
  readonly dataShards: number;
  readonly parityShards: number;
  readonly transport: 'quic' | 'tls';
  readonly chance: SeededChance;
  /** Size of the disk that the shards of every node get; needs root. Absent: the disk of the machine. */
  readonly diskBytes?: number;
  /** Whether that disk holds the whole data directory, with the view and the NATS store. Default false. */
  readonly sharesDisk?: boolean;
  /** More tables for the configuration. */
  readonly config?: string;
  /** Default: off, because a cache would hide the loss of shards from the checks. */
  readonly hasReadCache?: boolean;
  /** How `node` is started for an s3d. Default: as in production. */
  readonly processFlags?: readonly string[];
  /** The built `s3d.js` that the nodes run at first. Default: that of this checkout. */
  readonly entry?: string;
  /** The nats-server of that build. Default: that of this checkout. */
  readonly natsServer?: string;
  /**
   * Adds two machines with links of their own. One has a gateway without storage, and stands for the place of
   * NATS clients. The other stands for the shared NATS server, which really listens on this port of 127.0.0.1.
   */
  readonly outside?: { readonly sharedNatsPort: number };
}

export interface CommandResult {
  readonly isOk: boolean;
  /** Standard output and standard error. */
  readonly text: string;
}

export class FaultCluster {
  readonly links: Links;
  readonly cluster: NodeProcesses;
  readonly nodes: readonly number[];
  readonly clocks: NodeClocks;
  /** The `s3d.js` of each node that was upgraded. */
  readonly #upgraded = new Map<number, string>();
  #isClosed = false;
  readonly #mounts: string[];
  readonly #proxyOf: (from: number, to: number) => string;
  readonly #wires: S3Wire[] = [];

  private constructor(parts: {
    cluster: NodeProcesses;
    links: Links;
    nodes: readonly number[];
    mounts: string[];
    proxyOf: (from: number, to: number) => string;
  }) {
    this.cluster = parts.cluster;
    this.links = parts.links;
    this.nodes = parts.nodes;
    this.clocks = new NodeClocks(parts.cluster.directory);
    this.#mounts = parts.mounts;
    this.#proxyOf = parts.proxyOf;
  }

  static async start(options: FaultClusterOptions): Promise<FaultCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'predastore-faults-'));
    const nodes = Array.from({ length: options.nodes }, (_, index) => index + 1);
    const network = process.env['FAULTS_NETWORK'] ?? reserveNetwork();
    const hostOf = (node: number): string => `${network}.${node}`;
    const proxyOf = (from: number, to: number): string => `${network}.${100 + from * 10 + to}`;
    const fileOf = (node: number): string => join(directory, `cluster-${node}.toml`);
    const { outside } = options;
    const machines = outside === undefined ? nodes : [...nodes, nodes.length + 1];
    for (const self of machines) {
      const seen = (other: number): string => (other === self ? hostOf(other) : proxyOf(self, other));
      await writeFile(fileOf(self), faultTomlOf(options, seen));
    }
    await writeFile(fileOf(0), faultTomlOf(options, hostOf));
    const cluster = await NodeProcesses.create(fileOf(0), {
      configFileOf: fileOf,
      entry: options.entry ?? ENTRY,
      environment: options.natsServer === undefined ? {} : { NATS_SERVER_BIN: options.natsServer },
      processFlags: options.processFlags ?? NODE_PROCESS_FLAGS,
    });
    const ports = { tcp: [PORTS.nats, PORTS.routes, PORTS.shards], udp: [PORTS.shards] };
    const forwarded = (node: number, port: number) =>
      node === nodes.length + 2 && port === PORTS.nats
        ? { far: '127.0.0.1', farPort: outside!.sharedNatsPort }
        : undefined;
    const chance = options.chance.fork('links');
    const linked = outside === undefined ? nodes : [...machines, nodes.length + 2];
    const links = new Links({ nodes: linked, hostOf, proxyOf, ports, forwarded, chance });
    const mounts: string[] = [];
    try {
      await links.open();
      if (options.diskBytes !== undefined)
        for (const node of nodes) mounts.push(await mountDisk(directory, node, options));
      const started = new FaultCluster({ cluster, links, nodes, mounts, proxyOf });
      await started.bringUp(machines);
      return started;
    } catch (error) {
      await endAll(cluster, links, mounts);
      await rm(directory, { recursive: true, force: true });
      throw error;
    }
  }

  /** The id of the gateway of the option `outside`. */
  get gateway(): number {
    return this.nodes.length + 1;
  }

  /** The address at which that gateway and NATS clients reach a node. */
  outsideAddressOf(node: number): string {
    return this.#proxyOf(this.gateway, node);
  }

  wire(node: number, silenceMs: number): S3Wire {
    // A node refuses a signature whose time is far from its own.
    const wire = this.cluster.wire(node, { silenceMs, nowMs: () => this.clocks.nowMs(node) });
    this.#wires.push(wire);
    return wire;
  }

  powerOff(node: number): Promise<void> {
    return this.cluster.powerOff(node);
  }

  untilGone(node: number): Promise<void> {
    return this.cluster.untilGone(node);
  }

  async isRunning(node: number): Promise<boolean> {
    return (await this.cluster.pidOf(nodeId(node))) !== undefined;
  }

  /** Starts a node that is down, and does not wait until it is ready. */
  async launch(node: number): Promise<void> {
    if (this.#isClosed) throw new Error(`node ${node} cannot be started: the cluster is closed`);
    const { processFlags = NODE_PROCESS_FLAGS, entry, environment } = this.cluster.options;
    const upgraded = this.#upgraded.has(node) ? { NATS_SERVER_BIN: await natsServerPath() } : {};
    const launcher = new LocalCluster({
      ...this.cluster.options,
      entry: this.#upgraded.get(node) ?? entry,
      environment: { ...environment, ...upgraded },
      processFlags: [...processFlags, ...this.clocks.processFlags(node)],
    });
    await launcher.start(nodeId(node));
  }

  /** Makes a node run the build of this checkout from its next start on. */
  upgrade(node: number): void {
    this.#upgraded.set(node, ENTRY);
  }

  /** Makes a node run its first build again from its next start on. */
  rollBack(node: number): void {
    this.#upgraded.delete(node);
  }

  /** Runs `predastore ARGS` against this cluster, with the newest build that a node has. */
  predastore(...args: readonly string[]): Promise<CommandResult> {
    const entry = this.#upgraded.size > 0 ? ENTRY : this.cluster.options.entry;
    // Earlier releases have no bundle.
    const program = entry === ENTRY ? PREDASTORE : join(dirname(entry), 'predastore.js');
    return this.#command([...COMMAND_FLAGS, program, ...args, this.cluster.config.file]);
  }

  /** Runs `s3d COMMAND` on the data directory of a node. */
  s3d(node: number, command: string): Promise<CommandResult> {
    const { config, directory, encryptionKeyFile } = this.cluster;
    return this.#command([
      ...[this.#upgraded.get(node) ?? this.cluster.options.entry, command],
      ...['--config', config.file, '--node', String(node)],
      ...['--base-path', directory, '--encryption-key-file', encryptionKeyFile],
    ]);
  }

  #command(args: readonly string[]): Promise<CommandResult> {
    const env = { ...this.cluster.options.environment, PREDA_DIR: this.cluster.directory };
    return new Promise((resolve) => {
      execFile(process.execPath, args, { env, timeout: COMMAND_LIMIT_MS }, (error, stdout, stderr) =>
        resolve({ isOk: error === null, text: `${stdout}${stderr}`.trim() }),
      );
    });
  }

  /** Starts nodes that are down; resolves when they and all others are ready. */
  async bringUp(nodes: readonly number[]): Promise<void> {
    for (const node of nodes) await this.launch(node);
    await this.cluster.untilReady(nodes.map(nodeId), READY_LIMIT_MS);
  }

  async stop(node: number): Promise<void> {
    await this.cluster.stop(nodeId(node));
  }

  /** The node whose NATS server leads the metadata stream; waits for one. */
  async leader(): Promise<number> {
    const watcher = new ClusterWatcher(new ClusterAccess(this.cluster));
    try {
      for (;;) {
        const [, digits] = /-(\d+)$/.exec(leaderOf(await watcher.look()) ?? '') ?? [];
        if (digits !== undefined) return Number(digits);
      }
    } finally {
      await watcher.close();
    }
  }

  /** What `nats stream cluster step-down KV_s3` asks, until a leader has agreed. */
  async stepDown(): Promise<void> {
    const bus = await nodeBusOf(this.cluster);
    const hasAgreed = async (): Promise<boolean> => {
      const answer = await bus.control.ask('$JS.API.STREAM.LEADER.STEPDOWN.KV_s3', '', 2_000);
      return (JSON.parse(answer.toString()) as { success?: boolean }).success === true;
    };
    await until(hasAgreed, READY_LIMIT_MS).finally(() => bus.close());
  }

  /** Resolves when every message that the metadata stream holds now has been truncated. */
  async truncateStream(limitMs = READY_LIMIT_MS, isNodeAway = false): Promise<void> {
    const bus = await nodeBusOf(this.cluster);
    const messages = (isNodeAway ? KEPT_FOR_ABSENT_NODES + 1 : 2) * STREAM_MESSAGES;
    await truncateStream(bus, messages, limitMs).finally(() => bus.close());
  }

  dataOf(node: number): ReturnType<typeof dataDirectoryOf> {
    return dataDirectoryOf(this.cluster.directory, nodeId(node));
  }

  /** Removes the metadata view of a node that is down. */
  async loseView(node: number): Promise<void> {
    await rm(this.dataOf(node).view, { recursive: true, force: true });
  }

  /** Removes the LMDB index of a node that is down; its segments stay. */
  async loseIndex(node: number): Promise<void> {
    await rm(join(this.dataOf(node).segments, 'index'), { recursive: true, force: true });
  }

  /** Flips single bits all over the segments and sidecars of a node; resolves with how many. */
  async rot(node: number, bits: number, chance: SeededChance): Promise<number> {
    const directory = join(this.dataOf(node).segments, 'segments');
    const names = (await readdir(directory)).filter((name) => /\.(seg|idx)$/.test(name));
    const files = await Promise.all(names.sort().map((name) => stat(join(directory, name))));
    const total = files.reduce((sum, { size }) => sum + size, 0);
    let flipped = 0;
    for (let n = 0; n < bits && total > 0; n += 1) {
      let at = Math.floor(chance.fraction() * total);
      const index = files.findIndex(({ size }) => (at < size ? true : ((at -= size), false)));
      const file = await open(join(directory, names[index]!), 'r+');
      const byte = Buffer.alloc(1);
      await file.read(byte, 0, 1, at);
      byte[0]! ^= 1 << chance.integer(0, 7);
      await file.write(byte, 0, 1, at);
      await file.close();
      flipped += 1;
    }
    return flipped;
  }

  /**
   * Leaves at most `freeBytes` on the disk of a node. It can be repeated. The node keeps writing, so the
   * ballast grows in small steps, and each step measures the free space again.
   */
  async fillDisk(node: number, freeBytes: number): Promise<void> {
    const directory = this.dataOf(node).segments;
    for (;;) {
      const { availableBytes } = await systemFiles.statfs(directory);
      const stepBytes = Math.min(availableBytes - freeBytes, BALLAST_STEP_BYTES);
      if (stepBytes <= 0) return;
      try {
        await appendFile(join(directory, BALLAST), Buffer.alloc(stepBytes));
      } catch (error) {
        // The node has taken the rest of the space itself.
        if (systemCodeOf(error) === 'ENOSPC') return;
        throw error;
      }
    }
  }

  async emptyDisk(node: number): Promise<void> {
    await rm(join(this.dataOf(node).segments, BALLAST), { force: true });
  }

  log(node: number): Promise<string> {
    return this.cluster.log(node);
  }

  /** Kills every process, and leaves the logs and data directories where they are. */
  async halt(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const wire of this.#wires) wire.close();
    await endAll(this.cluster, this.links, this.#mounts);
  }

  async close(): Promise<void> {
    await this.halt();
    await rm(this.cluster.directory, { recursive: true, force: true });
  }
}

async function mountDisk(directory: string, node: number, options: FaultClusterOptions): Promise<string> {
  const { path, segments } = dataDirectoryOf(directory, nodeId(node));
  const mount = options.sharesDisk === true ? path : segments;
  await mkdir(mount, { recursive: true, mode: 0o700 });
  await run('mount', ['-t', 'tmpfs', '-o', `size=${options.diskBytes},mode=0700`, 'tmpfs', mount]);
  return mount;
}

async function endAll(cluster: NodeProcesses, links: Links, mounts: readonly string[]): Promise<void> {
  await cluster.halt();
  await links.close();
  for (const mount of mounts) await run('umount', ['-l', mount]);
}

function faultTomlOf(options: FaultClusterOptions, hostOf: (node: number) => string): string {
  const s3 = options.hasReadCache === true ? '' : NO_READ_CACHE;
  const id = options.nodes + 1;
  const outside = `[[gateway]]\nid = ${id}\nhost = "${hostOf(id)}"\n[shared_nats]\nurls = ["nats://${hostOf(id + 1)}:${PORTS.nats}"]\n`;
  return `transport = "${options.transport}"\n${tomlOf({ ...options, s3 }, hostOf)}${options.outside ? outside : ''}`;
}
