// Sends a group of commits as one atomic batch behind one guard (guards.ts). The stream then syncs once for
// all of them, and checks one guard instead of one for each.
//
// Invariants:
//   1. Every commit that is sent was checked against a view that contains the guard. One that fails that
//      check is left out, and costs the others nothing.
//   2. The messages of a commit stay adjacent and in order, and keep its expectations and its id. Readers see
//      what separate batches would have stored, even if a power loss keeps only the start of a group.
//   3. After any outcome but `stored`, the group can no longer be stored, so each commit may consult the view
//      and be tried again. If that cannot be ensured, the call rejects, and the outcome of all is unknown.

import { assert } from '../../base/core/assert.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { AppendOutcome, OutgoingBatch, StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { Attempt } from './attempt.ts';
import { guardMessage, type Guard, type GuardOptions, type Guards } from './guards.ts';

const CONFLICT = { kind: 'conflict' } as const;

interface GroupMember extends Required<OutgoingBatch> {
  /** Whether the view contradicts what was decided. */
  readonly isOutdated: () => boolean;
}

interface GroupOptions extends Pick<GuardOptions, 'feed' | 'trust'> {
  readonly client: Pick<StreamClient, 'appendBatch'>;
}

export class GroupSender {
  readonly #options: GroupOptions;
  readonly #guards: Guards;
  readonly #begin: () => Attempt;

  constructor(options: GroupOptions, guards: Guards, begin: () => Attempt) {
    this.#options = options;
    this.#guards = guards;
    this.#begin = begin;
  }

  /** Resolves with the outcome of each. `stored` has the sequence of that commit's first message. */
  async send(group: readonly GroupMember[]): Promise<readonly AppendOutcome[]> {
    const guard = this.#guards.takeNewest();
    try {
      return await this.#sendBehind(guard, group);
    } catch (error) {
      // The group may still be on its way, so the guard is written again before its next use.
      guard.revision = undefined;
      throw error;
    } finally {
      this.#guards.release(guard);
    }
  }

  async #sendBehind(guard: Guard, group: readonly GroupMember[]): Promise<readonly AppendOutcome[]> {
    const attempt = this.#begin();
    const failure = await this.#guards.ensureWritten(guard, attempt);
    if (failure !== undefined) return group.map(() => failure);
    assert(guard.revision !== undefined, 'a guard that was written has a revision');
    await this.#options.feed?.reach(guard.revision);
    const sent = new Set(group.filter(({ isOutdated, isExpired }) => !isOutdated() && !isExpired()));
    const outcome = await this.#append(guard, [...sent], attempt);
    let offset = 1;
    return group.map((member) => {
      if (!sent.has(member)) return CONFLICT;
      if (outcome.kind !== 'stored') return outcome;
      const sequence = outcome.sequence + offset;
      offset += member.messages.length;
      return { kind: 'stored', sequence, duplicate: false };
    });
  }

  async #append(guard: Guard, members: readonly GroupMember[], attempt: Attempt): Promise<AppendOutcome> {
    const { client, feed, trust } = this.#options;
    const [first] = members;
    if (first === undefined) return CONFLICT;
    const labelled = members.flatMap(({ messages, messageId }) =>
      messages.map((message) => ({ label: messageId, ...message })),
    );
    const batch = {
      batchId: first.batchId,
      messageId: first.messageId,
      messages: [guardMessage(guard), ...labelled],
      isExpired: () => members.some(({ isExpired }) => isExpired()),
    };
    const appliedBefore = trust.applied;
    const outcome = await client.appendBatch(batch, METADATA_REQUEST_TIMEOUT_MS).catch(refused);
    if (outcome.kind === 'stored') {
      await trust.check(outcome.sequence, appliedBefore);
      guard.revision = outcome.sequence;
      return outcome;
    }
    // Afterwards the view has the group, or it will never be stored.
    await this.#guards.renew(guard, attempt);
    if (guard.revision !== undefined) await feed?.reach(guard.revision);
    // After `full`, a commit is repeated without consulting the view, but a former leader may have said it.
    return outcome.kind === 'full' ? CONFLICT : outcome;
  }
}

/** The commit that has caused the error gets it again when it is sent alone. */
function refused(): AppendOutcome {
  return CONFLICT;
}
