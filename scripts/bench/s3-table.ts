// Measures several S3 stores of this machine under the same loads, in alternating rounds, and prints their
// rate, latency, CPU time and memory as Markdown tables. Linux only.
//
//   node dist/scripts/bench/s3-table.js [--turns 3] [--duration 2] [--warm-up 30] [--rows 'ROW;…']
//     [--ca FILE] [--one-at-a-time] [--wait 'NAME=COMMAND']… [--nats NAME] [--no-versioning NAME] [--raw FILE]
//     [--nodes 3] [--slices 1] [--cpu-limit 1.1] NAME=ENDPOINT[,PID…]|NAME=CHECKOUT …
//
// For a built checkout, the script runs a cluster of --nodes nodes in TMPDIR, with TLS on NATS and
// without scrubbing, and sends the requests to a node that does not lead the metadata. It deletes what each
// round has stored there, and lets no reclaim overlap a later row.
// --cpu-limit fails the run if a row costs the first store more than that multiple of the second's CPU time.
// --slices divides each turn into that many measurements, which alternate between the stores. Use it to find
// small differences: a shared machine can change its speed by a quarter between two turns of two seconds.
// The first store is compared with the others. The pids are those of a store's server processes: the script
// reads their CPU time and memory, and with --one-at-a-time it pauses them while it measures another store.
// --wait gives a command that must succeed before each round of that store. Give Predastore
// `predastore status --wait`, because it elects leaders and sweeps for lost shards after a pause. Before its
// first round, Predastore gets a fixed number of requests of each kind, for at most --warm-up seconds each.
// A checkout runs the NATS rows with its own clients; those of the Go client need Go. An endpoint runs them
// only if --nats names it, as the store that the variables of `predastore client-key` lead to.
// The rows of 1 GiB run only if --rows names them.
// --no-versioning names a store that cannot run the rows of versioned buckets.
// --raw appends each measurement to a file, as a line of JSON. All endpoints take the credentials of
// AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and the region of AWS_DEFAULT_REGION.

import { appendFileSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { PROJECT_DIRECTORY } from '../../src/base/platform/version.ts';
import { canBuildGoPrograms } from '../test/go-program.ts';
import { CHUNK_BYTES } from './load/guest-reads.ts';
import { startCheckout } from './load/local-nodes.ts';
import { MeasuredStore, type Measurement, type Row } from './load/measured-store.ts';
import { cpuRatioOf, tablesOf } from './load/store-tables.ts';
import type { Store, Work } from './load/turns.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
/**
 * A row that exceeds the CPU limit gets this many more rounds. One turn can cost a quarter more by chance, for
 * example if the nodes collect garbage in it to return the memory of an earlier row. With fewer rounds, one
 * of the many rows would exceed a limit of 1.1 by chance in most runs.
 */
const CONFIRMING_ROUNDS = { whole: 24, sliced: 6 };

const OVERWRITES: Work = { operation: 'put', sizeBytes: 4 * KIB, objects: 200 };
const SMALL_PUTS: Work = { ...OVERWRITES, writesNewKeys: true };
const LARGE_PUTS: Work = { ...SMALL_PUTS, sizeBytes: 4 * MIB };
const DELETES: Work = { operation: 'delete', sizeBytes: 4 * KIB, objects: 1000 };
const LARGE_GETS: Work = { operation: 'get', sizeBytes: 4 * MIB, objects: 24 };
const RANGES: Work = { ...LARGE_GETS, rangeBytes: 64 * KIB };
const GUEST: Work = { ...RANGES, connections: 1 };
const BLOCKS: Work = { ...GUEST, rangeBytes: 4 * KIB };
/** A volume of 512 MiB. The guest's mix chooses the ranges; `rangeBytes` only marks the reads as short. */
const VOLUME: Work = { operation: 'get', sizeBytes: CHUNK_BYTES, objects: 128, rangeBytes: 4 * KIB };
const IMAGE: Work = {
  operation: 'get',
  sizeBytes: 1024 * MIB,
  objects: 1,
  connections: 1,
  isSingleRequest: true,
};

/** The same load over HTTPS, and over NATS with each client. */
function onAllRoutes(name: string, work: Work): Record<string, Work> {
  return {
    [name]: work,
    [`NATS, ${name}`]: { ...work, natsClient: 'typescript' },
    [`NATS from Go, ${name}`]: { ...work, natsClient: 'go' },
  };
}

/** A guest's reads over HTTPS and over NATS, while another client moves large objects over NATS. */
function besideNats(name: string, work: Work): Record<string, Work> {
  const beside = { ...work, connections: 16, natsClient: 'typescript' } as const;
  return {
    [`4 KiB beside ${name}`]: { ...BLOCKS, beside },
    [`NATS, 4 KiB beside ${name}`]: { ...BLOCKS, natsClient: 'typescript', beside },
  };
}

/** The reads come first, so that they do not share the machine with the aftermath of the writes. */
const ROWS: Readonly<Record<string, Work>> = {
  'Viperblock, 4 KiB': { ...VOLUME, guest: 'block' },
  'Viperblock, boot, alone': { ...VOLUME, guest: 'boot', connections: 1 },
  ...onAllRoutes('4 KiB range, uncached, alone', { ...BLOCKS, order: 'cycle' }),
  '4 KiB range, uncached': { ...BLOCKS, order: 'cycle', connections: 16 },
  '64 KiB range, uncached, alone': { ...GUEST, order: 'cycle' },
  '64 KiB range, uncached': { ...RANGES, order: 'cycle' },
  '4 KiB range, alone': BLOCKS,
  '64 KiB range, alone': GUEST,
  '64 KiB range': RANGES,
  '4 KiB in sequence, alone': { ...BLOCKS, order: 'sequential' },
  '64 KiB in sequence, alone': { ...GUEST, order: 'sequential' },
  '64 KiB in sequence': { ...RANGES, order: 'sequential' },
  'GET 4 KiB, alone': { operation: 'get', sizeBytes: 4 * KIB, objects: 200, connections: 1 },
  'GET 4 KiB': { operation: 'get', sizeBytes: 4 * KIB, objects: 200 },
  'list 1000 keys': { operation: 'list', sizeBytes: KIB, objects: 1000 },
  'GET 1 MiB, alone': { operation: 'get', sizeBytes: MIB, objects: 48, connections: 1 },
  'GET 1 MiB': { operation: 'get', sizeBytes: MIB, objects: 48 },
  ...onAllRoutes('GET 4 MiB', LARGE_GETS),
  ...onAllRoutes('GET 1 GiB, alone', IMAGE),
  '64 KiB beside large GETs': { ...GUEST, beside: { ...LARGE_GETS, connections: 16 } },
  ...besideNats('large NATS GETs', LARGE_GETS),
  'PUT 4 KiB, alone': { ...SMALL_PUTS, connections: 1 },
  'PUT 4 KiB': SMALL_PUTS,
  'PUT 4 KiB, overwriting': OVERWRITES,
  'PUT 4 KiB, versioned': { ...SMALL_PUTS, isVersioned: true },
  'NATS, PUT 4 KiB': { ...SMALL_PUTS, natsClient: 'typescript' },
  DELETE: { ...DELETES, objects: 1500 },
  'DeleteObjects, per key, alone': { ...DELETES, objects: 6000, keysPerRequest: 1000, connections: 1 },
  '64 KiB beside small PUTs': { ...GUEST, beside: { ...SMALL_PUTS, connections: 1 } },
  'PUT 1 MiB': { ...SMALL_PUTS, sizeBytes: MIB },
  'PUT 4 MiB, alone': { ...LARGE_PUTS, connections: 1 },
  ...onAllRoutes('PUT 4 MiB', LARGE_PUTS),
  ...onAllRoutes('PUT 1 GiB, alone', { ...IMAGE, operation: 'put' }),
  '64 KiB beside large PUTs': { ...GUEST, beside: { ...LARGE_PUTS, connections: 16 } },
  ...besideNats('large NATS PUTs', LARGE_PUTS),
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    turns: { type: 'string', default: '3' },
    duration: { type: 'string', default: '2' },
    'warm-up': { type: 'string', default: '30' },
    wait: { type: 'string', multiple: true, default: [] },
    'one-at-a-time': { type: 'boolean', default: false },
    slices: { type: 'string', default: '1' },
    nodes: { type: 'string', default: '3' },
    'cpu-limit': { type: 'string' },
    nats: { type: 'string' },
    'no-versioning': { type: 'string' },
    raw: { type: 'string' },
    ca: { type: 'string' },
    rows: { type: 'string' },
  },
});

const names = positionals.map((text) => text.replace(/=.*/, ''));
for (const name of [values.nats, values['no-versioning']])
  if (name !== undefined && !names.includes(name)) throw new Error(`There is no store "${name}".`);
for (const option of ['turns', 'slices', 'nodes'] as const)
  if (!/^[1-9]\d*$/.test(values[option])) throw new Error(`--${option} needs a positive whole number.`);
const cpuLimit = Number(values['cpu-limit'] ?? Infinity);
if (values['cpu-limit'] !== undefined && (Number.isNaN(cpuLimit) || positionals.length < 2))
  throw new Error('--cpu-limit needs a number and two stores.');

async function storeOf(text: string, index: number): Promise<Store> {
  const [, name, endpoint, pids = ''] = /^([^=]+)=([^,]+)(?:,(.*))?$/.exec(text) ?? [];
  if (name === undefined || endpoint === undefined) throw new Error(`not a store: ${text}`);
  if (!URL.canParse(endpoint)) {
    const hosts = Array.from(
      { length: Number(values.nodes) },
      (_, node) => `127.11.${80 + index}.${node + 1}`,
    );
    return { name, ...(await startCheckout(endpoint, hosts)) };
  }
  const url = new URL(endpoint);
  if (!/^(127\.|localhost$|\[::1\]$)/.test(url.hostname)) throw new Error('only endpoints of this machine');
  return {
    name,
    endpoint: url,
    pids: pids.split(',').filter((pid) => pid !== ''),
    ca: values.ca === undefined ? undefined : readFileSync(values.ca),
    nats: name === values.nats ? { checkout: PROJECT_DIRECTORY, environment: { ...process.env } } : undefined,
    identity: {
      accessKeyId: process.env['AWS_ACCESS_KEY_ID'] ?? '',
      secretAccessKey: process.env['AWS_SECRET_ACCESS_KEY'] ?? '',
      region: process.env['AWS_DEFAULT_REGION'] ?? 'us-east-1',
    },
  };
}

const wanted = values.rows?.split(';') ?? Object.keys(ROWS).filter((name) => !name.includes('1 GiB'));
const unknown = wanted.find((name) => !Object.hasOwn(ROWS, name));
if (unknown !== undefined)
  throw new Error(`There is no row "${unknown}". The rows are: ${Object.keys(ROWS).join('; ')}`);
const named = Object.entries(ROWS).filter(([name]) => wanted.includes(name));
const needsGo = ([, { natsClient }]: Row): boolean => natsClient === 'go';
const rows = named.some(needsGo) && !canBuildGoPrograms() ? named.filter((row) => !needsGo(row)) : named;
const times = {
  durationMsOf: (work: Work): number => (Number(values.duration) * 1000) / slicesOf(work),
  warmUpMaxMs: Number(values['warm-up']) * 1000,
};
const stores: MeasuredStore[] = [];
const unused = values.wait.find((text) => !names.some((name) => text.startsWith(`${name}=`)));
if (unused !== undefined) throw new Error(`--wait '${unused}' names no store. Write it as NAME=COMMAND.`);
const measurements: Measurement[] = [];
const ratioOf = (row: string): number => cpuRatioOf(measurements, row, stores);
const costlyRows = (): Row[] => rows.filter(([row]) => ratioOf(row) > cpuLimit);

/** An interrupted run also resumes the stores and prints what it has measured. */
function finish(exitCode: number): void {
  for (const store of stores) store.signal('SIGCONT');
  const excesses = costlyRows().map(
    ([row]) => `\nAbove the CPU limit: "${row}" costs ${ratioOf(row).toFixed(2)} times as much.\n`,
  );
  process.stdout.write(tablesOf(measurements, rows) + excesses.join(''), () => process.exit(exitCode));
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => finish(1));
for (const [index, argument] of positionals.entries()) {
  const store = await storeOf(argument, index);
  const prefix = `${store.name}=`;
  const waitCommand = values.wait.find((text) => text.startsWith(prefix))?.slice(prefix.length);
  stores.push(new MeasuredStore(store, { ...times, waitCommand }));
}
let exitCode = 0;

function supports({ name, hasNats }: MeasuredStore, [, { natsClient, beside, isVersioned }]: Row): boolean {
  const usesNats = (natsClient ?? beside?.natsClient) !== undefined;
  return (!usesNats || hasNats) && (isVersioned !== true || name !== values['no-versioning']);
}

function leavesGarbage({ operation, writesNewKeys }: Work): boolean {
  return operation === 'delete' || (operation === 'put' && writesNewKeys !== true);
}

/**
 * The reclaim of a slice's garbage would overlap the next ones, and a large request of a background load can
 * take longer than a slice.
 */
function slicesOf(work: Work): number {
  const isWhole = leavesGarbage(work) || work.isSingleRequest === true || work.beside !== undefined;
  return isWhole ? 1 : Number(values.slices);
}

/**
 * The stores take turns in each row, because the speed of a shared machine changes within a round. A store
 * that fails leaves the round.
 */
async function measureInTurns(
  group: readonly MeasuredStore[],
  round: number,
  chosen: readonly Row[],
): Promise<void> {
  const remaining = new Set(group);
  const attempt = (store: MeasuredStore, step: Promise<unknown>): Promise<unknown> =>
    step.catch((error: unknown) => {
      console.error(`Round ${round + 1} of ${store.name} is incomplete: ${String(error)}`);
      remaining.delete(store);
      exitCode = 1;
    });
  const atOnce = (step: (store: MeasuredStore) => Promise<void>): Promise<unknown> =>
    Promise.all([...remaining].map((store) => attempt(store, step(store))));
  // A store that was prepared first would be idle for minutes, and lose its pages in the page cache.
  await atOnce((store) =>
    store.prepareRound(
      round,
      chosen.filter((row) => supports(store, row)),
    ),
  );
  for (const row of chosen) {
    const slices = slicesOf(row[1]);
    for (let slice = 0; slice < slices; slice += 1) {
      const able = [...remaining].filter((store) => supports(store, row));
      // Background work slows the next turn, above all the first of a row, so no store is always the first.
      for (const store of (round + slice) % 2 === 0 ? able : able.toReversed())
        await attempt(store, store.measureRow(round * slices + slice, row).then(record));
    }
    if (leavesGarbage(row[1]) || row === chosen.at(-1)) await atOnce((store) => store.cleanUp());
  }
}

function record(measurement: Measurement): void {
  measurements.push(measurement);
  if (values.raw !== undefined) appendFileSync(values.raw, `${JSON.stringify(measurement)}\n`);
}

async function measureRound(round: number, chosen: readonly Row[]): Promise<void> {
  if (!values['one-at-a-time']) return measureInTurns(stores, round, chosen);
  for (const store of stores) {
    for (const other of stores) other.signal(other === store ? 'SIGCONT' : 'SIGSTOP');
    await measureInTurns([store], round, chosen);
  }
}

const turns = Number(values.turns);
for (let round = 0; round < turns; round += 1) await measureRound(round, rows);
const suspects = costlyRows();
for (let more = 0; more < CONFIRMING_ROUNDS.whole; more += 1) {
  const open = suspects.filter(([, work]) => more < CONFIRMING_ROUNDS.sliced || slicesOf(work) === 1);
  if (open.length > 0) await measureRound(turns + more, open);
}
finish(costlyRows().length > 0 ? 1 : exitCode);
