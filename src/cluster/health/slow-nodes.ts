// Finds the slow disks, links and replicas in the reports of the nodes, for the verdict and for `doctor`
// (docs/reference/slow-nodes.md).
//
// Invariants:
//   1. A disk or a link is slow only in comparison with others, and only with a recent figure for both.
//   2. A slow disk or link alone lowers no tolerance, so no noisy figure changes the state of the verdict.

import { bytesText, sumOf } from '../../base/core/amounts.ts';
import { isFarSlower } from '../../base/platform/sync-time.ts';
import type { NodeObservation } from './shard-state.ts';

const LINK_FACTOR = 5;
const DISK_REMEDY = 'Take other load off that disk, or replace it.';
const LINK_REMEDY =
  'Check the speed, the errors and the other traffic of its network link, and then its disks.';

export interface Slowness {
  readonly node: number;
  /** With `shards` the node counts as failed, and with `replica` it does not count as a metadata member. */
  readonly of: 'shards' | 'replica' | 'disk' | 'link';
  readonly detail: string;
  readonly remedy: string;
}

interface Transfer {
  readonly from: number;
  readonly to: number;
  readonly bytesPerSecond: number;
}

/** A node that does not answer has no entry. */
export function slownessOf(nodes: readonly NodeObservation[]): readonly Slowness[] {
  const transfers = nodes.flatMap(transfersOf);
  return nodes
    .filter(({ status }) => status !== undefined)
    .flatMap((node) => [
      tooSlow(node.id, nodes) ?? slowLink(node.id, transfers),
      laggingReplica(node),
      slowMetadataDisk(node),
      ...slowDisks(node, nodes),
    ])
    .filter((found) => found !== undefined);
}

export function slownessText({ detail, remedy }: Slowness): string {
  return `${detail} ${remedy}`;
}

export function rateText(bytesPerSecond: number): string {
  return `${bytesText(bytesPerSecond)}/s`;
}

/** One observer is enough, because its writes leave the node out. */
export function tooSlow(node: number, observers: readonly NodeObservation[]): Slowness | undefined {
  for (const { id, status } of observers) {
    const reason = status?.shard_peers?.find((peer) => peer.node === node)?.too_slow;
    if (reason === undefined) continue;
    const detail = `Node ${node} counts as failed, because it is far slower than its peers. Node ${id} reports that ${reason}.`;
    return { node, of: 'shards', detail, remedy: LINK_REMEDY };
  }
  return undefined;
}

export function lagText(lagMs: number): string {
  return `${Math.round(lagMs / 1000)} s behind the leader`;
}

export function laggingReplica({ id, status }: NodeObservation): Slowness | undefined {
  const lagMs = status?.metadata_pace?.replica_lag_ms;
  if (lagMs === undefined) return undefined;
  return {
    node: id,
    of: 'replica',
    detail: `The metadata replica of node ${id} is ${lagText(lagMs)}, and does not count until it has caught up.`,
    remedy: 'If this lasts, give the node a faster metadata disk or link, or reduce the writes.',
  };
}

function slowMetadataDisk({ id, status }: NodeObservation): Slowness | undefined {
  const { slow_disk: isSlow, sync_ms: syncMs, peer_sync_ms: othersMs } = status?.metadata_pace ?? {};
  // The node keeps its judgement for a while after the disk has recovered.
  if (isSlow !== true || syncMs === undefined || othersMs === undefined || syncMs < 2 * othersMs)
    return undefined;
  const detail = `The metadata disk of node ${id} is slow: a sync takes ${syncMs} ms, against ${othersMs} ms on other nodes.`;
  return { node: id, of: 'disk', detail, remedy: DISK_REMEDY };
}

function slowDisks({ id, status }: NodeObservation, nodes: readonly NodeObservation[]): readonly Slowness[] {
  const all = nodes.flatMap((node) => node.status?.disks ?? []);
  return (status?.disks ?? []).flatMap((disk) => {
    const { sync_ms: syncMs = 0, kind } = disk;
    if (!isFarSlower(syncMs, 0)) return [];
    const timesMs = all.flatMap((other) =>
      other !== disk && other.kind === kind ? (other.sync_ms ?? []) : [],
    );
    const othersMs = timesMs.sort((a, b) => a - b)[timesMs.length >> 1];
    if (othersMs === undefined || !isFarSlower(syncMs, othersMs)) return [];
    const detail = `Disk ${disk.disk} of node ${id} is slow: a sync takes ${syncMs} ms, against ${othersMs} ms on other disks of its kind.`;
    return { node: id, of: 'disk', detail, remedy: DISK_REMEDY };
  });
}

function transfersOf({ id, status }: NodeObservation): readonly Transfer[] {
  return (status?.shard_peers ?? []).flatMap((peer) => [
    { from: id, to: peer.node, bytesPerSecond: peer.send_bytes_per_second ?? 0 },
    { from: peer.node, to: id, bytesPerSecond: peer.receive_bytes_per_second ?? 0 },
  ]);
}

/** The rates of a node are added up, because a full link gives each of its peers only a share. */
function slowLink(node: number, transfers: readonly Transfer[]): Slowness | undefined {
  const totalOf = (end: 'from' | 'to'): number =>
    sumOf(transfers, (one) => (one[end] === node ? one.bytesPerSecond : 0));
  const own = Math.max(totalOf('from'), totalOf('to'));
  const rates = transfers.flatMap(({ from, to, bytesPerSecond }) =>
    from !== node && to !== node && bytesPerSecond > 0 ? bytesPerSecond : [],
  );
  const others = rates.sort((a, b) => a - b)[rates.length >> 1] ?? 0;
  if (own === 0 || own * LINK_FACTOR > others) return undefined;
  const detail = `The link of node ${node} seems slow: its shards move at ${rateText(own)}, against ${rateText(others)} between other nodes.`;
  return { node, of: 'link', detail, remedy: LINK_REMEDY };
}
