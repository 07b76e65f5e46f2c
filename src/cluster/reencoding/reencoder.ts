// Runs re-encoding on this node: decides when to count, when to make a pass and when to wait, and reports the
// progress of the whole cluster, which every node sees in its own view.
//
// Invariants:
//   1. Nothing is re-encoded without a job, which only `rs set` and the definition of a storage class create.
//   2. The state is `done` only after a scan of the whole view found no blob of another code, and no commit
//      has named one since. A write that began under the old code and commits late starts the work again.
//   3. A new pass starts only when the job or the set of workers changed, or after a delay that grows with
//      the time of a scan. Waiting for other nodes therefore costs a bounded share of the CPU.
//
// With storage classes, a backlog (move-backlog.ts) takes the place of the census. A blob that a change has
// misplaced then gets a short pass at once, without a scan.

import { isDeepStrictEqual } from 'node:util';
import type { BlobRecord } from '../../contracts/records.ts';
import type { StorageClassName } from '../../contracts/storage-classes.ts';
import { sumOf } from '../../base/core/amounts.ts';
import type { DiskChoice } from '../../base/core/disk-kind.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId, WriteId } from '../../base/core/ids.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Metrics } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import { isShortOfSsd, obstacleOf, workersOf, type Observation } from './cluster-checks.ts';
import type { Amount, CodeCensus } from './code-census.ts';
import { CodeCounter } from './code-counter.ts';
import { codeName, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import {
  moveOf,
  wantedLayout,
  type WantedLayout,
  type PlacementRules,
} from '../../storage/placement/wanted-layout.ts';
import { MoveBacklog, type BacklogParts } from './move-backlog.ts';
import { ProgressEstimate } from './progress-estimate.ts';
import { ReencodingMetrics } from './reencoding-metrics.ts';
import { groupsOf, ReencodingPass, type PassParts, type PassPlan } from './reencoding-pass.ts';

const TICK_MS = 250;
/** Without work. A change of the job ends this wait, so it delays only the reaction to a late write. */
const IDLE_TICK_MS = 5_000;
/** With storage classes, a client's request can create work at any time. */
const CLASSES_IDLE_TICK_MS = 1_000;
const OBSERVE_INTERVAL_MS = 2_000;
const RETRY_MIN_MS = 1_000;
const RETRY_MAX_MS = 5 * 60_000;
/** A pass is repeated no sooner than this many times the duration of a scan. */
const RETRY_REST_FACTOR = 5;

export interface Job {
  readonly code: BlobLayout;
  readonly isPaused: boolean;
  /** For each node. */
  readonly bytesPerSecond: number;
  /** Absent if no storage class was ever defined. Every blob then gets `code`. */
  readonly rules?: PlacementRules;
}

export type ReencodingState = 'counting' | 'running' | 'waiting' | 'paused' | 'done';

export interface ClassProgress {
  readonly storageClass: StorageClassName;
  readonly state: 'running' | 'waiting' | 'paused';
  readonly remaining: Amount;
  /** The part of `remaining` that has less parity than the class. */
  readonly underprotected: Amount;
  /** The fewest node failures that any of `remaining` tolerates where it is. */
  readonly nodeFailures: number;
  /** Why the class waits. */
  readonly problem: string | undefined;
}

export interface Progress {
  readonly state: ReencodingState;
  /** Absent while the objects are being counted. */
  readonly remaining: Amount | undefined;
  readonly remainingMs: number | undefined;
  /** Why this node waits, or the last failure of its current or last pass. */
  readonly problem: string | undefined;
  /** The classes that data has to move to. Absent without storage classes. */
  readonly classes?: readonly ClassProgress[];
}

export interface ReencoderParts extends PassParts, Omit<BacklogParts, 'metadata'> {
  /** Undefined before the first `rs set` or `class set`. */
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
  /** The destinations that wait, and those whose blobs only a scan can find. */
  readonly waiting: readonly WantedLayout[];
  readonly scanned: readonly WantedLayout[];
}

export class Reencoder {
  readonly #parts: ReencoderParts;
  readonly #stopping = new AbortController();
  readonly #counter: CodeCounter;
  readonly #estimate = new ProgressEstimate();
  readonly #metrics: ReencodingMetrics;
  readonly #ticks: Task;
  #backlog: MoveBacklog | undefined;
  /** Resolves when the backlogs of earlier rules have stopped reading the view. */
  #closing: Promise<unknown> = Promise.resolve();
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
    parts.scheduler.reportRemaining('re-encoding', () => {
      const { state = 'done', remaining, remainingMs, problem } = this.progress ?? {};
      const obstacle = state === 'paused' ? 'It is paused. Run predastore rs resume.' : problem;
      return state === 'done' || remaining === undefined
        ? undefined
        : { ...remaining, remainingMs, obstacle };
    });
  }

  /** Undefined without a job. */
  get progress(): Progress | undefined {
    const job = this.#parts.job();
    if (job === undefined) return undefined;
    const state = this.#stateOf(job);
    const classes = job.rules && this.#classProgress(job);
    const obstacle = (): string | undefined =>
      this.#obstacle(job) ?? classes?.find(({ problem }) => problem !== undefined)?.problem;
    return {
      state,
      remaining: this.#remaining(job),
      remainingMs: state === 'running' ? this.#estimate.remainingMs : undefined,
      problem: state === 'waiting' || state === 'running' ? (obstacle() ?? this.#failure) : undefined,
      ...(classes && { classes }),
    };
  }

  /** Waits at most `waitMs` until the progress of the storage classes reflects the view as it is now. */
  async refresh(waitMs: number): Promise<void> {
    const backlog = this.#backlogOf(this.#parts.job());
    if (backlog === undefined) return;
    if (!backlog.isComplete) backlog.expedite();
    // The first call may join an update that began before the last change.
    const updating = backlog.update().then(() => backlog.update());
    await settledWithin(this.#parts.clock, waitMs, updating);
    if (backlog.queues.length > 0) this.wake();
  }

  /** What this node has re-encoded since it started. */
  get totals(): ReencodingMetrics['totals'] {
    return this.#metrics.totals;
  }

  /** Starts a count if none is recent, and waits for it at most `waitMs`. The result may be incomplete. */
  async census(waitMs: number): Promise<CodeCensus | undefined> {
    const { clock, objects } = this.#parts;
    if (this.#counter.census === undefined || this.#counter.scans.isOld) {
      this.#counter.expedite();
      const counting = this.#counter.scans.run().catch((error: unknown) => {
        objects.logger.warn('the erasure codes could not be counted', { reason: messageOf(error) });
      });
      await settledWithin(clock, waitMs, counting);
    }
    return this.#counter.sample;
  }

  /** See `MoveBacklog.mayHave`. */
  mayHaveBlobsOn(disks: DiskChoice): boolean {
    return this.#backlog?.mayHave(disks) ?? true;
  }

  /** Call it as soon as the job may have changed. */
  wake(): void {
    this.#backlogOf(this.#parts.job());
    this.#ticks.wake();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#ticks.stop();
    await Promise.all([this.#task?.ended, this.#counter.scans.idle(), this.#backlog?.close(), this.#closing]);
    this.#counter.close();
  }

  /** Replaces the backlog if the rules have changed. Undefined without storage classes. */
  #backlogOf(job: Job | undefined): MoveBacklog | undefined {
    const rules = job?.rules;
    if (isDeepStrictEqual(rules, this.#backlog?.rules) || this.#stopping.signal.aborted) return this.#backlog;
    this.#closing = Promise.all([this.#closing, this.#backlog?.close()]).then(() => undefined);
    this.#backlog = rules && new MoveBacklog(this.#parts, rules, (error) => this.#noteScanFailure(error));
    this.#hasRequestedSweep = false;
    return this.#backlog;
  }

  #remaining(job: Job): Amount | undefined {
    const backlog = this.#backlogOf(job);
    if (backlog === undefined) return this.#counter.census?.remaining(job.code);
    return backlog.isComplete ? remainingIn(backlog.queues) : undefined;
  }

  #classProgress(job: Job): readonly ClassProgress[] {
    const queues = this.#backlogOf(job)?.queues ?? [];
    return [...new Set(queues.map(({ destination }) => destination.name))].map((storageClass) => {
      const own = queues.filter(({ destination }) => destination.name === storageClass);
      const obstacles = own.map(({ destination }) => this.#obstacle(job) ?? this.#obstacleAt(destination));
      const obstacle = job.isPaused ? undefined : obstacles.find((one) => one !== undefined);
      const active = obstacles.includes(undefined) ? 'running' : 'waiting';
      const problem = obstacle && `Moves to ${storageClass} wait. ${obstacle}`;
      return {
        storageClass,
        state: job.isPaused ? 'paused' : active,
        remaining: remainingIn(own),
        underprotected: remainingIn(own.filter(({ raisesParity }) => raisesParity)),
        nodeFailures: Math.min(...own.map(({ nodeFailures }) => nodeFailures)),
        problem,
      };
    });
  }

  #stateWith({ isComplete, queues }: MoveBacklog, job: Job): ReencodingState {
    if (isComplete && queues.length === 0 && this.#isViewComplete()) return 'done';
    if (job.isPaused) return 'paused';
    if (!isComplete && queues.length === 0) return 'counting';
    const canMove = queues.some(({ destination }) => this.#isOpen(destination));
    return canMove && this.#obstacle(job) === undefined ? 'running' : 'waiting';
  }

  #stateOf(job: Job): ReencodingState {
    const backlog = this.#backlogOf(job);
    if (backlog !== undefined) return this.#stateWith(backlog, job);
    const { census } = this.#counter;
    if (census?.hasOnly(job.code) === true && this.#isViewComplete()) return 'done';
    if (job.isPaused) return 'paused';
    if (census === undefined) return 'counting';
    return this.#obstacle(job) === undefined ? 'running' : 'waiting';
  }

  /** What holds up all work. */
  #obstacle({ code, rules }: Job): string | undefined {
    if (!this.#isViewComplete())
      return 'The metadata is fenced or has a record that cannot be read. See the log of this node.';
    if (this.#parts.metadata.room.isFull)
      return 'The metadata storage is full. Re-encoding continues when new objects are accepted again.';
    return rules === undefined ? this.#obstacleAt(code) : undefined;
  }

  #obstacleAt(code: BlobLayout): string | undefined {
    return this.#observed && obstacleOf(this.#observed.observation, code);
  }

  #isOpen(destination: WantedLayout): boolean {
    return this.#obstacleAt(destination) === undefined;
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
      if (!isIdle) return TICK_MS;
      return job?.rules === undefined ? IDLE_TICK_MS : CLASSES_IDLE_TICK_MS;
    } catch (error) {
      await this.#pauseAfter(error);
      return TICK_MS;
    }
  }

  #noteScanFailure(error: unknown): Promise<void> {
    this.#failure = `The scan of the metadata failed: ${messageOf(error)}`;
    return this.#pauseAfter(error);
  }

  #pauseAfter(error: unknown): Promise<void> {
    const { clock, objects } = this.#parts;
    this.#ticks.noteFailure(messageOf(error));
    objects.logger.warn('re-encoding was interrupted', { reason: messageOf(error) });
    return clock.sleep(OBSERVE_INTERVAL_MS, this.#stopping.signal);
  }

  async #tick(job: Job): Promise<void> {
    const backlog = this.#backlogOf(job);
    await backlog?.poll();
    const isDone = this.#stateOf(job) === 'done';
    this.#hasFinished = isDone;
    const isIdle = isDone || job.isPaused;
    if (isDone) this.#finish(job);
    // A pass keeps the workers that it began with. The next pass takes over what an absent node has left.
    if (isIdle || !isDeepStrictEqual(job, this.#task?.job)) this.#task?.abort.abort();
    // The first count after a start can take hours, and needs no report from the other nodes.
    if (isIdle || this.#isOnlyCounting(job)) this.#observed = undefined;
    else await this.#observe();
    const state = this.#stateOf(job);
    const remaining = this.#trackProgress(job, state);
    if (state !== 'running') this.#lastPass = undefined;
    if (this.#task === undefined) this.#beginDueTask(job, state, remaining);
  }

  #beginDueTask(job: Job, state: ReencodingState, remaining: Amount | undefined): void {
    if (job.rules === undefined && this.#isCountDue(state, remaining))
      this.#begin(job, () => this.#counter.scans.run());
    else if (state === 'running') this.#beginPassIfDue(job);
  }

  /** A pass goes on when the view is replaced, although the census is lost. */
  #isOnlyCounting(job: Job): boolean {
    return this.#stateOf(job) === 'counting' && this.#observed === undefined;
  }

  #beginPassIfDue(job: Job): void {
    const workers = this.#observed === undefined ? [] : workersOf(this.#observed.observation);
    if (!workers.includes(this.#parts.objects.self)) return;
    const queues = this.#backlog?.queues ?? [];
    const open = queues.filter(({ destination }) => this.#isOpen(destination));
    const waiting = queues.flatMap((queue) => (open.includes(queue) ? [] : queue.destination));
    const scanned = open.flatMap(({ hasExcess, destination }) => (hasExcess ? destination : []));
    const plan = { job, workers, waiting, scanned };
    if (this.#isPassDue(plan)) this.#begin(job, (signal) => this.#pass(plan, signal));
    else if (open.some(({ hasUntried }) => hasUntried))
      this.#begin(job, (signal) => this.#reencode(plan, signal, 'untried'));
  }

  async #observe(): Promise<void> {
    const { clock, observe } = this.#parts;
    if (clock.monotonicMs() - (this.#observed?.atMs ?? -Infinity) < OBSERVE_INTERVAL_MS) return;
    this.#observed = { observation: await observe(), atMs: clock.monotonicMs() };
  }

  #trackProgress(job: Job, state: ReencodingState): Amount | undefined {
    const nowMs = this.#parts.clock.monotonicMs();
    const remaining = this.#remaining(job);
    if (remaining === undefined || state !== 'running') this.#estimate.reset();
    else this.#estimate.add(nowMs, remaining);
    if (state === 'counting' && job.rules === undefined) this.#expediteIfWorkWaits(job);
    // With storage classes, blobs move before the count has ended.
    if (state === 'running') this.#hasSeenWork = true;
    if (remaining === undefined) return undefined;
    if (state !== 'done') {
      this.#hasSeenWork = true;
      // A sweep reads all records, which the move of a single object must not cause.
      if (job.rules === undefined) this.#hasRequestedSweep = false;
    }
    if (remaining.bytes !== this.#lastProgress.bytes) {
      this.#lastProgress = { bytes: remaining.bytes, atMs: nowMs };
      this.#retryMs = RETRY_MIN_MS;
    }
    return remaining;
  }

  /** The routine count after a start is slow, until it finds work that is waiting for it. */
  #expediteIfWorkWaits({ code }: Job): void {
    if ((this.#counter.sample?.remaining(code).objects ?? 0) > 0) this.#counter.expedite();
  }

  /** Only a scan can prove that nothing is left. */
  #isCountDue(state: ReencodingState, remaining: Amount | undefined): boolean {
    if (state === 'done' || this.#parts.metadata.viewProblem !== undefined) return false;
    const { hasRested } = this.#counter.scans;
    return remaining === undefined || (remaining.objects === 0 && hasRested && this.#isViewComplete());
  }

  /** With the same plan, a pass is repeated when the cluster has stopped making progress, or after long. */
  #isPassDue(plan: Plan): boolean {
    if (this.#lastPass === undefined || !isDeepStrictEqual(plan, this.#lastPass.plan)) return true;
    const nowMs = this.#parts.clock.monotonicMs();
    const restedMs = nowMs - this.#lastPass.endedMs;
    const searchMs = this.#backlog?.searchMs ?? this.#counter.scans.tookMs;
    if (restedMs < Math.max(this.#retryMs, RETRY_REST_FACTOR * searchMs)) return false;
    return restedMs >= RETRY_MAX_MS || nowMs - this.#lastProgress.atMs >= this.#retryMs;
  }

  #begin(job: Job, work: (signal: AbortSignal) => Promise<void>): void {
    const abort = new AbortController();
    const ended = work(AbortSignal.any([abort.signal, this.#stopping.signal]))
      .catch((error: unknown) => this.#noteScanFailure(error))
      .finally(() => (this.#task = undefined));
    this.#task = { ended, abort, job };
  }

  async #pass(plan: Plan, signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts;
    const failuresBefore = this.totals.failures;
    const isRepeated = isDeepStrictEqual(plan, this.#lastPass?.plan);
    await this.#reencode(plan, signal, 'all');
    if (signal.aborted) return;
    if (this.totals.failures === failuresBefore) this.#failure = undefined;
    if (plan.job.rules === undefined) {
      // The counts may have drifted, so that they never reach zero.
      this.#counter.expedite();
      if (isRepeated) await this.#counter.scans.run();
    }
    this.#lastPass = { plan, endedMs: clock.monotonicMs() };
    this.#retryMs = Math.min(RETRY_MAX_MS, 2 * this.#retryMs);
  }

  async #reencode({ job, workers }: Plan, signal: AbortSignal, scope: 'all' | 'untried'): Promise<void> {
    const backlog = this.#backlog;
    await this.#parts.metadata.blobs.catchUp();
    const isUrgent = (): boolean =>
      job.rules !== undefined && this.#observed !== undefined && isShortOfSsd(this.#observed.observation);
    const plan: PassPlan = {
      code: job.code,
      workers,
      work: () => ({ kind: 're-encoding', bytesPerSecond: job.bytesPerSecond, isUrgent: isUrgent() }),
      layoutOf: (storageClass, blob) => layoutIn(this.#parts.job(), storageClass, blob),
      mustWait: () => this.#obstacle(job) !== undefined,
      signal,
      stopping: this.#stopping.signal,
      onReencoded: (blob) => this.#metrics.reencoded(blob),
      onFailure: (write, error) => this.#noteFailure(write, error),
    };
    if (backlog === undefined) return new ReencodingPass(this.#parts, plan).run();
    // The pass is aborted only at the next tick after the rules have changed.
    const isOpen = (to: WantedLayout): boolean => backlog === this.#backlog && this.#isOpen(to);
    const mayCopy = (storageClass: string | undefined, blob: BlobRecord): boolean => {
      const destination = moveOf(backlog.rules, storageClass, blob);
      return destination !== undefined && isOpen(destination);
    };
    const records = backlog.records(isOpen, scope === 'all');
    const groups = groupsOf(records, (blob, { storageClass }) => mayCopy(storageClass, blob));
    return new ReencodingPass(this.#parts, { ...plan, mayCopy }).run(groups);
  }

  #noteFailure(write: WriteId, error: unknown): void {
    this.#metrics.failed();
    this.#failure = `Blob ${write} could not be re-encoded and will be tried again: ${messageOf(error)}`;
    const fields = { write, reason: messageOf(error) };
    this.#parts.objects.logger.warn('a blob could not be re-encoded; the next pass tries again', fields);
  }

  /** The health verdict takes its parity from the repair sweep, so it rises only after the next one. */
  #finish({ code, rules }: Job): void {
    const { objects, sweptParity, requestSweep } = this.#parts;
    this.#failure = undefined;
    if (this.#hasRequestedSweep || !(this.#hasSeenWork || (sweptParity() ?? code.m) < code.m)) return;
    this.#hasRequestedSweep = true;
    if (rules !== undefined) objects.logger.info('no object has to move to its storage class');
    else objects.logger.info('all objects have the erasure code of the cluster', { code: codeName(code) });
    requestSweep();
  }
}

function layoutIn(
  job: Job | undefined,
  storageClass: string | undefined,
  blob: BlobRecord,
): BlobLayout | undefined {
  return job?.rules === undefined ? job?.code : wantedLayout(job.rules, storageClass, { stored: blob });
}

function remainingIn(queues: MoveBacklog['queues']): Amount {
  const amounts = queues.map(({ remaining }) => remaining);
  return { objects: sumOf(amounts, ({ objects }) => objects), bytes: sumOf(amounts, ({ bytes }) => bytes) };
}
