// Says when the space of deleted objects will be free, and whether a full disk needs more than that.

import { bytesText, durationText, sumOf } from '../../base/core/amounts.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { counted } from './phrases.ts';

type Status = ReplyOf<'AdminStatus'>;
type Disk = NonNullable<Status['disks']>[number];

const KEPT =
  'Old versions, snapshots and copies keep the data of a deleted object until they are removed too. Unfinished uploads keep their parts, and the doctor command names old ones.';

export function disksOf(nodes: readonly { readonly status?: Status | undefined }[]): readonly Disk[] {
  return nodes.flatMap(({ status }) => status?.disks ?? []);
}

/** One sentence for each part of the waiting and the dead bytes. */
export function deletedSpaceSentences(disks: readonly Disk[]): readonly string[] {
  const part = (
    bytesOf: (disk: Disk) => number,
    words: (some: readonly Disk[]) => string,
  ): readonly string[] => {
    const some = disks.filter((disk) => bytesOf(disk) > 0);
    return some.length === 0 ? [] : [`${bytesText(sumOf(some, bytesOf))} of deleted data ${words(some)}.`];
  };
  return [
    ...part(
      inGrace,
      (some) => `is waiting for the reclaim grace, which ends ${when(some, 'waiting_seconds')}`,
    ),
    ...part(held, () => 'is waiting until the faults of the disks or the metadata are resolved'),
    ...part(due, (some) => `is dead, and compaction begins to free it ${when(some, 'due_seconds')}`),
    ...part(
      (disk) => freeable(disk) - due(disk),
      () => 'is dead, and is freed when the space is needed',
    ),
    ...part(
      (disk) => disk.stuck_bytes ?? 0,
      () => 'is dead, but cannot be freed now. The log of the node has the cause',
    ),
  ];
}

/** The bytes that become free without an operator. */
export function returningBytes(disk: Disk): number {
  return inGrace(disk) + freeable(disk);
}

/** The full disks that will take shards again without an operator. */
export function recoveringDisks(disks: readonly Disk[]): readonly Disk[] {
  return disks.filter((disk) => isRelievedBy(returningBytes, disk, disks));
}

/** What makes room on the full ones of these disks, other than another disk, as sentences. */
export function roomAdvice(disks: readonly Disk[]): string {
  const full = disks.filter(({ shortfall_bytes: bytes }) => bytes !== undefined);
  const areRelievedBy = (bytesOf: (disk: Disk) => number): boolean =>
    full.length > 0 && full.every((disk) => isRelievedBy(bytesOf, disk, disks));
  if (areRelievedBy(freeable)) return 'Wait: compaction is making room.';
  const recovering = recoveringDisks(disks);
  const time = when(
    recovering.flatMap((disk) => sharersOf(disk, disks)),
    'waiting_seconds',
  );
  const wait = `Wait: objects that are already deleted make room ${time}`;
  if (recovering.length > 0)
    return recovering.length === full.length
      ? `${wait}.`
      : `${wait} on ${recovering.length} of ${counted(full.length, 'full disk')}. If that is not enough, free space or delete objects. ${KEPT}`;
  if (full.some((disk) => held(disk) > 0 || disk.held !== undefined))
    return 'Deleting objects makes no room until the other faults of the disks or the metadata are resolved.';
  const fileSystems = full.filter((disk) => sharersOf(disk, full)[0] === disk);
  const shardBytes = sumOf(
    fileSystems.flatMap((disk) => sharersOf(disk, disks)),
    used,
  );
  const otherBytes = sumOf(fileSystems, (disk) => disk.capacity_bytes - disk.free_bytes) - shardBytes;
  if (otherBytes <= shardBytes) return `Free space, or delete objects. ${KEPT}`;
  const lacking = bytesText(sumOf(fileSystems, (disk) => disk.shortfall_bytes ?? 0));
  const cause = `Objects take only ${bytesText(shardBytes)} there, and other files take ${bytesText(otherBytes)}. Free at least ${lacking}, or lower watermark.full_fraction if much is still free.`;
  return full.some((disk) => isRelievedBy(used, disk, disks))
    ? `${cause} You can also delete objects. ${KEPT}`
    : cause;
}

function used(disk: Disk): number {
  return disk.used_bytes;
}

function isRelievedBy(bytesOf: (disk: Disk) => number, disk: Disk, all: readonly Disk[]): boolean {
  return disk.shortfall_bytes !== undefined && sumOf(sharersOf(disk, all), bytesOf) >= disk.shortfall_bytes;
}

function sharersOf(disk: Disk, all: readonly Disk[]): readonly Disk[] {
  return disk.file_system === undefined ? [disk] : all.filter((one) => one.file_system === disk.file_system);
}

function inGrace({ waiting_bytes: bytes = 0, waiting_seconds: seconds }: Disk): number {
  return seconds === undefined ? 0 : bytes;
}

function held(disk: Disk): number {
  return (disk.waiting_bytes ?? 0) - inGrace(disk);
}

function freeable({ dead_bytes: dead = 0, stuck_bytes: stuck = 0 }: Disk): number {
  return dead - stuck;
}

function due({ due_bytes: bytes = 0, due_seconds: seconds }: Disk): number {
  return seconds === undefined ? 0 : bytes;
}

function when(disks: readonly Disk[], field: 'waiting_seconds' | 'due_seconds'): string {
  const seconds = Math.max(0, ...disks.map((disk) => disk[field] ?? 0));
  return seconds === 0 ? 'now' : `in about ${durationText(seconds)}`;
}
