// Judges one node by its progress. This is the only place that ends a wait for a node, or lets a write go on
// without it. It has one timer, and asks the node for a report each second while an operation lasts.
//
//   silent   Nothing has arrived for PEER_SILENCE_MS, although it was asked. Callers avoid it, but those
//            that need it wait. After SHARD_IDLE_TIMEOUT_MS it is unreachable, and its connection is dropped.
//   disk     The node reports that a disk hangs. Operations that wait for that queue are given up.
//   stalled  The node answers, but has moved no bytes for SHARD_IDLE_TIMEOUT_MS and reports no queue.
//   slow     See slow-node-rule.ts.
//
// Invariants:
//   J1. While a node makes progress and no disk hangs, no operation fails with `peer-stalled`, and the
//       connection is not dropped.
//   J2. Every wait ends. One that is overtaken, or gets no turn within SHARD_TURN_TIMEOUT_MS, fails with
//       `overloaded`, which costs no parity and does not count against the node.
//   J3. The lag of our own event loop does not count.

import { errorOf, PredastoreError } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import {
  KIB,
  PEER_CHECK_MS,
  PEER_SILENCE_MS,
  SHARD_IDLE_TIMEOUT_MS,
  SHARD_TURN_TIMEOUT_MS,
  TRANSPORT_CREDIT_BYTES,
} from '../../../base/core/limits.ts';
import { TransientSet } from '../../../base/core/transient.ts';
import { lagFree, type TimeoutClock, type Timer } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { Progress } from '../../../net/transport/transport.ts';
import type { DiskQueue, ProgressReport } from '../disk-progress.ts';
import type { NodeCondition, PeerFault, PeerJudgement } from '../shard-client.ts';
import { CircuitBreaker } from './circuit-breaker.ts';
import { PeerProgress } from './peer-progress.ts';
import { PeerWait, type PeerWork, type WaitOwner, type WatchedStream } from './peer-wait.ts';
import { SlowNodeRule } from './slow-node-rule.ts';

const ASK_MS = 1_000;
/** A shorter transfer shows the latency of a node, not its rate. */
const RATED_BYTES_MIN = 256 * KIB;
/** While one disk of a node hangs, a write gets this long, because its shard may be on another. */
const OTHER_DISK_MS = 1_000;

export interface PeerJudgeSettings extends Pick<Runtime, 'clock' | 'logger'> {
  readonly node: NodeId;
  /** Requests a report. The answer goes to `reported` or `heard`. */
  readonly ask: () => void;
  /** Absent for the node of this process, which is never down. */
  readonly remote?: {
    readonly traffic: () => Readonly<Progress> | undefined;
    readonly slowNodeRules: () => readonly SlowNodeRule[];
    readonly onCondition: (condition: NodeCondition) => void;
    /** The connection is of no more use. */
    readonly onGivenUp: () => void;
  };
}

interface Finding {
  readonly fault: PeerFault;
  readonly reason: string;
}

const isRated = ({ work }: PeerWait): boolean => work.lengthBytes >= RATED_BYTES_MIN;
const seconds = (durationMs: number): string => `${(durationMs / 1000).toFixed(1)} s`;

export class PeerJudge implements WaitOwner {
  readonly breaker = new CircuitBreaker(() => this.#publish());
  readonly slowRule: SlowNodeRule;
  readonly #settings: PeerJudgeSettings;
  readonly #progress = new PeerProgress();
  readonly #waits = new TransientSet<PeerWait>();
  /** The waits that only the progress of others has excused. */
  readonly #overdue = new Set<PeerWait>();
  #timer: Timer | undefined;
  #checkedMs = -Infinity;
  #heardMs = -Infinity;
  #askedMs = -Infinity;
  /** The time of the first question since the node was last heard. */
  #unansweredMs: number | undefined;
  #isSilent = false;
  #isClosed = false;
  /** Why the breaker is not `up`. */
  #outage: Finding | undefined;
  #loggedCondition: NodeCondition = 'up';
  #loggedFault: PeerFault | undefined;

  constructor(settings: PeerJudgeSettings) {
    this.#settings = settings;
    this.slowRule = new SlowNodeRule(() => settings.remote?.slowNodeRules() ?? []);
  }

  get clock(): TimeoutClock {
    return lagFree(this.#settings.clock);
  }

  get condition(): NodeCondition {
    return this.#isSilent || this.slowRule.isLeftOut ? 'down' : this.breaker.condition;
  }

  get judgement(): PeerJudgement {
    const nowMs = this.clock.monotonicMs();
    const finding = this.#finding();
    return {
      condition: this.condition,
      fault: finding?.fault,
      reason: finding?.reason,
      sendBytesPerSecond: this.#progress.sending.bytesPerSecond(nowMs),
      sendWaitingPercent: this.#progress.sending.waitingPercent(nowMs),
      receiveBytesPerSecond: this.#progress.receiving.bytesPerSecond(nowMs),
    };
  }

  /** See `ShardClient.isLeftOut`. */
  isLeftOut(queue: DiskQueue, waitedMs: number): boolean {
    if (this.#isSilent || this.slowRule.isLeftOut) return true;
    if (waitedMs < OTHER_DISK_MS) return false;
    if (this.breaker.condition === 'down') return waitedMs >= PEER_SILENCE_MS && !this.isMoving;
    this.#ask(this.clock.monotonicMs());
    return this.isHung(queue);
  }

  isHung(queue: DiskQueue): boolean {
    return this.#progress.isHung(queue);
  }

  get isMoving(): boolean {
    return this.clock.monotonicMs() - this.#progress.lastMs(undefined) < PEER_SILENCE_MS;
  }

  /** The caller must close the result. `abort` is called at most once. */
  watch(work: PeerWork, abort: (reason: Error) => void, stream?: WatchedStream): PeerWait {
    const wait = new PeerWait(this, work, abort, stream);
    this.#waits.add(wait);
    return wait;
  }

  /** Calls `cancel` and rejects if the wait for `result` is given up. */
  guard<T>(work: PeerWork, result: Promise<T>, cancel?: () => void): Promise<T> {
    return new Promise((resolve, reject) => {
      const wait = this.watch(work, (reason) => {
        cancel?.();
        reject(reason);
      });
      wait.begin();
      result.then(
        (value) => {
          wait.close();
          resolve(value);
        },
        (error: unknown) => {
          wait.close();
          reject(errorOf(error));
        },
      );
    });
  }

  wake(): void {
    if (!this.#isClosed) this.#timer ??= this.clock.after(PEER_CHECK_MS, this.#check);
  }

  forget(wait: PeerWait): void {
    this.#waits.delete(wait);
    this.#overdue.delete(wait);
    if (this.#waits.size > 0 || this.#isInDoubt) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  heard(): void {
    this.#heardMs = this.clock.monotonicMs();
    this.#unansweredMs = undefined;
    if (!this.#isSilent) return;
    this.#isSilent = false;
    this.#publish();
  }

  reported(report: ProgressReport): void {
    const nowMs = this.clock.monotonicMs();
    // The node has restarted.
    if (report.servedBytes < (this.#progress.report?.servedBytes ?? 0)) this.slowRule.reset();
    this.#progress.reported(report, nowMs);
    this.slowRule.reported(report.servedBytes, nowMs);
    this.heard();
    this.#publish();
    if (this.#isInDoubt) this.wake();
  }

  succeeded({ work: { queue, lengthBytes }, startedMs }: PeerWait): void {
    const nowMs = this.clock.monotonicMs();
    this.#progress.moved(lengthBytes, nowMs);
    if (queue === 'write') this.slowRule.stored(lengthBytes, nowMs - startedMs, nowMs);
    if (this.#overdue.size === 0) return;
    for (const wait of this.#overdue) {
      if (wait.stream?.isQueued === true) continue;
      const isComparable =
        wait.work.queue === queue && lengthBytes >= Math.min(wait.work.lengthBytes, TRANSPORT_CREDIT_BYTES);
      if (isComparable && wait.idleMs(startedMs) >= SHARD_IDLE_TIMEOUT_MS) wait.isOvertaken = true;
    }
  }

  /** Operations are refused until the node answers a probe. */
  unreachable(reason: string): void {
    if (this.breaker.condition !== 'down') this.#outage = { fault: 'unreachable', reason };
    this.#forgetEvidence();
    this.breaker.unreachable();
  }

  /** The node has just started. */
  returned(): void {
    this.#forgetEvidence();
    this.#publish();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #forgetEvidence(): void {
    this.#isSilent = false;
    this.#unansweredMs = this.#progress.report = undefined;
    this.slowRule.reset();
  }

  /** Checks must go on even if nothing waits. */
  get #isInDoubt(): boolean {
    return this.#unansweredMs !== undefined || this.#loggedFault === 'disk' || this.#loggedFault === 'slow';
  }

  readonly #check = (): void => {
    this.#timer = undefined;
    const nowMs = this.clock.monotonicMs();
    const waiting = [...this.#waits].filter(({ isWaiting }) => isWaiting);
    for (const wait of waiting) wait.poll(nowMs);
    this.#measure(waiting, nowMs);
    this.#judgeSilence(waiting, nowMs);
    for (const wait of waiting) this.#judgeWait(wait, nowMs);
    this.#publish();
    if (this.#isInDoubt || waiting.some(({ startedMs }) => nowMs - startedMs >= ASK_MS)) this.#ask(nowMs);
    // A large transfer that does not wait is sampled too, to show that this node is not the slow one.
    if (this.#isInDoubt || [...this.#waits].some((wait) => wait.isWaiting || isRated(wait))) this.wake();
  };

  #measure(waiting: readonly PeerWait[], nowMs: number): void {
    const progress = this.#progress;
    const lastMs = this.#checkedMs;
    const forMs = nowMs - lastMs;
    this.#checkedMs = nowMs;
    const traffic = this.#settings.remote?.traffic();
    if (progress.poll(traffic, nowMs)) this.heard();
    // The timer was off in between.
    if (forMs > 2 * PEER_CHECK_MS) return;
    const queues = waiting.flatMap(({ work, startedMs }) =>
      startedMs <= lastMs && work.lengthBytes > 0 ? work.queue : [],
    );
    this.slowRule.sample(queues.filter((queue) => queue === 'write').length, forMs, nowMs);
    const large = [...this.#waits].filter(isRated);
    const reads = large.filter(({ work }) => work.queue === 'read');
    const writes = large.filter(({ work }) => work.queue === 'write');
    progress.receiving.add(progress.receivedBytes, reads, forMs, nowMs);
    progress.sending.add(progress.acknowledgedBytes, writes, forMs, nowMs);
  }

  #ask(nowMs: number): void {
    if (nowMs - this.#askedMs < ASK_MS || this.breaker.condition === 'down') return;
    this.#askedMs = nowMs;
    this.#unansweredMs ??= nowMs;
    this.#settings.ask();
    if (this.#isInDoubt) this.wake();
  }

  #judgeSilence(waiting: readonly PeerWait[], nowMs: number): void {
    if (this.#unansweredMs === undefined) return;
    const silentMs = nowMs - Math.max(this.#heardMs, this.#unansweredMs - ASK_MS);
    this.#isSilent = silentMs >= PEER_SILENCE_MS;
    if (silentMs < SHARD_IDLE_TIMEOUT_MS) return;
    const reason = `it has sent nothing for ${seconds(silentMs)}`;
    this.unreachable(reason);
    for (const wait of waiting) this.#abort(wait, 'peer-stalled', reason);
    this.#settings.remote?.onGivenUp();
  }

  #judgeWait(wait: PeerWait, nowMs: number): void {
    const idleMs = wait.idleMs(nowMs);
    // The silence of a node decides for all its waits.
    if (!wait.isWaiting || idleMs < SHARD_IDLE_TIMEOUT_MS || this.#isSilent) return;
    const { queue } = wait.work;
    const isMoving = nowMs - this.#progress.lastMs(queue) < SHARD_IDLE_TIMEOUT_MS;
    if (queue !== undefined && this.#progress.isHung(queue))
      this.#abort(wait, 'peer-stalled', 'one of its disks hangs');
    else if (queue !== undefined && !isMoving) this.#stalled(wait, idleMs);
    else if (isMoving && !wait.isOvertaken && idleMs < SHARD_TURN_TIMEOUT_MS) this.#overdue.add(wait);
    else this.#abort(wait, 'overloaded', `the operation got no turn for ${seconds(idleMs)}`);
  }

  #stalled(wait: PeerWait, idleMs: number): void {
    const reason = `it has made no progress for ${seconds(idleMs)}`;
    this.#abort(wait, 'peer-stalled', reason);
    const { remote } = this.#settings;
    // The node's SSDs may be serving another class.
    if (remote === undefined || wait.work.isForHardDisks || this.breaker.condition === 'down') return;
    this.#outage = { fault: 'stalled', reason };
    if (!this.breaker.stalled()) return;
    this.#forgetEvidence();
    remote.onGivenUp();
  }

  #abort(wait: PeerWait, code: 'peer-stalled' | 'overloaded', reason: string): void {
    wait.close();
    wait.abort(new PredastoreError(code, `stopped waiting for node ${this.#settings.node}: ${reason}`));
  }

  #finding(): Finding | undefined {
    if (this.breaker.condition !== 'up') return this.#outage;
    if (this.#isSilent)
      return { fault: 'silent', reason: `it has sent nothing for ${seconds(PEER_SILENCE_MS)}` };
    if (this.slowRule.reason !== undefined) return { fault: 'slow', reason: this.slowRule.reason };
    const queue = this.#progress.hungQueue;
    if (queue === undefined) return undefined;
    const call = queue === 'read' ? 'read or deletion' : 'write';
    return {
      fault: 'disk',
      reason: `a disk has not finished a ${call} for ${seconds(SHARD_IDLE_TIMEOUT_MS)}`,
    };
  }

  /** Logs a change of the condition or the fault. */
  #publish(): void {
    const { condition, fault, reason = 'it works again', ...rates } = this.judgement;
    const hasChanged = condition !== this.#loggedCondition;
    if (!hasChanged && fault === this.#loggedFault) return;
    this.#loggedCondition = condition;
    this.#loggedFault = fault;
    const { logger, node, remote } = this.#settings;
    const fields = { member: node, fault, reason, operations: this.#waits.size, ...rates };
    const change = fault === undefined ? 'node has recovered' : 'node has a fault';
    logger.warn(hasChanged ? `node is ${condition}` : change, fields);
    if (hasChanged) remote?.onCondition(condition);
  }
}
