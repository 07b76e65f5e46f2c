// Tracks the health of one remote node and admits operations to it. A link combines the connection, the
// circuit breaker and the health probes. remote-peer.ts implements the operations.
//
// Invariants:
//   L1. At most SHARD_OPERATIONS_PER_NODE_MAX operations run at once; any more fail with `overloaded`. There
//       is no queue, because two operations that each waited for one node while holding streams to the other
//       could deadlock.
//   L2. While the node is not `up`, exactly one probe loop runs. `close` stops it.
//   L3. A connection that cannot open a stream but still transfers data is busy, not down. Opening is retried
//       until SHARD_IDLE_TIMEOUT_MS has passed, and then fails with `overloaded`.

import { isForHardDisks, type DiskChoice } from '../../../base/core/disk-kind.ts';
import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import {
  PEER_OPEN_TIMEOUT_MS,
  PEER_PROBE_MAX_MS,
  PEER_PROBE_MS,
  SHARD_IDLE_TIMEOUT_MS,
  SHARD_OPERATIONS_PER_NODE_MAX,
} from '../../../base/core/limits.ts';
import { backoffMs, type Random } from '../../../base/platform/random.ts';
import { supervise } from '../../../base/platform/task.ts';
import { CircuitBreaker, type BreakerDecision } from './circuit-breaker.ts';
import { Exchange } from '../exchange.ts';
import { IdleTimeout, type Activity } from '../idle-timeout.ts';
import { NodeConnection, type NodeConnectionSettings } from './node-connection.ts';
import { encodeRequest, STATUS_OK, type ShardOperation } from '../wire-format.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { lagFree, type Clock, type TimeoutClock } from '../../../base/platform/clock.ts';
import type { Logger } from '../../../base/platform/log.ts';
import type { LookUp, TransportStream } from '../../../net/transport/transport.ts';
import type { NodeCondition } from '../shard-client.ts';

export interface NodeLinkSettings extends Omit<NodeConnectionSettings, 'onLost'> {
  readonly random: Random;
  readonly timeouts: TimeoutClock;
  readonly onCondition: (condition: NodeCondition) => void;
}

export class NodeLink {
  readonly node: NodeId;
  readonly clock: Clock;
  /** The timer that all requests with a short reply share. */
  readonly timeouts: TimeoutClock;
  /** When bytes last moved on the connection. */
  readonly activity: Activity = { lastMs: -Infinity };
  readonly #random: Random;
  readonly #logger: Logger;
  readonly #breaker: CircuitBreaker;
  readonly #connection: NodeConnection;
  readonly #closing = new AbortController();
  /** Ends the pause before the next probe. */
  #waking = new AbortController();
  #running = 0;
  #hasStopped = false;
  #probing: Promise<void> | undefined;

  constructor(settings: NodeLinkSettings) {
    this.node = settings.node;
    this.clock = settings.clock;
    this.timeouts = settings.timeouts;
    this.#random = settings.random;
    this.#logger = settings.logger.child({ member: settings.node });
    this.#breaker = new CircuitBreaker((condition) => {
      this.#logger.warn(`node is ${condition}`);
      settings.onCondition(condition);
    });
    this.#connection = new NodeConnection({ ...settings, onLost: (reason) => this.#lost(reason) });
  }

  get condition(): NodeCondition {
    return this.#breaker.condition;
  }

  get isRedialled(): boolean {
    return this.#connection.isRedialled;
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
    const deadlineMs = lagFree(this.clock).monotonicMs() + SHARD_IDLE_TIMEOUT_MS;
    for (;;) {
      const startedMs = lagFree(this.clock).monotonicMs();
      try {
        return await this.#connection.openStream();
      } catch (error) {
        if (this.#isClosing() || this.activity.lastMs <= startedMs) throw this.#notOpened(error);
        if (lagFree(this.clock).monotonicMs() >= deadlineMs) {
          throw new PredastoreError(
            'overloaded',
            `node ${this.node} is too busy to accept more streams`,
            error,
          );
        }
      }
    }
  }

  /** A query touches no disk, so its answer does not show that the node has stopped stalling. */
  answered(operation: ShardOperation): void {
    this.#connection.recordReply();
    if (operation !== 'query') this.#breaker.answered();
  }

  /**
   * An operation stalled. The first stall triggers a probe; a second in a row also drops the connection. For
   * a class on hard disks only the probe decides, because the node's SSDs may be serving another class.
   */
  stalled(disks?: DiskChoice): void {
    if (!isForHardDisks(disks) && this.#breaker.stalled()) this.#connection.drop();
    this.#probe();
  }

  /** The node announced its shutdown. Running operations may still succeed. */
  stopped(): void {
    this.#hasStopped = true;
    this.#breaker.unreachable();
    this.#connection.stopped();
    this.#probe();
  }

  /**
   * The node announced its start. After a graceful shutdown it is `up` immediately; otherwise the next probe
   * runs now.
   */
  returned(): void {
    if (this.#hasStopped) this.#breaker.restarted();
    this.#hasStopped = false;
    this.#connection.returned();
    this.#waking.abort();
    this.#waking = new AbortController();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#waking.abort();
    await this.#connection.close();
    await this.#probing;
  }

  #isClosing(): boolean {
    return this.#closing.signal.aborted;
  }

  #notOpened(error: unknown): PredastoreError {
    const reason = wrapError('peer-unreachable', `node ${this.node}`, error);
    if (!this.#isClosing() && reason.code !== 'overloaded') {
      this.#breaker.unreachable();
      this.#connection.drop();
      this.#probe();
    }
    return reason;
  }

  #lost(reason: Error): void {
    this.#logger.info('connection lost', { error: reason });
    this.#probe();
  }

  /** Probes the node now, and then repeatedly until it is `up`. */
  #probe(): void {
    if (this.#probing !== undefined || this.#isClosing()) return;
    this.#probing = this.#probeUntilUp().finally(() => {
      this.#probing = undefined;
    });
    supervise(this.#probing, this.#logger, 'probing');
  }

  async #probeUntilUp(): Promise<void> {
    // A node that is down has just failed to answer; one that only stalled or lost its connection is asked at
    // once.
    if (this.condition === 'down') await this.#pause(0);
    for (let attempt = 0; !this.#isClosing();) {
      const answered = await this.#ping();
      if (this.#isClosing()) return;
      if (answered) this.#breaker.probeAnswered();
      else this.#breaker.unreachable();
      if (this.condition === 'up') return;
      attempt = answered ? 0 : attempt + 1;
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

  async #ping(): Promise<boolean> {
    const startedMs = lagFree(this.clock).monotonicMs();
    try {
      await this.#exchangePing(await this.#connection.openStream());
      return true;
    } catch (error) {
      // A connection that is too busy for a ping is still alive. That does not hold for a `down` node:
      // readers may be consuming buffered data.
      if (this.condition !== 'down' && this.activity.lastMs > startedMs) return true;
      this.#logger.debug('probe failed', { error });
      this.#connection.drop();
      return false;
    }
  }

  async #exchangePing(stream: TransportStream): Promise<void> {
    const silent = new PredastoreError('peer-stalled', `node ${this.node} did not answer a ping`);
    const watch = new IdleTimeout({
      clock: this.clock,
      limitMs: PEER_OPEN_TIMEOUT_MS,
      onStall: () => stream.abort(silent),
    });
    const exchange = new Exchange(stream, watch);
    try {
      await exchange.finish(encodeRequest({ kind: 'ping' }));
      const [status] = await exchange.take(1);
      if (status !== STATUS_OK) throw new PredastoreError('peer-protocol', 'a ping was refused');
      await exchange.expectEnd();
    } finally {
      exchange.close(silent);
    }
  }
}
