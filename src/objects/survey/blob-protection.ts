// Computes how well one stored blob is protected under a ring. The function is pure.

import type { BlobRecord } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { isSpreading, type ShardMove } from '../../storage/placement/shard-moves.ts';
import { nodeFailuresTolerated } from '../../storage/placement/spread.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';

export interface ShardFindings {
  /** Shards that await a move to any node. */
  toMove: number;
  /** Those of them that are on a removed node, or in a crowded failure domain or disk. */
  toRestore: number;
  /** Shards of removed nodes that no node can take, because each holds another shard of the blob. */
  unplaced: number;
}

export interface BlobProtection extends Readonly<ShardFindings> {
  /** Its parity shards, less its unplaced shards. */
  readonly parity: number;
  readonly nodeFailures: number;
  /** Failure domains that hold more of its shards than it has parity shards. */
  readonly criticalDomains: readonly string[];
}

/** `moves` are those of this blob under `ring`, towards any node. */
export function protectionOf(
  blob: BlobRecord,
  ring: PlacementRing,
  moves: readonly ShardMove[],
): BlobProtection {
  const now: NodeId[] = [];
  const afterwards: NodeId[] = [];
  const domains: string[] = [];
  let unplaced = 0;
  for (const [index, node] of blob.nodes.entries()) {
    if (!hasBytes(blob, index)) continue;
    const member = ring.members.get(node);
    const target = moves.find((move) => move.index === index)?.to ?? (member && node);
    if (member?.domain !== undefined) domains.push(member.domain);
    if (target === undefined) unplaced += 1;
    else {
      // A shard of a removed node counts where it is being rebuilt, because the verdict waits for that
      // anyway. The other moves may put two shards on one node before the next scan, so their result counts.
      now.push(member === undefined ? target : node);
      afterwards.push(target);
    }
  }
  const parity = Math.max(0, blob.m - unplaced);
  const tolerated = nodeFailuresTolerated(now, parity);
  return {
    parity,
    nodeFailures:
      moves.length === 0 ? tolerated : Math.min(tolerated, nodeFailuresTolerated(afterwards, parity)),
    unplaced,
    toMove: moves.length,
    toRestore: moves.filter((move) =>
      ring.members.has(move.from) ? isSpreading(blob, move, ring) : hasBytes(blob, move.index),
    ).length,
    criticalDomains: domains.filter((one) => domains.filter((other) => other === one).length > blob.m),
  };
}
