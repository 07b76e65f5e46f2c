// The survey of the stored data: scans the view, and passes the view's changes on to the census and the
// backlog. It holds no lasting state.
//
// Every scan yields a whole census, and usually the repair sweep drives the scan. The survey scans on its
// own only for a caller or a backlog that cannot wait for a sweep, which can take days if it finds work.
//
// Invariants:
//   1. A scan reads a view that has every commit acknowledged before the scan began. It sees every blob that
//      stays referenced, and the census and the backlog learn of all others from the changes.
//   2. Of the scans that have ended, the census comes from the one that began last. It therefore reflects
//      every ring and event that the last completed sweep reflects.
//   3. Besides the sweep, at most one scan runs.

import { isDeepStrictEqual } from 'node:util';
import type { BlobRecord } from '../../contracts/records.ts';
import { messageOf } from '../../base/core/errors.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import { SCAN_SHARES } from '../../base/scheduler/tuning.ts';
import type { ReferencedBlob, WalkObserver } from '../../metadata/blobs/blob-walk.ts';
import type { BlobChange } from '../../metadata/blobs/record-changes.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import { Barrier } from '../../metadata/log/barrier.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { isSameLayout } from '../../storage/placement/blob-layout.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import { movesOf, type ShardMove } from '../../storage/placement/shard-moves.ts';
import type { PlacementRules } from '../../storage/placement/wanted-layout.ts';
import { Backlog, type IsOpen } from './backlog.ts';
import { protectionOf } from './blob-protection.ts';
import { Census, type Protection } from './census.ts';
import { COUNT_WAIT_MS, SlowCount } from './slow-count.ts';

export interface SurveyParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly metadata: Pick<MetadataPlane, 'blobs' | 'viewProblem'>;
  readonly ring: PlacementRing;
  readonly scheduler: Scheduler;
  /** The rules by which data moves at the start, if any, so that the first scan fills their backlog. */
  readonly rules?: PlacementRules | undefined;
  readonly backlogRecordsMax?: number;
}

export interface SurveyedBlob extends Pick<ReferencedBlob, 'write' | 'isOfLargeRecord'> {
  /** Records that share a blob disagree after a move that was interrupted, so there may be several. */
  readonly variants: readonly { readonly blob: BlobRecord; readonly moves: readonly ShardMove[] }[];
}

export class Survey {
  /** Learns of each blob that a commit has added or given another layout, with its moves under the ring. */
  onNewBlob: ((blob: BlobRecord, moves: readonly ShardMove[]) => void) | undefined;
  readonly #parts: SurveyParts;
  readonly #stopping = new AbortController();
  readonly #endWatch: () => void;
  readonly #freshScans = new Barrier(() => this.#scanAlone());
  /** Its callers join the scan that one of them has begun. */
  readonly #scans: SlowCount<Census>;
  /** They see every blob of the next scan of `#freshScans`. */
  readonly #visitors: ((blob: BlobRecord) => void)[] = [];
  #scansBegun = 0;
  #ended: { readonly census: Census; readonly number: number } | undefined;
  /** That census, and those of the running scans. */
  readonly #censuses = new Set<Census>();
  #backlog: Backlog | undefined;

  constructor(parts: SurveyParts) {
    this.#parts = parts;
    this.#scans = new SlowCount(parts.clock, () => this.recount());
    if (parts.rules !== undefined) this.backlogFor(parts.rules);
    this.#endWatch = parts.metadata.blobs.changes.watch({
      onSettled: (subject, change) => this.#noteChange(subject, change),
      onReplaced: () => {
        for (const census of this.#censuses) census.isOutdated = true;
        this.#backlog?.noteNewView();
      },
    });
  }

  /** The complete census, or else what a running scan has counted so far. */
  get census(): Census | undefined {
    return [this.#ended?.census, ...this.#censuses].find((census) => census?.isOutdated === false);
  }

  /** Undefined until a scan has ended. */
  get protection(): Protection | undefined {
    return this.#ended?.census.protection;
  }

  /** About how long a fast scan takes. */
  get scanMs(): number {
    return this.#scans.tookMs;
  }

  /** Replaces the backlog if the rules have changed. The census tells the new one whether there is work. */
  backlogFor(rules: PlacementRules): Backlog {
    if (this.#backlog !== undefined && isDeepStrictEqual(rules, this.#backlog.rules)) return this.#backlog;
    const { metadata, ring, backlogRecordsMax: recordsMax } = this.#parts;
    const parts = { ledger: metadata.blobs, ring, stopping: this.#stopping.signal, recordsMax };
    this.#backlog = new Backlog({ ...parts, census: () => this.census }, rules);
    if (this.#ended !== undefined) this.#backlog.adopt(this.#ended.census);
    return this.#backlog;
  }

  /** One scan, in pages that may be empty. The caller paces it, and may abandon it. */
  async *scan(census = new Census()): AsyncGenerator<readonly SurveyedBlob[], void> {
    const { metadata, clock } = this.#parts;
    const backlog = this.#backlog;
    const endScan = backlog?.beginScan();
    const number = (this.#scansBegun += 1);
    this.#censuses.add(census);
    try {
      await metadata.blobs.catchUp();
      let workMs = -clock.monotonicMs();
      for (const page of metadata.blobs.pages(this.#observerFor(census))) {
        const surveyed = page.map((referenced) => this.#add(census, referenced));
        workMs += clock.monotonicMs();
        yield surveyed;
        workMs -= clock.monotonicMs();
      }
      this.#scans.noteCount((workMs + clock.monotonicMs()) / SCAN_SHARES.fast);
      this.#install(census, number);
      if (backlog !== this.#backlog) this.#backlog?.adopt(census);
      else if (census.isComplete) endScan?.();
    } finally {
      if (census !== this.#ended?.census) this.#censuses.delete(census);
    }
  }

  /** The census of a scan that begins after this call, and that shows every blob to `visit`. */
  recount(visit?: (blob: BlobRecord) => void): Promise<Census> {
    if (visit !== undefined) this.#visitors.push(visit);
    return this.#freshScans.pass();
  }

  /**
   * Scans unless the census is recent, and waits for that at most COUNT_WAIT_MS, so the result may be
   * incomplete. For a decision, a scan that takes little time is repeated in any case.
   */
  async recent(purpose: 'report' | 'decision'): Promise<Census | undefined> {
    const { clock, logger } = this.#parts;
    const scans = this.#scans;
    if (this.census?.isComplete !== true || scans.isOld || (purpose === 'decision' && scans.isQuick)) {
      const counting = scans.run().catch((error: unknown) => {
        logger.warn('the stored objects could not be counted', { reason: messageOf(error) });
      });
      await settledWithin(clock, COUNT_WAIT_MS, counting);
    }
    return this.census;
  }

  async checkBacklog(): Promise<void> {
    if (this.#parts.metadata.viewProblem === undefined) await this.#backlog?.checks.pass();
  }

  /** Checks the backlog, and scans if it needs that. Only a caller that waits overtakes the first sweep. */
  async updateBacklog(isAwaited: boolean): Promise<void> {
    await this.checkBacklog();
    if (this.#backlog?.isScanDue !== true || this.#parts.metadata.viewProblem !== undefined) return;
    if (!isAwaited && !this.#backlog.isComplete && this.census !== undefined) return;
    await this.#scans.run();
    await this.checkBacklog();
  }

  /**
   * The records for a pass, in pages: the untried ones, or with `all` every one that has a misplaced blob.
   * Recent changes do not wait for the end of a walk. It follows the keys, which keeps uploads together.
   */
  *recordsToMove(backlog: Backlog, isOpen: IsOpen, all: boolean): Generator<readonly ScannedRecord[], void> {
    const { blobs } = this.#parts.metadata;
    yield* blobs.recordsAt(backlog.take(isOpen, all));
    if (!all || !backlog.work.some(({ needs, destination }) => needs === 'walk' && isOpen(destination)))
      return;
    for (const page of blobs.records()) {
      yield page;
      yield* blobs.recordsAt(backlog.take(isOpen, false));
    }
    backlog.walks += 1;
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#endWatch();
    // This scan ends at once, but only after the one before it.
    await Promise.allSettled([this.recount()]);
  }

  async #scanAlone(): Promise<Census> {
    const { signal } = this.#stopping;
    signal.throwIfAborted();
    const visitors = this.#visitors.splice(0);
    const census = new Census();
    const throttle = this.#parts.scheduler.beginFastScan(signal);
    for await (const page of this.scan(census)) {
      for (const visit of visitors) for (const { blob } of page.flatMap((one) => one.variants)) visit(blob);
      await throttle.rest();
      signal.throwIfAborted();
    }
    return census;
  }

  #install(census: Census, number: number): void {
    if (number < (this.#ended?.number ?? 0)) return;
    if (this.#ended !== undefined) this.#censuses.delete(this.#ended.census);
    this.#ended = { census, number };
  }

  #observerFor(census: Census): WalkObserver {
    return {
      onPosition: (write) => void (census.position = write),
      onHolder: (record, isFirstVisit) => {
        if (isFirstVisit) census.addRecord(record.blobs);
        this.#backlog?.noteRecord(record);
      },
    };
  }

  #add(census: Census, { write, blobs, uses, isOfLargeRecord }: ReferencedBlob): SurveyedBlob {
    const { ring } = this.#parts;
    const variants = blobs.map((blob) => ({ blob, moves: movesOf(blob, ring) }));
    for (const { blob, moves } of variants) census.addProtection(blob, protectionOf(blob, ring, moves));
    for (const use of uses) census.addUse(use);
    census.addShards(blobs);
    return { write, isOfLargeRecord, variants };
  }

  #noteChange(subject: string, announced: BlobChange): void {
    const { ring } = this.#parts;
    const { keepsWrites, classBefore, classAfter } = announced;
    if (keepsWrites && classBefore === classAfter) return;
    const change = withAltered(announced);
    for (const census of this.#censuses) census.noteChange(change);
    this.#backlog?.noteChange(subject, change);
    // The erasure code or the ring may change before the next scan, or may have since the write began.
    for (const blob of keepsWrites ? [] : change.added) {
      const moves = movesOf(blob, ring);
      const protection = protectionOf(blob, ring, moves);
      for (const census of this.#censuses) census.addProtection(blob, protection);
      this.onNewBlob?.(blob, moves);
    }
  }
}

/** Counts a blob that stays in its record with another class or layout as released and added. */
function withAltered(change: BlobChange): BlobChange {
  const { before, after, classBefore, classAfter, added, released } = change;
  if (added.length === after.length) return change;
  const isAlteredIn = (others: readonly BlobRecord[]) => (blob: BlobRecord, at: number) => {
    const other = others[at];
    return other?.write === blob.write && (classBefore !== classAfter || !isSameLayout(other, blob));
  };
  return {
    ...change,
    added: [...added, ...after.filter(isAlteredIn(before))],
    released: [...released, ...before.filter(isAlteredIn(after))],
  };
}
