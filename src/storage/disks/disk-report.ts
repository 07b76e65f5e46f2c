// Describes the disks of a node for the admin operations. It uses the results of the last probes and never
// waits for a disk.

import { counted, sumOf } from '../../base/core/amounts.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { reserveAt, shortfallBytes } from '../placement/pool-space.ts';
import type { StoreTotals } from '../segments/shard-store.ts';
import type { Disk } from './disk.ts';
import { ofKind } from './disk-kinds.ts';
import { holds } from './disk-set.ts';
import { capacityBytes, fileSystemName, freeableBytes, freeBytes, roomBytes } from './disk-space.ts';
import type { NodeDisks, WaitingShards } from './node-disks.ts';

export type DiskStatus = NonNullable<ReplyOf<'AdminStatus'>['disks']>[number];
export type DisksStatus = Pick<
  ReplyOf<'AdminDisks'>,
  'disks' | 'capacity_bytes' | 'used_bytes' | 'free_bytes'
>;

export type KindSpace = Record<
  'capacity_bytes' | 'used_bytes' | 'free_bytes' | 'room_bytes' | 'active_disks' | 'full_disks',
  number
>;

/** A count walks all segments of a disk, so a report counts once. */
type Counts = ReadonlyMap<Disk, StoreTotals | undefined>;

const TEXT_LENGTH_MAX = 1024;
const MS_PER_SECOND = 1000;

export function disksStatus(node: NodeDisks, counts = countsOf(node.all)): DisksStatus {
  const disks = node.all.map((disk) => statusOf(disk, node, counts));
  return {
    disks,
    capacity_bytes: capacityBytes(node.all),
    used_bytes: sumOf(disks, ({ used_bytes: bytes }) => bytes),
    free_bytes: freeBytes(node.all),
  };
}

/** Adds what the active disks can store before they refuse writes, and how many do already. */
export function disksStatusWithRoom(
  node: NodeDisks,
): DisksStatus & Pick<ReplyOf<'AdminStatus'>, 'room_bytes' | 'full_disks'> {
  const counts = countsOf(node.all);
  const { room_bytes, full_disks } = kindSpace(node, undefined, counts);
  return { ...disksStatus(node, counts), room_bytes, ...(full_disks > 0 && { full_disks }) };
}

/** The space of the disks of one kind, or of all disks. */
export function kindSpace(
  node: NodeDisks,
  kind: DiskKind | undefined,
  counts = countsOf(ofKind(node.all, kind)),
): KindSpace {
  const disks = ofKind(node.all, kind);
  const active = disks.filter((disk) => stateOf(disk, node) === 'active');
  return {
    capacity_bytes: capacityBytes(disks),
    used_bytes: sumOf(
      disks.flatMap((disk) => counts.get(disk) ?? []),
      ({ liveBytes, deadBytes }) => liveBytes + deadBytes,
    ),
    free_bytes: freeBytes(disks),
    room_bytes: roomOf(active, counts),
    active_disks: active.length,
    full_disks: active.filter((disk) => shortfallOf(disk, node) > 0).length,
  };
}

/** Whether the disk holds nothing that the other disks lack. */
export function isEmptied(disk: Disk, { mover }: NodeDisks): boolean {
  if (disk.condition === 'read-only' && mover.progressOf(disk)?.isComplete === true) return true;
  return disk.writers === 0 && disk.totals?.shards === 0;
}

function countsOf(disks: readonly Disk[]): Counts {
  return new Map(disks.map((disk) => [disk, disk.totals]));
}

function roomOf(disks: readonly Disk[], counts: Counts): number {
  const deadBytesOf = (disk: Disk): number => freeableBytes({ totals: counts.get(disk), space: disk.space });
  return Math.floor(roomBytes(disks, deadBytesOf));
}

function statusOf(disk: Disk, node: NodeDisks, counts: Counts): DiskStatus {
  const totals = counts.get(disk);
  const shortfall = shortfallOf(disk, node);
  const problem = problemOf(disk, node)?.slice(0, TEXT_LENGTH_MAX);
  return {
    disk: disk.id,
    path: disk.path,
    state: stateOf(disk, node),
    ...hardwareOf(disk),
    ...(problem !== undefined && { problem }),
    ...(disk.refusal !== undefined && { refusal: disk.refusal }),
    ...(disk.holdReason !== undefined && { held: disk.holdReason.slice(0, TEXT_LENGTH_MAX) }),
    capacity_bytes: capacityBytes([disk]),
    used_bytes: 0,
    ...(totals && usesOf(totals, node.waiting.get(disk), disk.condition === 'ok')),
    free_bytes: freeBytes([disk]),
    ...fileSystemOf(disk, node, counts),
    ...(shortfall > 0 && { shortfall_bytes: shortfall }),
    shards: totals?.shards ?? 0,
  };
}

function hardwareOf({ entry, detectedKind, syncMs }: Disk): Pick<DiskStatus, 'kind' | 'sync_ms'> {
  const kind = entry.kind ?? detectedKind;
  return { ...(kind && { kind }), ...(syncMs !== undefined && { sync_ms: Math.ceil(syncMs) }) };
}

export function isOnFullDisk(node: NodeDisks, key: ShardKey): boolean {
  return node.all.some((disk) => shortfallOf(disk, node) > 0 && !disk.isStalled && holds(disk, key));
}

function shortfallOf(disk: Disk, node: NodeDisks): number {
  if (stateOf(disk, node) !== 'active') return 0;
  const space = { free_bytes: freeBytes([disk]), capacity_bytes: capacityBytes([disk]) };
  return shortfallBytes(space, reserveAt('full', node.plan.storeOptions.watermarks));
}

function fileSystemOf(
  { device, space }: Disk,
  node: NodeDisks,
  counts: Counts,
): Pick<DiskStatus, 'file_system' | 'room_bytes' | 'near_full_bytes'> {
  if (device === undefined) return {};
  const sharers = node.all.filter((disk) => disk.device === device && disk.takesShards);
  return {
    file_system: fileSystemName(device, node.plan.owner.node),
    room_bytes: roomOf(sharers, counts),
    near_full_bytes: Math.round(space.nearFullBytes),
  };
}

export function isDrained(disk: Disk, node: NodeDisks): boolean {
  return stateOf(disk, node) === 'drained';
}

function stateOf(disk: Disk, node: NodeDisks): DiskStatus['state'] {
  if (disk.store === undefined) return 'failed';
  if (disk.entry.state === 'draining') return isEmptied(disk, node) ? 'drained' : 'draining';
  return disk.condition === 'read-only' ? 'read-only' : 'active';
}

/** The store counts a shard as live until the reclaimer deletes it. */
function usesOf(
  totals: StoreTotals,
  waiting: WaitingShards | undefined,
  isWritable: boolean,
): Partial<DiskStatus> {
  const { liveBytes, deadBytes, nextPassMs } = totals;
  const waitingBytes = Math.min(liveBytes, waiting?.bytes ?? 0);
  const leftMs = waitingBytes > 0 ? waiting?.leftMs : undefined;
  const dueBytes = isWritable ? totals.dueBytes : 0;
  return {
    used_bytes: liveBytes + deadBytes,
    live_bytes: liveBytes - waitingBytes,
    waiting_bytes: waitingBytes,
    ...(leftMs !== undefined && { waiting_seconds: secondsOf(leftMs) }),
    dead_bytes: deadBytes,
    due_bytes: dueBytes,
    ...(dueBytes > 0 && Number.isFinite(nextPassMs) && { due_seconds: secondsOf(nextPassMs) }),
    stuck_bytes: isWritable ? totals.stuckBytes : deadBytes,
    reserved_bytes: Math.ceil(totals.reservedBytes),
  };
}

function secondsOf(timeMs: number): number {
  return Math.max(0, Math.ceil(timeMs / MS_PER_SECOND));
}

function problemOf(disk: Disk, node: NodeDisks): string | undefined {
  const stuck = node.mover.progressOf(disk)?.stuck;
  if (stuck === undefined || stuck.count === 0 || isEmptied(disk, node)) return disk.problem;
  const text = `${counted(stuck.count, 'shard')} cannot be moved yet (${stuck.reason}). Add a disk, or wait for repair.`;
  return disk.problem === undefined ? text : `${disk.problem} ${text}`;
}

/** The progress of every disk that is being emptied. */
export function movesOf(node: NodeDisks): ReplyOf<'AdminDisks'>['moves'] {
  return node.all.flatMap((disk) => {
    const progress = node.mover.progressOf(disk);
    if (progress === undefined) return [];
    const complete = isEmptied(disk, node);
    const { bytes, remainingMs } = node.mover.remainingOn(disk);
    return {
      disk: disk.id,
      complete,
      moved_shards: progress.shards,
      moved_bytes: progress.bytes,
      left_bytes: complete ? 0 : bytes,
      stuck_shards: progress.stuck.count,
      ...(!complete && remainingMs !== undefined && { eta_seconds: secondsOf(remainingMs) }),
    };
  });
}
