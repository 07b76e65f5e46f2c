// Tracks whether the last repair sweep still describes this node, and requests a new sweep when it does not.
//
// The repair journal alone cannot show that a node has all its shards: it knows nothing of a replaced disk,
// and writers drop entries when it is full or slow. So a sweep must have started after the last event that
// may have cost the node shards: the start of any node, a membership change, a pause, a lost connection to
// NATS, or a view that could not be read. Degraded writes since then are tracked one by one (late-writes.ts),
// and cause a sweep only if the journal does not have them.

import { messageOf } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { supervise, Task } from '../../base/platform/task.ts';
import type { SweepReport } from './repair-sweep.ts';

const TICK_MS = 500;
/** A process that did not run for this long was paused, and other nodes may have written without it. */
const PAUSE_MS = 5_000;
const RETRY_MIN_MS = 1_000;
/** Longer delays are left to the periodic sweep. */
const RETRY_MAX_MS = 10 * 60_000;
/** A retry waits this many times the duration of the last walk, which bounds its share of the thread. */
const RETRY_REST_FACTOR = 5;
/** Time beyond this for each blob was spent waiting for a stalled disk, and needs no rest. */
const WALK_MS_PER_BLOB_MAX = 20;
/**
 * How long the writer of a degraded write has to add it to the journal, and how often the journal is asked.
 */
const JOURNAL_WAIT_MS = 3_000;
/** More degraded writes than this are left to a sweep. */
const PENDING_MAX = 100_000;

export interface CoverageParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly isRepairEnabled: boolean;
  readonly report: () => SweepReport;
  readonly requestSweep: () => void;
  /** The number of journal entries for this node; undefined if the journal does not answer. */
  readonly journalled: () => Promise<number | undefined>;
  /** Why a sweep could not see every record right now, as a clause; undefined if it could. */
  readonly obstacle: () => string | undefined;
}

export class SweepCoverage {
  readonly #parts: CoverageParts;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  /** The number of the first sweep that counts. */
  #neededPass = 1;
  #event = 'it started';
  #tickMs: number;
  #wasObstructed = false;
  /** Sweeps since the last one that showed progress. */
  #retries = 0;
  #leftBefore = 0;
  /** When the last sweep was first seen to have ended with work left. */
  #idleSinceMs: number | undefined;
  /**
   * Writes whose records say that this node lacks a shard, with the time at which each was seen. Oldest
   * first.
   */
  readonly #pending = new Map<WriteId, number>();
  #journalAskedMs = -Infinity;

  constructor(parts: CoverageParts) {
    this.#parts = parts;
    this.#tickMs = parts.clock.monotonicMs();
    this.invalidate(this.#event);
    this.#running = this.#run();
    supervise(this.#running, parts.logger, 'scheduling repair sweeps');
  }

  /** Why the sweep's count of missing shards may be too low, as a clause; undefined if it is complete. */
  get gap(): string | undefined {
    const { isRepairEnabled, obstacle, report } = this.#parts;
    if (!isRepairEnabled) return 'repair is disabled in its configuration, so no sweep checks them';
    // A request may be handled before the first timer after a pause.
    this.#noticeAbsence();
    const isCurrent = report().completedPass >= this.#neededPass;
    if (!isCurrent) return obstacle() ?? `no repair sweep has finished since ${this.#event}`;
    return obstacle() ?? (this.#pending.size === 0 ? undefined : 'a recent write did not reach it');
  }

  /** A record says that this node lacks a shard of the write. */
  notePendingRepair(write: WriteId): void {
    if (this.#pending.size >= PENDING_MAX) this.invalidate('many writes did not reach it');
    else if (!this.#pending.has(write)) this.#pending.set(write, this.#parts.clock.monotonicMs());
  }

  /** The shard was rebuilt, or no record names the write any more. */
  clearPendingRepair(write: WriteId): void {
    if (this.#pending.size > 0) this.#pending.delete(write);
  }

  /** Discards the result of every sweep that has started so far. `event` completes "since …". */
  invalidate(event: string): void {
    this.#neededPass = this.#parts.report().startedPass + 1;
    this.#event = event;
    this.#retries = 0;
    this.#pending.clear();
    this.#parts.requestSweep();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    if (!this.#parts.isRepairEnabled) return;
    const step = (): void => {
      this.#noticeAbsence();
      if (!this.#wasObstructed) this.#retryIfDue();
      if (this.#isJournalDue())
        supervise(this.#askJournal(), this.#parts.logger, 'reading the repair journal');
    };
    await new Task({
      name: 'scheduling repair sweeps',
      clock: this.#parts.clock,
      signal: this.#stopping.signal,
      everyMs: TICK_MS,
      sharedTickMs: TICK_MS,
      step,
    }).run();
  }

  #isJournalDue(): boolean {
    const [oldestMs = Infinity] = this.#pending.values();
    return this.#tickMs - Math.max(oldestMs, this.#journalAskedMs) >= JOURNAL_WAIT_MS;
  }

  /** While the journal has entries, the repair queue is at work and the health verdict counts them. */
  async #askJournal(): Promise<void> {
    const askedMs = this.#tickMs;
    this.#journalAskedMs = askedMs;
    try {
      if (((await this.#parts.journalled()) ?? 0) > 0) return;
    } catch (error) {
      this.#parts.logger.debug('the repair journal does not answer', { reason: messageOf(error) });
      return;
    }
    const [oldestMs = Infinity] = this.#pending.values();
    if (askedMs - oldestMs >= JOURNAL_WAIT_MS) this.invalidate('a write did not reach it');
  }

  #noticeAbsence(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const isObstructed = this.#parts.obstacle() !== undefined;
    if (nowMs - this.#tickMs > PAUSE_MS) this.invalidate('it was paused');
    else if (this.#wasObstructed && !isObstructed) this.invalidate('it regained access to the metadata');
    this.#tickMs = nowMs;
    this.#wasObstructed = isObstructed;
  }

  #retryIfDue(): void {
    const { running, completedPass, missing, crowded, blobs, walkMs, protection } = this.#parts.report();
    // A move of one node can change the moves of another, and only a later sweep sees the result.
    const left = missing + crowded + (protection?.toMove ?? 0);
    if (!running && left < this.#leftBefore) this.#retries = 0;
    if (!running) this.#leftBefore = left;
    if (running || (completedPass >= this.#neededPass && left === 0)) {
      this.#idleSinceMs = undefined;
      return;
    }
    this.#idleSinceMs ??= this.#tickMs;
    const restMs = Math.min(walkMs, blobs * WALK_MS_PER_BLOB_MAX) * RETRY_REST_FACTOR;
    const delayMs = Math.max(RETRY_MIN_MS * 2 ** this.#retries, restMs);
    if (delayMs > RETRY_MAX_MS || this.#tickMs - this.#idleSinceMs < delayMs) return;
    this.#retries += 1;
    this.#idleSinceMs = undefined;
    this.#parts.requestSweep();
  }
}
