// The NATS connection that carries the body streams of a client or a node. It has one wildcard subscription,
// routes each message to its stream by id, and allocates the streams' flow-control windows.
//
// Invariants:
//   K1. The windows of all incoming streams together stay well below the size at which a NATS server
//       disconnects a slow consumer. A node limits the windows of outgoing bodies in the same way, because it
//       holds their chunks in memory. A client's uploads are limited by the nodes' grants. No stream waits
//       for the window of another.
//   K2. A message for an unknown stream is answered with an abort, which stops replays and late chunks.
//   K3. When the connection is lost, every stream on it fails.
//   K4. On a node's link for logins, the id of a stream begins with its login, which alone may publish there.
//       Such a stream accepts only subjects in the inbox of that login. Whatever no window limits waits in
//       the queue of its account (logins/login-queues.ts).

import type { Msg, MsgHdrs } from '@nats-io/transport-node';

import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import { lagFree, type TimeoutClock } from '../../../base/platform/clock.ts';
import type { ChunkPiece } from './chunk-filter.ts';
import { ChunkWire } from './chunk-wire.ts';
import type { BusConnection, Bus } from '../connection.ts';
import {
  isImportedReply,
  isLoginStreamSubject,
  isReplySubject,
  shapeFor,
  UNKNOWN_STREAM,
  type LinkedStream,
  type WindowShape,
} from './body-stream.ts';
import { LOGIN_STREAMS } from '../logins/login-subjects.ts';
import { HEADER, errorPayload, singleHeader } from '../rpc/envelope.ts';
import { SendPaths } from './send-paths.ts';
import { StreamWindows } from './stream-windows.ts';
import { Sweep } from '../sweep.ts';

const TICK_MS = 500;
const RECONNECT_TIMEOUT_MS = 2_000;

export type ReceiverLink = Pick<BulkLink, 'clock' | 'add' | 'remove' | 'publish'>;

/** An opened bulk connection. */
export class BulkLink {
  readonly clock: TimeoutClock;
  readonly receiving = new StreamWindows();
  /** The windows of reply bodies. A body counts from its offer, because it already holds its source open. */
  readonly offering = new StreamWindows();
  readonly paths: SendPaths;
  readonly #connection: BusConnection;
  readonly #wire: ChunkWire;
  readonly #base: string;
  readonly #streams = new Map<string, LinkedStream>();
  readonly #sweep: Sweep;
  /** Set when the subscription has ended, for example because a permission was revoked. */
  #subscriptionError: PredastoreError | undefined;
  #lastId = 0;
  #whenIdle: (() => void)[] = [];

  private constructor(connection: BusConnection, wire: ChunkWire, clock: TimeoutClock) {
    this.#connection = connection;
    this.#wire = wire;
    this.#base = wire.base;
    this.clock = clock;
    this.paths = new SendPaths(clock);
    wire.onPiece = (piece) => this.#takePiece(piece);
    if (wire.idTokens > 1) wire.isWanted = (subject) => this.#streams.has(subject.slice(this.#base.length));
    this.#sweep = new Sweep(clock, TICK_MS, (nowMs) => this.#tick(nowMs));
    connection.onLost((error) => this.abortAll(error));
  }

  /** Opens a connection whose streams live under `<prefix>.<random>.`. */
  static async open(bus: Bus, prefix: string): Promise<BulkLink> {
    const base = `${prefix}.${bus.random.bytes(12).toString('hex')}.`;
    const wire = new ChunkWire(base, base.startsWith(`${LOGIN_STREAMS}.`) ? 2 : 1);
    const connection = await bus.openBulk(wire);
    const link = new BulkLink(connection, wire, lagFree(bus.clock));
    connection.subscribe(`${base}>`, {
      onMessage: (msg) => link.#dispatch(msg),
      onError: (error) => link.#failSubscription(error),
    });
    // The server must know the subscription before a subject below it is announced.
    await connection.nats.flush().catch(async (error: unknown) => {
      await connection.close();
      throw wrapError('peer-unreachable', 'the connection for bodies was lost', error);
    });
    await link.check();
    return link;
  }

  get shape(): WindowShape {
    return shapeFor(this.#connection.maxPayloadBytes);
  }

  whenConnected(): Promise<void> {
    return this.#connection.whenConnected(RECONNECT_TIMEOUT_MS);
  }

  /**
   * If the link's subscription has ended, closes the connection and throws. The caller must open a new link.
   */
  async check(): Promise<void> {
    if (this.#subscriptionError === undefined) return;
    await this.#connection.close();
    throw this.#subscriptionError;
  }

  get streams(): number {
    return this.#streams.size;
  }

  /** Registers a stream and returns its subject. */
  add(stream: LinkedStream, login?: string): string {
    if (this.#subscriptionError !== undefined) throw this.#subscriptionError;
    if (!this.#connection.connected) throw new PredastoreError('peer-unreachable', 'not connected to NATS');
    this.#lastId += 1;
    const id = (login === undefined ? '' : `${login}.`) + this.#lastId.toString(36);
    this.#streams.set(id, stream);
    this.#sweep.start();
    return this.#base + id;
  }

  /** Whether the peer that writes to our subject `own` may have us publish to `subject`. */
  isPeerSubject(own: string, subject: string | undefined): subject is string {
    if (this.#connection.login !== undefined) return isLoginStreamSubject(subject);
    if (subject !== undefined && !this.#connection.allowsReplyTo(subject)) return false;
    const isForLogins = this.#wire.idTokens > 1;
    return isReplySubject(subject, isForLogins ? this.#loginOf(own) : undefined);
  }

  #loginOf(own: string): string {
    return own.slice(this.#base.length).split('.', 1)[0] ?? '';
  }

  remove(subject: string): void {
    this.#streams.delete(subject.slice(this.#base.length));
    if (this.#streams.size > 0) return;
    for (const resolve of this.#whenIdle.splice(0)) resolve();
  }

  /** Resolves when no stream is left. */
  idle(): Promise<void> {
    if (this.#streams.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenIdle.push(resolve));
  }

  publish(
    subject: string,
    payload: Uint8Array | string,
    options: { reply?: string; headers?: MsgHdrs } = {},
  ): void {
    if (this.#connection.connected) this.#connection.nats.publish(subject, payload, options);
  }

  /** Sends one chunk, whose memory the caller must not use again. */
  sendChunk(subject: string, reply: string, bytes: Uint8Array): void {
    if (!this.#connection.connected) return;
    if (!this.#wire.send(subject, reply, bytes)) this.#connection.nats.publish(subject, bytes, { reply });
  }

  /** Sends a ping, in order with the chunks. */
  sendPing(subject: string, reply: string): void {
    if (!this.#connection.connected) return;
    if (isImportedReply(subject) || !this.#wire.sendPing(subject, reply))
      this.publish(subject, '', { reply, headers: singleHeader(HEADER.stream, 'ping') });
  }

  #dispatch(msg: Msg): void {
    const path = msg.subject.slice(this.#base.length);
    const dot = path.indexOf('.', this.#wire.idTokens > 1 ? path.indexOf('.') + 1 : 0);
    const id = dot < 0 ? path : path.slice(0, dot);
    const tail = dot < 0 ? undefined : path.slice(dot + 1);
    const stream = this.#streams.get(id);
    if (stream === undefined) this.#refuse(msg, tail);
    else stream.onMessage(msg, tail);
  }

  #takePiece(piece: ChunkPiece): void {
    const stream = this.#streams.get(piece.subject.slice(this.#base.length));
    if (stream !== undefined) stream.onPiece(piece);
    else if (piece.isFirst) this.#refuse(piece, undefined);
  }

  #refuse(
    msg: { readonly subject: string; readonly reply?: string | undefined },
    tail: string | undefined,
  ): void {
    const { reply } = msg;
    if (!this.isPeerSubject(msg.subject, reply)) return;
    const payload = errorPayload(UNKNOWN_STREAM);
    if (tail === undefined) {
      // A sender: its reply subject is `<ack>.<something>`.
      const end = reply.lastIndexOf('.');
      if (end > 0) this.publish(`${reply.slice(0, end)}.x`, payload);
    } else {
      // The peer is a receiver that starts or probes a stream. Its reply subject is its data subject.
      this.publish(reply, payload, { headers: singleHeader(HEADER.stream, 'abort') });
    }
  }

  #failSubscription(cause: Error): void {
    this.#subscriptionError = new PredastoreError(
      'peer-unreachable',
      'NATS ended the subscription for body streams; check the permissions of this NATS user',
      cause,
    );
    this.abortAll(this.#subscriptionError);
  }

  #tick(nowMs: number): boolean {
    for (const stream of [...this.#streams.values()]) stream.onTick(nowMs);
    return this.#streams.size > 0;
  }

  /** Fails every stream. */
  abortAll(error: PredastoreError): void {
    for (const stream of [...this.#streams.values()]) stream.onLost(error);
  }
}

/** Opens the link on first use. If that fails, the next caller tries again. */
export class LazyBulkLink {
  readonly #bus: Bus;
  readonly #prefix: string;
  #opening: Promise<BulkLink> | undefined;
  #link: BulkLink | undefined;

  constructor(bus: Bus, prefix: string) {
    this.#bus = bus;
    this.#prefix = prefix;
  }

  /** The link, if it was ever opened. */
  get opened(): BulkLink | undefined {
    return this.#link;
  }

  /**
   * After a server failure, this connection may reconnect slightly later than the control connection, so this
   * waits briefly for it.
   */
  async get(): Promise<BulkLink> {
    this.#opening ??= this.#open();
    const link = await this.#opening;
    try {
      await link.check();
    } catch (error) {
      this.#opening = undefined;
      throw error;
    }
    await link.whenConnected();
    return link;
  }

  async #open(): Promise<BulkLink> {
    try {
      this.#link = await BulkLink.open(this.#bus, this.#prefix);
      return this.#link;
    } catch (error) {
      this.#opening = undefined;
      throw error;
    }
  }
}
