// Decides which disks of a node mirror the metadata, and reports what they were observed to hold.
//
// Objects survive as many failed disks as they have parity shards, and the metadata has to survive the same.
// Every storage node has a view, so only a cluster with few nodes needs mirrors.
//
// Invariants:
//   1. The mirror of a held disk is neither replaced nor removed. It may be all that is left of its history.
//   2. A mirror that is no longer needed is removed only when the needed ones are current.
//   3. The shards that an outdated mirror names are kept, unless a disk needs their space.
//   4. So is the reclaim queue while a disk is held. Nothing is deleted from that disk, and only the queue
//      tells a recovery which of its shards are of deleted objects.

import { sep } from 'node:path';
import type { MirrorsStatus } from '../../../contracts/disk-status.ts';
import { pressureOf } from '../../../base/platform/space-account.ts';
import { supervise } from '../../../base/platform/task.ts';
import type { Disk } from '../../../storage/disks/disk.ts';
import type { DiskHistories } from '../history/disk-histories.ts';
import { DiskMirror, type DiskMirrorParts } from './disk-mirror.ts';

export interface MirrorsParts extends DiskMirrorParts {
  readonly disks: () => readonly Disk[];
  /** The directory with the view, and its device. */
  readonly home: { readonly path: string; readonly device: string };
  readonly cluster: () => { readonly nodes: number; readonly parity: number };
  /** A disk gets a mirror only after its description. */
  readonly histories: Pick<DiskHistories, 'isDescribed' | 'failureOf'>;
}

const SYNC_LOOK_MS = 20;

export class MetadataMirrors {
  readonly #parts: MirrorsParts;
  readonly #mirrors = new Map<Disk, DiskMirror>();

  constructor(parts: MirrorsParts) {
    this.#parts = parts;
  }

  /** Never waits for a disk. */
  tick(): void {
    const { disks, logger } = this.#parts;
    for (const [disk, mirror] of this.#mirrors) {
      if (disks().includes(disk) && disk.condition === 'ok' && !disk.isHeld) mirror.observe();
      else supervise(mirror.stop(), logger, 'closing a metadata mirror');
      if (!disks().includes(disk)) this.#mirrors.delete(disk);
    }
    this.#assign();
  }

  #assign(): void {
    const { disks } = this.#parts;
    const needed = this.#needed;
    const ranked = this.#ranked();
    // A disk whose mirror fails keeps trying, and the next one takes its place meanwhile.
    const chosen: DiskMirror[] = [];
    for (const mirror of ranked) if (chosen.filter(isWorking).length < needed) chosen.push(mirror);
    for (const mirror of chosen) mirror.maintain();
    if (chosen.filter(({ isCurrent }) => isCurrent).length < needed) return;
    for (const disk of disks().filter(({ condition, isHeld }) => condition === 'ok' && !isHeld))
      if (!chosen.includes(this.#mirrorOf(disk))) this.#mirrorOf(disk).remove();
  }

  get #needed(): number {
    const { nodes, parity } = this.#parts.cluster();
    return Math.min(Math.max(1, parity) + 1 - nodes, this.#candidates().length);
  }

  /** Undefined if the node needs no mirror, or has no disk for one. */
  get status(): MirrorsStatus | undefined {
    const needed = this.#needed;
    if (needed <= 0) return undefined;
    const current = [...this.#mirrors.values()].filter(({ isCurrent }) => isCurrent).map(({ disk }) => disk);
    const devices = new Set(current.map(({ device }) => device));
    devices.delete(this.#parts.home.device);
    const counts = { disks: current.map(({ id }) => id), separate: devices.size };
    if (current.length >= needed) return { ...counts, state: 'current' };
    const problems = this.#candidates().flatMap((disk) => this.#problemOf(disk) ?? []);
    if (this.#candidates().length - problems.length >= needed) return { ...counts, state: 'writing' };
    return { ...counts, state: 'failed', problem: problems.join('; ').slice(0, 1024) };
  }

  /** Whether replaced shards have to stay, because a mirror that a recovery would use may still name them. */
  get pausesReclaim(): boolean {
    const state = this.status?.state;
    if (state === 'writing') return true;
    const { disks } = this.#parts;
    const writable = disks().filter(({ condition }) => condition === 'ok');
    if (writable.some(({ space }) => pressureOf(space) !== 'none')) return false;
    if (disks().some(({ holdReason }) => holdReason !== undefined)) return true;
    if (state !== 'failed') return false;
    return this.#candidates().some(
      (disk) => disk.store !== undefined && disk.holdReason === undefined && this.#mirrorOf(disk).isBehind,
    );
  }

  /** Resolves when every mirror that counts as current has synced the changes that the view has now. */
  async untilSynced(): Promise<void> {
    const { clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    while ([...this.#mirrors.values()].some((mirror) => mirror.isSyncing(nowMs)))
      await clock.sleep(SYNC_LOOK_MS);
  }

  /** Where secrets of deleted KMS keys may remain once the view is free of them, as full sentences. */
  outdated(): readonly string[] {
    const { disks } = this.#parts;
    // Every failed disk of a large cluster would be named otherwise, although it never had a mirror.
    const hasMirrors = this.#needed > 0;
    return disks()
      .filter(
        (disk) =>
          (hasMirrors || disk.holdReason !== undefined || this.#parts.histories.isDescribed(disk)) &&
          this.#mirrorOf(disk).isOfEarlierView,
      )
      .map((disk) => {
        const problem = this.#problemOf(disk) ?? 'it is being replaced';
        return `Disk ${disk.id} may still have an earlier metadata mirror (${problem}).`;
      });
  }

  /** Reads the mirrors, and returns how many are damaged. Those stop counting, and are written again. */
  async scrub(signal: AbortSignal): Promise<number> {
    let damaged = 0;
    for (const mirror of [...this.#mirrors.values()]) if (await mirror.scrub(signal)) damaged += 1;
    return damaged;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#mirrors.values()].map((mirror) => mirror.stop()));
  }

  #mirrorOf(disk: Disk): DiskMirror {
    const mirror = this.#mirrors.get(disk) ?? new DiskMirror(this.#parts, disk);
    this.#mirrors.set(disk, mirror);
    return mirror;
  }

  /**
   * The active disks, except `segments` next to the view. Another directory on the same file system counts,
   * as it does for shards, but `separate` leaves it out.
   */
  #candidates(): readonly Disk[] {
    const { disks, home } = this.#parts;
    return disks().filter(
      ({ entry, path }) =>
        entry.state === 'active' && (entry.isSeparate || !path.startsWith(home.path + sep)),
    );
  }

  /** The best first: on a file system of their own, and then those that have a mirror already. */
  #ranked(): readonly DiskMirror[] {
    const usable = this.#candidates()
      .filter((disk) => disk.condition === 'ok' && this.#parts.histories.isDescribed(disk))
      .map((disk) => this.#mirrorOf(disk));
    const order = (mirror: DiskMirror): number => Number(!isWorking(mirror)) + Number(!mirror.isLive);
    usable.sort((one, other) => order(one) - order(other));
    const isSeparate = ({ disk }: DiskMirror): boolean =>
      disk.device !== this.#parts.home.device &&
      usable.find((other) => other.disk.device === disk.device)?.disk === disk;
    return [...usable.filter(isSeparate), ...usable.filter((mirror) => !isSeparate(mirror))];
  }

  #problemOf(disk: Disk): string | undefined {
    if (disk.condition !== 'ok') return `disk ${disk.id} is ${disk.condition}`;
    if (disk.holdReason !== undefined) return `disk ${disk.id} is held`;
    const mirror = this.#mirrorOf(disk);
    const failure = isWorking(mirror) ? this.#parts.histories.failureOf(disk) : mirror.failure;
    return failure && `disk ${disk.id}: ${failure}`;
  }
}

function isWorking({ isLive, failure }: DiskMirror): boolean {
  return isLive || failure === undefined;
}
