// The metadata stream as the tables use it: commit records, ask how far it goes, set a barrier.
//
// Owns: the fate of a commit. Every operation is tried again, unchanged, until it is answered or patience is over (attempt.ts).
//
// Invariants:
//   1. A commit is sent under one message id however often it is tried; the stream stores it once, and no try of it comes later than that.
//   2. `committed` was acknowledged by the leader, or came by in the feed of our view.
//   3. A refusal alone means nothing: a leader that was cut off refuses what the next one takes. `conflict` is said when our view has passed
//      what the commit expects, and did not meet the commit on the way: it is not stored, and never can be.
//   4. A fenced stream decides nothing: reads and commits are refused.
//   5. Commits ask for room first (metadata-room.ts); barriers need none: where nothing can be appended a purge proves as much.

import { setMaxListeners } from 'node:events';
import type {
  AppendOutcome,
  LastMessage,
  LastOutcome,
  OutgoingMessage,
  StreamClient,
} from '../../bus/stream-client.ts';
import { assert } from '../../core/assert.ts';
import { messageOf, PredastoreError } from '../../core/errors.ts';
import { composeWriteId, type NodeId } from '../../core/ids.ts';
import { METADATA_HISTORY } from '../../core/limits.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/log.ts';
import type { CounterMetric, Metrics } from '../../platform/metrics.ts';
import type { Random } from '../../platform/random.ts';
import { Attempt } from './attempt.ts';
import { encodeNote } from './event-note.ts';
import type { Commit, CommitOutcome, Versioned } from './commits.ts';
import type { MetadataRoom } from '../space/metadata-room.ts';
import { StreamExtent, type ExtentOptions } from './stream-extent.ts';
import type { StreamTrust } from './stream-trust.ts';
import { barrierSubject, condemnedSubject, guardSubject, parseSubject } from '../subjects.ts';
import type { CommitWatch, ViewFeed } from './view-feed.ts';

const NO_PAYLOAD = new Uint8Array(0);
const GUARD = Buffer.from('.');
const CONFLICT = { kind: 'conflict' } as const;

export interface LogOptions extends Omit<ExtentOptions, 'client' | 'trust'> {
  readonly client: StreamClient;
  readonly self: NodeId;
  readonly trust: Pick<StreamTrust, 'applied' | 'check' | 'pictures' | 'refuseFenced'>;
  readonly room: Pick<MetadataRoom, 'refuses' | 'require' | 'refused'>;
  /** Absent: the stream is being made, and nobody else writes there. */
  readonly feed?: Pick<ViewFeed, 'reach' | 'recordAt' | 'truncatedTo' | 'watch'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

export class MetadataLog {
  readonly #options: LogOptions;
  readonly #extent: StreamExtent;
  readonly #retries: CounterMetric;
  readonly #closing = new AbortController();
  /** Message ids are this and a number: unique to this process, whatever a caller uses for request ids. */
  readonly #instance: string;
  #commits = 0;
  /** Those that no commit uses; there are as many as commits at once. */
  #guards: Guard[] = [];
  #guardsMade = 0;

  constructor(options: LogOptions) {
    this.#options = options;
    // As many as there are operations that wait to try again: Node warns of a leak above ten.
    setMaxListeners(0, this.#closing.signal);
    this.#instance = options.random.bytes(12).toString('base64url');
    this.#extent = new StreamExtent(options, {
      begin: () => this.#begin('read'),
      refuse: () => this.#refuse(),
      mark: () => this.mark(),
    });
    this.#retries = options.metrics.counter(
      'predastore_metadata_retries_total',
      'Metadata requests sent again because they were not answered',
      ['operation'],
    );
  }

  /** How far the stream goes: no commit acknowledged anywhere before the call has a higher sequence. One question serves all who wait. */
  extent(): Promise<number> {
    return this.#extent.ask();
  }

  /** Commits a record or tombstone under the given expectation. `shards-unavailable`: `unless` forbids it. */
  commit(commit: Commit): Promise<CommitOutcome> {
    return this.commitAll([commit]);
  }

  /** Commits several records in one step: all or none, in this order, one revision after the other; `committed` has that of the first. */
  async commitAll(commits: readonly Commit[]): Promise<CommitOutcome> {
    const { room, feed } = this.#options;
    requireRoom(room, commits);
    this.#commits += 1;
    const messageId = `${this.#instance}.${this.#commits.toString(36)}`;
    const subjects = commits.map(({ subject }) => subject);
    const watch = feed?.watch(subjects, messageId);
    try {
      return await this.#tryUntilKnown(commits, messageId, watch);
    } finally {
      watch?.end();
    }
  }

  async #tryUntilKnown(
    commits: readonly Commit[],
    messageId: string,
    watch: CommitWatch | undefined,
  ): Promise<CommitOutcome> {
    const attempt = this.#begin('commit');
    let places: readonly Place[] = commits.map((commit) => this.#firstPlace(commit));
    let guard: Guard | undefined;
    for (let tries = 1; ; tries += 1) {
      this.#refuse();
      if (watch !== undefined && needGuard(places)) guard ??= await this.#takeGuard();
      const batch = { places, guard, messageId, batchId: `${messageId}.${tries.toString(36)}` };
      const outcome = await this.#send(batch, attempt);
      if (outcome.kind === 'stored') {
        if (attempt.isUnsure) await this.#forbidMore(places);
        return this.#committed(outcome.sequence, guard);
      }
      if (outcome.kind !== 'conflict') {
        await attempt.commitAgain(outcome, commits);
        continue;
      }
      const verdict = await this.#judge(places, watch, attempt);
      if ('kind' in verdict) return verdict;
      places = verdict;
      guard = await this.#stillThere(guard);
      await attempt.again('a commit or a tombstone is in the way');
    }
  }

  async #send({ places, guard, messageId, batchId }: Batch, attempt: Attempt): Promise<AppendOutcome> {
    const { client, trust, feed } = this.#options;
    const messages = places.map(messageFor);
    if (guard !== undefined) {
      await feed?.reach(guard.revision);
      if (!this.#areAsExpected(places)) return CONFLICT;
      messages.unshift({ subject: guard.subject, payload: GUARD, expectedSequence: guard.revision });
    }
    const [first] = messages;
    assert(first !== undefined, 'a commit has a record');
    const appliedBefore = trust.applied;
    const outcome =
      messages.length === 1
        ? await client.append({ messageId, ...first }, attempt.timeoutMs())
        : await client.appendBatch({ messages, messageId, batchId }, attempt.timeoutMs());
    if (outcome.kind === 'stored' && !outcome.duplicate) await trust.check(outcome.sequence, appliedBefore);
    return outcome;
  }

  /** What has no condition of its own would be stored again by a try that comes when the stream has forgotten our message id. */
  async #forbidMore([place]: readonly Place[]): Promise<void> {
    if (place?.unless === undefined) return;
    try {
      await this.mark(place.unless);
    } catch (error) {
      this.#options.logger.warn('a late repetition of a commit is not forbidden', {
        reason: messageOf(error),
      });
    }
  }

  /** A subject that has no message before `forbidMore`. */
  #newMark(): string {
    const { clock, self, random } = this.#options;
    return condemnedSubject(composeWriteId(clock.nowMs(), self, random.bytes(8)));
  }

  #committed(sequence: number, guard: Guard | undefined): CommitOutcome {
    if (guard === undefined) return { kind: 'committed', revision: sequence };
    this.#guards.push({ ...guard, revision: sequence });
    return { kind: 'committed', revision: sequence + 1 };
  }

  /** What a refusal means, as far as the stream goes now: an outcome, or where the records may be written when nothing is in the way. */
  async #judge(
    places: readonly Place[],
    watch: CommitWatch | undefined,
    attempt: Attempt,
  ): Promise<CommitOutcome | readonly Place[]> {
    if (watch === undefined) return CONFLICT;
    const [{ unless } = {}] = places;
    const gapsBefore = watch.gaps;
    const [extent, mark, ...next] = await Promise.all([
      this.extent(),
      unless === undefined ? undefined : this.#last(unless),
      ...places.map((place) => this.#nextPlace(place)),
    ]);
    // Whatever the next try takes into account has to be in the view: one of our tries may have come before it.
    const upTo = Math.max(extent, mark?.sequence ?? 0, ...next.map(({ over = 0 }) => over));
    const found = await this.#find(places, watch, upTo);
    if (typeof found === 'number') return { kind: 'committed', revision: found };
    if (mark !== undefined)
      throw new PredastoreError('shards-unavailable', 'the commit came too late: its shards were given up');
    if (found === 'open') return next;
    return isWhole(watch, gapsBefore, attempt) ? CONFLICT : places;
  }

  /** Where commits are that came by in the feed of our view; `open`: they did not, and still may. */
  async #find(
    commits: readonly Commit[],
    { own }: CommitWatch,
    upTo: number,
  ): Promise<number | 'open' | 'nowhere'> {
    const { feed } = this.#options;
    await feed?.reach(upTo);
    const [first] = own;
    if (first === undefined) return this.#areAsExpected(commits) ? 'open' : 'nowhere';
    // The others follow at once. A server of one replica that lost power may have kept the first ones only: whoever reads them mends that.
    await feed?.reach(first + commits.length - 1);
    return own.length === commits.length ? first : 'nowhere';
  }

  /** Whether our view has what the commits expect. */
  #areAsExpected(commits: readonly Commit[]): boolean {
    return commits.every(({ subject, expected }) => {
      if (expected === 'any') return true;
      const revision = this.#options.feed?.recordAt(subject)?.revision;
      return revision === (expected === 'absent' ? undefined : expected.revision);
    });
  }

  #firstPlace(commit: Commit): Place {
    const { expected } = commit;
    if (expected === 'any')
      return commit.unless === undefined ? { unless: this.#newMark(), ...commit } : commit;
    const hasLeft = expected !== 'absent' && expected.revision <= (this.#options.feed?.truncatedTo ?? 0);
    return { ...commit, over: expected === 'absent' || hasLeft ? 0 : expected.revision };
  }

  /** After a refusal: a tombstone is in the way, or the expected record has left the stream, or has not. */
  async #nextPlace(place: Place): Promise<Place> {
    const { subject, expected } = place;
    if (expected === 'any') return place;
    const last = await this.#last(subject);
    if (last === undefined) return { ...place, over: 0 };
    const isExpected =
      expected === 'absent' ? last.payload.length === 0 : last.sequence === expected.revision;
    return isExpected ? { ...place, over: last.sequence } : place;
  }

  /** The one that was used least lately: the view has it by now. */
  async #takeGuard(): Promise<Guard> {
    const idle = this.#guards.shift();
    if (idle !== undefined) return idle;
    const subject = guardSubject(this.#options.self, this.#guardsMade);
    this.#guardsMade += 1;
    return { subject, revision: await this.mark(subject) };
  }

  /** Undefined: it has left the stream. */
  async #stillThere(guard: Guard | undefined): Promise<Guard | undefined> {
    const last = guard && (await this.#last(guard.subject));
    return last?.sequence === guard?.revision ? guard : undefined;
  }

  /** The oldest message that the leader still has of a subject. */
  oldest(subject: string): Promise<LastMessage | undefined> {
    this.#refuse();
    return this.#ask((timeoutMs) => this.#options.client.next(subject, 1, timeoutMs));
  }

  /** The last message of a subject as the leader has it, tombstones included. */
  last(subject: string): Promise<LastMessage | undefined> {
    this.#refuse();
    return this.#last(subject);
  }

  /** The record of a subject as the leader has it, or our view where it has left the stream. */
  async record(subject: string): Promise<Versioned<Buffer> | undefined> {
    const last = await this.last(subject);
    if (last === undefined) return this.#options.feed?.recordAt(subject);
    return last.payload.length === 0 ? undefined : { record: last.payload, revision: last.sequence };
  }

  /** Appends a message that says nothing: its sequence is above that of every commit acknowledged before the call. */
  async mark(subject = barrierSubject(this.#options.self)): Promise<number> {
    const { client, trust } = this.#options;
    const attempt = this.#begin('barrier');
    for (;;) {
      this.#refuse();
      const appliedBefore = trust.applied;
      const outcome = await client.append({ subject, payload: NO_PAYLOAD }, attempt.timeoutMs());
      if (outcome.kind === 'stored') {
        await trust.check(outcome.sequence, appliedBefore);
        return outcome.sequence;
      }
      const passed = outcome.kind === 'full' ? await this.#passWithoutRoom(subject, attempt) : undefined;
      if (passed !== undefined) return passed;
      await attempt.again('reason' in outcome ? outcome.reason : outcome.kind);
    }
  }

  /**
   * Where nothing can be appended: the stream's last sequence, from a leader that has just carried out a purge, for which it needs
   * a quorum as well. What it removes are older barriers of ours.
   */
  async #passWithoutRoom(subject: string, attempt: Attempt): Promise<number | undefined> {
    const { client, trust } = this.#options;
    if ((await client.thin(subject, attempt.timeoutMs())).kind !== 'thinned') return undefined;
    const appliedBefore = trust.applied;
    const extent = await client.extent(attempt.timeoutMs());
    if (extent.kind === 'unanswered' || !trust.pictures(extent.created)) return undefined;
    return extent.lastSequence >= appliedBefore ? extent.lastSequence : undefined;
  }

  /** Ends the patience of everything under way. */
  close(): void {
    this.#closing.abort();
  }

  /**
   * What the message of a subject at `sequence` replaced, tombstones included; `undefined`: nothing. A subject keeps a few messages
   * (`history`), so this takes as many questions. `metadata-unavailable` where the message itself is not found: a leader that does
   * not know it may not know what came before it either.
   */
  async before(subject: string, sequence: number): Promise<LastMessage | undefined> {
    const attempt = this.#begin('read');
    let found: LastMessage | undefined;
    for (;;) {
      this.#refuse();
      const from = (found?.sequence ?? 0) + 1;
      const next = await this.#ask((timeoutMs) => this.#options.client.next(subject, from, timeoutMs));
      if (next?.sequence === sequence) return found;
      if (next === undefined || next.sequence > sequence) {
        found = undefined;
        await attempt.again('the stream leader does not have the commit that is asked about');
      } else found = next;
    }
  }

  #last(subject: string): Promise<LastMessage | undefined> {
    return this.#ask((timeoutMs) => this.#options.client.last(subject, timeoutMs));
  }

  async #ask(question: (timeoutMs: number) => Promise<LastOutcome>): Promise<LastMessage | undefined> {
    const attempt = this.#begin('read');
    for (;;) {
      const outcome = await question(attempt.timeoutMs());
      if (outcome.kind === 'message') return outcome.message;
      if (outcome.kind === 'none') return undefined;
      await attempt.again(outcome.reason);
    }
  }

  #refuse(): void {
    if (this.#closing.signal.aborted) throw new PredastoreError('store-closed', 'metadata is closed');
    this.#options.trust.refuseFenced();
  }

  #begin(operation: string): Attempt {
    const { room, clock, random, logger } = this.#options;
    const retry = (): void => this.#retries.add(1, { operation });
    return new Attempt({ room, clock, random, logger, operation, retry, closing: this.#closing.signal });
  }
}

/**
 * A message that nobody else writes, and that a commit expects and replaces in the same step. Of a record that has left the stream our view
 * alone knows that it is the last one: a newer one may have come since, and left as well. But then the guard, which our view has passed, has
 * left before it, and the commit is refused, however long it was on its way.
 */
interface Guard {
  readonly subject: string;
  readonly revision: number;
}

/** A record on its way into the stream. */
interface Place extends Commit {
  /** The message that it takes the place of, the last one of its subject; 0: there is none. Absent: whatever there is. */
  readonly over?: number;
}

interface Batch {
  readonly places: readonly Place[];
  readonly guard: Guard | undefined;
  readonly messageId: string;
  readonly batchId: string;
}

/**
 * Whether a commit that was not met did not take place; false: that shows later. What the feed leaves out was written over by then, and what did
 * so comes after it.
 */
function isWhole({ own, gaps, others }: CommitWatch, gapsBefore: number, attempt: Attempt): boolean {
  if (gaps === 0) return true;
  if (gaps > gapsBefore) return false;
  if (own.length === 0 && others < METADATA_HISTORY && attempt.timeoutMs() > 0) return true;
  throw new PredastoreError('metadata-unavailable', 'nobody can say whether the commit took place');
}

/** Whether records may be written over others that have left the stream: it cannot know of them. One that it still has is enough. */
function needGuard(places: readonly Place[]): boolean {
  const overNothing = places.filter(({ over }) => over === 0);
  return (
    overNothing.length === places.length || overNothing.some(({ expected }) => typeof expected === 'object')
  );
}

function messageFor({ subject, record, note, unless, expected, over }: Place): OutgoingMessage {
  assert(unless === undefined || expected === 'any', 'a message has one condition');
  return {
    subject,
    payload: record ?? NO_PAYLOAD,
    tombstone: record === undefined,
    ...(over !== undefined && { expectedSequence: over }),
    ...(unless !== undefined && { expectedSequence: 0, expectedSubject: unless }),
    ...(note !== undefined && { note: encodeNote(note) }),
  };
}

/** Deletions make room, and what nodes note of themselves takes the place of what they noted before. */
function requireRoom(room: LogOptions['room'], commits: readonly Omit<Commit, 'expected'>[]): void {
  const use = commits.some(({ record }) => record === undefined) ? 'deletion' : 'change';
  if (room.refuses(use) && !commits.every(({ subject }) => isOwnNote(subject))) room.require(use);
}

function isOwnNote(subject: string): boolean {
  return ['note', 'mark', 'node', 'ring'].includes(parseSubject(subject).kind);
}
