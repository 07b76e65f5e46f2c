// Computes how well one stored blob is protected under a ring once repair has done what it can. The verdict
// subtracts the missing shards, because each node reports its own, including those that no record lists.

import type { BlobRecord } from '../../contracts/records.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { isSpreading, type ShardMove } from '../../storage/placement/shard-moves.ts';
import { toleranceOf } from '../../storage/placement/blob-tolerance.ts';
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
  readonly diskFailures: number;
  readonly nodeFailures: number;
  readonly criticalDomains: readonly string[];
}

/** `moves` are those of this blob under `ring`, towards any node. */
export function protectionOf(
  blob: BlobRecord,
  ring: PlacementRing,
  moves: readonly ShardMove[],
): BlobProtection {
  const targets = blob.nodes.map((node, index) => moves.find((move) => move.index === index)?.to ?? node);
  // A shard of a removed node counts where it is being rebuilt, because the verdict waits for that anyway.
  const nodes = blob.nodes.map((node, index) => (ring.members.has(node) ? node : (targets[index] ?? node)));
  const missing: number[] = [];
  for (const [index, node] of blob.nodes.entries())
    if (!ring.members.has(node) && targets[index] === node && hasBytes(blob, index)) missing.push(index);
  const now = toleranceOf(blob, ring, { nodes, missing });
  // The other moves may put two shards on one node before the next scan, so their result counts.
  const afterwards = moves.length === 0 ? now : toleranceOf(blob, ring, { nodes: targets, missing });
  return {
    parity: now.shards,
    diskFailures: now.disks,
    nodeFailures: Math.min(now.nodes, afterwards.nodes),
    unplaced: missing.length,
    toMove: moves.length,
    toRestore: moves.filter((move) =>
      ring.members.has(move.from) ? isSpreading(blob, move, ring) : hasBytes(blob, move.index),
    ).length,
    criticalDomains: now.criticalDomains,
  };
}
