// Reclaims the space of dead shards. The compactor schedules passes and picks segments by reclaim-policy.ts;
// segment-reclaimer.ts frees their dead space, and segment-set.ts removes the files of empty ones.
//
// Invariants:
//   P1. A segment is trimmed or copied only if it is retired and has no writer.
//   P2. An interrupted pass leaves at worst dead copies. The next pass starts from the state of the index.
//   P3. A segment is not copied while holes are known to free its space. Where they may free nothing, it
//       gets holes only if it cannot be copied.
//   P4. A segment that cannot be copied is set aside, so it never blocks the others.

import { PredastoreError, messageOf } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { Task } from '../../../base/platform/task.ts';
import { CompactionThrottle, type CompactionThrottleParts } from './compaction-throttle.ts';
import type { OpenWriters } from '../write/open-writers.ts';
import type { Segment } from '../write/segment.ts';
import type { SegmentSet } from '../write/segment-set.ts';
import type { MoveCount } from './shard-mover.ts';
import type { CompactionReport, ReclaimOutlook } from '../shard-store.ts';
import type { StoreMetrics } from '../store-metrics.ts';
import { COPY_FRACTION, NeedMeter, isWorthCopying, isWorthTrimming, type Need } from './reclaim-policy.ts';
import type { ReclaimOutcome, SegmentReclaimer } from './segment-reclaimer.ts';
import type { Pressure, SpaceAccount } from '../../../base/platform/space-account.ts';
import { sumOf } from '../../../base/core/amounts.ts';

export interface CompactorParts extends Omit<CompactionThrottleParts, 'pressure'> {
  readonly segments: SegmentSet;
  readonly reclaimer: SegmentReclaimer;
  readonly space: SpaceAccount;
  readonly writers: OpenWriters;
  readonly logger: Logger;
  readonly metrics: StoreMetrics;
}

interface Step {
  readonly segment: Segment;
  readonly way: 'trim' | 'copy';
  /** The bytes freed for each byte that is read. */
  readonly gain: number;
}

/** Why a segment is left alone, and when that ends. */
interface SetAside {
  readonly cause: Exclude<ReclaimOutcome['kind'], 'done'> | 'failed';
  readonly untilMs: number;
  /** It ends earlier with fewer live shards than this … */
  readonly liveShards: number;
  /** … or with this much room. */
  readonly neededBytes: number;
}

/** Under pressure, an active segment with enough dead space is retired once it has this part of the disk. */
const ROLL_FRACTION = 1 / 1024;
const ROLL_BYTES_MAX = 1024 * 1024;
const ORDINARY_WRITE_FRACTION = 0.025;
/** The minimum time between passes that writes and deletions start under disk pressure. */
const ASKED_INTERVAL_MS = 1000;
/** The longest time between passes under disk pressure. */
const PRESSURE_INTERVAL_MS = 10_000;
/** Repair may have replaced a damaged shard after an hour. */
const SET_ASIDE_MS = {
  pinned: PRESSURE_INTERVAL_MS,
  failed: 60_000,
  'no-room': 60_000,
  damaged: 3_600_000,
} as const;

export class Compactor {
  readonly #parts: CompactorParts;
  readonly #stopping = new AbortController();
  readonly #pace: CompactionThrottle;
  readonly #need: NeedMeter;
  readonly #setAside = new Map<Segment, SetAside>();
  #nextPassAtMs = Infinity;
  #pass: Promise<CompactionReport> | undefined;
  readonly #task: Task;
  #nextPressurePassMs = -Infinity;
  #isAskedUnderPressure = false;

  constructor(parts: CompactorParts) {
    this.#parts = parts;
    this.#need = new NeedMeter(parts.space, parts.clock);
    const pressure = (): Pressure => {
      const need = this.#need.measure();
      return need === 'blocked' ? 'full' : need;
    };
    this.#pace = new CompactionThrottle({ ...parts, pressure });
    const configuredMs = parts.settings?.intervalMs ?? 0;
    const intervalMs = configuredMs === 0 ? Infinity : configuredMs;
    this.#task = new Task({
      name: 'compaction',
      clock: parts.clock,
      signal: this.#stopping.signal,
      everyMs: () => this.#schedule(intervalMs),
      step: async () => {
        const wasAsked = this.#isAskedUnderPressure;
        this.#isAskedUnderPressure = false;
        await this.#sharedPass();
        // One more pass follows, for the requests that come too soon to start their own.
        return wasAsked ? this.#schedule(Math.min(intervalMs, ASKED_INTERVAL_MS)) : undefined;
      },
      onFailure: (reason, isStopping) => {
        if (!isStopping) parts.logger.error('compaction pass failed', { reason });
      },
    });
  }

  /** Starts background compaction, if it is configured. */
  start(): void {
    const { settings, logger } = this.#parts;
    if (settings !== undefined) this.#task.start(logger);
    this.startUnderPressure();
  }

  /**
   * Makes room for a write that was refused, unless it is very large and all dead space would not suffice.
   */
  noteRefusal(bytes: number): void {
    const isOrdinary = bytes <= this.#parts.space.totalBytes * ORDINARY_WRITE_FRACTION;
    if (isOrdinary || bytes <= this.#roomWithoutDeadBytes()) this.#need.noteRefusal(bytes);
    this.startUnderPressure();
  }

  /** Starts a pass if the disk needs room, at most once per ASKED_INTERVAL_MS. */
  startUnderPressure(): void {
    if (this.#need.measure() === 'none') return;
    this.#isAskedUnderPressure = true;
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs < this.#nextPressurePassMs) return;
    this.#nextPressurePassMs = nowMs + ASKED_INTERVAL_MS;
    this.#task.wake();
  }

  /**
   * Runs one unthrottled pass. Concurrent callers share it, and a pass that is already running stops
   * throttling.
   */
  run(): Promise<CompactionReport> {
    this.#pace.expedite();
    return this.#sharedPass();
  }

  outlook(): ReclaimOutlook {
    const { segments, clock } = this.#parts;
    const need = this.#usefulNeed();
    let [dueBytes, stuckBytes] = [0, 0];
    for (const segment of segments.all()) {
      const cause = this.#setAside.get(segment)?.cause;
      if (this.#canCopy(segment, need)) dueBytes += segment.deadBytes;
      else if (this.#canTrim(segment, need)) dueBytes += segment.untrimmedBytes;
      else if (cause !== undefined && cause !== 'pinned') stuckBytes += segment.deadBytes;
    }
    const nextPassMs = this.#pass === undefined ? Math.max(0, this.#nextPassAtMs - clock.monotonicMs()) : 0;
    return { dueBytes, stuckBytes, nextPassMs };
  }

  /** Returns the pause before the next pass. */
  #schedule(longestMs: number): number {
    const pauseMs = Math.min(longestMs, this.#need.measure() === 'none' ? Infinity : PRESSURE_INTERVAL_MS);
    this.#nextPassAtMs = this.#parts.clock.monotonicMs() + pauseMs;
    return pauseMs;
  }

  #sharedPass(): Promise<CompactionReport> {
    this.#pass ??= this.#runPass().finally(() => {
      this.#pass = undefined;
      this.#pace.calm();
    });
    return this.#pass;
  }

  /** Ends within one step of moving. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#pace.expedite();
    await this.#task.stop();
    await this.#pass?.catch(() => undefined);
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  async #runPass(): Promise<CompactionReport> {
    const { segments, space, reclaimer } = this.#parts;
    const report = { segments: 0, shards: 0, bytes: 0, stuckShards: 0, failedSegments: 0 };
    for (let isFirst = true; !this.#isStopping(); isFirst = false) {
      await this.#abandonIdleWriters();
      await segments.idle();
      await (isFirst ? space.refresh() : reclaimer.measureRoom());
      const need = this.#usefulNeed();
      this.#forgetSetAside(isFirst);
      const rollBytes =
        need === 'none' ? undefined : Math.min(ROLL_BYTES_MAX, space.totalBytes * ROLL_FRACTION);
      if (isFirst || need !== 'none') segments.retireWasteful(1 - COPY_FRACTION[need], rollBytes);
      const next = this.#next(need);
      if (next === undefined) break;
      await this.#reclaim(next.segment, next.way, report);
    }
    await segments.idle();
    return report;
  }

  /** The most costly copying is useless while all dead space together would not make the disk writable. */
  #usefulNeed(): Need {
    const need = this.#need.measure();
    return need === 'blocked' && this.#roomWithoutDeadBytes() <= 0 ? 'full' : need;
  }

  #roomWithoutDeadBytes(): number {
    const { space, segments } = this.#parts;
    return space.roomFor('shards') + sumOf([...segments.all()], ({ deadBytes }) => deadBytes);
  }

  /** The step that frees the most for its work. A segment is trimmed before it is copied. */
  #next(need: Need): Step | undefined {
    let best: Step | undefined;
    for (const segment of this.#parts.segments.all()) {
      const way = this.#canTrim(segment, need) ? 'trim' : 'copy';
      if (way === 'copy' && !this.#canCopy(segment, need)) continue;
      const gain =
        way === 'trim'
          ? segment.untrimmedBytes / segment.sidecarEnd
          : segment.deadBytes / (segment.totals.liveBytes + 1);
      if (best === undefined || gain > best.gain) best = { segment, way, gain };
    }
    return best;
  }

  async #abandonIdleWriters(): Promise<void> {
    const { writers, clock, logger, metrics } = this.#parts;
    for (const name of await writers.abandonIdle(clock.monotonicMs())) {
      metrics.abandonedWriters.add(1);
      logger.warn('aborted a shard writer that made no progress', { shard: name });
    }
  }

  #forgetSetAside(isNewPass: boolean): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const room = this.#parts.space.roomFor('compaction');
    for (const [segment, { cause, untilMs, liveShards, neededBytes }] of this.#setAside) {
      const isDue = nowMs >= untilMs || (isNewPass && cause === 'pinned');
      if (!isDue && segment.totals.liveShards >= liveShards && room <= neededBytes) continue;
      this.#setAside.delete(segment);
      if (cause !== 'no-room') segment.untrimmableBytes = 0;
    }
  }

  #canTrim(segment: Segment, need: Need): boolean {
    const { segments, reclaimer } = this.#parts;
    const wantsHoles = segments.freesInPlace || this.#setAside.has(segment);
    // A reader of a deleted shard keeps its segment from being removed, but not from being trimmed.
    const isPossible = (wantsHoles && reclaimer.hasHoles) || segment.totals.liveShards === 0;
    return isPossible && isAtRest(segment) && isWorthTrimming(segment, need);
  }

  #canCopy(segment: Segment, need: Need): boolean {
    if (this.#setAside.has(segment) || segment.totals.liveShards === 0) return false;
    return isAtRest(segment) && isWorthCopying(segment, need);
  }

  async #reclaim(segment: Segment, way: Step['way'], report: Writable<CompactionReport>): Promise<void> {
    const { logger, metrics } = this.#parts;
    const [usedBytes, movedBytes] = [usedBytesOf(segment), report.bytes];
    try {
      this.#pace.begin();
      await (way === 'trim' ? this.#trim(segment) : this.#copy(segment, report));
    } catch (error) {
      if (this.#isStopping()) return;
      this.#putAside(segment, 'failed');
      segment.untrimmableBytes = segment.deadBytes;
      report.failedSegments += 1;
      metrics.failedCompactions.add(1);
      logger.error('failed to compact a segment', { segment: segment.number, reason: messageOf(error) });
    }
    const leftBytes = way === 'copy' && segment.totals.liveShards === 0 ? 0 : usedBytesOf(segment);
    const freedBytes = Math.max(0, usedBytes - leftBytes - (report.bytes - movedBytes));
    metrics.reclaimedBytes.add(freedBytes);
    this.#need.noteFreed(freedBytes);
  }

  async #trim(segment: Segment): Promise<void> {
    const { liveBytes } = segment.totals;
    const { kind } = await this.#parts.reclaimer.trim(segment);
    // Shards that were deleted meanwhile may be left for the next time.
    segment.untrimmableBytes = Math.max(0, segment.deadBytes - (liveBytes - segment.totals.liveBytes));
    if (kind === 'damaged')
      this.#parts.logger.warn('compaction skipped a segment: its sidecar or the index has a damaged row', {
        segment: segment.number,
      });
    if (kind !== 'done') this.#putAside(segment, kind);
    await this.#pace.rest(0);
  }

  async #copy(segment: Segment, report: Writable<CompactionReport>): Promise<void> {
    const { reclaimer, logger } = this.#parts;
    const { number, extentBytes } = segment;
    const shardsBefore = segment.totals.liveShards;
    const outcome = await reclaimer.copy(segment, {
      afterStep: (step) => this.#afterStep(step, report),
      isWanted: () => isWorthCopying(segment, this.#usefulNeed()),
    });
    const shards = segment.totals.liveShards;
    if (outcome.kind !== 'no-room' || shards < shardsBefore) segment.untrimmableBytes = 0;
    if (shards === 0) {
      report.segments += 1;
      logger.info('compacted a segment', { segment: number, extentBytes });
    } else if (outcome.kind === 'no-room') {
      const { neededBytes } = outcome;
      this.#putAside(segment, outcome.kind, neededBytes);
      report.failedSegments += 1;
      logger.warn('compaction skipped a segment: the disk has no room for a copy of its last shard', {
        segment: number,
        neededBytes,
      });
    } else if (outcome.kind === 'damaged') {
      this.#putAside(segment, outcome.kind);
      report.failedSegments += 1;
      logger.warn('compaction skipped a segment: some of its shards cannot be moved', {
        segment: number,
        shards,
      });
    } else if (outcome.kind === 'pinned') this.#putAside(segment, outcome.kind);
  }

  #putAside(segment: Segment, cause: SetAside['cause'], neededBytes = Infinity): void {
    const untilMs = this.#parts.clock.monotonicMs() + SET_ASIDE_MS[cause];
    this.#setAside.set(segment, { cause, untilMs, liveShards: segment.totals.liveShards, neededBytes });
  }

  /** Counts a step, even if its segment fails later, and then pauses. */
  async #afterStep(step: MoveCount, report: Writable<CompactionReport>): Promise<void> {
    const { metrics } = this.#parts;
    report.shards += step.shards;
    report.bytes += step.bytes;
    report.stuckShards += step.stuck;
    metrics.movedShards.add(step.shards);
    metrics.movedBytes.add(step.bytes);
    this.#assertRunning();
    await this.#pace.rest(step.bytes);
    this.#assertRunning();
  }

  #assertRunning(): void {
    if (this.#isStopping()) throw new PredastoreError('store-closed', 'the store is closing');
  }
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };

function isAtRest(segment: Segment): boolean {
  return segment.retired && segment.writers === 0;
}

function usedBytesOf({ extentBytes, holeBytes }: Segment): number {
  return extentBytes - holeBytes;
}
