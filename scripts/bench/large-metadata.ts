// Measures the metadata of a node with many objects: the memory and start time of its NATS server, reads,
// writes, listings, and how fast a node with an empty disk catches up. Prints one JSON line per case.
//
//   npm run build && node dist/scripts/bench/large-metadata.js [records] [directory]
//
// It runs one NATS server and a metadata plane as a node does, and alternates with a second pair that has few
// objects. Existing data in `directory` is reused. Without a directory, everything is removed at the end. 20
// million records (the default) take 20 GB of disk and a quarter of an hour to write.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { availableParallelism, constants, setPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

import type { Bus } from '../../src/net/bus/connection.ts';
import { natsNodes, type Config, type NatsNode } from '../../src/contracts/config/config.ts';
import { parseConfig } from '../../src/contracts/config/load-config.ts';
import { present } from '../../src/base/core/assert.ts';
import { composeWriteId, nodeId } from '../../src/base/core/ids.ts';
import { ensureNatsServer } from '../../src/cluster/nats-server/nats-binary.ts';
import { natsServerName, renderNatsConf } from '../../src/cluster/nats-server/nats-conf.ts';
import { natsEnvironment } from '../../src/cluster/nats-server/nats-environment.ts';
import { NatsSupervisor } from '../../src/cluster/nats-server/nats-supervisor.ts';
import { startBus } from '../../src/cluster/nats-server/start-bus.ts';
import type { MetadataPlane } from '../../src/metadata/metadata-store.ts';
import { openMetadata } from '../../src/metadata/open-metadata.ts';
import { encodeObject } from '../../src/metadata/records/record-codec.ts';
import { objectSubject } from '../../src/metadata/subjects.ts';
import { warmView } from '../../src/metadata/view/view-maintenance.ts';
import { VIEW_FILE } from '../../src/metadata/view/view-file.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { memoryLimitBytes } from '../../src/base/platform/process-usage.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { keyOf, measure, record, report } from './metadata-bench.ts';

const RECORDS = Number(process.argv[2] ?? '20000000');
const FEW = 10_000;
const TURNS = 3;
/** The node that joins. */
const JOINER = 2;
/** The maximum lag of the view while records are written. They stay in memory until they are applied. */
const LAG_MAX = 20_000;
const BURST = 1_000;
const REPORT_MS = 60_000;
/** The time that V8 needs to compile the write path. */
const WARM_UP_MS = 15_000;
const BUCKET = '1f6e2c9a4b7d4e5f';
const MASTER_KEY = new Uint8Array(32);
const CONFIG = `version = 1
region = "bench"
[rs]
data = 1
parity = 0
[nats]
max_file_store_bytes = 100_000_000_000
# Filling would else take hours; starts and stops are the same.
sync_interval_always = false
allow_unsafe_sync = true
[[storage]]
id = 1
host = "127.31.7.1"
port = 9991
[[db]]
id = 1
host = "127.31.7.1"
port = 4222
`;

class Bench {
  readonly #config: Config;
  readonly #node: NatsNode;
  readonly directory: string;

  constructor(directory: string) {
    this.directory = directory;
    this.#config = parseConfig(CONFIG, { file: 'bench', directory, overrides: {}, readSecret: () => '' });
    this.#node = present(natsNodes(this.#config)[0], 'a node with a server');
  }

  async startServer(): Promise<NatsSupervisor> {
    const environmentPath = process.env['NATS_SERVER_BIN'];
    const cacheDirectory = join(process.cwd(), '.cache');
    const resources = { cores: availableParallelism(), memoryBytes: memoryLimitBytes() };
    const { natsServer } = this.#node;
    const { directory } = this;
    return NatsSupervisor.start({
      binary: await ensureNatsServer({ cacheDirectory, environmentPath, logger: silentLogger }),
      environment: natsEnvironment(process.env, resources),
      directory,
      conf: renderNatsConf({ config: this.#config, node: this.#node, directory, masterKey: MASTER_KEY }),
      serverName: natsServerName(this.#node),
      host: natsServer.host,
      port: natsServer.port,
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
    });
  }

  connect(): Promise<Bus> {
    const plan = { config: this.#config, masterKey: MASTER_KEY, role: 'node' as const, name: 'bench' };
    return startBus(plan, { clock: systemClock, random: systemRandom, logger: silentLogger });
  }

  viewOf(id: number): string {
    return join(this.directory, `view-${id}`);
  }

  async openPlane(bus: Bus, id: number): Promise<MetadataPlane> {
    await mkdir(this.viewOf(id), { recursive: true });
    return openMetadata({
      connection: bus.control,
      self: nodeId(id),
      servers: 1,
      directory: this.viewOf(id),
      durability: 'unsafe',
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
      metrics: noMetrics,
    });
  }
}

async function fill(bus: Bus, plane: MetadataPlane, records: number): Promise<void> {
  let { objects: next, lastRevision: sent } = await plane.status();
  const payload = record();
  const [blob] = payload.blobs;
  while (next < records) {
    for (let count = 0; count < BURST && next < records; count += 1, next += 1) {
      const write = composeWriteId(1_700_000_000_000 + next, nodeId(1), systemRandom.bytes(8));
      const encoded = encodeObject({ ...payload, blobs: [{ ...present(blob, 'a blob'), write }] });
      bus.control.nats.publish(objectSubject(BUCKET, keyOf(next)), encoded);
      sent += 1;
    }
    while (!(await plane.reached(sent - LAG_MAX, REPORT_MS))) report({ waitingAt: next });
    if (next % 1_000_000 === 0) report({ written: next, atSeconds: Math.round(performance.now() / 1000) });
  }
  await plane.blobs.catchUp();
}

async function use(name: string, plane: MetadataPlane, records: number): Promise<void> {
  const at = (): { bucketId: string; key: string } => ({
    bucketId: BUCKET,
    key: keyOf(Math.floor(Math.random() * records)),
  });
  const page = { bucketId: BUCKET, prefix: '', delimiter: '', limit: 1000 };
  await measure(`${name}: get`, 1, () => plane.objects.get(at()));
  await measure(`${name}: overwrite`, 16, () => plane.objects.put(at(), record(), 'any'));
  // With many records the stream takes more than the disk under the view, and a listing waits for the view.
  const { lastRevision, appliedRevision } = await plane.status();
  const behind = await timed(() => plane.reached(lastRevision, REPORT_MS));
  const perSecond = Math.round((lastRevision - appliedRevision) / behind.seconds);
  report({ case: `${name}: view catches up`, seconds: behind.seconds, perSecond });
  await measure(`${name}: list 1000`, 1, () => plane.objects.list({ ...page, after: at().key }));
}

async function memoryOf({ pid }: NatsSupervisor): Promise<{ memoryMb: number; peakMb: number }> {
  const status = await readFile(`/proc/${present(pid, 'a server that runs')}/status`, 'utf8');
  const megabytes = (name: string): number =>
    Math.round(Number(new RegExp(`^${name}:\\s+(\\d+) kB`, 'm').exec(status)?.[1]) / 1000);
  return { memoryMb: megabytes('VmRSS'), peakMb: megabytes('VmHWM') };
}

/** Seconds that a piece of work takes. */
async function timed<T>(work: () => Promise<T>): Promise<{ readonly result: T; readonly seconds: number }> {
  const began = performance.now();
  const result = await work();
  return { result, seconds: Number(((performance.now() - began) / 1000).toFixed(1)) };
}

/** Runs in a separate process, and fetches the view of the first node as a joining node would. */
async function joinEmpty(directory: string): Promise<void> {
  const bench = new Bench(directory);
  const bus = await bench.connect();
  const { result: plane, seconds } = await timed(() => bench.openPlane(bus, JOINER));
  const { objects } = await plane.status();
  report({ case: 'a node with an empty disk', seconds, recordsPerSecond: Math.round(objects / seconds) });
  await plane.close();
  await bus.close();
}

/** Others write while a node with an empty disk joins. */
async function writeBesideJoiner(bench: Bench, plane: MetadataPlane): Promise<void> {
  let isWriting = true;
  let writes = 0;
  const write = async (): Promise<void> => {
    while (isWriting) {
      await plane.objects.put({ bucketId: BUCKET, key: 'beside' }, record(), 'any');
      writes += 1;
    }
  };
  const writing = write();
  const rateDuring = async (work: () => Promise<unknown>): Promise<number> => {
    const before = writes;
    const { seconds } = await timed(work);
    return Math.round((writes - before) / seconds);
  };
  await sleep(WARM_UP_MS);
  const alone = await rateDuring(() => sleep(10_000));
  await rm(bench.viewOf(JOINER), { recursive: true, force: true });
  const beside = await rateDuring(async () => {
    const self = fileURLToPath(import.meta.url);
    const joiner = spawn(process.execPath, [self, 'join', bench.directory], { stdio: 'inherit' });
    // A real joining node has its own machine, so this one gets only the CPU that the others leave.
    setPriority(present(joiner.pid, 'a node that joins'), constants.priority.PRIORITY_LOW);
    await once(joiner, 'exit');
  });
  isWriting = false;
  await writing;
  report({ case: 'writes beside a node that joins', perSecond: { alone, beside } });
}

interface Opened {
  readonly server: NatsSupervisor;
  readonly bus: Bus;
  readonly plane: MetadataPlane;
}

async function open(bench: Bench): Promise<Opened> {
  const server = await bench.startServer();
  const bus = await bench.connect();
  return { server, bus, plane: await bench.openPlane(bus, 1) };
}

async function close({ server, bus, plane }: Opened): Promise<void> {
  await plane.close();
  await bus.close();
  await server.stop();
}

async function withFew(): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-few-'));
  const opened = await open(new Bench(directory));
  await fill(opened.bus, opened.plane, FEW);
  await use(`${FEW} records`, opened.plane, FEW);
  await close(opened);
  await rm(directory, { recursive: true });
}

async function withMany(bench: Bench): Promise<void> {
  const opened = await open(bench);
  const path = join(bench.viewOf(1), VIEW_FILE);
  await warmView({ path, logger: silentLogger, signal: new AbortController().signal });
  await use(`${RECORDS} records`, opened.plane, RECORDS);
  await close(opened);
}

async function fillAll(bench: Bench): Promise<void> {
  const opened = await open(bench);
  const { bus, plane, server } = opened;
  const node = {
    v: 1,
    id: nodeId(1),
    host: '127.31.7.1',
    port: 9991,
    peerId: 'bench',
    startedAt: '',
  } as const;
  await plane.members.register(node);
  const { seconds } = await timed(() => fill(bus, plane, RECORDS));
  const { size } = await stat(join(bench.viewOf(1), VIEW_FILE));
  report({ case: 'fill', seconds, viewMb: Math.round(size / 1e6), nats: await memoryOf(server) });
  await close(opened);
}

async function startAfterKill(bench: Bench): Promise<void> {
  const { server, bus, plane } = await open(bench);
  await writeBesideJoiner(bench, plane);
  report({ case: 'nats-server after that', ...(await memoryOf(server)) });
  await plane.close();
  await bus.close();
  process.kill(present(server.pid, 'a server that runs'), 'SIGKILL');
  await server.stop();
  const started = await timed(() => bench.startServer());
  const { result, seconds: planeSeconds } = await timed(async () => {
    const bus = await bench.connect();
    const plane = await bench.openPlane(bus, 1);
    await plane.objects.get({ bucketId: BUCKET, key: keyOf(0) });
    return { bus, plane };
  });
  report({ case: 'start after kill -9', natsSeconds: started.seconds, planeSeconds });
  await close({ server: started.result, ...result });
}

async function main(): Promise<void> {
  const given = process.argv[3];
  if (process.argv[2] === 'join') return joinEmpty(present(given, 'a directory'));
  const directory = given ?? (await mkdtemp(join(tmpdir(), 'predastore-large-')));
  const bench = new Bench(directory);
  try {
    await fillAll(bench);
    for (let turn = 0; turn < TURNS; turn += 1) {
      await withFew();
      await withMany(bench);
    }
    await startAfterKill(bench);
  } finally {
    await NatsSupervisor.stopAll();
    if (given === undefined) await rm(directory, { recursive: true, force: true });
  }
}

await main();
