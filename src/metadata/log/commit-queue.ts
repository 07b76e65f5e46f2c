// Decides when a metadata commit is sent to the NATS server, and whether it goes alone or together with
// others.
//
// A commit appends one or more records to the JetStream stream that orders all metadata. It may have to be
// sent several times (metadata-log.ts), and each sending is a "try". The server syncs a request to its disk
// before it answers, and for a stream with one replica it stores one request at a time. If every try were
// sent at once, a slow disk would make the server's queue grow beyond the deadline of a commit. The server
// would then spend its syncs on commits whose callers have already given up.
//
// So the tries wait here instead. A few of them may be in flight alone. When more are waiting, they leave as
// a "group": one atomic batch, whose commits share their syncs (commit-sender.ts). Only one group is in
// flight, and the next one collects the tries that arrive meanwhile, so groups grow with the load. The queue
// has no limit of its own, because each try belongs to a request or a task, whose number admission control
// bounds.
//
// That is not enough for a few writers on a slow disk with one replica. Their tries arrive one by one, so
// each would keep taking a sync of its own. If the tries that were just in the queue together would have been
// cheaper as a group, the queue therefore "gathers": it holds new tries until as many are waiting again, or
// until the time of a few groups has passed.
//
// Sending everything in groups would be simpler, but slower under light load. A server with one replica needs
// six to nine syncs for a batch of any size, and one for a single message. A replicated stream already shares
// its syncs between requests, so a group saves it only CPU time.
//
// One record that would need a batch takes a single sync if nothing else is written meanwhile. Such tries
// leave one after the other, for as long as that is cheaper than a group.
//
// Invariants:
//   1. A try that finds the queue idle is sent at once. A lone writer never makes the queue gather.
//   2. Groups and single tries do not take each other's room, so neither kind starves the other.
//   3. Retries leave first, because their deadlines are running. They form groups of their own, so that a new
//      commit which the stream refuses cannot defeat them again.

import { present } from '../../base/core/assert.ts';
import { TransientMap } from '../../base/core/transient.ts';
import type { Clock, Timer } from '../../base/platform/clock.ts';

/** The syncs that single tries may have in flight. With a group, they take 1.4 s if each takes 100 ms. */
const SINGLE_SYNCS_MAX = 8;
/** A replicated stream shares its syncs, so there a group only saves CPU time, and adds a round trip. */
const REPLICATED_SINGLES_MAX = 32;
/** A server with one replica stages a batch in a new file store, so any batch takes at least this many. */
const BATCH_SYNCS = 6;
/** By default, a server refuses a batch of more than 1,000 messages. */
const GROUP_MESSAGES_MAX = 500;
const GROUP_BYTES_MAX = 1024 * 1024;
/** With faster syncs, CPU time limits the writers, and gathering would only delay them. */
const SLOW_SYNC_MS = 2;
/** The number of requests over which the time of a sync is averaged. */
const AVERAGED_REQUESTS = 16;
/** In a group of this size, the syncs already cost each commit little. */
const GATHERED_TRIES_MAX = 64;
/** The longest wait for more tries, in the time of so many batches, and as a small part of their deadline. */
const GATHER_BATCHES = 3;
const GATHER_MS_MAX = 500;

interface QueuedTry {
  readonly places: readonly { readonly subject: string; readonly record: Uint8Array | undefined }[];
}

interface QueueParts<Try extends QueuedTry, Outcome> {
  readonly sendAlone: (one: Try) => Promise<Outcome>;
  /** Resolves with the outcome of each. */
  readonly sendGroup: (group: readonly Try[]) => Promise<readonly Outcome[]>;
  readonly mayJoinGroup: (one: Try) => boolean;
  /** Whether the try can be an atomic batch even when it goes alone. */
  readonly isBatch: (one: Try) => boolean;
  /** Whether such a try will probably be a single message, if no other one is in flight. */
  readonly avoidsBatch: (one: Try) => boolean;
  readonly hasOneReplica: () => boolean;
  readonly clock: Clock;
}

/** The tries in the order of their arrival, each with the function that settles it. */
type Waiting<Try, Outcome> = Map<Try, (outcome: Promise<Outcome>) => void>;

export class CommitQueue<Try extends QueuedTry, Outcome> {
  readonly #parts: QueueParts<Try, Outcome>;
  readonly #retries: Waiting<Try, Outcome> = new Map();
  readonly #firstTries: Waiting<Try, Outcome> = new Map();
  /** The tries that are in flight alone, each with whether it could have joined a group. */
  readonly #singles = new TransientMap<Try, boolean>();
  #singleSyncs = 0;
  #group: readonly Try[] | undefined;
  /** The average time that the server has needed for a sync. */
  #syncMs = 0;
  #answeredMs = -Infinity;
  #gathering: { readonly tries: number; readonly timer: Timer } | undefined;

  constructor(parts: QueueParts<Try, Outcome>) {
    this.#parts = parts;
  }

  /** Tries wait only while others are in flight or expected. */
  get isIdle(): boolean {
    return this.#singles.size === 0 && this.#group === undefined && this.#gathering === undefined;
  }

  send(one: Try, isRetry: boolean): Promise<Outcome> {
    const isNext = this.#group === undefined && this.#retries.size + this.#firstTries.size === 0;
    if (isNext && this.#gathering === undefined && this.#fits(one)) return this.#sendAlone(one);
    return new Promise((resolve) => {
      (isRetry ? this.#retries : this.#firstTries).set(one, resolve);
      if (this.#gathering !== undefined && this.#group === undefined) this.#sendWaiting();
    });
  }

  /** Call it when a request is answered, while its tries still count as in flight. */
  #noteAnswer(sentMs: number, syncs: number): void {
    const { clock, hasOneReplica, mayJoinGroup } = this.#parts;
    if (!hasOneReplica()) return;
    // The server stores one request at a time, so it began this one when it had answered the previous one.
    const begunMs = Math.max(sentMs, this.#answeredMs);
    this.#answeredMs = clock.monotonicMs();
    this.#syncMs += ((this.#answeredMs - begunMs) / syncs - this.#syncMs) / AVERAGED_REQUESTS;
    if (this.#syncMs < SLOW_SYNC_MS) return;
    const queued = [
      ...[...this.#singles].flatMap(([one, couldJoin]) => (couldJoin ? [one] : [])),
      ...(this.#group ?? []),
      ...[...this.#firstTries.keys()].filter(mayJoinGroup),
    ];
    // Of the tries for one subject, only one can join a group.
    const members = [...new Map(queued.map((one) => [one.places[0]?.subject, one])).values()];
    if (members.reduce((sum, one) => sum + this.#syncsOf(one), 0) <= SINGLE_SYNCS_MAX) return;
    const tries = Math.min(GATHERED_TRIES_MAX, Math.max(members.length, this.#gathering?.tries ?? 0));
    // Later answers do not extend the wait, because they may never end.
    const timer =
      this.#gathering?.timer ??
      clock.after(Math.round(Math.min(GATHER_MS_MAX, GATHER_BATCHES * BATCH_SYNCS * this.#syncMs)), () => {
        this.#endGathering();
        this.#sendWaiting();
      });
    this.#gathering = { tries, timer };
  }

  #endGathering(): void {
    this.#gathering?.timer.cancel();
    this.#gathering = undefined;
  }

  /** The syncs that the try will probably take if it goes alone. */
  #syncsOf(one: Try): number {
    return this.#parts.avoidsBatch(one) ? 1 : this.#syncsMaxOf(one);
  }

  #syncsMaxOf(one: Try): number {
    return this.#parts.hasOneReplica() && this.#parts.isBatch(one) ? BATCH_SYNCS : 1;
  }

  #fits(one: Try): boolean {
    const syncsMax = this.#parts.hasOneReplica() ? SINGLE_SYNCS_MAX : REPLICATED_SINGLES_MAX;
    return this.#singleSyncs + this.#syncsMaxOf(one) <= syncsMax;
  }

  async #sendAlone(one: Try): Promise<Outcome> {
    const [syncs, syncsMax] = [this.#syncsOf(one), this.#syncsMaxOf(one)];
    this.#singles.set(one, this.#parts.mayJoinGroup(one));
    this.#singleSyncs += syncsMax;
    const sentMs = this.#parts.clock.monotonicMs();
    try {
      return await this.#parts.sendAlone(one);
    } finally {
      this.#noteAnswer(sentMs, syncs);
      this.#singles.delete(one);
      this.#singleSyncs -= syncsMax;
      this.#sendWaiting();
    }
  }

  async #sendGroup(group: readonly Try[]): Promise<readonly Outcome[]> {
    this.#group = group;
    const sentMs = this.#parts.clock.monotonicMs();
    try {
      return await this.#parts.sendGroup(group);
    } finally {
      this.#noteAnswer(sentMs, BATCH_SYNCS);
      this.#group = undefined;
      this.#sendWaiting();
    }
  }

  #startNextGroup(): void {
    if (this.#group === undefined) this.#startGroup(this.#retries);
    if (this.#group !== undefined || this.#firstTries.size < (this.#gathering?.tries ?? 0)) return;
    this.#endGathering();
    this.#startGroup(this.#firstTries);
  }

  #sendWaiting(): void {
    this.#startNextGroup();
    for (const waiting of [this.#retries, this.#firstTries]) {
      const waitsForGroup = waiting === this.#firstTries && (this.#group ?? this.#gathering) !== undefined;
      const isMember = waitsForGroup ? this.#memberTest() : undefined;
      for (const [one, resolve] of waiting) {
        if (isMember?.(one) === true) continue;
        if (!this.#fits(one)) return;
        waiting.delete(one);
        resolve(this.#sendAlone(one));
      }
    }
  }

  /** Does nothing if the tries fit into one round of single ones, which the server stores sooner. */
  #startGroup(waiting: Waiting<Try, Outcome>): void {
    if (waiting.size < 2) return;
    const isMember = this.#memberTest();
    const group: Try[] = [];
    let [messages, bytes, syncs] = [0, 0, 0];
    for (const one of waiting.keys()) {
      if (!isMember(one)) continue;
      group.push(one);
      syncs += this.#syncsOf(one);
      messages += one.places.length;
      for (const { record } of one.places) bytes += record?.length ?? 0;
      if (messages >= GROUP_MESSAGES_MAX || bytes >= GROUP_BYTES_MAX) break;
    }
    if (syncs <= SINGLE_SYNCS_MAX) return;
    const sending = this.#sendGroup(group);
    for (const [at, one] of group.entries()) {
      waiting.get(one)?.(sending.then((outcomes) => present(outcomes[at], 'the outcome of a try')));
      waiting.delete(one);
    }
  }

  /**
   * Returns a test for waiting tries in their order. It rejects one whose subject an earlier try writes. The
   * stream would refuse its expectation, or drop messages of that subject before any view has received them.
   */
  #memberTest(): (one: Try) => boolean {
    const inFlight = [...this.#singles.keys(), ...(this.#group ?? [])];
    const written = new Set(inFlight.flatMap(({ places }) => places.map(({ subject }) => subject)));
    return (one) => {
      if (one.places.some(({ subject }) => written.has(subject))) return false;
      for (const { subject } of one.places) written.add(subject);
      return this.#parts.mayJoinGroup(one);
    };
  }
}
