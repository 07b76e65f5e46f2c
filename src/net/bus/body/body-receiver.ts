// The receiving end of a body stream, read as an async iterable. body-stream.ts describes the protocol.
//
// Invariants:
//   R1. The iteration delivers every chunk exactly once and in order, or it throws.
//   R2. The receiver buffers at most one window of chunks. It aborts a sender that overruns the window.
//   R3. A chunk counts as consumed when the reader asks for the next one. The receiver acknowledges when a
//       quarter of the window is consumed, or shortly after its queue runs empty.
//   R4. A reader that stops early (`return()`) stops the sender. While the reader waits, a disconnected
//       sender is detected within seconds, and an idle one after BODY_IDLE_TIMEOUT_MS.
//   R5. The pieces of a chunk are copied into one buffer, because the connection reuses their memory.

import type { Msg, MsgHdrs } from '@nats-io/transport-node';

import type { DigestClaim } from '../../../base/core/body.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { BODY_IDLE_TIMEOUT_MS, STREAM_PROGRESS_TIMEOUT_MS } from '../../../base/core/limits.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import type { Timer } from '../../../base/platform/clock.ts';
import type { ReceiverLink } from './bulk-link.ts';
import type { ChunkPiece } from './chunk-filter.ts';
import {
  PROBE_AFTER_MS,
  isNoResponders,
  readAbort,
  pieceOf,
  type LinkedStream,
  type WindowShape,
} from './body-stream.ts';
import { HEADER, errorPayload, parseObject, readClaims, textOf } from '../rpc/envelope.ts';

/** Acknowledging every chunk immediately would cost both ends and the server a fifth of their work. */
const IDLE_ACK_MS = 2;
const EMPTY = new Uint8Array(0);
const DONE: IteratorResult<Uint8Array> = { done: true, value: undefined };

export interface ReceiverOptions {
  readonly link: ReceiverLink;
  /** Ack base of the sender. */
  readonly ack: string;
  /** The sender, if it is a login. */
  readonly login?: string | undefined;
  readonly lengthBytes: number;
  readonly shape: WindowShape;
  /** True for requests: the owner sends the final reply with `finish`. For replies the receiver sends it. */
  readonly ownerFinishes: boolean;
  /** The reader uses each chunk only until it asks for the next one, or keeps it with `CollectedBytes`. */
  readonly isBorrowed?: boolean;
  readonly onReceived?: ((bytes: number) => void) | undefined;
  /** Called once, when nothing more will be received; with the reason when that is a failure. */
  readonly onClose: (failure: Error | undefined) => void;
}

interface WaitingReader {
  resolve(result: IteratorResult<Uint8Array>): void;
  reject(error: Error): void;
}

export class BodyReceiver implements LinkedStream, AsyncIterable<Uint8Array>, AsyncIterator<Uint8Array> {
  /** The data subject, to which the sender publishes. */
  readonly subject: string;
  readonly #options: ReceiverOptions;
  readonly #link: ReceiverLink;
  /** A quarter of the window, so that the sender never stalls and acknowledgements are few. */
  readonly #ackEvery: number;
  readonly #queue: Uint8Array[] = [];
  /** The chunk whose pieces are arriving. */
  #arriving: Buffer | undefined;
  #arrivedBytes = 0;
  #waiting: WaitingReader | undefined;
  #failure: Error | undefined;
  #claims: readonly DigestClaim[] = [];

  #received = 0;
  #receivedBytes = 0;
  #consumed = 0;
  #acked = 0;
  /** The chunk that the reader is processing. */
  #lent: Uint8Array | undefined;
  #ended = false;
  #ackTimer: Timer | undefined;
  /** The reader has stopped reading. */
  #stopped = false;
  #closed = false;
  #quietSinceMs: number;
  readonly #openedMs: number;
  #probedMs = 0;

  constructor(options: ReceiverOptions) {
    this.#options = options;
    this.#link = options.link;
    this.#ackEvery = Math.max(1, Math.floor(options.shape.windowChunks / 4));
    this.#openedMs = this.#link.clock.monotonicMs();
    this.#quietSinceMs = this.#openedMs;
    this.subject = this.#link.add(this, options.login);
  }

  /** The digests that the sender declared. They are complete when the iteration has ended. */
  get claims(): readonly DigestClaim[] {
    return this.#claims;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array> {
    return this;
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    this.#consumeLent();
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const chunk = this.#queue.shift();
    if (chunk !== undefined) return Promise.resolve(this.#lend(chunk));
    if (this.#ended || this.#stopped) return Promise.resolve(DONE);
    this.#quietSinceMs = this.#link.clock.monotonicMs();
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject };
    });
  }

  /**
   * Stops reading. A pending `next` resolves as at the end of the body. The sender of a request learns the
   * reason from the final reply.
   */
  return(): Promise<IteratorResult<Uint8Array>> {
    this.#queue.length = 0;
    this.#takeWaiting()?.resolve(DONE);
    if (this.#options.ownerFinishes) this.#stopped = true;
    else if (this.#ended) this.#complete();
    else this.#fail(new PredastoreError('cancelled', 'the reader stopped'), 'notify');
    return Promise.resolve(DONE);
  }

  /** Sends the owner's final reply and ends the stream, even if the body is incomplete. */
  finish(payload: Uint8Array | string, headers?: MsgHdrs): void {
    this.#link.publish(`${this.#options.ack}.f`, payload, headers === undefined ? {} : { headers });
    this.#close();
  }

  /** Fails the stream, and tells the sender. */
  abort(error: Error): void {
    this.#fail(error, 'notify');
  }

  onLost(error: PredastoreError): void {
    this.#fail(error, 'quiet');
  }

  onMessage(msg: Msg, tail: string | undefined): void {
    if (tail !== undefined) return; // no peer has a reason to write below a data subject
    if (msg.headers === undefined) {
      this.onPiece(pieceOf(msg, msg.reply ?? ''));
      return;
    }
    if (msg.headers.has(HEADER.chunk)) {
      this.onPiece(pieceOf(msg, `${this.#options.ack}.${msg.headers.get(HEADER.chunk)}`));
      return;
    }
    if (isNoResponders(msg)) {
      this.#fail(new PredastoreError('peer-unreachable', 'the sender of a body is gone'), 'quiet');
      return;
    }
    switch (msg.headers.get(HEADER.stream)) {
      case 'ping':
        this.#acked = this.#consumed;
        this.#link.publish(`${this.#options.ack}.p`, String(this.#consumed));
        this.#notePing(msg);
        return;
      case 'end':
        this.#takeEnd(textOf(msg.data));
        return;
      case 'abort':
        this.#fail(readAbort(msg), 'quiet');
        return;
      default:
        this.#fail(protocolError('a message with headers is ping, end or abort'), 'notify');
        return;
    }
  }

  onTick(nowMs: number): void {
    if (this.#waiting === undefined || this.#failure !== undefined) return;
    const quietMs = nowMs - this.#quietSinceMs;
    if (quietMs >= BODY_IDLE_TIMEOUT_MS) {
      const message = `no byte of the body for ${Math.round(quietMs)} ms`;
      this.#fail(new PredastoreError('body-stalled', message), 'notify');
    } else if (quietMs >= PROBE_AFTER_MS && nowMs - this.#probedMs >= PROBE_AFTER_MS) {
      this.#probedMs = nowMs;
      this.#link.publish(`${this.#options.ack}.q`, EMPTY, { reply: this.subject });
    }
  }

  /**
   * Two waits are not a stall. A node that waits for its peers sends pings with a payload, and earlier
   * versions queue their streams and ping before the first chunk.
   */
  #notePing({ data }: Msg): void {
    const nowMs = this.#link.clock.monotonicMs();
    const isQueued = this.#receivedBytes === 0 && nowMs - this.#openedMs < STREAM_PROGRESS_TIMEOUT_MS;
    if (isQueued || (data.length > 0 && !this.#options.ownerFinishes)) this.#quietSinceMs = nowMs;
  }

  onPiece(piece: ChunkPiece): void {
    if (this.#failure !== undefined || this.#stopped) return;
    if (piece.isFirst && !this.#begin(piece)) return;
    const chunk = this.#arriving;
    // The first piece has come before this stream existed, and the link has refused it.
    if (chunk === undefined) return;
    chunk.set(piece.bytes, this.#arrivedBytes);
    this.#arrivedBytes += piece.bytes.length;
    if (!piece.isLast) {
      this.#quietSinceMs = this.#link.clock.monotonicMs();
      return;
    }
    this.#arriving = undefined;
    const waiting = this.#takeWaiting();
    if (waiting === undefined) this.#queue.push(chunk);
    else waiting.resolve(this.#lend(chunk));
  }

  /** Validates a chunk when its first piece arrives. */
  #begin(piece: ChunkPiece): boolean {
    const problem = this.#problemOf(piece);
    if (problem !== undefined) {
      this.#fail(problem, 'notify');
      return false;
    }
    this.#received += 1;
    this.#receivedBytes += piece.sizeBytes;
    this.#options.onReceived?.(piece.sizeBytes);
    this.#arriving =
      this.#options.isBorrowed === true
        ? bodyBuffers.take(piece.sizeBytes)
        : Buffer.allocUnsafe(piece.sizeBytes);
    this.#arrivedBytes = 0;
    return true;
  }

  #problemOf({ reply, sizeBytes }: ChunkPiece): Error | undefined {
    const { shape, lengthBytes, ack } = this.#options;
    const expected = this.#received + 1;
    if (this.#ended) return protocolError('a chunk after the end');
    if (reply !== `${ack}.${expected}` || this.#arriving !== undefined) return lostChunk(expected);
    if (this.#received - this.#acked >= shape.windowChunks) return protocolError('the window is overrun');
    if (sizeBytes === 0 || sizeBytes > shape.chunkBytes) {
      return protocolError(`chunk ${expected} has ${sizeBytes} bytes, allowed are 1 to ${shape.chunkBytes}`);
    }
    if (this.#receivedBytes + sizeBytes > lengthBytes) {
      return new PredastoreError('body-too-long', `the body goes on past its declared ${lengthBytes} bytes`);
    }
    return undefined;
  }

  #takeEnd(text: string): void {
    if (this.#failure !== undefined || this.#ended || this.#stopped) return;
    const problem = this.#readEnd(text);
    if (problem !== undefined) {
      this.#fail(problem, 'notify');
      return;
    }
    this.#ended = true;
    this.#takeWaiting()?.resolve(DONE);
    if (this.#queue.length === 0) this.#complete();
  }

  #readEnd(text: string): Error | undefined {
    if (this.#arriving !== undefined) return lostChunk(this.#received);
    const record = parseObject(text);
    if (record?.['chunks'] !== this.#received || record['bytes'] !== this.#receivedBytes) {
      const counted = `${this.#received} chunks, ${this.#receivedBytes} bytes`;
      return protocolError(`the end record does not agree with what arrived (${counted})`);
    }
    if (this.#receivedBytes !== this.#options.lengthBytes) {
      const message = `the body ended after ${this.#receivedBytes} of ${this.#options.lengthBytes} bytes`;
      return new PredastoreError('body-incomplete', message);
    }
    try {
      this.#claims = readClaims(record['claims']);
      return undefined;
    } catch (error) {
      return s3ErrorOf(error);
    }
  }

  #lend(chunk: Uint8Array): IteratorResult<Uint8Array> {
    this.#lent = chunk;
    if (this.#ended && this.#queue.length === 0) this.#complete();
    return { done: false, value: chunk };
  }

  /** The reader asked for more, so the previous chunk counts as consumed. */
  #consumeLent(): void {
    if (this.#lent === undefined) return;
    bodyBuffers.give(this.#lent);
    this.#lent = undefined;
    this.#consumed += 1;
    if (this.#consumed - this.#acked >= this.#ackEvery) this.#acknowledge();
    else if (this.#queue.length === 0) this.#acknowledgeSoon();
  }

  /**
   * Acknowledges after a short delay, which unblocks a waiting sender and lets a fast one add more chunks
   * first.
   */
  #acknowledgeSoon(): void {
    this.#ackTimer ??= this.#link.clock.after(IDLE_ACK_MS, () => {
      this.#ackTimer = undefined;
      if (this.#queue.length === 0) this.#acknowledge();
    });
  }

  #acknowledge(): void {
    if (this.#closed || this.#acked === this.#consumed) return;
    this.#acked = this.#consumed;
    this.#link.publish(`${this.#options.ack}.${this.#consumed}`, EMPTY);
  }

  /** Every byte has been handed to the reader. */
  #complete(): void {
    if (!this.#options.ownerFinishes && !this.#closed) this.finish(EMPTY);
  }

  #fail(error: Error, how: 'notify' | 'quiet'): void {
    if (this.#failure !== undefined || this.#closed) return;
    this.#failure = error;
    this.#queue.length = 0;
    if (how === 'notify') this.#link.publish(`${this.#options.ack}.x`, errorPayload(s3ErrorOf(error)));
    this.#close();
    this.#takeWaiting()?.reject(error);
  }

  #takeWaiting(): WaitingReader | undefined {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    return waiting;
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#ackTimer?.cancel();
    this.#link.remove(this.subject);
    this.#options.onClose(this.#failure);
  }
}

function protocolError(message: string): S3Error {
  return invalidRequest(`Body stream: ${message}.`);
}

function lostChunk(expected: number): S3Error {
  const message = `Body stream: chunk ${expected} was lost or repeated. Please try again.`;
  return new S3Error('ServiceUnavailable', message, { headers: { 'Retry-After': '1' } });
}
