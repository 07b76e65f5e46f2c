// One ephemeral pull consumer on a stream, from its creation to its first failure.
//
// A session delivers messages in order and without loss, or it fails. Missed heartbeats, a gap in the
// delivery sequence, a deleted consumer and a lost server all end it, and the caller then opens a new
// session. The ordered consumer of nats.js is not used because it stalled for 29 s when its server was
// killed; a session fails after 2.5 s.
//
// Invariants:
//   1. At most two pulls are outstanding, so unread bytes stay below 2 × TAIL_PULL_BYTES.
//   2. Each message is returned once, in delivery order.

import { AckPolicy, DeliverPolicy, type ConsumerConfig } from '@nats-io/jetstream';
import { createInbox, type Msg, type Subscription } from '@nats-io/transport-node';
import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import { TAIL_PULL_BYTES, TAIL_PULL_MESSAGES } from '../../../base/core/limits.ts';
import { untilTickMs, type Clock, type Timer } from '../../../base/platform/clock.ts';
import { settled } from '../../../base/platform/task.ts';
import { slowServersOf } from './slow-servers.ts';
import type { StreamAdmin } from './stream-admin.ts';
import type { BusConnection } from '../connection.ts';
import {
  BATCH_ID_HEADER,
  CALLER_HEADER,
  MESSAGE_ID_HEADER,
  NOTE_HEADER,
  PAIR_ANNOUNCEMENT,
  PAIR_HEADER,
  WAS_ABSENT_HEADER,
} from './stream-client.ts';

const NANOS_PER_MS = 1_000_000;
const HEARTBEAT_MS = 1_000;
const CHECK_MS = HEARTBEAT_MS / 2;
/** Allows for two lost heartbeats, plus half an interval. */
const SILENT_CHECKS_MAX = 5;
const PULL_EXPIRY_MS = 30_000;
/** The server drops the consumer of a dead node by itself after this. */
const CONSUMER_IDLE_MS = 30_000;
/** With one slow server of three, all attempts land on it once in 243 times. */
const PLACEMENTS_MAX = 5;
const HEARTBEAT = 100;
/**
 * Statuses that end one pull without affecting the consumer. They report how much of the pull was not
 * delivered.
 */
const PULL_ENDED = /batch completed|maxbytes|request timeout/i;

export interface TailMessage {
  readonly subject: string;
  /** Empty for a tombstone. */
  readonly payload: Uint8Array;
  readonly sequence: number;
  /**
   * When the server stored it: milliseconds since 1970. Absent in messages that did not come from a server.
   */
  readonly storedMs?: number;
  /** `OutgoingMessage.note`, or empty. */
  readonly note?: string;
  /** `OutgoingMessage.caller`, or empty. */
  readonly caller?: string;
  /** The writer noted that no listing showed the record before. */
  readonly wasAbsent?: boolean;
  /** The next message is the other half of the same change (message-pairs.ts). */
  readonly beginsPair?: boolean;
  /** The id of the append or the batch; empty if the message has none. */
  readonly messageId?: string;
}

export interface SessionOptions {
  readonly connection: BusConnection;
  readonly admin: StreamAdmin;
  readonly clock: Clock;
  readonly stream: string;
  /** The subjects that the stream stores (`StreamState`). */
  readonly subjects: readonly string[];
  /** The subjects to deliver: one subject, or all below one (`….>`). */
  readonly filter: string;
  /** Unique name of the consumer. */
  readonly consumer: string;
  readonly startSequence: number;
}

export class StreamSession {
  /** Name of the server that has the consumer; undefined: there is only one. */
  readonly server: string | undefined;
  readonly #options: SessionOptions;
  readonly #inbox: string;
  readonly #pullSubject: string;
  #subscription: Subscription | undefined;
  #watchdog: Timer | undefined;
  #pending: Msg[] = [];
  #outstanding = 0;
  #delivered = 0;
  /** The sequence after the last message, unless that message announced a pair. */
  #unannounced = 0;
  #silentChecks = 0;
  #failure: PredastoreError | undefined;
  #wake: (() => void) | undefined;

  private constructor(options: SessionOptions, server: string | undefined) {
    this.server = server;
    this.#options = options;
    this.#inbox = createInbox(options.connection.inboxPrefix);
    this.#pullSubject = `$JS.API.CONSUMER.MSG.NEXT.${options.stream}.${options.consumer}`;
  }

  /** NATS places a consumer at random. One that lands on a slow server is replaced. */
  static async open(options: SessionOptions): Promise<StreamSession> {
    let session = await StreamSession.#create(options);
    for (let placements = 1; placements < PLACEMENTS_MAX && session.isOnSlowServer; placements += 1) {
      const consumer = `${options.consumer}-${placements}`;
      // NATS may also choose a server that is down. The slow consumer is better than none.
      const other = await StreamSession.#create({ ...options, consumer }).catch(() => undefined);
      if (other === undefined) break;
      settled(session.close(), 'it never rejects');
      session = other;
    }
    session.#listen();
    return session;
  }

  static async #create(options: SessionOptions): Promise<StreamSession> {
    const { cluster } = await options.admin.manager.consumers
      .add(options.stream, consumerConfig(options))
      .catch((error: unknown) => {
        throw wrapError('metadata-unavailable', `cannot create consumer ${options.consumer}`, error);
      });
    return new StreamSession(options, cluster?.leader);
  }

  get isOnSlowServer(): boolean {
    return this.server !== undefined && slowServersOf(this.#options.connection).has(this.server);
  }

  /** Whether `next` waits for the server. */
  get isAwaited(): boolean {
    return this.#wake !== undefined;
  }

  /**
   * Waits for at least one message; takes at most `limit`. Throws when the session can no longer be trusted.
   */
  async next(limit: number): Promise<readonly TailMessage[]> {
    while (this.#failure === undefined && this.#pending.length === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#failure !== undefined) throw this.#failure;
    const taken = this.#pending.splice(0, limit);
    this.#pull();
    return taken.map((message) => this.#inOrder(message));
  }

  /** Ends the session; a `next` that waits is rejected. */
  async close(): Promise<void> {
    this.#fail('session closed');
    this.#watchdog?.cancel();
    this.#subscription?.unsubscribe();
    const { admin, stream, consumer } = this.#options;
    try {
      await admin.manager.consumers.delete(stream, consumer);
    } catch {
      // The consumer or its server is gone. The server drops an unused consumer after CONSUMER_IDLE_MS.
    }
  }

  #listen(): void {
    this.#subscription = this.#options.connection.subscribe(this.#inbox, {
      onMessage: (message) => this.#onMessage(message),
      onError: (error) => this.#fail(`subscription: ${error.message}`),
    });
    this.#pull();
    this.#watch();
  }

  #onMessage(message: Msg): void {
    this.#silentChecks = 0;
    // Only status messages come without a reply subject; parsing the headers of every record would cost more
    // than the rest.
    if (message.reply === undefined || message.reply === '') {
      this.#onStatus(message);
      return;
    }
    this.#outstanding -= 1;
    this.#pending.push(message);
    this.#ring();
  }

  #onStatus(message: Msg): void {
    const code = message.headers?.code ?? 0;
    const description = message.headers?.description ?? '';
    if (code === HEARTBEAT) {
      // Without this check, a message lost on a route between servers would go unnoticed until the next one
      // arrives.
      const sent = Number(message.headers?.get('Nats-Last-Consumer') ?? 0);
      if (sent > this.#delivered + this.#pending.length) this.#fail('messages were lost in transit');
      return;
    }
    if (!PULL_ENDED.test(description)) {
      this.#fail(`consumer: ${code} ${description}`);
      return;
    }
    const undelivered = Number(message.headers?.get('Nats-Pending-Messages') ?? '0');
    this.#outstanding = Math.max(0, this.#outstanding - undelivered);
    this.#pull();
  }

  #pull(): void {
    if (this.#failure !== undefined || this.#pending.length > TAIL_PULL_MESSAGES) return;
    if (this.#outstanding > TAIL_PULL_MESSAGES / 2) return;
    const request = {
      batch: TAIL_PULL_MESSAGES,
      max_bytes: TAIL_PULL_BYTES,
      expires: PULL_EXPIRY_MS * NANOS_PER_MS,
      idle_heartbeat: HEARTBEAT_MS * NANOS_PER_MS,
    };
    this.#outstanding += TAIL_PULL_MESSAGES;
    try {
      this.#options.connection.nats.publish(this.#pullSubject, JSON.stringify(request), {
        reply: this.#inbox,
      });
    } catch (error) {
      this.#fail(`pull: ${String(error)}`);
    }
  }

  /**
   * Counts checks instead of time, so a stall of the event loop counts only once. A timer of `lagFree` would
   * keep that clock ticking 40 times a second for as long as the node runs.
   */
  #watch(): void {
    const { clock } = this.#options;
    this.#watchdog = clock.after(untilTickMs(clock, CHECK_MS), () => {
      if (this.#failure !== undefined) return;
      // If messages are queued, this process is the slow side and pulls may be paused, so silence does not
      // count.
      this.#silentChecks = this.#pending.length > 0 ? 0 : this.#silentChecks + 1;
      if (this.#silentChecks > SILENT_CHECKS_MAX) this.#fail('heartbeats missed');
      else this.#watch();
    });
  }

  #inOrder(message: Msg): TailMessage {
    const info = parseDelivery(message.reply ?? '');
    this.#delivered += 1;
    if (info.deliverySequence !== this.#delivered) {
      const problem = `delivery ${info.deliverySequence} arrived, expected ${this.#delivered}`;
      throw new PredastoreError('metadata-unavailable', problem);
    }
    const { data } = message;
    const beginsPair =
      info.streamSequence !== this.#unannounced && message.headers?.has(PAIR_HEADER) === true;
    this.#unannounced = data.length === 1 && data[0] === PAIR_ANNOUNCEMENT ? 0 : info.streamSequence + 1;
    return new DeliveredMessage(message, info, beginsPair);
  }

  #fail(reason: string): void {
    this.#failure ??= new PredastoreError('metadata-unavailable', reason);
    this.#ring();
  }

  #ring(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }
}

/** Parses its headers lazily, because that is the most expensive part of a delivery. */
class DeliveredMessage implements TailMessage {
  readonly subject: string;
  readonly payload: Uint8Array;
  readonly sequence: number;
  readonly storedMs: number;
  readonly beginsPair: boolean;
  readonly #message: Msg;

  constructor(message: Msg, { streamSequence, storedMs }: Delivery, beginsPair: boolean) {
    this.subject = message.subject;
    this.payload = message.data;
    this.sequence = streamSequence;
    this.storedMs = storedMs;
    this.beginsPair = beginsPair;
    this.#message = message;
  }

  get note(): string {
    return this.#message.headers?.get(NOTE_HEADER) ?? '';
  }

  get caller(): string {
    return this.#message.headers?.get(CALLER_HEADER) ?? '';
  }

  get wasAbsent(): boolean {
    return this.#message.headers?.has(WAS_ABSENT_HEADER) === true;
  }

  get messageId(): string {
    const { headers } = this.#message;
    const isBatch = headers?.has(BATCH_ID_HEADER) === true;
    return headers?.get(isBatch ? BATCH_ID_HEADER : MESSAGE_ID_HEADER) ?? '';
  }
}

/**
 * Reads the sequences out of an acknowledgement subject: `$JS.ACK.<stream>.<consumer>.<count>.<stream
 * seq>.<delivery seq>.<time>.<pending>`; since 2.14 with `<domain>.<account>` before the stream and possibly
 * a token at the end.
 */
export function parseDelivery(reply: string): Delivery {
  const tokens = reply.split('.');
  const shift = tokens.length === 9 ? 0 : 2;
  const streamSequence = Number(tokens[shift + 5]);
  const deliverySequence = Number(tokens[shift + 6]);
  if (!Number.isSafeInteger(streamSequence) || !Number.isSafeInteger(deliverySequence)) {
    throw new PredastoreError('metadata-unavailable', `not a JetStream delivery: ${reply}`);
  }
  // Nanoseconds exceed the precision of a number, so the last six digits are dropped to get milliseconds.
  return { streamSequence, deliverySequence, storedMs: Number(tokens[shift + 7]?.slice(0, -6)) };
}

interface Delivery {
  readonly streamSequence: number;
  readonly deliverySequence: number;
  readonly storedMs: number;
}

function consumerConfig(options: SessionOptions): Partial<ConsumerConfig> {
  const { subjects, filter } = options;
  return {
    name: options.consumer,
    ...(isWhole(subjects, filter) ? {} : { filter_subject: filter }),
    ack_policy: AckPolicy.None,
    mem_storage: true,
    num_replicas: 1,
    inactive_threshold: CONSUMER_IDLE_MS * NANOS_PER_MS,
    deliver_policy: DeliverPolicy.StartSequence,
    opt_start_seq: options.startSequence,
  };
}

/**
 * Whether a filter matches the whole stream. Such a filter is omitted, because the server would count the
 * matching messages one by one and store nothing meanwhile (9 to 16 s for five million messages, against 73
 * ms without the filter).
 */
function isWhole(subjects: readonly string[], filter: string): boolean {
  const below = filter.endsWith('.>') ? filter.slice(0, -1) : undefined;
  const isWanted = (subject: string): boolean =>
    subject === filter || (below !== undefined && subject.startsWith(below));
  return subjects.length > 0 && subjects.every(isWanted);
}
