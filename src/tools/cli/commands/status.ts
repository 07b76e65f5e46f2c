// predastore status [CLUSTER]: the state of every node, and the health verdict of the cluster. With
// --wait, it first waits until the cluster has caught up.

import { UNPROTECTED } from '../../../cluster/health/verdict.ts';
import type { STATUS } from '../declarations/monitoring.ts';
import type { Input } from '../input.ts';
import { EXIT, report } from '../command.ts';
import { clusterAccess, type ClusterAccess } from './cluster-access.ts';
import { ClusterWatcher, type ClusterState } from './cluster-state.ts';
import { placeOf, statusLines, type StatusFacts } from './status-text.ts';
import { timeoutMsOf, waitUntil } from './wait-until.ts';

export async function status(input: Input<typeof STATUS>): Promise<number> {
  const { flags } = input;
  const { wait = false, 'allow-unprotected': allowsUnprotected = false } = flags;
  const mustCatchUp = wait || flags['caught-up'] === true;
  const timeoutMs = flags.timeout === undefined ? Infinity : timeoutMsOf(flags.timeout);
  const access = clusterAccess(input);
  const watcher = new ClusterWatcher(access);
  const show = async (cluster: ClusterState): Promise<void> => {
    const facts = await factsOf(access, watcher, cluster);
    report(flags, statusDocument(facts), statusLines(facts, flags.verbose === true));
  };
  try {
    if (wait) return await untilCaughtUp(watcher, { timeoutMs, allowsUnprotected }, show);
    const cluster = await watcher.assess({ isComplete: true });
    await show(cluster);
    const isBehind = mustCatchUp && obstacleOf(cluster, allowsUnprotected) !== undefined;
    return cluster.nodes.every((node) => node.ready) && !isBehind ? EXIT.ok : EXIT.failed;
  } finally {
    await watcher.close();
  }
}

/** Shows the state that ended the wait, or the last one before the timeout. */
async function untilCaughtUp(
  watcher: ClusterWatcher,
  { timeoutMs, allowsUnprotected }: { readonly timeoutMs: number; readonly allowsUnprotected: boolean },
  show: (cluster: ClusterState) => Promise<void>,
): Promise<number> {
  let last: ClusterState | undefined;
  const look = async (): Promise<string | undefined> => {
    // After a look that fails, an earlier state must not be shown as the current one.
    last = undefined;
    last = await watcher.assess({ isComplete: true });
    const obstacle = obstacleOf(last, allowsUnprotected);
    return obstacle && `Waiting for the cluster to catch up. ${obstacle}`;
  };
  try {
    await waitUntil(look, { limit: { timeoutMs, remedy: 'Remove the cause, or raise --timeout.' } });
    return EXIT.ok;
  } finally {
    if (last !== undefined) await show(last);
  }
}

/** Why the cluster has not caught up, as a sentence; undefined if it has. */
function obstacleOf({ nodes, health }: ClusterState, allowsUnprotected: boolean): string | undefined {
  if (!health.caught_up) return health.reasons[0] ?? health.summary;
  const unready = nodes.find(({ ready }) => !ready);
  if (unready !== undefined) return `Node ${unready.id} is ${unready.condition}.`;
  return health.unprotected_objects === true && !allowsUnprotected ? UNPROTECTED : undefined;
}

/** One look at the cluster, with all its findings. */
export async function statusFacts(access: ClusterAccess, connectTimeoutMs?: number): Promise<StatusFacts> {
  const watcher = new ClusterWatcher(access, connectTimeoutMs);
  try {
    return await factsOf(access, watcher, await watcher.assess({ isComplete: true }));
  } finally {
    await watcher.close();
  }
}

async function factsOf(
  access: ClusterAccess,
  watcher: ClusterWatcher,
  cluster: ClusterState,
): Promise<StatusFacts> {
  const removals = await watcher.accountRemovals(cluster);
  return { ...cluster, hasConfig: access.config !== undefined, natsProblem: watcher.natsProblem, removals };
}

/**
 * The JSON output for scripts. Field names are stable, more may be added, and unknown values are absent.
 * `status` is the reply of `s3.admin.status`, and `health` has the form of the reply of `s3.admin.health`.
 */
export function statusDocument(facts: StatusFacts): object {
  const { nodes, health, natsProblem, webhooks, removals } = facts;
  return {
    summary: health.summary,
    ready: nodes.every((node) => node.ready),
    nodes: nodes.map((node) => {
      const { id, ready, condition, endpoint, unseen, pid, status: reply } = node;
      const place = placeOf(node, facts);
      return { node: id, ready, condition, ...place, endpoint, endpoint_problem: unseen, pid, status: reply };
    }),
    health,
    nats_problem: natsProblem,
    [typeof webhooks === 'string' ? 'webhooks_problem' : 'webhooks']: webhooks,
    [typeof removals === 'string' ? 'account_removals_problem' : 'account_removals']: removals,
  };
}
