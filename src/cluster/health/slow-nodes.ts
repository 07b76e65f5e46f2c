// Finds the slow disks, links and replicas in the reports of the nodes (docs/reference/availability.md).
//
// Invariants:
//   1. A disk or a link is slow only in comparison with others, and only with a recent figure for both.
//   2. A slow disk or link alone lowers no tolerance, so no noisy figure changes the state of the verdict.

import { bytesText } from '../../base/core/amounts.ts';
import { isFarSlower } from '../../base/platform/sync-time.ts';
import { declareFindings, type Detection } from './findings.ts';
import type { NodeObservation } from './shard-state.ts';

/** A healthy hard disk takes 10 to 30 ms, and load makes equal disks differ by as much. */
export const SLOW_SYNC_MS = 50;
const LINK_FACTOR = 5;
const WAITING_PERCENT_MIN = 50;
const LINK_REMEDY =
  'Check the speed, the errors and the other traffic of its network link, and then its disks.';

const finding = declareFindings({
  'node-slow': {
    severity: 'critical',
    meaning: 'Writes leave out a node that is far slower than its peers.',
    remedy: LINK_REMEDY,
    check: 'speed',
  },
  'link-slow': {
    severity: 'advice',
    meaning: 'Writes wait much longer for one node than for the others.',
    remedy: LINK_REMEDY,
    check: 'speed',
  },
  'disk-slow': {
    severity: 'advice',
    meaning: 'A disk syncs much more slowly than the others of its kind.',
    remedy: 'Take other load off that disk, or replace it.',
    check: 'fsync',
  },
  'replica-slow': {
    severity: 'advice',
    meaning: 'A metadata replica is seconds behind its leader.',
    remedy: 'If this lasts, give the node a faster metadata disk or link, or reduce the writes.',
    check: 'speed',
  },
});

/** A node that does not answer has no entry. */
export function slownessOf(nodes: readonly NodeObservation[]): readonly Detection[] {
  const links = nodes.flatMap(slowLinks);
  return nodes
    .filter(({ status }) => status !== undefined)
    .flatMap((node) => [
      tooSlow(node.id, nodes) ?? links.find((link) => link.nodes.includes(node.id)),
      laggingReplica(node),
      slowMetadataDisk(node),
      ...slowDisks(node, nodes),
    ])
    .filter((found) => found !== undefined);
}

export function rateText(bytesPerSecond: number): string {
  return `${bytesText(bytesPerSecond)}/s`;
}

/** One observer is enough, because its writes leave the node out. */
export function tooSlow(node: number, observers: readonly NodeObservation[]): Detection | undefined {
  for (const { id, status } of observers) {
    const reason = status?.shard_peers?.find((peer) => peer.node === node)?.too_slow;
    if (reason === undefined) continue;
    const detail = `Node ${node} counts as failed, because it is far slower than its peers. Node ${id} reports that ${reason}.`;
    return finding('node-slow', [node], detail);
  }
  return undefined;
}

export function lagText(lagMs: number): string {
  return `${Math.round(lagMs / 1000)} s behind the leader`;
}

export function laggingReplica({ id, status }: NodeObservation): Detection | undefined {
  const lagMs = status?.metadata_pace?.replica_lag_ms;
  if (lagMs === undefined) return undefined;
  const detail = `The metadata replica of node ${id} is ${lagText(lagMs)}, and does not count until it has caught up.`;
  return finding('replica-slow', [id], detail);
}

function slowMetadataDisk({ id, status }: NodeObservation): Detection | undefined {
  const { slow_disk: isSlow, sync_ms: syncMs, peer_sync_ms: othersMs } = status?.metadata_pace ?? {};
  // The node keeps its judgement for a while after the disk has recovered.
  if (isSlow !== true || syncMs === undefined || othersMs === undefined || syncMs < 2 * othersMs)
    return undefined;
  const detail = `The metadata disk of node ${id} is slow: a sync takes ${syncMs} ms, against ${othersMs} ms on other nodes.`;
  return finding('disk-slow', [id], detail);
}

function slowDisks({ id, status }: NodeObservation, nodes: readonly NodeObservation[]): readonly Detection[] {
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
    return finding('disk-slow', [id], detail);
  });
}

/**
 * An upload feeds its nodes at the pace of the slowest, so their rates are equal. What differs is the time
 * that it waits for each.
 */
function slowLinks({ id, status }: NodeObservation): readonly Detection[] {
  const peers = (status?.shard_peers ?? []).flatMap(
    ({ node, send_bytes_per_second: rate = 0, send_waiting_percent: percent }) =>
      percent === undefined || rate === 0 ? [] : { node, rate, percent, waitPerByte: percent / rate },
  );
  return peers.flatMap(({ node, rate, percent, waitPerByte }) => {
    if (percent < WAITING_PERCENT_MIN) return [];
    const others = upperMedian(peers.flatMap((other) => (other.node === node ? [] : other.waitPerByte)));
    if (others === undefined || waitPerByte < LINK_FACTOR * others) return [];
    const detail = `The link to node ${node} seems slow: it takes ${rateText(rate)} from node ${id}, whose writes wait at least ${LINK_FACTOR} times as long for it as for other nodes.`;
    return finding('link-slow', [node], detail);
  });
}

function upperMedian(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[values.length >> 1];
}
