// predastore status [CLUSTER]: the state of every node, and the health verdict of the cluster.

import type { ReplyOf } from '../../../contracts/operations.ts';
import type { Input } from '../command-table.ts';
import { misuse, report } from '../command.ts';
import { accountRemovalLines } from './account-removal-text.ts';
import { clusterAccess } from './cluster-access.ts';
import { ClusterWatcher } from './cluster-state.ts';
import { placeOf, statusLines, summaryOf, type StatusFindings } from './status-text.ts';
import { webhookStatusLines } from './webhook-text.ts';

export async function status(input: Input<'status'>): Promise<number> {
  const { flags } = input;
  const [waits, allowsUnprotected] = [flags['caught-up'] === true, flags['allow-unprotected'] === true];
  if (allowsUnprotected && !waits)
    throw misuse('--allow-unprotected belongs to: predastore status --caught-up');
  const access = clusterAccess(input);
  const watcher = new ClusterWatcher(access);
  try {
    const cluster = await watcher.assess();
    const { nodes, health } = cluster;
    const [listed, removals] = await Promise.all([
      watcher.askNodeWith<ReplyOf<'AdminListWebhooks'>>(cluster, 'webhooks', 'AdminListWebhooks'),
      watcher.askNodeWith<ReplyOf<'AdminAccountRemovals'>>(
        cluster,
        'removes_accounts',
        'AdminAccountRemovals',
      ),
    ]);
    const webhooks = typeof listed === 'object' ? listed.webhooks : listed;
    const findings = {
      ...cluster,
      featureLines: [...webhookStatusLines(webhooks), ...accountRemovalLines(removals)],
      natsProblem: watcher.natsProblem,
      hasConfig: access.config !== undefined,
    };
    const document = {
      ...documentOf(findings),
      [typeof webhooks === 'string' ? 'webhooks_problem' : 'webhooks']: webhooks,
      [typeof removals === 'string' ? 'account_removals_problem' : 'account_removals']: removals,
    };
    report(flags, document, statusLines(findings));
    const isAtRisk = health.unprotected_objects === true && !allowsUnprotected;
    const isBehind = waits && (!health.caught_up || isAtRisk);
    return nodes.every((node) => node.ready) && !isBehind ? 0 : 1;
  } finally {
    await watcher.close();
  }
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
