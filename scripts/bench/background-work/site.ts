// The cluster that the benchmark of background work measures: three nodes of a built checkout, with two disks
// each. It is filled once. Every run starts from a copy of those files, at the path that the disks remember.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { promisify } from 'node:util';
import { nodeId, type NodeId } from '../../../src/base/core/ids.ts';
import { systemClock as clock } from '../../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../../src/base/platform/log.ts';
import { systemRandom as random } from '../../../src/base/platform/random.ts';
import { PROJECT_DIRECTORY } from '../../../src/base/platform/version.ts';
import { ensureNatsServer } from '../../../src/cluster/nats-server/nats-binary.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../../src/contracts/operations.ts';
import { ClusterAccess } from '../../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../../src/tools/cli/commands/node-calls.ts';
import { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import { LoadConnection } from '../load/connection.ts';
import { ACCOUNT, IDENTITY } from '../load/local-nodes.ts';
import { clientOf, type Send } from '../load/small-requests.ts';
import { readMetrics } from '../overload/node-readings.ts';

export const FIRST = nodeId(1);
const NODES = [FIRST, nodeId(2), nodeId(3)];
export const COLD_CLASS = 'STANDARD_IA';
const WAIT_MS_MAX = 120_000;
const FILLERS = 8;
const COUNTERS = ['repair_bytes', 'rebalance_bytes', 'disk_moved_bytes', 'reencoding_bytes'] as const;

export type MovedBytes = Record<(typeof COUNTERS)[number], number>;

export interface SitePlan {
  readonly directory: string;
  /** The first three bytes of the nodes' addresses. */
  readonly network: string;
  readonly objects: number;
  readonly objectKib: number;
}

export async function until(what: string, isTrue: () => Promise<boolean>, pollMs = 100): Promise<void> {
  const endMs = performance.now() + WAIT_MS_MAX;
  while (!(await isTrue())) {
    if (performance.now() > endMs) throw new Error(`timed out while waiting for ${what}`);
    await sleep(pollMs);
  }
}

export class Site {
  readonly #cluster: LocalCluster;
  readonly #calls: NodeCalls;
  readonly #ca: Buffer;
  readonly #connections: LoadConnection[] = [];

  private constructor(cluster: LocalCluster, calls: NodeCalls, ca: Buffer) {
    this.#cluster = cluster;
    this.#calls = calls;
    this.#ca = ca;
  }

  /** Does nothing if the directory has such data already. `checkout` must be the oldest that will open it. */
  static async fill(plan: SitePlan, checkout: string): Promise<void> {
    if (existsSync(filledPath(plan))) return;
    await rm(runPath(plan), { recursive: true, force: true });
    await mkdir(runPath(plan), { recursive: true, mode: 0o700 });
    await Site.#with(plan, { checkout, limitMib: 64 }, async (site) => {
      for (const node of NODES)
        await site.ask(node, 'AdminDisks', { node, action: 'set', disk: '1', kind: 'ssd' });
      await site.addDisks('ssd');
      await site.#store(plan);
      await site.#cluster.stopAll();
    });
    await rename(runPath(plan), filledPath(plan));
  }

  /** Runs `measure` on a new copy of the data, once every node has finished its first repair sweep. */
  static async measure<T>(plan: SitePlan, run: Run, measure: (site: Site) => Promise<T>): Promise<T> {
    await rm(runPath(plan), { recursive: true, force: true });
    await promisify(execFile)('cp', ['-a', '--reflink=auto', filledPath(plan), runPath(plan)]);
    // Otherwise the first syncs of the nodes would write the copy.
    await promisify(execFile)('sync', ['-f', runPath(plan)]);
    return Site.#with(plan, run, async (site) => {
      // The nodes hold their deletions, because their directories are copies.
      await site.ask(FIRST, 'AdminRecovery', { action: 'accept' });
      for (const node of NODES)
        await until('the first sweep', async () => {
          const { repair } = await site.ask(node, 'AdminMaintenance', {});
          return repair.sweep_completed !== '' && !repair.running;
        });
      return measure(site);
    });
  }

  static async #with<T>(plan: SitePlan, run: Run, work: (site: Site) => Promise<T>): Promise<T> {
    const cluster = await clusterOf(plan, run);
    try {
      await cluster.prepare();
      for (const node of NODES) await cluster.start(node);
      await cluster.untilReady(NODES, WAIT_MS_MAX);
      const calls = await NodeCalls.connect(new ClusterAccess(cluster));
      const site = new Site(cluster, calls, await readFile(cluster.certificates.caFile));
      return await work(site).finally(() => {
        for (const connection of site.#connections) connection.close();
        return calls.close();
      });
    } finally {
      for (const node of NODES) await cluster.signalMachine(node, 'SIGKILL');
      await cluster.stopAll();
    }
  }

  async ask<Name extends OperationName>(
    node: NodeId,
    name: Name,
    request: RequestOf<Name>,
  ): Promise<ReplyOf<Name>> {
    const answer = await this.#calls.ask<ReplyOf<Name>>(node, name, request);
    if (answer.kind === 'silent') throw new Error(`${name} on node ${node}: ${answer.reason}`);
    return answer.result;
  }

  /** A new connection to the first node. */
  client(): Send {
    const endpoint = new URL(this.#cluster.endpoint(FIRST));
    const connection = new LoadConnection(endpoint, this.#ca);
    this.#connections.push(connection);
    return clientOf(endpoint, connection);
  }

  /** Gives every node another disk, and waits until the cluster knows of them. */
  async addDisks(kind: 'ssd' | 'hdd'): Promise<void> {
    const diskCount = async (): Promise<number> =>
      (await this.ask(FIRST, 'AdminMembership', {})).nodes.reduce((sum, { disks = 1 }) => sum + disks, 0);
    const before = await diskCount();
    for (const node of NODES) {
      const path = join(this.#cluster.directory, `${kind}-${node}`);
      await mkdir(path);
      await this.ask(node, 'AdminDisks', { node, action: 'add', path, kind });
    }
    await until('the new disks', async () => (await diskCount()) === before + NODES.length);
  }

  /** What each node has moved since it started. */
  movedBytes(): Promise<MovedBytes[]> {
    const secureContext = createSecureContext({ ca: this.#ca });
    return Promise.all(
      NODES.map(async (node) => {
        const endpoint = new URL(this.#cluster.endpoint(node));
        const text = await readMetrics({ endpoint, secureContext, identity: IDENTITY });
        const valueOf = (name: string): number =>
          Number(new RegExp(`^predastore_${name}_total\\S* (\\S+)$`, 'm').exec(text)?.[1] ?? 0);
        return Object.fromEntries(COUNTERS.map((name) => [name, valueOf(name)])) as MovedBytes;
      }),
    );
  }

  /** Two thirds of the objects name a class that is not defined yet. Its definition makes them move. */
  async #store({ objects, objectKib }: SitePlan): Promise<void> {
    const body = randomBytes(objectKib * 1024);
    await this.client()('PUT', '/bench');
    let left = objects;
    const fill = async (send: Send): Promise<void> => {
      while (left-- > 0)
        await send(
          'PUT',
          `/bench/large/${left}`,
          body,
          left % 3 > 0 ? { 'x-amz-storage-class': COLD_CLASS } : {},
        );
    };
    await Promise.all(Array.from({ length: FILLERS }, () => fill(this.client())));
  }
}

export interface Run {
  readonly checkout: string;
  /** `[repair] max_mib_per_second` */
  readonly limitMib: number;
}

function runPath({ directory }: SitePlan): string {
  return join(directory, 'run');
}

function filledPath({ directory, objects, objectKib }: SitePlan): string {
  return join(directory, `filled-${objects}x${objectKib}`);
}

async function clusterOf(plan: SitePlan, { checkout, limitMib }: Run): Promise<LocalCluster> {
  const directory = runPath(plan);
  const usual = await readFile(join(PROJECT_DIRECTORY, 'config/3node.toml'), 'utf8');
  const file = join(directory, 'cluster.toml');
  const text = `${usual.replaceAll('127.11.12', plan.network).replace(/^\[s3\]$/m, '[s3]\nread_cache_mib = 0')}
[[auth]]\naccess_key_id = "${IDENTITY.accessKeyId}"\nsecret_access_key = "${IDENTITY.secretAccessKey}"
account_id = "${ACCOUNT}"\n[repair]\nmax_mib_per_second = ${limitMib}\n`;
  await writeFile(file, text, { mode: 0o600 });
  const natsServer = await ensureNatsServer({ cacheDirectory: join(PROJECT_DIRECTORY, '.cache'), logger });
  const environment = { ...process.env, NATS_SERVER_BIN: natsServer };
  const entry = join(checkout, 'dist/src/bin/s3d.js');
  return new LocalCluster({ config: loadConfig(file), directory, entry, environment, clock, random });
}
