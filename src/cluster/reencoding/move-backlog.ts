// Knows which records of the cluster have blobs that are not stored as their storage class asks. It holds no
// lasting state: one scan of the view fills it, and the changes of the view keep it current.
//
// The scan and the changes only name candidates. Each candidate is then checked against the view, so a change
// that is announced twice, or whose transaction fails, does no harm.
//
// Invariants:
//   1. While `isComplete`, every record with a misplaced blob is in a queue, in its excess, or about to be
//      checked.
//   2. Each record is judged by its own class, whichever other records share its blobs.
//   3. Memory use is bounded. Changes above the limit are dropped, and another scan replaces them.

import type { BlobRecord } from '../../contracts/records.ts';
import type { DiskKind, DiskChoice } from '../../base/core/disk-kind.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { uploadIdOfPart } from '../../metadata/subjects.ts';
import { nodeFailuresTolerated } from '../../storage/placement/spread.ts';
import type { ScanThrottle } from '../../base/scheduler/scan-throttle.ts';
import { countedBlobs } from './class-census.ts';
import type { Amount } from './code-census.ts';
import type { CounterParts } from './code-counter.ts';
import { layoutKey } from '../../storage/placement/blob-layout.ts';
import { moveOf, type WantedLayout, type PlacementRules } from '../../storage/placement/wanted-layout.ts';
import { MoveQueue } from './move-queue.ts';
import { SlowCount } from './slow-count.ts';

/** The limit of each queue, and of the candidates that changes have named. */
const RECORDS_MAX = 20_000;
const SHORT_UPDATE_MS = 250;

export interface BacklogParts extends CounterParts {
  readonly metadata: Pick<MetadataPlane, 'blobs' | 'viewProblem'>;
  readonly backlogRecordsMax?: number;
}

/** Whether the nodes can take shards for this destination now. */
type IsOpen = (destination: WantedLayout) => boolean;

/** The misplaced blobs of one record for one queue. */
interface Move {
  readonly queue: MoveQueue;
  readonly amount: Amount;
  readonly nodeFailures: number;
}

export class MoveBacklog {
  readonly rules: PlacementRules;
  readonly #ledger: MetadataPlane['blobs'];
  readonly #metadata: BacklogParts['metadata'];
  readonly #onFailure: (error: unknown) => Promise<void>;
  readonly #clock: Clock;
  readonly #recordsMax: number;
  readonly #closed = new AbortController();
  readonly #throttle: ScanThrottle;
  readonly #queues = new Map<string, MoveQueue>();
  readonly #scans: SlowCount<void>;
  /** The kinds of disk that the scan and the checks have seen, since nothing was last left to move. */
  readonly #kinds = new Set<DiskKind | undefined>();
  readonly #endWatch: () => void;
  /** The changes of the transaction in progress. */
  #unsettled: (readonly [string, BlobChange])[] = [];
  #candidates = new Set<string>();
  /** The record that is being checked counts as queued, so that a change meanwhile has it checked again. */
  #checking: string | undefined;
  #updating: Promise<void> | undefined;
  #isScanning = false;
  #isScanDue = true;
  #hasLostChanges = false;
  isComplete = false;

  constructor(parts: BacklogParts, rules: PlacementRules, onFailure: (error: unknown) => Promise<void>) {
    this.rules = rules;
    this.#metadata = parts.metadata;
    this.#onFailure = onFailure;
    this.#ledger = parts.metadata.blobs;
    this.#clock = parts.clock;
    this.#recordsMax = parts.backlogRecordsMax ?? RECORDS_MAX;
    this.#throttle = parts.scheduler.scanThrottle(this.#closed.signal);
    this.#scans = new SlowCount(parts.clock, () => this.#scan().finally(() => (this.#isScanning = false)));
    this.#endWatch = this.#ledger.changes.watch({
      onChange: (subject, change) => void this.#unsettled.push([subject, change]),
      onSettled: () => this.#noteChanges(),
      onReplaced: () => this.#noteLoss(),
    });
  }

  /** Those that have work. */
  get queues(): readonly MoveQueue[] {
    return [...this.#queues.values()].filter(({ hasWork }) => hasWork);
  }

  /** How long a pass takes to find its work. */
  get searchMs(): number {
    return this.queues.some(({ hasExcess }) => hasExcess) ? this.#scans.tookMs : 0;
  }

  /** Whether a blob may still have this kind of disk, even if no definition names it any more. */
  mayHave({ diskKind }: DiskChoice): boolean {
    return !this.isComplete || this.#kinds.has(diskKind);
  }

  /** Scans the view if that is due, and checks the candidates. Joins a running update. Never rejects. */
  update(): Promise<void> {
    this.#updating ??= this.#update()
      .catch(this.#onFailure)
      .finally(() => (this.#updating = undefined));
    return this.#updating;
  }

  /** Starts an update unless one is running, and gives a short one the time to end. */
  async poll(): Promise<void> {
    if (this.#updating === undefined) await settledWithin(this.#clock, SHORT_UPDATE_MS, this.update());
  }

  /** Lets the running scan, or the next one, take half of the event loop. */
  expedite(): void {
    this.#throttle.expedite();
  }

  /**
   * The records for a pass, in pages: the untried ones, or with `all` every one that has a misplaced blob.
   * Recent changes do not wait for the end of a scan.
   */
  *records(isOpen: IsOpen, all: boolean): Generator<readonly ScannedRecord[], void> {
    yield* this.#queuedRecords(isOpen, all);
    if (!all || !this.queues.some(({ hasExcess, destination }) => hasExcess && isOpen(destination))) return;
    for (const page of this.#ledger.records()) {
      yield page;
      yield* this.#queuedRecords(isOpen, false);
    }
    this.#isScanDue = true;
    this.expedite();
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#endWatch();
    await this.#updating;
  }

  *#queuedRecords(isOpen: IsOpen, all: boolean): Generator<readonly ScannedRecord[], void> {
    const open = this.queues.filter((queue) => (all || queue.hasUntried) && isOpen(queue.destination));
    // In this order, the parts of an upload follow each other.
    yield* this.#ledger.recordsAt([...new Set(open.flatMap((queue) => queue.take(all)))].sort());
  }

  #noteChanges(): void {
    if (this.#unsettled.length === 0) return;
    const changes = this.#unsettled;
    this.#unsettled = [];
    for (const [subject, change] of changes) {
      if (change.keepsWrites && change.classBefore === change.classAfter) continue;
      if (!this.#isQueued(subject)) {
        this.#reduceExcess(change);
        if (!this.#addsMisplaced(subject, change)) continue;
      }
      if (this.#candidates.size < this.#recordsMax) this.#candidates.add(subject);
      else this.#noteLoss();
    }
  }

  /** False for an ordinary write or deletion. The change of a part does not show its class. */
  #addsMisplaced(subject: string, { before, after, classBefore, classAfter }: BlobChange): boolean {
    if (uploadIdOfPart(subject) !== undefined) return after.length > 0;
    // An append keeps up to 10,000 blobs that need no check.
    const kept = new Set(classBefore === classAfter ? before.map(({ write }) => write) : []);
    return after.some((blob) => !kept.has(blob.write) && moveOf(this.rules, classAfter, blob) !== undefined);
  }

  #reduceExcess({ released, before, classBefore }: BlobChange): void {
    for (const blob of released)
      this.#queueOf(classBefore, blob)?.reduceExcess({ objects: 1 / before.length, bytes: blob.size });
  }

  #noteLoss(): void {
    this.isComplete = false;
    this.#hasLostChanges = true;
    this.#isScanDue = true;
  }

  async #update(): Promise<void> {
    if (this.#closed.signal.aborted || this.#metadata.viewProblem !== undefined) return;
    // An excess is only an estimate, so it is counted again.
    const isDue = this.#isScanDue || (this.#scans.isOld && this.queues.some(({ hasExcess }) => hasExcess));
    if (isDue && this.#scans.hasRested) await this.#scans.run();
    await this.#checkCandidates([]);
    const isPending = this.rules.storageClasses?.some(({ pending }) => pending) === true;
    if (this.isComplete && this.queues.length === 0 && !isPending) this.#kinds.clear();
  }

  async #scan(): Promise<void> {
    await this.#ledger.catchUp();
    const mayBeOutdated = this.isComplete ? [] : this.queues.flatMap(({ subjects }) => subjects);
    this.#hasLostChanges = false;
    this.#isScanning = true;
    this.#throttle.beginScan();
    await this.#checkCandidates(mayBeOutdated);
    for (const page of this.#ledger.records()) {
      for (const { blobs } of page) for (const { diskKind } of blobs) this.#kinds.add(diskKind);
      const found = page.filter(({ blobs, storageClass }) =>
        blobs.some((blob) => moveOf(this.rules, storageClass, blob) !== undefined),
      );
      await this.#checkCandidates(found.map(({ subject }) => subject).filter((one) => !this.#isQueued(one)));
      // The routine scan after a start is slow, until it finds work.
      if (!this.isComplete && this.queues.length > 0) this.expedite();
      await this.#throttle.rest();
      if (this.#closed.signal.aborted) return;
    }
    for (const queue of this.#queues.values()) queue.endScan();
    this.#isScanDue = this.#hasLostChanges;
    this.isComplete = !this.#isScanDue;
  }

  /** Checks `found`, and the candidates that changes have named so far. */
  async #checkCandidates(found: readonly string[]): Promise<void> {
    const subjects = new Set([...found, ...this.#candidates]);
    this.#candidates = new Set();
    try {
      await runInSlices(this.#check(subjects));
    } catch (error) {
      this.#noteLoss();
      throw error;
    }
  }

  *#check(subjects: Iterable<string>): Steps {
    for (const subject of subjects) {
      if (this.#closed.signal.aborted) return;
      this.#checking = subject;
      const record = this.#ledger.recordAt(subject);
      const moves = record === undefined ? [] : yield* this.#movesOf(record);
      for (const queue of this.#queues.values()) queue.delete(subject);
      for (const { queue, amount, nodeFailures } of moves)
        queue.add(subject, amount, nodeFailures, this.#isScanning);
      this.#checking = undefined;
      yield;
    }
  }

  *#movesOf(record: ScannedRecord): Steps<readonly Move[]> {
    const misplaced = new Map<MoveQueue, BlobRecord[]>();
    for (const blob of record.blobs) {
      this.#kinds.add(blob.diskKind);
      const queue = this.#queueOf(record.storageClass, blob);
      if (queue !== undefined && misplaced.get(queue)?.push(blob) === undefined) misplaced.set(queue, [blob]);
      yield;
    }
    const moves: Move[] = [];
    for (const [queue, blobs] of misplaced) {
      const counted = yield* countedBlobs(this.#ledger, record, blobs);
      const amount = {
        objects: counted.length / record.blobs.length,
        bytes: sumOf(counted, ({ size }) => size),
      };
      const nodeFailures = Math.min(...blobs.map(({ nodes, m }) => nodeFailuresTolerated(nodes, m)));
      moves.push({ queue, amount, nodeFailures });
    }
    return moves;
  }

  #isQueued(subject: string): boolean {
    if (subject === this.#checking) return true;
    for (const queue of this.#queues.values()) if (queue.has(subject)) return true;
    return false;
  }

  /** Undefined if the blob stays where it is. */
  #queueOf(storageClass: string | undefined, blob: BlobRecord): MoveQueue | undefined {
    const destination = moveOf(this.rules, storageClass, blob);
    if (destination === undefined) return undefined;
    const raisesParity = blob.m < destination.m;
    const key = `${destination.name} ${layoutKey(destination)} ${raisesParity}`;
    const queue = this.#queues.get(key) ?? new MoveQueue(destination, raisesParity, this.#recordsMax);
    this.#queues.set(key, queue);
    return queue;
  }
}
