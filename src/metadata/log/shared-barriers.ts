// Lets a request use the answer to another operation as its barrier.
//
// A request needs a stream sequence that covers every commit acknowledged before the request began. Any
// commit or extent query that this node sends after that moment returns one, so a busy node rarely has to
// send another query. A node that is the only writer needs no query either: it knows where the stream ends,
// and its commit can expect that.
//
// Writes serve only on a replicated stream. With one replica, a request that waited for the commits in flight
// would miss the next group (commit-queue.ts), and a query there costs little.

import type { AppendOutcome } from '../../net/bus/jetstream/stream-client.ts';

/**
 * After this many consecutive commits of this node, another writer is unlikely to come before the next one.
 */
const SOLE_WRITER_COMMITS = 16;

/** Shared by the requests that began between two operations on the stream. */
export interface Ticket {
  readonly number: number;
  /** The sequence that the next operation returned; undefined if it failed. */
  answer: Promise<number | undefined> | undefined;
}

export class SharedBarriers {
  readonly #isReplicated: () => boolean;
  #issued = 0;
  #open: Ticket | undefined;
  /** The newest extent query that was answered, and the last ticket that was issued before it was sent. */
  #answeredTicket = 0;
  #answeredSequence = 0;
  /** The last sequence that this node wrote, and how many of its commits before it were consecutive. */
  #ownEnd = 0;
  #consecutive = 0;

  constructor(isReplicated: () => boolean) {
    this.#isReplicated = isReplicated;
  }

  /** Called when a request begins. */
  ticket(): Ticket {
    this.#open ??= { number: ++this.#issued, answer: undefined };
    return this.#open;
  }

  /** Called when an operation is sent. `sequenceOf` returns undefined for a result that proves nothing. */
  #offer<Result>(operation: Promise<Result>, sequenceOf: (result: Result) => number | undefined): void {
    if (this.#open === undefined) return;
    // The caller of the operation reports its failure. Holders of the ticket send their own query.
    this.#open.answer = operation.then(sequenceOf, () => undefined);
    this.#open = undefined;
  }

  /** The answer to an extent query also serves earlier tickets, so that a read never waits for a commit. */
  offerExtent(query: Promise<number>): Promise<number> {
    const ticket = this.#issued;
    this.#offer(query, (sequence) => sequence);
    return query.then((sequence) => {
      if (ticket > this.#answeredTicket) {
        this.#answeredTicket = ticket;
        this.#answeredSequence = sequence;
      }
      return sequence;
    });
  }

  /** Called when this node sends a commit or a guard. */
  offerWrite(write: Promise<AppendOutcome>, messages: number): Promise<AppendOutcome> {
    if (!this.#isReplicated()) return write;
    // A duplicate was stored earlier, and proves nothing.
    this.#offer(write, (reply) => (reply.kind === 'stored' && !reply.duplicate ? reply.sequence : undefined));
    return write.then((outcome) => {
      if (outcome.kind !== 'stored') return outcome;
      this.#consecutive = outcome.sequence === this.#ownEnd + 1 ? this.#consecutive + 1 : 0;
      this.#ownEnd = outcome.sequence + messages - 1;
      return outcome;
    });
  }

  /** Whether this node has been the only writer lately, as far as a view at `position` shows. */
  isSoleWriter(position: number): boolean {
    return this.#consecutive >= SOLE_WRITER_COMMITS && position <= this.#ownEnd;
  }

  /** `position`, if the only writer's view has all that it wrote and nothing has served the ticket. */
  probableEnd(ticket: Ticket, position: number): number | undefined {
    const isAtEnd = this.isSoleWriter(position) && position === this.#ownEnd;
    return isAtEnd && this.answerTo(ticket) === undefined ? position : undefined;
  }

  /** Undefined: no operation has served the ticket. */
  answerTo({ number, answer }: Ticket): number | Promise<number | undefined> | undefined {
    return number <= this.#answeredTicket ? this.#answeredSequence : answer;
  }
}
