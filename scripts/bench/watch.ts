// Measures the change feed: the delay from an acknowledged PUT to its watcher, and how much idle watchers
// slow down PUTs.
//
//   node dist/scripts/bench/watch.js [--watchers 1000] [--transport nats|http] [--rounds 6] [--seconds 2.5]
//     [--warm-up 8] [--puts 500] [--network 127.42.1]
//
// It starts two clusters of one node each. One never has a watcher, so it does not even keep recent messages.
// The rounds alternate between the two. `--watchers 0` shows how much they differ by chance.

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { deriveNkey } from '../../src/net/bus/nkey.ts';
import type { LocalCluster } from '../../src/tools/cli/local/local-cluster.ts';
import { CLIENT_INBOX_PREFIX } from '../../src/net/client/environment.ts';
import { connectStore, type Store } from '../../src/net/client/index.ts';
import { natsUrls } from '../../src/contracts/config/config.ts';
import { nodeId } from '../../src/base/core/ids.ts';
import { loadMasterKey } from '../../src/base/platform/master-key.ts';
import { LoadConnection } from './load/connection.ts';
import { ACCOUNT, clusterIn, IDENTITY } from './load/local-nodes.ts';
import { signedHead } from './load/signer.ts';
import { prepareLoad } from './load/workload.ts';

const BUCKET = 'bench';
const NODE = nodeId(1);
const BODY = Buffer.alloc(4096, 1);
/** The mean wait of a poll of the client library. */
const WAIT_MS = 25_000;
const READY_LIMIT_MS = 60_000;

const { values } = parseArgs({
  options: {
    watchers: { type: 'string', default: '1000' },
    transport: { type: 'string', default: 'nats' },
    rounds: { type: 'string', default: '6' },
    seconds: { type: 'string', default: '2.5' },
    'warm-up': { type: 'string', default: '8' },
    puts: { type: 'string', default: '500' },
    network: { type: 'string', default: '127.42.1' },
  },
});
if (!['nats', 'http'].includes(values.transport)) throw new Error('--transport must be nats or http');

interface Target {
  readonly cluster: LocalCluster;
  readonly endpoint: URL;
  readonly ca: Buffer;
}

/** Makes one poll from now, and resolves when it has returned. */
type Poller = (prefix: string, waitMs: number) => Promise<unknown>;

const connections: LoadConnection[] = [];

async function start(cluster: LocalCluster): Promise<Target> {
  await cluster.prepare();
  await cluster.start(NODE);
  await cluster.untilReady([NODE], READY_LIMIT_MS);
  return {
    cluster,
    endpoint: new URL(cluster.endpoint(NODE)),
    ca: await readFile(cluster.certificates.caFile),
  };
}

async function storeOf({ cluster }: Target): Promise<Store> {
  const { seed } = deriveNkey(await loadMasterKey(cluster.encryptionKeyFile), 'client');
  const login = { auth: { kind: 'nkey', seed }, inboxPrefix: CLIENT_INBOX_PREFIX } as const;
  return connectStore({ ...login, servers: natsUrls(cluster.config), accountId: ACCOUNT });
}

/** Returns a function that sends signed requests over one connection. */
function sender({
  endpoint,
  ca,
}: Target): (path: string, query: Record<string, string>, body?: Buffer) => Promise<void> {
  const connection = new LoadConnection(endpoint, ca);
  connections.push(connection);
  return async (path, query, body) => {
    const headers = { host: endpoint.host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const head = await signedHead(IDENTITY, { method: body ? 'PUT' : 'GET', path, query, headers });
    const answer = await connection.request(`${head}Content-Length: ${body?.length ?? 0}\r\n\r\n`, body);
    if (answer.status !== 200) throw new Error(`${path}: ${answer.status} ${answer.errorText}`);
  };
}

function pollerOf(target: Target, store: Store, transport: string): Poller {
  if (transport === 'nats') return (Prefix, WaitMs) => store.watch({ Bucket: BUCKET, Prefix, WaitMs });
  const send = sender(target);
  return (prefix, waitMs) => send(`/${BUCKET}`, { prefix, 'wait-ms': String(waitMs), watch: '' });
}

async function untilPolls({ cluster }: Target, count: number): Promise<void> {
  for (;;) {
    const metrics = (await cluster.probe(NODE, '/-/metrics'))?.body ?? '';
    if (Number(/^predastore_watch_polls\S* (\d+)/m.exec(metrics)?.[1]) >= count) return;
    await sleep(50);
  }
}

const percentile = (numbers: readonly number[], fraction: number): number =>
  numbers.toSorted((a, b) => a - b)[Math.floor((numbers.length - 1) * fraction)] ?? NaN;

/** The delay is negative if the watcher has the change before the writer has its reply. */
async function measureDelay(target: Target, store: Store, transport: string): Promise<void> {
  const [poll, put] = [pollerOf(target, store, transport), sender(target)];
  const afterAck: number[] = [];
  const afterStart: number[] = [];
  for (let count = 0; count < Number(values.puts); count += 1) {
    const seen = poll('delay/', 1_000).then(() => performance.now());
    // The poll should be waiting when the PUT begins. If it is not, the sample is the whole wait.
    await sleep(5);
    const startedMs = performance.now();
    await put(`/${BUCKET}/delay/key`, {}, BODY);
    const acknowledgedMs = performance.now();
    afterAck.push((await seen) - acknowledgedMs);
    afterStart.push((await seen) - startedMs);
  }
  const text = (delays: number[]): string =>
    `p50 ${percentile(delays, 0.5).toFixed(2)} ms, p99 ${percentile(delays, 0.99).toFixed(2)} ms`;
  console.log(
    `PUT to ${transport} watcher: ${text(afterAck)} after the reply; ${text(afterStart)} after the request`,
  );
}

/** The first waits are spread evenly, so that polls return and are repeated as often as in a long run. */
async function withWatchers<T>(
  { target, store, pollers }: { target: Target; store: Store; pollers: readonly Poller[] },
  work: () => Promise<T>,
): Promise<T> {
  const stopping = new AbortController();
  const watchers = pollers.map(async (poll, index) => {
    for (
      let waitMs = Math.ceil((WAIT_MS * (index + 1)) / pollers.length);
      !stopping.signal.aborted;
      waitMs = WAIT_MS
    )
      await poll(`watched/${index}/`, waitMs);
  });
  const ended = Promise.all(watchers).then(() => true);
  await Promise.race([untilPolls(target, pollers.length), ended]);
  const result = await work();
  stopping.abort();
  // A change of the bucket's settings ends its polls.
  do
    await store.putBucketTagging({
      Bucket: BUCKET,
      Tagging: { TagSet: [{ Key: 'at', Value: `${Date.now()}` }] },
    });
  while (!(await Promise.race([ended, sleep(300, false)])));
  return result;
}

async function putRateOf({ endpoint, ca }: Target): Promise<(warmUpMs: number) => Promise<number>> {
  const run = await prepareLoad({
    ...{ endpoints: [endpoint], ca, identity: IDENTITY, bucket: BUCKET, operation: 'put' },
    ...{ sizeBytes: BODY.length, rangeBytes: 0, objects: 2000, connections: 16, readShare: 0 },
    ...{ durationMs: Number(values.seconds) * 1000, warmUpMs: 0, signedPayload: false },
  });
  return async (warmUpMs) => {
    const { requests, seconds, errors } = await run(warmUpMs);
    if (errors.size > 0) throw new Error(`PUTs failed: ${JSON.stringify([...errors])}`);
    return requests / seconds;
  };
}

async function measure(plain: Target, target: Target, store: Store): Promise<void> {
  const [plainRate, watchedRate] = [await putRateOf(plain), await putRateOf(target)];
  const pollers = Array.from({ length: Number(values.watchers) }, () =>
    pollerOf(target, store, values.transport),
  );
  // One after the other, because a thousand TLS handshakes at once can take longer than their timeout.
  for (const poll of pollers) await poll('', 0);
  const watched = (warmUpMs: number): Promise<number> =>
    withWatchers({ target, store, pollers }, () => watchedRate(warmUpMs));
  const warmUpMs = Math.max(0, Number(values['warm-up']) - Number(values.seconds)) * 1000;
  await plainRate(warmUpMs);
  await watched(warmUpMs);
  const changes: number[] = [];
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    const first = round % 2 === 0 ? await watched(200) : undefined;
    const without = await plainRate(200);
    const beside = first ?? (await watched(200));
    changes.push(100 * (beside / without - 1));
    console.log(
      `round ${round}: ${without.toFixed(0)} PUTs/s without watchers, ${beside.toFixed(0)} with them`,
    );
  }
  const [least, most] = [Math.min(...changes).toFixed(1), Math.max(...changes).toFixed(1)];
  const mean = (changes.reduce((sum, change) => sum + change, 0) / changes.length).toFixed(1);
  console.log(
    `${pollers.length} ${values.transport} watchers change the PUT rate by ${mean} % (${least} to ${most})`,
  );
  for (const transport of ['nats', 'http']) await measureDelay(target, store, transport);
}

const directory = await mkdtemp(join(tmpdir(), 'predastore-watch-'));
const clusters = [
  await clusterIn(join(directory, 'plain'), [`${values.network}.1`]),
  await clusterIn(join(directory, 'watched'), [`${values.network}.2`]),
] as const;
try {
  const [plain, watched] = await Promise.all([start(clusters[0]), start(clusters[1])]);
  const store = await storeOf(watched);
  await measure(plain, watched, store).finally(() => store.close());
} finally {
  for (const connection of connections) connection.close();
  for (const cluster of clusters) {
    await cluster.signalMachine(NODE, 'SIGKILL');
    await cluster.stopAll();
  }
  await rm(directory, { recursive: true, force: true });
}
