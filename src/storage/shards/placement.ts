// Decides how many shards of one blob a node may hold.
//
// A node normally holds one, so that its failure costs one shard. If there are fewer nodes than K + M, nodes
// with several disks take further shards, one for each disk (the node keeps them apart, see
// src/storage/disks/). The blob then survives M failed disks, but fewer failed nodes.

import type { RingMember } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';

type Member = Pick<RingMember, 'id' | 'state' | 'disks'>;

/** The widest erasure code (K + M) that the active members can hold. */
export function shardSlots(members: Iterable<Member>): number {
  return activeOf(members).reduce((sum, member) => sum + slotsOf(member), 0);
}

export function slotsOf(member: Pick<Member, 'disks'> | undefined): number {
  return Math.max(1, member?.disks ?? 1);
}

/**
 * Extends an order of distinct nodes to at least `width` entries by repeating nodes in turn. If the disks do
 * not suffice either, because some have failed, the surplus shards are assigned anyway. Their nodes refuse
 * them, and the write is degraded.
 */
export function withRepeats(
  order: readonly NodeId[],
  width: number,
  members: ReadonlyMap<NodeId, Member> | undefined,
): readonly NodeId[] {
  if (order.length >= width) return order;
  const slots = [...order];
  for (let round = 1; round < width && slots.length < width; round += 1) {
    const withFreeDisk = order.filter((id) => slotsOf(members?.get(id)) > round);
    slots.push(...(withFreeDisk.length > 0 ? withFreeDisk : order));
  }
  return slots.slice(0, width);
}

/** How many of the nodes may fail, in the worst case, without the loss of more than `parity` shards. */
export function nodeFailuresTolerated(holders: readonly NodeId[], parity: number): number {
  const loads = new Map<NodeId, number>();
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

/** The node failures that a blob tolerates if it is written to the active members now. */
export function nodeFailuresOfCode(members: Iterable<Member>, code: { k: number; m: number }): number {
  const active = activeOf(members);
  const byId = new Map(active.map((member) => [member.id, member]));
  const width = code.k + code.m;
  return nodeFailuresTolerated(withRepeats([...byId.keys()], width, byId).slice(0, width), code.m);
}

/** The node failures with which a write still stores `floor` shards. It uses any node that is up. */
export function writeFailuresOfCode(
  members: readonly Member[],
  code: { k: number; m: number; floor: number },
): number {
  const { k, m, floor } = code;
  const nodes = activeOf(members).length;
  return nodes >= k + m ? nodes - floor : nodeFailuresOfCode(members, { k: floor, m: k + m - floor });
}

function activeOf(members: Iterable<Member>): readonly Member[] {
  return [...members].filter(({ state }) => state === 'active');
}
