// A real cluster of three nodes with many objects, beside one with few: requests over S3, a start after kill -9, a node that was away, one that has lost its view.
//
//   node dist/scripts/bench/large-cluster.js OBJECTS DIRECTORY [fill] [requests [copies] [warm]] [kill] [restarts] [away] [join]
//
// Without names of steps it takes all of them; what `fill` leaves in DIRECTORY serves later runs. 20 million objects take 15 GB of disk.
// The objects are empty, and have the record of one of 4 KiB. The newest go through the stream, more than it keeps. The older ones are written
// into the views, where they would be after leaving it: large-metadata.ts sends all through a single server.

import { copyFile, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterAccess } from '../../src/cli/commands/cluster-access.ts';
import { ClusterWatcher } from '../../src/cli/commands/cluster-state.ts';
import { StreamClient } from '../../src/bus/jetstream/stream-client.ts';
import { loadConfig } from '../../src/config/load-config.ts';
import { present } from '../../src/core/assert.ts';
import { composeWriteId, nodeId, type NodeId } from '../../src/core/ids.ts';
import { STREAM_MESSAGES_DEFAULT } from '../../src/core/limits.ts';
import { dataDirectoryOf } from '../../src/data-directory/data-directory.ts';
import { LocalCluster } from '../../src/cli/local/local-cluster.ts';
import { startBus } from '../../src/nats-server/start-bus.ts';
import { encodeObject } from '../../src/metadata/records/record-codec.ts';
import { METADATA_STREAM, objectSubject } from '../../src/metadata/subjects.ts';
import { ViewBatch } from '../../src/metadata/view/view-batch.ts';
import { VIEW_FILE } from '../../src/metadata/view/view-file.ts';
import { warmView } from '../../src/metadata/view/view-maintenance.ts';
import { View } from '../../src/metadata/view/view.ts';
import { systemClock as clock } from '../../src/platform/clock.ts';
import { silentLogger as logger } from '../../src/platform/log.ts';
import { loadMasterKey } from '../../src/platform/master-key.ts';
import { systemRandom as random } from '../../src/platform/random.ts';
import { runInSlices } from '../../src/platform/steps.ts';
import { BUCKET, compare, prepareTurns, type Store, type Work } from './load/turns.ts';
import { keyOf, record, report } from './metadata-bench.ts';

const FEW = 10_000;
const STREAMED = 1.5 * STREAM_MESSAGES_DEFAULT;
/** By a node that is away: the stream still has them. */
const MISSED = STREAM_MESSAGES_DEFAULT;
const BURST = 2_000;
const BURSTS_AT_ONCE = 5;
const PATIENCE_MS = 30 * 60_000;
const WARM_UP_MS = 15_000;
/** Longer than any request waits. */
const OUTAGE_MS = 12_000;
const TURN_MS = 1_500;
const [FIRST, SECOND, THIRD] = [nodeId(1), nodeId(2), nodeId(3)];
const NODES = [FIRST, SECOND, THIRD];
/** That of config/3node.toml. */
const IDENTITY = {
  accessKeyId: 'AKIAIOSFODNN7EXAMPLE',
  secretAccessKey: 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY',
  region: 'ap-southeast-2',
};
const PUT: Work = { operation: 'put', sizeBytes: 4096, objects: 0 };
const GET: Work = { ...PUT, operation: 'get' };
const ROWS: Readonly<Record<string, Work>> = {
  GET,
  'GET, alone': { ...GET, connections: 1 },
  HEAD: { ...PUT, operation: 'head' },
  'list 1000 keys': { ...PUT, operation: 'list' },
  'PUT 4 KiB over another object': PUT,
};
const TEMPLATE = record();

interface Site {
  readonly objects: number;
  readonly directory: string;
  /** First bytes of its addresses. */
  readonly network: string;
}

const [objects, given, ...steps] = process.argv.slice(2);
const started: LocalCluster[] = [];

/** `syncs` false: filling would else take an hour. */
async function start({ directory, network }: Site, syncs = true): Promise<LocalCluster> {
  const usual = (await readFile('config/3node.toml', 'utf8')).replaceAll('127.11.12', network);
  const hasty = usual.replace(
    /^sync_interval_always = true/m,
    'sync_interval_always = false\nallow_unsafe_sync = true',
  );
  const file = join(directory, 'cluster.toml');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  // All three nodes would make their first copy during the turns, and the next one in six hours.
  const copies = `[metadata_copies]\nenabled = ${steps.includes('copies')}\n`;
  await writeFile(file, (syncs ? usual : hasty) + copies, { mode: 0o600 });
  const cluster = new LocalCluster({
    config: loadConfig(file),
    directory,
    entry: 'dist/src/bin/s3d.js',
    environment: process.env,
    clock,
    random,
  });
  started.push(cluster);
  await cluster.prepare();
  await secondsToStart(cluster, NODES);
  return cluster;
}

async function secondsToStart(cluster: LocalCluster, ids: readonly NodeId[]): Promise<number> {
  const beganMs = performance.now();
  await Promise.all(ids.map((id) => cluster.start(id)));
  await cluster.untilReady(ids, PATIENCE_MS);
  return Math.round((performance.now() - beganMs) / 100) / 10;
}

/** Of each node that runs: its process, and that of its NATS server. */
async function pidsOf(cluster: LocalCluster): Promise<(readonly [string, string])[]> {
  const pids = await Promise.all(NODES.map((id) => cluster.pidOf(id)));
  const childOf = async (pid: number): Promise<string> =>
    (await readFile(`/proc/${pid}/task/${pid}/children`, 'latin1')).trim();
  return Promise.all(
    pids.filter((pid) => pid !== undefined).map(async (pid) => [String(pid), await childOf(pid)] as const),
  );
}

async function storeOf(cluster: LocalCluster, { objects }: Site): Promise<Store> {
  return {
    name: `${objects} objects`,
    endpoint: new URL(cluster.endpoint(FIRST)),
    pids: (await pidsOf(cluster)).flat(),
    ca: await readFile(cluster.certificates.caFile),
    identity: IDENTITY,
    stored: { objects, keyOf },
  };
}

const viewOf = ({ directory }: Pick<Site, 'directory'>, id: NodeId): string =>
  dataDirectoryOf(directory, id).view;

async function reportRoom(after: string, cluster: LocalCluster): Promise<void> {
  const natsPeakMiB = [];
  for (const [, pid] of await pidsOf(cluster))
    natsPeakMiB.push(
      Number(/VmHWM:\s+(\d+)/.exec(await readFile(`/proc/${pid}/status`, 'latin1'))?.[1]) >> 10,
    );
  const { size } = await stat(join(viewOf(cluster, FIRST), VIEW_FILE));
  report({ after, natsPeakMiB, viewMb: Math.round(size / 1e6) });
}

function* burstOf(
  bucketId: string,
  from: number,
  end: number,
  keyAt: (at: number) => string = keyOf,
): Generator<{ subject: string; payload: Buffer; sequence: number }> {
  const chance = random.bytes(8);
  for (let at = from; at < Math.min(end, from + BURST); at += 1) {
    const write = composeWriteId(1_700_000_000_000 + at, FIRST, chance);
    const blobs = TEMPLATE.blobs.map((blob) => ({ ...blob, write, size: 0 }));
    yield {
      subject: objectSubject(bucketId, keyAt(at)),
      payload: encodeObject({ ...TEMPLATE, size: 0, blobs }),
      sequence: 1,
    };
  }
}

async function fill(site: Site): Promise<void> {
  const empty = await start(site);
  await prepareTurns(await storeOf(empty, site), PUT, TURN_MS);
  await sleep(TURN_MS);
  await empty.stopAll();
  const view = await View.open({ directory: viewOf(site, FIRST), clock, logger });
  const bucketId = present(view.decoded.buckets.get(BUCKET), 'the bucket').record.id;
  const older = Math.max(0, site.objects - STREAMED);
  for (let at = 0; at < older; at += BURSTS_AT_ONCE * BURST) {
    await view.update(async (tables) => {
      const batch = new ViewBatch({ tables, logger, nowMs: clock.nowMs() });
      for (let burst = 0; burst < BURSTS_AT_ONCE; burst += 1)
        for (const message of burstOf(bucketId, at + burst * BURST, older))
          await runInSlices(batch.steps(message));
      return undefined;
    });
    if (at % 1_000_000 === 0) report({ written: at, atSeconds: Math.round(performance.now() / 1000) });
  }
  await view.close();
  for (const id of [SECOND, THIRD]) await copyFile(view.path, join(viewOf(site, id), VIEW_FILE));
  const cluster = await start(site, false);
  await stream(cluster, NODES, site.objects - older, (at) => burstOf(bucketId, older + at, site.objects));
  await reportRoom('fill', cluster);
  await cluster.stopAll();
}

/** Sends records as fast as the views of `followers` take them. */
async function stream(
  cluster: LocalCluster,
  followers: readonly NodeId[],
  records: number,
  burstAt: (at: number) => ReturnType<typeof burstOf>,
): Promise<void> {
  const masterKey = await loadMasterKey(cluster.encryptionKeyFile);
  const bus = await startBus(
    { config: cluster.config, masterKey, role: 'node', name: 'bench' },
    { clock, random, log: logger },
  );
  const client = new StreamClient(bus.control, METADATA_STREAM);
  const revisionAt = async (id: NodeId): Promise<number> =>
    Number(
      /^predastore_metadata_view_revision (\d+)/m.exec(
        (await cluster.probe(id, '/-/metrics'))?.body ?? '',
      )?.[1] ?? 0,
    );
  for (let at = 0; at < records;) {
    const [last, ...others] = burstAt(at);
    for (const { subject, payload } of others) bus.control.publish(subject, payload);
    const outcome = await client.append(present(last, 'a record'), 10_000);
    if (outcome.kind !== 'stored') continue;
    at += BURST;
    if (at % (10 * BURST) === 0)
      for (const id of followers)
        while ((await revisionAt(id)) < outcome.sequence - 5 * BURST) await sleep(200);
  }
  await bus.close();
}

/** As a node does after its start. Some kernels take back what was not used for a minute or two, however much memory is free. */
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

/** What clients of another node feel when a machine goes, and how long that needs after its start. */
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

/** Writes of the whole cluster; while a node fetches its view; and before and after that, while it is away with its NATS server. */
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
  for (const cluster of started) await cluster.stopAll();
}
