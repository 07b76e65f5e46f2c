// The cases with delayed syncs: rows 3 and 4 of scripts/bench/perturbation.sh.
//
// Concurrent syncs wait side by side. If the figure `PUTs` is far below what was asked for, the machine was
// too busy to make a replica lag.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { countDegraded, exactly, failures, latency, outcomes, percentileMs, type Figure } from './figures.ts';
import {
  CLIENTS,
  SMALL_BYTES,
  newKeys,
  readBack,
  runLoad,
  smallRequests,
  storeObjects,
  succeeded,
  type Call,
} from './load.ts';
import type { Site, SiteNode } from './site.ts';

/** The time that the cluster gets to adapt to a slow disk. */
const GRACE_MS = 15_000;
/** A node whose syncs take longer stops being ready. On a busy machine, it may need this long to notice. */
const UNREADY = { syncMs: 250, limitMs: 60_000 };
/** New clients connect in this time. */
const CONNECT_MS = 2_000;
const READ_OBJECTS = 6;
const PROBE_INTERVAL_MS = 500;

/** Row 3. */
export async function oneSlowDisk(site: Site, plan): Promise<Figure[]> {
  const { role, delayMs, windowMs, countsOnly } = plan;
  const keys = await storeObjects(site, READ_OBJECTS);
  const before = await site.status();
  const slow = before[role];
  assert(before.leader !== undefined, 'the metadata has no leader');
  const sound = site.nodes.filter((node) => node !== slow);
  const traffic = { keys, delayMs, writers: sound, ...(countsOnly && { rangesPerSecond: 2 }) };

  slow.delaySyncs(delayMs);
  const adapted = countsOnly && delayMs > UNREADY.syncMs ? graceUntilUnready(slow) : sleep(GRACE_MS);
  const observed = observeAfter(site, plan, adapted);
  const [all, probes, fromMs] = await Promise.all([
    sendTraffic(site, { ...traffic, nodes: site.nodes }, observed),
    watchReadiness(
      slow,
      adapted.then(() => sleep(windowMs)),
    ),
    adapted.then(() => Date.now()),
  ]);
  // A load balancer would not have sent these. The Go client has none.
  const isExcused = ({ client, node, startMs }: Call) =>
    client === 'https' && node === slow.id && probes.findLast(({ atMs }) => atMs <= startMs)?.isUnready;
  const calls = begunIn(all, fromMs, windowMs).filter((call) => !isExcused(call));
  const { verdict, leader } = await observed;
  slow.delaySyncs(0);
  const stored = await readBack(site, sound[0], all, SMALL_BYTES);

  let baseline: Call[] | undefined;
  if (!countsOnly) {
    await slow.machine.stop();
    const [startMs, end] = [Date.now() + CONNECT_MS, sleep(CONNECT_MS + windowMs)];
    baseline = begunIn(await sendTraffic(site, { ...traffic, nodes: sound }, end), startMs, windowMs);
  }
  const changes = probes.filter(
    ({ isUnready }, index) => isUnready !== (probes[index - 1]?.isUnready ?? false),
  );
  return [
    ...outcomes(calls),
    failures('unreadable', stored),
    ...CLIENTS.map((client) =>
      latency(
        `${client} p99`,
        readP99Ms(calls, client),
        baseline && 2 * readP99Ms(succeeded(baseline), client),
      ),
    ),
    writeRate(calls, windowMs),
    { name: 'degraded', value: countDegraded(all) },
    { name: 'failed earlier', value: all.filter(({ error, startMs }) => error && startMs < fromMs).length },
    { name: 'readiness changes', value: changes.length },
    { name: 'slow node', value: slow.id },
    { name: 'leader', value: `${before.leader.id} → ${leader?.id ?? 'none'}` },
    { name: 'verdict', value: verdict },
  ];
}

/** Row 4. */
export async function allSlowDisks(site: Site, plan): Promise<Figure[]> {
  const { windowMs } = plan;
  const { nodes } = site;
  const delayMs = 20;
  const keys = await storeObjects(site, READ_OBJECTS);
  for (const node of nodes) node.delaySyncs(delayMs);
  const fromMs = Date.now() + GRACE_MS;
  const observed = observeAfter(site, plan, sleep(GRACE_MS));
  const all = await sendTraffic(site, { keys, delayMs, nodes, writers: nodes }, observed);
  const calls = begunIn(all, fromMs, windowMs);
  return [
    ...outcomes(all),
    exactly('degraded', countDegraded(all), 0),
    failures('unreadable', await readBack(site, nodes[0], all, SMALL_BYTES)),
    exactly('verdict', (await observed).verdict, 'Healthy'),
    ...CLIENTS.map((client) => latency(`${client} p99`, readP99Ms(calls, client))),
    writeRate(calls, windowMs),
    latency('PUT p50', percentileMs(writesOf(calls), 0.5)),
  ];
}

/** Small requests to `nodes`, and at least three times as many PUTs to `writers` as a slow disk can sync. */
async function sendTraffic(
  site: Site,
  { writers, delayMs, ...requests },
  end: Promise<unknown>,
): Promise<Call[]> {
  const perSecond = Math.max(50, 3000 / delayMs) / writers.length;
  const writes = { client: 'https', operation: 'put', sizeBytes: SMALL_BYTES, callers: 12, perSecond };
  const writing = writers.map((node) => runLoad(site, node, { ...writes, keys: newKeys(100) }, end));
  return (await Promise.all([smallRequests(site, requests, end), ...writing])).flat();
}

/** A node that stays ready is measured too, and must then serve. */
async function graceUntilUnready(node: SiteNode): Promise<void> {
  const deadlineMs = Date.now() + UNREADY.limitMs;
  await sleep(GRACE_MS - CONNECT_MS);
  while (Date.now() < deadlineMs && !(await node.isUnready())) await sleep(PROBE_INTERVAL_MS);
  await sleep(CONNECT_MS);
}

/** The status at the end of the window, while the load still runs. */
async function observeAfter(site: Site, { windowMs, inspect }, adapted: Promise<void>) {
  await adapted;
  await sleep(windowMs);
  await inspect();
  return site.status();
}

async function watchReadiness(node: SiteNode, end: Promise<void>) {
  const probes = [];
  const ended = end.then(() => true);
  do {
    probes.push({ atMs: Date.now(), isUnready: await node.isUnready() });
  } while (!(await Promise.race([ended, sleep(PROBE_INTERVAL_MS, false)])));
  return probes;
}

function begunIn(calls: readonly Call[], fromMs: number, windowMs: number): Call[] {
  return calls.filter(({ startMs }) => startMs >= fromMs && startMs < fromMs + windowMs);
}

function readP99Ms(calls: readonly Call[], client: string): number {
  return percentileMs(
    calls.filter((call) => call.operation === 'range' && call.client === client),
    0.99,
  );
}

function writesOf(calls: readonly Call[]): Call[] {
  return succeeded(calls).filter(({ operation }) => operation === 'put');
}

function writeRate(calls: readonly Call[], windowMs: number): Figure {
  return { name: 'PUTs', value: Math.round((1000 * writesOf(calls).length) / windowMs), unit: 'a second' };
}
