// Implements QuicLibrary with the native core. Commands ("orders") go to the core in batches, and events come
// back in batches. This module decides when to flush commands, and routes each event to its connection or
// pipe.
//
// Invariant:
//   Q1. When a connection ends, each of its pipes receives `failed` once and no further event.

import { isIPv6 } from 'node:net';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { TRANSPORT_FRAME_BYTES_MAX } from '../../../base/core/limits.ts';
import { TransientMap } from '../../../base/core/transient.ts';
import { afterTurn } from '../../../base/platform/clock.ts';
import {
  QuicEvent,
  QuicOrder,
  QuicRole,
  type NativeCore,
  type QuicEndpoint,
} from '../../../base/native/addon.ts';
import type { NodeKey } from '../node-key.ts';
import { CorePipe, type PipeOrder } from './core-pipe.ts';
import { LentBuffers } from './lent-buffers.ts';
import { certifyForQuic, peerIdFromCertificate, type QuicCertificate } from './quic-identity.ts';
import type { QuicConnection, QuicLibrary, QuicLimits, QuicServer } from './quic-library.ts';
import type { LookUp, PeerId, PublishedAnswer } from '../transport.ts';

/** This many queued bytes are flushed without waiting for the end of the event loop iteration. */
const FLUSH_BYTES = 256 * 1024;
/** The most received bytes that are delivered in one buffer: four of the largest frames, with headers. */
const PORTION_BYTES_MAX = 4 * TRANSPORT_FRAME_BYTES_MAX + 1024;
const NOTHING = new Uint8Array(0);

export class CoreQuic implements QuicLibrary {
  readonly #core: NativeCore;
  readonly #nodeKey: NodeKey;
  readonly #numbers: Buffer;
  readonly #clients = new Map<string, CoreEndpoint>();
  #certificate: Promise<QuicCertificate> | undefined;

  constructor(core: NativeCore, nodeKey: NodeKey, limits: QuicLimits) {
    this.#core = core;
    this.#nodeKey = nodeKey;
    this.#numbers = numbersOf(limits);
  }

  async listen(ip: string, port: number): Promise<QuicServer> {
    const role = QuicRole.LISTENING_MEMBER;
    return new CoreEndpoint(this.#core, await this.#certify(), this.#numbers, { ip, port, role });
  }

  async dial(ip: string, port: number): Promise<QuicConnection> {
    const certificate = await this.#certify();
    const any = isIPv6(ip) ? '::' : '0.0.0.0';
    let client = this.#clients.get(any);
    if (client === undefined) {
      client = new CoreEndpoint(this.#core, certificate, this.#numbers, { ip: any, role: QuicRole.MEMBER });
      this.#clients.set(any, client);
    }
    return await client.dial(ip, port);
  }

  async close(): Promise<void> {
    const clients = [...this.#clients.values()];
    this.#clients.clear();
    await Promise.all(clients.map((client) => client.abort()));
  }

  #certify(): Promise<QuicCertificate> {
    this.#certificate ??= certifyForQuic(this.#nodeKey);
    return this.#certificate;
  }
}

/** Encodes the limits for the core. */
export function numbersOf(limits: QuicLimits): Buffer {
  const { idleTimeoutMs, keepAliveMs, streams, streamWindowBytes, connectionWindowBytes } = limits;
  const { socketBufferBytes, firstWindowBytes = connectionWindowBytes } = limits;
  const windows = [streamWindowBytes, connectionWindowBytes, socketBufferBytes, firstWindowBytes];
  const { connections = 0xffff_ffff } = limits;
  const values = [idleTimeoutMs, keepAliveMs, streams, ...windows, connections];
  const numbers = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) numbers.writeUInt32BE(value, 4 * at);
  return numbers;
}

interface EndpointPlace {
  readonly ip: string;
  /** Absent: any. */
  readonly port?: number;
  /** One of QuicRole. */
  readonly role: number;
  /** The application protocol of a host or a visitor. */
  readonly alpn?: string;
}

export class CoreEndpoint implements QuicServer {
  readonly lent = new LentBuffers((buffer) =>
    this.#core.quicOrder(this.#handle, QuicOrder.STOCK, 0, 0, [buffer]),
  );
  readonly #core: NativeCore;
  readonly #handle: QuicEndpoint;
  readonly #connections = new Map<number, CoreConnection>();
  readonly #inbound = new Queue<CoreConnection>();
  readonly #closed: Promise<void>;
  #settleClosed: () => void = () => {};
  /** State that lasts for one iteration of the event loop. */
  #isEndAwaited = false;
  #hasFlushedEarly = false;
  /** Whether commands were queued since the last flush. */
  #hasOrders = false;
  #isHeavy = false;
  #orderedBytes = 0;
  /** Has the bytes of the next PAYLOAD event. */
  #filled: Uint8Array | undefined;

  constructor(
    core: NativeCore,
    { certificate, key }: QuicCertificate,
    numbers: Buffer,
    { ip, port = 0, role, alpn = '' }: EndpointPlace,
  ) {
    this.#core = core;
    this.#closed = new Promise((resolve) => (this.#settleClosed = resolve));
    this.#handle = core.quicOpen(this.#onEvent, certificate, key, numbers, ip, port, role, alpn);
  }

  get port(): number {
    return this.#core.quicPort(this.#handle);
  }

  inboundConnection(): Promise<CoreConnection> {
    return this.#inbound.shift();
  }

  /** Sets the certificate for new connections. */
  secure({ certificate, key }: QuicCertificate): void {
    this.#core.quicSecure(this.#handle, certificate, key);
  }

  publish(published: PublishedAnswer | undefined): void {
    this.#core.quicPublish(this.#handle, published?.question ?? NOTHING, published?.answer ?? NOTHING);
  }

  /** Cluster members are verified by their identity, so they need no `name`. */
  async dial(ip: string, port: number, name = 'l'): Promise<CoreConnection> {
    const id = this.#core.quicConnect(this.#handle, ip, port, name);
    const connection = this.#adopt(id);
    await connection.connected;
    return connection;
  }

  async abort(): Promise<void> {
    // Commands that were queued earlier must be sent first.
    this.#flush();
    this.order(QuicOrder.CLOSE, 0, 0);
    await this.#closed;
  }

  /**
   * Queues a command. Those of one event loop iteration are flushed together, so they share packets and a
   * system call. Returns the ticket of a buffer that the command lends.
   */
  order(order: number, connection: number, stream: number, ...bytes: readonly Uint8Array[]): number {
    const ticket = this.#core.quicOrder(this.#handle, order, connection, stream, bytes);
    for (const part of bytes) this.#orderedBytes += part.length;
    this.#flushSoon();
    if (this.#orderedBytes >= FLUSH_BYTES) this.#flushAfterRunningCode();
    return ticket;
  }

  /**
   * Called when a message is complete. The first one of an iteration is flushed as soon as the running code
   * returns, so that the peer can start working. Messages that the same code sends share its packet.
   */
  flushFirstMessage(): void {
    if (!this.#hasFlushedEarly) this.#flushAfterRunningCode();
    this.#hasFlushedEarly = true;
  }

  #flushAfterRunningCode(): void {
    this.#orderedBytes = 0;
    queueMicrotask(this.#flush);
  }

  /** Called when a stream carries a large body. */
  markBulkTransfer(): void {
    this.#isHeavy = true;
    this.#flushSoon();
  }

  #flushSoon(): void {
    this.#hasOrders = true;
    if (!this.#isEndAwaited) afterTurn(this.#endTurn);
    this.#isEndAwaited = true;
  }

  readonly #endTurn = (): void => {
    this.#isEndAwaited = false;
    this.#hasFlushedEarly = false;
    this.#flush();
  };

  readonly #flush = (): void => {
    if (this.#hasOrders) this.#core.quicFlush(this.#handle, this.#isHeavy ? 1 : 0);
    this.#hasOrders = false;
    this.#isHeavy = false;
    this.#orderedBytes = 0;
  };

  #receive(pipe: CorePipe | undefined, lengthBytes: number): void {
    for (let left = lengthBytes; left > 0; left -= PORTION_BYTES_MAX)
      pipe?.receive(this.#fetch(Math.min(left, PORTION_BYTES_MAX)));
  }

  #receivePayload(pipe: CorePipe | undefined, lengthBytes: number): void {
    const piece = this.#filled?.subarray(0, lengthBytes) ?? this.#fetch(lengthBytes);
    this.#filled = undefined;
    this.lent.restock(lengthBytes);
    if (pipe === undefined) bodyBuffers.give(piece);
    else pipe.receivePayload(piece);
  }

  /** Copies the next bytes of the current event. */
  #fetch(lengthBytes: number): Buffer {
    const bytes = bodyBuffers.take(lengthBytes);
    this.#core.quicTake(this.#handle, bytes);
    return bytes;
  }

  #adopt(id: number): CoreConnection {
    const connection = new CoreConnection(this, id);
    this.#connections.set(id, connection);
    return connection;
  }

  readonly #onEvent = (event: number, id: number, stream: number, payload?: Buffer | number): void => {
    if (typeof payload !== 'number') {
      this.#onOtherEvent(event, id, stream, payload);
      return;
    }
    const pipe = this.#connections.get(id)?.pipe(stream);
    if (event === QuicEvent.PAYLOAD) this.#receivePayload(pipe, payload);
    else this.#receive(pipe, payload);
  };

  #onOtherEvent(event: number, id: number, stream: number, payload: Buffer | undefined): void {
    switch (event) {
      case QuicEvent.FILLED:
        this.#filled = this.lent.end(id);
        return;
      case QuicEvent.RETURNED:
        bodyBuffers.give(this.lent.end(id));
        return;
      case QuicEvent.CLOSED:
        this.#inbound.fail(new PredastoreError('peer-unreachable', 'the socket was closed'));
        this.#settleClosed();
        return;
      case QuicEvent.CONNECTED:
        this.#connected(id, payload);
        return;
      case QuicEvent.LOST:
        this.#connections.get(id)?.lose(payload);
        this.#connections.delete(id);
        return;
      case QuicEvent.ANSWERED:
        this.#connections.get(id)?.answered(stream, payload);
        return;
      default:
        this.#connections.get(id)?.onEvent(event, stream);
    }
  }

  #connected(id: number, proof: Buffer | undefined): void {
    const isNew = !this.#connections.has(id);
    const connection = this.#connections.get(id) ?? this.#adopt(id);
    connection.prove(proof);
    if (isNew) this.#inbound.push(connection);
  }
}

export class CoreConnection implements QuicConnection {
  /** Rejects when the handshake fails. */
  readonly connected: Promise<void>;
  readonly #endpoint: CoreEndpoint;
  readonly #id: number;
  readonly #pipes = new Map<number, CorePipe>();
  readonly #inbound = new Queue<CorePipe>();
  readonly #opened = new Queue<CorePipe>();
  /** By number. No number is used twice, so a late answer cannot be taken for that of a later lookup. */
  readonly #lookups = new TransientMap<number, Parameters<LookUp>[1]>();
  #lookupCount = 0;
  readonly #closed: Promise<void>;
  #settleClosed: () => void = () => {};
  #settleConnected: (failure?: Error) => void = () => {};
  #proof: Buffer = Buffer.alloc(0);

  constructor(endpoint: CoreEndpoint, id: number) {
    this.#endpoint = endpoint;
    this.#id = id;
    this.#closed = new Promise((resolve) => (this.#settleClosed = resolve));
    this.connected = new Promise((resolve, reject) => {
      this.#settleConnected = (failure) => (failure === undefined ? resolve() : reject(failure));
    });
  }

  peer(): PeerId {
    return peerIdFromCertificate(this.#proof);
  }

  /** The address and port of a client without a certificate. */
  get visitor(): readonly [string, number] {
    const [address = '', port] = this.#proof.toString().split(' ');
    return [address, Number(port)];
  }

  inboundPipe(): Promise<CorePipe> {
    return this.#inbound.shift();
  }

  outboundPipe(): Promise<CorePipe> {
    this.#endpoint.order(QuicOrder.OPEN, this.#id, 0);
    return this.#opened.shift();
  }

  readonly lookUp: LookUp = (question, onAnswer) => {
    const number = (this.#lookupCount += 1);
    this.#lookups.set(number, onAnswer);
    this.#endpoint.order(QuicOrder.LOOK_UP, this.#id, number, question);
    this.#endpoint.flushFirstMessage();
    return () => void this.#lookups.delete(number);
  };

  allowLookups(): void {
    this.#endpoint.order(QuicOrder.ALLOW_LOOKUPS, this.#id, 0);
  }

  answered(number: number, answer: Buffer | undefined): void {
    const onAnswer = this.#lookups.get(number);
    this.#lookups.delete(number);
    onAnswer?.(answer?.length === 0 ? undefined : answer);
  }

  abort(): void {
    this.#endpoint.order(QuicOrder.DISCONNECT, this.#id, 0);
  }

  closed(): Promise<void> {
    return this.#closed;
  }

  prove(proof: Buffer | undefined): void {
    if (proof !== undefined) this.#proof = proof;
    this.#settleConnected();
  }

  lose(reason: Buffer | undefined): void {
    const error = new PredastoreError('peer-unreachable', `QUIC: ${reason?.toString() ?? 'closed'}`);
    this.#settleConnected(error);
    this.#inbound.fail(error);
    this.#opened.fail(error);
    for (const pipe of this.#pipes.values()) pipe.fail(error);
    this.#pipes.clear();
    this.#settleClosed();
  }

  pipe(stream: number): CorePipe | undefined {
    return this.#pipes.get(stream);
  }

  onEvent(event: number, stream: number): void {
    if (event === QuicEvent.ACCEPTED) this.#inbound.push(this.#newPipe(stream));
    else if (event === QuicEvent.OPENED) this.#opened.push(this.#newPipe(stream));
    const pipe = this.#pipes.get(stream);
    if (pipe === undefined) return;
    switch (event) {
      case QuicEvent.ENDED:
        pipe.ended();
        return;
      case QuicEvent.WRITTEN:
        pipe.written();
        return;
      case QuicEvent.STOPPED:
        pipe.stopped();
        return;
      case QuicEvent.FAILED:
        pipe.fail(new PredastoreError('peer-unreachable', 'the QUIC stream was aborted'));
    }
  }

  #newPipe(stream: number): CorePipe {
    const order: PipeOrder = (what, ...bytes) => this.#endpoint.order(what, this.#id, stream, ...bytes);
    const pipe = new CorePipe(this.#endpoint, order, () => this.#pipes.delete(stream));
    this.#pipes.set(stream, pipe);
    return pipe;
  }
}

interface Waiter<T> {
  readonly resolve: (item: T) => void;
  readonly reject: (error: Error) => void;
}

/** An unbounded asynchronous FIFO queue: `shift` waits until an item arrives or the queue fails. */
class Queue<T> {
  readonly #items: T[] = [];
  readonly #waiters: Waiter<T>[] = [];
  #failure: Error | undefined;

  push(item: T): void {
    const waiter = this.#waiters.shift();
    if (waiter === undefined) this.#items.push(item);
    else waiter.resolve(item);
  }

  /** Resolves with the next item, or rejects if the queue has failed. */
  shift(): Promise<T> {
    const item = this.#items.shift();
    if (item !== undefined) return Promise.resolve(item);
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  /** Nothing more will come. */
  fail(error: Error): void {
    this.#failure ??= error;
    for (const waiter of this.#waiters.splice(0)) waiter.reject(error);
  }
}
