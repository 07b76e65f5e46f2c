// Measures one store of a comparison, a round at a time: waits until it has settled, warms it up, and runs
// each load once.

import { exec } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { get as getPlain } from 'node:http';
import { get as getSecure } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { present } from '../../../src/base/core/assert.ts';
import { signalProcess } from '../../../src/storage/data-directory/process-record.ts';
import { prepareBeside } from './beside.ts';
import { deleteNewObjects } from './clean-up.ts';
import { openNatsRoute, type NatsClientName, type NatsRoute } from './nats-route.ts';
import { summarise } from './report.ts';
import { nodeThreadTimesOf, programOf, threadMsOf } from './thread-times.ts';
import { BUCKET, cpuMsOf, type Store, type Work } from './turns.ts';
import { prepareLoad, runLoad, type Load, type LoadOptions } from './workload.ts';

const MIB = 1024 * 1024;
/** Fills the queues before a measurement. */
const RAMP_MS = 200;
/** The data set of a cycle is this many times as large as the store's read cache. */
const CYCLE_CACHE_FACTOR = 1.25;
/** A load that has not ended this long after its time has hung. Deletions first store thousands of objects. */
const OVERTIME_MS = 120_000;
const SETTLE_MAX_MS = 40_000;
const RECLAIM_MAX_MS = 180_000;
const QUIET_MS = 400;
/** A store has settled when it uses less than this share of a core. */
const QUIET_CPU_SHARE = 0.2;
/** V8 optimizes a function after a number of calls. These counts suffice for a request's code. */
const WARM_UP_REQUESTS = { smallRead: 15_000, smallWrite: 5_000, large: 300 };
const WARM_UP_STEP_MS = 1_000;

const run = promisify(exec);

export type Row = readonly [name: string, work: Work];

export interface Measurement {
  readonly store: string;
  readonly row: string;
  /** Measurements with the same number were adjacent. Each slice of a turn has its own. */
  readonly round: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The CPU time of the server processes for one request. */
  readonly cpuMs: number;
  /** The part of it on the main thread of the first process. */
  readonly mainThreadMs: number;
  /** The part of it on the main threads of all Node.js processes. NaN if the store has none. */
  readonly mainThreadsMs: number;
  /** The share of it that V8's own threads used to compile and to collect garbage. NaN likewise. */
  readonly v8Share: number;
  /** The part of it in each nats-server, the busiest first. */
  readonly natsServersMs: readonly number[];
  /** The bytes that they have written for each byte of a body, which is the number of servers on its way. */
  readonly natsHops: number;
  /** The CPU time of the client for one request. It includes the client of a background load. */
  readonly clientMs: number;
  /** The share of short reads that Predastore's read cache served. NaN if it saw none. */
  readonly hitRate: number;
  readonly besidePerSecond: number;
  /** The memory of the server processes afterwards, with and without mapped files. */
  readonly residentMib: number;
  readonly anonymousMib: number;
}

interface MeasuringOptions {
  readonly durationMsOf: (work: Work) => number;
  /** The longest time for which one load warms Predastore up before the first round. */
  readonly warmUpMaxMs: number;
  /** A shell command that succeeds once the store has finished the work that a pause has caused. */
  readonly waitCommand: string | undefined;
}

export class MeasuredStore {
  readonly name: string;
  readonly #store: Store;
  readonly #options: MeasuringOptions;
  /** Rows that differ only in their connections share their objects. */
  readonly #loads = new Map<string, Load>();
  readonly #routes = new Map<NatsClientName, NatsRoute>();
  readonly #besides = new Map<Work['beside'], Awaited<ReturnType<typeof prepareBeside>>>();

  constructor(store: Store, options: MeasuringOptions) {
    this.name = store.name;
    this.#store = store;
    this.#options = options;
  }

  get hasNats(): boolean {
    return this.#store.nats !== undefined;
  }

  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    for (const pid of this.#store.pids) signalProcess(Number(pid), signal);
  }

  async prepareRound(round: number, rows: readonly Row[]): Promise<void> {
    await this.#settle();
    if (round > 0) return;
    for (const [, work] of rows) await this.#loadOf(work);
    if ((await this.#metrics()).includes('predastore_')) await this.#warmUp(rows);
    await this.cleanUp();
    await this.#settle();
  }

  /** Deletes the objects with new keys, and waits until the shards of all that was deleted are reclaimed. */
  async cleanUp(): Promise<void> {
    const { isOwn, nats } = this.#store;
    if (isOwn !== true) return;
    await deleteNewObjects(present(nats, 'access to NATS'));
    const endMs = performance.now() + RECLAIM_MAX_MS;
    do {
      if (performance.now() > endMs) throw new Error('the store does not reclaim the deleted objects');
      await sleep(QUIET_MS);
    } while (!/^predastore_metadata_reclaim_queue 0$/m.test(await this.#metrics()));
  }

  async measureRow(round: number, [row, work]: Row): Promise<Measurement> {
    const figures = await this.#measure(work).catch(async (error: unknown) => {
      console.error(`${this.name}, ${row}: ${String(error)}. The script repeats this load once.`);
      await this.#settle();
      return this.#measure(work);
    });
    const memory = { residentMib: this.#memoryMib('VmRSS'), anonymousMib: this.#memoryMib('RssAnon') };
    return { store: this.name, row, round, ...figures, ...memory };
  }

  /** Goes backwards, so that the first rows are the ones that ran last. */
  async #warmUp(rows: readonly Row[]): Promise<void> {
    const warmed = new Set<Load>();
    for (const [row, work] of rows.toReversed()) {
      const load = await this.#loadOf(work);
      if (warmed.has(load) || work.isSingleRequest === true) continue;
      warmed.add(load);
      const wanted = warmUpRequestsOf(work);
      const beganMs = performance.now();
      // A second connection would find no keys left for its DeleteObjects, and end the run.
      const step = { durationMs: WARM_UP_STEP_MS, connections: work.keysPerRequest === undefined ? 16 : 1 };
      let sent = 0;
      while (sent < wanted && performance.now() < beganMs + this.#options.warmUpMaxMs)
        sent += Math.round((await inTime(load(0, step), WARM_UP_STEP_MS)).requests);
      const outcome =
        sent < wanted ? `is NOT warm: --warm-up allowed only ${sent} of ${wanted}` : `is warm after ${sent}`;
      console.error(`${this.name}, ${row}: the store ${outcome} requests in ${secondsSince(beganMs)} s.`);
    }
  }

  /**
   * Waits until the disk is idle, and the store answers without errors and has no background work. After a
   * pause, Predastore's servers may elect leaders and its nodes sweep for lost shards. Low CPU time does not
   * show that both are over, but `predastore status --wait` as the wait command does.
   */
  async #settle(): Promise<void> {
    const beganMs = performance.now();
    await run('sync');
    const { waitCommand } = this.#options;
    const probe = this.#optionsOf({ operation: 'mixed', sizeBytes: 4096, objects: 4, connections: 4 });
    let problem = 'it is starting';
    while (problem !== '' && performance.now() < beganMs + SETTLE_MAX_MS) {
      problem = await inTime(runLoad({ ...probe, durationMs: QUIET_MS, readShare: 0.5 }), QUIET_MS).then(
        ({ errors, requests }) => (errors.size > 0 || requests < 1 ? 'requests fail or are slow' : ''),
        String,
      );
      if (problem === '' && waitCommand !== undefined)
        problem = await run(waitCommand, { timeout: SETTLE_MAX_MS }).then(() => '', String);
      const cpuMs = cpuMsOf(this.#store.pids);
      await sleep(QUIET_MS);
      if (cpuMsOf(this.#store.pids) - cpuMs > QUIET_CPU_SHARE * QUIET_MS) problem ||= 'it is busy';
    }
    const outcome = problem === '' ? 'has settled' : `has not settled (${problem})`;
    console.error(`${this.name} ${outcome} after ${secondsSince(beganMs)} s.`);
  }

  async #measure(work: Work): Promise<Omit<Measurement, 'store' | 'row' | 'round' | `${string}Mib`>> {
    const { pids } = this.#store;
    const load = await this.#loadOf(work);
    const options = this.#optionsOf(work);
    const { connections, durationMs } = options;
    const beside = work.beside && (await this.#besideOf(work.beside, options));
    const clientPids = [String(process.pid), ...(options.natsRoute?.pids ?? [])];
    const natsServers = pids
      .filter((pid) => programOf(pid).startsWith('nats-server'))
      .map((pid) => ({ pid, cpuMs: 0 }));
    const used = { cpuMs: 0, mainThreadMs: 0, mainThreadsMs: 0, v8Ms: 0, clientMs: 0, natsBytes: 0 };
    const count = (sign: number): void => {
      used.clientMs += sign * cpuMsOf(clientPids);
      for (const server of natsServers) {
        server.cpuMs += sign * cpuMsOf([server.pid]);
        used.natsBytes += sign * writtenBytesOf(server.pid);
      }
      used.cpuMs += sign * cpuMsOf(pids);
      if (pids[0] !== undefined) used.mainThreadMs += sign * threadMsOf(pids[0], pids[0]);
      const { mainMs, v8Ms } = nodeThreadTimesOf(pids);
      used.mainThreadsMs += sign * mainMs;
      used.v8Ms += sign * v8Ms;
    };
    const changes = { connections, onBegin: () => count(-1), onEnd: () => count(1) };
    const before = await this.#metrics();
    const running = Promise.all([load(RAMP_MS, changes), beside?.(RAMP_MS)]);
    const [result, other] = await inTime(running, durationMs);
    const after = await this.#metrics();
    const errors = [...result.errors, ...(other?.errors ?? [])].map(([what, count]) => `${count} × ${what}`);
    if (errors.length > 0) throw new Error(`requests failed: ${errors.join(', ')}`);
    const growth = (name: string): number => cacheFigure(after, name) - cacheFigure(before, name);
    const { p50Ms, p99Ms } = summarise(options, result);
    return {
      perSecond: result.requests / result.seconds,
      p50Ms,
      p99Ms,
      cpuMs: used.cpuMs / result.requests,
      mainThreadMs: used.mainThreadMs / result.requests,
      mainThreadsMs: used.mainThreadsMs / result.requests,
      v8Share: used.v8Ms / used.cpuMs,
      natsServersMs: natsServers.map(({ cpuMs }) => cpuMs / result.requests).sort((a, b) => b - a),
      natsHops: used.natsBytes / result.bytes,
      clientMs: used.clientMs / result.requests,
      hitRate: growth('hits_total') / (growth('hits_total') + growth('misses_total')),
      besidePerSecond: other === undefined ? 0 : other.requests / other.seconds,
    };
  }

  async #besideOf(work: NonNullable<Work['beside']>, options: LoadOptions): ReturnType<typeof prepareBeside> {
    const { endpoint, ca, nats } = this.#store;
    const place = { endpoint: endpoint.href, ca: ca?.toString(), nats };
    const { identity, bucket, readShare, signedPayload, warmUpMs, durationMs } = options;
    const common = { identity, bucket, readShare, signedPayload, warmUpMs, durationMs, rangeBytes: 0 };
    const beside = this.#besides.get(work) ?? (await prepareBeside({ ...common, ...place, ...work }));
    this.#besides.set(work, beside);
    return beside;
  }

  async #loadOf(work: Work): Promise<Load> {
    const { operation, sizeBytes, order, natsClient } = work;
    if (natsClient !== undefined && !this.#routes.has(natsClient))
      this.#routes.set(
        natsClient,
        await openNatsRoute(natsClient, present(this.#store.nats, 'access to NATS')),
      );
    const id = JSON.stringify({ ...work, connections: undefined, beside: undefined });
    const known = this.#loads.get(id);
    if (known !== undefined) return known;
    const cacheBytes = order === 'cycle' ? cacheFigure(await this.#metrics(), 'capacity_bytes') : 0;
    const objects = Math.max(work.objects, Math.ceil((CYCLE_CACHE_FACTOR * cacheBytes) / sizeBytes));
    const fillsPageCache = operation === 'get' && order !== 'sequential';
    const load = await prepareLoad({ ...this.#optionsOf(work), objects, connections: 16, fillsPageCache });
    this.#loads.set(id, load);
    return load;
  }

  #optionsOf(work: Work): LoadOptions {
    const { endpoint, ca, identity, bucket = BUCKET } = this.#store;
    const usual = { connections: 16, rangeBytes: 0, readShare: 1, signedPayload: false, warmUpMs: 0 };
    return {
      ...usual,
      ...work,
      endpoints: [endpoint],
      ca,
      identity,
      bucket: work.isVersioned === true ? `${bucket}-versioned` : bucket,
      natsRoute: work.natsClient && this.#routes.get(work.natsClient),
      durationMs: this.#options.durationMsOf(work),
    };
  }

  /** Predastore's metrics. Other stores answer with an error page. */
  #metrics(): Promise<string> {
    const { endpoint, ca } = this.#store;
    const get = endpoint.protocol === 'https:' ? getSecure : getPlain;
    const page = new Promise<string>((resolve, reject) => {
      const url = new URL('/-/metrics', endpoint);
      get(url, { ca, agent: false }, (response) => resolve(text(response))).once('error', reject);
    });
    return inTime(page, 0);
  }

  #memoryMib(field: string): number {
    const line = new RegExp(`^${field}:\\s+(\\d+)`, 'm');
    const kibOf = (pid: string): number =>
      Number(line.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))?.[1]);
    return this.#store.pids.reduce((sum, pid) => sum + kibOf(pid) / 1024, 0);
  }
}

function warmUpRequestsOf({ operation, sizeBytes, rangeBytes = sizeBytes }: Work): number {
  if (operation === 'list' || rangeBytes >= MIB) return WARM_UP_REQUESTS.large;
  return ['put', 'delete'].includes(operation) ? WARM_UP_REQUESTS.smallWrite : WARM_UP_REQUESTS.smallRead;
}

/** Counts sockets and files. */
function writtenBytesOf(pid: string): number {
  return Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))?.[1]);
}

function secondsSince(beganMs: number): string {
  return ((performance.now() - beganMs) / 1000).toFixed(1);
}

function cacheFigure(metrics: string, name: string): number {
  return Number(new RegExp(`^predastore_read_cache_${name}\\S* (\\S+)`, 'm').exec(metrics)?.[1] ?? 0);
}

async function inTime<T>(work: Promise<T>, expectedMs: number): Promise<T> {
  const overtime = sleep(expectedMs + OVERTIME_MS, undefined, { ref: false });
  return Promise.race([work, overtime.then(() => Promise.reject(new Error('the store does not answer')))]);
}
