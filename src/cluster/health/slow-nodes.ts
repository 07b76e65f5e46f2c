// Finds the slow disks, links and replicas in the reports of the nodes, for the verdict and for `doctor`
// (docs/reference/slow-nodes.md).
//
// Invariants:
//   1. A disk or a link is slow only in comparison with others, and only with a recent figure for both.
//   2. A slow disk or link alone lowers no tolerance, so no noisy figure changes the state of the verdict.

import { bytesText } from '../../base/core/amounts.ts';
import { isFarSlower } from '../../base/platform/sync-time.ts';
import type { NodeObservation } from './shard-state.ts';

/** A healthy hard disk takes 10 to 30 ms, and load makes equal disks differ by as much. */
export const SLOW_SYNC_MS = 50;
const LINK_FACTOR = 5;
const WAITING_PERCENT_MIN = 50;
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

/** A node that does not answer has no entry. */
export function slownessOf(nodes: readonly NodeObservation[]): readonly Slowness[] {
  const links = nodes.flatMap(slowLinks);
  return nodes
    .filter(({ status }) => status !== undefined)
    .flatMap((node) => [
      tooSlow(node.id, nodes) ?? links.find((link) => link.node === node.id),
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
    if (syncMs < SLOW_SYNC_MS) return [];
    const timesMs = all.flatMap((other) =>
      other !== disk && other.kind === kind ? (other.sync_ms ?? []) : [],
    );
    const othersMs = upperMedian(timesMs);
    if (othersMs === undefined || !isFarSlower(syncMs, othersMs)) return [];
    const detail = `Disk ${disk.disk} of node ${id} is slow: a sync takes ${syncMs} ms, against ${othersMs} ms on other disks of its kind.`;
    return { node: id, of: 'disk', detail, remedy: DISK_REMEDY };
  });
}

/**
 * An upload feeds its nodes at the pace of the slowest, so their rates are equal. What differs is the time
 * that it waits for each.
 */
function slowLinks({ id, status }: NodeObservation): readonly Slowness[] {
  const peers = (status?.shard_peers ?? []).flatMap(
    ({ node, send_bytes_per_second: rate = 0, send_waiting_percent: percent }) =>
      percent === undefined || rate === 0 ? [] : { node, rate, percent, waitPerByte: percent / rate },
  );
  return peers.flatMap(({ node, rate, percent, waitPerByte }) => {
    if (percent < WAITING_PERCENT_MIN) return [];
    const others = upperMedian(peers.flatMap((other) => (other.node === node ? [] : other.waitPerByte)));
    if (others === undefined || waitPerByte < LINK_FACTOR * others) return [];
    const detail = `The link to node ${node} seems slow: it takes ${rateText(rate)} from node ${id}, whose writes wait at least ${LINK_FACTOR} times as long for it as for other nodes.`;
    return { node, of: 'link', detail, remedy: LINK_REMEDY };
  });
}

function upperMedian(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[values.length >> 1];
}
