// Admits operations to one remote node. A link combines the connection, its judge (peer-judge.ts) and the
// pings. remote-peer.ts implements the operations.
//
// Invariants:
//   L1. At most SHARD_OPERATIONS_PER_NODE_MAX operations run at once; any more fail with `overloaded`. There
//       is no queue, because two operations that each waited for one node while holding streams to the other
//       could deadlock.
//   L2. While the circuit breaker is not `up`, exactly one probe loop runs. `close` stops it.
//   L3. A stream that does not open is no reason to drop its connection. Opening is retried until the judge
//       ends the wait.

import { errorCodeOf, errorOf, messageOf, PredastoreError, wrapError } from '../../../base/core/errors.ts';
import {
  PEER_CHECK_MS,
  PEER_OPEN_TIMEOUT_MS,
  PEER_PROBE_MAX_MS,
  PEER_PROBE_MS,
  SHARD_IDLE_TIMEOUT_MS,
  SHARD_OPERATIONS_PER_NODE_MAX,
} from '../../../base/core/limits.ts';
import { backoffMs, type Random } from '../../../base/platform/random.ts';
import { settled, supervise } from '../../../base/platform/task.ts';
import type { BreakerDecision, CircuitBreaker } from './circuit-breaker.ts';
import { PeerJudge } from './peer-judge.ts';
import type { PeerWork } from './peer-wait.ts';
import type { SlowNodeRule } from './slow-node-rule.ts';
import { NodeConnection, type NodeConnectionSettings } from './node-connection.ts';
import {
  decodeReport,
  encodeRequest,
  ERROR_REPLY_BYTES_MAX,
  STATUS_OK,
  type ShardOperation,
  type ShardRequest,
} from '../wire-format.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { within, type Clock, type TimeoutClock } from '../../../base/platform/clock.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { LookUp, TransportStream } from '../../../net/transport/transport.ts';
import type { NodeCondition } from '../shard-client.ts';

export interface NodeLinkSettings extends Omit<NodeConnectionSettings, 'onLost'> {
  readonly random: Random;
  readonly timeouts: TimeoutClock;
  readonly onCondition: (condition: NodeCondition) => void;
  readonly slowNodeRules: () => readonly SlowNodeRule[];
}

/** Unanswered requests for a report. A further one helps if the first has lost a packet. */
const QUESTIONS_MAX = 3;
const OPENING: PeerWork = { queue: undefined, lengthBytes: 0, isForHardDisks: false };

export class NodeLink {
  readonly node: NodeId;
  readonly clock: Clock;
  readonly timeouts: TimeoutClock;
  readonly judge: PeerJudge;
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #breaker: CircuitBreaker;
  readonly #connection: NodeConnection;
  readonly #closing = new AbortController();
  /** Ends the pause before the next probe. */
  #waking = new AbortController();
  #running = 0;
  #hasStopped = false;
  #questions = 0;
  #hurriedMs = -Infinity;
  #probing: Promise<void> | undefined;

  constructor(settings: NodeLinkSettings) {
    this.node = settings.node;
    this.clock = settings.clock;
    this.timeouts = settings.timeouts;
    this.#random = settings.random;
    this.#logger = settings.logger.child({ member: settings.node });
    const { node, clock, logger, onCondition, slowNodeRules } = settings;
    this.judge = new PeerJudge({
      node,
      clock,
      logger,
      ask: () => supervise(this.#askForReport(), this.#logger, 'asking for a report'),
      remote: {
        onCondition,
        slowNodeRules,
        traffic: () => this.#connection.current?.progress,
        onGivenUp: () => this.#dropAndProbe(),
      },
    });
    this.#breaker = this.judge.breaker;
    this.#connection = new NodeConnection({ ...settings, onLost: (reason) => this.#lost(reason) });
  }

  get condition(): NodeCondition {
    return this.judge.condition;
  }

  get isRedialled(): boolean {
    return this.#connection.isRedialled;
  }

  /** The node counts as up, although no connection shows that, and none was just lost. */
  get isUntried(): boolean {
    return this.#connection.current === undefined && this.condition === 'up' && !this.isRedialled;
  }

  /** Admits an operation. The caller must pass the admission to `leave` exactly once. */
  enter(): BreakerDecision {
    if (this.#isClosing()) throw new PredastoreError('cancelled', 'the shard client is closed');
    if (this.#running >= SHARD_OPERATIONS_PER_NODE_MAX) {
      throw new PredastoreError('overloaded', `too many operations on node ${this.node}`);
    }
    const admission = this.#breaker.admit();
    if (admission === 'refused') {
      throw new PredastoreError('peer-unreachable', `node ${this.node} is ${this.condition}`);
    }
    this.#running += 1;
    return admission;
  }

  leave(admission: BreakerDecision): void {
    this.#running -= 1;
    if (admission === 'trial') this.#breaker.trialEnded();
  }

  async ready(): Promise<void> {
    try {
      await this.#connection.ready();
    } catch (error) {
      throw this.#notOpened(error);
    }
  }

  /** Undefined unless the node is `up`, and connected by a transport that has lookups. */
  get lookUp(): LookUp | undefined {
    return this.condition === 'up' ? this.#connection.lookUp : undefined;
  }

  tryOpenStream(): TransportStream | undefined {
    return this.#connection.tryOpenStream();
  }

  async openStream(): Promise<TransportStream> {
    let isWanted = true;
    const opening = this.#open(() => isWanted);
    try {
      return await this.judge.guard(OPENING, opening);
    } catch (error) {
      isWanted = false;
      abortWhenOpen(opening, error);
      throw error;
    }
  }

  async #open(isWanted: () => boolean): Promise<TransportStream> {
    for (;;) {
      try {
        return await this.#connection.openStream();
      } catch (error) {
        if (this.#connection.current === undefined) throw this.#notOpened(error);
        // A node that shuts down accepts no more sockets.
        if (this.#breaker.condition === 'down') throw error;
        await this.clock.sleep(PEER_CHECK_MS);
        if (!isWanted()) throw error;
      }
    }
  }

  /** A query touches no disk, so its answer does not show that the node has stopped stalling. */
  answered(operation: ShardOperation): void {
    this.#connection.recordReply();
    this.judge.heard();
    if (operation !== 'query') this.#breaker.answered();
  }

  /** The node announced its shutdown. Running operations may still succeed. */
  stopped(): void {
    this.#hasStopped = true;
    this.judge.unreachable('it has announced its shutdown');
    this.#connection.stopped();
    this.probe();
  }

  /**
   * The node announced its start. After a graceful shutdown it is `up` immediately; otherwise the next probe
   * runs now.
   */
  returned(): void {
    this.judge.returned();
    if (this.#hasStopped) this.#breaker.restarted();
    this.#hasStopped = false;
    this.#connection.returned();
    this.#endPause();
  }

  /** Ends the pause before the next probe, at most once in PEER_CHECK_MS. A running probe goes on. */
  hurry(): void {
    const nowMs = this.clock.monotonicMs();
    if (nowMs - this.#hurriedMs < PEER_CHECK_MS) return;
    this.#hurriedMs = nowMs;
    this.#endPause();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.judge.close();
    this.#waking.abort();
    await this.#connection.close();
    await this.#probing;
  }

  #endPause(): void {
    if (this.#isClosing()) return;
    this.#waking.abort();
    this.#waking = new AbortController();
  }

  #isClosing(): boolean {
    return this.#closing.signal.aborted;
  }

  #notOpened(error: unknown): PredastoreError {
    const reason = wrapError('peer-unreachable', `node ${this.node}`, error);
    if (!this.#isClosing() && reason.code !== 'overloaded') {
      this.judge.unreachable(messageOf(error));
      this.#dropAndProbe();
    }
    return reason;
  }

  #dropAndProbe(): void {
    this.#connection.drop();
    this.probe();
  }

  #lost(reason: Error): void {
    this.#logger.info('connection lost', { error: reason });
    this.probe();
  }

  /** Probes the node now, and then repeatedly until it is `up`. */
  probe(): void {
    if (this.#probing !== undefined || this.#isClosing()) return;
    this.#probing = this.#probeUntilUp().finally(() => {
      this.#probing = undefined;
    });
    supervise(this.#probing, this.#logger, 'probing');
  }

  async #probeUntilUp(): Promise<void> {
    // A node that is down has just failed to answer; one that only lost its connection is asked at once.
    if (this.#breaker.condition === 'down') await this.#pause(0);
    for (let attempt = 0; !this.#isClosing();) {
      const failure = await this.#probeOnce();
      if (this.#isClosing()) return;
      if (failure === undefined) this.#breaker.probeAnswered();
      else this.judge.unreachable(failure);
      if (this.#breaker.condition === 'up') return;
      attempt = failure === undefined ? 0 : attempt + 1;
      await this.#pause(attempt);
    }
  }

  /**
   * PEER_PROBE_MS, growing with the attempts, with a jitter of a quarter so that nodes do not probe in step.
   */
  #pause(attempt: number): Promise<void> {
    const delayMs = Math.min(PEER_PROBE_MAX_MS, PEER_PROBE_MS * 1.5 ** Math.min(attempt, 16));
    const jitterMs = backoffMs(this.#random, 0, delayMs / 4, delayMs / 4);
    return this.clock.sleep(delayMs - jitterMs, this.#waking.signal);
  }

  /** Resolves with the reason if the node does not answer. */
  async #probeOnce(): Promise<string | undefined> {
    try {
      await this.#connection.ready();
      const [status] = await this.#ping({ kind: 'ping' }, PEER_OPEN_TIMEOUT_MS);
      if (status !== STATUS_OK) throw new PredastoreError('peer-protocol', 'a ping was refused');
      return undefined;
    } catch (error) {
      // A connection that is too busy for a ping is still alive.
      if (['peer-stalled', 'overloaded'].includes(errorCodeOf(error)) && this.judge.isMoving)
        return undefined;
      this.#logger.debug('probe failed', { error });
      this.#connection.drop();
      return messageOf(error);
    }
  }

  async #askForReport(): Promise<void> {
    if (this.#questions >= QUESTIONS_MAX) return;
    this.#questions += 1;
    try {
      const report = decodeReport(
        await this.#ping({ kind: 'ping', wantsReport: true }, SHARD_IDLE_TIMEOUT_MS),
      );
      if (report !== undefined) this.judge.reported(report);
    } catch (error) {
      // All our streams are taken, so the node was never asked.
      if (errorCodeOf(error) === 'overloaded') this.judge.heard();
      this.#logger.debug('a request for a report failed', { error });
    } finally {
      this.#questions -= 1;
    }
  }

  async #ping(request: ShardRequest, limitMs: number): Promise<Uint8Array> {
    const opening = this.#connection.openStream();
    const replying = opening.then((stream) => replyTo(stream, request));
    const late = (): Error =>
      new PredastoreError('peer-stalled', `it did not answer a ping within ${limitMs} ms`);
    try {
      const reply = await within(this.clock, limitMs, replying, late);
      this.judge.heard();
      return reply;
    } catch (error) {
      abortWhenOpen(opening, error);
      throw error;
    }
  }
}

function replyTo(stream: TransportStream, request: ShardRequest): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    stream.end(encodeRequest(request)).catch(reject);
    stream.readMessage(ERROR_REPLY_BYTES_MAX, { progressed: () => {}, received: resolve, failed: reject });
  });
}

function abortWhenOpen(opening: Promise<TransportStream>, reason: unknown): void {
  const aborted = opening.then((stream) => stream.abort(errorOf(reason)));
  settled(aborted, 'the caller gets the error');
}
