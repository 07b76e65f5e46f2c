// Rounds of mixed load with faults that leave the processes alive; after each round everything is deleted.
//
// What has to stay flat from round to round: resident memory and file descriptors of every s3d and nats-server, bytes of shards that
// are alive, consumers of JetStream. Dead bytes on disk come and go with compaction: they have a bound of their own.
// What has to be true in every round: nothing lost, mixed or stale, and no request left behind on a node.

import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { jetstreamManager } from '@nats-io/jetstream';
import { nodeId } from '../../../src/base/core/ids.ts';
import { natsRecordFile } from '../../../src/cluster/nats-server/nats-supervisor.ts';
import { runningProcess } from '../../../src/storage/data-directory/process-record.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { nodeBusOf } from '../cluster.ts';
import { LIGHT_LOAD, PATIENCE_MS } from '../faults/client-group.ts';
import { leftBehind } from '../faults/difficult-clients.ts';
import { FaultCluster } from '../faults/fault-cluster.ts';
import { drawSchedule, runEpisode, type FaultName } from '../faults/nemesis.ts';
import { Workload } from '../faults/workload.ts';
import type { SeededChance } from '../seeded-chance.ts';
import type { RunReport } from './supervised-run.ts';

export interface ResourceSoakPlan {
  readonly chance: SeededChance;
  readonly totalMs: number;
  readonly roundMs: number;
  /** Without faults. */
  readonly isCalm: boolean;
  readonly isLight: boolean;
}

/** Faults that leave the processes alive: a new process would hide what an old one leaks. */
const FAULTS: readonly FaultName[] = [
  'pause-machine',
  'isolate-silent',
  'cut-one-way',
  'isolate-refused',
  'flapping',
  'difficult-clients',
];
const GRACE_S = 10;
/** A day of the lifecycle rule that races the writers of some keys. */
const DAY_S = 8;
/** After the grace: the reclaimer looks every five seconds, compaction now and then. */
const QUIET_MS = 45_000;
/** Rounds in which caches and pools fill up. */
const WARM_UP_ROUNDS = 2;
const MIB = 1024 * 1024;
/** Between two passes, shorter than a round: what is dead for longer has no excuse. */
const COMPACTION_S = 15;
/** An engine leaves a segment that still takes extents alone up to this, and has two: for new shards and for moved ones (segment-set.ts). */
const DEAD_MAX_MIB = 2 * 64;

interface Level {
  readonly residentMib: number;
  readonly descriptors: number;
  /** On the disks of all nodes, and how much of it is alive or dead by the engines' own account. */
  readonly diskMib: number;
  readonly liveMib: number;
  readonly deadMib: number;
  /** Blobs that were replaced or deleted and whose shards were not given back yet. */
  readonly queued: number;
  readonly consumers: number;
}

async function processLevel(pid: number): Promise<{ resident: number; descriptors: number }> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  const descriptors = (await readdir(`/proc/${pid}/fd`)).length;
  return { resident: Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1]) * 1024, descriptors };
}

async function bytesUnder(directory: string): Promise<number> {
  let bytes = 0;
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    // Blocks, not lengths: extents are reserved ahead as holes.
    bytes += entry.isDirectory() ? await bytesUnder(path) : (await stat(path)).blocks * 512;
  }
  return bytes;
}

async function consumersOf(cluster: FaultCluster): Promise<number> {
  const bus = await nodeBusOf(cluster.cluster);
  try {
    const manager = await jetstreamManager(bus.control.nats);
    let consumers = 0;
    for await (const { state } of manager.streams.list()) consumers += state.consumer_count;
    return consumers;
  } finally {
    await bus.close();
  }
}

/** The sum of a gauge over all nodes. */
async function gauged(cluster: FaultCluster, name: string): Promise<number> {
  let sum = 0;
  for (const node of cluster.nodes) {
    const wire = cluster.wire(node, 30_000);
    const { body } = await wire.send({ method: 'GET', path: '/-/metrics' });
    const value = new RegExp(`^${name} (\\S+)$`, 'm').exec(body.toString())?.[1];
    if (value === undefined) throw new Error(`node ${node} does not tell ${name}`);
    sum += Number(value);
  }
  return sum;
}

async function levelOf(cluster: FaultCluster): Promise<Level> {
  let [resident, descriptors, disk] = [0, 0, 0];
  for (const node of cluster.nodes) {
    const nats = await runningProcess(natsRecordFile(cluster.dataOf(node).nats));
    for (const pid of [await cluster.cluster.pidOf(nodeId(node)), nats?.pid]) {
      if (pid === undefined) throw new Error(`a process of node ${node} is gone`);
      const level = await processLevel(pid);
      resident += level.resident;
      descriptors += level.descriptors;
    }
    disk += await bytesUnder(cluster.dataOf(node).segments);
  }
  return {
    residentMib: Math.round(resident / MIB),
    descriptors,
    diskMib: Math.round(disk / MIB),
    liveMib: Math.round((await gauged(cluster, 'predastore_segments_live_bytes')) / MIB),
    deadMib: Math.round((await gauged(cluster, 'predastore_segments_dead_bytes')) / MIB),
    queued: await gauged(cluster, 'predastore_metadata_reclaim_queue'),
    consumers: await consumersOf(cluster),
  };
}

/** Every message that the metadata stream still has of objects: sequence, time, subject, bytes. */
async function streamHistory(cluster: FaultCluster): Promise<string[]> {
  const bus = await nodeBusOf(cluster.cluster);
  try {
    const manager = await jetstreamManager(bus.control.nats);
    const { state } = await manager.streams.info('KV_s3');
    const lines: string[] = [];
    for (let seq = state.first_seq; seq <= state.last_seq; seq += 1) {
      const message = await manager.streams.getMessage('KV_s3', { seq }).catch(() => undefined);
      if (
        message?.subject.startsWith('$KV.s3.o.') !== true &&
        message?.subject.startsWith('$KV.s3.b.') !== true
      )
        continue;
      const { request, etag, id } = message.data.length > 0 ? message.json<Record<string, string>>() : {};
      lines.push(
        `${seq} ${message.time.toISOString()} ${message.subject} ${request ?? '-'} ${etag ?? id ?? 'gone'}`,
      );
    }
    return lines;
  } finally {
    await bus.close();
  }
}

function problemsOf(baseline: Level, last: Level, nodes: number): string[] {
  const limits: Partial<Level> = {
    residentMib: baseline.residentMib * 1.25 + 100,
    descriptors: baseline.descriptors + 40,
    // Everything was deleted: what is left are uploads and versions that await their rules.
    liveMib: baseline.liveMib + 32,
    deadMib: nodes * DEAD_MAX_MIB,
    diskMib: last.liveMib + last.deadMib + 64,
    queued: baseline.queued + 30,
    consumers: baseline.consumers,
  };
  return Object.entries(limits)
    .filter(([name, limit]) => last[name as keyof Level] > limit)
    .map(
      ([name, limit]) =>
        `${name} grew from ${baseline[name as keyof Level]} to ${last[name as keyof Level]} (limit ${limit})`,
    );
}

async function round(cluster: FaultCluster, number: number, plan: ResourceSoakPlan): Promise<Workload> {
  const chance = plan.chance.fork(`round ${number - 1}`);
  const workload = new Workload({
    bucket: `soak-${number}`,
    wires: cluster.nodes.map((node) => cluster.wire(node, 30_000)),
    chance: chance.fork('workload'),
    ...(plan.isLight ? LIGHT_LOAD : { workers: 6, bodyBytesMax: 2_000_000, multipart: 0.02, pauseMs: 10 }),
    patienceMs: PATIENCE_MS,
    hotKeys: 12,
    expiry: { prefix: 'expiring/', dayMs: DAY_S * 1000 },
  });
  await workload.createBucket();
  workload.start();
  if (plan.isCalm) await systemClock.sleep(plan.roundMs);
  else {
    const schedule = {
      faults: FAULTS,
      nodes: cluster.nodes,
      totalMs: plan.roundMs,
      lastsMs: { least: 1_000, most: 6_000 },
    };
    for (const episode of drawSchedule(schedule, chance.fork('schedule'))) await runEpisode(cluster, episode);
  }
  await workload.stop();
  await workload.audit();
  if (workload.verdict().length === 0) await workload.removeAll();
  return workload;
}

export function startSoakCluster(chance: SeededChance): Promise<FaultCluster> {
  const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
  const config = `[reclaim]\ngrace_seconds = ${GRACE_S}\n[compaction]\ninterval_seconds = ${COMPACTION_S}\n[lifecycle]\ndebug_day_seconds = ${DAY_S}\n`;
  // Without the large first heap of production, which a node fills for half an hour before it collects: a leak shows at once.
  return FaultCluster.start({ ...shape, config, processFlags: [], chance: chance.fork('cluster') });
}

export async function runResourceSoak(cluster: FaultCluster, plan: ResourceSoakPlan): Promise<RunReport> {
  const problems: string[] = [];
  const levels: Level[] = [];
  const sums = { operations: 0, unknown: 0, reads: 0, acknowledged: 0 };
  const endsAtMs = performance.now() + plan.totalMs;
  while (problems.length === 0 && (performance.now() < endsAtMs || levels.length < WARM_UP_ROUNDS + 2)) {
    const workload = await round(cluster, levels.length + 1, plan);
    problems.push(...workload.verdict());
    for (const { done, unknown } of workload.calls.figures.values()) {
      sums.operations += done;
      sums.unknown += unknown;
    }
    sums.reads += workload.reads;
    sums.acknowledged += workload.acknowledged;
    await systemClock.sleep(GRACE_S * 1000 + QUIET_MS);
    problems.push(...(await leftBehind(cluster)));
    const level = await levelOf(cluster);
    levels.push(level);
    const verdict = problems.length === 0 ? 'ok' : 'FAILED';
    console.info(`round ${levels.length}: ${verdict} ${JSON.stringify(level)} ${JSON.stringify(sums)}`);
  }
  if (problems.length > 0) for (const line of await streamHistory(cluster)) console.info(line);
  const baseline = levels[WARM_UP_ROUNDS - 1];
  const last = levels.at(-1);
  if (baseline !== undefined && last !== undefined)
    problems.push(...problemsOf(baseline, last, cluster.nodes.length));
  return { rounds: levels.length, ...sums, levels, problems };
}
