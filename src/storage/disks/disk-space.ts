// Adds up the space of disks. Directories on one file system are counted once.

import { hash } from 'node:crypto';
import { sumOf } from '../../base/core/amounts.ts';
import { UNKNOWN_SPACE, type Space } from '../../base/platform/space-account.ts';
import { bootId } from '../../base/platform/boot-id.ts';
import type { Disk } from './disk.ts';

/** The readable disks of each file system. */
export function byFileSystem(disks: readonly Disk[]): readonly (readonly Disk[])[] {
  const groups = new Map<string, Disk[]>();
  for (const disk of disks) {
    const { device } = disk;
    if (device !== undefined) groups.set(device, [...(groups.get(device) ?? []), disk]);
  }
  return [...groups.values()];
}

function onePerFileSystem(disks: readonly Disk[]): readonly Disk[] {
  return byFileSystem(disks).flatMap(([first]) => first ?? []);
}

/** Equal for all nodes of this machine, where the system tells its machines apart. */
export function fileSystemName(device: string, node: number): string {
  return hash('sha256', `${bootId() || node} ${device}`).slice(0, 16);
}

/** The sum of the file systems that can be read. */
export function spaceOf(disks: readonly Disk[]): Space {
  const spaces = onePerFileSystem(disks).map(({ space }) => space);
  const sum = (field: keyof Space): number => sumOf(spaces, (space) => space[field]);
  return {
    totalBytes: sum('totalBytes'),
    availableBytes: sum('availableBytes'),
    nearFullBytes: sum('nearFullBytes'),
    fullBytes: sum('fullBytes'),
  };
}

/** The size of the file systems that can be read. */
export function capacityBytes(disks: readonly Disk[]): number {
  return spaceOf(disks).totalBytes;
}

/** The free space of the file systems that can be written. */
export function freeBytes(disks: readonly Disk[]): number {
  const writable = disks.filter(({ condition }) => condition === 'ok');
  return spaceOf(writable).availableBytes;
}

/** The dead bytes that compaction can free. It reads the totals of every segment. */
export function freeableBytes({ totals, space }: Pick<Disk, 'space' | 'totals'>): number {
  if (totals === undefined) return 0;
  // Holes that the store does not trust count as dead, even if the file system has freed them.
  const otherBytes = Math.max(0, space.totalBytes - space.availableBytes - totals.liveBytes);
  return Math.min(otherBytes, totals.deadBytes - totals.stuckBytes);
}

/**
 * What the disks can take before they reach the full watermark. It includes the dead bytes that
 * compaction frees when the room is needed.
 */
export function roomBytes(
  disks: readonly Disk[],
  deadBytesOf: (disk: Disk) => number = freeableBytes,
): number {
  return sumOf(byFileSystem(disks), (sharers) => {
    const { availableBytes, fullBytes } = sharers[0]?.space ?? UNKNOWN_SPACE;
    const deadBytes = sumOf(sharers, deadBytesOf);
    return Math.max(0, availableBytes + deadBytes - fullBytes);
  });
}
