// Runs the same loads on several stores in turns, and prints their rate, CPU time and latency as a Markdown
// table. The first store is the baseline.

import { readFileSync } from 'node:fs';
import { prepareBeside } from './beside.ts';
import type { NatsAccess, NatsClientName } from './nats-route.ts';
import { summarise } from './report.ts';
import { prepareLoad, type LoadOptions } from './workload.ts';

export const BUCKET = 'bench';
const MIB = 1024 * 1024;
/**
 * The warm-up lets V8 compile the code before the first turn of a row, and opens connections before the
 * others.
 */
const FIRST_WARM_UP_MS = 4_000;
const WARM_UP_MS = 400;
/** Linux counts CPU time in hundredths of a second. */
const TICK_MS = 10;

export type Work = Pick<LoadOptions, 'operation' | 'sizeBytes' | 'objects'> &
  Partial<
    Pick<
      LoadOptions,
      | 'rangeBytes'
      | 'order'
      | 'guest'
      | 'connections'
      | 'isVersioned'
      | 'writesNewKeys'
      | 'keysPerRequest'
      | 'isSingleRequest'
    >
  > & {
    /** The client that sends the requests over NATS. Default: they use HTTP. */
    readonly natsClient?: NatsClientName;
    /** A background load that runs during the measurement. */
    readonly beside?: Pick<LoadOptions, 'operation' | 'sizeBytes' | 'objects' | 'connections'> & {
      readonly natsClient?: NatsClientName;
    };
  };

export interface Store extends Pick<LoadOptions, 'ca' | 'identity'> {
  readonly name: string;
  /** Absent if the store cannot run loads over NATS. */
  readonly nats?: NatsAccess | undefined;
  readonly endpoint: URL;
  /** Set if the benchmark has started the store, which then reclaims space within seconds. */
  readonly isOwn?: boolean;
  /** Default: BUCKET. */
  readonly bucket?: string;
  /** The pids of the server processes. */
  readonly pids: readonly string[];
  /** Existing objects, which the loads then use. */
  readonly stored?: Required<Pick<LoadOptions, 'objects' | 'keyOf'>>;
}

interface Sample {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** The CPU time of the server processes for one request. */
  readonly cpuMs: number;
  /** The request rate of the background load. */
  readonly besidePerSecond: number;
}

export function cpuMsOf(pids: readonly string[]): number {
  const ticks = pids.map((pid) => {
    const fields = readFileSync(`/proc/${pid}/stat`, 'latin1')
      .replace(/^.*\) /, '')
      .split(' ');
    return Number(fields[11]) + Number(fields[12]);
  });
  return TICK_MS * ticks.reduce((sum, count) => sum + count, 0);
}

/** Returns a function that measures one turn. */
export async function prepareTurns(
  { endpoint, pids, ca, identity, stored, bucket = BUCKET }: Store,
  { beside, ...work }: Work,
  durationMs: number,
): Promise<(warmUpMs: number) => Promise<Sample>> {
  let cpuMs = 0;
  const common = { identity, bucket, durationMs, readShare: 1, signedPayload: false, rangeBytes: 0 };
  const place = { ...common, endpoint: endpoint.href, ca: ca?.toString() };
  const options: LoadOptions = {
    ...common,
    connections: 16,
    ...work,
    ...stored,
    endpoints: [endpoint],
    ca,
    warmUpMs: WARM_UP_MS,
    onBegin: () => (cpuMs = -cpuMsOf(pids)),
    onEnd: () => (cpuMs += cpuMsOf(pids)),
  };
  const run = await prepareLoad(options);
  const runBeside = beside && (await prepareBeside({ ...place, ...beside, warmUpMs: WARM_UP_MS }));
  return async (warmUpMs) => {
    const [result, other] = await Promise.all([run(warmUpMs), runBeside?.(warmUpMs)]);
    const errors = [...result.errors, ...(other?.errors ?? [])].map(([what, count]) => `${count} × ${what}`);
    if (errors.length > 0) throw new Error(`requests failed at ${endpoint.href}: ${errors.join(', ')}`);
    const { requestsPerSecond: perSecond, p50Ms, p99Ms, maxMs } = summarise(options, result);
    const besidePerSecond = other === undefined ? 0 : other.requests / other.seconds;
    return { perSecond, p50Ms, p99Ms, maxMs, cpuMs: cpuMs / result.requests, besidePerSecond };
  };
}

export function median(numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? NaN;
}

/** Formats the throughput for people to read. */
export function speedOf({ operation, sizeBytes, rangeBytes = sizeBytes }: Work, perSecond: number): string {
  const isLarge = operation !== 'list' && rangeBytes >= MIB;
  return isLarge ? `${Math.round((perSecond * rangeBytes) / MIB)} MiB/s` : `${Math.round(perSecond)}/s`;
}

function cell(work: Work, samples: readonly Sample[], first: readonly Sample[]): string {
  const usual = (field: keyof Sample): number => median(samples.map((sample) => sample[field]));
  // Compares adjacent turns, because the speed of a shared machine changes from minute to minute.
  const times = (field: keyof Sample): string => {
    const ratios = samples.map((sample, turn) => sample[field] / (first[turn]?.[field] ?? NaN));
    return samples === first ? '' : ` (${median(ratios).toFixed(2)})`;
  };
  const beside =
    work.beside && `; beside ${speedOf(work.beside, usual('besidePerSecond'))}${times('besidePerSecond')}`;
  if (work.connections === 1)
    return `p50 ${usual('p50Ms').toFixed(2)} ms${times('p50Ms')}, p99 ${usual('p99Ms').toFixed(1)}${beside ?? ''}`;
  const cpu = usual('cpuMs') > 0 ? `, ${usual('cpuMs').toFixed(2)} ms CPU${times('cpuMs')}` : '';
  return `${speedOf(work, usual('perSecond'))}${times('perSecond')}${cpu}`;
}

export async function compare(
  stores: readonly Store[],
  rows: readonly (readonly [string, Work])[],
  { turns, durationMs }: { readonly turns: number; readonly durationMs: number },
): Promise<void> {
  console.log(`| 16 connections | ${stores.map(({ name }) => name).join(' | ')} |`);
  console.log(`| --- |${' --- |'.repeat(stores.length)}`);
  for (const [name, work] of rows) {
    const columns = [];
    for (const store of stores)
      columns.push({ measure: await prepareTurns(store, work, durationMs), samples: [] as Sample[] });
    for (let turn = 0; turn < turns; turn += 1)
      for (const { measure, samples } of columns)
        samples.push(await measure(turn === 0 ? FIRST_WARM_UP_MS : WARM_UP_MS));
    const first = columns[0]?.samples ?? [];
    console.log(`| ${name} | ${columns.map(({ samples }) => cell(work, samples, first)).join(' | ')} |`);
  }
}
