// predastore status [CLUSTER]: the state of every node, and the health verdict of the cluster. With
// --wait, it first waits until the cluster has caught up.

import type { ReplyOf } from '../../../contracts/operations.ts';
import type { STATUS } from '../declarations/monitoring.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report } from '../command.ts';
import { accountRemovalLines } from './account-removal-text.ts';
import { clusterAccess, type ClusterAccess } from './cluster-access.ts';
import { ClusterWatcher, type ClusterState } from './cluster-state.ts';
import { placeOf, statusLines, summaryOf, UNPROTECTED, type StatusFindings } from './status-text.ts';
import { timeoutMsOf, waitUntil } from './wait-until.ts';
import { webhookStatusLines } from './webhook-text.ts';

/** A string in place of a reply says why it is unknown. */
export interface StatusFacts extends Omit<StatusFindings, 'featureLines'> {
  readonly webhooks: ReplyOf<'AdminListWebhooks'>['webhooks'] | string | undefined;
  readonly removals: ReplyOf<'AdminAccountRemovals'> | string | undefined;
}

export async function status(input: Input<typeof STATUS>): Promise<number> {
  const { flags } = input;
  const { wait = false, 'allow-unprotected': allowsUnprotected = false } = flags;
  const mustCatchUp = wait || flags['caught-up'] === true;
  if (allowsUnprotected && !mustCatchUp) throw misuse('--allow-unprotected needs --wait or --caught-up.');
  const timeoutMs = waitLimitMsOf(flags);
  const access = clusterAccess(input);
  const watcher = new ClusterWatcher(access);
  const show = async (cluster: ClusterState): Promise<void> => {
    const { document, lines } = statusReport(await factsOf(access, watcher, cluster));
    report(flags, document, lines);
  };
  try {
    if (wait) return await untilCaughtUp(watcher, { timeoutMs, allowsUnprotected }, show);
    const cluster = await watcher.assess();
    await show(cluster);
    const isBehind = mustCatchUp && obstacleOf(cluster, allowsUnprotected) !== undefined;
    return cluster.nodes.every((node) => node.ready) && !isBehind ? EXIT.ok : EXIT.failed;
  } finally {
    await watcher.close();
  }
}

function waitLimitMsOf({ wait, timeout }: Input<typeof STATUS>['flags']): number {
  if (timeout === undefined) return Infinity;
  if (wait !== true) throw misuse('--timeout needs --wait.');
  return timeoutMsOf(timeout);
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
    last = await watcher.assess();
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

/** One look at the cluster, for a support bundle. */
export async function statusFacts(access: ClusterAccess): Promise<StatusFacts> {
  const watcher = new ClusterWatcher(access);
  try {
    return await factsOf(access, watcher, await watcher.assess());
  } finally {
    await watcher.close();
  }
}

async function factsOf(
  access: ClusterAccess,
  watcher: ClusterWatcher,
  cluster: ClusterState,
): Promise<StatusFacts> {
  const [listed, removals] = await Promise.all([
    watcher.askNodeWith<ReplyOf<'AdminListWebhooks'>>(cluster, 'webhooks', 'AdminListWebhooks'),
    watcher.askNodeWith<ReplyOf<'AdminAccountRemovals'>>(cluster, 'removes_accounts', 'AdminAccountRemovals'),
  ]);
  const webhooks = typeof listed === 'object' ? listed.webhooks : listed;
  return {
    ...cluster,
    hasConfig: access.config !== undefined,
    natsProblem: watcher.natsProblem,
    webhooks,
    removals,
  };
}

export function statusReport(facts: StatusFacts): {
  readonly document: object;
  readonly lines: readonly string[];
} {
  const { webhooks, removals } = facts;
  const findings = {
    ...facts,
    featureLines: [...webhookStatusLines(webhooks), ...accountRemovalLines(removals)],
  };
  const document = {
    ...documentOf(findings),
    [typeof webhooks === 'string' ? 'webhooks_problem' : 'webhooks']: webhooks,
    [typeof removals === 'string' ? 'account_removals_problem' : 'account_removals']: removals,
  };
  return { document, lines: statusLines(findings) };
}

/**
 * The JSON output for scripts. Field names are stable, more may be added, and unknown values are absent.
 * `status` is the reply of `s3.admin.status`, and `health` has the form of the reply of `s3.admin.health`.
 */
function documentOf(findings: StatusFindings): object {
  const { nodes, health, natsProblem } = findings;
  return {
    summary: summaryOf(findings),
    ready: nodes.every((node) => node.ready),
    nodes: nodes.map((node) => {
      const { id, ready, condition, endpoint, unseen, pid, status: reply } = node;
      const place = placeOf(node, findings);
      return { node: id, ready, condition, ...place, endpoint, endpoint_problem: unseen, pid, status: reply };
    }),
    health,
    nats_problem: natsProblem,
  };
}
