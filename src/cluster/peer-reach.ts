// Adds what a node observes of other nodes' ports (health/peer-watch.ts) to its status and its readiness.
//
// Only confirmed failures affect readiness, and a node opens its shard port before it is ready. No node
// therefore waits for the readiness of another one.

import type { ReplyOf } from '../contracts/operations.ts';
import type { ClassSettings } from '../contracts/storage-classes.ts';
import { sumOf } from '../base/core/amounts.ts';
import type { Readiness } from '../s3/gateway/node-routes.ts';
import type { PeerWatch } from './health/peer-watch.ts';
import { nodeList } from './health/phrases.ts';
import { slotsOf } from '../storage/placement/spread.ts';
import type { BlobLayout } from '../storage/placement/blob-layout.ts';
import { Pool } from '../storage/placement/pool.ts';
import { wantedLayout, classLayoutsOf } from '../storage/placement/wanted-layout.ts';
import type { ClusterRing } from './cluster-ring.ts';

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

/**
 * A node that reaches enough shards for a read stays ready, even if writes fail. If it cannot read STANDARD,
 * another class keeps it ready, unless it reaches no other node: clients are then better served by those.
 */
export function readinessWithReach({ config, ring, peers }: ReachSources, own: Readiness): Readiness {
  const unreachable = peers.unreachableNodes();
  const away = ring.record.nodes.filter(({ id }) => unreachable.includes(id));
  if (!own.ready || away.length === 0) return own;
  const whole = new Pool(ring.record);
  const slotsFor = (layout: BlobLayout): number =>
    sumOf([...whole.poolOf(layout).members.values()], (node) =>
      unreachable.includes(node.id) ? 0 : slotsOf(node),
    );
  const classes = classLayoutsOf(config);
  const failing = classes.filter((layout) => slotsFor(layout) < layout.floor);
  if (failing.length === 0) return own;
  const isReadable = (layout: BlobLayout): boolean => slotsFor(layout) >= layout.k;
  const cause = `no answer from the shard port of ${nodeList(away.map(({ id }) => id))}`.slice(0, 512);
  const standard = wantedLayout(config);
  const isCutOff = away.length >= ring.record.nodes.length - 1;
  if (!isReadable(standard) && (isCutOff || !classes.some(isReadable))) {
    const shards = `${slotsFor(standard)} of the ${standard.k} that a read needs`;
    return { ready: false, reason: `${TOO_FEW_SHARDS}, ${shards}: ${cause}` };
  }
  const named = failing.map((one) => `${isReadable(one) ? 'writes to' : 'reads and writes of'} ${one.name}`);
  const requests = classes.length === 1 ? 'writes' : named.join(', ');
  return { ready: true, reason: `${own.reason ?? 'ready'}; ${requests} fail: ${cause}` };
}
