// Decides from the disks that the nodes report whether a storage class has room. The functions are pure.

import { sumOf } from '../../base/core/amounts.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { diskStatus } from '../../contracts/disk-status.ts';
import type { RingMember } from '../../contracts/records.ts';
import { withRepeats } from './placement.ts';

type ReportedDisk = Pick<typeof diskStatus.fitting, 'state' | 'kind' | 'free_bytes' | 'capacity_bytes'>;

/**
 * Whether every shard of a new blob finds a disk of which at least `freeFractionMin` is free. `members` are
 * those of the ring of the class's kind. A node that has not reported its disks is assumed to have room.
 */
export function classHasRoom(
  { k, m, diskKind }: { readonly k: number; readonly m: number; readonly diskKind?: DiskKind | undefined },
  members: Iterable<RingMember>,
  disksOf: (node: NodeId) => readonly ReportedDisk[] | undefined,
  freeFractionMin: number,
): boolean {
  const active = new Map([...members].flatMap((one) => (one.state === 'active' ? [[one.id, one]] : [])));
  const holders = withRepeats([...active.keys()], k + m, active);
  const hasRoom = (disk: ReportedDisk): boolean =>
    takesShards(disk, diskKind) && disk.free_bytes >= freeFractionMin * disk.capacity_bytes;
  const shards = sumOf([...active.values()], ({ id, disks = 1 }) =>
    Math.min(holders.filter((node) => node === id).length, disksOf(id)?.filter(hasRoom).length ?? disks),
  );
  return shards >= k + m;
}

/** The space of those disks of a node that take new shards of this kind. */
export function spaceOfKind(
  disks: readonly ReportedDisk[],
  diskKind: DiskKind | undefined,
): { readonly freeBytes: number; readonly capacityBytes: number } {
  const usable = disks.filter((disk) => takesShards(disk, diskKind));
  return {
    freeBytes: sumOf(usable, (disk) => disk.free_bytes),
    capacityBytes: sumOf(usable, (disk) => disk.capacity_bytes),
  };
}

function takesShards({ state, kind }: ReportedDisk, diskKind: DiskKind | undefined): boolean {
  return state === 'active' && (diskKind === undefined || kind === diskKind);
}
