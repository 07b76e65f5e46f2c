// Remembers what a test has done to the disks and what the operator has forced, and finds out which shards
// each such fault has touched. Only those shards are excused, and only until they are stored again.

import { hasLeft, type Inspection } from './inspection.ts';
import { placeOf, type Disk, type ShardCopy } from './stored-shards.ts';

/** A running node finds a failed or hanging disk within this time. */
const NOTICED_WITHIN_MS = 90_000;

export interface Damage {
  readonly node: number;
  /**
   * `lost`: a disk or a directory of the node is gone, fails, or was put back to an earlier state.
   * `corrupt`: bytes have changed, which the node need not know before a scrub.
   */
  readonly kind: 'lost' | 'corrupt';
  /** The node does not run, so it must know of the loss when it next reports. */
  readonly isNodeDown?: boolean;
  /**
   * Shards may go on disappearing, as on a real disk that fails or after a flip in an index. The next damage
   * of this kind on the node ends that.
   */
  readonly isLasting?: boolean;
  readonly sparesMetadata?: boolean;
}

export interface DeclaredDamage extends Damage {
  readonly atMs: number;
  isScrubbed: boolean;
}

/** The shards on each disk. A disk that has not changed keeps its array. */
export type DiskContents = readonly (readonly ShardCopy[])[];

interface ShardName {
  readonly index: number;
  readonly node: number;
}

/** Stands for the shards that were absent at an inspection, and have been ever since. */
interface AbsentShards {
  /** They belong to the first so many writes that the checker has met. */
  readonly writes: number;
  /** The places of all other shards. */
  readonly except: Set<string>;
}

interface Loss {
  readonly cause: DeclaredDamage;
  /** The disks of the node with a second copy. A move between the disks may be about to delete it. */
  readonly otherDisks: readonly number[];
}

export class DeclaredFaults {
  readonly #isAtomic: boolean;
  readonly #damage: DeclaredDamage[] = [];
  readonly #forcedNodes = new Set<number>();
  readonly #forcedDisks: ((disk: Disk) => boolean)[] = [];
  readonly #selfCopies = new Set<string>();
  /** Numbers the writes in the order in which the checker has met them. */
  readonly #writes = new Map<string, number>();
  /** By place. */
  readonly #losses = new Map<string, Loss>();
  /** The shards that may have been stored and lost between two inspections. */
  readonly #unseenLosses = new Map<DeclaredDamage, AbsentShards>();
  /** Each write with a node on which one of its shards has lain on a draining or failing disk. */
  readonly #displaced = new Set<string>();
  #absentAtRestore: AbsentShards | undefined;
  /** These three have been declared since the last inspection. */
  #pending: DeclaredDamage[] = [];
  readonly #failingDevices = new Set<string>();
  #isRestoring = false;
  #disks: DiskContents = [];
  #last: Inspection | undefined;

  /** `isAtomic`: there is an inspection just before and just after each damage. */
  constructor(isAtomic: boolean) {
    this.#isAtomic = isAtomic;
  }

  noteDamage(damage: Damage, nowMs: number): void {
    const others = this.#pending.filter(({ node, kind }) => node !== damage.node || kind !== damage.kind);
    this.#pending = [...others, this.#declare(damage, nowMs)];
  }

  noteFailingDisk(device: string): void {
    this.#failingDevices.add(device);
  }

  noteScrubbed(node: number, startedMs: number): void {
    for (const damage of this.#damage)
      damage.isScrubbed ||= damage.node === node && !damage.isLasting && damage.atMs <= startedMs;
  }

  /** `words` are the arguments of `predastore`. */
  noteCommand(words: readonly string[]): void {
    const [group, action = '', target] = words.filter((word) => !word.startsWith('-'));
    if (group === 'recover' && words.includes('--apply')) this.noteRestore();
    if (!words.includes('--force') || !['remove', 'replace'].includes(action)) return;
    if (group === 'node') this.#forcedNodes.add(Number(target));
    if (group !== 'disk') return;
    const named = words.includes('--node') ? Number(words[words.indexOf('--node') + 1]) : undefined;
    this.#forcedDisks.push(
      ({ node, id, path }) => node === (named ?? node) && [`${id}`, path].includes(target!),
    );
  }

  /** The records of earlier writes may return, with the shards that the next inspection finds of them. */
  noteRestore(): void {
    this.#isRestoring = true;
  }

  noteSelfCopy(requestId: string): void {
    this.#selfCopies.add(requestId);
  }

  /** Call it before an inspection is judged. `inspection` is undefined while no node has a readable view. */
  findTouched(disks: DiskContents, inspection: Inspection | undefined, nowMs: number): void {
    for (const copy of this.#changed(disks)) {
      this.#noteWrite(copy.write);
      // The bit was flipped while the shard was being written, so no inspection has seen it intact.
      if (copy.isFlipped && !this.#losses.has(copy.place)) {
        const cause = this.#declare({ node: copy.disk.node, kind: 'corrupt', sparesMetadata: true }, nowMs);
        this.#losses.set(copy.place, { cause, otherDisks: [] });
      }
    }
    if (inspection !== undefined) this.#followRecords(disks, inspection, nowMs);
    for (const cause of this.#pending) {
      this.#findLosses(cause, disks, () => true);
      if (!this.#isAtomic) this.#unseenLosses.set(cause, this.#absentFrom([...this.#disks, ...disks]));
    }
  }

  /** Call it when that inspection has been judged. It ends the excuses of the shards that are back. */
  endInspection(disks: DiskContents, inspection: Inspection | undefined): void {
    for (const { place, disk, content, isLate } of this.#changed(disks)) {
      if (content === undefined || isLate) continue;
      if (this.#losses.get(place)?.otherDisks.includes(disk.id) === false) this.#losses.delete(place);
      for (const { except } of this.#unseenLosses.values()) except.add(place);
    }
    this.#disks = disks;
    if (this.#isAtomic || inspection !== undefined)
      this.#pending = this.#pending.filter((one) => one.isLasting);
    if (inspection === undefined) return;
    this.#last = inspection;
    this.#isRestoring = false;
    this.#failingDevices.clear();
  }

  /** The damage that has destroyed this shard, or the forced command that has given it up. */
  causeOf(write: string, shard: ShardName): DeclaredDamage | undefined {
    return (
      this.#losses.get(placeOf(write, shard))?.cause ??
      [...this.#unseenLosses].findLast(
        ([{ node }, absent]) => node === shard.node && this.#includes(absent, write, shard),
      )?.[0]
    );
  }

  precedesRestore(write: string): boolean {
    return this.#writes.get(write)! < (this.#absentAtRestore?.writes ?? 0);
  }

  wasAbsentAtRestore(write: string, shard: ShardName): boolean {
    return this.#absentAtRestore !== undefined && this.#includes(this.#absentAtRestore, write, shard);
  }

  /** A node with fewer disks than shards of a write may give any of these shards away. */
  isDisplaced(write: string, node: number): boolean {
    return this.#displaced.has(`${write} ${node}`);
  }

  isSelfCopy(requestId: string): boolean {
    return this.#selfCopies.has(requestId);
  }

  /** Whether the node's copies of the metadata may have damage that it need not know of at that time. */
  hasUnnoticedDamage(node: number, atMs: number): boolean {
    return this.#damage.some(
      (one) => one.node === node && !one.sparesMetadata && !mustBeKnown(one, one.atMs, atMs),
    );
  }

  #declare(damage: Damage, nowMs: number): DeclaredDamage {
    const declared = { ...damage, atMs: nowMs, isScrubbed: false };
    this.#damage.push(declared);
    return declared;
  }

  #changed(disks: DiskContents): readonly ShardCopy[] {
    return ([] as ShardCopy[]).concat(...disks.filter((copies) => !this.#disks.includes(copies)));
  }

  #noteWrite(write: string): void {
    if (!this.#writes.has(write)) this.#writes.set(write, this.#writes.size);
  }

  #followRecords(disks: DiskContents, inspection: Inspection, nowMs: number): void {
    const { records } = inspection;
    if (records !== this.#last?.records)
      for (const { record } of records.holders) for (const { write } of record.blobs) this.#noteWrite(write);
    if (this.#isRestoring) this.#absentAtRestore = this.#absentFrom(disks);
    this.#findDisplaced(disks, inspection);
    for (const disk of this.#last?.disks.filter((one) => this.#isGivenUp(one, inspection)) ?? []) {
      const cause = this.#declare({ node: disk.node, kind: 'lost', isNodeDown: true }, nowMs);
      this.#findLosses(cause, disks, ({ id }) => id === disk.id);
      this.#unseenLosses.set(cause, this.#absentFrom([...this.#disks, ...disks]));
    }
  }

  #findDisplaced(disks: DiskContents, { nodes }: Inspection): void {
    const isLeaving = (disk: Disk): boolean =>
      this.#failingDevices.has(disk.device) || nodes.some((node) => node.stateOf(disk) === 'draining');
    for (const copies of new Set([...this.#disks, ...disks]))
      if (copies[0] !== undefined && isLeaving(copies[0].disk))
        for (const { write, disk } of copies) this.#displaced.add(`${write} ${disk.node}`);
  }

  #isGivenUp(disk: Disk, { records, nodes }: Inspection): boolean {
    if (hasLeft(disk.node, records)) return this.#forcedNodes.has(disk.node);
    return this.#forcedDisks.some((names) => names(disk)) && !nodes.some((node) => node.stateOf(disk));
  }

  /** Compares the intact shards of the node with those of the last inspection. */
  #findLosses(cause: DeclaredDamage, disks: DiskContents, isConcerned: (disk: Disk) => boolean): void {
    const holders = new Map<string, readonly number[]>();
    for (const { place, disk } of intactOn(disks))
      holders.set(place, [...(holders.get(place) ?? []), disk.id]);
    for (const { place, disk } of intactOn(this.#disks)) {
      const otherDisks = holders.get(place) ?? [];
      if (disk.node === cause.node && isConcerned(disk) && !otherDisks.includes(disk.id))
        this.#losses.set(place, { cause, otherDisks });
    }
  }

  #absentFrom(disks: DiskContents): AbsentShards {
    return { writes: this.#writes.size, except: new Set(intactOn(disks).map(({ place }) => place)) };
  }

  #includes({ writes, except }: AbsentShards, write: string, shard: ShardName): boolean {
    return this.#writes.get(write)! < writes && !except.has(placeOf(write, shard));
  }
}

function intactOn(disks: DiskContents): readonly ShardCopy[] {
  return disks.flat().filter(({ content }) => content !== undefined);
}

/** Whether the node must know at `atMs` of a loss that the damage has caused at `lostMs`. */
export function mustBeKnown(damage: DeclaredDamage, lostMs: number, atMs: number): boolean {
  if (damage.kind === 'corrupt') return damage.isScrubbed;
  return damage.isNodeDown === true ? atMs >= damage.atMs : atMs >= lostMs + NOTICED_WITHIN_MS;
}
