// Records in the ring which kinds of disk each node has, and derives the members of one kind from that. The
// functions are pure.
//
// Invariant: the stored ring has no kinds until a storage class is defined. It keeps them after the last
// class is removed, because stored blobs may still name a kind.

import { DISK_KINDS, type DiskKind } from '../../base/core/disk-kind.ts';
import type { DisksByKind, NodeRecord, RingDisks, RingMember, RingRecord } from '../../contracts/records.ts';
import { weightOf } from './weights.ts';

/** File systems on equal disks differ slightly in size, and some vary with their content. */
const CAPACITY_DIGITS = 2;

export function hasKinds({ nodes }: RingRecord): boolean {
  return nodes.some(({ kinds }) => kinds !== undefined);
}

/** Brings the kinds up to date for the next epoch. A node that has published none keeps those it has. */
export function withKinds(
  ring: RingRecord,
  members: readonly Pick<NodeRecord, 'id' | 'diskKinds'>[],
): RingRecord {
  // The disks that are recorded first are not new, so no shard moves to them.
  const epoch = hasKinds(ring) ? ring.epoch + 1 : 0;
  const nodes = ring.nodes.map((node) => {
    const published = members.find(({ id }) => id === node.id)?.diskKinds;
    return published === undefined ? node : { ...node, kinds: kindsOf(node, published, epoch) };
  });
  return { ...ring, nodes };
}

function kindsOf(node: RingMember, published: DisksByKind, epoch: number): NonNullable<RingMember['kinds']> {
  const kinds: Partial<Record<DiskKind, RingDisks>> = {};
  for (const kind of DISK_KINDS) {
    const { disks = 0, capacityBytes: exactBytes = 0 } = published[kind] ?? {};
    if (disks === 0) continue;
    const capacityBytes = Number(exactBytes.toPrecision(CAPACITY_DIGITS));
    const before = node.kinds?.[kind] ?? { capacityBytes, since: epoch };
    const grown = capacityBytes > before.capacityBytes && { epoch, fromBytes: before.capacityBytes };
    kinds[kind] = { ...before, disks, capacityBytes, ...(grown && { grown }) };
  }
  return kinds;
}

/**
 * The nodes that have disks of a kind, as if they had no others. A weight that does not follow capacity
 * applies to every kind.
 */
export function membersOfKind(ring: RingRecord, kind: DiskKind | undefined): readonly RingMember[] {
  if (kind === undefined) return ring.nodes;
  const sizes = ring.nodes.flatMap(({ kinds }) => kinds?.[kind]?.capacityBytes ?? []).sort((a, b) => a - b);
  const unitBytes = sizes[Math.floor(sizes.length / 2)] ?? 0;
  const followsCapacity = ring.unitBytes !== undefined && unitBytes > 0;
  return ring.nodes.flatMap((node) => {
    const own = node.kinds?.[kind];
    if (own === undefined) return [];
    const member = { ...node, disks: own.disks, since: Math.max(node.since, own.since) };
    return followsCapacity && node.fixedWeight !== true ? weighed(member, own, unitBytes) : member;
  });
}

function weighed(
  { grown: _ofAllKinds, ...member }: RingMember,
  own: RingDisks,
  unitBytes: number,
): RingMember {
  const grown = own.grown && { epoch: own.grown.epoch, from: weightOf(own.grown.fromBytes / unitBytes) };
  return { ...member, weight: weightOf(own.capacityBytes / unitBytes), ...(grown && { grown }) };
}
