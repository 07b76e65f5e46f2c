// Merges concurrent commits of a node into one atomic batch. That pays in two cases.
//
// The server of a stream with one replica stores one request at a time. It stages each batch in a new file
// store, so a batch of any size takes six syncs. Batches therefore wait here while it is busy, and are then
// sent as one. Single messages take one sync and do not come here: on a fast disk, merging made them slower.
//
// A replicated stream shares its syncs anyway, but every request and every guard costs CPU time. Bulk
// deletions therefore wait for each other in the same way, and their batch has one guard (shared-guard.ts).
//
// Invariants:
//   1. The messages of a commit stay adjacent and in order, and keep its expectations and its id. Readers see
//      what separate batches would have stored, even if a power loss keeps only the start of a group.
//   2. Nothing is sent twice. If a group is not stored, each commit gets an outcome that decides nothing, and
//      metadata-log.ts then consults the view.
//   3. A commit waits only for requests that were sent before it came, each of which has a timeout.

import { messageOf } from '../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { afterTurn } from '../../base/platform/clock.ts';
import type { AppendOutcome, OutgoingBatch } from '../../net/bus/jetstream/stream-client.ts';

/** By default, a server refuses a batch of more than 1,000 messages. */
const GROUP_MESSAGES_MAX = 500;
const GROUP_BYTES_MAX = 1024 * 1024;

export interface Groupable extends OutgoingBatch {
  /** Whether the view contradicts what was decided. Only a commit without a guard of its own needs it. */
  readonly isOutdated?: () => boolean;
}

export interface BatchSender {
  appendBatch(batch: Groupable, timeoutMs: number): Promise<AppendOutcome>;
}

interface Waiting {
  readonly commit: Groupable;
  /** It follows an unanswered commit to one of its subjects, so it is likely to be refused. */
  readonly isContended: boolean;
  readonly resolve: (outcome: Promise<AppendOutcome>) => void;
}

export class GroupCommit {
  readonly #client: BatchSender;
  readonly #sharesGuard: boolean;
  /** Each belongs to a request or a task, so admission control bounds them. */
  readonly #waiting: Waiting[] = [];
  /** The number of requests that have no answer yet. */
  #sent = 0;
  /** The last commit to each subject, until it has its answer. */
  readonly #unanswered = new Map<string, OutgoingBatch>();

  /** With `sharesGuard`, the commits have no guards, and `client` adds one to each batch. */
  constructor(client: BatchSender, { sharesGuard = false } = {}) {
    this.#client = client;
    this.#sharesGuard = sharesGuard;
  }

  /** `stored` has the sequence of the commit's first message. */
  async appendBatch(commit: Groupable): Promise<AppendOutcome> {
    const { messages } = commit;
    const isContended = messages.some(({ subject }) => this.#unanswered.has(subject));
    for (const { subject } of messages) this.#unanswered.set(subject, commit);
    try {
      if (this.#sent === 0 && this.#waiting.length === 0) {
        if (!this.#sharesGuard) return await this.#send(commit);
        // Bulk deletions begin together, so the first one waits for the others.
        afterTurn(() => this.#sendWaiting());
      }
      return await new Promise((resolve) => this.#waiting.push({ commit, isContended, resolve }));
    } finally {
      for (const { subject } of messages)
        if (this.#unanswered.get(subject) === commit) this.#unanswered.delete(subject);
    }
  }

  async #send(request: Groupable): Promise<AppendOutcome> {
    this.#sent += 1;
    try {
      return await this.#client.appendBatch(request, METADATA_REQUEST_TIMEOUT_MS);
    } finally {
      this.#sent -= 1;
      if (this.#sent === 0) this.#sendWaiting();
    }
  }

  #sendWaiting(): void {
    const all = this.#waiting.splice(0);
    const group: Waiting[] = [];
    let [count, bytes] = [0, 0];
    for (const waiting of all.filter(({ isContended }) => !isContended)) {
      group.push(waiting);
      for (const { payload } of waiting.commit.messages) {
        count += 1;
        bytes += payload.length;
      }
      if (count < GROUP_MESSAGES_MAX && bytes < GROUP_BYTES_MAX) continue;
      this.#sendGroup(group.splice(0));
      [count, bytes] = [0, 0];
    }
    this.#sendGroup(group);
    this.#sendEach(all.filter(({ isContended }) => isContended));
  }

  #sendEach(commits: readonly Waiting[]): void {
    for (const { commit, resolve } of commits) resolve(this.#send(commit));
  }

  #sendGroup(group: readonly Waiting[]): void {
    const commits = group.map(({ commit }) => commit);
    const [first] = commits;
    if (first === undefined || commits.length === 1) {
      this.#sendEach(group);
      return;
    }
    const sending = this.#send({
      batchId: first.batchId,
      messageId: first.messageId,
      messages: commits.flatMap(({ messages, messageId }) =>
        messages.map((message) => ({ label: messageId, ...message })),
      ),
      isExpired: () => commits.some(({ isExpired }) => isExpired?.() === true),
      isOutdated: () => commits.some(({ isOutdated }) => isOutdated?.() === true),
    });
    // After an error of a shared guard the group may still be stored, so no commit may be tried again.
    const onError = this.#sharesGuard ? undefined : undecided;
    let count = 0;
    for (const { commit, resolve } of group) {
      const offset = count;
      count += commit.messages.length;
      resolve(sending.then((outcome) => outcomeAt(offset, outcome), onError));
    }
  }
}

function outcomeAt(offset: number, ofGroup: AppendOutcome): AppendOutcome {
  if (ofGroup.kind === 'stored')
    return { kind: 'stored', sequence: ofGroup.sequence + offset, duplicate: false };
  // The commit alone may still fit.
  return ofGroup.kind === 'full' ? { kind: 'conflict' } : ofGroup;
}

/** The commit that has caused the error gets it again when it is sent alone. */
export function undecided(error: unknown): AppendOutcome {
  return { kind: 'unanswered', reason: messageOf(error) };
}
