// Sends a group of commits (group-commit.ts) behind one guard (guards.ts), instead of one for each commit.
//
// Invariants:
//   1. Every commit of the group is checked against a view that contains the guard.
//   2. After any outcome but `stored`, the group can no longer be stored, so each commit may consult the view
//      and be tried again. If that cannot be ensured, the call rejects, and the outcome of all is unknown.

import { assert } from '../../base/core/assert.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { AppendOutcome, StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import type { Attempt } from './attempt.ts';
import { undecided, type Groupable } from './group-commit.ts';
import { guardMessage, type Guard, type GuardOptions, type Guards } from './guards.ts';

interface SharedGuardOptions extends Pick<GuardOptions, 'feed' | 'trust'> {
  readonly client: Pick<StreamClient, 'appendBatch'>;
}

export class SharedGuard {
  readonly #options: SharedGuardOptions;
  readonly #guards: Guards;
  readonly #begin: () => Attempt;

  constructor(options: SharedGuardOptions, guards: Guards, begin: () => Attempt) {
    this.#options = options;
    this.#guards = guards;
    this.#begin = begin;
  }

  /** `stored` has the sequence of the first message after the guard. */
  async appendBatch(group: Groupable): Promise<AppendOutcome> {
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

  async #sendBehind(guard: Guard, group: Groupable): Promise<AppendOutcome> {
    const { client, feed, trust } = this.#options;
    const attempt = this.#begin();
    const failure = await this.#guards.ensureWritten(guard, attempt);
    if (failure !== undefined) return failure;
    assert(guard.revision !== undefined, 'a guard that was written has a revision');
    await feed?.reach(guard.revision);
    if (group.isOutdated?.() === true) return { kind: 'conflict' };
    const batch = { ...group, messages: [guardMessage(guard), ...group.messages] };
    const appliedBefore = trust.applied;
    const outcome = await client.appendBatch(batch, METADATA_REQUEST_TIMEOUT_MS).catch(undecided);
    if (outcome.kind === 'stored') {
      await trust.check(outcome.sequence, appliedBefore);
      guard.revision = outcome.sequence;
      return { kind: 'stored', sequence: outcome.sequence + 1, duplicate: false };
    }
    await this.#giveUp(guard, attempt);
    // After `full`, a commit is repeated without consulting the view, but a former leader may have said it.
    return outcome.kind === 'full' ? { kind: 'conflict' } : outcome;
  }

  /** Afterwards the view has the group, or it will never be stored. */
  async #giveUp(guard: Guard, attempt: Attempt): Promise<void> {
    await this.#guards.renew(guard, attempt);
    if (guard.revision !== undefined) await this.#options.feed?.reach(guard.revision);
  }
}
