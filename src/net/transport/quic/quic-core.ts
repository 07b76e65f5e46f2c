// Implements QuicLibrary with the native core. Commands ("orders") go to the core in batches, and events come
// back in batches. This module decides when to flush commands, and routes each event to its connection or
// pipe.
//
// Invariant:
//   Q1. When a connection ends, each of its pipes receives `failed` once and no further event.

import { lookup } from 'node:dns/promises';
import { isIP, isIPv6 } from 'node:net';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { TRANSPORT_CREDIT_BYTES, TRANSPORT_FRAME_BYTES_MAX } from '../../../base/core/limits.ts';
import { afterTurn } from '../../../base/platform/clock.ts';
import {
  QuicEvent,
  QuicOrder,
  QuicRole,
  type NativeCore,
  type QuicEndpoint,
} from '../../../base/native/addon.ts';
import type { NodeKey } from '../node-key.ts';
import { certifyForQuic, peerIdFromCertificate, type QuicCertificate } from './quic-identity.ts';
import type { QuicConnection, QuicLibrary, QuicLimits, QuicServer } from './quic-library.ts';
import type { RawPipe, RawSink } from '../framing/raw-pipe.ts';
import type { LookUp, PeerId, PublishedAnswer } from '../transport.ts';

/** Bytes that a writer may send to the core before it waits for a confirmation. */
const UNCONFIRMED_BYTES_MAX = 512 * 1024;
/** The same for frames. Credit already limits them, and each confirmation wakes two threads. */
const UNCONFIRMED_FRAME_BYTES_MAX = TRANSPORT_CREDIT_BYTES + TRANSPORT_FRAME_BYTES_MAX;
/** This many bytes in one direction mark a bulk transfer, which the endpoint's own thread handles. */
const HEAVY_BYTES = 160 * 1024;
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

/** Resolves a host name, because QUIC endpoints take only IP addresses. */
export async function resolveHost(host: string): Promise<string> {
  return isIP(host) === 0 ? (await lookup(host)).address : host;
}

/** Encodes the limits for the core. */
export function numbersOf(limits: QuicLimits): Buffer {
  const { idleTimeoutMs, keepAliveMs, streams, streamWindowBytes, connectionWindowBytes } = limits;
  const { socketBufferBytes, firstWindowBytes = connectionWindowBytes, isLossy = false } = limits;
  const windows = [streamWindowBytes, connectionWindowBytes, socketBufferBytes, firstWindowBytes];
  const { connections = 0xffff_ffff } = limits;
  const values = [idleTimeoutMs, keepAliveMs, streams, ...windows, Number(isLossy), connections];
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
   * system call.
   */
  order(order: number, connection: number, stream: number, ...bytes: readonly Uint8Array[]): void {
    this.#core.quicOrder(this.#handle, order, connection, stream, ...bytes);
    for (const part of bytes) this.#orderedBytes += part.length;
    this.#flushSoon();
    if (this.#orderedBytes >= FLUSH_BYTES) this.#flush();
  }

  /**
   * Called when a message is complete. The first one of an iteration is flushed as soon as the running code
   * returns, so that the peer can start working. Messages that the same code sends share its packet.
   */
  flushFirstMessage(): void {
    if (!this.#hasFlushedEarly) queueMicrotask(this.#flush);
    this.#hasFlushedEarly = true;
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

  #receive(id: number, stream: number, lengthBytes: number): void {
    for (let left = lengthBytes; left > 0; left -= PORTION_BYTES_MAX) {
      const portion = bodyBuffers.take(Math.min(left, PORTION_BYTES_MAX));
      this.#core.quicTake(this.#handle, portion);
      this.#connections.get(id)?.onEvent(QuicEvent.DATA, stream, portion);
    }
  }

  #adopt(id: number): CoreConnection {
    const connection = new CoreConnection(this, id);
    this.#connections.set(id, connection);
    return connection;
  }

  readonly #onEvent = (event: number, id: number, stream: number, payload?: Buffer | number): void => {
    if (typeof payload === 'number') {
      this.#receive(id, stream, payload);
      return;
    }
    switch (event) {
      case QuicEvent.CLOSED:
        this.#inbound.fail(new PredastoreError('peer-unreachable', 'the socket was closed'));
        this.#settleClosed();
        return;
      case QuicEvent.CONNECTED: {
        const isNew = !this.#connections.has(id);
        const connection = this.#connections.get(id) ?? this.#adopt(id);
        connection.prove(payload);
        if (isNew) this.#inbound.push(connection);
        return;
      }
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
  };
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
  readonly #lookups = new Map<number, Parameters<LookUp>[1]>();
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

  onEvent(event: number, stream: number, payload?: Buffer): void {
    if (event === QuicEvent.ACCEPTED) this.#inbound.push(this.#newPipe(stream));
    else if (event === QuicEvent.OPENED) this.#opened.push(this.#newPipe(stream));
    const pipe = this.#pipes.get(stream);
    if (pipe === undefined) return;
    switch (event) {
      case QuicEvent.DATA:
        if (payload !== undefined) pipe.receive(payload);
        return;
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

type PipeOrder = (order: number, ...bytes: readonly Uint8Array[]) => void;

export class CorePipe implements RawPipe {
  readonly #endpoint: CoreEndpoint;
  readonly #order: PipeOrder;
  /** Called when the pipe expects no further events. */
  readonly #release: () => void;
  #sink: RawSink | undefined;
  #unconfirmedBytes = 0;
  /**
   * The bytes transferred since the direction last changed: positive for sent ones, negative for received
   * ones.
   */
  #runBytes = 0;
  #waiting: ((error?: unknown) => void) | undefined;
  #isFinished = false;
  #hasEnded = false;
  /** What every write fails with, once the peer has stopped reading or the stream is dead. */
  #writeFailure: Error | undefined;
  /** Kept for a sink that starts later. */
  #failure: Error | undefined;

  constructor(endpoint: CoreEndpoint, order: PipeOrder, release: () => void) {
    this.#endpoint = endpoint;
    this.#order = order;
    this.#release = release;
  }

  start(sink: RawSink): void {
    this.#sink = sink;
    const failure = this.#failure;
    if (failure === undefined) this.#order(QuicOrder.READ);
    else queueMicrotask(() => sink.failed(failure));
  }

  /** Pauses reading until `resume`. A few more bytes may still be delivered. */
  pause(): void {
    this.#order(QuicOrder.PAUSE);
  }

  resume(): void {
    this.#order(QuicOrder.READ);
  }

  write(bytes: Uint8Array, done: (error?: unknown) => void): void {
    if (this.#send([bytes], UNCONFIRMED_BYTES_MAX, done)) queueMicrotask(done);
  }

  copy(parts: readonly Uint8Array[], isWhole: boolean, done: (error?: unknown) => void): boolean {
    const hasRoom = this.#send(parts, UNCONFIRMED_FRAME_BYTES_MAX, done);
    if (isWhole) this.#endpoint.flushFirstMessage();
    return hasRoom;
  }

  /** False: `done` is called when there is room again. */
  #send(parts: readonly Uint8Array[], unconfirmedBytesMax: number, done: (error?: unknown) => void): boolean {
    if (this.#writeFailure !== undefined) {
      queueMicrotask(() => done(this.#writeFailure));
      return false;
    }
    const bytes = parts.reduce((sum, part) => sum + part.length, 0);
    this.#unconfirmedBytes += bytes;
    this.#countBytes(bytes);
    const hasRoom = this.#unconfirmedBytes < unconfirmedBytesMax;
    this.#order(hasRoom ? QuicOrder.WRITE : QuicOrder.WRITE_AND_NOTIFY, ...parts);
    if (!hasRoom) this.#waiting = done;
    return hasRoom;
  }

  #countBytes(bytes: number): void {
    this.#runBytes = bytes * this.#runBytes > 0 ? this.#runBytes + bytes : bytes;
    if (Math.abs(this.#runBytes) >= HEAVY_BYTES) this.#endpoint.markBulkTransfer();
  }

  end(): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    this.#order(QuicOrder.FINISH);
    if (this.#hasEnded) this.#release();
  }

  destroy(): void {
    this.#order(this.#isFinished ? QuicOrder.STOP : QuicOrder.RESET);
    this.#release();
  }

  // --- What the connection reports ---

  receive(bytes: Buffer): void {
    this.#countBytes(-bytes.length);
    this.#sink?.receive(bytes);
  }

  ended(): void {
    this.#hasEnded = true;
    if (this.#isFinished) this.#release();
    this.#sink?.ended();
  }

  written(): void {
    const done = this.#waiting;
    this.#waiting = undefined;
    this.#unconfirmedBytes = 0;
    done?.();
  }

  /**
   * STOP_SENDING ends only our direction (RFC 9000 section 3.5): what the peer has sent is still delivered.
   */
  stopped(): void {
    this.#failWrites(new PredastoreError('peer-unreachable', 'the other end stopped reading the stream'));
  }

  fail(error: Error): void {
    this.#release();
    this.#failure = error;
    this.#failWrites(error);
    this.#sink?.failed(error);
  }

  #failWrites(error: Error): void {
    const done = this.#waiting;
    this.#waiting = undefined;
    this.#writeFailure = error;
    done?.(error);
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
