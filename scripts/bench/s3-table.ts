// Measures several S3 stores of this machine under the same loads, in alternating rounds, and prints their
// rate, latency, CPU time and memory as Markdown tables. Linux only.
//
//   node dist/scripts/bench/s3-table.js [--turns 3] [--duration 2] [--warm-up 30] [--rows 'ROW;…']
//     [--ca FILE] [--one-at-a-time] [--wait 'NAME=COMMAND']… [--nats NAME] [--no-versioning NAME] [--raw FILE]
//     NAME=ENDPOINT[,PID…] …
//
// The first store is compared with the others. The pids are those of a store's server processes: the script
// reads their CPU time and memory, and with --one-at-a-time it pauses them while it measures another store.
// --wait gives a command that must succeed before each turn of that store. Give Predastore
// `predastore status --wait`, because it elects leaders and sweeps for lost shards after a pause. Before its
// first turn, Predastore gets a fixed number of requests of each kind, for at most --warm-up seconds each.
// --nats names the store that the variables of `predastore client-key` lead to. Only it gets the NATS rows.
// --no-versioning names a store that cannot run the rows of versioned buckets.
// --raw appends each measurement to a file, as a line of JSON. All stores take the credentials of
// AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and the region of AWS_DEFAULT_REGION.

import { appendFileSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { connectStore } from '../../src/net/client/index.ts';
import { MeasuredStore, type Measurement } from './load/measured-store.ts';
import { tablesOf } from './load/store-tables.ts';
import type { Store, Work } from './load/turns.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

const SMALL_PUTS: Work = { operation: 'put', sizeBytes: 4 * KIB, objects: 1000 };
const LARGE_PUTS: Work = { operation: 'put', sizeBytes: 4 * MIB, objects: 60 };
const LARGE_GETS: Work = { operation: 'get', sizeBytes: 4 * MIB, objects: 24 };
const RANGES: Work = { ...LARGE_GETS, rangeBytes: 64 * KIB };
const GUEST: Work = { ...RANGES, connections: 1 };
const BLOCKS: Work = { ...GUEST, rangeBytes: 4 * KIB };

/** The reads come first, so that they do not share the machine with the aftermath of the writes. */
const ROWS: Readonly<Record<string, Work>> = {
  '4 KiB range, uncached, alone': { ...BLOCKS, order: 'cycle' },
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
  'GET 4 MiB': LARGE_GETS,
  '64 KiB beside large GETs': { ...GUEST, beside: { ...LARGE_GETS, connections: 16 } },
  'NATS, 4 KiB range, uncached, alone': { ...BLOCKS, order: 'cycle', usesNats: true },
  'NATS, GET 4 MiB': { ...LARGE_GETS, usesNats: true },
  'PUT 4 KiB, alone': { ...SMALL_PUTS, connections: 1 },
  'PUT 4 KiB': SMALL_PUTS,
  'PUT 4 KiB, versioned': { ...SMALL_PUTS, isVersioned: true },
  'NATS, PUT 4 KiB': { ...SMALL_PUTS, usesNats: true },
  DELETE: { operation: 'delete', sizeBytes: 4 * KIB, objects: 1500 },
  '64 KiB beside small PUTs': { ...GUEST, beside: { ...SMALL_PUTS, connections: 1 } },
  'PUT 1 MiB': { operation: 'put', sizeBytes: MIB, objects: 200 },
  'PUT 4 MiB, alone': { ...LARGE_PUTS, connections: 1 },
  'PUT 4 MiB': LARGE_PUTS,
  'NATS, PUT 4 MiB': { ...LARGE_PUTS, usesNats: true },
  '64 KiB beside large PUTs': { ...GUEST, beside: { ...LARGE_PUTS, connections: 16 } },
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    turns: { type: 'string', default: '3' },
    duration: { type: 'string', default: '2' },
    'warm-up': { type: 'string', default: '30' },
    wait: { type: 'string', multiple: true, default: [] },
    'one-at-a-time': { type: 'boolean', default: false },
    nats: { type: 'string' },
    'no-versioning': { type: 'string' },
    raw: { type: 'string' },
    ca: { type: 'string' },
    rows: { type: 'string' },
  },
});

for (const name of [values.nats, values['no-versioning']])
  if (name !== undefined && !positionals.some((text) => text.startsWith(`${name}=`)))
    throw new Error(`There is no store "${name}".`);
const natsClient = values.nats === undefined ? undefined : await connectStore();

function storeOf(text: string): Store {
  const [, name, endpoint, pids = ''] = /^([^=]+)=([^,]+)(?:,(.*))?$/.exec(text) ?? [];
  if (name === undefined || endpoint === undefined) throw new Error(`not a store: ${text}`);
  const url = new URL(endpoint);
  if (!/^(127\.|localhost$|\[::1\]$)/.test(url.hostname)) throw new Error('only endpoints of this machine');
  return {
    name,
    endpoint: url,
    pids: pids.split(',').filter((pid) => pid !== ''),
    ca: values.ca === undefined ? undefined : readFileSync(values.ca),
    natsClient: name === values.nats ? natsClient : undefined,
    identity: {
      accessKeyId: process.env['AWS_ACCESS_KEY_ID'] ?? '',
      secretAccessKey: process.env['AWS_SECRET_ACCESS_KEY'] ?? '',
      region: process.env['AWS_DEFAULT_REGION'] ?? 'us-east-1',
    },
  };
}

const wanted = values.rows?.split(';') ?? Object.keys(ROWS);
const unknown = wanted.find((name) => !Object.hasOwn(ROWS, name));
if (unknown !== undefined)
  throw new Error(`There is no row "${unknown}". The rows are: ${Object.keys(ROWS).join('; ')}`);
const rows = Object.entries(ROWS).filter(([name]) => wanted.includes(name));
const times = { durationMs: Number(values.duration) * 1000, warmUpMaxMs: Number(values['warm-up']) * 1000 };
const stores = positionals.map(storeOf).map((store) => {
  const prefix = `${store.name}=`;
  const waitCommand = values.wait.find((text) => text.startsWith(prefix))?.slice(prefix.length);
  return new MeasuredStore(store, { ...times, waitCommand });
});
const unused = values.wait.find((text) => !stores.some(({ name }) => text.startsWith(`${name}=`)));
if (unused !== undefined) throw new Error(`--wait '${unused}' names no store. Write it as NAME=COMMAND.`);
const measurements: Measurement[] = [];

/** An interrupted run also resumes the stores and prints what it has measured. */
function finish(exitCode: number): void {
  for (const store of stores) store.signal('SIGCONT');
  process.stdout.write(tablesOf(measurements, rows), () => process.exit(exitCode));
}

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => finish(1));
let exitCode = 0;
for (let round = 0; round < Number(values.turns); round += 1)
  for (const store of stores) {
    if (values['one-at-a-time'])
      for (const other of stores) other.signal(other === store ? 'SIGCONT' : 'SIGSTOP');
    const supported = rows.filter(
      ([, { usesNats = false, isVersioned = false }]) =>
        (!usesNats || store.name === values.nats) && (!isVersioned || store.name !== values['no-versioning']),
    );
    try {
      for await (const measurement of store.measureRound(round, supported)) {
        measurements.push(measurement);
        if (values.raw !== undefined) appendFileSync(values.raw, `${JSON.stringify(measurement)}\n`);
      }
    } catch (error) {
      console.error(`Round ${round + 1} of ${store.name} is incomplete: ${String(error)}`);
      exitCode = 1;
    }
  }
finish(exitCode);
