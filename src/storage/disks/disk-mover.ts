// Moves shards between the disks of a node. It empties draining disks, copies the shards of read-only disks,
// and removes the duplicates that a returning disk brings back. It also separates the shards of one write
// that a node stored while it had only one disk, and evens out how full the disks are (disk-balance.ts).
//
// It stores no position. What remains on a disk is the work that remains, so a drain resumes after a crash.
//
// Invariants:
//   1. A shard is deleted from its disk only under its lock, after a copy on another disk has been read back
//      completely.
//   2. A copy is committed only under the lock, and only if the original still exists and no other copy has
//      appeared. A shard that was deleted or replaced meanwhile does not come back.
//   3. One disk is worked on at a time, and read-only disks come first.
//   4. A disk is durably marked as having duplicates before its shards are copied for balance, so the first
//      pass after a crash removes the second copy.
//   5. A shard stays on its kind of disk if a storage class names that kind, unless its blob is known to
//      name no kind. With any class, only disks of one kind are balanced against each other.
//   6. Of two copies on different kinds of disk, an intact one on the kind that its blob names is kept.

import type { DiskKind } from '../../base/core/disk-kind.ts';
import { sumOf } from '../../base/core/amounts.ts';
import { PredastoreError, errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import { PRIORITIES, type Remaining, type TakeBytes, type WorkKind } from '../../base/scheduler/work.ts';
import { compareKeys } from '../segments/index/shard-index.ts';
import type { Disk } from './disk.ts';
import type { DiskAllocator } from './disk-allocator.ts';
import { BalancePlan } from './disk-balance.ts';
import { ofKind, requiredKind } from './disk-kinds.ts';
import { allowsDeletion, holds, whileAnyStalled } from './disk-set.ts';
import { guardedReader, type GuardedWriter } from './guarded-transfers.ts';
import type { KeyLocks } from '../../base/platform/key-locks.ts';

const PAGE_KEYS = 128;
/** Shards that are moved at once, so that they share their fsyncs. */
const WORKERS = 8;
/** Smaller shards count as this much against the byte budget. */
const SHARD_BYTES_MIN = 4096;
/** The pause before another pass over shards that could not be moved. */
const RETRY_TICKS = 30;
/** That pause doubles up to this while the other disks have no room, because each pass reads every key. */
const NO_ROOM_TICKS_MAX = 480;
/** A read-only disk with more shards that cannot be copied gets another whole pass. */
const RETRY_KEYS_MAX = 10_000;
/** Six hours. A disk may stay fuller than the others, for example beside a larger mirror. */
const BALANCE_PAUSE_TICKS = 10_800;

export interface MoverParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly disks: () => readonly Disk[];
  readonly classKinds: () => readonly DiskKind[];
  /** Whether the blob is known to name no kind of disk. `record` is the embedded record of its shard. */
  readonly allowsAnyDisk: (write: WriteId, record: Uint8Array) => Promise<boolean>;
  /** The kind of disk that the records of the blob name, if any. */
  readonly kindOfBlob: (write: WriteId) => Promise<DiskKind | undefined>;
  /** Shards without parity would be spread, so the disks are not balanced. */
  readonly awaitsParity?: (() => boolean) | undefined;
  readonly allocator: DiskAllocator;
  readonly locks: KeyLocks;
  readonly scheduler: Scheduler;
  readonly tickMs: number;
  /** Resolves when the list of disks says that this one may have duplicates. */
  readonly markDuplicates: (disk: Disk) => Promise<void>;
  /** No other disk has a copy of any shard of this disk any more. */
  readonly onDeduplicated: (disk: Disk) => void;
  /** Asks for a repair of a shard that cannot be copied. */
  readonly reportDamage: (key: ShardKey) => Promise<void>;
}

export interface MoveProgress {
  readonly startedMs: number;
  shards: number;
  bytes: number;
  /** Shards that the last pass could not move, and the reason for the first of them. */
  stuck: { count: number; reason: string };
  /** Every shard of the disk has a copy on another one. */
  isComplete: boolean;
}

/** Resolves with whether the shard needed any work. */
type Visit = (key: ShardKey) => Promise<boolean>;

interface Pass {
  readonly disk: Disk;
  readonly plan: BalancePlan | undefined;
  readonly progress: MoveProgress;
  readonly signal: AbortSignal;
}

export class DiskMover {
  readonly #parts: MoverParts;
  readonly #movedBytes: CounterMetric;
  readonly #task: Task;
  readonly #progress = new WeakMap<Disk, MoveProgress>();
  /** Where the next pass over a read-only disk begins. Its bad shards may fail it at every attempt. */
  readonly #resumeAfter = new WeakMap<Disk, ShardKey>();
  /** The only shards of a read-only disk that have no verified copy. The others stay on it too. */
  #uncopied = new WeakMap<Disk, readonly ShardKey[]>();
  #nextBalanceMs = new WeakMap<Disk, number>();
  #roomWaits = new WeakMap<Disk, { readonly ticks: number; readonly untilMs: number }>();

  constructor(parts: MoverParts) {
    this.#parts = parts;
    for (const kind of ['disk-rescue', 'disk-drain'] as const)
      parts.scheduler.reportRemaining(kind, () => this.#remaining(kind));
    this.#movedBytes = parts.metrics.counter(
      'predastore_disk_moved_bytes_total',
      'Bytes of shards copied between the disks of the node',
    );
    this.#task = new Task({
      name: 'moving shards between disks',
      clock: parts.clock,
      step: () => this.#step(),
    });
    this.#task.start(parts.logger);
  }

  /** Undefined unless the disk is being emptied. The counts begin with this process. */
  progressOf(disk: Disk): Readonly<MoveProgress> | undefined {
    return isLeaving(disk) ? this.#progress.get(disk) : undefined;
  }

  /** What is left on a disk that is being emptied. */
  remainingOn(disk: Disk): { readonly bytes: number; readonly remainingMs: number | undefined } {
    const { startedMs = 0, bytes: moved = 0, stuck } = this.progressOf(disk) ?? {};
    // Nothing is deleted from a read-only disk.
    const bytes = Math.max(0, (disk.totals?.liveBytes ?? 0) - (disk.condition === 'read-only' ? moved : 0));
    const tookMs = this.#parts.clock.monotonicMs() - startedMs;
    return { bytes, remainingMs: moved > 0 && stuck?.count === 0 ? (bytes * tookMs) / moved : undefined };
  }

  /** The disks have changed. The current pass ends and a new one begins, because its result is outdated. */
  restart(): void {
    for (const disk of this.#parts.disks()) {
      const progress = this.#progress.get(disk);
      if (!isLeaving(disk)) this.#progress.delete(disk);
      else if (progress !== undefined) progress.isComplete = false;
    }
    this.#nextBalanceMs = new WeakMap();
    this.#uncopied = new WeakMap();
    this.#roomWaits = new WeakMap();
    this.#task.wake();
  }

  stop(): Promise<void> {
    return this.#task.stop();
  }

  #remaining(kind: WorkKind): Remaining | undefined {
    const disks = this.#parts.disks().filter((disk) => kindOfWork(disk) === kind && this.#hasWork(disk));
    if (disks.length === 0) return undefined;
    const left = disks.map((disk) => this.remainingOn(disk));
    const bytes = sumOf(left, (one) => one.bytes);
    // The disks that wait for their turn have no rate of their own.
    const timed = left.find((one) => one.remainingMs !== undefined && one.bytes > 0);
    return {
      bytes,
      remainingMs: timed && ((timed.remainingMs ?? 0) * bytes) / timed.bytes,
      obstacle: disks.map((disk) => this.progressOf(disk)?.stuck.reason).find(Boolean),
    };
  }

  /** Resolves with the pause before the next step. */
  async #step(): Promise<number> {
    const { disks, tickMs, logger } = this.#parts;
    const signal = this.#task.interrupted;
    const forEachDisk = async (work: (disk: Disk) => Promise<void> | undefined): Promise<void> => {
      for (const disk of disks().toSorted((a, b) => PRIORITIES[kindOfWork(a)] - PRIORITIES[kindOfWork(b)])) {
        if (signal.aborted) return;
        await work(disk)?.catch((error: unknown) => {
          this.#task.noteFailure(messageOf(error));
          logger.warn('moving shards was interrupted', { disk: disk.id, reason: messageOf(error) });
        });
      }
    };
    await forEachDisk((disk) => (this.#isDue(disk) ? this.#pass(disk, undefined, signal) : undefined));
    await forEachDisk((disk) => this.#balance(disk, signal));
    const awaitsWriters = disks().some((disk) => isLeaving(disk) && this.#awaitsWriters(disk));
    return (awaitsWriters ? 1 : RETRY_TICKS) * tickMs;
  }

  #awaitsWriters(disk: Disk): boolean {
    const progress = this.#progress.get(disk);
    return progress?.isComplete === false && progress.stuck.count === 0;
  }

  /** The rescue of a read-only disk does not wait, because that disk may fail at any time. */
  #isDue(disk: Disk): boolean {
    const isWaiting = this.#parts.clock.monotonicMs() < (this.#roomWaits.get(disk)?.untilMs ?? -Infinity);
    return this.#hasWork(disk) && (!isWaiting || disk.condition === 'read-only');
  }

  #noteRoom(disk: Disk, refusedShards: number, movedShards: number): void {
    const { clock, tickMs } = this.#parts;
    const doubled = Math.max(RETRY_TICKS, 2 * (this.#roomWaits.get(disk)?.ticks ?? 0));
    const ticks = refusedShards > 0 && movedShards === 0 ? Math.min(doubled, NO_ROOM_TICKS_MAX) : 0;
    // The wait ends between two steps of the task, so that an early timer does not cost a whole step.
    this.#roomWaits.set(disk, { ticks, untilMs: clock.monotonicMs() + (ticks - RETRY_TICKS / 2) * tickMs });
  }

  #hasWork(disk: Disk): boolean {
    if (disk.store === undefined || disk.isHeld) return false;
    if (!isLeaving(disk)) return disk.entry.hasDuplicates;
    return this.#parts.disks().length > 1 && this.#progress.get(disk)?.isComplete !== true;
  }

  async #balance(disk: Disk, signal: AbortSignal): Promise<void> {
    const { disks, classKinds, markDuplicates, clock, tickMs, logger } = this.#parts;
    if (clock.monotonicMs() < (this.#nextBalanceMs.get(disk) ?? -Infinity)) return;
    const peers = disks().filter(({ entry }) => classKinds().length === 0 || entry.kind === disk.entry.kind);
    const plan = BalancePlan.of(disk, peers);
    if (plan === undefined || this.#parts.awaitsParity?.() === true) return;
    await markDuplicates(disk);
    logger.info('balancing the disks: moving shards off a fuller disk', { disk: disk.id });
    await this.#pass(disk, plan, signal);
    if (signal.aborted) return;
    this.#nextBalanceMs.set(disk, clock.monotonicMs() + BALANCE_PAUSE_TICKS * tickMs);
    logger.info('balancing has ended for a disk', { disk: disk.id });
  }

  async #pass(disk: Disk, plan: BalancePlan | undefined, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#parts;
    const stuck = { count: 0, reason: '' };
    const fresh = { startedMs: clock.monotonicMs(), shards: 0, bytes: 0, stuck, isComplete: false };
    const progress = this.#progress.get(disk) ?? fresh;
    if (isLeaving(disk)) this.#progress.set(disk, progress);
    // A writer that is open now may commit behind the position of this pass.
    const hadWriters = disk.writers > 0;
    const stuckKeys: ShardKey[] = [];
    const movedBefore = progress.shards;
    let refusedShards = 0;
    await this.#forEachKey(disk, signal, (key) =>
      this.#settle({ disk, plan, progress, signal }, key).catch(async (error: unknown) => {
        stuck.count += 1;
        if (stuckKeys.length < RETRY_KEYS_MAX) stuckKeys.push(key);
        stuck.reason ||= messageOf(error);
        if (errorCodeOf(error) === 'store-full') refusedShards += 1;
        if (errorCodeOf(error) === 'shard-corrupt') await this.#parts.reportDamage(key);
        return true;
      }),
    );
    if (signal.aborted) return;
    progress.stuck = stuck;
    this.#noteRoom(disk, refusedShards, progress.shards - movedBefore);
    if (disk.condition === 'read-only' && !hadWriters && stuckKeys.length === stuck.count)
      this.#uncopied.set(disk, stuckKeys);
    if (stuck.count > 0) {
      logger.warn('some shards cannot be moved yet', { disk: disk.id, ...stuck });
    } else if (isLeaving(disk)) {
      progress.isComplete = !hadWriters;
      if (!hadWriters) logger.info('all shards of a disk are on other disks', { disk: disk.id });
    } else this.#parts.onDeduplicated(disk);
  }

  async #forEachKey(disk: Disk, signal: AbortSignal, visit: Visit): Promise<void> {
    const isRescue = disk.condition === 'read-only';
    const start = isRescue ? this.#resumeAfter.get(disk) : undefined;
    const uncopied = this.#uncopied.get(disk);
    const throttle = this.#parts.scheduler.beginFastScan(signal);
    for await (const page of uncopied ? [uncopied] : pagesOf(disk, start, signal)) {
      const { cutShort, hadWork } = await visitAll(page, signal, visit);
      const reached = cutShort ?? page.at(-1);
      if (isRescue && reached !== undefined) this.#resumeAfter.set(disk, reached);
      await (hadWork ? throttle.found() : throttle.rest());
    }
  }

  async #settle(pass: Pass, key: ShardKey): Promise<boolean> {
    const { disk, plan, progress, signal } = pass;
    const { disks, locks, scheduler } = this.#parts;
    await whileAnyStalled(disks());
    const wanted = await this.#kindToKeep(disk, key);
    const hadCopy = this.#otherHolder(disk, key, wanted) !== undefined;
    const isCrowded = !hadCopy && !isLeaving(disk) && this.#canSeparate(disk, key);
    const targets = hadCopy || isCrowded || isLeaving(disk) ? undefined : ((await plan?.reserve(key)) ?? []);
    if (targets?.length === 0) return false;
    const kind = isCrowded ? 'spreading' : kindOfWork(disk);
    await scheduler.run({ kind, bytesMin: SHARD_BYTES_MIN, signal }, async (take) => {
      if (!hadCopy) {
        const bytes = await this.#copy(pass, key, take, { targets, wanted });
        progress.shards += 1;
        progress.bytes += bytes;
        this.#movedBytes.add(bytes);
        await take(0);
      }
      await whileAnyStalled(disks());
      const verifiedBytes = await locks.run([shardKeyText(key)], () =>
        this.#dropOneCopy(this.#worseHolder(disk, key, wanted), key, wanted),
      );
      // A read-only disk keeps its shards, so a pass that begins again verifies every earlier copy.
      const isRepeated = hadCopy && disk.condition === 'read-only';
      if (isRepeated || !isLeaving(disk)) await take(verifiedBytes);
    });
    return true;
  }

  /** Whether the shard shares its disk with another one of its write, and some disk has none of them. */
  #canSeparate(disk: Disk, key: ShardKey): boolean {
    // The shard with the lowest index stays.
    if (!neighborsOn(disk, key).some((index) => index < key.index)) return false;
    const { disks, classKinds } = this.#parts;
    const targets = ofKind(disks(), requiredKind(disk.entry, classKinds()));
    return targets.some((other) => other.takesShards && neighborsOn(other, key).length === 0);
  }

  /** The kind that the blob names. It is looked up only if a disk of another kind has a copy. */
  async #kindToKeep(disk: Disk, key: ShardKey): Promise<DiskKind | undefined> {
    const isMixed = this.#parts
      .disks()
      .some((one) => one.entry.kind !== disk.entry.kind && one.takesShards && holds(one, key));
    return isMixed ? this.#parts.kindOfBlob(key.writeId) : undefined;
  }

  /**
   * The disk that gives up its copy: `disk`, unless only its copy is on the `wanted` kind, or else apart from
   * the write's other shards.
   */
  #worseHolder(disk: Disk, key: ShardKey, wanted: DiskKind | undefined): Disk {
    const other = this.#otherHolder(disk, key, wanted);
    if (isLeaving(disk) || other === undefined) return disk;
    if (wanted !== undefined && other.entry.kind !== disk.entry.kind)
      return disk.entry.kind === wanted ? other : disk;
    return neighborsOn(disk, key).length === 0 && neighborsOn(other, key).length > 0 ? other : disk;
  }

  /** A copy on another kind cannot replace one that leaves a disk of the `wanted` kind. */
  #otherHolder(disk: Disk, key: ShardKey, wanted: DiskKind | undefined): Disk | undefined {
    const kind = isLeaving(disk) && disk.entry.kind === wanted ? wanted : undefined;
    return ofKind(this.#parts.disks(), kind).find(
      (other) => other !== disk && other.takesShards && holds(other, key),
    );
  }

  /** Resolves with the bytes copied. Without `targets`, any disk of the required kind may take the copy. */
  async #copy(
    { disk, signal }: Pass,
    key: ShardKey,
    take: TakeBytes,
    {
      targets,
      wanted,
    }: { readonly targets: readonly Disk[] | undefined; readonly wanted: DiskKind | undefined },
  ): Promise<number> {
    const { allocator, allowsAnyDisk, classKinds, locks, logger } = this.#parts;
    const record = await disk.use((store) => store.record(key));
    const reader = record && (await disk.use((store) => store.read(key)));
    if (record === undefined || reader === undefined) return 0;
    let writer: GuardedWriter | undefined;
    try {
      const kind = requiredKind(disk.entry, classKinds());
      const diskKind = kind === undefined || (await allowsAnyDisk(key.writeId, record)) ? undefined : kind;
      const request = { ...reader.stat, diskKind, replaces: true } as const;
      const target = (writer = await (targets
        ? allocator.openAmong(targets, request)
        : allocator.open(request)));
      for await (const chunk of guardedReader(disk, reader, logger).bytes()) {
        await take(chunk.length);
        signal.throwIfAborted();
        await target.write(chunk);
      }
      await whileAnyStalled(this.#parts.disks());
      await locks.run([shardKeyText(key)], async () => {
        if (holds(disk, key) && this.#otherHolder(disk, key, wanted) === undefined)
          await target.commit(record);
      });
      return reader.stat.lengthBytes;
    } finally {
      reader.close();
      await writer?.abort();
    }
  }

  /** Deletes the shard from `disk` if the other copy is intact. Resolves with the bytes that it verified. */
  async #dropOneCopy(disk: Disk, key: ShardKey, wanted: DiskKind | undefined): Promise<number> {
    if (!holds(disk, key)) return 0;
    const other = this.#otherHolder(disk, key, wanted);
    // The other disk has failed, or the shard was deleted and stays on a read-only disk.
    if (other === undefined) {
      if (isLeaving(disk)) throw new PredastoreError('store-failed', 'the copy of a shard has disappeared');
      return 0;
    }
    const verdict = await other.use((store) => store.verify(key));
    if (verdict.kind === 'whole') {
      if (allowsDeletion(disk)) await disk.use((store) => store.delete([key]));
      return verdict.stat.lengthBytes;
    }
    if ((await disk.use((store) => store.verify(key))).kind !== 'whole')
      throw new PredastoreError('shard-corrupt', 'both copies of a shard are damaged');
    await other.use((store) => store.delete([key]));
    if (isLeaving(disk))
      throw new PredastoreError('store-failed', `disk ${other.id} damaged the copy of a shard`);
    return 0;
  }
}

/** All keys of the disk: those after `start`, and then the others. */
async function* pagesOf(
  disk: Disk,
  start: ShardKey | undefined,
  signal: AbortSignal,
): AsyncGenerator<readonly ShardKey[]> {
  let after = start;
  let last: ShardKey | undefined;
  while (!signal.aborted) {
    const keys = await disk.use((store) => store.keys(after, PAGE_KEYS));
    const page = keys.filter((key) => last === undefined || compareKeys(key, last) <= 0);
    after = page.at(-1);
    if (after !== undefined) yield page;
    else if (last === start) return;
    else last = start;
  }
}

/** `cutShort` is the first key that `signal` has interrupted, if any. */
async function visitAll(
  keys: readonly ShardKey[],
  signal: AbortSignal,
  visit: Visit,
): Promise<{ readonly cutShort: ShardKey | undefined; readonly hadWork: boolean }> {
  let hadWork = false;
  const queue = [...keys].reverse();
  const finished = new Set<ShardKey>();
  const isAborted = (): boolean => signal.aborted;
  const work = async (): Promise<void> => {
    for (let key = queue.pop(); key !== undefined && !isAborted(); key = queue.pop()) {
      if (await visit(key)) hadWork = true;
      if (!isAborted()) finished.add(key);
    }
  };
  const workers = Array.from({ length: WORKERS }, work);
  await Promise.allSettled(workers);
  await Promise.all(workers);
  return { cutShort: keys.find((key) => !finished.has(key)), hadWork };
}

/** The indices of the other shards of the same write. */
function neighborsOn(disk: Disk, { writeId, index }: ShardKey): readonly number[] {
  return (disk.lookUp((store) => store.indicesOf(writeId)) ?? []).filter((other) => other !== index);
}

function kindOfWork(disk: Disk): WorkKind {
  if (disk.condition === 'read-only') return 'disk-rescue';
  return disk.entry.state === 'draining' ? 'disk-drain' : 'disk-balancing';
}

function isLeaving(disk: Disk): boolean {
  return disk.entry.state === 'draining' || disk.condition === 'read-only';
}
