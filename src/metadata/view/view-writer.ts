// Buffers the messages that the stream delivers and writes them to the view in few transactions (group
// commit).
//
// No acknowledgement waits for these transactions, because the stream delivers a message again after a crash.
// But they share the disk with the syncs for which requests do wait, and even a small one writes a dozen
// scattered pages. The writer therefore pauses after each transaction, in proportion to the time that it
// took, unless a caller waits for the rows or the buffer has become large.
//
// Invariants:
//   1. Batches reach the view in order. A failed batch is retried, and no later one overtakes it.
//   2. If `gathered` has no message for a subject, the view has the last one that was delivered.
//   3. While more than GATHERED_MESSAGES_MAX messages are buffered, `add` applies backpressure to the tail.
//   4. No write moves the position of the view back, and none begins during a reset.

import type { TailBatch, TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { messageOf } from '../../base/core/errors.ts';
import { causeOfCommit } from '../../base/platform/lmdb-commit.ts';
import { TAIL_BATCH_MESSAGES } from '../../base/core/limits.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { View } from './view.ts';

/** A message is buffered for this many times the duration of a transaction, within the next two limits. */
const DELAY_FACTOR = 40;
const DELAY_MS_MIN = 250;
/** Also the delay while a snapshot is open, when no page is reused and every transaction extends the file. */
const DELAY_MS_MAX = 5_000;
/**
 * Messages are written without a delay once their transaction is expected to take this long, because the
 * syncs of requests wait behind it. In a large view, each message may change two pages of its own.
 */
const TRANSACTION_MS = 1_500;
/** The limits of that number of messages. The upper one bounds the wait if the estimate is wrong. */
const FLUSH_MESSAGES_MIN = 128;
const FLUSH_MESSAGES_MAX = 512;
/** After a pause of this length, the next messages may be for other keys, so the estimate begins again. */
const PAUSE_MS = 1_000;
const AVERAGED_TRANSACTIONS = 4;
const RETRY_MS = 500;
/** A transaction that has taken this long, or has failed this often in a row, counts as stalled. */
export const STALLED_MS = 30_000;
const STALLED_FAILURES = 3;
const GATHERED_MESSAGES_MAX = 4 * TAIL_BATCH_MESSAGES;
const HAS_ROOM = Promise.resolve();

export interface ViewWriterOptions extends Pick<Runtime, 'clock' | 'logger'> {
  readonly view: View;
  /** True while a caller waits for what is gathered. */
  readonly awaited: () => boolean;
  /** Called after each transaction. */
  readonly written: (safe: number) => void;
}

export class ViewWriter {
  readonly #options: ViewWriterOptions;
  readonly #closing = new AbortController();
  #messages: TailMessage[] = [];
  /** The messages of the transaction in progress. They precede `#messages`. */
  #inTransaction: readonly TailMessage[] = [];
  /** The last message of each subject that the view does not have yet. */
  readonly #gathered = new Map<string, TailMessage>();
  /** Positions of gathered messages at which the view will be incomplete. */
  readonly #incomplete = new Set<number>();
  #position: TailPosition;
  #lastMessage: TailMessage | undefined;
  #writingSinceMs = 0;
  /** The moving average of the time that a transaction takes. */
  #transactionMs = 0;
  #flushMessages = FLUSH_MESSAGES_MIN;
  /** When the last message arrived or the last transaction ended. */
  #activeMs = 0;
  #failures = 0;
  #failure = '';
  #flushTimer: Timer | undefined;
  #writing: Promise<void> | undefined;
  #isReleased = false;
  #resets = 0;
  /** Changes whenever messages leave `unwrittenAfter`. */
  transactions = 0;

  constructor(options: ViewWriterOptions) {
    this.#options = options;
    this.#position = options.view.position;
  }

  /** Accepts a batch. Resolves at once, or when the buffer has room again. */
  add(batch: TailBatch): Promise<void> {
    this.#noteArrival();
    this.#noteIncomplete(batch);
    this.#lastMessage = batch.messages.at(-1);
    this.#messages.push(...batch.messages);
    for (const message of batch.messages) this.#gathered.set(message.subject, message);
    this.#position = { applied: batch.applied, safe: batch.safe };
    this.#writeInTime();
    if (this.#messages.length > GATHERED_MESSAGES_MAX) return this.#room();
    this.#isReleased = false;
    return HAS_ROOM;
  }

  async #room(): Promise<void> {
    while (this.#messages.length > GATHERED_MESSAGES_MAX && this.#writing !== undefined && !this.#isReleased)
      await this.#writing;
    this.#isReleased = false;
  }

  #noteIncomplete({ messages, applied, safe }: TailBatch): void {
    const before = this.#position;
    if (before.safe >= before.applied && messages.length === applied - before.applied) return;
    for (const { sequence } of messages) if (sequence !== safe) this.#incomplete.add(sequence);
  }

  /** Why the view is not being written; undefined if it is. */
  get stall(): string | undefined {
    if (this.#failures >= STALLED_FAILURES) return this.#failure;
    const isHung =
      this.#writing !== undefined && this.#options.clock.monotonicMs() - this.#writingSinceMs > STALLED_MS;
    return isHung ? `a transaction has taken more than ${STALLED_MS / 1_000} s` : undefined;
  }

  /** When the stream stored the last message that was delivered, if that is known. */
  get deliveredMs(): number | undefined {
    return this.#lastMessage === undefined ? this.#options.view.appliedMs : this.#lastMessage.storedMs;
  }

  /** Lifts backpressure for one `add`, which would otherwise wait forever if the view cannot be written. */
  release(): void {
    this.#isReleased = true;
  }

  /** The position of the view including the buffered messages. */
  get delivered(): TailPosition {
    return this.#position;
  }

  /** What was delivered of a subject and is not written yet. */
  gathered(subject: string): TailMessage | undefined {
    return this.#gathered.get(subject);
  }

  /** The messages above a sequence that were delivered and may not be in the view yet, in order. */
  *unwrittenAfter(sequence: number): Generator<TailMessage> {
    for (const messages of [this.#inTransaction, this.#messages])
      yield* messages.slice(messages.findLastIndex((message) => message.sequence <= sequence) + 1);
  }

  /** Starts writing what is gathered. */
  flush(): void {
    this.#flushTimer?.cancel();
    this.#flushTimer = undefined;
    this.#writing ??= this.#write().finally(() => {
      this.#writing = undefined;
      // A flush that was requested during the transaction did nothing.
      if (this.#isBehind() && !this.#closing.signal.aborted) this.#writeInTime();
    });
  }

  /** Writes at once if a caller waits or many messages are buffered, and otherwise after the delay. */
  #writeInTime(): void {
    const { awaited, clock } = this.#options;
    if (awaited() || this.#messages.length >= this.#flushMessages) this.flush();
    else if (this.#writing === undefined)
      this.#flushTimer ??= clock.after(this.#delayMs(), () => this.flush());
  }

  #delayMs(): number {
    if (this.#options.view.hasSnapshots) return DELAY_MS_MAX;
    const delayMs = Math.round(DELAY_FACTOR * this.#transactionMs);
    return Math.min(DELAY_MS_MAX, Math.max(DELAY_MS_MIN, delayMs));
  }

  /** Discards the buffered messages and switches to another view: `replace` empties or exchanges the file. */
  async reset(replace: () => Promise<void>): Promise<void> {
    this.#resets += 1;
    try {
      await this.#forgetGathered();
      await replace();
    } finally {
      this.#position = this.#options.view.position;
      this.#resets -= 1;
    }
  }

  async #forgetGathered(): Promise<void> {
    this.#messages = [];
    this.#position = this.#options.view.position;
    while (this.#writing !== undefined) await this.#writing;
    this.#flushTimer?.cancel();
    this.#flushTimer = undefined;
    this.#messages = [];
    this.#position = this.#options.view.position;
    this.#gathered.clear();
    this.transactions += 1;
    this.#incomplete.clear();
    this.#lastMessage = undefined;
    this.#failures = 0;
  }

  /** Writes the buffered messages and stops. */
  async close(): Promise<void> {
    this.#closing.abort();
    // Messages that arrived after the running transaction began are not part of it.
    await this.#writing;
    this.flush();
    await this.#writing;
  }

  /** One transaction. After a failure its messages are the first ones of the next. */
  async #write(): Promise<void> {
    if (!this.#isBehind()) return;
    const { view, clock, logger, written } = this.#options;
    const messages = this.#messages;
    const position = this.#position;
    this.#messages = [];
    this.#inTransaction = messages;
    this.#writingSinceMs = clock.monotonicMs();
    try {
      await view.apply({ messages, incomplete: this.#incomplete, ...position });
      this.#noteCost(messages.length);
      this.#inTransaction = [];
      this.transactions += 1;
      this.#failures = 0;
      for (const message of messages) {
        this.#incomplete.delete(message.sequence);
        if (this.#gathered.get(message.subject) === message) this.#gathered.delete(message.subject);
      }
      written(position.safe);
    } catch (error) {
      logger.error('the metadata view cannot be written', { reason: messageOf(error) });
      this.#failures += 1;
      this.#failure = messageOf(error);
      causeOfCommit(error).catch((cause: unknown) => (this.#failure = messageOf(cause)));
      this.#inTransaction = [];
      this.#messages = messages.concat(this.#messages);
      await clock.sleep(RETRY_MS, this.#closing.signal);
    }
  }

  #noteArrival(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#activeMs > PAUSE_MS && this.#writing === undefined)
      this.#flushMessages = FLUSH_MESSAGES_MIN;
    this.#activeMs = nowMs;
  }

  #noteCost(messages: number): void {
    this.#activeMs = this.#options.clock.monotonicMs();
    const durationMs = this.#activeMs - this.#writingSinceMs;
    this.#transactionMs += (durationMs - this.#transactionMs) / AVERAGED_TRANSACTIONS;
    const fitting = (messages * TRANSACTION_MS) / Math.max(1, durationMs);
    this.#flushMessages = Math.min(FLUSH_MESSAGES_MAX, Math.max(FLUSH_MESSAGES_MIN, fitting));
  }

  /** Whether the view lacks something that may be written now. */
  #isBehind(): boolean {
    const { applied, safe } = this.#options.view.position;
    if (this.#resets > 0 || this.#position.applied < applied) return false;
    return this.#position.applied > applied || this.#position.safe > safe;
  }
}
