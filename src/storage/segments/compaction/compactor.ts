// Reclaims the space of dead shards. The compactor schedules passes and picks mostly dead segments;
// shard-mover.ts copies their live shards elsewhere, and segment-set.ts then removes the files.
//
// Invariants:
//   P1. A segment is compacted only if it is retired, has no writer and is less than LIVE_FRACTION_MIN live.
//       An active segment must be retired first.
//   P2. An interrupted pass leaves at worst dead copies. The next pass starts from the state of the index.
//   P3. A segment that cannot be emptied is skipped for an hour, so it never blocks the others. One that
//       found no room is tried again as soon as more of its shards are dead.

import { PredastoreError, errorCodeOf, messageOf } from '../../../base/core/errors.ts';
import type { Logger } from '../../../base/platform/log.ts';
import { Task } from '../../../base/platform/task.ts';
import { CompactionThrottle, type CompactionThrottleParts } from './compaction-throttle.ts';
import type { OpenWriters } from '../write/open-writers.ts';
import type { Segment } from '../write/segment.ts';
import type { SegmentSet } from '../write/segment-set.ts';
import type { MoveCount, ShardMover } from './shard-mover.ts';
import type { CompactionReport, ReclaimOutlook } from '../shard-store.ts';
import type { StoreMetrics } from '../store-metrics.ts';

export interface CompactorParts extends CompactionThrottleParts {
  readonly segments: SegmentSet;
  readonly mover: ShardMover;
  readonly writers: OpenWriters;
  readonly logger: Logger;
  readonly metrics: StoreMetrics;
}

/** A segment is compacted when its live fraction is below this: moving 70 % frees 30 %. */
const LIVE_FRACTION_MIN = 0.7;
/** Under disk pressure, a mostly dead active segment is retired once it has reached this size. */
const ROLL_UNDER_PRESSURE_BYTES = 1024 * 1024;
/**
 * The minimum time between passes triggered by disk pressure, because a full disk triggers one on every
 * write.
 */
const PRESSURE_INTERVAL_MS = 10_000;
/**
 * A segment with shards that cannot be moved is tried again after this long: repair may have replaced them.
 */
const SET_ASIDE_MS = 3_600_000;

export class Compactor {
  readonly #parts: CompactorParts;
  readonly #stopping = new AbortController();
  readonly #pace: CompactionThrottle;
  /** Segments that could not be emptied. They are tried again at that time, or with fewer live shards. */
  readonly #setAside = new Map<number, { readonly untilMs: number; readonly liveShards: number }>();
  #pass: Promise<CompactionReport> | undefined;
  readonly #task: Task;
  #nextPressurePassMs = -Infinity;
  #isAskedUnderPressure = false;

  constructor(parts: CompactorParts) {
    this.#parts = parts;
    this.#pace = new CompactionThrottle(parts);
    const configuredMs = parts.settings?.intervalMs ?? 0;
    const intervalMs = configuredMs === 0 ? Infinity : configuredMs;
    this.#task = new Task({
      name: 'compaction',
      clock: parts.clock,
      signal: this.#stopping.signal,
      everyMs: intervalMs,
      step: async () => {
        const wasAsked = this.#isAskedUnderPressure;
        this.#isAskedUnderPressure = false;
        await this.#sharedPass();
        // One more pass follows, for the requests that come too soon to start their own.
        return wasAsked ? Math.min(intervalMs, PRESSURE_INTERVAL_MS) : undefined;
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
  }

  /** Starts a pass because of disk pressure, at most once per PRESSURE_INTERVAL_MS. */
  startUnderPressure(): void {
    this.#isAskedUnderPressure = true;
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs < this.#nextPressurePassMs) return;
    this.#nextPressurePassMs = nowMs + PRESSURE_INTERVAL_MS;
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
    let [dueBytes, stuckBytes] = [0, 0];
    for (const segment of this.#parts.segments.all()) {
      if (this.#setAside.has(segment.number)) stuckBytes += segment.deadBytes;
      else if (isCandidate(segment)) dueBytes += segment.deadBytes;
    }
    const intervalMs = this.#parts.settings?.intervalMs ?? Infinity;
    return { dueBytes, stuckBytes, nextPassMs: this.#pass === undefined ? intervalMs : 0 };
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
    const { segments, writers, clock, logger, metrics } = this.#parts;
    this.#forgetSetAside();
    for (const name of await writers.abandonIdle(clock.monotonicMs())) {
      metrics.abandonedWriters.add(1);
      logger.warn('aborted a shard writer that made no progress', { shard: name });
    }
    const rollBytes = this.#parts.pressure() === 'none' ? undefined : ROLL_UNDER_PRESSURE_BYTES;
    segments.retireWasteful(LIVE_FRACTION_MIN, rollBytes);
    const report = { segments: 0, shards: 0, bytes: 0, stuckShards: 0, failedSegments: 0 };
    for (let next = this.#next(); next !== undefined; next = this.#next()) {
      if (this.#isStopping()) break;
      await this.#empty(next, report);
    }
    await segments.idle();
    return report;
  }

  /** Removes segments from the skip list if they no longer exist or may be retried. */
  #forgetSetAside(): void {
    const nowMs = this.#parts.clock.monotonicMs();
    for (const [number, { untilMs, liveShards }] of this.#setAside) {
      const segment = this.#parts.segments.find(number);
      if (untilMs <= nowMs || segment === undefined || segment.totals.liveShards < liveShards)
        this.#setAside.delete(number);
    }
  }

  /** The segment that frees the most space for the least copying. */
  #next(): Segment | undefined {
    let best: Segment | undefined;
    for (const segment of this.#parts.segments.all()) {
      if (this.#setAside.has(segment.number) || !isCandidate(segment)) continue;
      if (best === undefined || segment.liveFraction < best.liveFraction) best = segment;
    }
    return best;
  }

  async #empty(segment: Segment, report: Writable<CompactionReport>): Promise<void> {
    const { mover, logger, metrics, clock } = this.#parts;
    const { number, extentBytes } = segment;
    // Whatever the outcome, a segment is tried only once per pass.
    const untilMs = clock.monotonicMs() + SET_ASIDE_MS;
    this.#setAside.set(number, { untilMs, liveShards: 0 });
    const { liveShards } = segment.totals;
    try {
      this.#pace.begin();
      const moved = await mover.empty(segment, (step) => this.#afterStep(step, report));
      if (segment.totals.liveShards > 0) {
        const left = segment.totals.liveShards;
        logger.warn('compaction skipped a segment: some of its shards cannot be moved', {
          segment: number,
          shards: left,
        });
        report.failedSegments += 1;
        return;
      }
      report.segments += 1;
      metrics.reclaimedBytes.add(extentBytes - moved.bytes);
      this.#setAside.delete(number);
      logger.info('compacted a segment', { segment: number, ...moved, extentBytes });
    } catch (error) {
      if (this.#isStopping()) return;
      if (errorCodeOf(error) === 'store-full') this.#setAside.set(number, { untilMs, liveShards });
      report.failedSegments += 1;
      metrics.failedCompactions.add(1);
      logger.error('failed to compact a segment', { segment: number, reason: messageOf(error) });
    }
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

function isCandidate(segment: Segment): boolean {
  const isAtRest = segment.retired && segment.writers === 0;
  return isAtRest && segment.totals.liveShards > 0 && segment.liveFraction < LIVE_FRACTION_MIN;
}
