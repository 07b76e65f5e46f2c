// Decides how urgent it is to bring a shard to this node. The scheduler and the sweep go by this order.

import type { BlobRecord } from '../../contracts/records.ts';
import type { WorkOrder } from '../../base/scheduler/work.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { toleranceOf } from '../../storage/placement/blob-tolerance.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import { isSpreading, type ShardMove } from '../../storage/placement/shard-moves.ts';

/** The rank is the number of further shards that the blob can lose, as far as its record tells. */
export function rebuildOrder(blob: BlobRecord, index: number, ring: PlacementRing): WorkOrder {
  const missing = [...blob.nodes.keys()].filter((at) => at === index || isGone(blob, at, ring));
  return { kind: 'rebuild', rank: toleranceOf(blob, ring, { nodes: blob.nodes, missing }).shards };
}

export function moveOrder(blob: BlobRecord, move: ShardMove, ring: PlacementRing): WorkOrder {
  if (isGone(blob, move.index, ring)) return rebuildOrder(blob, move.index, ring);
  if (isSpreading(blob, move, ring)) return { kind: 'spreading' };
  return { kind: ring.members.get(move.from)?.state === 'active' ? 'rebalancing' : 'node-drain' };
}

/** Small blobs leave some data shards empty, and losing one of those costs nothing. */
function isGone(blob: BlobRecord, index: number, { members }: PlacementRing): boolean {
  const node = blob.nodes[index];
  const isAbsent = node === undefined || !members.has(node) || blob.missing?.includes(index) === true;
  return isAbsent && hasBytes(blob, index);
}
