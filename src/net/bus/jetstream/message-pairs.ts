// Passes the two messages of a pair to a reader together, or not at all.
//
// A pair is stored by one atomic batch, but a consumer may deliver it in two parts. A single NATS server that
// loses power may even keep only the first message. Such a pair is torn: its batch was never acknowledged,
// and every reader skips the message.
//
// Invariant: only the next message of the stream decides whether a pair is torn, never a timeout. All readers
// therefore decide alike, whenever they read.

import type { TailMessage } from './stream-session.ts';

const NONE: readonly TailMessage[] = [];

export class MessagePairs {
  readonly #completeFrom: number;
  #first: TailMessage | undefined;

  /** From `completeFrom` on, the stream drops no message because its subject has newer ones. */
  constructor(completeFrom = Infinity) {
    this.#completeFrom = completeFrom;
  }

  /** The sequence of a first message that waits for the next one. */
  get held(): number | undefined {
    return this.#first?.sequence;
  }

  /** Takes the next messages of the stream, and returns those that the reader may apply. */
  pass(messages: readonly TailMessage[]): readonly TailMessage[] {
    if (this.#first === undefined && !messages.some(beginsPair)) return messages;
    return messages.flatMap((message) => {
      const first = this.#first;
      this.#first = beginsPair(message) ? message : undefined;
      const own = this.#first === undefined ? [message] : NONE;
      return first === undefined || this.#isTorn(first, message) ? own : [first, ...own];
    });
  }

  #isTorn(first: TailMessage, next: TailMessage): boolean {
    if (next.sequence === first.sequence + 1) return next.messageId !== first.messageId;
    // A complete stream would still have the second message. Otherwise it may have been superseded.
    return first.sequence >= this.#completeFrom;
  }
}

function beginsPair(message: TailMessage): boolean {
  return message.beginsPair === true;
}
