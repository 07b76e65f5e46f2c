// The view is a node's copy of all metadata records, ordered by key in LMDB and fed from the stream.
//
// It answers every read and listing. Records that were truncated from the stream exist only in the views, so
// a view is not a cache: it is checksummed (row-groups.ts), verified (view-check.ts) and compared with the
// other nodes (quorum/).
//
// Invariants:
//   1. Rows and position change in one transaction. A message at or below the position changes nothing.
//   2. Reads refuse while the view may give wrong answers (`unusable`). Other corruption fails only the reads
//      that meet it.

import { renameSync } from 'node:fs';
import { basename } from 'node:path';
import type { Transaction } from 'lmdb';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import type { Usage } from '../../contracts/usage.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { causeOfCommit } from '../../base/platform/lmdb-commit.ts';
import { majorPageFaults } from '../../base/platform/process-usage.ts';
import { supervise } from '../../base/platform/task.ts';
import type { SpaceAccount } from '../../base/platform/space-account.ts';
import { ViewBlobs } from '../blobs/view-blobs.ts';
import { AccountTotals } from './account-totals.ts';
import { queuedBlob } from '../blobs/blob-references.ts';
import { ReclaimQueue } from '../blobs/reclaim-queue.ts';
import { RecordChanges } from '../blobs/record-changes.ts';
import type { Versioned } from '../records/commits.ts';
import { SNAPSHOT_COUNTER_SUBJECT } from '../subjects.ts';
import { DecodedTables } from './decoded-tables.ts';
import { ViewImage } from './view-image.ts';
import { LEGACY_FORMATS } from './legacy-view.ts';
import { recordsOf, storedRow, type ViewRecord } from '../rows/stored-row.ts';
import { usageIn } from './usage-rows.ts';
import { applyBatch, prefetchFor, type ViewChanges } from './view-apply.ts';
import { rowOf } from './view-batch.ts';
import { checkView, type ViewDamage } from './view-check.ts';
import { compactRunningView } from './view-compaction.ts';
import { digestOf, ViewDigests } from './view-digests.ts';
import {
  spaceOf,
  convertFetched,
  installReplacement,
  keepReplaced,
  openViewStore,
  removeView,
  temporaryPath,
  type OpenedView,
  type ViewDirectoryOptions,
} from './view-directory.ts';
import { releaseViewReserve, VIEW_FILE } from './view-file.ts';
import type { OpeningFailure } from './view-opening.ts';
import { rebuildView } from './view-rebuild.ts';
import { CorruptRowError, decodedRow, isViewCorruption } from '../rows/view-rows.ts';
import { BLANK_STATE, readState, VIEW_FORMAT, type ViewState } from '../rows/view-state.ts';
import { ViewStore, type ViewEdit } from '../rows/view-store.ts';
import type { ViewTables } from '../rows/view-tables.ts';
import { FORMAT_9 } from '../rows/view-upgrade.ts';

/** Formats of views that another node may hand over. */
export const FETCHED_FORMATS: readonly string[] = [VIEW_FORMAT, FORMAT_9, ...LEGACY_FORMATS];
/**
 * The next batch is prefetched if this one waited for the disk more often than both: in total, and per
 * message.
 */
const COLD_WAITS_MIN = 16;
const COLD_WAITS_PER_MESSAGE = 0.5;

/**
 * The view at one moment. Its pages are not reused until `close`, so the file grows for as long as it is
 * open.
 */
export interface ViewSnapshot {
  readonly state: Pick<ViewState, 'stream' | 'position'>;
  /** Whether a bucket snapshot was ever taken. */
  readonly hasSnapshotCounter: boolean;
  /** Every record, as the stream had it; an upload before its parts. */
  records(): Generator<ViewRecord>;
  /** Writes that no record names any more and whose shards may still be there. */
  replaced(): Generator<WriteId>;
  /** Closing twice is harmless. */
  close(): void;
}

export class View {
  readonly #place: ViewDirectoryOptions;
  readonly #digests = new ViewDigests();
  #store: ViewStore;
  #path: string;
  #failure: OpeningFailure | undefined;
  readonly changes = new RecordChanges();
  readonly blobs: ViewBlobs;
  readonly reclaim: ReclaimQueue;
  readonly accountTotals = new AccountTotals(this);
  readonly decoded: DecodedTables;
  /** One promise for each open snapshot, which resolves when it is closed. */
  readonly #snapshots = new Set<Promise<void>>();
  /** The last batch had to read its pages from disk. */
  #isCold = false;
  #isDurable = true;
  #compactedGeneration: number | undefined;
  /** Notes that were taken from the leader may be this far ahead of the position. */
  #learnedTo = 0;
  /** The first corruption that was found. */
  corruption: string | undefined;
  /** Corruption that lookups cannot detect. */
  #hiddenDamage: string | undefined;
  /** Counts the replacements of the file. What was found out about one file says nothing about the next. */
  generation = 0;
  /** Called synchronously after `stream`, `fence` or `unusable` may have changed. */
  onTrustChange: (() => void) | undefined;

  private constructor({ store, path, failure }: OpenedView, place: ViewDirectoryOptions) {
    const { logger } = place;
    this.#store = store;
    this.#path = path;
    this.#failure = failure;
    this.#place = place;
    this.blobs = new ViewBlobs(this, logger);
    this.reclaim = new ReclaimQueue(this, logger);
    const onDamage = (id: string, error: unknown): void => {
      logger.error('unreadable record in the metadata view', { id, reason: messageOf(error) });
      this.#notice(error);
    };
    this.decoded = new DecodedTables(onDamage, this.accountTotals.replaceBucket);
    this.#load();
  }

  #load(): void {
    const { applied, safe } = this.position;
    if (safe >= applied) this.#digests.add(applied, this.digest);
    try {
      this.decoded.load(this.tables);
    } catch (error) {
      // Buckets and keys are answered from memory, where a row that was not loaded would look absent.
      this.#report({ reason: messageOf(error), isContained: false });
    }
  }

  /** See `openViewStore` for a file that cannot be opened. */
  static async open(options: ViewDirectoryOptions): Promise<View> {
    const { directory, clock, logger, spaceAccounts } = options;
    const place = { directory, clock, logger, spaceAccounts };
    return new View(await openViewStore(options), place);
  }

  get position(): TailPosition {
    return this.#store.state.position;
  }

  /** When the stream stored the last message of the view, if that is known. */
  get appliedMs(): number | undefined {
    return this.#store.state.appliedMs;
  }

  get stream(): string {
    return this.#store.state.stream;
  }

  get fence(): string {
    return this.#store.state.fence;
  }

  /** Why the view may give wrong answers; undefined if nothing of the kind is known. */
  get unusable(): string | undefined {
    return this.#hiddenDamage ?? this.#store.state.divergence;
  }

  /** Why the view has to be replaced; undefined if it is intact as far as is known. */
  get damage(): string | undefined {
    return this.unusable ?? this.corruption;
  }

  throwIfUnusable(): void {
    if (this.unusable === undefined) return;
    throw new PredastoreError(
      'metadata-unavailable',
      `this node's metadata view is unusable: ${this.unusable}`,
    );
  }

  /** The digest of all records, as of the last transaction. */
  get digest(): number {
    return digestOf((name) => this.#store.tables[name].totals[1]);
  }

  /** Undefined if the view has not reached the position, passed it long ago, or was incomplete there. */
  digestAt(position: number): number | undefined {
    const isComplete = this.knowsNotes && this.knowsAccessKeys && position >= this.#learnedTo;
    return isComplete ? this.#digests.at(position) : undefined;
  }

  get usedBytes(): number {
    return this.#store.usedBytes;
  }

  /**
   * The current tables. Without the reset, LMDB would keep the read snapshot of this event loop iteration.
   */
  get tables(): ViewTables {
    this.#store.tables.root.resetReadTxn();
    return this.#store.tables;
  }

  /** Runs `look` on the tables, and records any corruption that it meets. */
  read<T>(look: (tables: ViewTables) => T): T {
    this.throwIfUnusable();
    try {
      return look(this.tables);
    } catch (error) {
      this.#notice(error);
      throw error;
    }
  }

  #notice(error: unknown): void {
    if (isViewCorruption(error)) this.corruption ??= messageOf(error);
  }

  *#noticing(records: Generator<ViewRecord>): Generator<ViewRecord> {
    try {
      yield* records;
    } catch (error) {
      this.#notice(error);
      throw error;
    }
  }

  #report({ reason, isContained }: ViewDamage): void {
    this.corruption ??= reason;
    if (!isContained) this.#hiddenDamage ??= reason;
    this.onTrustChange?.();
  }

  /**
   * The disk cannot read a page with data. The view keeps serving, because the error may pass. If a lookup or
   * the rebuild of the view meets it, the process ends, and the next start finds it.
   */
  markUnreadable(reason: string): void {
    this.#report({ reason, isContained: true });
  }

  /** Reads the whole file and recomputes its digests. Afterwards `damage` says what was found. */
  async check(signal: AbortSignal): Promise<void> {
    const { tables, generation } = this;
    const { transaction, close } = this.#beginRead();
    let damage: ViewDamage | undefined;
    try {
      damage = await checkView(tables, transaction, signal);
    } catch (error) {
      if (signal.aborted) throw error;
      // LMDB and its binding fail in many ways on a corrupt page.
      damage = { reason: messageOf(error), isContained: false };
    } finally {
      close();
    }
    if (damage !== undefined && generation === this.generation) this.#report(damage);
  }

  /** Zero if the counts cannot be read; `damage` then says why. */
  get objectCount(): number {
    let count = 0;
    try {
      for (const { value } of this.tables.usage.getRange()) count += usageIn(value).objects;
    } catch (error) {
      if (!isViewCorruption(error)) throw error;
      this.#notice(error);
      return 0;
    }
    return count;
  }

  usage(bucketId: string): Usage {
    return this.read(({ usage }) => usageIn(usage.getBinary(Buffer.from(bucketId, 'latin1'))));
  }

  /** The record of a subject, whatever it names. Throws `metadata-corrupt` if its row is corrupt. */
  recordAt(subject: string): Versioned<Buffer> | undefined {
    return this.read((tables) => {
      const row = storedRow(tables, subject);
      return row && decodedRow(row, (record) => record);
    });
  }

  /**
   * Throws `metadata-corrupt` if a message of this subject could not be applied, and would block all that
   * follow it.
   */
  requireWritable(subject: string): void {
    if (this.corruption === undefined) return;
    try {
      this.recordAt(subject);
    } catch (error) {
      if (!(error instanceof CorruptRowError)) throw error;
    }
  }

  /**
   * Applies a batch and its position, one call at a time. After a failure the view may hold the beginning of
   * the batch.
   */
  async apply(batch: ViewChanges): Promise<void> {
    const { clock, logger } = this.#place;
    const waitsBefore = majorPageFaults();
    if (this.#isCold) await this.#prefetch(batch.messages);
    await applyBatch({ view: this, digests: this.#digests, clock, logger }, batch);
    const waitsMax = Math.max(COLD_WAITS_MIN, COLD_WAITS_PER_MESSAGE * batch.messages.length);
    this.#isCold = majorPageFaults() - waitsBefore > waitsMax;
  }

  async #prefetch(messages: readonly TailMessage[]): Promise<void> {
    const store = this.#store;
    try {
      await store.exclusively(() => prefetchFor(store.tables, messages));
    } catch (error) {
      this.#notice(error);
      throw error;
    }
  }

  /** Runs one write transaction. */
  async update(edit: ViewEdit): Promise<void> {
    try {
      await this.#store.update(edit);
    } catch (error) {
      this.#notice(error);
      causeOfCommit(error).catch((cause: unknown) => this.#notice(cause));
      throw error;
    }
  }

  /**
   * Allocates disk space beyond the pages in use, so that the view can still be written when the disk is
   * full.
   */
  reserve(bytes: number, space: SpaceAccount): Promise<void> {
    return this.#store.reserve(this.path, bytes, space);
  }

  releaseReserve(): Promise<void> {
    const store = this.#store;
    return store.exclusively(async () => {
      if (store === this.#store) await releaseViewReserve(this.path);
    });
  }

  space(): Promise<SpaceAccount> {
    return spaceOf(this.#place);
  }

  /**
   * Empties the view, to be filled from the same stream. Valid only if that was never truncated. The old file
   * is kept.
   */
  reset(): Promise<void> {
    return this.#replaceByEmpty({ ...BLANK_STATE, stream: this.stream, fence: this.fence });
  }

  /**
   * Empties the view, to be filled from a restored stream that has every record (succession version 1). The
   * old file is kept.
   */
  resetForNewStream(): Promise<void> {
    return this.#replaceByEmpty(BLANK_STATE);
  }

  async #replaceByEmpty(state: ViewState): Promise<void> {
    const path = this.fetchedPath;
    await this.#switchTo(await ViewStore.create(path, state), path, true);
  }

  /**
   * Writes a view to `path` that has the same records, and tables derived from them again. Rejects if records
   * are corrupt.
   */
  async rebuildAt(path: string, signal: AbortSignal): Promise<void> {
    const { transaction, close } = this.#beginRead();
    await rebuildView({ tables: this.tables, transaction }, path, this.#place, signal).finally(close);
  }

  /** Every record, as the stream had it. */
  records(): Generator<ViewRecord> {
    return recordsOf(this.tables);
  }

  /** The view as it is now, whatever is applied meanwhile. The caller closes it, soon. */
  snapshot(): ViewSnapshot {
    this.throwIfUnusable();
    const { tables } = this;
    const { transaction, close } = this.#beginRead();
    try {
      return {
        state: readState(tables.state, transaction),
        hasSnapshotCounter: storedRow(tables, SNAPSHOT_COUNTER_SUBJECT) !== undefined,
        records: () => this.#noticing(recordsOf(tables, transaction)),
        *replaced() {
          for (const { value } of tables.reclaim.getRange({ transaction })) yield queuedBlob(value).write;
        },
        close,
      };
    } catch (error) {
      close();
      this.#notice(error);
      throw error;
    }
  }

  #beginRead(): { readonly transaction: Transaction; readonly close: () => void } {
    const transaction = this.tables.root.useReadTransaction();
    let resolveClosed: (() => void) | undefined;
    const closed = new Promise<void>((resolve) => {
      resolveClosed = resolve;
    });
    this.#snapshots.add(closed);
    const close = (): void => {
      if (!this.#snapshots.delete(closed)) return;
      transaction.done();
      resolveClosed?.();
    };
    return { transaction, close };
  }

  /** While one is open, every transaction makes the file longer. */
  get hasSnapshots(): boolean {
    return this.#snapshots.size > 0;
  }

  /** The file of the view as it is now. The caller closes it, soon. */
  async image(): Promise<{ readonly applied: number; readonly image: ViewImage }> {
    const snapshot = this.snapshot();
    const { generation } = this;
    try {
      const image = await ViewImage.open(this.path, () => snapshot.close());
      if (generation === this.generation) return { applied: snapshot.state.position.applied, image };
      await image.close();
      throw new PredastoreError('metadata-unavailable', 'the view was replaced meanwhile');
    } catch (error) {
      snapshot.close();
      throw error;
    }
  }

  /** The path of the view's file. */
  get path(): string {
    return this.#path;
  }

  /** Defined while this is a temporary view, which the next start discards to try the node's file again. */
  get openingFailure(): OpeningFailure | undefined {
    return this.#failure;
  }

  /** Makes a temporary view that of the node. The caller has verified it, and that it has every record. */
  async install(): Promise<void> {
    const failure = this.#failure;
    if (failure === undefined) return;
    const temporary = this.#path;
    await this.#store.exclusively(async () => {
      this.#path = await installReplacement(this.#place, temporary, failure.problem);
    });
    await systemFiles.syncDirectory(this.#place.directory);
    this.#failure = undefined;
    await removeView(temporary);
  }

  /** A temporary path for a new view that `replaceWith` will install. */
  get fetchedPath(): string {
    return temporaryPath(this.#place);
  }

  /**
   * Opens and verifies the complete view at a `fetchedPath`. Rejects if it is corrupt or follows another
   * stream.
   */
  async openFetched(path: string, signal: AbortSignal): Promise<View> {
    await convertFetched(this.#place, path);
    const other = new View({ store: await ViewStore.open(path), path }, this.#place);
    try {
      if (other.stream !== this.stream || other.fence !== '')
        throw new PredastoreError(
          'server-unsuitable',
          `the fetched view is fenced or follows ${other.stream}`,
        );
      await other.check(signal);
      if (other.damage === undefined) return other;
      throw new PredastoreError('metadata-corrupt', `the fetched view is damaged: ${other.damage}`);
    } catch (error) {
      await other.close();
      throw error;
    }
  }

  /**
   * Replaces this view by one that `openFetched` has accepted and that is closed. A crash leaves one of the
   * two. The old file is kept unless the new view is known to continue it: it may hold records of another
   * history.
   */
  async replaceWith(path: string, isContinuation = false): Promise<void> {
    await this.#switchTo(await ViewStore.open(path), path, !isContinuation);
  }

  async #switchTo(store: ViewStore, path: string, keepsOld: boolean): Promise<void> {
    const old = this.#store;
    const staysFenced = (): boolean => old.state.fence !== '' && store.state.stream !== '';
    try {
      if (keepsOld && old.state.position.applied > 0 && this.#failure === undefined)
        await keepReplaced(this.#place);
      // `image` and `reserve` take the file at `this.path` for that of the store, so both change in one step.
      await old.exclusively(() => {
        renameSync(path, this.path);
        this.#store = store;
        this.#isDurable = false;
        this.generation += 1;
        this.corruption = this.#hiddenDamage = undefined;
        // A fetched store is never fenced, so a fenced view must not be announced before its fence is back.
        if (!staysFenced()) this.onTrustChange?.();
        this.changes.announceReplacement();
        this.#digests.clear();
        this.#learnedTo = 0;
        this.decoded.clear();
        this.accountTotals.clear();
        this.#load();
        return Promise.resolve();
      });
    } catch (error) {
      await store.close();
      throw error;
    }
    const closing = Promise.all(this.#snapshots).then(() => old.close());
    supervise(closing, this.#place.logger, 'closing the replaced view');
    if (staysFenced()) await this.raiseFence(old.state.fence);
    await systemFiles.syncDirectory(this.#place.directory);
    this.#isDurable = true;
    await removeView(path);
  }

  /** See `ViewState.erasedKeys`. */
  get erasedKeys(): string | undefined {
    return this.#store.state.erasedKeys;
  }

  /**
   * Moves the rows into a new file, which has no earlier versions of them. A crash leaves one of the two
   * files.
   */
  async compact(erasedKeys: string, signal: AbortSignal): Promise<void> {
    const space = await this.space();
    const [store, temporaryPath] = [this.#store, this.fetchedPath];
    const install = async (tables: ViewTables): Promise<void> => {
      const { root } = store.tables;
      renameSync(temporaryPath, this.path);
      store.continueIn(tables, { erasedKeys });
      this.#isDurable = false;
      this.generation += 1;
      const closing = Promise.all(this.#snapshots).then(() => root.close());
      supervise(closing, this.#place.logger, 'closing the compacted view');
      this.#compactedGeneration = this.generation;
      await this.syncCompaction();
    };
    const isCurrent = (): boolean => store === this.#store;
    return compactRunningView(store, { temporaryPath, erasedKeys, signal, space, isCurrent, install });
  }

  /**
   * Makes the rename of the last compaction durable. Call it again if `compact` has failed after the rename.
   */
  async syncCompaction(): Promise<void> {
    if (!this.#isDurable) await systemFiles.syncDirectory(this.#place.directory);
    if (this.#compactedGeneration === this.generation) this.#isDurable = true;
  }

  /**
   * False while a power loss could bring back the file that was just replaced, and for a temporary view. No
   * node may rely on the position then.
   */
  get isDurable(): boolean {
    return this.#isDurable && this.#failure === undefined;
  }

  /** Binds the view to a stream that continues at its position. The rows stay, and a fence is lifted. */
  adopt(stream: string): Promise<void> {
    return this.#saveTrust({ stream, fence: '', appliedMs: undefined });
  }

  get knowsAccessKeys(): boolean {
    return this.#store.state.knowsAccessKeys === true;
  }

  /**
   * The sequence up to which records may have been truncated, if the view knows of a truncation. It is only a
   * hint: commits detect truncation themselves.
   */
  get truncatedTo(): number | undefined {
    return this.decoded.truncation;
  }

  /** Whether the view has all of the cluster's own records (notes). */
  get knowsNotes(): boolean {
    return this.#store.state.knowsNotes === true;
  }

  /** Stores the notes that an earlier release ignored, as the leader has them now. */
  async learnNotes(notes: readonly TailMessage[]): Promise<void> {
    this.#learnedTo = Infinity;
    await this.update((tables) => {
      for (const note of notes) tables.notes.set(Buffer.from(note.subject, 'latin1'), rowOf(note));
      return { knowsNotes: true };
    });
    for (const note of notes) this.decoded.takeNote(note.subject, rowOf(note));
    this.#digests.clear();
    if (this.position.safe >= this.position.applied) this.#digests.add(this.position.applied, this.digest);
    this.#learnedTo = Math.max(0, ...notes.map(({ sequence }) => sequence));
  }

  /** From now on the view has every access key. */
  learnAccessKeys(): Promise<void> {
    return this.#store.save({ knowsAccessKeys: true });
  }

  /** Remembers across restarts that the stream cannot be trusted. */
  raiseFence(reason: string): Promise<void> {
    return this.#saveTrust({ fence: reason });
  }

  /**
   * Remembers across restarts that the view differs from the majority. It is unusable until it is replaced.
   */
  markDiverged(reason: string): Promise<void> {
    return this.#saveTrust({ divergence: reason });
  }

  #saveTrust(patch: Partial<ViewState>): Promise<void> {
    const saving = this.#store.save(patch);
    this.onTrustChange?.();
    return saving;
  }

  async close(): Promise<void> {
    await this.#store.close();
    if (this.#failure !== undefined && basename(this.#path) !== VIEW_FILE) await removeView(this.#path);
  }
}
