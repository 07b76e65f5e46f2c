// Commits records to the metadata stream, finds out whether each commit was stored, and makes reads wait
// until they are current.
//
// The stream is a JetStream stream that puts all changes of the metadata in one order. Each node applies its
// messages to a local database, the "view"; the "feed" is the consumer that delivers them (view-feed.ts). A
// writer decides on its view, and sends its commit with an "expectation", such as the revision that the
// record must still have. The stream refuses a commit whose expectation no longer holds.
//
// The difficulty is that the server's answer does not always tell what has happened. It can be lost after the
// commit was stored, and a leader that is cut off can refuse a commit that its successor accepts. Reporting
// such a refusal as a conflict would tell a client that its write has failed when it has taken effect.
// Sending the commit again without a check could store it twice.
//
// So only an acknowledgement is final. Without an answer, the commit is sent again under the same message id,
// until its deadline passes (attempt.ts). Each sending is a "try". After a refusal, the writer waits until
// its view has reached the end of the stream, and looks there: the commit has arrived, or another one has
// taken its place, or it can be tried again. Tries wait for their turn in commit-queue.ts, and that time
// counts towards the deadline only while the stream stores no commit.
//
// A view lags behind the stream, so a read first passes a "barrier": it learns how far the stream has come,
// and waits until the view is there. Asking the leader for each record would cost more, and the stream keeps
// only recent records (docs/internals/decisions/0009-reads-from-the-view.md).
//
// Invariants:
//   1. All tries of a commit carry the same message id, so the stream stores a lone message once. No try is
//      sent after the deadline, which ends before the stream forgets the id.
//   2. `committed` means that the leader acknowledged the commit, or that the feed of the local view
//      delivered it.
//   3. A refusal alone decides nothing, because a partitioned leader refuses what its successor accepts. The
//      outcome is `conflict` only when the local view has moved past what the commit expects without
//      receiving the commit: then it is not stored and never can be. A commit with a guard (guards.ts) has at
//      most one try that can still be stored, because the guard is renewed before the next try.
//   4. While the node is fenced, because the stream lacks changes that its view has, reads and commits are
//      refused.
//   5. A commit checks the capacity first (log/metadata-capacity.ts). A barrier needs no space: if the
//      stream is full, a purge proves the leader's quorum as well as an append does.

import { whenResolved } from '../../base/core/maybe-promise.ts';
import { setMaxListeners } from 'node:events';
import type { LastMessage, OutgoingMessage, StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { assert, present } from '../../base/core/assert.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId, WriteId } from '../../base/core/ids.ts';
import { METADATA_SUBJECT_LIMIT } from '../../base/core/limits.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { Attempt } from './attempt.ts';
import { encodeCaller } from '../../contracts/event-caller.ts';
import { encodeNote } from '../records/event-note.ts';
import {
  EVERY_PENDING_WRITE,
  type Commit,
  type CommitOutcome,
  type RequestBarrier,
  type WriteWatch,
} from '../records/commits.ts';
import type { Disclosures } from './disclosures.ts';
import type { PeerProof } from './peer-proof.ts';
import { CommitQueue } from './commit-queue.ts';
import { CommitSender, CONFLICT, type OutgoingCommit, type TryOutcome } from './commit-sender.ts';
import { Guards } from './guards.ts';
import { SharedBarriers } from './shared-barriers.ts';
import type { MetadataCapacity, Revoker } from './metadata-capacity.ts';
import { StreamExtent, type ExtentOptions } from './stream-extent.ts';
import type { StreamTrust } from './stream-trust.ts';
import { barrierSubject, isRetainedSubject, orphanMarkSubject, parseSubject } from '../subjects.ts';
import type { CommitWatch, ViewFeed } from './view-feed.ts';

const NO_PAYLOAD = new Uint8Array(0);
/** A refusal usually comes from a revoked guard or another commit, so the next try may join a group again. */
const GROUP_REFUSALS_MAX = 4;
const EVERY_WRITE_MARK = orphanMarkSubject(EVERY_PENDING_WRITE);
const NOTHING = (): undefined => undefined;
const EXPIRED = { kind: 'unanswered', reason: 'the deadline passed in the queue' } as const;

export interface LogOptions extends Omit<ExtentOptions, 'client' | 'trust'>, Runtime {
  readonly client: StreamClient;
  readonly self: NodeId;
  readonly trust: Pick<StreamTrust, 'applied' | 'check' | 'pictures' | 'throwIfFenced'>;
  readonly room: Pick<
    MetadataCapacity,
    'isFull' | 'refuses' | 'require' | 'refused' | 'revoker' | 'requireForRevocation'
  >;
  /** Absent while the stream is being created, when it has no other writer. */
  readonly feed?: Pick<
    ViewFeed,
    'position' | 'start' | 'reach' | 'recordAt' | 'tombstoneAt' | 'truncatedTo' | 'watch'
  >;
  readonly disclosures?: Disclosures;
  readonly peerProof?: Pick<PeerProof, 'ask'>;
  /** Whether the stream has one replica, whose server syncs each request in turn. */
  readonly hasOneReplica?: () => boolean;
  readonly commitLostAfterMs?: () => number;
  readonly allowsGroups?: () => boolean;
}

export class MetadataLog {
  readonly #options: LogOptions;
  readonly #extent: StreamExtent;
  readonly #guards: Guards;
  readonly #sender: CommitSender;
  readonly #queue: CommitQueue<Pending, TryOutcome>;
  readonly #answers: SharedBarriers;
  readonly #retries: CounterMetric;
  readonly #closing = new AbortController();
  /**
   * The prefix of message ids. It is unique to this process, regardless of the request ids that callers use.
   */
  readonly #instance: string;
  #commits = 0;
  #committedTo = 0;
  #committedMs = -Infinity;
  #failedCommits = 0;
  #enforcedTo = 0;

  constructor(options: LogOptions) {
    this.#options = options;
    // Every operation that waits to retry adds a listener, and Node.js would warn of a leak above ten.
    setMaxListeners(0, this.#closing.signal);
    this.#instance = options.random.bytes(12).toString('base64url');
    this.#extent = new StreamExtent(options, {
      begin: () => this.#begin('read'),
      refuse: () => this.#refuse(),
      mark: () => this.mark(),
    });
    const { hasOneReplica = () => false } = options;
    this.#answers = new SharedBarriers(() => !hasOneReplica());
    this.#guards = new Guards(options, () => this.#begin('barrier'), this.#answers);
    this.#sender = new CommitSender(options, this.#guards, this.#answers);
    this.#queue = new CommitQueue({
      sendAlone: (pending) => this.#tryAlone(pending),
      sendGroup: (group) => this.#tryTogether(group),
      mayJoinGroup: ({ groupsLeft }) => groupsLeft > 0 && this.formsGroups,
      isBatch: ({ places }) => needBatch(places),
      avoidsBatch: ({ places }) => places.length === 1 && this.#sender.isUndisturbed,
      hasOneReplica,
      clock: options.clock,
    });
    this.#retries = options.metrics.counter(
      'predastore_metadata_retries_total',
      'Metadata requests sent again because they were not answered',
      ['operation'],
    );
  }

  /** The last message of this process that the stream is known to have stored. */
  get committedTo(): number {
    return this.#committedTo;
  }

  /** How many commits have ended because the stream was unavailable. */
  get failedCommits(): number {
    return this.#failedCommits;
  }

  /**
   * The stream's last sequence, which covers every commit that was stored before the call. Concurrent callers
   * share one query.
   */
  extent(): Promise<number> {
    return this.#answers.offerExtent(this.#extent.ask());
  }

  /**
   * Calls `read` when the view has everything that any node has acknowledged or shown before the call. Unlike
   * `extent`, this may miss a commit that is stored but that no node has received.
   */
  readCurrent<T>(read: Read<T>): Promise<T> {
    const { peerProof } = this.#options;
    const asking = peerProof === undefined ? this.extent() : this.#answers.offerExtent(peerProof.ask());
    return asking.then((sequence) => this.#readAt(sequence, read));
  }

  #readAt<T>(sequence: number, read: Read<T>): T | Promise<T> {
    const { feed, disclosures } = this.#options;
    if (feed === undefined || disclosures?.isReadableAt(sequence) === true) return this.#disclose(read);
    return feed.reach(sequence).then(() => this.#disclose(read));
  }

  #disclose<T>(read: Read<T>): T | Promise<T> {
    this.#refuse();
    const result = read();
    const waiting = this.#options.disclosures?.ofView();
    return waiting === undefined ? result : Promise.all([result, waiting]).then(() => result);
  }

  /** Passing it sends nothing if an operation since the call can serve instead (shared-barriers.ts). */
  barrier(): RequestBarrier {
    const ticket = this.#answers.ticket();
    return {
      pass: () =>
        whenResolved(this.#answers.answerTo(ticket), (sequence) => {
          const passing =
            sequence === undefined ? this.readCurrent(NOTHING) : this.#readAt(sequence, NOTHING);
          return passing?.then(() => undefined);
        }),
      isSoleWriter: () => this.#answers.isSoleWriter(this.#options.feed?.position ?? 0),
      // A commit that is on its way would move the end.
      probableEnd: () =>
        this.#queue.isIdle ? this.#answers.probableEnd(ticket, this.#options.feed?.position ?? 0) : undefined,
    };
  }

  /**
   * Once this resolves, every commit that has a condition or expects `any` is either in the stream already,
   * or will be checked against a view that contains `revision`. Sends nothing if this process has already
   * ensured that.
   */
  async revokeGuards(revision: number): Promise<void> {
    const { disclosures } = this.#options;
    await this.#guards.revoke(revision);
    if (disclosures?.hasJoined !== true || revision <= this.#enforcedTo) return;
    // Every later read must show those commits, even if their own nodes never learn that they were stored.
    await disclosures.ofMessages(await this.extent());
    this.#enforcedTo = Math.max(this.#enforcedTo, revision);
  }

  /** Must be called before any shard of the write is stored. Also prepares a guard for its commit. */
  watchWrite(write: WriteId): WriteWatch {
    const { feed } = this.#options;
    assert(feed !== undefined, 'a node that writes shards has a view');
    this.#refuse();
    const watch = feed.watch([orphanMarkSubject(write), EVERY_WRITE_MARK], this.#instance);
    this.#guards.prepare();
    return { isMarkedOrphan: () => watch.others > 0, end: watch.end };
  }

  /** Commits a record or tombstone under the given expectation. */
  commit(commit: Commit): Promise<CommitOutcome> {
    return this.commitAll([commit]);
  }

  /**
   * Commits several records atomically, in this order and with consecutive revisions. `committed` has the
   * revision of the first.
   */
  async commitAll(commits: readonly Commit[]): Promise<CommitOutcome> {
    const { room, feed, disclosures, clock } = this.#options;
    const { revoker } = room;
    if (revoker === undefined) requireRoom(room, commits);
    else room.requireForRevocation(revoker, useOf(commits), bytesOf(commits));
    this.#commits += 1;
    const messageId = `${this.#instance}.${this.#commits.toString(36)}`;
    const subjects = commits.map(({ subject }) => subject);
    const watch = feed?.watch(subjects, messageId);
    const pending: Pending = {
      places: commits.map((commit) => this.#firstPlace(commit)),
      messageId,
      watch,
      revoker,
      calledMs: clock.monotonicMs(),
      attempt: undefined,
      tries: 0,
      groupsLeft: groupsAllowed(commits),
      sharesGuard: false,
    };
    try {
      const outcome = await this.#tryUntilKnown(pending);
      const disclosing =
        outcome.kind === 'committed'
          ? disclosures?.ofMessages(outcome.revision, outcome.revision + commits.length - 1)
          : disclosures?.ofView();
      if (disclosing !== undefined) await disclosing;
      return outcome;
    } catch (error) {
      if (error instanceof PredastoreError && error.code === 'metadata-unavailable') this.#failedCommits += 1;
      throw error;
    } finally {
      watch?.end();
    }
  }

  async #tryUntilKnown(pending: Pending): Promise<CommitOutcome> {
    for (let isFirst = true; ; isFirst = false) {
      const outcome = await this.#queue.send(pending, !isFirst);
      if (outcome.kind === 'stored') return this.#noteStored(outcome.sequence, pending.places.length);
      if (outcome.kind !== 'unanswered') pending.groupsLeft -= 1;
      const attempt = this.#attemptOf(pending);
      if (outcome.kind !== 'conflict') {
        await attempt.commitAgain(outcome, pending.places);
        // The stream may not recognize the repetition of a try that had a guard, so the view decides first.
        if (outcome.renewed === undefined) continue;
      }
      const verdict = await this.#judge(pending, outcome.renewed?.revision);
      if ('kind' in verdict) return verdict;
      pending.places = verdict;
      // The first refusal usually comes from a revoked guard, for which a backoff does not help.
      if (outcome.kind === 'conflict' && !(isFirst && attempt.timeoutMs() > 0))
        await attempt.again('a concurrent commit or a tombstone conflicts, or the guard was revoked');
    }
  }

  #attemptOf(pending: Pending): Attempt {
    return (pending.attempt ??= this.#begin('commit', Math.max(pending.calledMs, this.#committedMs)));
  }

  async #tryTogether(tries: readonly Pending[]): Promise<readonly TryOutcome[]> {
    this.#refuse();
    for (const pending of tries) pending.sharesGuard = true;
    const group = tries.map((pending) => this.#nextTry(pending));
    return this.#sender.sendGuarded(group, this.#begin('commit'));
  }

  async #tryAlone(pending: Pending): Promise<TryOutcome> {
    const { feed, room } = this.#options;
    const { places, revoker } = pending;
    this.#refuse();
    const attempt = this.#attemptOf(pending);
    // The stream may have filled up while the commit waited, or while its group was refused.
    if (pending.tries === 0 || (pending.sharesGuard && !attempt.isUnsure)) {
      if (revoker === undefined) requireRoom(room, places);
      else room.requireForRevocation(revoker, useOf(places));
    }
    pending.sharesGuard = false;
    pending.groupsLeft = 0;
    if (attempt.timeoutMs() <= 0) return EXPIRED;
    const commit = this.#nextTry(pending);
    if (feed === undefined || !needGuard(places)) return this.#sender.send(commit, attempt);
    const [outcome] = await this.#sender.sendGuarded([commit], attempt);
    return present(outcome, 'the outcome of a try');
  }

  /** Once the reserve is in use, each commit goes alone and checks the capacity by itself. */
  get formsGroups(): boolean {
    const { feed, room, allowsGroups } = this.#options;
    return feed !== undefined && !room.isFull && allowsGroups?.() !== false;
  }

  /** Counts a try. */
  #nextTry(pending: Pending): OutgoingCommit {
    const { messageId, places } = pending;
    const attempt = this.#attemptOf(pending);
    pending.tries += 1;
    return {
      messages: places.map(messageFor),
      messageId,
      batchId: `${messageId}.${pending.tries.toString(36)}`,
      // Nodes of earlier releases delete shards without revoking guards, so a commit is not sent after a long
      // pause.
      isExpired: () => attempt.timeoutMs() <= 0,
      isOutdated: () => !this.#areAsExpected(places),
    };
  }

  #noteStored(sequence: number, messages: number): CommitOutcome {
    this.#committedMs = this.#options.clock.monotonicMs();
    this.#committedTo = Math.max(this.#committedTo, sequence + messages - 1);
    return { kind: 'committed', revision: sequence };
  }

  /**
   * Interprets a refusal. Returns the outcome, or the expectations for the next try if there is no conflict.
   */
  async #judge(pending: Pending, renewedGuard?: number): Promise<CommitOutcome | readonly Place[]> {
    const { places, watch, sharesGuard } = pending;
    const attempt = this.#attemptOf(pending);
    if (watch === undefined) return CONFLICT;
    const gapsBefore = watch.gaps;
    const [extent, ...next] = await Promise.all([
      renewedGuard ?? this.extent(),
      ...places.map((place) => this.#nextPlace(place)),
    ]);
    // The view must contain every revision that the next attempt expects, because an earlier attempt of this
    // commit may precede it.
    const upTo = Math.max(extent, ...next.map(({ over = 0 }) => over));
    const found = await this.#find(places, watch, upTo);
    if (typeof found === 'number') return this.#noteStored(found, places.length);
    if (found === 'nowhere') return isWhole(watch, gapsBefore, attempt) ? CONFLICT : places;
    // An unanswered try may have been stored and overwritten unseen. Without an expectation it would be
    // stored twice. So may a refused one in a group, whose id the stream does not check.
    const mayBeMissed =
      (attempt.isUnsure || sharesGuard) && watch.gaps > 0 && watch.others >= METADATA_SUBJECT_LIMIT;
    if (mayBeMissed && places.every(({ expected }) => expected === 'any')) throw unknownOutcome();
    return next;
  }

  /**
   * The revision at which the feed delivered the commits. `open`: they can still be stored. `nowhere`: they
   * cannot.
   */
  async #find(
    commits: readonly Commit[],
    { own }: CommitWatch,
    upTo: number,
  ): Promise<number | 'open' | 'nowhere'> {
    const { feed } = this.#options;
    await feed?.reach(upTo);
    const [first] = own;
    if (first === undefined) return this.#areAsExpected(commits) ? 'open' : 'nowhere';
    // The other messages of the batch follow immediately. A single server that lost power may have kept only
    // the first ones, which the reader repairs.
    await feed?.reach(first + commits.length - 1);
    return own.length === commits.length ? first : 'nowhere';
  }

  /** Whether our view has what the commits expect. */
  #areAsExpected(commits: readonly Commit[]): boolean {
    const { feed } = this.#options;
    return commits.every(({ subject, expected, condition, asOf }) => {
      if (condition?.() === false || (asOf !== undefined && asOf !== feed?.position)) return false;
      if (expected === 'any') return true;
      const revision = feed?.recordAt(subject)?.revision;
      return revision === (expected === 'absent' ? undefined : expected.revision);
    });
  }

  #firstPlace(commit: Commit): Place {
    const { subject, expected } = commit;
    if (expected === 'any') return commit;
    // The view makes retained records itself, so their subjects have no message until they are rewritten.
    if (isRetainedSubject(subject)) return { ...commit, over: 0 };
    const { feed } = this.#options;
    // The stream refuses the commit unless that tombstone is still the last message of the subject.
    const last = expected === 'absent' ? (feed?.tombstoneAt(subject) ?? 0) : expected.revision;
    return { ...commit, over: last <= (feed?.truncatedTo ?? 0) ? 0 : last };
  }

  /**
   * Computes the expectation for the next attempt after a refusal. The subject may have a tombstone or the
   * first message of a torn pair, or the expected record may have been truncated. The view then decides.
   */
  async #nextPlace(place: Place): Promise<Place> {
    const { subject, expected } = place;
    if (expected === 'any') return place;
    const last = await this.last(subject);
    if (last === undefined) return { ...place, over: 0 };
    const isExpected =
      expected === 'absent' ? last.payload.length === 0 : last.sequence === expected.revision;
    return isExpected || last.beginsPair ? { ...place, over: last.sequence } : place;
  }

  /** The first message of a subject after `revision`, as the leader has it. */
  next(subject: string, revision: number): Promise<LastMessage | undefined> {
    this.#refuse();
    return this.#get((timeoutMs) => this.#options.client.next(subject, revision + 1, timeoutMs));
  }

  /** The last message of a subject as the leader has it, tombstones included. */
  last(subject: string): Promise<LastMessage | undefined> {
    this.#refuse();
    return this.#get((timeoutMs) => this.#options.client.last(subject, timeoutMs));
  }

  /** Appends an empty message, whose sequence is above that of every commit acknowledged before the call. */
  mark(subject = barrierSubject(this.#options.self)): Promise<number> {
    return this.#mark(subject);
  }

  /**
   * Like `mark`, but every try first checks that the stream is the one that the view follows. A message in a
   * stream that was created again would keep a restore from replacing it (recovery/stream-succession.ts).
   */
  probe(): Promise<number> {
    return this.#mark(barrierSubject(this.#options.self), (attempt) => this.#untilOwnStream(attempt));
  }

  async #untilOwnStream(attempt: Attempt): Promise<void> {
    const { client, trust } = this.#options;
    for (;;) {
      const appliedBefore = trust.applied;
      const extent = await client.extent(attempt.timeoutMs());
      if (extent.kind === 'extent' && trust.pictures(extent.created) && extent.lastSequence >= appliedBefore)
        return;
      await attempt.again(extent.kind === 'extent' ? 'the stream lacks records of the view' : extent.reason);
    }
  }

  async #mark(subject: string, beforeTry?: (attempt: Attempt) => Promise<void>): Promise<number> {
    const { client, trust, room } = this.#options;
    const attempt = this.#begin('barrier');
    for (;;) {
      if (beforeTry !== undefined) await beforeTry(attempt);
      this.#refuse();
      const appliedBefore = trust.applied;
      const outcome = await client.append({ subject, payload: NO_PAYLOAD }, attempt.timeoutMs());
      if (outcome.kind === 'stored') {
        await trust.check(outcome.sequence, appliedBefore);
        // Reads must not use up the reserve while truncation waits. The next barrier repeats a lost purge.
        if (room.refuses('change')) await client.thin(subject, attempt.timeoutMs());
        return outcome.sequence;
      }
      const passed = outcome.kind === 'full' ? await this.#passWithoutRoom(subject, attempt) : undefined;
      if (passed !== undefined) return passed;
      await attempt.again('reason' in outcome ? outcome.reason : outcome.kind);
    }
  }

  /**
   * The barrier for a full stream. It purges this node's older barriers, which also needs a quorum, and then
   * returns the leader's last sequence.
   */
  async #passWithoutRoom(subject: string, attempt: Attempt): Promise<number | undefined> {
    const { client, trust } = this.#options;
    if ((await client.thin(subject, attempt.timeoutMs())).kind !== 'thinned') return undefined;
    const appliedBefore = trust.applied;
    const extent = await client.extent(attempt.timeoutMs());
    if (extent.kind === 'unanswered' || !trust.pictures(extent.created)) return undefined;
    return extent.lastSequence >= appliedBefore ? extent.lastSequence : undefined;
  }

  /** Stops the retries of all running operations. */
  close(): void {
    this.#closing.abort();
  }

  async #get(ask: (timeoutMs: number) => ReturnType<StreamClient['last']>): Promise<LastMessage | undefined> {
    const attempt = this.#begin('read');
    for (;;) {
      const outcome = await ask(attempt.timeoutMs());
      if (outcome.kind === 'none') return undefined;
      if (outcome.kind === 'message') {
        this.#options.disclosures?.note(outcome.message.sequence);
        return outcome.message;
      }
      await attempt.again(outcome.reason);
    }
  }

  #refuse(): void {
    if (this.#closing.signal.aborted) throw new PredastoreError('store-closed', 'metadata is closed');
    this.#options.trust.throwIfFenced();
  }

  #begin(operation: string, startMs?: number): Attempt {
    const { room, clock, random, logger } = this.#options;
    const retry = (): void => this.#retries.add(1, { operation });
    const lostAfterMs = operation === 'commit' ? this.#options.commitLostAfterMs : undefined;
    const closing = this.#closing.signal;
    return new Attempt({ room, clock, random, logger, operation, retry, lostAfterMs, closing }, startMs);
  }
}

type Read<T> = () => T | Promise<T>;

/** A record that is being committed. */
interface Place extends Commit {
  /** The expected last sequence of its subject; 0 if the subject has no message. Absent: no expectation. */
  readonly over?: number;
}

/** A commit whose outcome is not known yet. */
interface Pending {
  places: readonly Place[];
  readonly messageId: string;
  readonly watch: CommitWatch | undefined;
  /** Set if an operation that withdraws access makes the commit. */
  readonly revoker: Revoker | undefined;
  readonly calledMs: number;
  /** Undefined until its first try leaves the queue. */
  attempt: Attempt | undefined;
  tries: number;
  /** How often the stream may still refuse it in a group. Zero once it has gone alone. */
  groupsLeft: number;
  /** Whether the latest try has used the guard of a group. */
  sharesGuard: boolean;
}

/**
 * Whether it is certain that a commit which the feed did not deliver was not stored. False if only a later
 * try can tell: the feed skips only overwritten messages, and delivers the ones that overwrote them
 * afterwards.
 */
function isWhole({ own, gaps, others }: CommitWatch, gapsBefore: number, attempt: Attempt): boolean {
  if (gaps === 0) return true;
  if (gaps > gapsBefore) return false;
  if (own.length === 0 && others < METADATA_SUBJECT_LIMIT && attempt.timeoutMs() > 0) return true;
  throw unknownOutcome();
}

function unknownOutcome(): PredastoreError {
  return new PredastoreError('metadata-unavailable', 'the outcome of the metadata commit is unknown');
}

/**
 * A commit needs no guard if its own expectations make the stream refuse it whenever it is outdated. That
 * takes a record that the stream still has: of a subject without messages, a newer record may have been
 * truncated.
 */
function needGuard(places: readonly Place[]): boolean {
  if (places.some(({ expected, condition }) => expected === 'any' || condition !== undefined)) return true;
  const overNothing = places.filter(({ over }) => over === 0);
  return (
    overNothing.length === places.length || overNothing.some(({ expected }) => typeof expected === 'object')
  );
}

/** A message has one expectation, so a guard and an expectation of its own may take two. */
function needBatch(places: readonly Place[]): boolean {
  return places.length > 1 || (places[0]?.over !== undefined && needGuard(places));
}

/** A pair goes alone because its guard announces it, and `asOf` because it names the preceding message. */
function groupsAllowed(commits: readonly Commit[]): number {
  const goesAlone = commits.some(({ beginsPair, asOf }) => beginsPair !== undefined || asOf !== undefined);
  return goesAlone ? 0 : GROUP_REFUSALS_MAX;
}

function messageFor({ subject, record, note, wasAbsent, beginsPair, over, asOf }: Place): OutgoingMessage {
  return {
    subject,
    payload: record ?? NO_PAYLOAD,
    tombstone: record === undefined,
    expectedStreamSequence: asOf,
    wasAbsent,
    beginsPair,
    ...(over !== undefined && { expectedSequence: over }),
    ...(note !== undefined && { note: encodeNote(note), caller: note.caller && encodeCaller(note.caller) }),
  };
}

/**
 * Deletions free space, and the cluster's bookkeeping records are small and rare (R1, R2 in
 * metadata-capacity.ts).
 */
function requireRoom(room: LogOptions['room'], commits: readonly Omit<Commit, 'expected'>[]): void {
  const use = useOf(commits);
  if (room.refuses(use) && !commits.every(({ subject }) => isOwnNote(subject))) room.require(use);
}

function useOf(commits: readonly Omit<Commit, 'expected'>[]): 'change' | 'deletion' {
  return commits.some(({ record }) => record === undefined) ? 'deletion' : 'change';
}

function bytesOf(commits: readonly Commit[]): number {
  return commits.reduce((sum, { subject, record }) => sum + subject.length + (record?.length ?? 0), 0);
}

function isOwnNote(subject: string): boolean {
  return ['note', 'mark', 'node', 'ring'].includes(parseSubject(subject).kind);
}
