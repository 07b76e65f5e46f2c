// The cases with limited links: rows 1, 2, 5 and 6 of scripts/bench/perturbation.sh.
//
// A limit begins with its case, so the nodes have just seen a much faster link. The figure `link` is the
// share of its rate that the successful transfers needed, from the first request to the last reply. Headers
// leave at most 96 % for that. `wire` also counts headers, retransmissions and repairs.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { limitLink, linkBytes } from '../growth/hosts.ts';
import {
  countDegraded,
  exactly,
  failures,
  latency,
  outcomes,
  percentileMs,
  share,
  type Figure,
} from './figures.ts';
import {
  LARGE_BYTES,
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

const LINK_MBIT = 100;
const READ_OBJECTS = 12;
/** The time that the nodes get to notice a slow or stopped peer. */
const NOTICE_MS = 5_000;

/** The time in which a link carries that many large objects. */
const linkSeconds = (objects: number, mbit: number) => (8 * objects * LARGE_BYTES) / (mbit * 1e6);
const admitted = (calls: readonly Call[]) => calls.filter(({ isRefused }) => !isRefused);
const servedGets = (node: SiteNode) => node.metric('operation_seconds_count', 'GetObject', '"ok"');

/** Row 1. */
export async function fullLink(site: Site, plan): Promise<Figure[]> {
  const { mbit, operation, client } = plan;
  const [node] = site.nodes;
  const isUpload = operation === 'put';
  const keys = isUpload ? newKeys(1000) : await storeObjects(site, READ_OBJECTS);
  const [downs, getsBefore] = [await site.downs(), await servedGets(node)];
  site.limitLinks(mbit);
  const calls = await transfer(site, { ...plan, keys }, sleep(plan.windowMs));
  const wireBytes = linkBytes(node.host, isUpload ? 'sent' : 'received');
  await plan.inspect();
  site.limitLinks(Infinity);

  const served = succeeded(calls).length;
  const servedHere = client === 'https' ? served : (await servedGets(node)) - getsBefore;
  // Only one shard has to cross the link for a degraded upload, or a download that this node serves.
  const crossed = served - (isUpload ? countDegraded(calls) : Math.min(served, servedHere)) / 2;
  const seconds = spanMs(calls) / 1000;
  return [
    ...outcomes(admitted(calls)),
    ...(isUpload ? await storedObjects(site, calls) : []),
    exactly('down', (await site.downs()) - downs, 0),
    share('link', linkSeconds(crossed, mbit) / seconds, 0.8),
    { name: 'SlowDown', value: calls.length - admitted(calls).length },
    share('wire', linkSeconds(wireBytes / LARGE_BYTES, mbit) / seconds),
    { name: 'longest', value: Math.round(Math.max(...calls.map(({ ms }) => ms)) / 1000), unit: 's' },
  ];
}

/** Row 2. */
export async function rangesBesideUploads(site: Site, plan): Promise<Figure[]> {
  const keys = await storeObjects(site, READ_OBJECTS);
  const reads = { client: plan.client, operation: 'range', keys, callers: 32, perSecond: 50 };
  const idle = await runLoad(site, site.nodes[0], reads, sleep(2_000));
  site.limitLinks(LINK_MBIT);
  const writes = { ...plan, mbit: LINK_MBIT, operation: 'put', keys: newKeys(1000) };
  const uploading = transfer(site, writes, sleep(plan.windowMs));
  const [uploads, ranges] = await Promise.all([uploading, runLoad(site, site.nodes[0], reads, uploading)]);
  await plan.inspect();
  site.limitLinks(Infinity);
  return [
    ...outcomes([...ranges, ...admitted(uploads)]),
    ...(await storedObjects(site, uploads)),
    latency('p99', percentileMs(ranges, 0.99), 100),
    latency('p50', percentileMs(ranges, 0.5)),
    latency('idle p50', percentileMs(idle, 0.5)),
    share('link', linkSeconds(succeeded(uploads).length, LINK_MBIT) / (spanMs(uploads) / 1000)),
  ];
}

function transfer(site: Site, { client, operation, keys, transfers, mbit }, end: Promise<void>) {
  const timeoutSeconds = 60 + 2 * linkSeconds(transfers, mbit);
  return runLoad(site, site.nodes[0], { client, operation, keys, callers: transfers, timeoutSeconds }, end);
}

function spanMs(calls: readonly Call[]): number {
  return (
    Math.max(...calls.map(({ startMs, ms }) => startMs + ms)) -
    Math.min(...calls.map(({ startMs }) => startMs))
  );
}

async function storedObjects(site: Site, uploads: readonly Call[]): Promise<Figure[]> {
  return [
    exactly('degraded', countDegraded(uploads), 0),
    failures('unreadable', await readBack(site, site.nodes[1], uploads, LARGE_BYTES)),
  ];
}

/** Row 5. */
export async function oneSlowLink(site: Site, { client, windowMs, inspect }): Promise<Figure[]> {
  const load = { client, operation: 'get', keys: await storeObjects(site, READ_OBJECTS), callers: 4 };
  const { follower: slow } = await site.status();
  const others = site.nodes.filter((node) => node !== slow);
  const download = async () => {
    const [fromMs, end] = [Date.now() + NOTICE_MS, sleep(NOTICE_MS + windowMs)];
    const calls = (await Promise.all(others.map((node) => runLoad(site, node, load, end)))).flat();
    // A download counts with the part of its time that lies in the window.
    const partOf = ({ startMs, ms }) =>
      Math.max(0, Math.min(startMs + ms, fromMs + windowMs) - Math.max(startMs, fromMs)) / ms;
    const objects = succeeded(calls).reduce((sum, call) => sum + partOf(call), 0);
    return { calls, mbit: (8 * objects * LARGE_BYTES) / windowMs / 1000 };
  };
  site.limitLinks(LINK_MBIT);
  limitLink(slow.host, LINK_MBIT / 10);
  const slowed = await download();
  await inspect();
  await slow.machine.stop();
  const stopped = await download();
  return [
    ...outcomes(admitted([...slowed.calls, ...stopped.calls])),
    share('kept', slowed.mbit / stopped.mbit, 0.8),
    { name: 'rate', value: Math.round(slowed.mbit), unit: 'Mbit/s' },
    { name: 'with the node stopped', value: Math.round(stopped.mbit), unit: 'Mbit/s' },
  ];
}

/** Row 6. */
export async function rebuild(site: Site, { windowMs, inspect }): Promise<Figure[]> {
  const keys = await storeObjects(site, Math.ceil((2 * windowMs) / 1000 / linkSeconds(1, LINK_MBIT)));
  const { follower: node } = await site.status();
  const disk = join(node.machine.directory, 'new-disk');
  mkdirSync(disk);
  site.limitLinks(LINK_MBIT);
  await node.machine.json('disk', 'add', disk);
  // The removal refuses the commits of running writes by design, so the requests begin after it.
  await node.machine.json('disk', 'remove', '1', '--force');
  const rebuilding = watchRebuild(node, keys.length);
  const calls = await smallRequests(site, { nodes: site.nodes, keys }, rebuilding);
  const { objects, seconds } = await rebuilding;
  await inspect();
  site.limitLinks(Infinity);
  // Without another node, every read needs a rebuilt shard.
  await site.settle();
  await site.nodes.find((other) => other !== node).machine.stop();
  const large = await runLoad(site, node, { client: 'https', operation: 'get', keys, callers: 4 });
  return [
    ...outcomes(calls),
    failures('unreadable', [...large, ...(await readBack(site, node, calls, SMALL_BYTES))]),
    share('link', linkSeconds(objects, LINK_MBIT) / seconds, 0.5),
    { name: 'time', value: Math.round(seconds), unit: 's' },
    latency('p99', percentileMs(calls, 0.99)),
  ];
}

/** Ends when the node has all large shards again, or after three times the time that its link needs. */
async function watchRebuild(node: SiteNode, count: number): Promise<{ objects: number; seconds: number }> {
  // Each byte of a shard is computed from two that cross the link.
  const rebuiltObjects = async () => (2 * (await node.metric('repair_bytes_total'))) / LARGE_BYTES;
  const [startMs, before] = [Date.now(), await rebuiltObjects()];
  for (;;) {
    await sleep(500);
    const objects = await rebuiltObjects();
    const seconds = (Date.now() - startMs) / 1000;
    if (objects >= count || seconds > 3 * linkSeconds(count, LINK_MBIT))
      return { objects: objects - before, seconds };
  }
}
