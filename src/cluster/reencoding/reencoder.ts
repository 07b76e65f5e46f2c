// Runs re-encoding on this node: decides when to count, when to make a pass and when to wait, and reports the
// progress of the whole cluster, which every node sees in its own view.
//
// Invariants:
//   1. Nothing is re-encoded without a job, which only `rs set` creates.
//   2. The state is `done` only after a scan of the whole view found no blob of another code, and no commit
//      has named one since. A write that began under the old code and commits late starts the work again.
//   3. A new pass starts only when the job or the set of workers changed, or after a delay that grows with
//      the time of a scan. Waiting for other nodes therefore costs a bounded share of the CPU.

import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId, WriteId } from '../../base/core/ids.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Metrics } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import { obstacleOf, workersOf, type Observation } from './cluster-checks.ts';
import type { Amount, CodeCensus } from './code-census.ts';
import { CodeCounter, type CounterParts } from './code-counter.ts';
import { codeName, type Code } from './codes.ts';
import { ProgressEstimate } from './progress-estimate.ts';
import { ReencodingMetrics } from './reencoding-metrics.ts';
import { ReencodingPass, type PassParts } from './reencoding-pass.ts';

const TICK_MS = 250;
/** Without work. A change of the job ends this wait, so it delays only the reaction to a late write. */
const IDLE_TICK_MS = 5_000;
const OBSERVE_INTERVAL_MS = 2_000;
const RETRY_MIN_MS = 1_000;
const RETRY_MAX_MS = 5 * 60_000;
/** A pass is repeated no sooner than this many times the duration of a scan. */
const RETRY_REST_FACTOR = 5;
/** A census that is older than this, and than many scans take, is renewed when an operator asks for it. */
const CENSUS_AGE_MAX_MS = 60_000;
const CENSUS_AGE_FACTOR = 20;

export interface Job {
  readonly code: Code;
  readonly isPaused: boolean;
  /** For each node. */
  readonly bytesPerSecond: number;
}

export type ReencodingState = 'counting' | 'running' | 'waiting' | 'paused' | 'done';

export interface Progress {
  readonly state: ReencodingState;
  /** Absent while the objects are being counted. */
  readonly remaining: Amount | undefined;
  readonly remainingMs: number | undefined;
  /** Why this node waits, or the last failure of its current or last pass. */
  readonly problem: string | undefined;
}

export interface ReencoderParts extends PassParts, Omit<CounterParts, 'metadata'> {
  /** Undefined before the first `rs set`. */
  readonly job: () => Job | undefined;
  readonly observe: () => Promise<Observation>;
  /** The lowest parity that the last repair sweep saw; undefined if it saw no blob or has not ended. */
  readonly sweptParity: () => number | undefined;
  readonly requestSweep: () => void;
  readonly metrics: Metrics;
}

interface Plan {
  readonly job: Job;
  readonly workers: readonly NodeId[];
}

export class Reencoder {
  readonly #parts: ReencoderParts;
  readonly #stopping = new AbortController();
  readonly #counter: CodeCounter;
  readonly #estimate = new ProgressEstimate();
  readonly #metrics: ReencodingMetrics;
  readonly #ticks: Task;
  #observed: { readonly observation: Observation; readonly atMs: number } | undefined;
  /** The count or pass that is under way. */
  #task: { readonly ended: Promise<void>; readonly abort: AbortController; readonly job: Job } | undefined;
  #lastPass: { readonly plan: Plan; readonly endedMs: number } | undefined;
  #lastProgress = { bytes: 0, atMs: -Infinity };
  #retryMs = RETRY_MIN_MS;
  #failure: string | undefined;
  #hasSeenWork = false;
  /** The last tick began with the job done. */
  #hasFinished = false;
  #hasRequestedSweep = false;

  constructor(parts: ReencoderParts) {
    this.#parts = parts;
    this.#counter = new CodeCounter(parts, this.#stopping.signal);
    this.#metrics = new ReencodingMetrics(parts.metrics);
    this.#ticks = new Task({
      name: 're-encoding',
      clock: parts.clock,
      step: () => this.#step(),
      progress: () => this.progress?.state,
    });
    this.#ticks.start(parts.objects.logger);
  }

  /** Undefined without a job. */
  get progress(): Progress | undefined {
    const job = this.#parts.job();
    if (job === undefined) return undefined;
    const state = this.#stateOf(job);
    return {
      state,
      remaining: this.#counter.census?.remaining(job.code),
      remainingMs: state === 'running' ? this.#estimate.remainingMs : undefined,
      problem:
        state === 'waiting' || state === 'running' ? (this.#obstacle(job) ?? this.#failure) : undefined,
    };
  }

  /** What this node has re-encoded since it started. */
  get totals(): ReencodingMetrics['totals'] {
    return this.#metrics.totals;
  }

  /** Starts a count if none is recent, and waits for it at most `waitMs`. The result may be incomplete. */
  async census(waitMs: number): Promise<CodeCensus | undefined> {
    const { clock, objects } = this.#parts;
    const { endedMs, tookMs } = this.#counter.lastScan;
    const isOld = clock.monotonicMs() - endedMs > Math.max(CENSUS_AGE_MAX_MS, CENSUS_AGE_FACTOR * tookMs);
    if (this.#counter.census === undefined || isOld) {
      this.#counter.expedite();
      const counting = this.#counter.count().catch((error: unknown) => {
        objects.logger.warn('the erasure codes could not be counted', { reason: messageOf(error) });
      });
      await settledWithin(clock, waitMs, counting);
    }
    return this.#counter.sample;
  }

  /** Call it when the job may have changed. */
  wake(): void {
    this.#ticks.wake();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#ticks.stop();
    await Promise.all([this.#task?.ended, this.#counter.idle()]);
    this.#counter.close();
  }

  #stateOf(job: Job): ReencodingState {
    const { census } = this.#counter;
    if (census?.hasOnly(job.code) === true && this.#isViewComplete()) return 'done';
    if (job.isPaused) return 'paused';
    if (census === undefined) return 'counting';
    return this.#obstacle(job) === undefined ? 'running' : 'waiting';
  }

  #obstacle({ code }: Job): string | undefined {
    if (!this.#isViewComplete())
      return 'The metadata is fenced or has a record that cannot be read. See the log of this node.';
    if (this.#parts.metadata.room.isFull)
      return 'The metadata storage is full. Re-encoding continues when new objects are accepted again.';
    return this.#observed && obstacleOf(this.#observed.observation, code);
  }

  #isViewComplete(): boolean {
    const { metadata } = this.#parts;
    return metadata.viewProblem === undefined && metadata.blobs.complete;
  }

  /** Resolves with the pause before the next tick. */
  async #step(): Promise<number> {
    try {
      const job = this.#parts.job();
      if (job !== undefined) await this.#tick(job);
      const { progress } = this;
      this.#metrics.publish(progress);
      const isIdle = progress === undefined || (progress.state === 'done' && this.#hasFinished);
      return isIdle ? IDLE_TICK_MS : TICK_MS;
    } catch (error) {
      await this.#pauseAfter(error);
      return TICK_MS;
    }
  }

  #pauseAfter(error: unknown): Promise<void> {
    const { clock, objects } = this.#parts;
    this.#ticks.noteFailure(messageOf(error));
    objects.logger.warn('re-encoding was interrupted', { reason: messageOf(error) });
    return clock.sleep(OBSERVE_INTERVAL_MS, this.#stopping.signal);
  }

  async #tick(job: Job): Promise<void> {
    const isDone = this.#stateOf(job) === 'done';
    this.#hasFinished = isDone;
    const isIdle = isDone || job.isPaused;
    if (isDone) this.#finish(job);
    // A pass keeps the workers that it began with. The next pass takes over what an absent node has left.
    if (isIdle || !isDeepStrictEqual(job, this.#task?.job)) this.#task?.abort.abort();
    // The first count after a start can take hours, and needs no report from the other nodes.
    if (isIdle || this.#isOnlyCounting()) this.#observed = undefined;
    else await this.#observe();
    const state = this.#stateOf(job);
    const remaining = this.#trackProgress(job, state);
    if (state !== 'running') this.#lastPass = undefined;
    if (this.#task === undefined) this.#beginDueTask(job, state, remaining);
  }

  #beginDueTask(job: Job, state: ReencodingState, remaining: Amount | undefined): void {
    if (this.#isCountDue(state, remaining)) this.#begin(job, () => this.#counter.count());
    else if (state === 'running') this.#beginPassIfDue(job);
  }

  /** A pass goes on when the view is replaced, although the census is lost. */
  #isOnlyCounting(): boolean {
    return this.#counter.census === undefined && this.#observed === undefined;
  }

  #beginPassIfDue(job: Job): void {
    const workers = this.#observed === undefined ? [] : workersOf(this.#observed.observation);
    const plan = { job, workers };
    if (workers.includes(this.#parts.objects.self) && this.#isPassDue(plan))
      this.#begin(job, (signal) => this.#pass(plan, signal));
  }

  async #observe(): Promise<void> {
    const { clock, observe } = this.#parts;
    if (clock.monotonicMs() - (this.#observed?.atMs ?? -Infinity) < OBSERVE_INTERVAL_MS) return;
    this.#observed = { observation: await observe(), atMs: clock.monotonicMs() };
  }

  #trackProgress({ code }: Job, state: ReencodingState): Amount | undefined {
    const nowMs = this.#parts.clock.monotonicMs();
    const remaining = this.#counter.census?.remaining(code);
    if (remaining === undefined || state !== 'running') this.#estimate.reset();
    else this.#estimate.add(nowMs, remaining);
    // The routine count after a start is slow, until it finds work that is waiting for it.
    if (state === 'counting' && (this.#counter.sample?.remaining(code).objects ?? 0) > 0)
      this.#counter.expedite();
    if (remaining === undefined) return undefined;
    if (state !== 'done') {
      this.#hasSeenWork = true;
      this.#hasRequestedSweep = false;
    }
    if (remaining.bytes !== this.#lastProgress.bytes) {
      this.#lastProgress = { bytes: remaining.bytes, atMs: nowMs };
      this.#retryMs = RETRY_MIN_MS;
    }
    return remaining;
  }

  /** Only a scan can prove that nothing is left. */
  #isCountDue(state: ReencodingState, remaining: Amount | undefined): boolean {
    if (state === 'done' || this.#parts.metadata.viewProblem !== undefined) return false;
    const { endedMs, tookMs } = this.#counter.lastScan;
    const hasRested = this.#parts.clock.monotonicMs() - endedMs >= tookMs;
    return remaining === undefined || (remaining.objects === 0 && hasRested && this.#isViewComplete());
  }

  /** With the same plan, a pass is repeated when the cluster has stopped making progress, or after long. */
  #isPassDue(plan: Plan): boolean {
    if (this.#lastPass === undefined || !isDeepStrictEqual(plan, this.#lastPass.plan)) return true;
    const nowMs = this.#parts.clock.monotonicMs();
    const restedMs = nowMs - this.#lastPass.endedMs;
    if (restedMs < Math.max(this.#retryMs, RETRY_REST_FACTOR * this.#counter.lastScan.tookMs)) return false;
    return restedMs >= RETRY_MAX_MS || nowMs - this.#lastProgress.atMs >= this.#retryMs;
  }

  #begin(job: Job, work: (signal: AbortSignal) => Promise<void>): void {
    const abort = new AbortController();
    const ended = work(AbortSignal.any([abort.signal, this.#stopping.signal]))
      .catch((error: unknown) => {
        this.#failure = `The scan of the metadata failed: ${messageOf(error)}`;
        return this.#pauseAfter(error);
      })
      .finally(() => (this.#task = undefined));
    this.#task = { ended, abort, job };
  }

  async #pass(plan: Plan, signal: AbortSignal): Promise<void> {
    const { job, workers } = plan;
    const { clock, metadata } = this.#parts;
    const failuresBefore = this.totals.failures;
    const isRepeated = isDeepStrictEqual(plan, this.#lastPass?.plan);
    await metadata.blobs.catchUp();
    await new ReencodingPass(this.#parts, {
      ...job,
      workers,
      mustWait: () => this.#obstacle(job) !== undefined,
      signal,
      stopping: this.#stopping.signal,
      onReencoded: (blob) => this.#metrics.reencoded(blob),
      onFailure: (write, error) => this.#noteFailure(write, error),
    }).run();
    if (signal.aborted) return;
    if (this.totals.failures === failuresBefore) this.#failure = undefined;
    // The counts may have drifted, so that they never reach zero.
    this.#counter.expedite();
    if (isRepeated) await this.#counter.count();
    this.#lastPass = { plan, endedMs: clock.monotonicMs() };
    this.#retryMs = Math.min(RETRY_MAX_MS, 2 * this.#retryMs);
  }

  #noteFailure(write: WriteId, error: unknown): void {
    this.#metrics.failed();
    this.#failure = `Blob ${write} could not be re-encoded and will be tried again: ${messageOf(error)}`;
    const fields = { write, reason: messageOf(error) };
    this.#parts.objects.logger.warn('a blob could not be re-encoded; the next pass tries again', fields);
  }

  /** The health verdict takes its parity from the repair sweep, so it rises only after the next one. */
  #finish({ code }: Job): void {
    const { objects, sweptParity, requestSweep } = this.#parts;
    if (this.#hasRequestedSweep || !(this.#hasSeenWork || (sweptParity() ?? code.m) < code.m)) return;
    this.#hasRequestedSweep = true;
    this.#failure = undefined;
    objects.logger.info('all objects have the erasure code of the cluster', { code: codeName(code) });
    requestSweep();
  }
}
