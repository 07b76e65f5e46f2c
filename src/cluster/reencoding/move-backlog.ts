// Knows which blobs of the cluster are not stored as their storage class asks. It holds no lasting state: one
// scan of the view fills it, and the changes of the view keep it current.
//
// The scan and the changes only name candidates. Each candidate is then checked against the view, so a change
// that is announced twice, or whose transaction fails, does no harm.
//
// Invariants:
//   1. While `isComplete`, every misplaced blob is in a queue, in its excess, or about to be checked.
//   2. A blob is misplaced only if the record that decides its class says so. The scan therefore looks up no
//      blob that is stored as its own record asks.
//   3. Memory use is bounded. Changes above the limit are dropped, and another scan replaces them.

import type { BlobRecord } from '../../contracts/records.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import { runInSlices, type Steps } from '../../base/platform/steps.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { uploadIdOfPart } from '../../metadata/subjects.ts';
import { ScanThrottle } from '../../objects/maintenance/scan-throttle.ts';
import type { CounterParts } from './code-counter.ts';
import { codeName } from './codes.ts';
import { moveOf, type Destination, type MoveRules } from './destinations.ts';
import { MoveQueue } from './move-queue.ts';
import { SharingRule } from './sharing-rule.ts';
import { SlowCount } from './slow-count.ts';

/** The limit of each queue, and of the candidates that changes have named. */
const BLOBS_MAX = 20_000;
const SHORT_UPDATE_MS = 250;

export interface BacklogParts extends CounterParts {
  readonly metadata: Pick<MetadataPlane, 'blobs' | 'viewProblem'>;
  readonly backlogBlobsMax?: number;
}

/** Whether the nodes can take shards for this destination now. */
type IsOpen = (destination: Destination) => boolean;

export class MoveBacklog {
  readonly rules: MoveRules;
  readonly #ledger: MetadataPlane['blobs'];
  readonly #metadata: BacklogParts['metadata'];
  readonly #onFailure: (error: unknown) => Promise<void>;
  readonly #clock: Clock;
  readonly #blobsMax: number;
  readonly #closed = new AbortController();
  readonly #throttle: ScanThrottle;
  readonly #sharing: SharingRule;
  readonly #queues = new Map<string, MoveQueue>();
  readonly #scans: SlowCount<void>;
  /** The kinds of disk that the scan and the checks have seen, since nothing was last left to move. */
  readonly #kinds = new Set<DiskKind | undefined>();
  readonly #endWatch: () => void;
  /** The changes of the transaction in progress. */
  #unsettled: (readonly [string, BlobChange])[] = [];
  #candidates = new Map<WriteId, BlobRecord>();
  #updating: Promise<void> | undefined;
  #isScanning = false;
  #isScanDue = true;
  #hasLostChanges = false;
  isComplete = false;

  constructor(parts: BacklogParts, rules: MoveRules, onFailure: (error: unknown) => Promise<void>) {
    this.rules = rules;
    this.#metadata = parts.metadata;
    this.#onFailure = onFailure;
    this.#ledger = parts.metadata.blobs;
    this.#clock = parts.clock;
    this.#blobsMax = parts.backlogBlobsMax ?? BLOBS_MAX;
    this.#throttle = new ScanThrottle(parts, this.#closed.signal);
    this.#sharing = new SharingRule(this.#ledger);
    this.#scans = new SlowCount(parts.clock, () => this.#scan().finally(() => (this.#isScanning = false)));
    this.#endWatch = this.#ledger.changes.watch({
      onChange: (subject, change) => void this.#unsettled.push([subject, change]),
      onSettled: () => this.#noteChanges(),
      onReplaced: () => {
        this.#sharing.forgetAll();
        this.#noteLoss();
      },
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
  mayHave(kind: DiskKind): boolean {
    return !this.isComplete || this.#kinds.has(kind);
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

  /** Whether a pass has to ask `destinationOf` for this blob. A part does not show its class. */
  mayMove({ upload, storageClass }: ScannedRecord, blob: BlobRecord): boolean {
    return upload !== undefined || moveOf(this.rules, storageClass, blob) !== undefined;
  }

  /** Where the blob has to move according to the view as it is now, and the class that decides it. */
  async destinationOf(blob: BlobRecord): Promise<(Destination & { storageClass: string }) | undefined> {
    const holder = await runInSlices(this.#sharing.decide(blob.write));
    if (holder === undefined) return undefined;
    const destination = moveOf(this.rules, holder.storageClass, blob);
    return destination && { ...destination, storageClass: holder.storageClass };
  }

  /**
   * The records for a pass, in pages: those of the untried blobs, or with `all` those of every misplaced one.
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
      this.#sharing.forget(subject, change);
      for (const blob of this.#candidatesOf(subject, change)) {
        if (this.#candidates.size < this.#blobsMax) this.#candidates.set(blob.write, blob);
        else this.#noteLoss();
      }
    }
  }

  /** An ordinary write or deletion has none. */
  *#candidatesOf(subject: string, change: BlobChange): Generator<BlobRecord, void> {
    const { added, released, classBefore, classAfter } = change;
    const { before, after } = classBefore === classAfter ? withoutKept(change) : change;
    if (released.length < before.length) yield* before;
    for (const blob of released) {
      if (this.#isQueued(blob.write)) yield blob;
      else this.#reduceExcess(classBefore, blob, change.before.length);
    }
    if (added.length < after.length || uploadIdOfPart(subject) !== undefined) yield* after;
    else yield* after.filter((blob) => moveOf(this.rules, classAfter, blob) !== undefined);
  }

  #reduceExcess(storageClass: string | undefined, blob: BlobRecord, blobs: number): void {
    const destination = moveOf(this.rules, storageClass, blob);
    if (destination) this.#queueOf(destination).reduceExcess({ objects: 1 / blobs, bytes: blob.size });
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
    const mayBeOutdated = this.isComplete ? [] : this.queues.flatMap(({ blobs }) => blobs);
    this.#hasLostChanges = false;
    this.#isScanning = true;
    this.#throttle.beginScan();
    await this.#checkCandidates(mayBeOutdated);
    for (const page of this.#ledger.records()) {
      for (const { blobs } of page) for (const { diskKind } of blobs) this.#kinds.add(diskKind);
      const found = page.flatMap((record) => record.blobs.filter((blob) => this.mayMove(record, blob)));
      await this.#checkCandidates(found.filter(({ write }) => !this.#isQueued(write)));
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
  async #checkCandidates(found: readonly BlobRecord[]): Promise<void> {
    const blobs = [...found, ...this.#candidates.values()];
    this.#candidates = new Map();
    try {
      await runInSlices(this.#check(blobs));
    } catch (error) {
      this.#noteLoss();
      throw error;
    }
  }

  *#check(blobs: readonly BlobRecord[]): Steps {
    for (const blob of blobs) {
      if (this.#closed.signal.aborted) return;
      const { write, size, diskKind } = blob;
      this.#kinds.add(diskKind);
      const holder = yield* this.#sharing.decide(write);
      const destination = holder && moveOf(this.rules, holder.storageClass, blob);
      for (const queue of this.#queues.values()) queue.delete(write);
      // The release of a blob is noticed only while the blob is in a queue.
      if (holder !== undefined && destination !== undefined && this.#ledger.stateOf(write) === 'named') {
        const queued = { blob, subject: holder.subject, objects: 1 / holder.blobs, bytes: size };
        this.#queueOf(destination).add(write, queued, this.#isScanning);
      }
      yield;
    }
  }

  #isQueued(write: WriteId): boolean {
    for (const queue of this.#queues.values()) if (queue.has(write)) return true;
    return false;
  }

  #queueOf(destination: Destination): MoveQueue {
    const key = `${destination.name} ${codeName(destination)} ${destination.diskKind}`;
    const queue = this.#queues.get(key) ?? new MoveQueue(destination, this.#blobsMax);
    this.#queues.set(key, queue);
    return queue;
  }
}

/** An append, or the move of a batch of parts, keeps up to 10,000 blobs that need no check. */
function withoutKept({ before, after }: BlobChange): Pick<BlobChange, 'before' | 'after'> {
  if (before.length <= 1 && after.length <= 1) return { before, after };
  const except = (blobs: readonly BlobRecord[], others: readonly BlobRecord[]): readonly BlobRecord[] => {
    const writes = new Set(others.map(({ write }) => write));
    return blobs.filter(({ write }) => !writes.has(write));
  };
  return { before: except(before, after), after: except(after, before) };
}
