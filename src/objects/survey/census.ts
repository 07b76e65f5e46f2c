// Counts the stored data by layout and storage class, and records how well its weakest blobs are protected.
// The counts do not depend on the definitions of the classes, so they tell what any rules would move.
//
// One scan fills a census, and the changes of the view keep it current. A change of shared data, or one that
// races with the scan, can make an amount slightly wrong, so amounts serve only for progress and for room.
//
// Invariants:
//   1. A complete census has an entry for every class and layout that any record has had since its scan
//      began. What follows from the entries alone therefore never claims too much.
//   2. The protection only falls. It rises when the census of a later scan replaces this one.
//   3. Memory use depends only on the number of layouts, classes, nodes and failure domains.

import type { BlobRecord } from '../../contracts/records.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { DISK_KINDS, type DiskChoice, type DiskKind } from '../../base/core/disk-kind.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { CELL_BYTES } from '../../base/core/limits.ts';
import type { BlobUse } from '../../metadata/blobs/blob-walk.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import {
  differsOnlyInKind,
  isSameCode,
  isSameLayout,
  layoutOf,
  usesAllDisks,
  usesSameDisks,
  withFullCopies,
  type BlobLayout,
} from '../../storage/placement/blob-layout.ts';
import type { Reports } from '../../storage/placement/pool-space.ts';
import {
  classLayoutsOf,
  moveOf,
  wantedLayout,
  type PlacementRules,
  type WantedLayout,
} from '../../storage/placement/wanted-layout.ts';
import type { BlobProtection, ShardFindings } from './blob-protection.ts';

export interface Amount {
  /** Objects, archived versions and parts of open uploads. */
  readonly objects: number;
  readonly bytes: number;
}

interface Tally {
  objects: number;
  bytes: number;
}

/** Data that records of one class share counts once. A blob counts as its share of an object. */
interface ClassTally extends Tally {
  /** The bytes in blobs that fit into one data shard. Each parity shard of such a blob is as large as it. */
  smallBytes: number;
}

/** The weakest of the blobs that have one layout. */
export interface StoredProtection {
  readonly layout: BlobLayout;
  lowestParity: number;
  diskFailures: number;
  /** The fewest node failures that any of them tolerates. */
  nodeFailures: number;
}

interface Group extends StoredProtection {
  /** Whether the protection describes any blob. */
  hasShards: boolean;
  /** Every record counts. Layouts that differ only in their disks share this tally. */
  readonly code: BlobLayout & Tally;
  readonly classes: Map<string | undefined, ClassTally>;
}

export interface Protection extends Readonly<ShardFindings> {
  readonly groups: readonly Readonly<StoredProtection>[];
  readonly criticalDomains: readonly string[];
}

/** The data of one class and layout that has to move. */
interface Misplaced extends Readonly<ClassTally> {
  readonly from: BlobLayout;
  readonly to: WantedLayout;
  readonly nodeFailures: number;
}

export interface ClassMoves extends Amount {
  /** The highest parity that would be replaced; -Infinity if nothing moves. */
  readonly parity: number;
  /** By how many bytes the shards on the class's kind of disk would grow. */
  readonly growthBytes: number;
}

/** Where the shards of blobs without a kind are, in relation to one kind of disk. */
interface InPlace {
  /** The share of them that is on that kind already. */
  readonly share: number;
}

export class Census {
  readonly #groups: Group[] = [];
  readonly #findings: ShardFindings = { toMove: 0, toRestore: 0, unplaced: 0 };
  readonly #criticalDomains = new Set<string>();
  /** The shards that the scan has found on each node. Changes do not count. */
  readonly shards = new Map<NodeId, number>();
  /** The scan has counted the writes up to this one. Undefined: all. */
  position: string | undefined = '';
  /** The view was replaced after the scan began, so the census has missed changes. */
  isOutdated = false;

  get isComplete(): boolean {
    return this.position === undefined && !this.isOutdated;
  }

  get layouts(): readonly BlobLayout[] {
    return this.#groups.map(({ layout }) => layout);
  }

  /** The codes that are in use, the narrowest first. An object that has two codes counts for both. */
  get codes(): readonly (BlobLayout & Amount)[] {
    return [...new Set(this.#groups.map(({ code }) => code))]
      .filter(({ objects, bytes }) => objects > 0 && bytes > 0)
      .sort((a, b) => a.k - b.k || a.m - b.m);
  }

  get protection(): Protection {
    const groups = this.#groups.filter(({ hasShards }) => hasShards);
    return { ...this.#findings, groups, criticalDomains: [...this.#criticalDomains].sort() };
  }

  misplaced(rules: PlacementRules): readonly Misplaced[] {
    return this.#groups.flatMap(({ layout: from, nodeFailures, classes }) =>
      [...classes].flatMap(([storageClass, tally]) => {
        const to = moveOf(rules, storageClass, from);
        return to === undefined ? [] : { from, to, nodeFailures, ...tally };
      }),
    );
  }

  /** Whether it has a layout that no new blob gets, and that no stored blob keeps. */
  hasReplacedLayout(rules: PlacementRules): boolean {
    const applied = classLayoutsOf(rules).flatMap(({ name, pending }) => (pending === true ? [] : name));
    return this.#groups.some(({ layout, classes }) =>
      [...applied, ...classes.keys()].every((name) => moveOf(rules, name, layout) !== undefined),
    );
  }

  /** What would be copied to the layout that `rules` give this class. By default, no shard stays. */
  movesTo(rules: PlacementRules, storageClass: string | undefined, inPlace?: InPlace): ClassMoves {
    const { name } = wantedLayout(rules, storageClass);
    const moving = this.misplaced(rules).flatMap(({ from, to, ...tally }) => {
      const isThere = usesAllDisks(to) || usesSameDisks(from, to);
      const there = isThere ? 1 : Number(usesAllDisks(from)) * (inPlace?.share ?? 0);
      const form = withFullCopies(to, from.fullCopy);
      const share = inPlace !== undefined && differsOnlyInKind(from, form) ? 1 - there : 1;
      if (to.name !== name || share === 0) return [];
      const growth = shardBytesOf(tally, form) - there * shardBytesOf(tally, from);
      return { objects: share * tally.objects, bytes: share * tally.bytes, parity: from.m, growth };
    });
    return {
      ...totalOf(moving),
      parity: Math.max(...moving.map(({ parity }) => parity)),
      growthBytes: sumOf(moving, ({ growth }) => growth),
    };
  }

  /** Estimates the share for these disks from the used space that blobs with a kind do not explain. */
  inPlaceOn({ diskKind }: DiskChoice, { reports }: { readonly reports: Reports }): InPlace {
    const disks = [...reports.values()].flatMap((status) => status?.disks ?? []);
    const unexplainedOn = (kind: DiskKind | undefined): number => {
      const named = this.#groups.filter(({ layout }) => kind !== undefined && layout.diskKind === kind);
      const shards = named.flatMap(({ layout, classes }) =>
        [...classes.values()].map((tally) => shardBytesOf(tally, layout)),
      );
      const used = sumOf(disks, (disk) => (disk.kind === kind ? disk.used_bytes : 0));
      return Math.max(0, used - sumOf(shards, (bytes) => bytes));
    };
    const share = unexplainedOn(diskKind) / Math.max(1, sumOf([...DISK_KINDS, undefined], unexplainedOn));
    return { share };
  }

  addRecord(blobs: readonly BlobRecord[], sign = 1): void {
    const counted: Tally[] = [];
    for (const blob of blobs) {
      const { code } = this.#groupOf(blob);
      code.bytes += sign * blob.size;
      if (counted.includes(code)) continue;
      code.objects += sign;
      counted.push(code);
    }
  }

  /** The sign 0 only makes the entry. */
  addUse({ blob, storageClass, objects }: BlobUse, sign = 1): void {
    const { classes } = this.#groupOf(blob);
    const tally = classes.get(storageClass) ?? { objects: 0, bytes: 0, smallBytes: 0 };
    if (sign >= 0) classes.set(storageClass, tally);
    tally.objects += sign * objects;
    tally.bytes += sign * blob.size;
    if (blob.size <= CELL_BYTES) tally.smallBytes += sign * blob.size;
  }

  /** The records that share a blob may place a shard differently. It then counts on each of those nodes. */
  addShards(variants: readonly BlobRecord[]): void {
    for (const [at, { nodes }] of variants.entries())
      for (const [index, node] of nodes.entries())
        if (variants.findIndex((other) => other.nodes[index] === node) === at)
          this.shards.set(node, (this.shards.get(node) ?? 0) + 1);
  }

  addProtection(blob: BlobRecord, protection: BlobProtection): void {
    if (blob.size === 0) return;
    const group = this.#groupOf(blob);
    group.hasShards = true;
    group.lowestParity = Math.min(group.lowestParity, protection.parity);
    group.diskFailures = Math.min(group.diskFailures, protection.diskFailures);
    group.nodeFailures = Math.min(group.nodeFailures, protection.nodeFailures);
    this.#findings.toMove += protection.toMove;
    this.#findings.toRestore += protection.toRestore;
    this.#findings.unplaced += protection.unplaced;
    for (const domain of protection.criticalDomains) this.#criticalDomains.add(domain);
  }

  /** `added` and `released` must include the blobs that stay in the record with another class or layout. */
  noteChange({ before, after, classBefore, classAfter, added, released }: BlobChange): void {
    this.addRecord(before, -this.#weightOf(before[0]));
    this.addRecord(after, this.#weightOf(after[0]));
    for (const blob of released) {
      const weight = this.#weightOf(blob);
      if (weight > 0) this.addUse({ blob, storageClass: classBefore, objects: 1 / before.length }, -weight);
    }
    for (const blob of added)
      this.addUse({ blob, storageClass: classAfter, objects: 1 / after.length }, this.#weightOf(blob));
    // A copy adds no blob, but it may be the first record of its class with this layout.
    if (added.length < after.length)
      for (const blob of after) this.addUse({ blob, storageClass: classAfter, objects: 0 }, 0);
  }

  /** A change counts only behind the scan, which finds the result of the others. */
  #weightOf(blob: BlobRecord | undefined): number {
    return Number(blob !== undefined && (this.position === undefined || blob.write <= this.position));
  }

  #groupOf(blob: BlobLayout): Group {
    for (const group of this.#groups) if (isSameLayout(group.layout, blob)) return group;
    const { k, m, fullCopy } = blob;
    const similar = this.#groups.find(({ code }) => isSameCode(code, blob) && code.fullCopy === fullCopy);
    const group: Group = {
      layout: layoutOf(blob),
      lowestParity: m,
      diskFailures: m,
      nodeFailures: m,
      hasShards: false,
      code: similar?.code ?? { k, m, ...(fullCopy && { fullCopy }), objects: 0, bytes: 0 },
      classes: new Map(),
    };
    this.#groups.push(group);
    return group;
  }
}

/** Is zero only without any amount, however far the amounts have drifted. */
export function totalOf(amounts: readonly Amount[]): Amount {
  const total = (field: keyof Amount): number =>
    Math.max(Math.sign(amounts.length), Math.round(sumOf(amounts, (amount) => amount[field])));
  return { objects: total('objects'), bytes: total('bytes') };
}

function shardBytesOf({ bytes, smallBytes }: ClassTally, { k, m }: BlobLayout): number {
  return smallBytes * (1 + m) + ((bytes - smallBytes) * (k + m)) / k;
}
