// Adds up the space of disks. Directories on one file system are counted once.

import { sumOf } from '../../base/core/amounts.ts';
import { roomAbove } from '../placement/pool-space.ts';
import type { Disk } from './disk.ts';

/** The first readable disk on each file system. */
function onePerFileSystem(disks: readonly Disk[]): readonly Disk[] {
  return disks.filter(
    (disk) => disk.device !== undefined && disks.find(({ device }) => device === disk.device) === disk,
  );
}

/** The size of the file systems that can be read. */
export function capacityBytes(disks: readonly Disk[]): number {
  return sumOf(onePerFileSystem(disks), ({ space }) => space.totalBytes);
}

/** The free space of the file systems that can be written. */
export function freeBytes(disks: readonly Disk[]): number {
  const writable = disks.filter(({ condition }) => condition === 'ok');
  return sumOf(onePerFileSystem(writable), ({ space }) => space.availableBytes);
}

/** What the disks can take before they reach the full watermark, which is a fraction of their size. */
export function roomBytes(disks: readonly Disk[], fullFraction: number): number {
  return sumOf(onePerFileSystem(disks), ({ space }) =>
    roomAbove(fullFraction, { free_bytes: space.availableBytes, capacity_bytes: space.totalBytes }),
  );
}
