// Sends one commit, or a group of them, to the stream in one request. A group is an atomic batch behind one
// guard (guards.ts), so the stream syncs once for all of its commits.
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

interface SenderOptions extends Pick<GuardOptions, 'feed' | 'trust'> {
  readonly client: Pick<StreamClient, 'append' | 'appendBatch'>;
}

export class CommitSender {
  readonly #options: SenderOptions;
  readonly #guards: Guards;
  readonly #answers: SharedBarriers;

  constructor(options: SenderOptions, guards: Guards, answers: SharedBarriers) {
    this.#options = options;
    this.#guards = guards;
    this.#answers = answers;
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
    const outcome = await this.#answers.offerWrite(sending, messages.length);
    if (outcome.kind === 'stored' && !outcome.duplicate) await trust.check(outcome.sequence, appliedBefore);
    return outcome;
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
    const sent = new Set(commits.filter(({ isOutdated, isExpired }) => !isOutdated() && !isExpired()));
    const [first] = sent;
    if (first === undefined) return commits.map(() => CONFLICT);
    const request = {
      batchId: first.batchId,
      messageId: first.messageId,
      messages: messagesOf(guard.subject, revision, [...sent]),
      isExpired: () => [...sent].some(({ isExpired }) => isExpired()),
    };
    const sending = this.send(request, attempt);
    // The commit that has caused the error of a group gets it again when it is sent alone.
    const outcome = await (sent.size === 1 ? sending : sending.catch(() => CONFLICT));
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
}

/**
 * A message has one expectation for a subject. A lone record that needs none of its own expects the guard.
 * Otherwise the guard is the first message of an atomic batch.
 */
function messagesOf(guard: string, revision: number, commits: readonly OutgoingCommit[]): OutgoingMessage[] {
  const [first, second] = commits.flatMap(({ messages }) => messages);
  assert(first !== undefined, 'a commit has a record');
  if (second === undefined && first.expectedSequence === undefined)
    return [{ expectedSubject: guard, expectedSequence: revision, ...first }];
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
