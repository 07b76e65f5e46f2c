// `predastore dev` runs a local cluster in the foreground with a live status line, until Ctrl-C. With
// --json it prints one line of JSON for each event.

import type { NodeId } from '../../../base/core/ids.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import type { DEV } from '../declarations/dev.ts';
import type { Input } from '../input.ts';
import { reportEvent } from '../command.ts';
import { drawLine, printLines } from '../terminal.ts';
import { ClusterAccess } from './cluster-access.ts';
import { ClusterWatcher, describeCluster, requestsOf } from './cluster-state.ts';
import { endpointsOf, clusterToStart, rebootNote } from './clusters.ts';
import { untilServing } from './node-readiness.ts';
import { prepare } from './local.ts';
import { awsLines, awsVariables } from './shell-lines.ts';

/** On a terminal the line is redrawn. Otherwise it is printed periodically, for a log. */
const TERMINAL_INTERVAL_MS = 1_000;
const PLAIN_INTERVAL_MS = 30_000;

type Flags = Input<typeof DEV>['flags'];

export async function dev({ flags, cluster: name }: Input<typeof DEV>): Promise<number> {
  const cluster = clusterToStart(name);
  await cluster.requireSpaceAndAddresses();
  const interrupted = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => interrupted.abort());
  const ended = new Promise<void>((resolve) => interrupted.signal.addEventListener('abort', () => resolve()));
  const started: NodeId[] = [];
  try {
    await Promise.race([prepare(cluster, flags), ended]);
    // The launch is not abandoned midway, because every started node must be known in order to stop it.
    await launch(cluster, started, interrupted.signal, flags);
    await Promise.race([showReady(cluster, started, flags), ended]);
    await watch(cluster, interrupted.signal, flags);
  } finally {
    reportEvent(flags, { event: 'stopping' }, ['stopping']);
    await Promise.all(started.map((id) => cluster.stop(id)));
    reportEvent(flags, { event: 'stopped' }, ['stopped']);
  }
  return 0;
}

/** Starts the nodes that do not run yet; the others are not stopped. */
async function launch(
  cluster: LocalCluster,
  started: NodeId[],
  interrupted: AbortSignal,
  flags: Flags,
): Promise<void> {
  const { directory, nodes } = cluster;
  reportEvent(flags, { event: 'starting', directory }, [
    `starting ${counted(nodes.length, 'node')} in ${directory}`,
  ]);
  for (const { id } of nodes) {
    if (interrupted.aborted) return;
    if (await cluster.start(id)) started.push(id);
    else
      reportEvent(flags, { event: 'already-running', node: id }, [
        `node ${id} runs already and is left running at the end; \`predastore dev down\` stops it`,
      ]);
  }
}

async function showReady(cluster: LocalCluster, started: readonly NodeId[], flags: Flags): Promise<void> {
  await untilServing(cluster);
  const endpoints = endpointsOf(cluster);
  const isAll = started.length === cluster.nodes.length;
  reportEvent(flags, { event: 'ready', endpoints, environment: awsVariables(cluster) }, [
    '',
    ...endpoints.map((endpoint) => `endpoint   ${endpoint}`),
    ...endpoints.slice(0, 1).map((endpoint) => `console    ${endpoint}/-/console`),
    `authority  ${cluster.certificates.caFile}`,
    `logs       ${cluster.directory}/logs`,
    '',
    ...awsLines(cluster),
    '',
    `Ctrl-C stops ${isAll ? 'everything' : 'what was started here'}; the data stays.`,
    ...rebootNote(cluster.directory),
  ]);
}

async function watch(cluster: LocalCluster, interrupted: AbortSignal, flags: Flags): Promise<void> {
  const isTerminal = process.stdout.isTTY && flags.json !== true;
  const intervalMs = isTerminal ? TERMINAL_INTERVAL_MS : PLAIN_INTERVAL_MS;
  const watcher = new ClusterWatcher(new ClusterAccess(cluster));
  let before = { requests: 0, atMs: systemClock.monotonicMs() };
  while (!interrupted.aborted) {
    const nodes = await watcher.look();
    const now = { requests: requestsOf(nodes), atMs: systemClock.monotonicMs() };
    const perSecond =
      (Math.max(0, now.requests - before.requests) * 1000) / Math.max(1, now.atMs - before.atMs);
    before = now;
    const line = describeCluster(nodes, perSecond);
    const ready = nodes.filter((node) => node.ready).map(({ id }) => id);
    if (isTerminal) drawLine(process.stdout, line);
    // Waiting for a stalled reader would keep Ctrl-C from stopping the nodes.
    else if (!process.stdout.writableNeedDrain)
      reportEvent(flags, { event: 'status', ready_nodes: ready, requests_per_second: perSecond }, [line]);
    await systemClock.sleep(intervalMs, interrupted);
  }
  await watcher.close();
  if (isTerminal) printLines(process.stdout, ['']);
}
