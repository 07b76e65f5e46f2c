// One disk of a node. It opens the store, watches the disk, and opens the store again when the disk returns.
//
//   ok         The store serves reads and writes. A full disk is ok; its store refuses new shards.
//   read-only  Writes are refused or fail. The store is opened again without write access, and serves reads.
//   hung       A file operation has not returned for a long time. The store stays open but is not used.
//   failed     The disk is unmounted or returns errors. The store is closed.
//
// Invariants:
//   1. The store is handed out only while the disk is ok or read-only. Its index is memory-mapped, so a
//      lookup on a hung disk could block the event loop, and one on a dead disk could end the process.
//   2. Every call that passed through `guard` is rejected when the disk hangs or fails.
//   3. A single error fails no disk. It starts a probe, and the probe decides. A used page of the index
//      that cannot be read in two tries does fail the disk, until it can be read or the index is rebuilt.
//   4. Time counts towards a hang only while the event loop and the thread pool make progress, so a paused or
//      overloaded process does not fail its disks.
//   5. `use` and `lookUp` do not touch the index of a stalled disk, long before that disk counts as hung.

import type { DiskKind } from '../../base/core/disk-kind.ts';
import { NEW_DATA_DISK_REMEDY } from '../../contracts/disk-status.ts';
import {
  errorCodeOf,
  errorOf,
  isDeviceError,
  isResourceError,
  messageOf,
  PredastoreError,
  systemCodeOf,
} from '../../base/core/errors.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import { TransientSet } from '../../base/core/transient.ts';
import { settledWithin, type Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Files } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Logger } from '../../base/platform/log.ts';
import { ALWAYS_READ_BYTES } from '../../base/platform/mapped-file.ts';
import {
  pressureOf,
  UNKNOWN_SPACE,
  type Space,
  type SpaceAccount,
  type SpaceAccounts,
} from '../../base/platform/space-account.ts';
import { Task } from '../../base/platform/task.ts';
import { readIndex } from '../segments/index/read-index.ts';
import type { DiskStore, StoreTotals } from '../segments/shard-store.ts';
import type { SegmentStoreOptions } from '../segments/store-options.ts';
import { DiskFiles } from './disk-files.ts';
import { deviceOf, refusalOf, storeIdAt } from './disk-probe.ts';
import type { DiskEntry, DiskOwner } from './disk-records.ts';
import { openDisk, type OpenedDisk } from './open-disk.ts';
import { WriteAccess } from './write-access.ts';

export const TICK_MS = 2_000;
/** New shards avoid a disk whose oldest operation is this old. */
const SLOW_TICKS = 2;
/** Twice the time after which Linux resets a SCSI or NVMe device. */
const HUNG_TICKS = 30;
const WRITE_PROBE_TICKS = 15;
/** A refused write is reported until the next probe has had time to repeat it. */
const REFUSAL_TICKS = WRITE_PROBE_TICKS + 3;
const SEGMENT_FILE = /\.(seg|idx)$/;
/** How long a tick waits for the thread pool. */
const POOL_WAIT_TICKS = 5;
/** A disk that returned errors is not retried for this long, so that its state does not flap. */
const RETRY_TICKS = 150;
/** The retry delay for other causes, such as permissions, which an operator may correct at any time. */
const REOPEN_TICKS = 10;
/** A start waits this long for the rebuild of an index. Then the other disks serve without that disk. */
const REBUILD_WAIT_TICKS = 10;
/**
 * After this many device errors in at least FAILING_FILES_MIN files, a disk is no longer written to, even if
 * its probe succeeds. It fails if the last one was the error of a read.
 */
const DEVICE_ERRORS_MIN = 32;
const FAILING_FILES_MIN = 4;
const INDEX_CACHE_TICKS = 150;
const STALL_CHECKS_PER_TICK = 20;
const CLOSE_WAIT_MS = 5_000;

type DiskCondition = 'opening' | 'ok' | 'read-only' | 'hung' | 'failed';
export type MasterKeys = Pick<SegmentStoreOptions, 'masterKey' | 'previousMasterKey'>;

export interface DiskParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly owner: DiskOwner;
  readonly storeOptions: Omit<SegmentStoreOptions, 'directory' | 'files' | keyof MasterKeys>;
  readonly accounts: SpaceAccounts;
  readonly createFiles: () => Files;
  readonly tickMs: number;
  readonly threadsMax: (disk: Disk) => number;
  /** Whether the disk must leave threads to a faster storage class. */
  readonly yieldsThreads: (disk: Disk) => boolean;
  /** Whether this is the node's only disk. */
  readonly isAlone: () => boolean;
  /** The largest index that is kept in the page cache. */
  readonly cachedIndexBytesMax: () => number;
  /** Whether the last process of the node ended by itself, and not by a crash. */
  readonly followsCleanStop: boolean;
  /** The device of the data directory, which has a space reserve of its own. */
  readonly homeDevice: string;
  /** Whether a disk is held until its history has been checked (history/disk-histories.ts). */
  readonly checksHistory: boolean;
  readonly onChange: (disk: Disk) => void;
}

export class Disk {
  entry: DiskEntry;
  readonly path: string;
  /** Writers that have been given this disk and have not ended. */
  writers = 0;
  /** As of the last opening. The kind that counts is in `entry`. */
  detectedKind: DiskKind | undefined;
  /** Why the store could not be opened although the disk is there. */
  openError: unknown;
  /** While another Disk is being opened in its place, this one does not try to open the directory. */
  isBeingReplaced = false;
  /** The result of the history check. It is valid for one opening of the store. */
  checked: { readonly store: DiskStore; readonly holdReason: string | undefined } | undefined;
  /** Why that check keeps failing, as a clause. */
  checkFailure: string | undefined;
  readonly #parts: DiskParts;
  readonly #logger: Logger;
  readonly #baseFiles: Files;
  readonly #files: DiskFiles;
  readonly #access: WriteAccess;
  readonly #stopping = new AbortController();
  readonly #guarded = new TransientSet<(error: Error) => void>();
  #keys: MasterKeys;
  #condition: DiskCondition = 'opening';
  #problem: string | undefined;
  #opened: OpenedDisk | undefined;
  #closing: Promise<void> = Promise.resolve();
  #checking: Promise<void> | undefined;
  #account: SpaceAccount | undefined;
  /** With `shards`, it also lasts until the disk has more than that many, because no probe repeats it. */
  #refusal: { readonly text: string; readonly untilTick: number; shards: number | undefined } | undefined;
  #isNew = false;
  #isFirstOpening = true;
  #tick = 0;
  #nextWriteProbeTick = 0;
  #nextOpenTick = 0;
  #nextCacheTick = 0;
  #suspectedTick = -1;
  #errors = { sinceTick: 0, count: 0, paths: new Set<string>() };

  constructor(parts: DiskParts, disk: { entry: DiskEntry; path: string; keys: MasterKeys }) {
    this.#parts = parts;
    this.entry = disk.entry;
    this.path = disk.path;
    this.#keys = disk.keys;
    this.#logger = parts.logger.child({ disk: disk.entry.id });
    this.#baseFiles = parts.createFiles();
    this.#files = new DiskFiles({
      files: this.#baseFiles,
      path: disk.path,
      threadsMax: () => parts.threadsMax(this),
      countsDirectWrites: () => parts.yieldsThreads(this),
      onError: (error, path, isRead) => this.#noteError(error, path, isRead),
    });
    this.#access = new WriteAccess({
      files: this.#files,
      path: disk.path,
      clock: parts.clock,
      tick: () => this.#tick,
      suspensionTicks: () => this.#pauseTicks(RETRY_TICKS),
    });
  }

  get id(): number {
    return this.entry.id;
  }

  get condition(): DiskCondition {
    return this.#condition;
  }

  /** What is wrong and what to do about it; undefined while the disk is ok. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Why a recent write was refused although the disk is ok and not full. Writes are still attempted. */
  get refusal(): string | undefined {
    const { text, untilTick = 0, shards } = this.#refusal ?? {};
    return (this.#tick < untilTick || shards !== undefined) && this.#shouldTakeWrites ? text : undefined;
  }

  /** Undefined unless the disk can be read. */
  get store(): DiskStore | undefined {
    return this.#condition === 'ok' || this.#condition === 'read-only' ? this.#opened?.store : undefined;
  }

  /** As of the last probe, less what the node has written to the file system since. */
  get space(): Space {
    return this.#account?.space ?? UNKNOWN_SPACE;
  }

  get totals(): StoreTotals | undefined {
    return this.store?.totals();
  }

  /** Undefined unless the disk can be read. */
  get device(): string | undefined {
    const { identity } = this.#files;
    return this.store === undefined || identity === undefined ? undefined : deviceOf(identity);
  }

  /** For the files of the disk that are not part of its store. */
  get files(): DiskFiles {
    return this.#files;
  }

  /** Why the disk may hold data that the metadata does not know, as a clause. */
  get holdReason(): string | undefined {
    return this.checked?.holdReason ?? this.checkFailure;
  }

  /** No shard is deleted or moved from the disk. It still serves reads and takes new shards. */
  get isHeld(): boolean {
    const isUnchecked = this.#parts.checksHistory && this.checked?.store !== this.#opened?.store;
    return isUnchecked || this.holdReason !== undefined;
  }

  get takesShards(): boolean {
    return this.#condition === 'ok' && this.entry.state === 'active';
  }

  /** Undefined unless the disk takes writes and was probed recently. */
  get syncMs(): number | undefined {
    return this.#condition === 'ok' ? this.#access.syncTime.ms : undefined;
  }

  get isSlow(): boolean {
    return this.#files.stalledTicks >= SLOW_TICKS;
  }

  /** The disk is slow and may hang. Always false for a node's only disk, which has no substitute. */
  get isStalled(): boolean {
    return this.isSlow && this.store !== undefined && !this.#parts.isAlone();
  }

  /** The disk is slow and all of its threads are taken. */
  get isCongested(): boolean {
    return this.#files.hasQueue && this.isSlow;
  }

  /** Resolves when the disk is open, failed or hung. With `isNew`, a store is created if there is none. */
  async start(isNew: boolean): Promise<void> {
    this.#isNew = isNew;
    const { clock, tickMs } = this.#parts;
    const schedule = { clock, signal: this.#stopping.signal, everyMs: tickMs };
    new Task({ ...schedule, name: 'watching a disk', step: () => this.#watch() }).start(this.#logger);
    await Promise.allSettled([this.guard(this.#check())]); // `condition` has the outcome
  }

  /** Settles as `work` does, or rejects as soon as the disk hangs or fails. */
  guard<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#guarded.add(reject);
      work.then(
        (value) => {
          this.#guarded.delete(reject);
          resolve(value);
        },
        (error: unknown) => {
          this.#guarded.delete(reject);
          // Errors of the index do not pass through DiskFiles.
          if (errorCodeOf(error) === 'store-failed') this.#suspect();
          reject(errorOf(error));
        },
      );
    });
  }

  /** Resolves when the disk has answered or counts as hung. */
  async whileStalled(): Promise<void> {
    const { clock, tickMs } = this.#parts;
    while (this.isStalled) await clock.sleep(tickMs / STALL_CHECKS_PER_TICK);
  }

  /** Runs `work` on the store, guarded. Rejects with `store-failed` if the disk cannot be read. */
  use<T>(work: (store: DiskStore) => Promise<T>): Promise<T> {
    return this.isStalled ? this.whileStalled().then(() => this.use(work)) : this.transfer(work);
  }

  /** Like `use`, for work that may answer synchronously. */
  useAtOnce<T>(work: (store: DiskStore) => MaybePromise<T>): MaybePromise<T> {
    const { store } = this;
    if (store === undefined || this.isStalled) return this.use(async (later) => work(later));
    try {
      const result = work(store);
      return result instanceof Promise ? this.guard(result) : result;
    } catch (error) {
      return this.guard(Promise.reject(errorOf(error)));
    }
  }

  /** Like `use`, for work that does not touch the index. It does not wait for a stalled disk. */
  transfer<T>(work: (store: DiskStore) => Promise<T>): Promise<T> {
    const { store } = this;
    return store === undefined ? Promise.reject(this.unavailable()) : this.guard(work(store));
  }

  /**
   * Runs a lookup in the index. Undefined if the disk or the index cannot be read. Throws `overloaded` while
   * the disk is stalled, because no repair would make up for a wrong "no" then.
   */
  lookUp<T>(lookup: (store: DiskStore) => T): T | undefined {
    if (this.isStalled) throw this.overloaded();
    const { store } = this;
    try {
      return store && lookup(store);
    } catch (error) {
      if (errorCodeOf(error) !== 'store-failed') throw error;
      this.#fail(
        `its index cannot be read (${messageOf(error)}). Stop the node, run \`s3d rebuild-index\`, and start it.`,
        RETRY_TICKS,
      );
      return undefined;
    }
  }

  overloaded(): PredastoreError {
    return new PredastoreError('overloaded', `disk ${this.id} is not keeping up`);
  }

  unavailable(): PredastoreError {
    return new PredastoreError(
      'store-failed',
      `disk ${this.id} is unavailable: ${this.#problem ?? 'closed'}`,
    );
  }

  /** A disk that cannot be written now takes the key when it returns, if this process still runs then. */
  async rotateMasterKey(masterKey: Uint8Array): Promise<'rotated' | 'unchanged' | 'postponed'> {
    this.#keys = { masterKey, previousMasterKey: this.#keys.previousMasterKey ?? this.#keys.masterKey };
    return this.#condition === 'ok' ? this.guard(this.#applyKey()) : 'postponed';
  }

  /** Closes the store. It does not wait long for a disk that is not ok. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    const isResponsive = this.#condition === 'ok' && !this.isSlow;
    this.#condition = 'failed';
    const closed = Promise.allSettled([this.#checking]).then(() => this.#closeStore());
    await (isResponsive ? closed : settledWithin(this.#parts.clock, CLOSE_WAIT_MS, closed));
    this.#rejectGuarded();
  }

  async #watch(): Promise<void> {
    const { clock, tickMs } = this.#parts;
    const { signal } = this.#stopping;
    // The pool runs its jobs in order. When this one returns, the disk's operations have had a thread.
    if (this.#files.isBusy)
      await settledWithin(clock, POOL_WAIT_TICKS * tickMs, this.#baseFiles.identityOf('/'));
    if (signal.aborted) return;
    this.#tick += 1;
    this.#files.tick();
    if (this.#files.stalledTicks >= HUNG_TICKS && this.#condition !== 'failed') {
      const seconds = Math.round((HUNG_TICKS * tickMs) / 1000);
      this.#become('hung', `${this.path} has not answered for ${seconds} s. ${this.#replaceRemedy()}`);
    }
    void this.#check();
    if (this.#tick >= this.#nextCacheTick) void this.#cacheIndex();
  }

  /**
   * Keeps the index in the page cache, because a lookup on a hung disk would block the whole node. Never
   * rejects.
   */
  async #cacheIndex(): Promise<void> {
    const isWanted = (): boolean => this.store !== undefined && !this.isSlow && !this.#parts.isAlone();
    if (!isWanted()) return;
    this.#nextCacheTick = Infinity;
    const bytesMax = this.#parts.cachedIndexBytesMax();
    const opened = this.#opened;
    try {
      const unreadable = await readIndex(this.#files, this.path, { bytesMax, isWanted });
      if (unreadable !== undefined && opened === this.#opened)
        this.#fail(this.#rebuildNotice(unreadable), REOPEN_TICKS);
    } catch (error) {
      this.#logger.warn('the index of a disk cannot be read ahead', { reason: messageOf(error) });
    }
    this.#nextCacheTick = this.#tick + INDEX_CACHE_TICKS;
  }

  /** Never rejects. Concurrent callers share one check. */
  #check(): Promise<void> {
    this.#checking ??= (this.#opened === undefined ? this.#open() : this.#probe())
      .catch((error: unknown) => {
        if (isResourceError(error) && this.#opened !== undefined)
          this.#logger.warn('a disk cannot be probed', { reason: messageOf(error) });
        else this.#fail(this.#describe(error), isDeviceError(error) ? RETRY_TICKS : REOPEN_TICKS);
      })
      .finally(() => (this.#checking = undefined));
    return this.#checking;
  }

  async #open(): Promise<void> {
    if (this.#tick < this.#nextOpenTick || this.isBeingReplaced) return;
    await this.#closing;
    const { owner, storeOptions, clock, homeDevice } = this.#parts;
    const [keys, isNew] = [this.#keys, this.#isNew];
    this.#isNew = false;
    const own = { directory: this.path, files: this.#files, clock, logger: this.#logger };
    const options = { ...storeOptions, ...keys, ...own };
    const readBytesMax = this.#isFirstOpening && this.#parts.followsCleanStop ? ALWAYS_READ_BYTES : Infinity;
    this.#isFirstOpening = false;
    let rebuildIsLong: Timer | undefined;
    const onRebuild = (problem: string): void => {
      // The last try may have found that only the operator can rebuild this index, and its remedy must stay.
      if (this.#parts.isAlone() || this.#problem?.startsWith(problem) === true) return;
      const fail = (): void => this.#become('failed', this.#rebuildNotice(problem));
      rebuildIsLong = clock.after(REBUILD_WAIT_TICKS * this.#parts.tickMs, fail);
    };
    const plan = { entry: this.entry, owner, isNew, access: this.#access, readBytesMax, onRebuild, options };
    const outcome = await openDisk({ ...plan, signal: this.#stopping.signal })
      .catch((error: unknown) => {
        this.openError = error;
        throw error;
      })
      .finally(() => rebuildIsLong?.cancel());
    if (outcome.kind === 'missing' || outcome.kind === 'unusable') {
      this.#fail(outcome.problem, outcome.kind === 'missing' ? 0 : REOPEN_TICKS);
      return;
    }
    this.#opened = outcome;
    this.#account = await this.#parts.accounts.of(this.#files, this.path);
    await this.#account.measure();
    this.detectedKind = await this.#files.diskKindOf(this.path);
    const isSeparate = deviceOf(this.#files.identity ?? '') !== homeDevice;
    this.entry = { ...this.entry, store: outcome.store.totals().storeId, isSeparate };
    if (isSeparate && outcome.kind === 'writable') outcome.reserve.start();
    this.#nextWriteProbeTick = this.#tick + WRITE_PROBE_TICKS;
    await this.#serve(outcome.kind === 'read-only' ? outcome.problem : undefined);
  }

  async #serve(writeProblem: string | undefined): Promise<void> {
    if (writeProblem === undefined && this.#condition !== 'ok') await this.#applyKey();
    this.#become(writeProblem === undefined ? 'ok' : 'read-only', writeProblem);
  }

  async #probe(): Promise<void> {
    const isThorough = this.#tick >= this.#nextWriteProbeTick || this.#condition === 'hung';
    if (isThorough) this.#nextWriteProbeTick = this.#tick + WRITE_PROBE_TICKS;
    if (this.#condition === 'hung' && this.isSlow) return;
    if (!(await this.#isInPlace(isThorough))) {
      this.#fail(`${this.path} is no longer mounted. Mount it again. ${this.#replaceRemedy()}`, 0);
      return;
    }
    await this.#account?.measure();
    if (isThorough) await this.#probeWrites();
    this.#reviewRefusal();
  }

  #reviewRefusal(): void {
    // A refusal that a full or read-only disk explains must not appear when that state ends.
    if (!this.#shouldTakeWrites) this.#refusal = undefined;
    if (this.#refusal?.shards === undefined) return;
    const shards = this.totals?.shards ?? 0;
    this.#refusal.shards = shards > this.#refusal.shards ? undefined : shards;
  }

  get #shouldTakeWrites(): boolean {
    return this.#condition === 'ok' && pressureOf(this.space) !== 'full';
  }

  async #probeWrites(): Promise<void> {
    const problem = await this.#access.problem();
    if (problem === undefined && this.#access.syncTime.isUnsettled) this.#nextWriteProbeTick = this.#tick + 1;
    if (this.#opened === undefined || (this.#condition === 'hung' && this.isSlow)) return;
    if ((problem === undefined) === (this.#opened.kind === 'writable')) return this.#serve(problem);
    // A writable store goes on compacting, and after a failed commit its index may refuse reads too.
    this.#become('opening', `${this.path} is being opened again.`);
    void this.#closeStore();
    await this.#open();
  }

  async #isInPlace(isThorough: boolean): Promise<boolean> {
    const files = this.#files;
    if ((await ifExists(files.identityOf(this.path), ['ENOTDIR'])) !== files.identity) return false;
    return !isThorough || (await storeIdAt(files, this.path)) === this.entry.store;
  }

  async #applyKey(): Promise<'rotated' | 'unchanged'> {
    const keys = this.#keys;
    if (this.#opened === undefined) throw this.unavailable();
    const outcome = await this.#opened.store.rotateMasterKey(keys.masterKey);
    if (this.#keys === keys) this.#keys = { masterKey: keys.masterKey };
    return outcome;
  }

  #noteRefusal(error: unknown, path: string): void {
    const text = refusalOf(error);
    if (text === undefined) return;
    const needsShard = SEGMENT_FILE.test(path) && systemCodeOf(error) !== 'ENOSPC';
    const shards = needsShard ? this.totals?.shards : this.#refusal?.shards;
    this.#refusal = { text, untilTick: this.#tick + REFUSAL_TICKS, shards };
  }

  #noteError(error: unknown, path: string, isRead: boolean): void {
    if (!isRead && this.#shouldTakeWrites) this.#noteRefusal(error, path);
    // The store removes files that may not exist, and handles a full disk itself.
    if (['ENOENT', 'ENOSPC', 'EDQUOT'].includes(systemCodeOf(error) ?? '')) return;
    if (this.#condition !== 'ok' && !(this.#condition === 'read-only' && isRead)) return;
    this.#suspect();
    // The only disk stays in use for as long as its probe succeeds, because nothing could take its place.
    if (isDeviceError(error) && !this.#parts.isAlone()) this.#countError(error, path, isRead);
  }

  #countError(error: unknown, path: string, isRead: boolean): void {
    if (this.#tick - this.#errors.sinceTick > RETRY_TICKS)
      this.#errors = { sinceTick: this.#tick, count: 0, paths: new Set() };
    const errors = this.#errors;
    errors.count += 1;
    if (errors.paths.size < FAILING_FILES_MIN) errors.paths.add(path);
    if (errors.count < DEVICE_ERRORS_MIN || errors.paths.size < FAILING_FILES_MIN) return;
    errors.count = 0;
    if (isRead) this.#fail(this.#describe(error), RETRY_TICKS);
    else this.#access.suspend(error);
  }

  /** Probes the disk now, or at the next tick if it has been suspected in this one already. */
  #suspect(): void {
    if (this.store === undefined) return;
    this.#nextWriteProbeTick = this.#tick;
    if (this.#suspectedTick === this.#tick) return;
    this.#suspectedTick = this.#tick;
    void this.#check();
  }

  #describe(error: unknown): string {
    const reason = messageOf(error);
    return isDeviceError(error)
      ? `${this.path} returns errors (${reason}). ${this.#replaceRemedy()}`
      : reason;
  }

  #rebuildNotice(problem: string): string {
    return `${problem}. The node rebuilds this index. ${this.#replaceRemedy()}`;
  }

  #replaceRemedy(): string {
    const remedy = `If the disk is lost, run \`predastore disk replace ${this.id} --node ${this.#parts.owner.node}\`.`;
    if (this.entry.path !== undefined) return remedy;
    return `${remedy} If it also holds the data directory, stop the node instead, ${NEW_DATA_DISK_REMEDY}.`;
  }

  /** The only disk has no substitute, so one transient error must not stop the node for minutes. */
  #pauseTicks(ticks: number): number {
    return this.#parts.isAlone() ? Math.min(ticks, REOPEN_TICKS) : ticks;
  }

  #fail(problem: string, retryTicks: number): void {
    this.#nextOpenTick = this.#tick + this.#pauseTicks(retryTicks);
    this.#become('failed', problem);
    void this.#closeStore();
  }

  /** Never rejects. */
  #closeStore(): Promise<void> {
    const opened = this.#opened;
    if (opened === undefined) return this.#closing;
    this.#opened = undefined;
    const reserve = opened.kind === 'writable' ? opened.reserve : undefined;
    this.#closing = Promise.all([reserve?.stop(), opened.store.close()]).then(
      () => undefined,
      (error: unknown) => this.#logger.warn('a disk did not close cleanly', { reason: messageOf(error) }),
    );
    return this.#closing;
  }

  #become(condition: DiskCondition, problem: string | undefined): void {
    if (this.#stopping.signal.aborted) return;
    // The disk may have failed while the probe that found it readable was running.
    if (this.#opened === undefined && ['ok', 'read-only'].includes(condition)) return;
    const [before, hadProblem] = [this.#condition, this.#problem !== undefined];
    this.#condition = condition;
    this.#problem = problem;
    if (condition === before) return;
    if (this.store === undefined) this.#rejectGuarded();
    // The outcome of the opening is announced, so that no repair starts for the short time until then.
    if (condition === 'opening') return;
    if (condition !== 'ok') this.#logger.error(`a disk is ${condition}`, { problem });
    else if (hadProblem) this.#logger.info('a disk is in service again', { path: this.path });
    this.#parts.onChange(this);
  }

  #rejectGuarded(): void {
    for (const reject of this.#guarded) reject(this.unavailable());
    this.#guarded.clear();
  }
}
