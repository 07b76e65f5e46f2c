// The loads of the overload benchmark. Each returns its figures together with their requirements.

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { AbortingClients } from './aborting-clients.ts';
import { MEMORY_LIMIT_MIB, type BenchCluster } from './bench-cluster.ts';
import { withCpuQuota } from './cpu-quota.ts';
import type { Latency } from './latency-probe.ts';
import { cpuMs, descriptors, heldByRequests, residentMib, socketQueuesMib } from './node-readings.ts';
import { PacedClient, sendOnce, type S3Request, type Target } from './paced-client.ts';
import { Tally } from './tally.ts';

export interface Figure {
  readonly name: string;
  readonly measured: string;
  readonly required: string;
  readonly isMet: boolean;
}

export interface Bench {
  readonly cluster: BenchCluster;
  /** Scales a number of clients. */
  readonly clients: (count: number) => number;
  /** Scales a duration in seconds, and returns milliseconds. */
  readonly ms: (seconds: number) => number;
}

const MIB = 1024 * 1024;
const BYTES = Buffer.alloc(8 * MIB, 'overload');
const SLOW_DOWN = '503 SlowDown';
const get = (key: string): S3Request => ({ method: 'GET', path: `/tenant/${key}` });
const put = (key: string, sizeBytes: number): S3Request => ({
  method: 'PUT',
  path: `/tenant/${key}`,
  body: BYTES.subarray(0, sizeBytes),
});
/** Reads go to several objects, so that they meet every placement of shards. */
const OBJECTS = 12;
const SMALL_GET = get('4k-0');
const RANGE_GET: S3Request = {
  method: 'GET',
  path: '/system/disk',
  headers: { range: `bytes=${MIB}-${MIB + 4095}` },
};

/** Stores what the loads read, and runs ordinary requests until the node has compiled its code. */
export async function prepare({ cluster, ms }: Bench): Promise<void> {
  const [system, tenant] = [
    new PacedClient(cluster.target('system')),
    new PacedClient(cluster.target('tenant')),
  ];
  await system.require({ method: 'PUT', path: '/system' });
  await system.require({ method: 'PUT', path: RANGE_GET.path, body: BYTES.subarray(0, 4 * MIB) });
  await tenant.require({ method: 'PUT', path: '/tenant' });
  for (let at = 0; at < OBJECTS; at += 1)
    for (const [name, sizeBytes] of Object.entries({ '4k': 4096, '1m': MIB, '8m': 8 * MIB }))
      await tenant.require(put(`${name}-${at}`, sizeBytes));
  system.close();
  tenant.close();
  const mix = (turn: number): S3Request =>
    [put('warm', MIB), get('1m-0'), put('warm', 4096)][turn % 16] ?? SMALL_GET;
  await Promise.all([
    repeat(cluster.target('tenant'), 4, mix, sleep(ms(10))),
    cluster.latency('system', RANGE_GET, ms(10)),
  ]);
}

export async function slowClients({ cluster, clients, ms }: Bench): Promise<Figure[]> {
  const target = cluster.target('tenant');
  const idle = await cluster.latency('tenant', SMALL_GET, ms(10));
  const [readers, writers, slowPhase] = [new Tally(), new Tally(), new AbortController()];
  const transfers: Promise<void>[] = [];
  const start = async (
    count: number,
    tally: Tally,
    bytesPerSecond: number,
    request: (at: number) => S3Request,
  ): Promise<void> => {
    // One handshake at a time: a backlog of them would stall this process beyond the node's handshake timeout.
    for (let at = 0; at < count; at += 1) {
      const client = new PacedClient(target);
      await client.connect();
      const sending = client.send(request(at), { slow: { bytesPerSecond, until: slowPhase.signal } });
      transfers.push(sending.then(({ outcome }) => tally.add(outcome)).finally(() => client.close()));
    }
  };
  const started = Promise.all([
    start(clients(2000), readers, 16_000, (at) => get(`8m-${at % OBJECTS}`)),
    start(clients(1000), writers, 5000, (at) => put(`slow-${at}`, 2 * MIB)),
  ]);
  const running = started.then(() => Promise.all(transfers));
  const memory = peakMemory(cluster, running);
  await started;
  await sleep(ms(5));
  const loaded = await cluster.latency('tenant', SMALL_GET, ms(45));
  slowPhase.abort();
  await running;
  return [
    ending(`${clients(2000)} readers at 16 KB/s`, readers),
    ending(`${clients(1000)} writers at 5 KB/s`, writers),
    await memory,
    latencyFigure('p99 of a 4 KiB GET beside them', idle, loaded),
  ];
}

export async function putBurst({ cluster, clients, ms }: Bench): Promise<Figure[]> {
  const target = cluster.target('tenant');
  const downBefore = await cluster.peersMarkedDown();
  const burst = Array.from({ length: clients(300) }, () => new PacedClient(target));
  const goodput = async (
    work: () => Promise<Tally>,
  ): Promise<{ tally: Tally; rate: number; cores: number }> => {
    const [startMs, startCpuMs] = [performance.now(), cpuMs(cluster.pid)];
    const tally = await withCpuQuota(cluster.pid, 0.25, work);
    const tookMs = performance.now() - startMs;
    return {
      tally,
      rate: (8000 * tally.count('200')) / tookMs,
      cores: (cpuMs(cluster.pid) - startCpuMs) / tookMs,
    };
  };
  const few = await goodput(() => repeat(target, 16, (turn) => put(`few-${turn}`, 8 * MIB), sleep(ms(12))));
  await Promise.all(burst.map((client) => client.connect()));
  const running = goodput(async () => {
    const tally = new Tally();
    await Promise.all(
      burst.map(async (client, at) => tally.add((await client.send(put(`burst-${at}`, 8 * MIB))).outcome)),
    );
    return tally;
  });
  const [many, memory] = await Promise.all([running, peakMemory(cluster, running)]);
  for (const client of burst) client.close();
  const markedDown = (await cluster.peersMarkedDown()) - downBefore;
  const rates = `${many.rate.toFixed(1)} of ${few.rate.toFixed(1)} MiB/s, on ${many.cores.toFixed(2)} and ${few.cores.toFixed(2)} cores`;
  return [
    ending(`${burst.length} PUTs of 8 MiB at once`, many.tally),
    {
      name: 'goodput, against 16 clients',
      measured: `${Math.round((100 * many.rate) / few.rate)} %: ${rates}`,
      required: 'at least 80 %',
      isMet: many.rate > 0 && many.rate >= 0.8 * few.rate,
    },
    { name: 'peers marked down', measured: String(markedDown), required: '0', isMet: markedDown === 0 },
    memory,
  ];
}

export async function tenantFlood({ cluster, clients, ms }: Bench): Promise<Figure[]> {
  const floods: Record<string, (turn: number) => S3Request> = {
    'GETs of 4 KiB': (turn) => get(`4k-${turn % OBJECTS}`),
    'GETs of 1 MiB': (turn) => get(`1m-${turn % OBJECTS}`),
    'PUTs of 1 MiB': (turn) => put(`flood-${turn}`, MIB),
  };
  const idle = await cluster.latency('system', RANGE_GET, ms(10));
  const figures: Figure[] = [];
  for (const [name, request] of Object.entries(floods)) {
    const probing = sleep(2000).then(() => cluster.latency('system', RANGE_GET, ms(8)));
    const tally = await repeat(cluster.target('tenant'), clients(256), request, probing);
    figures.push(ending(`${clients(256)} connections with ${name}`, tally));
    figures.push(latencyFigure("p99 of the system account's ranges beside them", idle, await probing));
  }
  return figures;
}

export async function aborts({ cluster, clients }: Bench): Promise<Figure[]> {
  const store = await cluster.connectStore();
  // A node opens its NATS connections for bodies at their first use, and keeps them.
  for (let turn = 0; turn < 24; turn += 1) {
    await store.putObject({ Bucket: 'tenant', Key: 'warm', Body: BYTES.subarray(0, MIB) });
    await (await store.getObject({ Bucket: 'tenant', Key: 'warm' })).Body.text();
  }
  const before = cluster.pids.map(descriptors);
  const aborting = new AbortingClients({
    target: cluster.target('tenant'),
    bucket: 'tenant',
    store,
    random: Math.random,
  });
  await aborting.prepare();
  const tally = new Tally();
  let left = clients(10_000);
  const worker = async (): Promise<void> => {
    while (left-- > 0) tally.add(await aborting.abortOne());
  };
  await Promise.all(Array.from({ length: 8 }, worker));
  // The NATS client stays connected meanwhile, so that its disconnection cannot be what releases its requests.
  const endedMs = performance.now();
  let held: string[];
  let more: number[];
  do {
    await sleep(1000);
    more = cluster.pids.map((pid, at) => Math.max(0, descriptors(pid) - (before[at] ?? 0)));
    held = (await cluster.metrics()).flatMap((text, at) =>
      heldByRequests(text).map((gauge) => `node ${at + 1}: ${gauge}`),
    );
  } while (held.length + Math.max(...more) > 0 && performance.now() - endedMs < 45_000);
  await store.close();
  const after = `after ${Math.round((performance.now() - endedMs) / 1000)} s`;
  return [
    {
      name: `${clients(10_000)} aborting clients`,
      measured: String(tally),
      required: 'no error but SlowDown',
      isMet: tally.except('hung up', 'finished', SLOW_DOWN).length === 0,
    },
    {
      name: 'requests in flight, pinned segments, admitted bytes',
      measured: `${held.join(', ') || '0'} ${after}`,
      required: '0 on all nodes',
      isMet: held.length === 0,
    },
    {
      name: 'descriptors more than before',
      measured: `${more.join(', ')} ${after}`,
      required: '0 on all nodes',
      isMet: Math.max(...more) === 0,
    },
  ];
}

export async function documents({ cluster }: Bench): Promise<Figure[]> {
  const nested = (root: string, depth: number): string =>
    `<${root}>${'<a>'.repeat(depth)}${'</a>'.repeat(depth)}</${root}>`;
  const deletion = (keys: number): string =>
    `<Delete>${'<Object><Key>key</Key></Object>'.repeat(keys)}</Delete>`;
  const cases = [
    ['DeleteObjects with 100,000 keys', 'POST', 'delete', deletion(100_000)],
    ['DeleteObjects of 12 MB', 'POST', 'delete', deletion(400_000)],
    ['DeleteObjects nested 100,000 deep', 'POST', 'delete', nested('Delete', 100_000)],
    [
      '80,000 tags',
      'PUT',
      'tagging',
      `<Tagging><TagSet>${'<Tag><Key>k</Key><Value>v</Value></Tag>'.repeat(80_000)}</TagSet></Tagging>`,
    ],
    ['lifecycle rules nested 10,000 deep', 'PUT', 'lifecycle', nested('LifecycleConfiguration', 10_000)],
    [
      'a policy nested 10,000 deep',
      'PUT',
      'policy',
      `{"Statement":${'['.repeat(10_000)}${']'.repeat(10_000)}}`,
    ],
  ] as const;
  const figures: Figure[] = [];
  for (const [name, method, resource, text] of cases) {
    const headers = { 'content-md5': createHash('md5').update(text).digest('base64') };
    const request = {
      method,
      path: '/tenant',
      query: [[resource, '']] as const,
      headers,
      body: Buffer.from(text),
    };
    const costs = [
      await refusalCost(cluster, request),
      await refusalCost(cluster, { ...request, isAnonymous: true }),
    ];
    figures.push({
      name: `${name}: signed; unsigned`,
      measured: costs.map(({ outcome, costMs }) => `${costMs.toFixed(1)} ms (${outcome})`).join('; '),
      required: 'refused within 20 ms of CPU',
      isMet: costs.every(({ outcome, costMs }) => outcome.startsWith('4') && costMs <= 20),
    });
  }
  return figures;
}

/** Runs a load, waits a minute, and adds whether the node has recovered. */
export async function withRecovery(
  bench: Bench,
  load: (bench: Bench) => Promise<Figure[]>,
): Promise<Figure[]> {
  const { cluster, ms } = bench;
  const beforeMib = residentMib(cluster.pid);
  const figures = await load(bench);
  await sleep(ms(60));
  const afterMib = residentMib(cluster.pid);
  const tally = new Tally();
  for (const request of [
    SMALL_GET,
    get('8m-0'),
    put('after', 4096),
    put('after', 8 * MIB),
    { method: 'GET', path: '/-/readyz' },
  ])
    tally.add((await sendOnce(cluster.target('tenant'), request)).outcome);
  const later = `${ms(60) / 1000} s later`;
  return [
    ...figures,
    {
      name: `${later}: GETs, PUTs and readiness`,
      measured: String(tally),
      required: 'all 200',
      isMet: tally.except('200').length === 0,
    },
    {
      name: `${later}: resident memory`,
      measured: `${(afterMib / beforeMib).toFixed(2)} times: ${Math.round(afterMib)} MiB, ${Math.round(beforeMib)} before`,
      required: 'at most 1.5 times',
      isMet: afterMib <= 1.5 * beforeMib,
    },
  ];
}

/** The median of three tries, in CPU time of all threads of the node, including the receipt of the body. */
async function refusalCost(
  cluster: BenchCluster,
  request: S3Request,
): Promise<{ outcome: string; costMs: number }> {
  const client = new PacedClient(cluster.target('tenant'));
  const costs: number[] = [];
  let outcome = '';
  for (let turn = 0; turn < 3; turn += 1) {
    await client.connect();
    const beforeMs = cpuMs(cluster.pid);
    ({ outcome } = await client.send(request));
    await sleep(20);
    costs.push(cpuMs(cluster.pid) - beforeMs);
  }
  client.close();
  return { outcome, costMs: costs.sort((one, other) => one - other)[1] ?? NaN };
}

/** Each connection sends its next request as soon as the last one is answered, also after a refusal. */
async function repeat(
  target: Target,
  connections: number,
  request: (turn: number) => S3Request,
  until: Promise<unknown>,
): Promise<Tally> {
  const [tally, ended] = [new Tally(), new AbortController()];
  let turns = 0;
  const loops = Array.from({ length: connections }, async () => {
    const client = new PacedClient(target);
    while (!ended.signal.aborted) tally.add((await client.send(request(turns++))).outcome);
    client.close();
  });
  await until;
  ended.abort();
  await Promise.all(loops);
  return tally;
}

async function peakMemory(cluster: BenchCluster, until: Promise<unknown>): Promise<Figure> {
  const { endpoint } = cluster.target('tenant');
  const peak = { totalMib: 0, queuesMib: 0, peersMib: 0 };
  let [samples, queuesMib] = [0, 0];
  const timer = setInterval(() => {
    // Listing thousands of sockets takes tens of milliseconds.
    if (samples++ % 10 === 0) queuesMib = socketQueuesMib(endpoint);
    const [ownMib = 0, ...peersMib] = cluster.pids.map(residentMib);
    if (ownMib + queuesMib > peak.totalMib) Object.assign(peak, { totalMib: ownMib + queuesMib, queuesMib });
    peak.peersMib = Math.max(peak.peersMib, ...peersMib);
  }, 250);
  await until.finally(() => clearInterval(timer));
  return {
    name: 'peak memory',
    measured: `${Math.round(peak.totalMib)} MiB, ${Math.round(peak.queuesMib)} of them in sockets; a peer ${Math.round(peak.peersMib)} MiB`,
    required: `under ${MEMORY_LIMIT_MIB} MiB`,
    isMet: Math.max(peak.totalMib, peak.peersMib) < MEMORY_LIMIT_MIB,
  };
}

function ending(name: string, tally: Tally): Figure {
  const isMet = tally.count('200') > 0 && tally.except('200', SLOW_DOWN).length === 0;
  return { name, measured: String(tally), required: '200 or SlowDown', isMet };
}

function latencyFigure(name: string, idle: Latency, loaded: Latency): Figure {
  const failures = [idle.failures, loaded.failures].filter((text) => text !== '');
  const times = `${loaded.p99Ms.toFixed(1)} ms, idle ${idle.p99Ms.toFixed(1)} (p50 ${loaded.p50Ms.toFixed(1)}, idle ${idle.p50Ms.toFixed(1)})`;
  return {
    name,
    measured: [`${(loaded.p99Ms / idle.p99Ms).toFixed(1)} times: ${times}`, ...failures].join('; '),
    required: 'at most 3 times the idle p99',
    isMet: failures.length === 0 && loaded.p99Ms <= 3 * idle.p99Ms,
  };
}
