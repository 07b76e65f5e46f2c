// Decides whether a storage class has room. Writers, moves and the health verdict share these rules. The
// functions are pure.

import { sumOf } from '../../base/core/amounts.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { diskStatus } from '../../contracts/disk-status.ts';
import type { RingMember } from '../../contracts/records.ts';
import { slotsOf } from './placement.ts';

/** A disk refuses the shard that would take it past the watermark, so a full disk keeps a little room. */
const LAST_ROOM_FRACTION = 0.01;
const LAST_ROOM_BYTES_MAX = 1024 ** 3;

type ReportedDisk = Pick<typeof diskStatus.fitting, 'state' | 'kind' | 'free_bytes' | 'capacity_bytes'>;

/** The disks of one node that a class uses. */
interface NodeRoom {
  readonly disks: number;
  readonly withRoom: number;
}

/** Whether the disk can take further shards and keep `freeFractionMin` free. */
export function diskHasRoom(
  { free_bytes: free, capacity_bytes: capacity }: ReportedDisk,
  freeFractionMin: number,
): boolean {
  return free - freeFractionMin * capacity >= Math.min(LAST_ROOM_FRACTION * capacity, LAST_ROOM_BYTES_MAX);
}

/** Whether each of the `width` shards of a new blob finds a disk, in any order of the nodes. */
export function roomStateOf(width: number, nodes: readonly NodeRoom[]): 'ok' | 'full' | 'lacks-disks' {
  const slotsWith = (perNode: number): number => sumOf(nodes, ({ disks }) => Math.min(disks, perNode));
  if (slotsWith(width) < width) return 'lacks-disks';
  let perNode = 1;
  while (slotsWith(perNode) < width) perNode += 1;
  // Only a cluster in which each node takes one shard has spare nodes (placement.ts).
  const fits =
    perNode === 1
      ? nodes.filter(({ withRoom }) => withRoom > 0).length >= width
      : nodes.every(({ disks, withRoom }) => withRoom >= Math.min(disks, perNode));
  return fits ? 'ok' : 'full';
}

/**
 * `members` are those of the ring of the class's kind. A node that has not reported its disks is assumed to
 * have room.
 */
export function classHasRoom(
  { k, m, diskKind }: { readonly k: number; readonly m: number; readonly diskKind?: DiskKind | undefined },
  members: Iterable<RingMember>,
  disksOf: (node: NodeId) => readonly ReportedDisk[] | undefined,
  freeFractionMin: number,
): boolean {
  const hasRoom = (disk: ReportedDisk): boolean =>
    disk.state === 'active' &&
    (diskKind === undefined || disk.kind === diskKind) &&
    diskHasRoom(disk, freeFractionMin);
  const active = [...members].filter(({ state }) => state === 'active');
  const nodes = active.map((member) => {
    const disks = slotsOf(member);
    return { disks, withRoom: disksOf(member.id)?.filter(hasRoom).length ?? disks };
  });
  return roomStateOf(k + m, nodes) === 'ok';
}

/** The space that a node reports for a kind of disk. It reports only the kinds that classes name. */
export function reportOfKind<Report extends { readonly disk_kind?: string | undefined }>(
  status: { readonly storage_classes?: readonly Report[] | undefined } | undefined,
  diskKind: DiskKind | undefined,
): Report | undefined {
  return status?.storage_classes?.find(({ disk_kind: kind }) => kind === diskKind);
}
