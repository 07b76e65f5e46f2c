// Receives a large request body from the native TLS front in buffers of 1 MiB, instead of through the socket.
//
// Node's HTTP parser remains the only judge of where a request ends: it gets every byte of the connection, in
// order, and pushes a copy of the body to the request. With Content-Length the reader gets the buffer itself,
// and the copy is freed at once. With Transfer-Encoding the reader gets the copy, which has no framing.
//
// Invariants:
//   1. A buffer is lent only when the parser has read all that the socket still delivers.
//   2. Every byte of a lent buffer goes to the parser, also after the reader has stopped.
//   3. No byte waits in a buffer for longer than WAIT_MS_MAX, and a slow sender gets no buffer.
//   4. A buffer is no longer than what the headers say is left. If the parser disagrees, the connection ends.

import type { IncomingMessage } from 'node:http';
import type { SenderSpeed } from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { KIB, MIB, REQUEST_BUFFER_BYTES_MAX } from '../../base/core/limits.ts';
import { afterTurn, lagFree, type Clock, type TimeoutClock, type Timer } from '../../base/platform/clock.ts';
import { SecuredSocket } from '../../base/platform/secured-socket.ts';

/** Most of a shorter body is in the socket before its headers have been verified. */
const BYPASSED_BYTES_MIN = 384 * KIB;
/** Buffers end at multiples of this length of the body, as the runs of the usual erasure codes do. */
const BUFFER_BYTES = MIB;
/** A fraction of the time after which a sender counts as slow (objects/write/metered-upload.ts). */
const WAIT_MS_MAX = 50;

export interface BypassReader {
  /** The bytes of the HTTP body that the reader has been given. */
  readonly receivedBytes: () => number;
  readonly hasRoom: () => boolean;
  /** Takes bytes that the parser has counted as body, with one reference to their buffer. */
  readonly take: (chunk: Uint8Array) => void;
}

interface BypassOptions {
  /** The length of the body without any framing. */
  readonly payloadBytes: number;
  readonly clock: Clock;
  readonly reader: BypassReader;
}

interface ParsedSocket extends SecuredSocket {
  /** The parser must get no input. Node's HTTP server adds this member, and does not document it. */
  readonly _paused?: boolean;
}

export class BodyBypass {
  readonly #request: IncomingMessage;
  readonly #socket: ParsedSocket;
  readonly #clock: TimeoutClock;
  readonly #reader: BypassReader;
  /** Undefined with Transfer-Encoding. */
  readonly #contentLength: number | undefined;
  /** The HTTP body of an honest client has at least this length. */
  readonly #expectedBytes: number;
  #sender: SenderSpeed | undefined;
  /** The unused end of the current buffer. */
  #room: Buffer | undefined;
  #isLent = false;
  #isDue = false;
  #isOver = false;
  /** The bytes that the parser has pushed for the current buffer. Undefined while its copies are read. */
  #discardedBytes: number | undefined;
  #timer: Timer | undefined;

  private constructor(
    request: IncomingMessage,
    socket: ParsedSocket,
    { payloadBytes, clock, reader }: BypassOptions,
  ) {
    const { 'content-length': length, 'transfer-encoding': encoding } = request.headers;
    this.#request = request;
    this.#socket = socket;
    this.#clock = lagFree(clock);
    this.#reader = reader;
    this.#contentLength = encoding === undefined ? Number(length ?? 0) : undefined;
    this.#expectedBytes = this.#contentLength ?? payloadBytes;
    this.#socket.divertInput();
  }

  /** Keeps the rest of a large body out of the socket, until `start` or `end`. Undefined if it cannot. */
  static hold(request: IncomingMessage, options: BypassOptions): BodyBypass | undefined {
    const isWorthwhile = options.payloadBytes >= BYPASSED_BYTES_MIN && !request.complete;
    if (!isWorthwhile || !(request.socket instanceof SecuredSocket)) return undefined;
    return new BodyBypass(request, request.socket, options);
  }

  start(sender: SenderSpeed): void {
    this.#sender = sender;
    if (this.#contentLength !== undefined) this.#interceptCopies();
    this.proceed();
  }

  /** Call it when the reader has got or taken bytes. The parser may be in the middle of a read meanwhile. */
  proceed(): void {
    if (this.#isDue || this.#isLent || this.#isOver) return;
    this.#isDue = true;
    afterTurn(() => {
      this.#isDue = false;
      this.#advance();
    });
  }

  /** Whatever follows comes through the socket. */
  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (this.#isLent) this.#socket.recallBuffer();
    else this.#restore();
  }

  /** Only the event loop calls it, so the parser has finished all that it has read. */
  #advance(): void {
    if (this.#isLent || this.#isOver) return;
    const [request, socket] = [this.#request, this.#socket];
    const position = this.#position();
    const leftBytes = this.#expectedBytes - position;
    if (request.complete || socket.destroyed || leftBytes <= 0) this.end();
    else if (this.#sender?.isSlow !== false) this.#restore();
    else {
      socket.divertInput();
      if (!this.#reader.hasRoom()) return;
      if (socket.isDrained && request.readableLength === 0 && socket._paused !== true) this.#lend(position);
      // The last bytes in the socket may be framing, of which the reader hears nothing.
      else this.#afterWait(() => this.#advance());
    }
  }

  /** The bytes of the body that have reached the request or its reader. */
  #position(): number {
    return this.#reader.receivedBytes() + this.#request.readableLength;
  }

  #lend(position: number): void {
    const leftBytes = this.#expectedBytes - position;
    this.#room ??= bodyBuffers.take(Math.min(leftBytes, BUFFER_BYTES - (position % BUFFER_BYTES)));
    const room = this.#room;
    this.#isLent = this.#socket.receiveInto(room, (count, isLast) => {
      this.#isLent = false;
      this.#timer?.cancel();
      const bytes = room.subarray(0, count);
      bodyBuffers.share(bytes);
      this.#room = room.subarray(count);
      if (count === room.length) this.#dropRoom();
      // Before the parser runs, which may start the next request of the connection.
      if (this.#isOver) this.#restore();
      this.#deliver(bytes, count === leftBytes);
      if (isLast) this.end();
      else this.#advance();
    });
    if (this.#isLent) this.#afterWait(() => this.#socket.recallBuffer());
    else this.end();
  }

  /** Gives the bytes to the parser and, through it or directly, to the reader. Drops their reference. */
  #deliver(bytes: Buffer, isAll: boolean): void {
    this.#discardedBytes = 0;
    this.#parse(bytes);
    const discardedBytes = this.#discardedBytes;
    this.#discardedBytes = undefined;
    // Otherwise the parser has delivered the bytes itself, or the request is no longer read.
    if (discardedBytes > 0) {
      if (discardedBytes !== bytes.length || this.#request.complete !== isAll) this.#socket.destroy();
      else if (!this.#isOver) {
        this.#reader.take(bytes);
        return;
      }
    }
    bodyBuffers.give(bytes);
  }

  /** Keeps the parser's copies of lent buffers from reaching the reader. */
  #interceptCopies(): void {
    const request = this.#request;
    const push = request.push.bind(request);
    request.push = (chunk: unknown, encoding): boolean => {
      if (this.#discardedBytes === undefined || !Buffer.isBuffer(chunk)) return push(chunk, encoding);
      this.#discardedBytes += chunk.length;
      freeCopy(chunk);
      return true;
    };
  }

  /** The parser copies the body out of the bytes. Slices limit how far it parses beyond the request. */
  #parse(bytes: Buffer): void {
    const socket = this.#socket;
    for (let at = 0; at < bytes.length && !socket.destroyed; at += REQUEST_BUFFER_BYTES_MAX) {
      if (this.#request.complete) socket.destroy();
      else socket.emit('data', bytes.subarray(at, at + REQUEST_BUFFER_BYTES_MAX));
    }
  }

  #afterWait(action: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(WAIT_MS_MAX, action);
  }

  #restore(): void {
    this.#timer?.cancel();
    this.#dropRoom();
    this.#socket.restoreInput();
  }

  #dropRoom(): void {
    if (this.#room !== undefined) bodyBuffers.give(this.#room);
    this.#room = undefined;
  }
}

/**
 * Frees the memory now, so that the next copy reuses it while it is in the CPU cache. Left to the garbage
 * collector, each copy takes new pages, which costs five times as much. Node.js 20 cannot free it early.
 */
function freeCopy(copy: Uint8Array): void {
  const memory: ArrayBufferLike & { transfer?: (lengthBytes: number) => unknown } = copy.buffer;
  if (memory.byteLength === copy.length && !bodyBuffers.has(copy)) memory.transfer?.(0);
}
