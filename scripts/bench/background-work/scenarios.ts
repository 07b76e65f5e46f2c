// The measurements of the benchmark of background work. Each starts the work as an operator would, and proves
// that it was in progress while it measured.

import { setTimeout as sleep } from 'node:timers/promises';
import { sumOf } from '../../../src/base/core/amounts.ts';
import { sendSmallRequests, type Latencies, type Send } from '../load/small-requests.ts';
import { COLD_CLASS, FIRST, until, type MovedBytes, type Site } from './site.ts';

const MIB = 1024 * 1024;
const CHECK_MS = 500;

export type Work = 'rs' | 'drain' | 'transition';

export interface Window {
  /** Shorter than requested if some of the work ended. */
  readonly seconds: number;
  /** Of the whole cluster. */
  readonly drainedMibPerS: number;
  readonly reencodedMibPerS: number;
  /** All that the busiest node has moved. */
  readonly nodeMibPerS: number;
}

export interface LatencyResult extends Window {
  readonly idle: Latencies;
  readonly loaded: Latencies;
}

export interface RebuildResult {
  readonly seconds: number;
  readonly shards: number;
  /** The objects that still waited for their transition at the end. */
  readonly backlog: number;
}

export async function measureLatency(
  site: Site,
  work: readonly Work[],
  { seconds, warmUp }: { readonly seconds: number; readonly warmUp: number },
): Promise<LatencyResult> {
  const send = site.client();
  // The new code and the classes already apply to the idle window.
  await prepare(site, work);
  await sendSmallRequests(send, (pairs) => pairs < warmUp);
  const [idle] = await beside(send, () => watch(site, [], seconds));
  await beside(send, () => start(site, work));
  const [loaded, window] = await beside(send, () => watch(site, work, seconds));
  return { ...window, idle, loaded };
}

export async function measureRate(site: Site, work: readonly Work[], seconds: number): Promise<Window> {
  await prepare(site, work);
  await start(site, work);
  // The counters rise by whole shards, and idle time is saved up for a short burst at the start.
  await sleep(2 * CHECK_MS);
  return watch(site, work, 2 * seconds);
}

/** The first node gives up its second disk, and rebuilds the shards on its first. */
export async function measureRebuild(site: Site, work: readonly Work[]): Promise<RebuildResult> {
  await prepare(site, work);
  await start(site, work);
  const startedMs = performance.now();
  await site.ask(FIRST, 'AdminDisks', { node: FIRST, action: 'remove', disk: '2', force: true });
  let shards = 0;
  await until('the rebuild', async () => {
    const { repair } = await site.ask(FIRST, 'AdminMaintenance', {});
    shards = repair.rebuilt_shards;
    return shards > 0 && !repair.running && repair.sweep_failed === 0;
  });
  return { seconds: (performance.now() - startedMs) / 1000, shards, backlog: await backlogOf(site) };
}

async function beside<T>(send: Send, work: () => Promise<T>): Promise<[Latencies, T]> {
  let isRunning = true;
  return Promise.all([sendSmallRequests(send, () => isRunning), work().finally(() => (isRunning = false))]);
}

/** Leaves the re-encoding paused, with its backlog counted. */
async function prepare(site: Site, work: readonly Work[]): Promise<void> {
  if (work.includes('transition')) {
    await site.addDisks('hdd');
    const definition = { name: COLD_CLASS, kind: 'hdd', data_shards: 2, parity_shards: 1 } as const;
    await site.ask(FIRST, 'AdminStorageClasses', { action: 'set', ...definition });
    await site.ask(FIRST, 'AdminErasure', { action: 'pause' });
    await site.ask(FIRST, 'AdminStorageClasses', { action: 'apply', name: COLD_CLASS });
  }
  if (work.includes('rs')) {
    await site.ask(FIRST, 'AdminErasure', { action: 'set', data_shards: 1, parity_shards: 2 });
    await site.ask(FIRST, 'AdminErasure', { action: 'pause' });
  }
  if (reencodes(work)) await until('the backlog', async () => (await backlogOf(site)) > 0);
}

/** Resolves when each kind of work has moved its first bytes. */
async function start(site: Site, work: readonly Work[]): Promise<void> {
  const untilMoved = async (counter: keyof MovedBytes, begin: () => Promise<unknown>): Promise<void> => {
    const total = async (): Promise<number> => sumOf(await site.movedBytes(), (node) => node[counter]);
    const before = await total();
    await begin();
    await until(`the first ${counter}`, async () => (await total()) > before);
  };
  if (reencodes(work))
    await untilMoved('reencoding_bytes', () => site.ask(FIRST, 'AdminErasure', { action: 'resume' }));
  if (work.includes('drain'))
    await untilMoved('disk_moved_bytes', () =>
      site.ask(FIRST, 'AdminDisks', { node: FIRST, action: 'drain', disk: '2' }),
    );
}

/** Waits for `seconds`, or until some of the work has ended. Without work, it makes the same requests. */
async function watch(site: Site, work: readonly Work[], seconds: number): Promise<Window> {
  const before = await site.movedBytes();
  const startedMs = performance.now();
  for (let goesOn = true; goesOn && performance.now() - startedMs < seconds * 1000;) {
    await sleep(CHECK_MS);
    const { moves } = await site.ask(FIRST, 'AdminDisks', {});
    const hasBacklog = (await backlogOf(site)) > 0;
    const isDraining = moves.some(({ left_bytes: left }) => left > 0);
    goesOn = (hasBacklog || !reencodes(work)) && (isDraining || !work.includes('drain'));
  }
  const after = await site.movedBytes();
  const tookS = (performance.now() - startedMs) / 1000;
  const ratesOf = (bytesOf: (node: MovedBytes) => number): number[] =>
    after.map((node, at) => (bytesOf(node) - bytesOf(before[at] ?? node)) / MIB / tookS);
  return {
    seconds: tookS,
    drainedMibPerS: sumOf(
      ratesOf((node) => node.disk_moved_bytes),
      Number,
    ),
    reencodedMibPerS: sumOf(
      ratesOf((node) => node.reencoding_bytes),
      Number,
    ),
    nodeMibPerS: Math.max(...ratesOf((node) => sumOf(Object.values(node), Number))),
  };
}

export function reencodes(work: readonly Work[]): boolean {
  return work.some((one) => one !== 'drain');
}

async function backlogOf(site: Site): Promise<number> {
  return (await site.ask(FIRST, 'AdminStatus', {})).reencoding?.remaining_objects ?? 0;
}
