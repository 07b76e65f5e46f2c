// Derives the weights and disk counts of the ring from the capacity that the nodes have published. The
// functions are pure.
//
// Invariants:
//   1. The weights of a configuration file stay until a node's number of disks changes or an operator asks
//      for weights by capacity. A weight other than the default of 1 then counts as chosen, and still stays.
//   2. The ring keeps the capacity that has weight 1, so a change on one node changes no other weight. That
//      unit is chosen again only if the typical weight has moved far from 1.

import type { NodeRecord, RingMember, RingRecord } from '../../contracts/records.ts';
import { weightOf } from '../../storage/placement/ring.ts';

/** A lower weight gives a node too few points on the ring for an even spread. */
const TYPICAL_WEIGHT_MIN = 0.5;
const TYPICAL_WEIGHT_MAX = 8;
/** A smaller rise is an effect of rounding. */
const RISE_MIN = 1.005;

type Published = Pick<NodeRecord, 'id' | 'capacityBytes' | 'disks'>;

/** Makes the weights of a ring follow capacity from now on, except those that were chosen. */
export function byCapacity(ring: RingRecord): RingRecord {
  if (ring.unitBytes !== undefined) return ring;
  const nodes = ring.nodes.map((node) => (node.weight === 1 ? node : { ...node, fixedWeight: true }));
  return { ...ring, nodes, unitBytes: 0 };
}

/** Brings the disk counts, and the weights that follow capacity, up to date. */
export function reweighed(before: RingRecord, members: readonly Published[]): RingRecord {
  const published = new Map(members.map((member) => [member.id, member]));
  const counted = before.nodes.map((node) => withDisks(node, published.get(node.id)?.disks));
  const hasOtherDisks = counted.some((node, at) => node !== before.nodes[at]);
  const ring = hasOtherDisks ? byCapacity({ ...before, nodes: counted }) : before;
  if (ring.unitBytes === undefined) return ring;
  const capacityOf = (node: RingMember): number =>
    node.fixedWeight === true ? 0 : (published.get(node.id)?.capacityBytes ?? 0);
  const unitBytes = unitOf(ring, ring.nodes.map(capacityOf));
  const nodes = ring.nodes.map((node) =>
    capacityOf(node) === 0 ? node : { ...node, weight: weightOf(capacityOf(node) / unitBytes) },
  );
  return { ...ring, nodes, unitBytes };
}

/** Marks the nodes whose weight has risen, so that they take over their new share of the stored shards. */
export function withGrowth(before: RingRecord, after: RingRecord, epoch: number): readonly RingMember[] {
  const oldWeights = new Map(before.nodes.map(({ id, weight }) => [id, weight]));
  const ratios = after.nodes.flatMap(({ id, weight }) => {
    const old = oldWeights.get(id);
    return old === undefined ? [] : [weight / old];
  });
  // With another unit all weights change, and only the rise against the other nodes counts.
  const scale = before.unitBytes === after.unitBytes ? 1 : Math.min(...ratios);
  return after.nodes.map((node) => {
    const from = (oldWeights.get(node.id) ?? Infinity) * scale;
    return node.weight > from * RISE_MIN ? { ...node, grown: { epoch, from } } : node;
  });
}

function withDisks(node: RingMember, disks: number | undefined): RingMember {
  return disks === undefined || disks === (node.disks ?? 1) ? node : { ...node, disks };
}

function unitOf({ unitBytes = 0, nodes }: RingRecord, capacities: readonly number[]): number {
  const known = capacities.filter((bytes) => bytes > 0).sort((a, b) => a - b);
  const median = known[Math.floor(known.length / 2)];
  if (median === undefined) return unitBytes;
  if (unitBytes === 0) return median;
  // Another unit would change the meaning of the weights that do not follow it.
  if (known.length < nodes.length) return unitBytes;
  const typical = median / unitBytes;
  return typical < TYPICAL_WEIGHT_MIN || typical > TYPICAL_WEIGHT_MAX ? median : unitBytes;
}
