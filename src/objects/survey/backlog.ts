// Knows which records of the cluster have blobs that are not stored as one set of rules asks.
//
// A record enters a queue as soon as a scan or a change shows it misplaced. It leaves only after a check
// against the view, so a change that is announced twice, or whose transaction fails, does no harm. The census
// estimates what a queue has no room for, and a pass finds those records by walking the view.
//
// Invariants:
//   1. While `isComplete`, every record with a misplaced blob is in a queue, or its queue has overflowed.
//   2. An overflow ends only with a whole scan that began after it, and during which the queue had room.
//   3. Each record is judged by its own class, whichever other records share its blobs.
//   4. Memory use is bounded by the limit of each queue.

import type { BlobRecord } from '../../contracts/records.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import { Barrier } from '../../metadata/log/barrier.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { isSameLayout, layoutKey, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import { toleranceOf } from '../../storage/placement/blob-tolerance.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import {
  knowsClasses,
  moveOf,
  type PlacementRules,
  type WantedLayout,
} from '../../storage/placement/wanted-layout.ts';
import { totalOf, type Amount, type Census } from './census.ts';
import { MoveQueue } from './move-queue.ts';

/** The limit of each queue. */
const RECORDS_MAX = 20_000;
/** An estimate that is too high would never call for a scan, so this many walks of passes do. */
const WALKS_PER_SCAN = 2;

interface BacklogParts {
  readonly ledger: MetadataPlane['blobs'];
  readonly ring: PlacementRing;
  readonly census: () => Census | undefined;
  readonly stopping: AbortSignal;
  readonly recordsMax: number | undefined;
}

/** The work for one destination. */
export interface Moves extends Readonly<Pick<MoveQueue, 'destination' | 'raisesParity' | 'nodeFailures'>> {
  /** Data that records of one class share counts once. */
  readonly remaining: Amount;
  readonly hasUntried: boolean;
  /** What finds the records that the queue lacks: a scan if they will fit, or else the walk of a pass. */
  readonly needs: 'scan' | 'walk' | undefined;
}

/** Whether the nodes can take shards for this destination now. */
export type IsOpen = (destination: WantedLayout) => boolean;

export class Backlog {
  readonly rules: PlacementRules;
  isComplete = false;
  /** The walks that passes have finished since the last scan. */
  walks = 0;
  /** Checks the records that have entered a queue, or have changed there, before the call. */
  readonly checks = new Barrier(() => runInSlices(this.#check()));
  readonly #parts: BacklogParts;
  readonly #recordsMax: number;
  readonly #queues = new Map<string, MoveQueue>();
  /** The subjects of those records. Each gets a new mark whenever it changes. */
  readonly #unchecked = new Map<string, symbol>();
  #scansBegun = 0;
  /** The scans that had begun when a misplaced record last changed, unless a later one has ended. */
  #movedAt: number | undefined;

  constructor(parts: BacklogParts, rules: PlacementRules) {
    this.rules = rules;
    this.#parts = parts;
    this.#recordsMax = parts.recordsMax ?? RECORDS_MAX;
  }

  get work(): readonly Moves[] {
    return [...this.#queues.values()].filter(({ hasWork }) => hasWork).map((queue) => this.#movesOf(queue));
  }

  /** All of `work`. Until a class is defined, every copy counts, as in the codes of the census. */
  get remaining(): Amount {
    const { work, rules } = this;
    if (work.length === 0 || knowsClasses(rules)) return totalOf(work.map((one) => one.remaining));
    const others =
      this.#parts.census()?.codes.filter((code) => moveOf(rules, undefined, code) !== undefined) ?? [];
    return totalOf([totalOf(others)]);
  }

  /** Only a scan ends an overflow, or lets the verdict forget a layout that has been replaced. */
  get isScanDue(): boolean {
    const { work, rules } = this;
    if (!this.isComplete || this.walks >= WALKS_PER_SCAN) return true;
    if (work.length > 0 || this.#movedAt === undefined) return work.some(({ needs }) => needs === 'scan');
    return this.#parts.census()?.hasReplacedLayout(rules) === true;
  }

  /** Takes over from a scan that has not shown its records to this backlog. */
  adopt(census: Census): void {
    if (this.isComplete || !census.isComplete) return;
    for (const { from, to, nodeFailures } of census.misplaced(this.rules)) {
      const queue = this.#queueTo(to, from);
      queue.noteTolerance(nodeFailures);
      queue.overflowedAt ??= 0;
    }
    this.isComplete = true;
  }

  /** Returns the function to call once the scan has shown every record to `noteRecord`. */
  beginScan(): () => void {
    const earlier = this.#scansBegun;
    const unlessEarlier = (at: number | undefined): number | undefined =>
      (at ?? 0) > earlier ? at : undefined;
    this.#scansBegun += 1;
    return () => {
      for (const queue of this.#queues.values()) queue.overflowedAt = unlessEarlier(queue.overflowedAt);
      this.#movedAt = unlessEarlier(this.#movedAt);
      this.walks = 0;
      this.isComplete = true;
    };
  }

  noteRecord(record: ScannedRecord): void {
    for (const [queue, blobs] of this.#misplacedOf(record))
      if (!queue.records.has(record.subject) && this.#put(queue, record, blobs))
        this.#unchecked.set(record.subject, Symbol());
  }

  noteChange(subject: string, { before, after, classBefore, classAfter }: BlobChange): void {
    for (const { records } of this.#queues.values())
      if (records.has(subject)) this.#unchecked.set(subject, Symbol());
    if (this.#misplacedOf({ subject, blobs: before, storageClass: classBefore }).size > 0)
      this.#movedAt = this.#scansBegun;
    this.noteRecord({ subject, blobs: after, storageClass: classAfter });
  }

  noteNewView(): void {
    this.isComplete = false;
    for (const { records } of this.#queues.values())
      for (const subject of records.keys()) this.#unchecked.set(subject, Symbol());
  }

  /** The untried records for the open destinations, or all that are queued for them. */
  take(isOpen: IsOpen, all: boolean): readonly string[] {
    const open = [...this.#queues.values()].filter(
      ({ untried, destination }) => (all || untried.size > 0) && isOpen(destination),
    );
    // In this order, the parts of an upload follow each other.
    return [...new Set(open.flatMap((queue) => queue.take(all)))].sort();
  }

  #movesOf(queue: MoveQueue): Moves {
    const { destination, raisesParity, nodeFailures, total, records, untried } = queue;
    const moves = { destination, raisesParity, nodeFailures, hasUntried: untried.size > 0 };
    if (queue.overflowedAt === undefined) return { remaining: totalOf([total]), needs: undefined, ...moves };
    const misplaced = this.#parts.census()?.misplaced(this.rules) ?? [];
    const counted = totalOf(misplaced.filter(({ from, to }) => this.#queueTo(to, from) === queue));
    const remaining = totalOf([counted.bytes > total.bytes ? counted : total]);
    const fits = Math.max(records.size, remaining.objects) <= this.#recordsMax / 2;
    return { remaining, needs: fits ? 'scan' : 'walk', ...moves };
  }

  /** Returns false if the queue has no room. `counted` are those of the blobs that count for the record. */
  #put(queue: MoveQueue, record: ScannedRecord, blobs: readonly BlobRecord[], counted = blobs): boolean {
    // The verdict subtracts the nodes that lack shards.
    for (const blob of blobs)
      queue.noteTolerance(toleranceOf(blob, this.#parts.ring, { nodes: blob.nodes }).nodes);
    const hasRoom = queue.records.size < this.#recordsMax;
    const objects = counted.length / record.blobs.length;
    if (hasRoom) queue.add(record.subject, { objects, bytes: sumOf(counted, ({ size }) => size) });
    else queue.overflowedAt = this.#scansBegun;
    return hasRoom;
  }

  *#check(): Steps {
    const { ledger, stopping } = this.#parts;
    for (const [subject, mark] of [...this.#unchecked]) {
      if (stopping.aborted) return;
      const record = ledger.recordAt(subject) ?? { subject, blobs: [] };
      const moves = [];
      for (const [queue, blobs] of this.#misplacedOf(record))
        moves.push({ queue, blobs, counted: yield* countedBlobs(ledger, record, blobs) });
      if (this.#unchecked.get(subject) !== mark) continue;
      this.#unchecked.delete(subject);
      for (const queue of this.#queues.values()) queue.delete(subject);
      for (const { queue, blobs, counted } of moves) this.#put(queue, record, blobs, counted);
      yield;
    }
  }

  #misplacedOf({ blobs, storageClass }: ScannedRecord): ReadonlyMap<MoveQueue, readonly BlobRecord[]> {
    const misplaced = new Map<MoveQueue, BlobRecord[]>();
    let judged: BlobLayout | undefined;
    let queue: MoveQueue | undefined;
    for (const blob of blobs) {
      // Up to 10,000 blobs of a record mostly have one layout.
      if (judged === undefined || !isSameLayout(judged, blob)) {
        const destination = moveOf(this.rules, storageClass, blob);
        queue = destination && this.#queueTo(destination, blob);
        judged = blob;
      }
      if (queue !== undefined && misplaced.get(queue)?.push(blob) === undefined) misplaced.set(queue, [blob]);
    }
    return misplaced;
  }

  #queueTo(destination: WantedLayout, from: BlobLayout): MoveQueue {
    const raisesParity = from.m < destination.m;
    const key = `${destination.name} ${layoutKey(destination)} ${raisesParity}`;
    const queue = this.#queues.get(key) ?? new MoveQueue(destination, raisesParity);
    this.#queues.set(key, queue);
    return queue;
  }
}

/**
 * Those of the blobs that count for the record. A shared blob counts for its first holder, and for every
 * holder of another class than that one. The result may thus be too high, but needs no list of all holders.
 */
function* countedBlobs(
  ledger: MetadataPlane['blobs'],
  { subject, storageClass }: ScannedRecord,
  blobs: readonly BlobRecord[],
): Steps<readonly BlobRecord[]> {
  const counts = new Map([[subject, true]]);
  const counted: BlobRecord[] = [];
  for (const blob of blobs) {
    const [first = subject] = ledger.holders(blob.write);
    if (!counts.has(first)) counts.set(first, ledger.recordAt(first)?.storageClass !== storageClass);
    if (counts.get(first) === true) counted.push(blob);
    yield;
  }
  return counted;
}
