// Compares the Go client with HTTPS on the machine of a node: row 7 of scripts/bench/perturbation.sh.
//
// A TUN device delays the packets between nodes, and the rise of the p50 with that delay gives the number of
// round trips. Bytes and CPU time are those of all nodes and their NATS servers. Both clients use TLS, but
// only the Go client sends a checksum.

import { linkBytes } from '../growth/hosts.ts';
import { outcomes, percentileMs, type Figure } from './figures.ts';
import { CLIENTS, SMALL_BYTES, newKeys, runLoad, storeObjects, type Call } from './load.ts';
import type { Site, SiteNode } from './site.ts';

/** With the number of calls in a turn. */
export const REQUESTS = {
  range: { operation: 'range', count: 240 },
  'small-put': { operation: 'put', sizeBytes: SMALL_BYTES, count: 96 },
  'large-get': { operation: 'get', count: 36 },
  'large-put': { operation: 'put', count: 12 },
};
const READ_OBJECTS = 12;
const ROUND_TRIP_MS = 1;
/** Long enough that the time of a call counts its round trips. */
const LONG_ROUND_TRIP_MS = 50;

/** What the turns of one client have used. */
interface Usage {
  readonly calls: Call[];
  bytes: number;
  nodeMs: number;
  natsMs: number;
}

type Usages = Record<string, Usage>;

/** Row 7. */
export async function clientsCompared(site: Site, plan): Promise<Figure[]> {
  const { role, request, windowMs } = plan;
  const { count, ...kind } = REQUESTS[request];
  const stored = kind.operation === 'put' ? newKeys(count) : await storeObjects(site, READ_OBJECTS);
  const keys = Array.from({ length: count }, (_, index) => stored[index % stored.length]);
  const node = (await site.status())[role];
  const calls: Call[] = [];
  const compare = async (ms: number, changes = {}) => {
    const usage = await takeTurns(site, node, { ...kind, keys, callers: 1, ...changes }, ms);
    calls.push(...usage.https.calls, ...usage.go.calls);
    return usage;
  };
  site.limitLinks(Infinity);
  // This warms up the nodes.
  await compare(windowMs / 2, { callers: 4 });
  const figures = request.startsWith('large')
    ? largeFigures(await compare(windowMs))
    : smallFigures(
        await site.withRoundTrip(ROUND_TRIP_MS, () => compare(windowMs)),
        await site.withRoundTrip(LONG_ROUND_TRIP_MS, () => compare(0, { keys: keys.slice(0, count / 8) })),
      );
  await plan.inspect();
  return [...outcomes(calls), ...figures];
}

function smallFigures(near: Usages, far: Usages): Figure[] {
  const trips = (client) => (p50(far[client]) - p50(near[client])) / (LONG_ROUND_TRIP_MS - ROUND_TRIP_MS);
  return [
    ...bytesOf(near),
    ...ratio('round trips', 1.1, undefined, trips),
    ...ratio('p50', 1.1, 'ms', (client) => p50(near[client])),
  ];
}

function largeFigures(usage: Usages): Figure[] {
  const natsMs = (client) => perCall(usage[client], 'natsMs');
  return [
    ...bytesOf(usage),
    ...ratio('CPU', 1.5, 'ms', (client) => perCall(usage[client], 'nodeMs') + natsMs(client)),
    pair('of which nats-server', 'ms', natsMs),
    pair('p50', 'ms', (client) => p50(usage[client])),
  ];
}

const bytesOf = (usage: Usages) =>
  ratio('bytes', 1.1, 'KiB', (client) => perCall(usage[client], 'bytes') / 1024);
const p50 = ({ calls }: Usage) => percentileMs(calls, 0.5);
const perCall = (usage: Usage, counter: string) => usage[counter] / usage.calls.length;

function pair(name: string, unit: string | undefined, valueOf: (client: string) => number): Figure {
  const [go, https] = ['go', 'https'].map((client) => Number(valueOf(client).toPrecision(3)));
  return { name: `${name} (Go / HTTPS)`, value: `${go} / ${https}`, unit };
}

function ratio(name: string, most: number, unit: string | undefined, valueOf): Figure[] {
  const value = Number((valueOf('go') / valueOf('https')).toFixed(2));
  return [{ name, value, required: `≤ ${most}`, isMissed: !(value <= most) }, pair(name, unit, valueOf)];
}

/** Each round reverses the order of the clients, so that a trend favours neither. */
async function takeTurns(site: Site, node: SiteNode, load, ms: number): Promise<Usages> {
  const usage = Object.fromEntries(
    CLIENTS.map((client) => [client, { calls: [], bytes: 0, nodeMs: 0, natsMs: 0 }]),
  );
  const endMs = Date.now() + ms;
  for (let round = 0; round === 0 || Date.now() < endMs; round += 1) {
    for (const client of round % 2 === 0 ? CLIENTS : CLIENTS.toReversed()) {
      const before = await countersOf(site);
      usage[client].calls.push(...(await runLoad(site, node, { ...load, client })));
      for (const [name, value] of Object.entries(await countersOf(site)))
        usage[client][name] += value - before[name];
    }
  }
  return usage;
}

async function countersOf(site: Site): Promise<Omit<Usage, 'calls'>> {
  const sums = { bytes: 0, nodeMs: 0, natsMs: 0 };
  for (const node of site.nodes) {
    const [nodeMs, natsMs] = await node.cpuMs();
    sums.bytes += linkBytes(node.host, 'sent');
    sums.nodeMs += nodeMs;
    sums.natsMs += natsMs;
  }
  return sums;
}
