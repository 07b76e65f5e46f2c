// Measures what background work costs clients, whether it keeps its limit, and how fast a disk is rebuilt.
//
//   node dist/scripts/bench/background-work.js [OLD_CHECKOUT] CHECKOUT [--rounds 1] [--seconds 4]
//     [--scenarios rs,drain,transition,all,limit,rebuild,rebuild-backlog] [--objects 1200] [--object-kib 512]
//     [--warm-up 300] [--limit-mib 8] [--directory DIR] [--network 127.48.4]
//
// The built checkouts take turns on three nodes, under the Node.js that runs this script. The first one writes
// the data, which --directory keeps for later runs. The script fails if the last checkout misses a goal:
//
//   rs, drain, transition, all   The p99 of 4 KiB GETs and PUTs is at most twice that of the idle cluster.
//   limit                        With all three and no client, no node moves 10 % more than --limit-mib.
//   rebuild                      A lost disk is rebuilt no slower than by the first checkout.
//   rebuild-backlog              Transitions make that take at most 1.2 times as long.
//
// src/base/scheduler/tuning.ts has the constants that these figures depend on. It needs Linux.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { sumOf } from '../../src/base/core/amounts.ts';
import { measureLatency, measureRate, measureRebuild, reencodes } from './background-work/scenarios.ts';
import type { LatencyResult, RebuildResult, Window, Work } from './background-work/scenarios.ts';
import { Site } from './background-work/site.ts';
import { percentile, reportLatencies } from './load/small-requests.ts';

const DEFAULT_LIMIT_MIB = 64;
const ALL: readonly Work[] = ['rs', 'drain', 'transition'];
const SCENARIOS = new Map<string, readonly Work[]>([
  ...ALL.map((work) => [work, [work]] as const),
  ['all', ALL],
  ['limit', ALL],
  ['rebuild', []],
  ['rebuild-backlog', ['transition']],
]);

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    scenarios: { type: 'string', default: [...SCENARIOS.keys()].join(',') },
    rounds: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '4' },
    objects: { type: 'string', default: '1200' },
    'object-kib': { type: 'string', default: '512' },
    'warm-up': { type: 'string', default: '300' },
    'limit-mib': { type: 'string', default: '8' },
    directory: { type: 'string' },
    network: { type: 'string', default: '127.48.4' },
  },
});
const checkouts = positionals.map((path) => resolve(path));
const [oldest] = checkouts;
const scenarios = values.scenarios.split(',');
if (oldest === undefined || checkouts.length > 2) throw new Error('name one or two built checkouts');
if (!scenarios.every((name) => SCENARIOS.has(name)))
  throw new Error(`--scenarios takes some of ${[...SCENARIOS.keys()].join(',')}`);
const [seconds, limitMib] = [Number(values.seconds), Number(values['limit-mib'])];
const directory = resolve(values.directory ?? (await mkdtemp(join(tmpdir(), 'predastore-background-'))));
const sizes = { objects: Number(values.objects), objectKib: Number(values['object-kib']) };
const plan = { directory, network: values.network, ...sizes };

type Result = LatencyResult | Window | RebuildResult;
const results: { readonly checkout: string; readonly name: string; readonly result: Result }[] = [];

function resultsOf<Kind extends Result>(checkout: string | undefined, name: string): Kind[] {
  return results
    .filter((one) => one.checkout === checkout && one.name === name)
    .map(({ result }) => result as Kind);
}

function measure(checkout: string, name: string): Promise<Result> {
  const work = SCENARIOS.get(name) ?? [];
  const run = { checkout, limitMib: name === 'limit' ? limitMib : DEFAULT_LIMIT_MIB };
  return Site.measure<Result>(plan, run, (site) => {
    if (name.startsWith('rebuild')) return measureRebuild(site, work);
    if (name === 'limit') return measureRate(site, work, seconds);
    return measureLatency(site, work, { seconds, warmUp: Number(values['warm-up']) });
  });
}

/** Prints the rates. Returns whether each kind of work has moved data in every window. */
function reportRates(name: string, windows: readonly Window[]): boolean {
  const work = SCENARIOS.get(name) ?? [];
  const totalS = sumOf(windows, (window) => window.seconds);
  const mean = (field: keyof Window): string =>
    (sumOf(windows, (window) => window[field] * window.seconds) / totalS).toFixed(1);
  console.log(
    `In ${totalS.toFixed(1)} s of work, MiB/s: ${mean('drainedMibPerS')} drained, ${mean('reencodedMibPerS')} re-encoded, ${mean('nodeMibPerS')} on the busiest node`,
  );
  return windows.every(
    (window) =>
      (window.drainedMibPerS > 0 || !work.includes('drain')) &&
      (window.reencodedMibPerS > 0 || !reencodes(work)),
  );
}

/** A transition replaces some lost shards, so the times are compared for each rebuilt shard. */
function medianShardMs(checkout: string | undefined, name: string): number {
  const times = resultsOf<RebuildResult>(checkout, name).map((one) => (1000 * one.seconds) / one.shards);
  return percentile(times, 0.5);
}

function reportRebuilds(checkout: string, name: string): boolean {
  const rebuilds = resultsOf<RebuildResult>(checkout, name);
  for (const { seconds: tookS, shards, backlog } of rebuilds)
    console.log(`${shards} shards in ${tookS.toFixed(1)} s, with ${backlog} objects left to move`);
  const isIdle = name === 'rebuild';
  const ratio = medianShardMs(checkout, name) / medianShardMs(isIdle ? oldest : checkout, 'rebuild');
  const base = isIdle ? 'of the first checkout' : 'on the idle cluster';
  const comparison = Number.isNaN(ratio) ? '' : `, ${ratio.toFixed(2)} times that ${base}`;
  console.log(`Median: ${medianShardMs(checkout, name).toFixed(1)} ms for each shard${comparison}`);
  return isIdle ? !(ratio > 1) : !(ratio > 1.2) && rebuilds.every(({ backlog }) => backlog > 0);
}

/** Returns whether the goal of the scenario is met. */
function report(checkout: string, name: string): boolean {
  if (name.startsWith('rebuild')) return reportRebuilds(checkout, name);
  const windows = resultsOf<LatencyResult>(checkout, name);
  const hasWorked = reportRates(name, windows);
  if (name === 'limit') return hasWorked && windows.every(({ nodeMibPerS }) => nodeMibPerS <= 1.1 * limitMib);
  return (
    reportLatencies(
      windows.map(({ idle }) => idle),
      windows.map(({ loaded }) => loaded),
    ) && hasWorked
  );
}

try {
  await Site.fill(plan, oldest);
  for (let round = 1; round <= Number(values.rounds); round += 1)
    for (const name of scenarios)
      for (const checkout of round % 2 === 1 ? checkouts : checkouts.toReversed()) {
        const startedMs = performance.now();
        results.push({ checkout, name, result: await measure(checkout, name) });
        console.log(
          `Round ${round}, ${name}, ${checkout}: ${Math.round((performance.now() - startedMs) / 1000)} s`,
        );
      }
} finally {
  if (values.directory === undefined) await rm(directory, { recursive: true, force: true });
  for (const name of scenarios)
    for (const checkout of checkouts.filter((one) => resultsOf(one, name).length > 0)) {
      console.log(`\n${name}, ${checkout}, Node.js ${process.version}`);
      const isMet = report(checkout, name);
      console.log(isMet ? 'The goal is met.' : 'The goal is MISSED.');
      if (!isMet && checkout === checkouts.at(-1)) process.exitCode = 1;
    }
}
