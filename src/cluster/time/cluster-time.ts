// Keeps the trusted time of a node: chooses the clock that its timeline reads, saves the timeline, and says
// what is wrong. A majority only chooses the clock, because the machines of a site can share one error.
//
// The dates of signed requests prove nothing about a jump either, because SDKs adopt the time of a server
// that refuses them. A machine can only measure how long it has run, which restarts do not increase. The
// trusted time is therefore an interval: records are dated by its later end, and deletions and locks go by
// its earlier end.

import { durationText } from '../../base/core/amounts.ts';
import { messageOf } from '../../base/core/errors.ts';
import { CLOCK_DIFFERENCE_MAX_MS, SIGNATURE_SKEW_MS_MAX } from '../../base/core/limits.ts';
import { isNear } from '../../base/core/time-stamps.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { Logger } from '../../base/platform/log.ts';
import { Task, warnOfFailure } from '../../base/platform/task.ts';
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

export class ClusterTime extends Timeline {
  /** Whether the store is known to have no bucket. */
  isStoreEmpty = (): boolean => false;
  readonly #parts: Parts;
  readonly #peers: PeerClocks;
  readonly #subscription: Subscription;
  readonly #task: Task;
  readonly #saves = new Limiter(1, Infinity);
  #savedMs = -Infinity;
  #isStopped = false;
  #wasWrong = false;
  #isAgreed = false;
  /** Other nodes or the operator have agreed with the clock of this machine, which has not jumped since. */
  #isSteady = false;
  #isNew: boolean;
  /** How far another machine is ahead, while nothing shows which clock is right. Otherwise 0. */
  #disputeMs = 0;
  /** The time of the other machines minus the monotonic clock, if they are known to be right. */
  #othersOriginMs: number | undefined;

  private constructor(parts: Parts, saved: SavedTimeline) {
    const { clock, logger } = parts;
    super(clock, saved, () => {
      this.#isSteady = false;
      this.isBacked = countHosts(parts) <= 1;
      this.#task.wake();
    });
    this.#parts = parts;
    this.#peers = new PeerClocks(parts);
    this.#isNew = saved.provenMs < KNOWN_TIME_MS_MIN && countHosts(parts) > 1;
    this.isBacked = countHosts(parts) <= 1;
    this.#subscription = serveClock(parts, () => ({
      ...this.saved,
      hiddenMs: this.hiddenMs,
      isSteady: this.#isSteady,
    }));
    this.#task = new Task({
      name: 'keeping the trusted time',
      clock,
      everyMs: () => (this.isBacked ? COMPARE_INTERVAL_MS : RETRY_INTERVAL_MS),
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

  /** Another machine has an earlier time, and nothing shows which one is right. */
  get isContradicted(): boolean {
    return this.#disputeMs < 0;
  }

  /** A clause that says how wrong the clock of this machine is; undefined unless the others show that. */
  get problem(): string | undefined {
    if (this.#disputeMs !== 0)
      return `its clock and that of another machine differ by ${spanOf(this.#disputeMs)}`;
    const errorMs = this.#errorMs;
    if (isNear(errorMs)) return undefined;
    return `its clock is ${spanOf(errorMs)} ${errorMs > 0 ? 'ahead of' : 'behind'} the rest of the cluster`;
  }

  /** Defined if the clock is so wrong that the node refuses the signatures of clients. */
  get notReady(): string | undefined {
    const { problem } = this;
    if (problem === undefined || Math.abs(this.#errorMs) < SIGNATURE_SKEW_MS_MAX) return undefined;
    return `${problem}, so it refuses signed requests`;
  }

  get hold(): Hold | undefined {
    const { setBackMs, lastingMs, isOverdue } = this.lasting;
    if (setBackMs === 0 && !isOverdue) return undefined;
    const ending = this.isBacked ? '' : 'Start the other machines, and compare their clocks. ';
    return {
      cause: 'clock',
      steps: ['expiry', 'uploads', 'snapshots', 'keys'],
      onlyDelays: true,
      reason:
        setBackMs > 0
          ? `The clock went back by ${spanOf(setBackMs)}. New objects are dated by the time from before, and older ones expire by the clock.`
          : `Nothing confirms ${spanOf(lastingMs)} of downtime or jumps of the clock. Something that is due by the clock waits that much longer.`,
      remedy: `${ending}If the clock is wrong, correct it. If it is right, run "predastore clock confirm".`,
    };
  }

  /** Compares the clocks now. */
  async refresh(): Promise<void> {
    const comparison = await this.#peers.compare();
    if (comparison === undefined) {
      this.#task.wake();
      return;
    }
    // This reading also notices a jump, which ends `#isSteady`.
    const isSaved = Math.abs(this.saved.provenMs - this.#savedMs) < SAVE_INTERVAL_MS;
    this.#chooseClock(comparison);
    if (this.#disputeMs !== 0 || this.lasting.setBackMs > 0) this.extendGaps();
    this.#shareProof(comparison);
    const { problem } = this;
    if (problem !== undefined && !this.#wasWrong)
      this.#parts.logger.error('the clocks of the machines differ; correct the wrong one', { problem });
    this.#wasWrong = problem !== undefined;
    // A disk that hangs must not stop the comparisons.
    if (!isSaved) void this.#saveOrWarn();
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
    const originMs = this.#parts.clock.nowMs() - this.#parts.clock.monotonicMs();
    return originMs - (this.#othersOriginMs ?? originMs);
  }

  #chooseClock({ wallOriginMs, readings, agreedMs }: Comparison): void {
    const steady = this.#isSteady ? undefined : readings.find(({ isSteady }) => isSteady);
    const othersMs = agreedMs ?? steady?.clockMs;
    const far = readings.filter(({ clockMs, isSteady }) => !isNear(clockMs) && (isSteady || !this.#isSteady));
    const farMs = far.map(({ clockMs }) => clockMs);
    this.#isAgreed = agreedMs !== undefined;
    [this.#disputeMs, this.#othersOriginMs] = [0, undefined];
    if (othersMs !== undefined) {
      this.#othersOriginMs = wallOriginMs + othersMs;
      this.choose(othersMs);
      this.#isSteady = isNear(othersMs);
      this.isBacked = true;
    } else if (far.length > 0 || !this.isBacked) {
      if (far.length > 0) this.#disputeMs = Math.min(...farMs);
      // While nothing shows which clock is right, the latest one gives the safest dates.
      this.choose(Math.max(0, ...farMs));
      this.isBacked = far.length === 0 && this.#peers.machines === 1;
      this.#isSteady ||= this.isBacked && readings.length > 1;
    }
  }

  /** What a node with the chosen clock has proven or distrusts holds for all. */
  #shareProof({ wallOriginMs, readings }: Comparison): void {
    const chosenMs = (this.#othersOriginMs ?? wallOriginMs) - wallOriginMs;
    const peers = readings.filter(({ clockMs }) => isNear(clockMs - chosenMs));
    const aheadMs = this.saved.provenMs - this.#parts.clock.nowMs() - chosenMs;
    if (aheadMs > CLOCK_DIFFERENCE_MAX_MS && this.#mayGoBack(peers, chosenMs)) this.confirm(wallOriginMs);
    else if (this.#isNew || !this.#isSteady || !isNear(aheadMs))
      for (const { provenMs } of peers) this.raiseTo(wallOriginMs + provenMs);
    this.distrust(Math.max(...peers.map(({ hiddenMs }) => hiddenMs)));
    if (this.#isNew && this.isBacked && this.saved.provenMs < KNOWN_TIME_MS_MIN) this.confirm(wallOriginMs);
    this.#isNew &&= !this.isBacked;
  }

  /** Another node has accepted the chosen clock, or there is nothing to protect. A gateway follows all. */
  #mayGoBack(peers: Comparison['readings'], chosenMs: number): boolean {
    if (!this.isBacked) return false;
    if (this.#parts.file === undefined)
      return peers.every(({ provenMs }) => provenMs - chosenMs <= CLOCK_DIFFERENCE_MAX_MS);
    return (
      peers.some(({ isSteady, provenMs }) => isSteady && isNear(provenMs - chosenMs)) || this.isStoreEmpty()
    );
  }

  async #confirm(trueMs: number): Promise<void> {
    const { clock, logger } = this.#parts;
    const [wallMs, monotonicMs] = [clock.nowMs(), clock.monotonicMs()];
    const { problem } = this;
    if (this.#disputeMs === 0 && problem !== undefined)
      throw invalidRequest(`${problem}. Correct that clock.`);
    if (!isNear(wallMs - trueMs))
      throw invalidRequest(
        `its clock differs from the confirmed time by ${spanOf(wallMs - trueMs)}. Correct the wrong clock.`,
      );
    this.choose(0);
    this.confirm(wallMs - monotonicMs);
    [this.#isSteady, this.isBacked, this.#othersOriginMs] = [true, true, undefined];
    logger.info('an operator confirmed the clock', { confirmed: new Date(wallMs).toISOString() });
    await this.#save();
  }

  async #save(): Promise<void> {
    if (this.#isStopped) return;
    const { saved } = this;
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
