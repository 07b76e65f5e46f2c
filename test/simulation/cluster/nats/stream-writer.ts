// Takes the messages that are published to a stream, for as long as this server leads it.

import { headerOf, notImplemented, refusal, type Message, type Refusal } from './message.ts';
import type { Operation } from './stream-copy.ts';
import type { StreamReplica } from './stream-replica.ts';

const BATCH_TIMEOUT_MS = 10_000;
const BATCH_MESSAGES_MAX = 1_000;
/** Any other header of JetStream would be ignored. */
const UNKNOWN_HEADER =
  /\n(Nats-(?!Msg-Id:|Batch-(Id|Sequence|Commit):|Expected-Last-(Sequence|Subject-Sequence(-Subject)?):)[\w-]+)/;

export class StreamWriter {
  readonly #replica: StreamReplica;
  readonly #subscriptions: (() => void)[];
  readonly #batches = new Map<string, { readonly messages: Message[]; readonly touchedMs: number }>();
  /** A stream without replicas stores one write at a time. The first of these is being stored. */
  readonly #queue: (readonly Message[])[] = [];

  constructor(replica: StreamReplica) {
    this.#replica = replica;
    this.#subscriptions = replica.copy.config.subjects.map((filter) =>
      replica.server.brokers.$G.subscribe(filter, (message) => this.#take(message)),
    );
  }

  close(): void {
    for (const end of this.#subscriptions) end();
  }

  /** Answers the waiting writes after a write error. */
  failed(): void {
    for (const messages of this.#queue.splice(0)) this.#write(messages);
  }

  #take(message: Message): void {
    const unknown = UNKNOWN_HEADER.exec(message.headers)?.[1];
    if (unknown !== undefined) notImplemented(`the header ${unknown}`);
    const id = headerOf(message, 'Nats-Batch-Id');
    const messages = id === '' ? [message] : this.#stage(id, message);
    if (messages === undefined) return;
    if (this.#replica.isReplicated) this.#write(messages);
    else if (this.#queue.push(messages) === 1) this.#writeQueued();
  }

  /** Returns the messages of the batch if this one commits it. */
  #stage(id: string, message: Message): Message[] | undefined {
    const { copy, server } = this.#replica;
    if (copy.config.allow_atomic !== true)
      return this.#refuse(message, refusal(10_174, 'atomic publish is disabled'));
    const staged = this.#batches.get(id);
    this.#batches.delete(id);
    const messages =
      staged !== undefined && server.nowMs - staged.touchedMs < BATCH_TIMEOUT_MS ? staged.messages : [];
    if (messages.push(message) !== Number(headerOf(message, 'Nats-Batch-Sequence')))
      return this.#refuse(message, refusal(10_176, 'atomic publish batch is incomplete'));
    if (messages.length > BATCH_MESSAGES_MAX)
      return this.#refuse(
        message,
        refusal(10_199, `atomic publish batch is too large: ${BATCH_MESSAGES_MAX}`),
      );
    if (headerOf(message, 'Nats-Batch-Commit') !== '') return messages;
    if (message.reply !== '') notImplemented('a reply to a message that does not commit its batch');
    this.#batches.set(id, { messages, touchedMs: server.nowMs });
    return undefined;
  }

  #writeQueued(): void {
    const next = (): void => {
      this.#queue.shift();
      this.#writeQueued();
    };
    while (this.#queue.length > 0 && !this.#write(this.#queue[0]!, next)) this.#queue.shift();
  }

  /** Returns false if the write was answered at once, and otherwise calls `done` when it has committed. */
  #write(batch: readonly Message[], done?: () => void): boolean {
    const { copy, raft, server } = this.#replica;
    const last = batch.at(-1)!;
    const atMs = Math.floor(server.process.nowMs());
    const error = this.#refusalOf(batch);
    // A stream without replicas checks the conditions before the message id.
    const isConflict = error?.err_code === 10_071 && !this.#replica.isReplicated;
    const known = isConflict ? undefined : copy.storedAs(headerOf(last, 'Nats-Msg-Id'), atMs);
    if (known !== undefined) this.#answer(last, { seq: known, duplicate: true });
    else if (error !== undefined) this.#refuse(last, error);
    if ((known ?? error) !== undefined) return false;
    const messages = batch.map(({ subject, headers, payload }) => ({ subject, headers, payload }));
    // A single server writes the messages of a batch one by one, so a power cut can separate them.
    const parts = server.conf.cluster === undefined ? messages.map((message) => [message]) : [messages];
    const operations = parts.map((part): Operation => ({ kind: 'append', messages: part, atMs }));
    const id = headerOf(last, 'Nats-Batch-Id');
    raft.propose(operations, (seq) => {
      this.#answer(last, id === '' ? { seq } : { seq, batch: id, count: batch.length });
      done?.();
    });
    return true;
  }

  #refusalOf(messages: readonly Message[]): Refusal | undefined {
    const { copy, raft, server } = this.#replica;
    if (raft.failure !== undefined) return refusal(10_077, raft.failure.message, 503);
    if (server.jetStream!.storedBytes > server.conf.storeBytesMax)
      return refusal(10_023, 'insufficient resources', 503);
    const underway = raft.underway.flatMap((operation) =>
      operation.kind === 'append' ? operation.messages : [],
    );
    const id = headerOf(messages.at(-1)!, 'Nats-Msg-Id');
    if (id !== '' && underway.some((other) => headerOf(other, 'Nats-Msg-Id') === id))
      return refusal(10_158, 'duplicate message id is in process', 409);
    return copy.refusalOf(messages, underway);
  }

  #refuse(message: Message, error: Refusal): undefined {
    this.#answer(message, { error, seq: 0 });
    return undefined;
  }

  #answer({ reply }: Message, body: object): void {
    this.#replica.server.brokers.$G.answer(reply, { stream: this.#replica.name, ...body });
  }
}
