// The durability checker. It computes from the disks themselves how many failures each stored byte survives,
// and uses none of the product's logic for placement, protection or health.
//
// It runs against real processes (real-files.ts) and in the simulation. A test declares what it damages, and
// each assertion throws an error that names the objects, blobs, shards and disks.

import type { ClassSettings } from '../../../src/contracts/storage-classes.ts';
import { ClassHistory } from './class-history.ts';
import { DeclaredFaults, type Damage } from './declared-faults.ts';
import { Inspector, type Inspection } from './inspection.ts';
import type { NodeSource } from './machine-reader.ts';
import { protectionProblems } from './protection-check.ts';
import { garbageOf, incompleteBlobsOf, unreadableObjectsOf, type UnreadableObject } from './quiet-check.ts';
import { ShardHistory } from './shard-history.ts';
import { blobText, holderText, UNITS, type Survival } from './survival.ts';
import { awaitedProblems, verdictProblems, type Health } from './verdict-check.ts';

const PROBLEMS_SHOWN = 5;
/** Running nodes move shards while their files are read, so a problem must show in each of these attempts. */
const ATTEMPTS_ON_RUNNING_NODES = 3;

export interface CheckerOptions {
  /** The storage nodes that exist now. */
  readonly nodes: () => readonly NodeSource[];
  readonly nowMs: () => number;
  /** The erasure code of the configuration file, which applies until the cluster has a record. */
  readonly configured?: ClassSettings;
  /** As in the simulation, no file changes during an inspection, and two of them enclose each damage. */
  readonly isAtomic?: boolean;
  /** No two contents that the clients write have the same size. */
  readonly hasUniqueSizes?: boolean;
}

/** An entry of `predastore lost list --json`. */
export interface ListedObject {
  readonly bucket: string;
  readonly key: string;
  readonly version_id?: string | undefined;
  readonly held_by?: string;
  readonly state: string;
}

export class DurabilityChecker {
  readonly #options: CheckerOptions;
  readonly #inspector = new Inspector();
  readonly #faults: DeclaredFaults;
  readonly #classes = new ClassHistory();
  readonly #history: ShardHistory;
  #last: { readonly inspection: Inspection; readonly atMs: number } | undefined;
  /** The furthest position of the current stream that any view has had. */
  #furthest = 0;
  /** Protection is lowered only once, so a caller that retries would otherwise miss it. */
  readonly #violations: string[] = [];

  constructor(options: CheckerOptions) {
    this.#options = options;
    this.#faults = new DeclaredFaults(options.isAtomic === true);
    this.#history = new ShardHistory(this.#faults, this.#classes);
  }

  /** Call it with the damage, before or after it, and with no assertion in between. */
  noteDamage(damage: Damage): void {
    this.#faults.noteDamage(damage, this.#options.nowMs());
    this.#inspector.forget((node) => node === damage.node);
  }

  /** This `Disk.device` refuses or delays calls now. Its shards may move to worse places, but not vanish. */
  noteFailingDisk(device: string): void {
    this.#faults.noteFailingDisk(device);
  }

  /** A scrub that began at that time has read all shards of the node. */
  noteScrubbed(node: number, startedMs: number): void {
    this.#faults.noteScrubbed(node, startedMs);
  }

  /** Call it before the command runs, with the arguments of `predastore`. */
  noteOperatorCommand(words: readonly string[]): void {
    this.#faults.noteCommand(words);
  }

  /** The record that this request writes may be that of an object that was copied onto itself. */
  noteSelfCopy(requestId: string): void {
    this.#faults.noteSelfCopy(requestId);
  }

  /** Inspects the disks. No object may survive fewer failures than at the last inspection. */
  checkProtection(): void {
    const nowMs = this.#options.nowMs();
    let attempts = this.#options.isAtomic === true ? 1 : ATTEMPTS_ON_RUNNING_NODES;
    for (;;) {
      const inspection = this.#inspector.inspect(this.#options.nodes());
      const { shards } = this.#inspector;
      if (inspection !== undefined && this.#hasGoneBack(inspection)) this.#faults.noteRestore();
      this.#faults.findTouched(shards, inspection, nowMs);
      if (inspection === undefined) return this.#faults.endInspection(shards, inspection);
      this.#classes.note(inspection.records.cluster ?? this.#options.configured, nowMs);
      const problems = this.#compare(inspection);
      if (problems.length > 0 && (attempts -= 1) > 0) continue;
      const isSameStream = inspection.stream === this.#last?.inspection.stream;
      this.#furthest = Math.max(isSameStream ? this.#furthest : 0, inspection.applied);
      this.#last = { inspection, atMs: nowMs };
      this.#violations.push(...problems, ...this.#history.note(inspection, nowMs));
      this.#faults.endInspection(shards, inspection);
      return this.#fail(this.#violations);
    }
  }

  /**
   * The verdict must not claim more than the disks show. Only what an inspection had seen by `askedAtMs`
   * counts against it, so call `checkProtection` before the question.
   */
  checkVerdict(health: Health, askedAtMs: number, downNodes: readonly number[] = []): void {
    const evidence = { history: this.#history, faults: this.#faults, classes: this.#classes };
    const inspection = this.#inspect();
    if (inspection === undefined) return;
    this.#fail(verdictProblems({ health, askedAtMs, downNodes }, { inspection, ...evidence }));
  }

  /** These shards must be intact now, whether or not a record names them. */
  checkDurable(shards: readonly { readonly write: string; readonly index: number }[]): void {
    const disks = this.#last!.inspection.nodes.flatMap((node) => node.shards());
    for (const { write, index } of shards)
      if (
        !disks.some((copies) =>
          copies.some((one) => one.write === write && one.index === index && one.content),
        )
      )
        this.#fail([`Shard ${index} of blob ${write} was acknowledged before it was durable`]);
  }

  /** A command that waits for the cluster has succeeded. `words` are the arguments of `predastore`. */
  checkAwaited(words: readonly string[], startedMs: number): void {
    const evidence = { history: this.#history, faults: this.#faults, classes: this.#classes };
    const inspection = this.#inspect();
    if (inspection !== undefined) this.#fail(awaitedProblems(words, startedMs, { inspection, ...evidence }));
  }

  unreadableObjects(): readonly UnreadableObject[] {
    return unreadableObjectsOf(this.#inspectRecords());
  }

  /** With all nodes up and no client at work, the list must name every lost object, and no intact one. */
  checkLostList(listed: readonly ListedObject[]): void {
    const unreadable = this.unreadableObjects();
    const isSame = (object: UnreadableObject, { bucket, key, version_id: version }: ListedObject): boolean =>
      object.bucket === bucket && object.key === key && object.versionId === version;
    const { leftovers, markedKeys } = this.#inspectRecords().records;
    const isUnfounded = (entry: ListedObject): boolean =>
      entry.state === 'lost' &&
      !unreadable.some((object) => isSame(object, entry)) &&
      !(entry.held_by === 'snapshot' && markedKeys.has(entry.key)) &&
      // The record of a deleted snapshot is listed until it is released. A part without its upload has no key.
      !leftovers.some(({ key }) => key === entry.key || key === '');
    this.#fail([
      ...unreadable
        .filter((object) => object.isCertain && !listed.some((entry) => isSame(object, entry)))
        .map(({ text }) => `"lost list" omits a lost object: ${text}`),
      ...listed
        .filter(isUnfounded)
        .map((entry) => `"lost list" names an object that has enough shards: ${JSON.stringify(entry)}`),
    ]);
  }

  /** What a cluster without faults and clients has yet to rebuild or to free. */
  unfinishedWork(): readonly string[] {
    const inspection = this.#inspectRecords();
    return [...incompleteBlobsOf(inspection, this.#history), ...garbageOf(inspection)];
  }

  /** The blobs that have fewer data shards than their class asks for, although they are no full copies. */
  narrowedBlobs(): readonly string[] {
    return this.#inspectRecords().objects.flatMap(({ holder, blobs }) => {
      const { k = 1 } = this.#classes.current(holder.storageClass) ?? {};
      const narrowed = blobs.filter(({ record }) => record.k < k && record.fullCopy !== true);
      return narrowed.map((blob) => `${holderText(holder)} has ${blobText(blob)}`);
    });
  }

  /** Verifies every byte again. Every blob must have all its shards, and no other shard may remain. */
  checkQuiet(): void {
    this.#inspector.forget(() => true);
    this.#fail(this.unfinishedWork());
  }

  /** The failures that every object survives, and the disks that may fail before the metadata is lost. */
  survival(): Survival & { readonly objects: number; readonly metadataDisks: number } {
    const { objects, nodes, stream, records } = this.#inspectRecords();
    const blobs = objects.flatMap((object) => object.blobs);
    const lowest = UNITS.map((unit) => [
      unit,
      blobs.reduce((least, { survives }) => Math.min(least, survives[unit]), Infinity),
    ]);
    const newest = records.holders.reduce((most, { revision }) => Math.max(most, revision), 0);
    const copies = nodes
      .flatMap((node) => node.metadataCopies())
      .filter((copy) => copy.stream === stream && copy.applied >= newest);
    const metadataDisks = new Set(copies.map(({ device }) => device)).size - 1;
    return { ...Object.fromEntries(lowest), objects: objects.length, metadataDisks };
  }

  #hasGoneBack({ stream, applied }: Inspection): boolean {
    const before = this.#last?.inspection;
    return before !== undefined && (stream !== before.stream || applied < before.applied);
  }

  #compare(after: Inspection): readonly string[] {
    if (this.#last === undefined) return [];
    const { inspection: before, atMs: beforeMs } = this.#last;
    const isRestored =
      after.stream !== before.stream || Math.min(before.applied, after.applied) < this.#furthest;
    const parts = { faults: this.#faults, classes: this.#classes, history: this.#history };
    const { hasUniqueSizes, isAtomic } = this.#options;
    return protectionProblems({ before, beforeMs, after, isRestored, hasUniqueSizes, isAtomic, ...parts });
  }

  /** Undefined while no node has a readable view. */
  #inspect(): Inspection | undefined {
    const before = this.#last;
    this.checkProtection();
    return this.#last === before ? undefined : this.#last?.inspection;
  }

  #inspectRecords(): Inspection {
    const inspection = this.#inspect();
    if (inspection === undefined) throw new Error('No node has a readable view of the metadata');
    return inspection;
  }

  #fail(problems: readonly string[]): void {
    if (problems.length === 0) return;
    const more = problems.length - PROBLEMS_SHOWN;
    const damage = this.#last?.inspection.nodes.flatMap((node) => node.damage) ?? [];
    const lines = [
      ...problems.slice(0, PROBLEMS_SHOWN),
      ...(more > 0 ? [`There are ${more} more such problems.`] : []),
      ...damage.slice(-PROBLEMS_SHOWN).map((reason) => `Could not decode ${reason}`),
    ];
    throw new Error(lines.join('\n'));
  }
}
