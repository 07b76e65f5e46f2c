// Narrows the erasure code of a new blob while nodes are away: the blob gets fewer data shards and keeps all
// its parity, so 2+1 becomes 1+1. Re-encoding widens it later (wanted-layout.ts). The function is pure.
//
// Invariant: a narrowed write needs as many durable shards as the write that it replaces. It is therefore
// accepted in the same states of the nodes.

import { sumOf } from '../../base/core/amounts.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { NewBlob, NodeChoice, Pool } from './pool.ts';
import { slotsOf } from './spread.ts';

export interface Narrowing extends Pick<NewBlob, 'layout'> {
  /** The only nodes that may get its shards. */
  readonly takers: readonly NodeId[];
}

interface PlacedBlob extends Pick<NewBlob, 'layout'> {
  readonly pool: Pool;
  readonly choice: NodeChoice;
  /** The number of its shards that hold bytes. */
  readonly storedShards: number;
}

/**
 * Undefined if the other nodes can take every shard, if they are too few for the write floor, or if they are
 * too few for one data shard with all its parity.
 */
export function narrowingOf(
  { layout, pool, choice, storedShards }: PlacedBlob,
  isAway: (node: NodeId) => boolean,
): Narrowing | undefined {
  const { k, m } = layout;
  if (!choice.nodes.some(isAway)) return undefined;
  const takers = choice.order.filter((node) => !isAway(node));
  const places = Math.min(
    [...choice.nodes, ...choice.spares].filter((node) => takers.includes(node)).length,
    sumOf(takers, (node) => slotsOf(pool.members.get(node))),
  );
  // Empty shards count towards the floor.
  const floor = layout.floor - (k + m - storedShards);
  if (places >= storedShards || places < floor || places <= m) return undefined;
  return { layout: { ...layout, k: places - m, floor }, takers };
}
