// Lets the metadata stream refuse a commit that was decided on outdated data, however long that commit is
// delayed.
//
// A writer checks its conditions against its "view", the node's local copy of the metadata, and then appends
// its record to the stream. It can be paused for any time in between, for example until its shards have been
// deleted as unused. JetStream can refuse a message if the last message of some subject has changed, but that
// alone is not enough. The fact that matters is often in another record, and the stream drops its oldest
// messages ("truncation"), so a subject that has changed can look as if it had never been written.
//
// A "guard" closes these gaps. It is a message on a subject of this node (`_g.<node>.<number>`). A writer
// waits until its view contains the guard, checks its conditions against that view, and sends the commit with
// the expectation that the guard is still the last message of its subject. That expectation fails in two
// cases:
//   - Truncation has removed the guard. The oldest messages go first, so the guard is gone before any message
//     that the view lacked.
//   - A node has revoked the guard by writing over it. A node revokes all guards between publishing a fact (a
//     write is abandoned, a blob is unused, a bucket is versioned) and acting on it. From then on, every
//     commit is in the stream already, or is refused, or was checked against a view that contains the fact.
//
// The alternative was to store every commit, and to let each view judge whether it counts. Each write would
// then have to wait for its own view before it could answer the client.
//
// A guard serves one request at a time, which is one commit or one batch of them (commit-sender.ts), because
// the stream refuses concurrent appends that name the same subject in their expectation. Writing a guard
// costs as much as a commit, so guards are reused, and an upload writes a missing one while it stores its
// shards (`prepare`).
//
// The price is that a revocation makes the running commits of all accounts start again, and any tenant can
// cause one. So concurrent callers share a round of revocations, a node pauses between frequent rounds, and
// it leaves out the guards that another node has revoked meanwhile.

import type { AppendOutcome, StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { ORPHAN_GRACE_MIN_MS } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { inParallel } from '../../base/platform/parallel.ts';
import { guardSubject } from '../subjects.ts';
import type { Attempt } from './attempt.ts';
import type { SharedBarriers } from './shared-barriers.ts';
import type { StreamTrust } from './stream-trust.ts';
import type { CommitWatch, ViewFeed } from './view-feed.ts';

const ALL_GUARDS = '$KV.s3._g.>';
/** The label of the messages that revoke guards. */
const REVOCATION = 'revocation';
const NO_PAYLOAD = new Uint8Array(0);
/** Each takes a sync of a stream with one replica, and all must be answered before any is repeated. */
const REVOCATIONS_AT_ONCE = 8;
/** Each round of revocations adds a pause of this many times its duration. */
const PAUSE_FACTOR = 15;
const PAUSE_MAX_MS = 1_000;
/** A node defers pauses up to this total, so that the cancellations after a failure are not delayed. */
const PAUSE_DEFERRED_MAX_MS = 2_000;
/**
 * A guard that was idle for longer is written again. Nodes of earlier releases delete shards without revoking
 * guards; after a pause of this process the new guard makes the writer wait until its view shows what they
 * did.
 */
const IDLE_MAX_MS = ORPHAN_GRACE_MIN_MS / 2;

export interface Guard {
  readonly subject: string;
  /** Undefined: the guard must be written before its next use. */
  revision: number | undefined;
  /** The write that `prepare` began, until it has ended. It never rejects. */
  preparing: Promise<unknown> | undefined;
  /** When it was last used, on both clocks: the monotonic clock stops while a machine is suspended. */
  usedWallMs: number;
  usedMonotonicMs: number;
}

export interface GuardOptions {
  readonly client: Pick<StreamClient, 'append' | 'info' | 'thin'>;
  readonly self: NodeId;
  readonly trust: Pick<StreamTrust, 'applied' | 'check' | 'pictures'>;
  readonly feed?: Pick<ViewFeed, 'reach' | 'truncatedTo' | 'watch'>;
  readonly clock: Clock;
}

type NotStored = Exclude<AppendOutcome, { readonly kind: 'stored' }>;

export class Guards {
  readonly #options: GuardOptions;
  readonly #begin: () => Attempt;
  readonly #answers: SharedBarriers;
  /** There are as many guards as this node ever had requests in flight. */
  readonly #idle: Guard[] = [];
  #made = 0;
  /** Every guard up to this revision is known to be revoked. */
  #revokedTo = 0;
  /**
   * The subjects that this process has revoked, and what was written to them since. A subject that got no new
   * guard is not revoked again, so truncation can remove the guards that a burst of commits left behind.
   */
  readonly #revoked = new Map<string, CommitWatch>();
  #revoking: Promise<void> | undefined;
  #pausesEndMs = -Infinity;

  constructor(options: GuardOptions, begin: () => Attempt, answers: SharedBarriers) {
    this.#options = options;
    this.#begin = begin;
    this.#answers = answers;
  }

  /**
   * Returns the most recently used guard, which another node is least likely to have revoked. Guards that a
   * burst of commits left behind thus stay unused until the next burst.
   */
  take(): Guard {
    const { clock } = this.#options;
    const at = this.#idle.findLastIndex((idle) => this.#isUsable(idle));
    const guard = this.#removeAt(at) ?? this.#takeUnwritten();
    guard.usedWallMs = clock.nowMs();
    guard.usedMonotonicMs = clock.monotonicMs();
    return guard;
  }

  release(guard: Guard): void {
    this.#idle.push(guard);
  }

  /** Starts to write a guard if the next commit would have to. That commit reports a lasting failure. */
  prepare(): void {
    if (this.#idle.some((idle) => this.#isUsable(idle))) return;
    const guard = this.take();
    guard.preparing = Promise.allSettled([this.#write(guard, this.#begin())]).then(() => {
      guard.preparing = undefined;
    });
    this.release(guard);
  }

  #isUsable({ revision = 0, preparing, usedWallMs, usedMonotonicMs }: Guard): boolean {
    const { clock, feed } = this.#options;
    if (preparing === undefined && revision <= Math.max(feed?.truncatedTo ?? 0, this.#revokedTo))
      return false;
    return Math.max(clock.nowMs() - usedWallMs, clock.monotonicMs() - usedMonotonicMs) <= IDLE_MAX_MS;
  }

  /** Skips a guard that is still being prepared, because that write would give it an outdated revision. */
  #takeUnwritten(): Guard {
    const guard = this.#removeAt(this.#idle.findIndex(({ preparing }) => preparing === undefined));
    const subject = guard?.subject ?? guardSubject(this.#options.self, this.#made++);
    return { subject, revision: undefined, preparing: undefined, usedWallMs: 0, usedMonotonicMs: 0 };
  }

  #removeAt(at: number): Guard | undefined {
    return at < 0 ? undefined : this.#idle.splice(at, 1)[0];
  }

  /** Resolves with undefined if the guard has a revision now, and otherwise with the outcome of its write. */
  async ensureWritten(guard: Guard, attempt: Attempt): Promise<NotStored | undefined> {
    if (guard.preparing !== undefined) await guard.preparing;
    if (guard.revision !== undefined) return undefined;
    const outcome = await this.#write(guard, attempt);
    return outcome.kind === 'stored' ? undefined : outcome;
  }

  /**
   * Makes one attempt to write the guard. It has a revision afterwards only if the outcome is `stored`. Like
   * a commit, the write serves as the barrier of the requests that began before it.
   */
  async #write(guard: Guard, attempt: Attempt): Promise<AppendOutcome> {
    const outcome = await this.#answers.offerWrite(this.#append(guard.subject, attempt), 1);
    guard.revision = outcome.kind === 'stored' ? outcome.sequence : undefined;
    return outcome;
  }

  /** Once this resolves, no commit that was sent with the guard can be stored any more. */
  async renew(guard: Guard, attempt: Attempt): Promise<void> {
    guard.revision = undefined;
    guard.revision = await this.#overwrite(guard.subject, attempt);
  }

  /**
   * Revokes the guards of all nodes that are older than `revision`. Sends nothing if that was done before.
   */
  async revoke(revision: number): Promise<void> {
    while (this.#revokedTo < revision) {
      this.#revoking ??= this.#revokeAfterPause(revision).finally(() => {
        this.#revoking = undefined;
      });
      await this.#revoking;
    }
  }

  async #revokeAfterPause(revision: number): Promise<void> {
    const { clock, trust } = this.#options;
    const needed = Math.max(revision, trust.applied);
    const pauseMs = this.#pausesEndMs - PAUSE_DEFERRED_MAX_MS - clock.monotonicMs();
    if (pauseMs > 0) await clock.sleep(pauseMs);
    const startedMs = clock.monotonicMs();
    this.#revokedTo = await this.#revokeAll(needed, Math.max(needed, trust.applied));
    const tookMs = clock.monotonicMs() - startedMs;
    this.#pausesEndMs =
      Math.max(this.#pausesEndMs, startedMs) + tookMs + Math.min(PAUSE_MAX_MS, tookMs * PAUSE_FACTOR);
  }

  /** Returns the revision, between `needed` and `upTo`, up to which every guard is now revoked. */
  async #revokeAll(needed: number, upTo: number): Promise<number> {
    const all = new Set(await this.#subjects(upTo));
    await this.#options.feed?.reach(upTo);
    let revokedTo = upTo;
    for (const [subject, watch] of this.#revoked) {
      if (watch.others === 0 && all.has(subject)) continue;
      // The revocations of all nodes have the label of the watch. They get there in the stream's order.
      watch.own.splice(0, watch.own.length - 1);
      const [lastRevocation = 0] = watch.own;
      if (lastRevocation > needed) {
        revokedTo = Math.min(revokedTo, lastRevocation);
        continue;
      }
      watch.end();
      this.#revoked.delete(subject);
    }
    const subjects = [...all].filter((subject) => !this.#revoked.has(subject));
    await inParallel(subjects, (subject) => this.#revokeOne(subject), REVOCATIONS_AT_ONCE);
    return revokedTo;
  }

  async #revokeOne(subject: string): Promise<void> {
    const watch = this.#options.feed?.watch([subject], REVOCATION);
    try {
      await this.#overwrite(subject, this.#begin(), REVOCATION);
    } catch (error) {
      watch?.end();
      throw error;
    }
    if (watch === undefined) return;
    this.#revoked.get(subject)?.end();
    this.#revoked.set(subject, watch);
  }

  /** The subjects of all guards, from a server that has the stream at least up to `revision`. */
  async #subjects(revision: number): Promise<readonly string[]> {
    const { client, trust } = this.#options;
    const attempt = this.#begin();
    for (;;) {
      const outcome = await client.info(attempt.timeoutMs(), ALL_GUARDS);
      if (outcome.kind === 'info') {
        const { created, state } = outcome.info;
        if (trust.pictures(created) && state.last_seq >= revision) return Object.keys(state.subjects ?? {});
      }
      await attempt.again('reason' in outcome ? outcome.reason : 'the stream leader is behind this node');
    }
  }

  /**
   * Returns the revision of the new message, or undefined if the stream was full and the subject was purged
   * instead.
   */
  async #overwrite(subject: string, attempt: Attempt, label?: string): Promise<number | undefined> {
    for (;;) {
      const outcome = await this.#append(subject, attempt, label);
      if (outcome.kind === 'stored') return outcome.sequence;
      if (outcome.kind === 'full') {
        const purge = await this.#options.client.thin(subject, attempt.timeoutMs(), 0);
        if (purge.kind === 'thinned') return undefined;
      }
      await attempt.again('reason' in outcome ? outcome.reason : outcome.kind);
    }
  }

  async #append(subject: string, attempt: Attempt, label?: string): Promise<AppendOutcome> {
    const { client, trust } = this.#options;
    const appliedBefore = trust.applied;
    const outcome = await client.append({ subject, payload: NO_PAYLOAD, label }, attempt.timeoutMs());
    if (outcome.kind === 'stored') await trust.check(outcome.sequence, appliedBefore);
    return outcome;
  }
}
