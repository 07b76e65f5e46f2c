// The rules by which the shards of one blob are spread over failure domains, nodes and disks.
//
// A node normally holds one shard, so that its failure costs one. If there are fewer nodes than K + M, nodes
// with several disks take further shards, one for each disk (the node keeps them apart, see
// src/storage/disks/). The blob then survives M failed disks, but fewer failed nodes.

import { sumOf } from '../../base/core/amounts.ts';
import type { RingMember } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';

type Member = Pick<RingMember, 'id' | 'domain' | 'disks'>;

export function slotsOf(member: Pick<Member, 'disks'> | undefined): number {
  return Math.max(1, member?.disks ?? 1);
}

/** How many shards of one blob a place holds. */
export interface Share {
  readonly least: number;
  readonly most: number;
}

/** The share of each place if `count` shards are spread as evenly as the slots allow. */
export function evenShares<Place>(
  places: readonly Place[],
  slots: (place: Place) => number,
  count: number,
): readonly (readonly [Place, Share])[] {
  const heldWith = (limit: number): number => sumOf(places, (place) => Math.min(slots(place), limit));
  let limit = 1;
  while (limit < count && heldWith(limit) < count) limit += 1;
  return places.map((place) => [
    place,
    { least: Math.min(slots(place), limit - 1), most: Math.min(slots(place), limit) },
  ]);
}

/**
 * Orders the first node of every failure domain before the second of any. Within such a turn it sorts with
 * `compare`, or keeps the order.
 */
export function byDomainTurn<Node extends Member>(
  nodes: readonly Node[],
  compare?: (one: Node, other: Node) => number,
): readonly NodeId[] {
  const turns = new Map<string, number>();
  const rounds: Node[][] = [];
  for (const node of nodes) {
    const turn = node.domain === undefined ? 0 : (turns.get(node.domain) ?? 0);
    if (node.domain !== undefined) turns.set(node.domain, turn + 1);
    (rounds[turn] ??= []).push(node);
  }
  return rounds.flatMap((round) => (compare ? round.sort(compare) : round)).map(({ id }) => id);
}

/**
 * Extends an order of distinct nodes to at least `width` entries by repeating nodes in turn. If the disks do
 * not suffice either, because some have failed, the surplus shards are assigned anyway. Their nodes refuse
 * them, and the write is degraded.
 */
export function withRepeats(
  order: readonly NodeId[],
  width: number,
  members: ReadonlyMap<NodeId, Member>,
): readonly NodeId[] {
  if (order.length >= width) return order;
  const slots = [...order];
  for (let round = 1; round < width && slots.length < width; round += 1) {
    const withFreeDisk = order.filter((id) => slotsOf(members.get(id)) > round);
    slots.push(...(withFreeDisk.length > 0 ? withFreeDisk : order));
  }
  return slots.slice(0, width);
}

export function countOf<T>(value: T, values: readonly T[]): number {
  return values.filter((other) => other === value).length;
}

/**
 * How many of the disks, nodes or domains may fail, at worst, without the loss of more than `parity` shards.
 * For a stored blob, ask blob-tolerance.ts.
 */
export function failuresTolerated(holders: readonly (NodeId | string)[], parity: number): number {
  // Every commit comes here, and its shards are usually apart.
  if (holders.every((one, at) => holders.indexOf(one) === at)) return Math.min(parity, holders.length);
  const loads = new Map<NodeId | string, number>();
  for (const node of holders) loads.set(node, (loads.get(node) ?? 0) + 1);
  let left = parity;
  let failures = 0;
  for (const load of [...loads.values()].sort((a, b) => b - a)) {
    left -= load;
    if (left < 0) break;
    failures += 1;
  }
  return failures;
}
