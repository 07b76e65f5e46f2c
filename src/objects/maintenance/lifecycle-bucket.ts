// Scans one bucket and applies its lifecycle rules to objects, noncurrent versions, delete markers and
// multipart uploads. The scan evaluates each version once, in listing order. lifecycle.ts schedules the
// scans, and objects/expiry.ts and objects/transitions.ts interpret the rules.
//
// Invariants:
//   1. The scan evaluates records from a consistent listing and changes each by compare-and-set on the listed
//      revision. An object that was overwritten, tagged or locked in between stays until the next scan
//      evaluates it again. The same holds if the bucket's settings changed in between.
//   2. A current delete marker is removed only after all older versions of its key.
//   3. Memory use is one page, regardless of how many versions a key has.
//   4. A version that expires gets no transition, unless a lock prevents its deletion.
//   5. No age counts from a time that a caller without the right to replicate chose (`ageStartMs`).
//   6. A version that another site still needs gets no action (objects/removal.ts).
//   7. An action that fails does not keep the scan from the later keys.

import type { LifecycleRule } from '../../contracts/bucket-settings.ts';
import type { BucketRecord, LifecyclePosition } from '../../contracts/records.ts';
import { serviceCaller } from '../../contracts/event-caller.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import type { VersionEntry } from '../../metadata/view/version-listing.ts';
import {
  ageStartMs,
  coveredPrefixes,
  currentExpiry,
  DEFAULT_ABORT,
  expiresUploads,
  expiresVersions,
  loneMarkerExpiry,
  noncurrentExpiry,
  rulesOf,
  uploadExpiry,
  type Calendar,
  type Due,
} from '../expiry.ts';
import type { MultipartStore, UploadLocator } from '../multipart-store.ts';
import { versionName, type BulkOperation, type ObjectStore, type RemoveRequest } from '../object-store.ts';
import { removalVerdict, type ReplicationClaim } from '../removal.ts';
import { dueTransition, hasTransitionTo, type AgedVersion } from '../transitions.ts';
import type { MarkerDates } from './marker-dates.ts';
import { BULK_DELETIONS_MAX } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { settled } from '../../base/platform/task.ts';
import type { Throttle } from '../../base/platform/throttle.ts';
import type { ScanThrottle } from '../../base/scheduler/scan-throttle.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

/** Reading a page of this many rows takes one or two milliseconds. */
const PAGE_ROWS = 500;
/** One record of 10,000 parts takes as long to read as a whole page of plain ones. */
const PAGE_BYTES = 512 * 1024;
/** The maximum number of concurrent transitions and aborts. They wait for disks and use little CPU. */
const AT_ONCE = 8;
/** The actions that the rate allows in this time start together, so that their commits share syncs. */
const PAUSE_MIN_MS = 100;

export type LifecycleActionKind =
  'expired' | 'marked' | 'noncurrent' | 'markers' | 'uploads' | 'transitioned' | 'passedOver';

export interface WalkParts {
  readonly objects: Pick<ObjectStore, 'listVersions' | 'replicationClaim' | 'remove' | 'transition'>;
  /** Absent in a preview, which leaves out uploads. */
  readonly multipart?: Pick<MultipartStore, 'listUploads' | 'listParts' | 'abort'>;
  /** Returns the current bucket record, so that removed rules stop applying. */
  readonly current: (name: string) => Versioned<BucketRecord> | undefined;
  /** The storage classes to which transitions take effect. */
  readonly targets: () => readonly string[];
  readonly calendar: Calendar;
  /** Limits deletions and transitions per second, not bytes. Absent if they are only counted. */
  readonly pace?: Throttle;
  readonly scheduler: Scheduler;
  /** It outlives the scan. Absent in a preview, where no such marker has an age yet. */
  readonly markerDates?: MarkerDates;
  /** The time by which rules become due. Undefined while the deletion gate is closed, which ends the scan. */
  readonly admit: () => TrustedTime | undefined;
  readonly stopping: AbortSignal;
  readonly requestId: () => string;
  readonly examined: (rows: number) => void;
  readonly ended: (kind: LifecycleActionKind, key: string, ruleId: string) => void;
  /** Receives the failure of an action. Absent: the failure ends the scan. */
  readonly failed?: (bucket: string, key: string, error: unknown) => void;
}

/** Receives the position of the scan. Returning false stops the scan. */
type Keep = (reached: LifecyclePosition) => Promise<boolean>;

type ListedVersion = Extract<VersionEntry, { kind: 'version' }>['version'];

/** The state of the key whose versions are being listed. */
interface KeyState {
  readonly key: string;
  /** The current version, if it is a delete marker. */
  readonly marker: ListedVersion | undefined;
  /** Noncurrent versions seen so far. */
  older: number;
  /** When the version before the next one was written. */
  successorMs: number;
  /** The pending removals of noncurrent versions. Each resolves with whether it succeeded. */
  removals: Promise<boolean | undefined>[];
  /** Every noncurrent version so far is deleted, or will be if all `removals` succeed. */
  isBare: boolean;
}

export class BucketWalk {
  /** The number of expired versions that the scan has kept because they wait for replication. */
  unreplicated = 0;
  readonly #parts: WalkParts;
  readonly #bucket: BucketRecord;
  readonly #throttle: ScanThrottle;
  #rules: readonly LifecycleRule[];
  /** The revision of the bucket record from which `#rules` were read. */
  #rulesRevision: number | undefined;
  #targets: readonly string[];
  #claim: ReplicationClaim = () => true;
  readonly #line = new Limiter(AT_ONCE, Infinity);
  readonly #bulk: BulkOperation;
  readonly #deletions = new Limiter(BULK_DELETIONS_MAX, Infinity);
  readonly #pacing = new Limiter(1, Infinity);
  #work: Promise<unknown>[] = [];
  #keyState: KeyState | undefined;
  #wasHeld = false;

  constructor(parts: WalkParts, bucket: BucketRecord) {
    this.#parts = parts;
    this.#bulk = { id: 'lifecycle', signal: parts.stopping };
    this.#bucket = bucket;
    this.#rules = rulesOf(bucket);
    this.#targets = parts.targets();
    this.#throttle = parts.scheduler.beginFastScan(parts.stopping);
  }

  /**
   * Resumes at `reached` if that is in this bucket. Returns false if the scan was stopped.
   */
  async run(reached: LifecyclePosition | undefined, keep: Keep): Promise<boolean> {
    const isHere = reached?.bucketId === this.#bucket.id;
    const versionsAfter = isHere && reached.table === 'versions' ? reached.after : '';
    const uploadsAfter = isHere && reached.table === 'uploads' ? reached.after : '';
    if (!(isHere && reached.table === 'uploads') && !(await this.#walkVersions(versionsAfter, keep)))
      return false;
    const { multipart } = this.#parts;
    return multipart === undefined || this.#walkUploads(multipart, uploadsAfter, keep);
  }

  async #walkVersions(after: string, keep: Keep): Promise<boolean> {
    const acts = (rule: LifecycleRule): boolean =>
      expiresVersions(rule) || hasTransitionTo(rule, this.#targets);
    for (const prefix of coveredPrefixes(this.#rules, acts)) {
      let keyMarker = after;
      let versionMarker = '';
      for (;;) {
        const page = await this.#parts.objects.listVersions({
          bucket: this.#bucket,
          prefix,
          delimiter: '',
          keyMarker,
          versionMarker,
          limit: PAGE_ROWS,
          bytesMax: PAGE_BYTES,
        });
        if (page.kind === 'no-such-bucket' || !this.#readRules()) return !this.#isStopping();
        const { record: bucket = this.#bucket } = this.#parts.current(this.#bucket.name) ?? {};
        this.#claim = await this.#parts.objects.replicationClaim(bucket);
        const { entries, truncated } = page.page;
        const versions = entries.flatMap((entry) => (entry.kind === 'version' ? [entry.version] : []));
        const keysBefore = this.#judgePage(versions);
        const last = versions.at(-1);
        if (!truncated || last === undefined) this.#leaveKey();
        await this.#settle(entries.length);
        if (!(await this.#mayGoOn('versions', keysBefore, keep))) return false;
        if (!truncated || last === undefined) break;
        keyMarker = last.key;
        versionMarker = versionName(last.record);
      }
    }
    return true;
  }

  /** Reloads the rules. Returns false if the bucket has none. */
  #readRules(): boolean {
    const { record: current, revision } = this.#parts.current(this.#bucket.name) ?? {};
    this.#rulesRevision = revision;
    this.#targets = this.#parts.targets();
    this.#rules = current?.id === this.#bucket.id ? rulesOf(current) : [];
    return this.#rules.length > 0;
  }

  /** True while the rules that were applied to the current page are unchanged, and may act. */
  readonly #isInForce = (): boolean =>
    this.#parts.current(this.#bucket.name)?.revision === this.#rulesRevision && this.#admit() !== undefined;

  /** Returns the last key whose versions were all seen, or an empty string. */
  #judgePage(versions: readonly ListedVersion[]): string {
    let done = '';
    for (const version of versions) {
      const before = this.#keyState;
      if (before?.key !== version.key) {
        this.#leaveKey();
        done = before?.key ?? done;
        this.#enterKey(version);
      } else if (version.isLatest) {
        // The row that a page ended with is gone, and its key is listed from its newest version on.
        this.#enterKey(version);
      } else {
        this.#judgeNoncurrent(before, version);
      }
    }
    return done;
  }

  #enterKey(current: ListedVersion): void {
    const { key, record, revision } = current;
    const isMarker = record.deleteMarker === true;
    const marker = isMarker ? current : undefined;
    const successorMs = this.#ageStartMs(current);
    this.#keyState = { key, marker, older: 0, successorMs, removals: [], isBare: true };
    if (isMarker) return;
    const aged = { ...record, key, modifiedMs: successorMs };
    const due = currentExpiry(this.#rules, aged, this.#parts.calendar);
    if (!this.#isDue(due)) {
      this.#judgeTransition(current, aged);
      return;
    }
    if (this.#keepsForReplication(current, due)) return;
    void this.#beginDeletion(key, async () => {
      const outcome = await this.#remove({ key, expiry: { revision } });
      const kind = outcome?.versionId === undefined ? 'expired' : 'marked';
      this.#count(outcome === undefined ? 'passedOver' : kind, key, due);
    });
  }

  #judgeNoncurrent(keyState: KeyState, version: ListedVersion): void {
    const { key, record, revision } = version;
    const candidate =
      record.deleteMarker === true ? { key } : { key, size: record.size, tags: record.tags ?? {} };
    // A sender that chooses the id can place a new version below an old one.
    const startMs = this.#ageStartMs(version);
    const sinceMs = Math.max(keyState.successorMs, startMs);
    const aged = { ...candidate, sinceMs, newer: keyState.older };
    const due = noncurrentExpiry(this.#rules, aged, this.#parts.calendar);
    keyState.older += 1;
    keyState.successorMs = startMs;
    if (!this.#isDue(due)) {
      keyState.isBare = false;
      this.#judgeTransition(version, aged);
      return;
    }
    if (this.#keepsForReplication(version, due)) {
      keyState.isBare = false;
      return;
    }
    const removal = this.#beginDeletion(key, async () => {
      const removed = await this.#remove({ key, versionId: versionName(record), expiry: { revision } });
      this.#count(removed === undefined ? 'passedOver' : 'noncurrent', key, due);
      if (removed === undefined) this.#judgeTransition(version, aged);
      return removed !== undefined;
    });
    keyState.removals.push(removal);
  }

  #judgeTransition(version: ListedVersion, aged: AgedVersion): void {
    const { objects, calendar, ended } = this.#parts;
    const { key, record } = version;
    const time = this.#admit();
    if (record.deleteMarker === true || time === undefined) return;
    const context = { calendar, time, targets: this.#targets };
    const due = dueTransition(this.#rules, aged, record.storageClass, context);
    if (due === undefined) return;
    if (this.#isUnreplicated(version)) {
      ended('passedOver', key, due.ruleId);
      return;
    }
    void this.#begin(key, async () => {
      const { storageClass, ruleId } = due;
      const caller = serviceCaller(this.#parts.requestId());
      const request = { bucket: this.#bucket, key, version, storageClass, caller };
      const isDone = await objects.transition({ ...request, isInForce: this.#isInForce });
      ended(isDone ? 'transitioned' : 'passedOver', key, ruleId);
    });
  }

  /** The commit would refuse too, but such versions must not use up the rate of deletions. */
  #keepsForReplication(version: ListedVersion, due: Due): boolean {
    if (!this.#isUnreplicated(version)) return false;
    this.unreplicated += 1;
    this.#count('passedOver', version.key, due);
    return true;
  }

  #isUnreplicated({ key, record }: ListedVersion): boolean {
    const time = this.#admit();
    const removal = { cause: 'expiry', isClaimed: this.#claim(key, record) } as const;
    return time !== undefined && removalVerdict(record, removal, time) === 'unreplicated';
  }

  /** Called when every version of the current key has been seen. */
  #leaveKey(): void {
    const keyState = this.#keyState;
    this.#keyState = undefined;
    if (keyState?.marker === undefined || !keyState.isBare) return;
    const { key, record, revision } = keyState.marker;
    const modifiedMs = this.#ageStartMs(keyState.marker);
    const due = loneMarkerExpiry(this.#rules, { key, modifiedMs }, this.#parts.calendar);
    if (!this.#isDue(due) || this.#keepsForReplication(keyState.marker, due)) return;
    this.#work.push(
      Promise.all(keyState.removals).then(async (removed) => {
        if (!removed.every(Boolean)) return;
        await this.#beginDeletion(key, async () => {
          const versionId = versionName(record);
          const outcome = await this.#remove({ key, versionId, expiry: { revision, isLone: true } });
          this.#count(outcome === undefined ? 'passedOver' : 'markers', key, due);
        });
      }),
    );
  }

  async #walkUploads(
    store: Pick<MultipartStore, 'listUploads'>,
    after: string,
    keep: Keep,
  ): Promise<boolean> {
    for (const prefix of coveredPrefixes(this.#rules, expiresUploads)) {
      let keyMarker = after;
      let uploadIdMarker = '';
      for (;;) {
        const query = { prefix, delimiter: '', keyMarker, uploadIdMarker, limit: PAGE_ROWS };
        const page = await store.listUploads({ bucket: this.#bucket, ...query });
        if (page.kind === 'no-such-bucket' || !this.#readRules()) return !this.#isStopping();
        const { entries, truncated } = page.page;
        const uploads = entries.flatMap((entry) => (entry.kind === 'upload' ? [entry.upload.record] : []));
        for (const upload of uploads) this.#judgeUpload(upload);
        await this.#settle(entries.length);
        const last = uploads.at(-1);
        // Other uploads of the last key may be on the next page.
        const done = uploads.findLast(({ key }) => key !== last?.key)?.key ?? '';
        if (!(await this.#mayGoOn('uploads', done, keep))) return false;
        if (!truncated || last === undefined) break;
        keyMarker = last.key;
        uploadIdMarker = last.id;
      }
    }
    return true;
  }

  #judgeUpload({ key, id, initiated }: { key: string; id: string; initiated: string }): void {
    const initiatedMs = isoTimeMs(initiated);
    const due = uploadExpiry(this.#rules, { key, initiatedMs }, this.#parts.calendar);
    if (!this.#isDue(due)) return;
    void this.#begin(key, async () => {
      const upload = { bucket: this.#bucket, key, uploadId: id };
      if (!(await this.#isAbandoned(upload, due.ruleId))) return;
      const outcome = this.#isInForce() ? await this.#parts.multipart?.abort(upload) : undefined;
      this.#count(outcome?.kind === 'aborted' ? 'uploads' : 'passedOver', key, due);
    });
  }

  /** Every rule spares a reopened upload. The default rule also spares one that has a recent part. */
  async #isAbandoned(upload: UploadLocator, ruleId: string): Promise<boolean> {
    const { multipart, calendar } = this.#parts;
    for (let after = 0; ;) {
      const listed = await multipart?.listParts(upload, after, PAGE_ROWS);
      if (listed?.kind !== 'page' || listed.isReopened) return false;
      if (ruleId !== DEFAULT_ABORT.ID) return true;
      for (const { record } of listed.page.parts) {
        const part = { key: upload.key, initiatedMs: isoTimeMs(record.modified) };
        if (!this.#isDue(uploadExpiry(this.#rules, part, calendar))) return false;
        after = record.number;
      }
      if (!listed.page.truncated) return true;
    }
  }

  /** Resolves with undefined if the version has changed or is locked. */
  async #remove(
    what: Pick<RemoveRequest, 'key' | 'versionId'> & Required<Pick<RemoveRequest, 'expiry'>>,
  ): Promise<{ readonly versionId?: string } | undefined> {
    const requestId = this.#parts.requestId();
    const expiry = { isInForce: this.#isInForce, ...what.expiry };
    const request = { bucket: this.#bucket, conditions: {}, requestId, bulk: this.#bulk, ...what, expiry };
    const outcome = await this.#parts.objects.remove({ ...request, caller: serviceCaller(requestId) });
    return outcome.kind === 'removed' ? outcome : undefined;
  }

  #beginDeletion<T>(key: string, work: () => Promise<T>): Promise<T | undefined> {
    return this.#begin(key, work, this.#deletions);
  }

  /** Starts work that `#settle` awaits. Resolves with undefined if `failed` has received its failure. */
  #begin<T>(key: string, work: () => Promise<T>, line = this.#line): Promise<T | undefined> {
    const { pace, stopping, failed } = this.#parts;
    const running = line.run(async () => {
      if (pace !== undefined) await this.#pacing.run(() => pace.take(1, stopping, PAUSE_MIN_MS));
      stopping.throwIfAborted();
      return work().catch((error: unknown) => {
        if (failed === undefined || stopping.aborted) throw error;
        failed(this.#bucket.name, key, error);
        return undefined;
      });
    });
    settled(running, '#settle throws the failure, but may still be waiting for earlier work');
    this.#work.push(running);
    return running;
  }

  #count(kind: LifecycleActionKind, key: string, { ruleId }: Due): void {
    this.#parts.ended(kind, key, ruleId);
  }

  /** Waits for all work of the page, then throws the first failure, if any. */
  async #settle(rows: number): Promise<void> {
    this.#parts.examined(rows);
    const waitsForWork = this.#work.length > 0 && this.#parts.pace !== undefined;
    let failed: PromiseRejectedResult | undefined;
    while (this.#work.length > 0) {
      const work = this.#work;
      this.#work = [];
      const results = await Promise.allSettled(work);
      failed ??= results.find((result) => result.status === 'rejected');
    }
    if (failed !== undefined) throw failed.reason;
    const keyState = this.#keyState;
    if (keyState !== undefined) {
      if (!(await Promise.all(keyState.removals)).every(Boolean)) keyState.isBare = false;
      keyState.removals = [];
    }
    await (waitsForWork ? this.#throttle.found() : this.#throttle.rest());
  }

  async #mayGoOn(table: LifecyclePosition['table'], after: string, keep: Keep): Promise<boolean> {
    if (this.#isStopping()) return false;
    const { name: bucket, id: bucketId } = this.#bucket;
    return after === '' || keep({ bucket, bucketId, table, after });
  }

  #ageStartMs({ record, revision }: ListedVersion): number {
    const storedMs = ageStartMs(record);
    const nowMs = record.deleteMarker === true ? this.#admit()?.latestMs() : undefined;
    if (nowMs === undefined) return storedMs;
    return this.#parts.markerDates?.ageStartMs(storedMs, revision, nowMs) ?? storedMs;
  }

  #isDue(due: Due | undefined): due is Due {
    return due !== undefined && this.#admit()?.hasPassed(due) === true;
  }

  #admit(): TrustedTime | undefined {
    const time = this.#parts.admit();
    this.#wasHeld ||= time === undefined;
    return time;
  }

  #isStopping(): boolean {
    return this.#parts.stopping.aborted || this.#wasHeld;
  }
}
