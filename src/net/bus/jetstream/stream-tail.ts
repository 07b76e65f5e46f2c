// Follows a stream continuously. When a session fails, the next one resumes where it ended.
//
// The tail tracks two sequences: `applied`, the last message given to the follower, and `safe`, the last
// point at which the follower was consistent. They differ because a key-value stream drops superseded
// messages: a follower may skip sequence 5 (superseded by 9), reach 7, and still hold the old value. After a
// skip, `safe` does not advance until the follower reaches the last sequence that the leader reported after
// the skip, because the superseding message was committed by then.
//
// Invariants:
//   1. safe ≤ applied. Neither decreases, unless the follower chooses to restart.
//   2. At `safe`, the follower has exactly the stream's state at that sequence, for every subject.
//   3. `apply` receives one batch at a time; the next call waits until the previous one has resolved.
//   4. A batch has both messages of a pair, or neither (message-pairs.ts).

import { errorCodeOf, messageOf, PredastoreError } from '../../../base/core/errors.ts';
import { TAIL_BATCH_MESSAGES } from '../../../base/core/limits.ts';
import { settledWithin, untilTickMs, type Clock } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { backoffMs } from '../../../base/platform/random.ts';
import { supervise } from '../../../base/platform/task.ts';
import type { StreamState } from './stream-admin.ts';
import { MessagePairs } from './message-pairs.ts';
import { slowServersOf } from './slow-servers.ts';
import { StreamSession, type SessionOptions, type TailMessage } from './stream-session.ts';

/**
 * A server tells its consumers that it stops before it tells the other servers, which would place the next
 * one on it.
 */
const SHUTDOWN_MS = 200;
const RETRY_BASE_MS = 50;
const RETRY_MAX_MS = 1_000;
/** Retry schedule for moving the consumer. With five servers, all quick attempts fail once in 70,000 runs. */
const QUICK_MOVES = 50;
const QUICK_MOVE_MS = 500;
const LATE_MOVE_MS = 30_000;
/** A pair whose second message takes longer is probably torn. */
const PAIR_WAIT_MS = 1_000;

export interface TailPosition {
  /** Sequence of the last message applied. */
  readonly applied: number;
  /** Sequence up to which nothing is missing, see above. */
  readonly safe: number;
}

export interface TailBatch extends TailPosition {
  readonly messages: readonly TailMessage[];
}

export interface TailFollower {
  /**
   * Inspects the stream before each session and returns where to continue: at `position`, or at the
   * beginning. `undefined` ends the tail, because the stream is not the one that was followed before.
   */
  accept(state: StreamState | undefined, position: TailPosition): Promise<TailPosition | undefined>;
  /** Applies messages and position together, or neither. */
  apply(batch: TailBatch): Promise<void>;
  /** Appends any message to a stream that seems to end with a torn pair, so that its readers can go on. */
  appendBarrier?(): Promise<unknown>;
}

export interface TailOptions
  extends
    Pick<Runtime, 'clock' | 'logger' | 'random'>,
    Pick<SessionOptions, 'connection' | 'admin' | 'stream' | 'filter'> {
  /** The prefix of the consumers' names, which identifies their owner in `nats consumer ls`. */
  readonly name: string;
  /**
   * Moves the consumer to the connected server. A remote consumer adds up to a round trip to each message,
   * and stalls for seconds when its server fails. Every tail leaves a slow server, even the connected one.
   */
  readonly preferLocalConsumer?: boolean;
  readonly start: TailPosition;
  readonly follower: TailFollower;
}

export class StreamTail {
  readonly #options: TailOptions;
  readonly #stopping = new AbortController();
  #applied: number;
  #safe: number;
  /** Nothing is safe before this sequence; 0 when nothing was skipped. */
  #fence = 0;
  #session: StreamSession | undefined;
  /** The work that `between` has scheduled for the end of the session. */
  #workWhilePaused: (() => Promise<void>) | undefined;
  #hasEnded = false;

  constructor(options: TailOptions) {
    this.#options = options;
    this.#applied = options.start.applied;
    this.#safe = options.start.safe;
  }

  /** The server from which the tail awaits messages; undefined while the follower is busy. */
  get awaitedServer(): string | undefined {
    return this.#session?.isAwaited === true ? this.#session.server : undefined;
  }

  /** Runs until `stop` or until the follower does not accept the stream. */
  async run(): Promise<void> {
    await this.#followOn();
    this.#hasEnded = true;
    await this.#runPendingWork();
  }

  /**
   * Ends the session and runs `work` before the next one, so that the follower receives nothing meanwhile.
   * Calls must not overlap.
   */
  async between(work: () => Promise<void>): Promise<void> {
    if (this.#hasEnded) return work();
    const done = new Promise<void>((resolve, reject) => {
      this.#workWhilePaused = () => work().then(resolve, reject);
    });
    await Promise.all([done, this.#session?.close()]);
  }

  async #runPendingWork(): Promise<void> {
    const workWhilePaused = this.#workWhilePaused;
    this.#workWhilePaused = undefined;
    await workWhilePaused?.();
  }

  async #followOn(): Promise<void> {
    const { clock, random, logger } = this.#options;
    for (let attempt = 0; !this.#isStopping(); attempt += 1) {
      await this.#runPendingWork();
      const before = this.#applied;
      try {
        if (!(await this.#follow())) return;
      } catch (error) {
        if (this.#isStopping()) return;
        if (this.#workWhilePaused !== undefined) continue;
        logger.warn('tail of the metadata stream interrupted', {
          reason: messageOf(error),
          code: errorCodeOf(error),
          applied: this.#applied,
        });
        if (messageOf(error).includes('Server Shutdown'))
          await clock.sleep(SHUTDOWN_MS, this.#stopping.signal);
      }
      if (this.#applied > before) attempt = 0;
      await clock.sleep(backoffMs(random, attempt, RETRY_BASE_MS, RETRY_MAX_MS), this.#stopping.signal);
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#session?.close();
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /** One session; false when the stream is not accepted. */
  async #follow(): Promise<boolean> {
    const { admin, stream, follower, logger } = this.#options;
    const state = await admin.state(stream);
    const position = await follower.accept(state, { applied: this.#applied, safe: this.#safe });
    if (position === undefined) return false;
    this.#applied = position.applied;
    this.#safe = position.safe;
    if (state === undefined) throw new PredastoreError('metadata-unavailable', `no stream ${stream}`);
    // The new consumer may sit on a replica that lags behind the one where the skip was seen.
    if (this.#safe < this.#applied) this.#fence = Math.max(this.#fence, state.lastSequence);
    this.#session = await this.#open(state);
    const pairs = new MessagePairs(state.completeFrom);
    const ended = new AbortController();
    supervise(this.#placeConsumer(state.created, ended.signal), logger, 'moving a consumer');
    try {
      while (!this.#isStopping() && this.#workWhilePaused === undefined)
        await this.#takeFrom(this.#session, pairs);
      return true;
    } finally {
      ended.abort();
      const session = this.#session;
      this.#session = undefined;
      // Its server may be gone, and reads wait for the next session.
      supervise(session.close(), logger, 'deleting a consumer');
    }
  }

  #open({ subjects }: StreamState): Promise<StreamSession> {
    const { name, random } = this.#options;
    const consumer = `${name}-${random.bytes(6).toString('hex')}`;
    return StreamSession.open({ ...this.#options, subjects, consumer, startSequence: this.#applied + 1 });
  }

  /**
   * NATS places consumers at random. This creates extra consumers until one lands on a better server, then
   * switches to it.
   */
  async #placeConsumer(created: string, ended: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    for (let ticks = 0; this.#session?.server !== undefined; ticks += 1) {
      await clock.sleep(untilTickMs(clock, QUICK_MOVE_MS), ended);
      if (ended.aborted) return;
      const { server, isOnSlowServer } = this.#session;
      const wanted = isOnSlowServer ? undefined : (this.#preferredServer ?? server);
      if (wanted === server) ticks = 0;
      else if (isOnSlowServer || ticks < QUICK_MOVES || ticks % (LATE_MOVE_MS / QUICK_MOVE_MS) === 0)
        await this.#tryMove(wanted, created, ended).catch((error: unknown) =>
          logger.debug('could not move a consumer to another NATS server', { reason: messageOf(error) }),
        );
    }
  }

  get #preferredServer(): string | undefined {
    const { connection, preferLocalConsumer = false } = this.#options;
    const near = connection.nats.info?.server_name ?? '';
    return preferLocalConsumer && !slowServersOf(connection).has(near) ? near : undefined;
  }

  /** Without `wanted`, any server that is not slow will do. */
  async #tryMove(wanted: string | undefined, created: string, ended: AbortSignal): Promise<void> {
    const { admin, stream } = this.#options;
    const state = await admin.state(stream);
    if (state?.created !== created || !isWorthTrying(state, wanted)) return;
    const before = this.#session;
    const other = await this.#open(state);
    const isBetter = wanted === undefined ? !other.isOnSlowServer : other.server === wanted;
    const isTaken = isBetter && !ended.aborted && !this.#isStopping() && this.#workWhilePaused === undefined;
    if (isTaken) this.#session = other;
    await (isTaken ? before : other)?.close();
  }

  async #takeFrom(session: StreamSession, pairs: MessagePairs): Promise<void> {
    let delivered: readonly TailMessage[];
    try {
      const next = session.next(TAIL_BATCH_MESSAGES);
      if (pairs.held !== undefined) await this.#appendBarriersUntil(next);
      delivered = await next;
    } catch (error) {
      if (session === this.#session) throw error;
      return;
    }
    // Both consumers deliver the messages that arrived while the second one was being created.
    const received = pairs.held ?? this.#applied;
    const messages = pairs.pass(delivered.filter(({ sequence }) => sequence > received));
    if (messages.length === 0) return;
    let applied = this.#applied;
    let skipped = false;
    for (const message of messages) {
      if (message.sequence !== applied + 1) skipped = true;
      applied = message.sequence;
    }
    if (skipped) await this.#raiseFence();
    const safe = applied >= this.#fence ? applied : this.#safe;
    await this.#options.follower.apply({ messages, applied, safe });
    this.#applied = applied;
    this.#safe = safe;
  }

  /** A full stream stores no barrier, and later reads append none, so one attempt is not enough. */
  async #appendBarriersUntil(next: Promise<unknown>): Promise<void> {
    const { clock, follower } = this.#options;
    while (follower.appendBarrier !== undefined && (await isLate(clock, next)))
      await follower.appendBarrier();
  }

  async #raiseFence(): Promise<void> {
    const { admin, stream } = this.#options;
    const state = await admin.state(stream);
    if (state === undefined) throw new PredastoreError('metadata-unavailable', `no stream ${stream}`);
    this.#fence = Math.max(this.#fence, state.lastSequence);
    if (state.firstSequence > this.#applied + 1) await this.#lookAgain(state);
  }

  /**
   * Messages that are missing at the start of the stream were either superseded or truncated. The follower
   * decides which.
   */
  async #lookAgain(state: StreamState): Promise<void> {
    const before = this.#applied;
    const position = await this.#options.follower.accept(state, { applied: before, safe: this.#safe });
    if (position?.applied === before) return;
    this.#applied = position?.applied ?? before;
    this.#safe = position?.safe ?? this.#safe;
    throw new PredastoreError('metadata-unavailable', 'the stream no longer has the next messages');
  }
}

/** NATS may choose a server that is down, and one that is catching up would delay the tail. */
function isWorthTrying({ servers, replicas }: StreamState, wanted: string | undefined): boolean {
  return wanted === undefined || (servers.includes(wanted) && replicas.following >= replicas.configured);
}

async function isLate(clock: Clock, next: Promise<unknown>): Promise<boolean> {
  let isPending = true;
  await settledWithin(
    clock,
    PAIR_WAIT_MS,
    next.finally(() => (isPending = false)),
  );
  return isPending;
}
