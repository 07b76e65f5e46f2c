// Runs re-encoding on this node: decides when to make a pass over the survey's backlog and when to wait, and
// reports the progress of the whole cluster, which every node sees in its own view.
//
// Invariants:
//   1. Until `rs set` or the definition of a storage class, only narrowed blobs are re-encoded.
//   2. The state is `done` only while the backlog is complete and empty. A write that began under the old
//      code and commits late therefore starts the work again.
//   3. A whole pass starts only when the job or the set of workers changed, or after a delay that grows with
//      the time of a scan. Waiting for other nodes therefore costs a bounded share of the CPU. A blob that a
//      change has misplaced gets a short pass at once.

import { isDeepStrictEqual } from 'node:util';
import type { BlobRecord } from '../../contracts/records.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { DiskChoice } from '../../base/core/disk-kind.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId, WriteId } from '../../base/core/ids.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import type { Backlog, Moves } from '../../objects/survey/backlog.ts';
import { totalOf, type Amount } from '../../objects/survey/census.ts';
import { COUNT_WAIT_MS } from '../../objects/survey/slow-count.ts';
import type { Survey } from '../../objects/survey/survey.ts';
import {
  isShortOfSsd,
  obstacleOf,
  obstacleToWidening,
  riskOfWidening,
  workersOf,
  type Observation,
} from './cluster-checks.ts';
import {
  codeName,
  isNarrowed,
  layoutKey,
  usesAllDisks,
  usesSameDisks,
} from '../../storage/placement/blob-layout.ts';
import { classLayoutsOf, knowsClasses, moveOf, wantedLayout } from '../../storage/placement/wanted-layout.ts';
import type { PlacementRules, WantedLayout } from '../../storage/placement/wanted-layout.ts';
import { ProgressEstimate } from './progress-estimate.ts';
import { ReencodingMetrics } from './reencoding-metrics.ts';
import { groupsOf, ReencodingPass, type PassParts } from './reencoding-pass.ts';
import type { DeletionGate } from '../../objects/deletion-gate.ts';

const TICK_MS = 250;
/** Without work. A client's request can create some at any time. */
const IDLE_TICK_MS = 1_000;
/** While no operator has asked for work. A new job ends this wait. */
const NO_JOB_TICK_MS = 5_000;
const OBSERVE_INTERVAL_MS = 2_000;
const RETRY_MIN_MS = 1_000;
const RETRY_MAX_MS = 5 * 60_000;
/** A pass that walks the view is repeated no sooner than this many times the duration of a scan. */
const RETRY_REST_FACTOR = 5;
/** The limit of the replies. */
const PROBLEM_LENGTH_MAX = 1024;

export interface Job {
  readonly rules: PlacementRules;
  readonly isPaused: boolean;
  /** For each node. */
  readonly bytesPerSecond: number;
}

/** Without a limit of its own, it has that of all background work. */
interface AnyJob extends Omit<Job, 'bytesPerSecond'>, Partial<Pick<Job, 'bytesPerSecond'>> {
  /** No operator has asked for the job, so it is reported only while it has work. */
  readonly onlyWidens?: true;
}

type Progress = NonNullable<ReplyOf<'AdminStatus'>['reencoding']>;

export interface ReencoderParts extends PassParts, Pick<Runtime, 'clock' | 'metrics'> {
  /** Undefined before the first `rs set` or `class set`. */
  readonly job: () => Job | undefined;
  readonly observe: () => Promise<Observation>;
  readonly survey: Survey;
  readonly gate: DeletionGate;
}

interface Plan {
  readonly job: AnyJob;
  readonly workers: readonly NodeId[];
  /** The destinations that wait, and those whose blobs only a walk of the view can find. */
  readonly waiting: readonly WantedLayout[];
  readonly walked: readonly WantedLayout[];
}

interface Observed {
  readonly observation: Observation;
  readonly atMs: number;
  /** By layout, because a walk asks for every misplaced blob. */
  readonly obstacles: Map<string, string | undefined>;
}

export class Reencoder {
  readonly #parts: ReencoderParts;
  readonly #stopping = new AbortController();
  readonly #estimate = new ProgressEstimate();
  readonly #metrics: ReencodingMetrics;
  readonly #ticks: Task;
  #observed: Observed | undefined;
  #isUpdating = false;
  #running:
    { readonly ended: Promise<void>; readonly abort: AbortController; readonly job: AnyJob } | undefined;
  #lastPass: { readonly plan: Plan; readonly endedMs: number } | undefined;
  #lastProgress = { bytes: 0, atMs: -Infinity };
  /** As of the last tick. */
  #state: Progress['state'] | undefined;
  #retryMs = RETRY_MIN_MS;
  #failure: string | undefined;
  /** The last backlog that has had work. */
  #busy: { readonly backlog: Backlog; hasEnded: boolean } | undefined;

  constructor(parts: ReencoderParts) {
    this.#parts = parts;
    this.#metrics = new ReencodingMetrics(parts.metrics);
    this.#ticks = new Task({
      name: 're-encoding',
      clock: parts.clock,
      // The first repair sweep begins meanwhile, and spares the survey a scan of its own.
      firstAfterMs: TICK_MS,
      step: () => this.#step(),
      progress: () => this.progress?.state,
    });
    this.#ticks.start(parts.objects.logger);
    parts.scheduler.reportRemaining('re-encoding', () => {
      const { state, remaining_objects: objects, remaining_bytes: bytes, problem } = this.progress ?? {};
      if (state === 'done' || objects === undefined) return undefined;
      const obstacle = state === 'paused' ? 'It is paused. Run predastore rs resume.' : problem;
      return { objects, bytes, remainingMs: this.#estimate.remainingMs, obstacle };
    });
  }

  /** Undefined if no operator has asked for work, and there is none. */
  get progress(): Progress | undefined {
    const job = this.#job();
    if (job === undefined) return undefined;
    return job.onlyWidens === true && this.#backlogOf(job).work.length === 0
      ? undefined
      : this.#progressOf(job);
  }

  #progressOf(job: AnyJob): Progress {
    const { work, remaining, isComplete } = this.#backlogOf(job);
    const state = this.#stateOf(job);
    const classes = knowsClasses(job.rules) ? this.#classProgress(job, work) : undefined;
    const obstacles = classes?.map(({ problem }) => problem) ?? this.#obstaclesTo(work);
    const isActive = ['waiting', 'running'].includes(state);
    const problem = isActive ? [this.#obstacle(), ...obstacles, this.#failure].find(Boolean) : undefined;
    const remainingMs = state === 'running' ? this.#estimate.remainingMs : undefined;
    return {
      state,
      ...(isComplete && remainingFields(remaining)),
      ...(remainingMs !== undefined && { eta_seconds: Math.min(2 ** 31, Math.ceil(remainingMs / 1000)) }),
      ...(problem !== undefined && { problem: problem.slice(0, PROBLEM_LENGTH_MAX) }),
      ...(classes && { classes }),
    };
  }

  /** Its fields of `s3.admin.status` and `s3.admin.erasure`. */
  status(): { readonly reencoding?: Progress } {
    const { progress } = this;
    return progress === undefined ? {} : { reencoding: progress };
  }

  /** Waits at most `waitMs` until the progress reflects the view as it is now. */
  async refresh(waitMs = COUNT_WAIT_MS): Promise<void> {
    const { survey, clock } = this.#parts;
    const job = this.#job();
    if (job === undefined) return;
    const backlog = this.#backlogOf(job);
    // The first call may join a scan that began before the last change. The ticks report a failure.
    const updating = survey.updateBacklog(true).then(() => survey.updateBacklog(true));
    await settledWithin(clock, waitMs, updating);
    if (backlog.work.length > 0) this.wake();
  }

  /** What this node has re-encoded since it started. */
  get totals(): ReencodingMetrics['totals'] {
    return this.#metrics.totals;
  }

  /** Whether a blob may still have this kind of disk, although no definition names it. */
  mayHaveBlobsOn(disks: DiskChoice): boolean {
    const job = this.#job();
    const { census } = this.#parts.survey;
    if (job === undefined || census?.isComplete !== true) return true;
    const isPending = classLayoutsOf(job.rules).some(({ pending }) => pending);
    const hasMoved = this.#stateOf(job) === 'done' && !isPending;
    return !hasMoved && census.layouts.some((layout) => usesSameDisks(layout, disks));
  }

  /** Call it as soon as the job may have changed. */
  wake(): void {
    this.#ticks.wake();
  }

  /** An update of the backlog ends with the survey. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#ticks.stop();
    await this.#running?.ended;
  }

  /** Without a job of the operator, narrowed blobs are still widened, if the code can be narrowed at all. */
  #job(): AnyJob | undefined {
    const job = this.#parts.job();
    const { erasure } = this.#parts.objects.rules;
    if (job !== undefined || erasure.dataShards === 1) return job;
    return { rules: { erasure, storageClasses: undefined }, isPaused: false, onlyWidens: true };
  }

  #backlogOf({ rules }: AnyJob): Backlog {
    return this.#parts.survey.backlogFor(rules);
  }

  #classProgress({ isPaused }: AnyJob, work: readonly Moves[]): NonNullable<Progress['classes']> {
    return [...new Set(work.map(({ destination }) => destination.name))].map((storageClass) => {
      const own = work.filter(({ destination }) => destination.name === storageClass);
      const obstacles = this.#obstaclesTo(own);
      const obstacle = isPaused ? undefined : obstacles.find((one) => one !== undefined);
      const active = obstacles.includes(undefined) ? 'running' : 'waiting';
      const weaker = remainingIn(own.filter(({ raisesParity }) => raisesParity)).objects;
      const problem = obstacle && `Moves to ${storageClass} wait. ${obstacle}`.slice(0, PROBLEM_LENGTH_MAX);
      return {
        storage_class: storageClass,
        state: isPaused ? 'paused' : active,
        ...remainingFields(remainingIn(own)),
        ...(weaker > 0 && { underprotected_objects: weaker }),
        node_failures_tolerated: Math.min(...own.map(({ nodeFailures }) => nodeFailures)),
        ...(problem !== undefined && { problem }),
      };
    });
  }

  #stateOf(job: AnyJob): Progress['state'] {
    const { isComplete, work } = this.#backlogOf(job);
    if (isComplete && work.length === 0 && this.#isViewComplete()) return 'done';
    if (job.isPaused) return 'paused';
    if (!isComplete && work.length === 0) return 'counting';
    const canMove = work.some(({ destination }) => this.#isOpen(destination));
    return canMove && this.#obstacle() === undefined ? 'running' : 'waiting';
  }

  /** What holds up all work. */
  #obstacle(): string | undefined {
    if (!this.#isViewComplete())
      return 'The metadata is fenced or has a record that cannot be read. See the log of this node.';
    if (this.#parts.metadata.room.isFull)
      return 'The metadata storage is full. Re-encoding continues when new objects are accepted again.';
    const [refusal, job] = [this.#parts.gate.refusalOf('protection'), this.#job()];
    if (refusal === undefined || job === undefined) return undefined;
    // With classes, outdated metadata may also move data back to disks that have no room for it.
    const mayRun =
      !knowsClasses(job.rules) && this.#backlogOf(job).work.some(({ raisesParity }) => raisesParity);
    return mayRun ? undefined : refusal;
  }

  #obstaclesTo(work: readonly Moves[]): readonly (string | undefined)[] {
    return work.map(({ destination }) => this.#obstacle() ?? this.#obstacleAt(destination));
  }

  #obstacleAt(destination: WantedLayout): string | undefined {
    if (this.#observed === undefined) return undefined;
    const { observation, obstacles } = this.#observed;
    const key = `${destination.name} ${layoutKey(destination)}`;
    if (!obstacles.has(key)) obstacles.set(key, this.#findObstacle(observation, destination));
    return obstacles.get(key);
  }

  #findObstacle(observation: Observation, destination: WantedLayout): string | undefined {
    const { name } = destination;
    const rules = this.#job()?.rules;
    const misplaced = (rules && this.#parts.survey.census?.misplaced(rules)) ?? [];
    const sources = misplaced.flatMap(({ from, to }) => (to.name === name ? from : []));
    const narrowed = sources.filter((from) => isNarrowed(from, destination));
    const obstacle =
      narrowed.length > 0 && narrowed.length === sources.length
        ? obstacleToWidening(observation, destination)
        : obstacleOf(observation, destination, this.#copiesTo(name));
    if (obstacle !== undefined || rules?.isCodeSet === true || !usesAllDisks(destination)) return obstacle;
    // Such a blob may also have an earlier code of the configuration file.
    return narrowed.map((from) => riskOfWidening(observation, from, destination)).find(Boolean);
  }

  /** False if every shard of the class is known to be in place, so that only records change. */
  #copiesTo(name: WantedLayout['name']): boolean {
    const { census } = this.#parts.survey;
    const job = this.#job();
    if (census?.isComplete !== true || job === undefined || this.#observed === undefined) return true;
    const { rules } = job;
    const inPlace = census.inPlaceOn(wantedLayout(rules, name), this.#observed.observation);
    return census.movesTo(rules, name, inPlace).objects > 0;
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
      await this.#parts.survey.checkBacklog();
      const job = this.#job();
      if (job === undefined) return NO_JOB_TICK_MS;
      await this.#tick(job);
      if (this.#state !== 'done') return TICK_MS;
      return job.onlyWidens === true ? NO_JOB_TICK_MS : IDLE_TICK_MS;
    } catch (error) {
      await this.#pauseAfter(error);
      return TICK_MS;
    }
  }

  #noteScanFailure(error: unknown): Promise<void> {
    this.#failure = `The scan of the metadata failed: ${messageOf(error)}`;
    return this.#pauseAfter(error);
  }

  async #pauseAfter(error: unknown): Promise<void> {
    const { clock, objects } = this.#parts;
    if (this.#stopping.signal.aborted) return;
    this.#ticks.noteFailure(messageOf(error));
    objects.logger.warn('re-encoding was interrupted', { reason: messageOf(error) });
    await clock.sleep(OBSERVE_INTERVAL_MS, this.#stopping.signal);
  }

  async #tick(job: AnyJob): Promise<void> {
    const backlog = this.#backlogOf(job);
    if (!this.#isUpdating) void this.#updateBacklog();
    await this.#follow(job);
    if (!isDeepStrictEqual(job, this.#job()) || backlog !== this.#backlogOf(job)) return;
    this.#trackProgress(job, backlog);
    if (this.#state !== 'running') this.#lastPass = undefined;
    else if (this.#running === undefined) this.#beginPassIfDue(job, backlog);
  }

  /** Never rejects. A scan can take hours, so the ticks do not wait for it. */
  async #updateBacklog(): Promise<void> {
    this.#isUpdating = true;
    await this.#parts.survey.updateBacklog(false).catch((error: unknown) => this.#noteScanFailure(error));
    this.#isUpdating = false;
  }

  /** Ends a pass that the job no longer asks for, and observes the nodes while there is work. */
  async #follow(job: AnyJob): Promise<void> {
    const state = this.#stateOf(job);
    const isIdle = state === 'done' || job.isPaused;
    // A pass keeps the workers that it began with. The next pass takes over what an absent node has left.
    if (isIdle || !isDeepStrictEqual(job, this.#running?.job)) this.#running?.abort.abort();
    // The first count after a start can take hours, and needs no report from the other nodes. A pass goes on
    // when the view is replaced, although the count is lost.
    if (isIdle || (state === 'counting' && this.#observed === undefined)) this.#observed = undefined;
    else await this.#observe();
  }

  #beginPassIfDue(job: AnyJob, backlog: Backlog): void {
    const workers = this.#observed === undefined ? [] : workersOf(this.#observed.observation);
    if (!workers.includes(this.#parts.objects.self)) return;
    const { work } = backlog;
    const open = work.filter(({ destination }) => this.#isOpen(destination));
    const waiting = work.flatMap((moves) => (open.includes(moves) ? [] : moves.destination));
    const walked = open.flatMap(({ needs, destination }) => (needs === 'walk' ? destination : []));
    const plan = { job, workers, waiting, walked };
    const isDue = this.#isPassDue(plan);
    if (!isDue && !open.some(({ hasUntried }) => hasUntried)) return;
    const abort = new AbortController();
    const signal = AbortSignal.any([abort.signal, this.#stopping.signal]);
    const ended = (isDue ? this.#pass(plan, backlog, signal) : this.#reencode(plan, backlog, signal, false))
      .catch((error: unknown) => this.#noteScanFailure(error))
      .finally(() => (this.#running = undefined));
    this.#running = { ended, abort, job };
  }

  async #observe(): Promise<void> {
    const { clock, observe } = this.#parts;
    if (clock.monotonicMs() - (this.#observed?.atMs ?? -Infinity) < OBSERVE_INTERVAL_MS) return;
    this.#observed = { observation: await observe(), atMs: clock.monotonicMs(), obstacles: new Map() };
  }

  #trackProgress(job: AnyJob, backlog: Backlog): void {
    const nowMs = this.#parts.clock.monotonicMs();
    const state = (this.#state = this.#stateOf(job));
    const remaining = backlog.isComplete ? backlog.remaining : undefined;
    if (remaining !== undefined) this.#metrics.publish(remaining, state === 'waiting');
    if (remaining === undefined || state !== 'running') this.#estimate.reset();
    else this.#estimate.add(nowMs, remaining);
    if (state === 'running' && this.#busy?.backlog !== backlog) this.#busy = { backlog, hasEnded: false };
    if (state === 'done') this.#finish(backlog);
    if (remaining === undefined || remaining.bytes === this.#lastProgress.bytes) return;
    this.#lastProgress = { bytes: remaining.bytes, atMs: nowMs };
    this.#retryMs = RETRY_MIN_MS;
  }

  /** With the same plan, a pass is repeated when the cluster has stopped making progress, or after long. */
  #isPassDue(plan: Plan): boolean {
    if (this.#lastPass === undefined || !isDeepStrictEqual(plan, this.#lastPass.plan)) return true;
    const nowMs = this.#parts.clock.monotonicMs();
    const restedMs = nowMs - this.#lastPass.endedMs;
    const searchMs = plan.walked.length > 0 ? this.#parts.survey.scanMs : 0;
    if (restedMs < Math.max(this.#retryMs, RETRY_REST_FACTOR * searchMs)) return false;
    return restedMs >= RETRY_MAX_MS || nowMs - this.#lastProgress.atMs >= this.#retryMs;
  }

  async #pass(plan: Plan, backlog: Backlog, signal: AbortSignal): Promise<void> {
    const failuresBefore = this.totals.failures;
    await this.#reencode(plan, backlog, signal, true);
    if (signal.aborted) return;
    if (this.totals.failures === failuresBefore) this.#failure = undefined;
    this.#lastPass = { plan, endedMs: this.#parts.clock.monotonicMs() };
    this.#retryMs = Math.min(RETRY_MAX_MS, 2 * this.#retryMs);
  }

  async #reencode(
    { job, workers }: Plan,
    backlog: Backlog,
    signal: AbortSignal,
    all: boolean,
  ): Promise<void> {
    const { metadata, survey } = this.#parts;
    await metadata.blobs.catchUp();
    // The pass is aborted only at the next tick after the rules have changed.
    const rulesNow = (): PlacementRules => (this.#job() ?? job).rules;
    const isOpen = (destination: WantedLayout): boolean => this.#isOpen(destination);
    // While nothing can move, the pass keeps its place. Otherwise it leaves out the destinations that wait.
    const isChosen = (blob: BlobRecord, { storageClass }: ScannedRecord): boolean => {
      const destination = moveOf(job.rules, storageClass, blob);
      return destination !== undefined && (isOpen(destination) || this.#state === 'waiting');
    };
    const pass = new ReencodingPass(this.#parts, {
      workers,
      work: () => ({
        kind: 're-encoding',
        ...(job.bytesPerSecond !== undefined && { bytesPerSecond: job.bytesPerSecond }),
        isUrgent: this.#isUrgent(backlog),
      }),
      layoutOf: (storageClass, stored) => wantedLayout(rulesNow(), storageClass, { stored }),
      mayCopy: (storageClass, blob) => {
        const destination = moveOf(rulesNow(), storageClass, blob);
        if (destination === undefined || !isOpen(destination)) return false;
        return destination.m > blob.m || this.#parts.gate.admit('protection') !== undefined;
      },
      obstacleToRewrite: (layout) => this.#observed && obstacleOf(this.#observed.observation, layout),
      mustWait: () => this.#state === 'waiting' || this.#obstacle() !== undefined,
      signal,
      stopping: this.#stopping.signal,
      onReencoded: (blob) => this.#metrics.reencoded(blob),
      onFailure: (write, error) => this.#noteFailure(write, error),
    });
    await pass.run(groupsOf(survey.recordsToMove(backlog, isOpen, all), isChosen));
  }

  /** Only moves to one kind of disk can give the SSDs their space back. */
  #isUrgent(backlog: Backlog): boolean {
    if (this.#observed === undefined || !isShortOfSsd(this.#observed.observation)) return false;
    return backlog.work.some(({ destination }) => !usesAllDisks(destination));
  }

  #noteFailure(write: WriteId, error: unknown): void {
    this.#metrics.failed();
    this.#failure = `Blob ${write} could not be re-encoded and will be tried again: ${messageOf(error)}`;
    const fields = { write, reason: messageOf(error) };
    this.#parts.objects.logger.warn('a blob could not be re-encoded; the next pass tries again', fields, [
      'reason',
    ]);
  }

  /** Logs the end once for each set of rules, and not for the move of every later object. */
  #finish(backlog: Backlog): void {
    const { logger } = this.#parts.objects;
    this.#failure = undefined;
    if (this.#busy?.backlog !== backlog || this.#busy.hasEnded) return;
    this.#busy.hasEnded = true;
    logger.info('no object has to move any more', { code: codeName(wantedLayout(backlog.rules)) });
  }
}

function remainingFields(left: Amount): Record<'remaining_objects' | 'remaining_bytes', number> {
  return { remaining_objects: left.objects, remaining_bytes: left.bytes };
}

function remainingIn(work: readonly Moves[]): Amount {
  return totalOf(work.map(({ remaining }) => remaining));
}
