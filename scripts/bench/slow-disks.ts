// Measures whether small requests to a class on SSDs wait for slow disks. Their p99 may at most double.
//
//   node dist/scripts/bench/slow-disks.js [--load transitions|clients] [--delay-ms 20] [--rounds 4]
//     [--seconds 3] [--objects 600] [--object-kib 256] [--network 127.48.3] [--slow-parent /dev/shm]
//
// One node has STANDARD on one disk and STANDARD_IA as 2+1 on three disks whose operations are delayed
// (slow-disks/delay.c). One client alternates a GET and a PUT of 4 KiB in STANDARD, without the read cache.
// Idle and loaded turns alternate. The load is the transition of larger objects, or eight clients that write
// and read such objects in STANDARD_IA. The slow disks are directories in --slow-parent. On the file system of
// the fast disk, their syncs would also compete for its journal. It needs Linux and a C compiler.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { sumOf } from '../../src/base/core/amounts.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';
import { ClusterAccess } from '../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../src/tools/cli/commands/node-calls.ts';
import type { LocalCluster } from '../../src/tools/cli/local/local-cluster.ts';
import { LoadConnection } from './load/connection.ts';
import { clusterIn } from './load/local-nodes.ts';
import {
  clientOf,
  reportLatencies,
  sendSmallRequests,
  type Latencies,
  type Send,
} from './load/small-requests.ts';

const NODE = nodeId(1);
const READY_LIMIT_MS = 60_000;
const SETTLE_MS = 500;
const CLIENTS = 8;
const SLOW_CLASS = { 'x-amz-storage-class': 'STANDARD_IA' };

const { values } = parseArgs({
  options: {
    load: { type: 'string', default: 'transitions' },
    'delay-ms': { type: 'string', default: '20' },
    rounds: { type: 'string', default: '4' },
    seconds: { type: 'string', default: '3' },
    objects: { type: 'string', default: '600' },
    'object-kib': { type: 'string', default: '256' },
    'slow-parent': { type: 'string', default: '/dev/shm' },
    network: { type: 'string', default: '127.48.3' },
  },
});
if (!['transitions', 'clients'].includes(values.load))
  throw new Error('--load must be transitions or clients');
const LARGE = randomBytes(Number(values['object-kib']) * 1024);

/** Starts the load, and resolves with the function that stops it. */
type Load = () => Promise<() => Promise<unknown>>;

async function defineClasses(calls: NodeCalls, directory: string): Promise<void> {
  await calls.askAny('AdminDisks', { node: NODE, action: 'set', disk: '1', kind: 'ssd' });
  for (const disk of [2, 3, 4]) {
    const path = join(directory, `slow-disk-${disk}`);
    await mkdir(path);
    await calls.askAny('AdminDisks', { node: NODE, action: 'add', path, kind: 'hdd' });
  }
  await sleep(SETTLE_MS);
  const slow = { name: 'STANDARD_IA', kind: 'hdd', data_shards: 2, parity_shards: 1 } as const;
  for (const definition of [{ name: 'STANDARD', kind: 'ssd' } as const, slow]) {
    await calls.askAny('AdminStorageClasses', { action: 'set', force: true, ...definition });
    await calls.askAny('AdminStorageClasses', { action: 'apply', name: definition.name });
  }
}

/** A copy onto itself changes the class as a lifecycle transition does, and the same task moves the data. */
async function transitions(calls: NodeCalls, clients: readonly Send[]): Promise<Load> {
  const pause = (): Promise<unknown> => calls.askAny('AdminErasure', { action: 'pause' });
  await pause();
  let left = Number(values.objects);
  await Promise.all(
    clients.map(async (send) => {
      while (left > 0) {
        const path = `/bench/large/${left--}`;
        await send('PUT', path, LARGE);
        await send('PUT', path, undefined, { 'x-amz-copy-source': path, ...SLOW_CLASS });
      }
    }),
  );
  return () => calls.askAny('AdminErasure', { action: 'resume' }).then(() => pause);
}

function slowClients(clients: readonly Send[]): Load {
  return () => {
    let isRunning = true;
    const loops = clients.map(async (send, at) => {
      while (isRunning) {
        await send('PUT', `/bench/large/${at}`, LARGE, SLOW_CLASS);
        await send('GET', `/bench/large/${at}`);
      }
    });
    return Promise.resolve(() => {
      isRunning = false;
      return Promise.all(loops);
    });
  };
}

async function takeTurn(send: Send): Promise<Latencies> {
  await sleep(SETTLE_MS);
  const endMs = performance.now() + Number(values.seconds) * 1000;
  return sendSmallRequests(send, () => performance.now() < endMs);
}

async function measure(cluster: LocalCluster, calls: NodeCalls): Promise<void> {
  const endpoint = new URL(cluster.endpoint(NODE));
  const ca = await readFile(cluster.certificates.caFile);
  const own = new LoadConnection(endpoint, ca);
  const others = Array.from({ length: CLIENTS }, () => new LoadConnection(endpoint, ca));
  const [send, clients] = [clientOf(endpoint, own), others.map((one) => clientOf(endpoint, one))];
  const slowShards = async (): Promise<number> =>
    sumOf((await calls.askAny('AdminDisks', {})).disks, ({ kind, shards }) => (kind === 'hdd' ? shards : 0));
  await send('PUT', '/bench');
  const load = values.load === 'clients' ? slowClients(clients) : await transitions(calls, clients);
  const [idle, loaded]: [Latencies[], Latencies[]] = [[], []];
  await takeTurn(send);
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    idle.push(await takeTurn(send));
    const before = await slowShards();
    const stop = await load();
    loaded.push(await takeTurn(send));
    await stop();
    const arrived = (await slowShards()) - before;
    console.log(`Round ${round}: ${arrived} shards arrived on the slow disks.`);
    if (arrived <= 0) process.exitCode = 1;
  }
  for (const connection of [own, ...others]) connection.close();
  if (!reportLatencies(idle, loaded)) process.exitCode = 1;
}

const directory = await mkdtemp(join(tmpdir(), 'predastore-delay-'));
const slowDirectory = await mkdtemp(join(values['slow-parent'], 'predastore-delay-'));
const library = join(directory, 'delay.so');
const source = join(PROJECT_DIRECTORY, 'scripts', 'bench', 'slow-disks', 'delay.c');
execFileSync('cc', [
  '-shared',
  '-fPIC',
  '-O2',
  `-DDELAY_MS=${Number(values['delay-ms'])}`,
  '-o',
  library,
  source,
  '-ldl',
]);
process.env['LD_PRELOAD'] = library;
const cluster = await clusterIn(join(directory, 'node'), [`${values.network}.1`], 'read_cache_mib = 0');
try {
  await cluster.prepare();
  await cluster.start(NODE);
  await cluster.untilReady([NODE], READY_LIMIT_MS);
  const calls = await NodeCalls.connect(new ClusterAccess(cluster));
  try {
    await defineClasses(calls, slowDirectory);
    await measure(cluster, calls);
  } finally {
    await calls.close();
  }
} finally {
  await cluster.signalMachine(NODE, 'SIGKILL');
  await cluster.stopAll();
  for (const path of [directory, slowDirectory]) await rm(path, { recursive: true, force: true });
}
