// The data model of the Cluster tab: the state of each node, and the presentation of the health verdict from
// `s3.admin.health`.

import type { ReplyOf } from '../../contracts/operations.ts';

export type Health = ReplyOf<'AdminHealth'>;

/** What the page knows of a node; absent parts: it did not answer. */
export interface ObservedNode {
  readonly id: number;
  readonly state: 'active' | 'draining' | 'outside';
  readonly status?: ReplyOf<'AdminStatus'> | undefined;
  readonly maintenance?: ReplyOf<'AdminMaintenance'> | undefined;
}

export interface ClusterOverview {
  readonly tone: 'good' | 'careful' | 'bad';
  readonly sentence: string;
  readonly reasons: readonly string[];
}

/** `health` is undefined if the last request for it failed. */
export function clusterOverviewOf(health: Health | undefined): ClusterOverview {
  if (health === undefined) {
    const sentence = 'The health of the cluster is not known.';
    return {
      tone: 'careful',
      sentence,
      reasons: ['The node did not answer. Open this page at another node.'],
    };
  }
  const { state, summary: sentence, reasons, failures_tolerated: tolerated = 0 } = health;
  if (state === 'unavailable') return { tone: 'bad', sentence, reasons };
  return { tone: state === 'healthy' && tolerated > 0 ? 'good' : 'careful', sentence, reasons };
}

/** Shards that a node is known to lack. Nodes of earlier versions only report their sweep. */
export function pendingRepairShards({ status, maintenance }: ObservedNode): number {
  if (status?.shards_missing !== undefined) return Math.max(status.shards_missing, status.repairs_owed ?? 0);
  if (maintenance === undefined) return 0;
  const { running, sweep_owed: pending, sweep_lost: lost, sweep_failed: failed } = maintenance.repair;
  return running ? pending + lost : failed;
}

export function isUp({ status }: ObservedNode): boolean {
  return status?.ready ?? false;
}
