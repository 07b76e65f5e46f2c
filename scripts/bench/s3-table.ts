// Several S3 stores of this machine under the same loads, in turns: rate, CPU and latency of each, as a table in Markdown.
//
//   node dist/scripts/bench/s3-table.js [--turns 7] [--duration 2] [--rows 'ROW;…'] [--ca FILE] NAME=ENDPOINT[,PID…] …
//
// The first store is what the others are compared with. With the numbers of its server processes the table has their CPU time for a request. All
// stores take the credentials of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and the region of AWS_DEFAULT_REGION.

import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { summarise } from './load/report.ts';
import { prepareLoad, type LoadOptions } from './load/workload.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
/** Before the first turn of a row, for code to be compiled; before the others, for connections to be made. */
const FIRST_WARM_UP_MS = 4_000;
const WARM_UP_MS = 400;
/** Linux counts CPU time in hundredths of a second. */
const TICK_MS = 10;

type Work = Pick<LoadOptions, 'operation' | 'sizeBytes' | 'objects'> &
  Partial<Pick<LoadOptions, 'rangeBytes' | 'connections'>>;

const ROWS: Readonly<Record<string, Work>> = {
  'PUT 4 KiB': { operation: 'put', sizeBytes: 4 * KIB, objects: 1000 },
  'GET 4 KiB': { operation: 'get', sizeBytes: 4 * KIB, objects: 500 },
  'GET 4 KiB, alone': { operation: 'get', sizeBytes: 4 * KIB, objects: 500, connections: 1 },
  'list 1000 keys': { operation: 'list', sizeBytes: KIB, objects: 1000 },
  '64 KiB of 4 MiB': { operation: 'get', sizeBytes: 4 * MIB, objects: 60, rangeBytes: 64 * KIB },
  '64 KiB of 4 MiB, alone': {
    operation: 'get',
    sizeBytes: 4 * MIB,
    objects: 60,
    rangeBytes: 64 * KIB,
    connections: 1,
  },
  'PUT 1 MiB': { operation: 'put', sizeBytes: MIB, objects: 200 },
  'GET 1 MiB': { operation: 'get', sizeBytes: MIB, objects: 200 },
  'GET 1 MiB, alone': { operation: 'get', sizeBytes: MIB, objects: 200, connections: 1 },
  'PUT 4 MiB': { operation: 'put', sizeBytes: 4 * MIB, objects: 60 },
  'GET 4 MiB': { operation: 'get', sizeBytes: 4 * MIB, objects: 60 },
};

interface Store {
  readonly name: string;
  readonly endpoint: URL;
  readonly pids: readonly string[];
}

interface Sample {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Of the server processes, for a request. */
  readonly cpuMs: number;
}

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    turns: { type: 'string', default: '7' },
    duration: { type: 'string', default: '2' },
    ca: { type: 'string' },
    rows: { type: 'string' },
  },
});

function storeOf(text: string): Store {
  const [, name, endpoint, pids = ''] = /^([^=]+)=([^,]+)(?:,(.*))?$/.exec(text) ?? [];
  if (name === undefined || endpoint === undefined) throw new Error(`not a store: ${text}`);
  const url = new URL(endpoint);
  if (!/^(127\.|localhost$|\[::1\]$)/.test(url.hostname)) throw new Error('only endpoints of this machine');
  return { name, endpoint: url, pids: pids.split(',').filter((pid) => pid !== '') };
}

function cpuMsOf(pids: readonly string[]): number {
  const ticks = pids.map((pid) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'latin1')
      .replace(/^.*\) /, '')
      .split(' ');
    return Number(fields[11]) + Number(fields[12]);
  });
  return TICK_MS * ticks.reduce((sum, count) => sum + count, 0);
}

/** The function that it answers with measures one turn. */
async function prepare({ endpoint, pids }: Store, work: Work): Promise<(warmUpMs: number) => Promise<Sample>> {
  let cpuMs = 0;
  const options: LoadOptions = {
    rangeBytes: 0,
    connections: 16,
    ...work,
    endpoints: [endpoint],
    ca: values.ca === undefined ? undefined : readFileSync(values.ca),
    identity: {
      accessKeyId: process.env['AWS_ACCESS_KEY_ID'] ?? '',
      secretAccessKey: process.env['AWS_SECRET_ACCESS_KEY'] ?? '',
      region: process.env['AWS_DEFAULT_REGION'] ?? 'us-east-1',
    },
    bucket: 'bench',
    durationMs: Number(values.duration) * 1000,
    warmUpMs: WARM_UP_MS,
    readShare: 1,
    signedPayload: false,
    onBegin: () => (cpuMs = -cpuMsOf(pids)),
    onEnd: () => (cpuMs += cpuMsOf(pids)),
  };
  const run = await prepareLoad(options);
  return async (warmUpMs) => {
  const result = await run(warmUpMs);
  const { requestsPerSecond, p50Ms, p99Ms, errors } = summarise(options, result);
  if (errors > 0) throw new Error(`${errors} requests failed at ${endpoint.href}`);
  return { perSecond: requestsPerSecond, p50Ms, p99Ms, cpuMs: cpuMs / result.requests };
};
}

function median(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? NaN;
}

/** How much in a second, as people say it. */
function speedOf({ operation, sizeBytes, rangeBytes = sizeBytes }: Work, perSecond: number): string {
  const isLarge = operation !== 'list' && rangeBytes >= MIB;
  return isLarge ? `${Math.round((perSecond * rangeBytes) / MIB)} MiB/s` : `${Math.round(perSecond)}/s`;
}

function cell(work: Work, samples: readonly Sample[], first: readonly Sample[]): string {
  const usual = (field: keyof Sample): number => median(samples.map((sample) => sample[field]));
  // Of turns that followed each other: the speed of a shared machine changes from minute to minute.
  const times = (field: keyof Sample): string => {
    const ratios = samples.map((sample, turn) => sample[field] / (first[turn]?.[field] ?? NaN));
    return samples === first ? '' : ` (${median(ratios).toFixed(2)})`;
  };
  if (work.connections === 1) return `p50 ${usual('p50Ms').toFixed(2)} ms${times('p50Ms')}, p99 ${usual('p99Ms').toFixed(1)}`;
  const cpu = usual('cpuMs') > 0 ? `, ${usual('cpuMs').toFixed(2)} ms CPU${times('cpuMs')}` : '';
  return `${speedOf(work, usual('perSecond'))}${times('perSecond')}${cpu}`;
}

const stores = positionals.map(storeOf);
const wanted = values.rows?.split(';');
console.log(`| 16 connections | ${stores.map(({ name }) => name).join(' | ')} |`);
console.log(`| --- |${' --- |'.repeat(stores.length)}`);
for (const [name, work] of Object.entries(ROWS)) {
  if (wanted?.includes(name) === false) continue;
  const columns = [];
  for (const store of stores) columns.push({ measure: await prepare(store, work), samples: [] as Sample[] });
  for (let turn = 0; turn < Number(values.turns); turn += 1)
    for (const { measure, samples } of columns) samples.push(await measure(turn === 0 ? FIRST_WARM_UP_MS : WARM_UP_MS));
  const first = columns[0]?.samples ?? [];
  console.log(`| ${name} | ${columns.map(({ samples }) => cell(work, samples, first)).join(' | ')} |`);
}
