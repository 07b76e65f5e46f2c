// Assigns the shards of a new blob to nodes.
//
// The ring gives an order of preference. Nodes that are up come first, in that order, and the others fill the
// remaining places. Non-empty shards are assigned before empty ones and data before parity, so an unavailable
// node costs a parity shard rather than a data shard.

import type { NodeId } from '../../core/ids.ts';
import { shardBytes, type BlobShape } from '../layout.ts';

export interface Placement {
  /** Node of shard 0 … K+M-1. */
  readonly nodes: readonly NodeId[];
  /** Nodes that are up and were not needed, to replace one that fails at once. */
  readonly spares: readonly NodeId[];
}

/** `order` names every node once; it has at least K+M entries (checked when the configuration is read). */
export function place(
  shape: BlobShape,
  order: readonly NodeId[],
  isUp: (node: NodeId) => boolean,
): Placement {
  const width = shape.k + shape.m;
  const candidates = [...order.filter(isUp), ...order.filter((node) => !isUp(node))];
  const indices = Array.from({ length: width }, (_, index) => index);
  const byNeed = [
    ...indices.filter((index) => shardBytes(shape, index) > 0),
    ...indices.filter((index) => shardBytes(shape, index) === 0),
  ];
  const nodes = new Array<NodeId>(width);
  byNeed.forEach((index, position) => {
    const node = candidates[position];
    if (node !== undefined) nodes[index] = node;
  });
  return { nodes, spares: candidates.slice(width).filter(isUp) };
}
