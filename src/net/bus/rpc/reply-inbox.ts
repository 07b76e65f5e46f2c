// Receives the replies to all requests of a client on one subscription.
//
// The library's `request` allocates a timer, two promises and a random token for each call. Here a call is
// one map entry, and one periodic sweep enforces all timeouts.
//
// Invariants:
//   R1. An entry ends exactly once: its owner calls `forget`, or its listener receives a failure.
//   R2. When the connection is lost, every entry fails immediately, because its reply may have been lost.

import { InvalidArgumentError, type Msg, type MsgHdrs, type Subscription } from '@nats-io/transport-node';

import { invalidConfig, PredastoreError, wrapError } from '../../../base/core/errors.ts';
import { CALLS_PENDING_MAX } from '../../../base/core/limits.ts';
import { TransientMap } from '../../../base/core/transient.ts';
import { lagFree, type Clock, type TimeoutClock } from '../../../base/platform/clock.ts';
import type { Random } from '../../../base/platform/random.ts';
import { validationError } from '../../../contracts/s3-errors.ts';
import type { BusConnection } from '../connection.ts';
import { isLoginStreamSubject, isReplySubject } from '../body/body-stream.ts';
import { Sweep } from '../sweep.ts';
import { DECLINED_BODY, HEADER, parseObject, singleHeader } from './envelope.ts';

/** Aliases for modules that may not import the NATS library. */
export type BusMessage = Msg;
export type BusHeaders = MsgHdrs;

export interface ReplyListener {
  /** Replaces the timeout of the inbox for this call. */
  readonly silenceTimeoutMs?: number | undefined;
  /** Receives every message to this call's reply subject, including heartbeats and "no responders". */
  onMessage(msg: Msg): void;
  /** The server has dropped a message to `subject`, because this connection may not publish there. */
  onRefusedPublish?(subject: string): void;
  /** Called if no message arrives within the silence timeout, or if the request or the connection fails. */
  onFailure(error: Error): void;
}

interface PendingCall {
  readonly listener: ReplyListener;
  lastMessageMs: number;
}

const SWEEP_MS = 500;

export class ReplyInbox {
  readonly #connection: BusConnection;
  readonly #clock: TimeoutClock;
  readonly #silenceTimeoutMs: number;
  readonly #prefix: string;
  readonly #pending = new TransientMap<string, PendingCall>();
  readonly #sweep: Sweep;
  readonly #subscription: Subscription;
  readonly #stopListening: readonly (() => void)[];
  #refusal: PredastoreError | undefined;
  #lastId = 0;

  constructor(connection: BusConnection, clock: Clock, random: Random, silenceTimeoutMs: number) {
    this.#connection = connection;
    this.#clock = lagFree(clock);
    this.#silenceTimeoutMs = silenceTimeoutMs;
    this.#prefix = `${connection.inboxPrefix}.${random.bytes(12).toString('hex')}.`;
    this.#sweep = new Sweep(this.#clock, SWEEP_MS, (nowMs) => this.#expire(nowMs));
    this.#subscription = connection.subscribe(`${this.#prefix}*`, {
      onMessage: (msg) => this.#dispatch(msg),
      onError: (error) => this.#refuse(error),
    });
    this.#stopListening = [
      connection.onLost((error) => this.#failAll(error)),
      connection.onRefusedPublish((subject) => {
        for (const { listener } of [...this.#pending.values()]) listener.onRefusedPublish?.(subject);
      }),
    ];
  }

  /** Resolves when the server has taken the subscription; rejects when it has refused it. */
  async subscribed(): Promise<void> {
    // The flush fails if the server goes silent just now. The next server gets the subscription too.
    await this.#connection.nats.flush().catch(async () => {
      await this.#connection.whenConnected(this.#silenceTimeoutMs);
      await this.#connection.nats.flush();
    });
    if (this.#refusal !== undefined) throw this.#refusal;
  }

  /** Sends a request; what comes back goes to `listener` until `forget`. Returns the id of the entry. */
  send(subject: string, payload: Uint8Array | string, headers: MsgHdrs, listener: ReplyListener): string {
    if (!this.#connection.connected) throw new PredastoreError('peer-unreachable', 'not connected to NATS');
    if (this.#pending.size >= CALLS_PENDING_MAX) {
      throw new PredastoreError('overloaded', 'too many calls are waiting for a reply');
    }
    this.#lastId += 1;
    const id = this.#lastId.toString(36);
    this.#pending.set(id, { listener, lastMessageMs: this.#clock.monotonicMs() });
    this.#connection.outbox.post(() => this.#publish(id, subject, payload, headers));
    this.#sweep.start();
    return id;
  }

  /** What arrives for this call from now on is dropped. */
  forget(id: string): void {
    this.#pending.delete(id);
  }

  close(): void {
    for (const stop of this.#stopListening) stop();
    this.#subscription.unsubscribe();
    this.#failAll(new PredastoreError('store-closed', 'the client is closed'));
  }

  /** If the library refuses the message, its call fails. A call that was abandoned meanwhile is not sent. */
  #publish(id: string, subject: string, payload: Uint8Array | string, headers: MsgHdrs): void {
    const call = this.#pending.get(id);
    if (call === undefined) return;
    try {
      this.#connection.nats.publish(subject, payload, { reply: this.#prefix + id, headers });
    } catch (error) {
      this.#pending.delete(id);
      call.listener.onFailure(this.#refusalOf(error));
    }
  }

  #refusalOf(error: unknown): Error {
    if (!(error instanceof InvalidArgumentError && error.message.includes('max_payload')))
      return wrapError('peer-unreachable', 'a request could not be sent', error);
    const limit = `the ${this.#connection.maxPayloadBytes} bytes of a NATS message`;
    return validationError(`The parameters and options of the request exceed ${limit}. Shorten them.`);
  }

  /** Fails all pending calls at once, because no reply can reach them. */
  #refuse(error: Error): void {
    const { inboxPrefix } = this.#connection;
    const remedy =
      'Set inboxPrefix (NATS_INBOX_PREFIX) to the one that `predastore client-key` printed with this login';
    const message = `NATS does not let this login read replies below ${inboxPrefix}. ${remedy}`;
    this.#refusal = invalidConfig(message, error);
    this.#failAll(this.#refusal);
  }

  #dispatch(msg: Msg): void {
    if (msg.data.length === 0 && msg.headers?.get(HEADER.stream) === 'confirm') {
      if (isOfNode(msg.reply)) msg.respond();
      return;
    }
    const call = this.#pending.get(msg.subject.slice(this.#prefix.length));
    if (call === undefined) {
      this.#declineStream(msg);
      return;
    }
    call.lastMessageMs = this.#clock.monotonicMs();
    call.listener.onMessage(msg);
  }

  /** The caller has given up before this message, and the node would keep the stream that it names. */
  #declineStream({ headers }: Msg): void {
    const ack = parseObject(headers?.get(HEADER.body) ?? '')?.['ack'];
    if (isOfNode(ack)) this.#connection.publish(`${ack}.x`, DECLINED_BODY);
    const to = parseObject(headers?.get(HEADER.grant) ?? '')?.['to'];
    if (isOfNode(to))
      this.#connection.publish(to, DECLINED_BODY, { headers: singleHeader(HEADER.stream, 'abort') });
  }

  #expire(nowMs: number): boolean {
    for (const [id, call] of this.#pending) {
      const timeoutMs = call.listener.silenceTimeoutMs ?? this.#silenceTimeoutMs;
      if (nowMs - call.lastMessageMs < timeoutMs) continue;
      this.#pending.delete(id);
      const message = `no reply or heartbeat from the node for ${timeoutMs} ms`;
      call.listener.onFailure(new PredastoreError('peer-stalled', message));
    }
    return this.#pending.size > 0;
  }

  #failAll(error: PredastoreError): void {
    const calls = [...this.#pending.values()];
    this.#pending.clear();
    for (const call of calls) call.listener.onFailure(error);
  }
}

function isOfNode(subject: unknown): subject is string {
  return typeof subject === 'string' && (isReplySubject(subject) || isLoginStreamSubject(subject));
}
