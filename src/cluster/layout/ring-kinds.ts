// Records in the ring which kinds of disk each node has. The functions are pure.
//
// Invariant: the stored ring has no kinds until a storage class is defined. It keeps them after the last
// class is removed, because stored blobs may still name a kind.

import { DISK_KINDS, type DiskKind } from '../../base/core/disk-kind.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { DisksByKind, NodeRecord, RingDisks, RingMember, RingRecord } from '../../contracts/records.ts';

/** File systems on equal disks differ slightly in size, and some vary with their content. */
const CAPACITY_DIGITS = 2;
/** Disks that return this soon after the last change of the ring still have most of their shards. */
const BRIEF_ABSENCE_MS = 15 * 60_000;

export function hasKinds({ nodes }: RingRecord): boolean {
  return nodes.some(({ kinds }) => kinds !== undefined);
}

/** Brings the kinds up to date for the next epoch. A node that has not reported its disks keeps its entry. */
export function withKinds(
  ring: RingRecord,
  members: readonly Pick<NodeRecord, 'id' | 'capacityBytes' | 'diskKinds'>[],
  nowMs = Infinity,
): RingRecord {
  // The disks that are recorded first are not new, so no shard moves to them.
  const epoch = hasKinds(ring) ? ring.epoch + 1 : 0;
  const wasBrief = Math.abs(nowMs - isoTimeMs(ring.changed)) < BRIEF_ABSENCE_MS;
  const nodes = ring.nodes.map((node) => {
    const { capacityBytes, diskKinds } = members.find(({ id }) => id === node.id) ?? {};
    if ((diskKinds ?? capacityBytes) === undefined) return node;
    return { ...node, kinds: kindsOf(node, diskKinds ?? {}, epoch, wasBrief) };
  });
  return { ...ring, nodes };
}

/** A kind that the node has lost stays with no disks, so that it need not count as new when it returns. */
function kindsOf(
  node: RingMember,
  published: DisksByKind,
  epoch: number,
  wasBrief: boolean,
): NonNullable<RingMember['kinds']> {
  const kinds: Partial<Record<DiskKind, RingDisks>> = {};
  for (const kind of DISK_KINDS) {
    const [before, now] = [node.kinds?.[kind], published[kind]];
    if (now !== undefined && now.disks > 0)
      kinds[kind] = updated(before?.disks === 0 && !wasBrief ? undefined : before, now, epoch);
    else if (before !== undefined) kinds[kind] = { ...before, disks: 0 };
  }
  return kinds;
}

function updated(
  known: RingDisks | undefined,
  now: Pick<RingDisks, 'disks' | 'capacityBytes'>,
  epoch: number,
): RingDisks {
  const capacityBytes = Number(now.capacityBytes.toPrecision(CAPACITY_DIGITS));
  const before = known ?? { capacityBytes, since: epoch };
  const grown = capacityBytes > before.capacityBytes && { epoch, fromBytes: before.capacityBytes };
  return { ...before, disks: now.disks, capacityBytes, ...(grown && { grown }) };
}
