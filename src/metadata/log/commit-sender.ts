// Sends one commit, or a group of them, to the stream in one request. A group is an atomic batch behind one
// guard (guards.ts), so the stream syncs once for all of its commits.
//
// A message can expect only one subject, so even one record with an expectation of its own needs a batch to
// expect its guard too. A server with one replica takes nine syncs for that batch, and one for a message. So
// there, a record that is the node's only request expects the guard, and that the stream ends where the view
// does. The stream then has no message that the check against the view has missed, which implies the record's
// own expectation. Any other append defeats such a try, so the node sends batches while others write.
//
// Invariants of a request with a guard:
//   1. Every commit that is sent was checked against a view that contains the guard. One that fails that
//      check is left out, and costs the others nothing.
//   2. The messages of a commit stay adjacent and in order, and keep its expectations and its id. Readers see
//      what separate batches would have stored, even if a power loss keeps only the start of a group.
//   3. After any outcome but `stored`, the request can no longer be stored, so each commit may consult the
//      view and be tried again. If that cannot be ensured, the call rejects, and all outcomes are unknown.

import { assert, present } from '../../base/core/assert.ts';
import {
  PAIR_ANNOUNCEMENT,
  type AppendOutcome,
  type OutgoingBatch,
  type OutgoingMessage,
  type StreamClient,
} from '../../net/bus/jetstream/stream-client.ts';
import type { Attempt } from './attempt.ts';
import type { Guard, GuardOptions, Guards } from './guards.ts';
import type { SharedBarriers } from './shared-barriers.ts';
import type { ViewFeed } from './view-feed.ts';

export const CONFLICT = { kind: 'conflict' } as const;
const GUARD = Buffer.from('.');
const GUARD_OF_PAIR = Buffer.of(PAIR_ANNOUNCEMENT);

export interface OutgoingCommit extends Required<OutgoingBatch> {
  /** Whether the view contradicts what was decided. */
  readonly isOutdated: () => boolean;
}

/** `stored` has the sequence of the commit's first message. */
export type TryOutcome = AppendOutcome & {
  /** The guard as it was renewed after the try. If the try was stored after all, it precedes that guard. */
  readonly renewed?: Pick<Guard, 'revision'>;
};

interface SenderOptions extends Pick<GuardOptions, 'trust'> {
  readonly client: Pick<StreamClient, 'append' | 'appendBatch'>;
  readonly feed?: Pick<ViewFeed, 'reach' | 'start'>;
  readonly hasOneReplica?: () => boolean;
}

export class CommitSender {
  readonly #options: SenderOptions;
  readonly #guards: Guards;
  readonly #answers: SharedBarriers;
  #inFlight = 0;
  /** The last message that the stream has acknowledged to this sender. */
  #storedTo = 0;
  /** Whether the last lone record was stored directly after the view, whichever way it was sent. */
  #wasUndisturbed = true;

  constructor(options: SenderOptions, guards: Guards, answers: SharedBarriers) {
    this.#options = options;
    this.#guards = guards;
    this.#answers = answers;
  }

  /** Whether a record that has an expectation of its own is likely to take one sync if it goes alone. */
  get isUndisturbed(): boolean {
    return this.#wasUndisturbed;
  }

  /** Sends the messages as they are. */
  async send(batch: Required<OutgoingBatch>, attempt: Attempt): Promise<AppendOutcome> {
    const { client, trust } = this.#options;
    const { messages, messageId, isExpired } = batch;
    const appliedBefore = trust.applied;
    const sending =
      messages.length === 1
        ? client.append({ messageId, isExpired, ...present(messages[0], 'a record') }, attempt.timeoutMs())
        : client.appendBatch(batch, attempt.timeoutMs());
    this.#inFlight += 1;
    try {
      const outcome = await this.#answers.offerWrite(sending, messages.length);
      if (outcome.kind !== 'stored' || outcome.duplicate) return outcome;
      this.#storedTo = outcome.sequence + messages.length - 1;
      await trust.check(outcome.sequence, appliedBefore);
      return outcome;
    } finally {
      this.#inFlight -= 1;
    }
  }

  /** Resolves with the outcome of each. */
  async sendGuarded(commits: readonly OutgoingCommit[], attempt: Attempt): Promise<readonly TryOutcome[]> {
    const guard = this.#guards.take();
    try {
      const failure = await this.#guards.ensureWritten(guard, attempt);
      return failure === undefined
        ? await this.#sendBehind(guard, commits, attempt)
        : commits.map(() => failure);
    } catch (error) {
      // The request may still be on its way, so the guard is written again before its next use.
      guard.revision = undefined;
      throw error;
    } finally {
      this.#guards.release(guard);
    }
  }

  async #sendBehind(
    guard: Guard,
    commits: readonly OutgoingCommit[],
    attempt: Attempt,
  ): Promise<TryOutcome[]> {
    const revision = present(guard.revision, 'the revision of a guard that was written');
    await this.#options.feed?.reach(revision);
    const viewEnd = this.#isLoneRecord(commits) ? await this.#viewEnd() : undefined;
    const streamEnd = this.#wasUndisturbed && this.#inFlight === 0 ? viewEnd : undefined;
    const sent = new Set(commits.filter(({ isOutdated, isExpired }) => !isOutdated() && !isExpired()));
    const [first] = sent;
    if (first === undefined) return commits.map(() => CONFLICT);
    const request = {
      batchId: first.batchId,
      messageId: first.messageId,
      messages: messagesOf(guard.subject, revision, [...sent], streamEnd),
      isExpired: () => [...sent].some(({ isExpired }) => isExpired()),
    };
    const sending = this.send(request, attempt);
    // The commit that has caused the error of a group gets it again when it is sent alone.
    const outcome = await (sent.size === 1 ? sending : sending.catch(() => CONFLICT));
    if (viewEnd !== undefined) this.#wasUndisturbed = isStoredAt(outcome, viewEnd + 1);
    if (outcome.kind !== 'stored') {
      await this.#guards.renew(guard, attempt);
      // A stream without room for the group may have room for some of its commits.
      const cause = outcome.kind === 'full' && sent.size > 1 ? CONFLICT : outcome;
      const failure = { renewed: { revision: guard.revision }, ...cause };
      return commits.map((commit) => (sent.has(commit) ? failure : CONFLICT));
    }
    let next = outcome.sequence;
    if (request.messages.length > 1) guard.revision = next++;
    return commits.map((commit) => {
      if (!sent.has(commit)) return CONFLICT;
      const sequence = next;
      next += commit.messages.length;
      return { kind: 'stored', sequence, duplicate: outcome.duplicate };
    });
  }

  /**
   * Where the view ends once it has this sender's messages. Call it before the commits are checked: if the
   * view advances in between, the stream refuses the try.
   */
  async #viewEnd(): Promise<number | undefined> {
    const { feed } = this.#options;
    await feed?.reach(this.#storedTo);
    return feed?.start.safe;
  }

  /** Whether the request would save syncs by expecting the end of the stream. */
  #isLoneRecord(commits: readonly OutgoingCommit[]): boolean {
    const messages = commits.length === 1 ? commits[0]?.messages : undefined;
    const needsBatch = messages?.length === 1 && messages[0]?.expectedSequence !== undefined;
    return needsBatch && this.#options.hasOneReplica?.() === true;
  }
}

function isStoredAt(outcome: AppendOutcome, sequence: number): boolean {
  return outcome.kind === 'stored' && outcome.sequence === sequence;
}

/**
 * A message has one expectation for a subject. A lone record that needs none of its own expects the guard.
 * So does one that expects `streamEnd` instead of its own. Otherwise the guard is the first message of an
 * atomic batch.
 */
function messagesOf(
  guard: string,
  revision: number,
  commits: readonly OutgoingCommit[],
  streamEnd: number | undefined,
): OutgoingMessage[] {
  const [first, second] = commits.flatMap(({ messages }) => messages);
  assert(first !== undefined, 'a commit has a record');
  if (second === undefined && first.expectedSequence === undefined)
    return [{ expectedSubject: guard, expectedSequence: revision, ...first }];
  if (second === undefined && streamEnd !== undefined)
    return [
      { ...first, expectedSubject: guard, expectedSequence: revision, expectedStreamSequence: streamEnd },
    ];
  assert(first.expectedStreamSequence === undefined, 'a batch expects nothing of the whole stream');
  return [
    {
      subject: guard,
      payload: first.beginsPair === true ? GUARD_OF_PAIR : GUARD,
      expectedSequence: revision,
    },
    ...commits.flatMap(({ messages, messageId }) => messages.map((one) => ({ label: messageId, ...one }))),
  ];
}
