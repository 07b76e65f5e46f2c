// Compares a three-node cluster that has many objects with one that has few: S3 requests, a start after kill
// -9, the return of a stopped node, and a node that has lost its view.
//
//   node dist/scripts/bench/large-cluster.js OBJECTS DIRECTORY [fill] [requests [copies] [warm]] [kill] [restarts] [away] [join]
//
// Without step names, it runs all steps. Later runs reuse what `fill` leaves in DIRECTORY. 20 million objects
// take 15 GB of disk. The objects are empty, with the record of a 4 KiB object. The newest go through the
// stream, more than it retains, and the older ones are written directly into the views. large-metadata.ts
// instead sends all of them through a single server.

import { readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterAccess } from '../../src/tools/cli/commands/cluster-access.ts';
import { ClusterWatcher } from '../../src/tools/cli/commands/cluster-state.ts';
import { present } from '../../src/base/core/assert.ts';
import type { NodeId } from '../../src/base/core/ids.ts';
import { STREAM_MESSAGES_DEFAULT } from '../../src/base/core/limits.ts';
import type { LocalCluster } from '../../src/tools/cli/local/local-cluster.ts';
import { VIEW_FILE } from '../../src/metadata/view/view-file.ts';
import { warmView } from '../../src/metadata/view/view-maintenance.ts';
import { View } from '../../src/metadata/view/view.ts';
import { systemClock as clock } from '../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../src/base/platform/log.ts';
import { systemRandom as random } from '../../src/base/platform/random.ts';
import {
  burstOf,
  fillViews,
  FIRST,
  NODES,
  pidsOf,
  SECOND,
  secondsToStart,
  startCluster,
  stopClusters,
  storeOf,
  stream,
  THIRD,
  viewOf,
  type Site,
} from './filled-cluster.ts';
import { BUCKET, compare, prepareTurns, type Work } from './load/turns.ts';
import { keyOf, report } from './metadata-bench.ts';

const FEW = 10_000;
const STREAMED = 1.5 * STREAM_MESSAGES_DEFAULT;
/** The changes that a stopped node misses. The stream still holds all of them. */
const MISSED = STREAM_MESSAGES_DEFAULT;
const WARM_UP_MS = 15_000;
/** Longer than any request waits. */
const OUTAGE_MS = 12_000;
const TURN_MS = 1_500;
const PUT: Work = { operation: 'put', sizeBytes: 4096, objects: 0 };
const GET: Work = { ...PUT, operation: 'get' };
const ROWS: Readonly<Record<string, Work>> = {
  GET,
  'GET, alone': { ...GET, connections: 1 },
  HEAD: { ...PUT, operation: 'head' },
  'list 1000 keys': { ...PUT, operation: 'list' },
  'PUT 4 KiB over another object': PUT,
};

const [objects, given, ...steps] = process.argv.slice(2);

const start = (site: Site, syncs = true): Promise<LocalCluster> =>
  startCluster(site, { syncs, copies: steps.includes('copies') });

async function reportRoom(after: string, cluster: LocalCluster): Promise<void> {
  const natsPeakMiB = [];
  for (const [, pid] of await pidsOf(cluster))
    natsPeakMiB.push(
      Number(/VmHWM:\s+(\d+)/.exec(await readFile(`/proc/${pid}/status`, 'latin1'))?.[1]) >> 10,
    );
  const { size } = await stat(join(viewOf(cluster, FIRST), VIEW_FILE));
  report({ after, natsPeakMiB, viewMb: Math.round(size / 1e6) });
}

async function fill(site: Site): Promise<void> {
  const empty = await start(site);
  await prepareTurns(await storeOf(empty, site), PUT, TURN_MS);
  await sleep(TURN_MS);
  await empty.stopAll();
  const older = Math.max(0, site.objects - STREAMED);
  const bucketId = await fillViews(site, BUCKET, older);
  const cluster = await start(site, false);
  await stream(cluster, NODES, site.objects - older, (at) => burstOf(bucketId, older + at, site.objects));
  await reportRoom('fill', cluster);
  await cluster.stopAll();
}

/**
 * Reads the views into the page cache, as a node does after its start. Some kernels evict pages that were
 * unused for a minute or two, even with free memory.
 */
async function warmViews(site: Site, ids: readonly NodeId[]): Promise<void> {
  const { signal } = new AbortController();
  await Promise.all(ids.map((id) => warmView({ path: join(viewOf(site, id), VIEW_FILE), logger, signal })));
}

async function killAll(cluster: LocalCluster, site: Site): Promise<void> {
  await (
    await prepareTurns(await storeOf(cluster, site), PUT, TURN_MS)
  )(0);
  await Promise.all(NODES.map((id) => cluster.signalMachine(id, 'SIGKILL')));
  await sleep(TURN_MS);
  report({
    case: 'all ready after kill -9',
    objects: site.objects,
    seconds: await secondsToStart(cluster, NODES),
  });
}

/** Measures how losing a machine affects the clients of another node, and how long its restart takes. */
async function restartOne(
  cluster: LocalCluster,
  site: Site,
  how: 'stopped' | 'killed',
  leads: boolean,
): Promise<void> {
  const watcher = new ClusterWatcher(new ClusterAccess(cluster));
  const { id } = present(
    (await watcher.look()).find(({ status }) => status?.is_leader === leads),
    'such a node',
  );
  const { stored: _stored, ...whole } = await storeOf(cluster, site);
  const store = { ...whole, pids: [], endpoint: new URL(cluster.endpoint(id === FIRST ? SECOND : FIRST)) };
  const work = { sizeBytes: 256 * 1024, objects: 64, connections: 4 };
  const write = await prepareTurns(store, { ...PUT, ...work, objects: FEW }, OUTAGE_MS);
  const read = await prepareTurns(store, { ...GET, ...work }, OUTAGE_MS);
  const going = sleep(TURN_MS).then(async () => {
    await (how === 'killed' ? cluster.signalMachine(id, 'SIGKILL') : cluster.stop(id));
  });
  const [put, get] = await Promise.all([write(0), read(0), going]);
  const beganMs = performance.now();
  const readySeconds = await secondsToStart(cluster, [id]);
  while (!(await watcher.look()).every(({ status }) => status?.caught_up === true)) await sleep(500);
  const caughtUpSeconds = Math.round((performance.now() - beganMs) / 1000);
  report({
    case: `a node is ${how}`,
    leads,
    longestPutMs: put.maxMs,
    longestGetMs: get.maxMs,
    readySeconds,
    caughtUpSeconds,
  });
  await watcher.close();
}

/** A node with its NATS server misses new keys, and then overwrites all over the bucket. */
async function comeBack(cluster: LocalCluster, site: Site): Promise<void> {
  const anyKey = (): string => keyOf(random.bytes(4).readUInt32BE() % site.objects);
  for (const [missed, keyAt] of Object.entries({ 'new keys': keyOf, overwrites: anyKey })) {
    await cluster.stop(THIRD);
    const view = await View.open({ directory: viewOf(site, THIRD), clock, logger });
    const bucketId = present(view.decoded.buckets.get(BUCKET), 'the bucket').record.id;
    const from = site.objects + view.position.applied;
    await view.close();
    await stream(cluster, [FIRST, SECOND], MISSED, (at) => burstOf(bucketId, from + at, Infinity, keyAt));
    const seconds = await secondsToStart(cluster, [THIRD]);
    report({ case: 'a node that was away', missed, seconds, recordsPerSecond: Math.round(MISSED / seconds) });
  }
}

/**
 * Measures the cluster's writes while a node fetches its view, and before and after, while that node is down.
 */
async function joinEmpty(cluster: LocalCluster, site: Site): Promise<void> {
  const write = await prepareTurns({ ...(await storeOf(cluster, site)), pids: [] }, PUT, 5_000);
  const rateDuring = async (work: Promise<unknown>): Promise<number> => {
    const ended = new AbortController();
    void work.finally(() => ended.abort());
    const rates = [];
    while (!ended.signal.aborted) rates.push((await write(0)).perSecond);
    return Math.round(rates.reduce((sum, rate) => sum + rate, 0) / rates.length);
  };
  await write(30_000);
  const whole = await rateDuring(sleep(20_000));
  await cluster.stop(THIRD);
  await rm(viewOf(site, THIRD), { recursive: true });
  await write(5_000);
  const before = await rateDuring(sleep(20_000));
  const joining = secondsToStart(cluster, [THIRD]);
  const beside = await rateDuring(joining);
  await cluster.stop(THIRD);
  await write(5_000);
  const after = await rateDuring(sleep(20_000));
  const seconds = await joining;
  report({
    case: 'a node without a view',
    seconds,
    recordsPerSecond: Math.round(site.objects / seconds),
    writes: { whole, before, beside, after },
  });
}

const directory = present(given, 'a directory');
const wants = (step: string): boolean => steps.length === 0 || steps.includes(step);
const few = { objects: FEW, directory: join(directory, 'few'), network: '127.31.8' };
const many = { objects: Number(objects), directory: join(directory, 'many'), network: '127.31.9' };
try {
  if (wants('fill')) for (const site of [few, many]) await fill(site);
  const cluster = await start(many);
  if (wants('requests')) {
    const small = await start(few);
    const stores = [await storeOf(small, few), await storeOf(cluster, many)];
    // The views are read once after a start, and code is compiled meanwhile.
    for (const work of [PUT, GET])
      for (const store of stores) await (await prepareTurns(store, work, TURN_MS))(WARM_UP_MS);
    const turns = { turns: 13, durationMs: TURN_MS };
    for (const row of Object.entries(ROWS)) {
      if (steps.includes('warm')) await warmViews(many, row[1] === PUT ? NODES : [FIRST]);
      await compare(stores, [row], turns);
    }
    const anew = stores.map(({ stored: _stored, ...store }) => store);
    await compare(anew, [['PUT 4 KiB, new keys', { ...PUT, objects: many.objects }]], turns);
    await small.stopAll();
  }
  if (wants('kill')) for (let turn = 0; turn < 7; turn += 1) await killAll(cluster, many);
  if (wants('restarts'))
    for (let turn = 0; turn < 12; turn += 1)
      await restartOne(cluster, many, turn % 4 < 2 ? 'stopped' : 'killed', turn % 2 === 1);
  if (wants('away')) await comeBack(cluster, many);
  if (wants('join')) await joinEmpty(cluster, many);
  await reportRoom('all that', cluster);
} finally {
  await stopClusters();
}
