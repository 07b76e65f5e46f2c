// Measures snapshots on a real cluster of three nodes: the time to create one, PUT and GET with 100 snapshots
// against none, and the time of a diff against the number of changes.
//
//   node dist/scripts/bench/snapshots.js DIRECTORY [OBJECTS] [ROUNDS]
//
// DIRECTORY must not exist, and is removed at the end. The defaults are a million objects and 7 rounds.
// The two buckets under load have the same objects and take turns; only `held` has snapshots. It gets one more
// before each turn, so that nearly every overwrite is the first of its key and retains a row.

import { mkdir, rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterAccess } from '../../src/tools/cli/commands/cluster-access.ts';
import { NodeCalls } from '../../src/tools/cli/commands/node-calls.ts';
import { pagesOf } from '../../src/tools/cli/commands/tenant-calls.ts';
import type { LocalCluster } from '../../src/tools/cli/local/local-cluster.ts';
import { assert, present } from '../../src/base/core/assert.ts';
import { burstOf, fillViews, NODES, startCluster, stopClusters, storeOf, stream } from './filled-cluster.ts';
import { median, prepareTurns, type Store, type Work } from './load/turns.ts';
import { keyOf, report } from './metadata-bench.ts';

const [given, objects = '1000000', rounds = '7'] = process.argv.slice(2);
const site = { objects: Number(objects), directory: present(given, 'a directory'), network: '127.45.9' };
const SIZES = { small: 1000, large: site.objects, plain: site.objects / 10, held: site.objects / 10 };
const HELD_SNAPSHOTS = 100;
const CREATIONS = 21;
const CHANGES = [10, 100, 1000, 10_000];
const TURN_MS = 1_500;
const WARM_UP_MS = 300;
const FIRST_WARM_UP_MS = 2_000;
const PUT: Work = { operation: 'put', sizeBytes: 4096, objects: Number.MAX_SAFE_INTEGER };

type Bucket = keyof typeof SIZES;

const rounded = (value: number): number => Math.round(value * 100) / 100;

/** Returns the ids of the buckets. */
async function fill(): Promise<ReadonlyMap<string, string>> {
  const empty = await startCluster(site);
  const store = await storeOf(empty, site);
  for (const bucket of Object.keys(SIZES)) await prepareTurns({ ...store, bucket }, PUT, TURN_MS);
  await sleep(TURN_MS);
  await empty.stopAll();
  const ids = new Map<string, string>();
  for (const [bucket, size] of Object.entries(SIZES)) ids.set(bucket, await fillViews(site, bucket, size));
  return ids;
}

async function snapshot(calls: NodeCalls, bucket: Bucket): Promise<string> {
  const reply = await calls.askAny('AdminSnapshots', { CreateSnapshot: { Buckets: [bucket] } });
  return String(present(reply.CreateSnapshot, 'the reply').Number);
}

async function timesOf(count: number, work: () => Promise<unknown>): Promise<number[]> {
  const tookMs: number[] = [];
  while (tookMs.length < count) {
    const beganMs = performance.now();
    await work();
    tookMs.push(performance.now() - beganMs);
  }
  return tookMs;
}

async function measureCreation(calls: NodeCalls): Promise<void> {
  for (const bucket of ['small', 'large'] as const) {
    const tookMs = await timesOf(CREATIONS, () => snapshot(calls, bucket));
    const [p50Ms, maxMs] = [median(tookMs), Math.max(...tookMs)].map(rounded);
    report({ case: 'create', objects: SIZES[bucket], p50Ms, maxMs });
  }
}

async function measureRequests(calls: NodeCalls, { stored: _stored, ...store }: Store): Promise<void> {
  await timesOf(HELD_SNAPSHOTS, () => snapshot(calls, 'held'));
  const stored = { objects: SIZES.held, keyOf };
  const rows = {
    'GET 4 KiB': (bucket: Bucket) =>
      prepareTurns({ ...store, bucket }, { ...PUT, operation: 'get', objects: 500 }, TURN_MS),
    // Every load writes under a prefix of its own.
    'PUT 4 KiB, new keys': (bucket: Bucket) =>
      Promise.resolve(async (warmUpMs: number) =>
        (await prepareTurns({ ...store, bucket }, PUT, TURN_MS))(warmUpMs),
      ),
    'PUT 4 KiB, overwrites': (bucket: Bucket) => prepareTurns({ ...store, bucket, stored }, PUT, TURN_MS),
  };
  for (const [name, prepare] of Object.entries(rows)) {
    const turns = { plain: await prepare('plain'), held: await prepare('held') };
    const rates = { plain: [] as number[], held: [] as number[] };
    for (let round = 0; round < Number(rounds); round += 1) {
      await snapshot(calls, 'held');
      for (const bucket of round % 2 === 0 ? (['plain', 'held'] as const) : (['held', 'plain'] as const))
        rates[bucket].push((await turns[bucket](round === 0 ? FIRST_WARM_UP_MS : WARM_UP_MS)).perSecond);
    }
    const ratios = rates.held.map((rate, round) => rounded(rate / (rates.plain[round] ?? NaN)));
    const [withoutPerSecond, withPerSecond] = [rates.plain, rates.held].map((all) => Math.round(median(all)));
    report({ case: name, withoutPerSecond, withPerSecond, ratio: median(ratios), ratios });
  }
}

async function measureDiff(
  calls: NodeCalls,
  cluster: LocalCluster,
  bucket: Bucket,
  id: string,
): Promise<void> {
  for (const changes of CHANGES.filter((count) => count <= SIZES[bucket])) {
    const spread = (at: number): string => keyOf(at * Math.floor(SIZES[bucket] / changes));
    const from = await snapshot(calls, bucket);
    await stream(cluster, NODES, changes, (at) => burstOf(id, at, changes, spread));
    const sides = { BucketName: bucket, From: from, To: await snapshot(calls, bucket) };
    const tookMs = await timesOf(5, async () => {
      const pages = pagesOf(async (cursor) => {
        const reply = await calls.askAny('AdminSnapshots', { DiffSnapshots: { ...sides, ...cursor } });
        return present(reply.DiffSnapshots, 'the reply');
      });
      let found = 0;
      for await (const page of pages) found += page.Changes.length;
      assert(found === changes, `the diff has all ${changes} changes, not ${found}`);
    });
    report({ case: 'diff', objects: SIZES[bucket], changes, p50Ms: rounded(median(tookMs)) });
  }
}

await mkdir(site.directory, { mode: 0o700 });
try {
  const ids = await fill();
  const cluster = await startCluster(site);
  const calls = await NodeCalls.connect(new ClusterAccess(cluster));
  try {
    await measureCreation(calls);
    await measureRequests(calls, await storeOf(cluster, site));
    for (const bucket of ['small', 'large'] as const)
      await measureDiff(calls, cluster, bucket, present(ids.get(bucket), 'the id of a bucket'));
  } finally {
    await calls.close();
  }
} finally {
  await stopClusters();
  await rm(site.directory, { recursive: true });
}
