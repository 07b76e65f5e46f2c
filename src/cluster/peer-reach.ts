// Adds what a node observes of other nodes' ports (health/peer-watch.ts) to its status and its readiness.
//
// Only confirmed failures affect readiness, and a node opens its shard port before it is ready. No node
// therefore waits for the readiness of another one.

import type { ReplyOf } from '../contracts/operations.ts';
import { classLayoutsOf, type ClassSettings } from '../contracts/storage-classes.ts';
import { sumOf } from '../base/core/amounts.ts';
import type { Readiness } from '../s3/gateway/node-routes.ts';
import type { PeerWatch } from './health/peer-watch.ts';
import { nodeList } from './health/phrases.ts';
import { slotsOf } from '../storage/shards/placement.ts';
import type { ClusterRing } from './cluster-ring.ts';
import { membersOfKind } from './layout/ring-kinds.ts';

/** Begins the reason of a node that runs, and lacks only other nodes. */
export const TOO_FEW_SHARDS = 'too few shards are reachable';

type Status = ReplyOf<'AdminStatus'>;

export interface ReachSources {
  readonly config: ClassSettings;
  readonly ring: Pick<ClusterRing, 'record'>;
  readonly peers: Pick<PeerWatch, 'report' | 'unreachableNodes'>;
}

export async function statusWithReach(sources: ReachSources, own: Promise<Status>): Promise<Status> {
  const [status, ports] = await Promise.all([own, sources.peers.report()]);
  const { ready, reason = '' } = readinessWithReach(sources, { ready: true });
  const unready = status.ready === true && !ready && { ready, not_ready: reason };
  return { ...status, unreachable_ports: [...ports], ...unready };
}

/** A node that reaches enough shards for a read of some storage class stays ready, even if writes fail. */
export function readinessWithReach({ config, ring, peers }: ReachSources, own: Readiness): Readiness {
  const unreachable = peers.unreachableNodes();
  const away = ring.record.nodes.filter(({ id }) => unreachable.includes(id));
  if (!own.ready || away.length === 0) return own;
  const classes = classLayoutsOf(config).map(({ name, k, floor, diskKind }) => {
    const members = diskKind === undefined ? ring.record.nodes : membersOfKind(ring.record, diskKind);
    const reachable = members.filter(({ id }) => !unreachable.includes(id));
    return { name, k, floor, slots: sumOf(reachable, slotsOf) };
  });
  const failing = classes.filter(({ slots, floor }) => slots < floor);
  const [first] = failing;
  if (first === undefined) return own;
  const cause = `no answer from the shard port of ${nodeList(away.map(({ id }) => id))}`.slice(0, 512);
  const writes = classes.length === 1 ? 'writes' : `writes to ${failing.map(({ name }) => name).join(', ')}`;
  if (classes.some(({ slots, k }) => slots >= k))
    return { ready: true, reason: `${own.reason ?? 'ready'}; ${writes} fail: ${cause}` };
  return {
    ready: false,
    reason: `${TOO_FEW_SHARDS}, ${first.slots} of the ${first.k} that a read needs: ${cause}`,
  };
}
