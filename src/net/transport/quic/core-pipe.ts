// One QUIC stream of the native core as a RawPipe. Short writes are copied into the core, and large pooled
// buffers are lent to it.

import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { KIB, TRANSPORT_CREDIT_BYTES, TRANSPORT_FRAME_BYTES_MAX } from '../../../base/core/limits.ts';
import { QuicOrder } from '../../../base/native/addon.ts';
import type { RawPipe, RawSink } from '../framing/raw-pipe.ts';
import type { LentBuffers } from './lent-buffers.ts';

/** Bytes that a writer may send to the core before it waits for a confirmation. */
const UNCONFIRMED_BYTES_MAX = 512 * KIB;
/** The same for frames. Credit already limits them, and each confirmation wakes two threads. */
const UNCONFIRMED_FRAME_BYTES_MAX = TRANSPORT_CREDIT_BYTES + TRANSPORT_FRAME_BYTES_MAX;
/** This many bytes without an answer mark a bulk transfer, which the endpoint's own thread handles. */
const BULK_BYTES = 160 * KIB;
/** A shorter payload is copied, which costs less than a loan. */
const LENT_BYTES_MIN = 128 * KIB;
/**
 * A loan keeps its whole buffer from the pool, which may also hold the other shards of a stripe. If the
 * unacknowledged loans of a stream keep more than this, the core copies the next ones on its own thread.
 */
const PINNED_BYTES_MAX = 2 * UNCONFIRMED_FRAME_BYTES_MAX;
const NOTHING = new Uint8Array(0);

/** What a pipe needs of its endpoint. */
interface PipeEndpoint {
  readonly lent: LentBuffers;
  flushFirstMessage(): void;
  markBulkTransfer(): void;
}

export type PipeOrder = (order: number, ...bytes: readonly Uint8Array[]) => number;

export class CorePipe implements RawPipe {
  readonly #endpoint: PipeEndpoint;
  readonly #order: PipeOrder;
  /** Called when the pipe expects no further events. */
  readonly #release: () => void;
  #sink: RawSink | undefined;
  #unconfirmedBytes = 0;
  /** The bytes sent since the last ones were received. */
  #runBytes = 0;
  #pinnedBytes = 0;
  #waiting: ((error?: unknown) => void) | undefined;
  #isFinished = false;
  #hasEnded = false;
  /** What every write fails with, once the peer has stopped reading or the stream is dead. */
  #writeFailure: Error | undefined;
  /** Kept for a sink that starts later. */
  #failure: Error | undefined;

  constructor(endpoint: PipeEndpoint, order: PipeOrder, release: () => void) {
    this.#endpoint = endpoint;
    this.#order = order;
    this.#release = release;
  }

  start(sink: RawSink): void {
    this.#sink = sink;
    const failure = this.#failure;
    if (failure !== undefined) queueMicrotask(() => sink.failed(failure));
    else this.#order(sink.receivePayload === undefined ? QuicOrder.READ : QuicOrder.READ_FRAMES);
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

  canLend(payload: Uint8Array): boolean {
    return payload.length >= LENT_BYTES_MIN && this.#writeFailure === undefined && bodyBuffers.has(payload);
  }

  lend(payload: Uint8Array, last: Uint8Array | undefined, done: (error?: unknown) => void): boolean {
    const bufferBytes = payload.buffer.byteLength;
    const isKept = this.#pinnedBytes + bufferBytes <= PINNED_BYTES_MAX;
    this.#endpoint.markBulkTransfer();
    const ticket = this.#order(isKept ? QuicOrder.LEND : QuicOrder.LEND_BRIEFLY, payload);
    if (isKept) this.#pinnedBytes += bufferBytes;
    this.#endpoint.lent.add(ticket, payload, () => {
      if (!isKept) return;
      this.#pinnedBytes -= bufferBytes;
      this.#unconfirmedBytes = Math.max(0, this.#unconfirmedBytes - payload.length);
    });
    this.#unconfirmedBytes += payload.length;
    if (last !== undefined) return this.copy([last], true, done);
    return this.#unconfirmedBytes < UNCONFIRMED_FRAME_BYTES_MAX || this.copy([NOTHING], false, done);
  }

  /** False: `done` is called when there is room again. */
  #send(parts: readonly Uint8Array[], unconfirmedBytesMax: number, done: (error?: unknown) => void): boolean {
    if (this.#writeFailure !== undefined) {
      queueMicrotask(() => done(this.#writeFailure));
      return false;
    }
    const bytes = parts.reduce((sum, part) => sum + part.length, 0);
    this.#unconfirmedBytes += bytes;
    this.#runBytes += bytes;
    if (this.#runBytes >= BULK_BYTES) this.#endpoint.markBulkTransfer();
    const hasRoom = this.#unconfirmedBytes < unconfirmedBytesMax;
    this.#order(hasRoom ? QuicOrder.WRITE : QuicOrder.WRITE_AND_NOTIFY, ...parts);
    if (!hasRoom) this.#waiting = done;
    return hasRoom;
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
    this.#runBytes = 0;
    this.#sink?.receive(bytes);
  }

  receivePayload(payload: Uint8Array): void {
    this.#runBytes = 0;
    this.#sink?.receivePayload?.(payload);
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
