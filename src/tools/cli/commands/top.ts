// `predastore top` shows live request rates, latency and throughput for every node, until Ctrl-C. The
// rates are the differences between two reads of each node's Prometheus metrics.

import { bytesText } from '../../../base/core/amounts.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { nodeList } from '../../../cluster/health/phrases.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { outputDelivered } from '../../../base/platform/exit.ts';
import type { TOP } from '../declarations/monitoring.ts';
import type { Input } from '../input.ts';
import { reportEvent, say } from '../command.ts';
import { drawScreen } from '../terminal.ts';
import { clusterAccess } from './cluster-access.ts';
import { ClusterWatcher, describeCluster, type NodeState } from './cluster-state.ts';
import { hourLine, ratesBetween, type Rates, type Traffic } from './traffic.ts';
import { decimalIn } from '../values/numbers.ts';

const DEFAULT_SECONDS = 2;
const LONGEST_SECONDS = 3_600;
const COLUMNS = [
  'NODE',
  'REQUESTS/S',
  'MEAN',
  'ERRORS/S',
  'IN/S',
  'OUT/S',
  'FREE',
  'PENDING',
  'STATE',
] as const;

interface Look {
  readonly traffic: ReadonlyMap<NodeId, Traffic>;
  readonly atMs: number;
}

export async function top(input: Input<typeof TOP>): Promise<number> {
  const intervalMs = secondsIn(input.flags.seconds) * 1000;
  const watcher = new ClusterWatcher(clusterAccess(input));
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => interrupted.abort());
  try {
    let before: Look | undefined;
    while (!interrupted.signal.aborted) {
      const [nodes, hour] = await Promise.all([watcher.look(), watcher.lookBack()]);
      const now = lookAt(nodes);
      const past = hour === undefined || hour.samples.length === 0 ? [] : ['', hourLine(hour)];
      const rates = before && ratesOf(before, now);
      if (rates && input.flags.json === true) reportEvent(input.flags, documentOf(nodes, rates), []);
      else if (rates) draw([...screenOf(nodes, rates), ...past]);
      await outputDelivered();
      // Rates need two samples, so the first refresh comes early.
      await systemClock.sleep(
        before === undefined ? Math.min(1_000, intervalMs) : intervalMs,
        interrupted.signal,
      );
      before = now;
    }
    return 0;
  } finally {
    await watcher.close();
  }
}

function secondsIn(text: string | undefined): number {
  return text === undefined
    ? DEFAULT_SECONDS
    : decimalIn('--seconds', text, { min: 1, max: LONGEST_SECONDS });
}

function lookAt(nodes: readonly NodeState[]): Look {
  const seen = nodes.flatMap(({ id, traffic }) => (traffic === undefined ? [] : [[id, traffic] as const]));
  return { traffic: new Map(seen), atMs: systemClock.monotonicMs() };
}

/** A terminal shows only the newest table. A file or a pipe receives every one. */
function draw(lines: readonly string[]): void {
  if (process.stdout.isTTY) drawScreen(process.stdout, lines);
  else say(...lines, '');
}

function ratesOf(before: Look, now: Look): ReadonlyMap<NodeId, Rates> {
  return new Map(
    [...now.traffic].flatMap(([id, traffic]) => {
      const earlier = before.traffic.get(id);
      return earlier === undefined
        ? []
        : [[id, ratesBetween(earlier, traffic, now.atMs - before.atMs)] as const];
    }),
  );
}

/** What is not known is absent. */
function documentOf(nodes: readonly NodeState[], rates: ReadonlyMap<NodeId, Rates>): object {
  return {
    time: new Date(systemClock.nowMs()).toISOString(),
    nodes: nodes.map(({ id, ready, condition, freeFraction, pendingRepairShards, trafficProblem }) => ({
      node: id,
      ready,
      condition,
      ...rateFieldsOf(rates.get(id)),
      rates_problem: trafficProblem,
      free_fraction: freeFraction,
      pending_shards: pendingRepairShards,
    })),
  };
}

function rateFieldsOf(rates: Rates | undefined): object | undefined {
  return (
    rates && {
      requests_per_second: rates.requestsPerSecond,
      errors_per_second: rates.errorsPerSecond,
      received_bytes_per_second: rates.receivedPerSecond,
      sent_bytes_per_second: rates.sentPerSecond,
      mean_ms: rates.meanMs,
    }
  );
}

function screenOf(nodes: readonly NodeState[], rates: ReadonlyMap<NodeId, Rates>): readonly string[] {
  const perSecond = [...rates.values()].reduce((sum, { requestsPerSecond }) => sum + requestsPerSecond, 0);
  const rows = [COLUMNS, ...nodes.map((node) => rowOf(node, rates.get(node.id)))];
  const widths = COLUMNS.map((_, column) => Math.max(...rows.map((row) => (row[column] ?? '').length)));
  const table = rows.map((row) =>
    row
      .map((cell, column) => (column === COLUMNS.length - 1 ? cell : cell.padStart(widths[column] ?? 0)))
      .join('  '),
  );
  return [describeCluster(nodes, perSecond), '', ...table, ...missingRatesOf(nodes)];
}

/** One line for each cause. */
function missingRatesOf(nodes: readonly NodeState[]): readonly string[] {
  const problems = new Set(nodes.flatMap(({ trafficProblem }) => trafficProblem ?? []));
  return [...problems].map((problem) => {
    const ids = nodes.filter(({ trafficProblem }) => trafficProblem === problem).map(({ id }) => id);
    return `No rates for ${nodeList(ids)}: ${problem}.`;
  });
}

/** A node whose metrics cannot be read from here has no rates. */
function rowOf(node: NodeState, rates: Rates | undefined): readonly string[] {
  const { id, condition, freeFraction, pendingRepairShards } = node;
  const known = (value: number | undefined, text: (value: number) => string): string =>
    value === undefined ? '-' : text(value);
  return [
    String(id),
    known(rates?.requestsPerSecond, (value) => value.toFixed(1)),
    known(rates?.meanMs, (value) => `${value.toFixed(1)} ms`),
    known(rates?.errorsPerSecond, (value) => value.toFixed(1)),
    known(rates?.receivedPerSecond, bytesText),
    known(rates?.sentPerSecond, bytesText),
    known(freeFraction, (value) => `${Math.round(value * 100)}%`),
    known(pendingRepairShards, String),
    condition,
  ];
}
