// The change feed of one node. It answers a poll with the changes after a position, and waits if there are
// none.
//
// The node keeps nothing about a watcher between two polls. While it has watchers it keeps the recent
// messages of the stream in memory, and it reads older ones from the stream (stream-backlog.ts). Callers
// authorize a poll before and after it (service/watch/).
//
// Without state, a poll resumes on any node, a stalled watcher costs no memory, and `curl` is enough. A
// JetStream consumer for each watcher would need the rights of a node, and would be evaluated for every PUT.
// The price is one request for each batch of changes. A node also does not notice that a NATS caller has
// gone, so its poll counts towards the limits for up to 30 s. The client asks for one heartbeat in 20 s, so
// it notices a failed node after 30 s.
//
// Invariants:
//   1. A poll returns every change between its position and the position that it returns, in stream order. If
//      it cannot prove that, it fails.
//   2. A poll returns only messages that this node has received.

import { addToCount } from '../../base/core/maps.ts';
import type { StreamPoint } from '../../metadata/records/commits.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { s3ErrorOf } from '../../contracts/s3-error-of.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { CounterMetric, GaugeMetric, Metrics } from '../../base/platform/metrics.ts';
import { MessageRange, type ChangeFilter, type ScanResult } from './message-range.ts';
import type { ListingChange } from './object-message.ts';
import { positionExpired, type PositionTokens } from './position-tokens.ts';
import { StreamBacklog } from './stream-backlog.ts';
import { WaitingPolls, type WakeReason } from './waiting-polls.ts';

/** About 10,000 PUTs. */
const RECENT_BYTES_MAX = 8 * 1024 * 1024;
/** Dropping many entries at once moves the others less often. */
const RECENT_SHARE_KEPT = 0.75;
/** A node that has had no poll for this long stops keeping recent messages. */
const IDLE_MS = 10 * 60_000;
/**
 * One batch can wake thousands of polls. They let other work run after this much work, which is counted in
 * changes that are encoded. A scan also costs a fixed amount, and a little for each message that it skips.
 */
const WORK = { perTurn: 2_000, perScan: 5, perMessage: 0.01 } as const;
/** A long wait ends at a multiple of this, so that many polls share their socket writes and read barriers. */
const DEADLINE_STEP_MS = 1_000;
const LONG_WAIT_MS = 5 * DEADLINE_STEP_MS;
const TOO_OLD = 'The cluster no longer has the changes after this position.';
const OTHER_HISTORY = 'The position is from before a restore of the metadata.';
/** Below the connection limit of a listener, so that watchers cannot take every connection. */
const POLLS_PER_NODE_MAX = 8_000;
const POLLS_PER_ACCOUNT_MAX = 2_000;

export interface ChangeFeedParts extends Pick<Runtime, 'clock' | 'metrics'> {
  readonly metadata: Pick<MetadataPlane, 'messages' | 'completeness' | 'buckets' | 'accessKeys'>;
  readonly tokens: PositionTokens;
  /** Default: RECENT_BYTES_MAX. */
  readonly recentBytesMax?: number;
}

export interface Poll extends Omit<ChangeFilter, 'bucketId'> {
  readonly bucket: Pick<BucketRecord, 'id' | 'name'>;
  /** Undefined: from now. The caller must have passed a read barrier. */
  readonly since: string | undefined;
  readonly waitMs: number;
  /** Both are empty for an anonymous caller. */
  readonly account: string;
  readonly accessKeyId: string;
  /** Ends the wait. */
  readonly signal: AbortSignal;
}

export interface ChangePage {
  readonly changes: readonly { readonly change: ListingChange; readonly position: string }[];
  readonly position: string;
  /** The poll ended before the last message that this node has received. */
  readonly isTruncated: boolean;
}

export class ChangeFeed {
  readonly #parts: ChangeFeedParts;
  readonly #limits: PollLimits;
  readonly #backlog: StreamBacklog;
  readonly #waiting = new WaitingPolls();
  /** The limits on polls bound the queue. */
  readonly #scans = new Limiter(1, Infinity);
  #workSincePause = 0;
  /** It ends with the last message that this node has received. Undefined while the node is idle. */
  #recent: MessageRange | undefined;
  /** The last message that concerns none of the waiting polls. */
  #seen: StreamPoint = { sequence: 0, storedMs: 0 };
  #lastPollMs = 0;
  #isStopped = false;

  constructor(parts: ChangeFeedParts) {
    const { metadata, clock, metrics } = parts;
    this.#parts = parts;
    this.#limits = new PollLimits(metrics);
    this.#backlog = new StreamBacklog({ messages: metadata.messages, clock, metrics });
  }

  /** The position of a listing that shows the stream up to `point`. */
  positionOf(bucket: Poll['bucket'], point: StreamPoint): string {
    const { tokens, metadata } = this.#parts;
    return tokens.encoder({ stream: metadata.messages.stream, bucket })(point);
  }

  /** May return without changes before `waitMs` has passed. */
  async poll(poll: Poll): Promise<ChangePage> {
    const { metadata, tokens, clock } = this.#parts;
    if (this.#isStopped) throw new PredastoreError('store-closed', 'the node is shutting down');
    const problem = metadata.completeness.problem();
    if (problem !== undefined) throw new S3Error('ServiceUnavailable', problem);
    metadata.messages.requireUsable();
    const scope = { stream: metadata.messages.stream, bucket: poll.bucket };
    const since = poll.since === undefined ? metadata.messages.end : tokens.decode(poll.since, scope);
    this.#limits.enter(poll.account);
    try {
      const { changes, end } = await this.#collect(poll, since);
      const encode = tokens.encoder(scope);
      return {
        changes: changes.map(({ change, point }) => ({ change, position: encode(point) })),
        position: encode(end),
        isTruncated: end.sequence < metadata.messages.end.sequence,
      };
    } finally {
      this.#lastPollMs = clock.monotonicMs();
      this.#limits.leave(poll.account);
    }
  }

  /** Ends the polls that wait, and refuses new ones. */
  stop(): void {
    this.#isStopped = true;
    this.#waiting.wakeAll('end');
  }

  async #collect(poll: Poll, since: StreamPoint): Promise<ScanResult> {
    const { metadata, clock } = this.#parts;
    const { bucket, prefix, includesVersions, limit, accessKeyId, signal } = poll;
    const filter = { bucketId: bucket.id, prefix, includesVersions, limit };
    const deadlineMs = deadlineOf(clock.monotonicMs(), poll.waitMs);
    const accessState = metadata.buckets.accessState(bucket.name, accessKeyId);
    const hasEnded = (): boolean =>
      this.#isStopped ||
      signal.aborted ||
      clock.monotonicMs() >= deadlineMs ||
      metadata.buckets.accessState(bucket.name, accessKeyId) !== accessState;
    for (let point = since; ;) {
      const found = await this.#scan(poll, point, filter).catch((error: unknown) => {
        // A watcher that is far behind would otherwise repeat every read. Its next poll reports the failure.
        if (point.sequence > since.sequence && s3ErrorOf(error).status === 503) return undefined;
        throw error;
      });
      if (found === undefined) return { changes: [], end: point };
      if (found.changes.length > 0 || hasEnded()) return found;
      point = found.end;
      if (point.sequence !== this.#recent?.end.sequence) continue;
      const { reason, seen } = await this.#wait(poll, deadlineMs - clock.monotonicMs());
      this.#requireCompleteAfter(point);
      point = seen;
      if (reason === 'end') return { changes: [], end: point };
    }
  }

  async #scan({ account, signal }: Poll, after: StreamPoint, filter: ChangeFilter): Promise<ScanResult> {
    const { messages } = this.#parts.metadata;
    while (after.sequence > messages.end.sequence)
      if (!(await messages.reach(after.sequence))) throw positionExpired(OTHER_HISTORY);
    this.#requireCompleteAfter(after);
    const recent = this.#recent ?? this.#startListening();
    const upTo = recent.start.sequence;
    const range =
      after.sequence >= upTo
        ? recent
        : await this.#backlog.rangeAt({ after: after.sequence, upTo, account, signal });
    if (range === undefined) throw positionExpired(TOO_OLD);
    if (!range.hasHistoryOf(after)) throw positionExpired(OTHER_HISTORY);
    messages.requireUsable();
    return this.#scans.run(() => this.#scanInTurn(range, after, filter));
  }

  async #scanInTurn(range: MessageRange, after: StreamPoint, filter: ChangeFilter): Promise<ScanResult> {
    if (this.#workSincePause >= WORK.perTurn) {
      await nextTurn();
      this.#workSincePause = 0;
    }
    // While the poll waited for its turn, the node may have dropped the messages after its position.
    if (this.#isStopped || range.start.sequence > after.sequence) return { changes: [], end: after };
    const found = range.scan(after, filter);
    const messages = found.end.sequence - after.sequence;
    this.#workSincePause += WORK.perScan + found.changes.length + messages * WORK.perMessage;
    return found;
  }

  #requireCompleteAfter({ sequence }: StreamPoint): void {
    const { messages, completeness } = this.#parts.metadata;
    messages.requireUsable();
    if (sequence + 1 < (completeness.completeFrom() ?? Infinity)) throw positionExpired(TOO_OLD);
  }

  /** `seen` may be far ahead of the poll's position, so a quiet prefix never has to read from the stream. */
  #wait(
    { bucket, prefix, accessKeyId, signal }: Poll,
    waitMs: number,
  ): Promise<{ readonly reason: WakeReason; readonly seen: StreamPoint }> {
    return new Promise((resolve) => {
      const wake = (reason: WakeReason): void => {
        remove();
        timer.cancel();
        signal.removeEventListener('abort', end);
        resolve({ reason, seen: this.#seen });
      };
      const end = (): void => wake('end');
      const userKeyId = this.#parts.metadata.accessKeys.get(accessKeyId)?.derived?.user;
      const remove = this.#waiting.add({ bucket, prefix, accessKeyId, userKeyId, wake });
      const timer = this.#parts.clock.after(waitMs, end);
      signal.addEventListener('abort', end);
    });
  }

  #startListening(): MessageRange {
    const { messages } = this.#parts.metadata;
    const recent = new MessageRange(messages.end);
    this.#recent = recent;
    this.#seen = recent.end;
    messages.listen({
      onMessages: (received) => this.#receive(recent, received),
      // The new view may be at another position. The polls continue from the stream.
      onReplaced: () => this.#stopListening(),
    });
    return recent;
  }

  #stopListening(): void {
    this.#parts.metadata.messages.listen(undefined);
    this.#recent = undefined;
    this.#backlog.clear();
    this.#waiting.wakeAll('change');
  }

  #receive(recent: MessageRange, received: readonly TailMessage[]): void {
    const { clock, recentBytesMax = RECENT_BYTES_MAX } = this.#parts;
    if (this.#limits.total === 0 && clock.monotonicMs() - this.#lastPollMs > IDLE_MS) {
      this.#stopListening();
      return;
    }
    // Shrinking first keeps the whole batch for the polls that it wakes.
    if (recent.sizeBytes > recentBytesMax) recent.shrinkTo(recentBytesMax * RECENT_SHARE_KEPT);
    for (const message of received) {
      const changed = recent.add(message);
      if (changed === undefined) this.#waiting.endAuthorizedBy(message);
      else this.#waiting.wakeWatchersOf(changed);
      this.#seen = recent.end;
    }
  }
}

function deadlineOf(nowMs: number, waitMs: number): number {
  const endMs = nowMs + waitMs;
  return waitMs < LONG_WAIT_MS ? endMs : endMs - (endMs % DEADLINE_STEP_MS);
}

/** Counts the polls that run on this node, and refuses those above the limits. */
class PollLimits {
  readonly #byAccount = new Map<string, number>();
  readonly #running: GaugeMetric;
  readonly #refused: CounterMetric;
  #total = 0;

  constructor(metrics: Metrics) {
    this.#running = metrics.gauge('predastore_watch_polls', 'Polls of the change feed that are running');
    this.#refused = metrics.counter(
      'predastore_watch_refused_total',
      'Polls that were refused because a node or an account has too many',
      ['limit'],
    );
    this.#running.set(0);
    for (const limit of ['node', 'account']) this.#refused.add(0, { limit });
  }

  get total(): number {
    return this.#total;
  }

  /** Throws SlowDown above a limit. Otherwise the caller must call `leave`. */
  enter(account: string): void {
    if ((this.#byAccount.get(account) ?? 0) >= POLLS_PER_ACCOUNT_MAX)
      throw this.#refuse('account', `An account can have ${POLLS_PER_ACCOUNT_MAX} watchers on each node.`);
    if (this.#total >= POLLS_PER_NODE_MAX)
      throw this.#refuse('node', `A node serves ${POLLS_PER_NODE_MAX} watchers at most.`);
    this.#count(account, 1);
  }

  leave(account: string): void {
    this.#count(account, -1);
  }

  #count(account: string, change: number): void {
    addToCount(this.#byAccount, account, change);
    this.#total += change;
    this.#running.set(this.#total);
  }

  #refuse(limit: 'node' | 'account', rule: string): S3Error {
    this.#refused.add(1, { limit });
    const remedy = 'Watch a shorter prefix with fewer watchers, or use another node.';
    return new S3Error('SlowDown', `${rule} ${remedy}`, { headers: { 'Retry-After': '5' } });
  }
}
