// Keeps the trusted time of a node: compares the clocks, confirms the timeline when a majority of the
// machines or the operator agrees, saves it, and says what is wrong. docs/reference/clocks.md states the
// guarantees.

import { durationText } from '../../base/core/amounts.ts';
import { messageOf } from '../../base/core/errors.ts';
import { CLOCK_DIFFERENCE_MAX_MS, SIGNATURE_SKEW_MS_MAX } from '../../base/core/limits.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { Logger } from '../../base/platform/log.ts';
import { Task, warnOfFailure } from '../../base/platform/task.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { Subscription } from '../../net/bus/peer-endpoint.ts';
import type { Hold } from '../../objects/deletion-gate.ts';
import { countHosts, PeerClocks, serveClock, type Comparison, type PeerClocksParts } from './peer-clocks.ts';
import type { TimeFile } from './time-file.ts';
import { Timeline, type SavedTimeline } from './timeline.ts';

const COMPARE_INTERVAL_MS = 10_000;
/** While the time is in doubt, and other machines could end that. */
const RETRY_INTERVAL_MS = 1_000;
/** After a crash, the time since the last save counts as downtime. */
const SAVE_INTERVAL_MS = 5 * 60_000;
/** A node that has never learned the time counts its proven time from 1970, and stays below this. */
const KNOWN_TIME_MS_MIN = Date.UTC(2000, 0);

interface Parts extends PeerClocksParts {
  /** Absent on a node without storage, which deletes nothing. */
  readonly file: Pick<TimeFile, 'read' | 'write'> | undefined;
  readonly logger: Logger;
}

export class ClusterTime implements TrustedTime {
  /** Whether the store is known to have no bucket. */
  isStoreEmpty = (): boolean => false;
  readonly #parts: Parts;
  readonly #peers: PeerClocks;
  readonly #timeline: Timeline;
  readonly #subscription: Subscription;
  readonly #task: Task;
  readonly #saves = new Limiter(1, Infinity);
  #savedMs = -Infinity;
  #isStopped = false;
  #wasWrong = false;
  #isAgreed = false;
  /** How far another machine is ahead, while nothing shows which clock is right. Otherwise 0. */
  #disputeMs = 0;
  /** The time of the other machines minus the monotonic clock, if they are known to be right. */
  #othersOriginMs: number | undefined;

  private constructor(parts: Parts, saved: SavedTimeline) {
    const { clock, logger } = parts;
    this.#parts = parts;
    this.#peers = new PeerClocks(parts);
    this.#timeline = new Timeline(clock, saved, () => this.#task.wake());
    this.#timeline.setHasPeers(countHosts(parts) > 1);
    this.#subscription = serveClock(parts, this.#timeline);
    this.#task = new Task({
      name: 'keeping the trusted time',
      clock,
      everyMs: () =>
        this.hold !== undefined && this.#peers.machines > 1 ? RETRY_INTERVAL_MS : COMPARE_INTERVAL_MS,
      sharedTickMs: COMPARE_INTERVAL_MS,
      step: () => this.refresh(),
      onFailure: warnOfFailure(logger, 'the clocks could not be compared'),
    });
  }

  static async start(parts: Parts): Promise<ClusterTime> {
    const { file, clock, logger } = parts;
    // The first machine of a cluster has nothing but its clock. Any other one waits for the majority.
    const provenMs = file !== undefined && countHosts(parts) > 1 ? 0 : clock.nowMs();
    const time = new ClusterTime(parts, (await file?.read()) ?? { provenMs, gaps: [] });
    await time.#saveOrWarn();
    time.#task.start(logger).wake();
    return time;
  }

  latestMs(): number {
    return this.#timeline.latestMs();
  }

  earliestMs(sinceMs?: number): number {
    return this.#timeline.earliestMs(sinceMs);
  }

  /** Another machine has an earlier time, and nothing shows which one is right. */
  get isContradicted(): boolean {
    return this.#disputeMs < 0;
  }

  /** A clause that says how wrong the clock of this machine is; undefined unless the others show that. */
  get problem(): string | undefined {
    if (this.#disputeMs !== 0)
      return `its clock and that of another machine differ by ${spanOf(this.#disputeMs)}`;
    const errorMs = this.#errorMs;
    if (Math.abs(errorMs) <= CLOCK_DIFFERENCE_MAX_MS) return undefined;
    return `its clock is ${spanOf(errorMs)} ${errorMs > 0 ? 'ahead of' : 'behind'} the rest of the cluster`;
  }

  /** Defined if the clock is so wrong that the node refuses the signatures of clients. */
  get notReady(): string | undefined {
    const { problem } = this;
    if (problem === undefined || Math.abs(this.#errorMs) < SIGNATURE_SKEW_MS_MAX) return undefined;
    return `${problem}, so it refuses signed requests`;
  }

  get hold(): Hold | undefined {
    const { setBackMs } = this.#timeline;
    const lateMs = this.latestMs() - this.earliestMs();
    if (lateMs <= CLOCK_DIFFERENCE_MAX_MS) return undefined;
    const ending =
      this.#peers.machines > 1
        ? 'This ends when a majority of the machines runs and agrees on the time. '
        : '';
    return {
      cause: 'clock',
      steps: ['expiry', 'uploads', 'snapshots', 'keys'],
      onlyDelays: true,
      reason:
        setBackMs > 0
          ? `The clock went back by ${spanOf(setBackMs)}. New objects are dated by the time from before, and locks end by the clock.`
          : `Nothing confirms ${spanOf(lateMs)} of downtime or jumps of the clock. Locks end that much later, too.`,
      remedy: `${ending}If the clock is wrong, correct it. If it is right, run "predastore clock confirm".`,
    };
  }

  /** Compares the clocks now. */
  async refresh(): Promise<void> {
    const comparison = await this.#peers.compare();
    if (comparison === undefined) this.#task.wake();
    else this.#apply(comparison);
    // A machine that was installed with a clock ahead has nothing to protect yet.
    if (comparison && this.#timeline.setBackMs > 0 && this.#peers.machines === 1 && this.isStoreEmpty())
      this.#timeline.confirm('operator', comparison.wallOriginMs);
    this.#logProblem();
    // A disk that hangs must not stop the comparisons.
    if (Math.abs(this.#timeline.saved.provenMs - this.#savedMs) >= SAVE_INTERVAL_MS) void this.#saveOrWarn();
  }

  readonly answer = async ({
    confirm_ms: trueMs,
  }: RequestOf<'AdminClock'>): Promise<ReplyOf<'AdminClock'>> => {
    const { self, clock } = this.#parts;
    await this.refresh();
    if (trueMs !== undefined) await this.#confirm(trueMs);
    const [clockMs, trustedMs] = [Math.floor(clock.nowMs()), Math.max(0, Math.floor(this.earliestMs()))];
    return { node: self, clock_ms: clockMs, trusted_ms: trustedMs, agreed: this.#isAgreed };
  };

  async stop(): Promise<void> {
    this.#subscription.unsubscribe();
    // A comparison that waits for a silent peer must not delay the shutdown.
    this.#task.supervise(this.#task.stop(), this.#parts.logger);
    const saving = this.#saveOrWarn();
    this.#isStopped = true;
    await saving;
  }

  get #errorMs(): number {
    const { clock } = this.#parts;
    return this.#othersOriginMs === undefined
      ? 0
      : clock.nowMs() - clock.monotonicMs() - this.#othersOriginMs;
  }

  /**
   * New nodes on one machine never get a majority. Like a first node, they have nothing but their clock,
   * unless one of them knows another time.
   */
  #firstDifferenceMs({ readings, hasAllHosts }: Comparison): 0 | undefined {
    const { clock, bootId } = this.#parts;
    const isNear = (ms: number): boolean => Math.abs(ms) <= CLOCK_DIFFERENCE_MAX_MS;
    const isNew = this.#timeline.saved.provenMs < KNOWN_TIME_MS_MIN;
    const fits = (one: Comparison['readings'][number]): boolean =>
      one.bootId === bootId &&
      isNear(one.clockMs) &&
      (isNear(one.provenMs) || clock.nowMs() + one.provenMs < KNOWN_TIME_MS_MIN);
    return isNew && hasAllHosts && readings.length > 1 && readings.every(fits) ? 0 : undefined;
  }

  #apply(comparison: Comparison): void {
    const { wallOriginMs, readings, agreedMs } = comparison;
    const timeline = this.#timeline;
    timeline.setHasPeers(countHosts(this.#parts) > 1);
    this.#isAgreed = agreedMs !== undefined;
    // A steady machine has only added its monotonic clock to a confirmed time.
    const steady = timeline.isSteady ? undefined : readings.find(({ isSteady }) => isSteady);
    const trueMs = agreedMs ?? steady?.provenMs ?? this.#firstDifferenceMs(comparison);
    const far = readings.filter(({ clockMs }) => Math.abs(clockMs) > CLOCK_DIFFERENCE_MAX_MS);
    const farMs = far.map(({ clockMs }) => clockMs);
    const isRight = timeline.isSteady && !far.some(({ isSteady }) => isSteady);
    this.#disputeMs = trueMs !== undefined || isRight || farMs.length === 0 ? 0 : Math.min(...farMs);
    this.#othersOriginMs = trueMs === undefined ? undefined : wallOriginMs + trueMs;
    if (trueMs === undefined) {
      timeline.isDisputed = farMs.length > 0;
      for (const { provenMs } of readings) timeline.raiseTo(wallOriginMs + provenMs);
    } else timeline.confirm('peers', wallOriginMs, trueMs);
  }

  #logProblem(): void {
    const { problem } = this;
    if (problem !== undefined && !this.#wasWrong)
      this.#parts.logger.error('the clocks of the machines differ; correct the wrong one', { problem });
    this.#wasWrong = problem !== undefined;
  }

  async #confirm(trueMs: number): Promise<void> {
    const { clock, logger } = this.#parts;
    const [wallMs, monotonicMs] = [clock.nowMs(), clock.monotonicMs()];
    const { problem } = this;
    if (this.#disputeMs === 0 && problem !== undefined)
      throw invalidRequest(`${problem}. Correct that clock.`);
    if (Math.abs(wallMs - trueMs) > CLOCK_DIFFERENCE_MAX_MS)
      throw invalidRequest(
        `its clock differs from the confirmed time by ${spanOf(wallMs - trueMs)}. Correct the wrong clock.`,
      );
    if (this.#isAgreed) return;
    this.#timeline.confirm('operator', wallMs - monotonicMs);
    this.#othersOriginMs = undefined;
    logger.warn('an operator confirmed the clock', { confirmed: new Date(wallMs).toISOString() });
    await this.#save();
  }

  async #save(): Promise<void> {
    if (this.#isStopped) return;
    const { saved } = this.#timeline;
    this.#savedMs = saved.provenMs;
    await this.#saves.run(async () => this.#parts.file?.write(saved));
  }

  /** A node must run on a full disk. Never rejects. */
  #saveOrWarn(): Promise<void> {
    return this.#save().catch((error: unknown) => {
      this.#task.noteFailure(messageOf(error));
      this.#parts.logger.warn('the trusted time could not be saved', { reason: messageOf(error) });
    });
  }
}

function spanOf(ms: number): string {
  return durationText(Math.round(Math.abs(ms) / 1000));
}
