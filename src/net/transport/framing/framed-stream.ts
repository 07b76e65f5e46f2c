// Implements TransportStream on top of a carrier: a QUIC or TLS channel, or the in-process pipe. It buffers
// received bytes, queues writes under backpressure, and tracks the end of each direction. The carrier does
// the framing and flow control.
//
// Invariants:
//   F1. Received bytes go either to a waiting reader, in the same tick, or into the buffer, never to both.
//   F2. Chunks are sent in the order of the `write` calls, and `end` is sent last.
//   F3. After a failure, every pending and later call rejects with the same error.
//   F4. A reader holds at most one frame's worth of bytes that have been credited to the sender. The rest of
//       a larger piece is credited with the next read.

import { AssertionFailure } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { TRANSPORT_FRAME_BYTES_MAX } from '../../../base/core/limits.ts';
import { ACCEPTED, type MessageReceiver, type Progress, type TransportStream } from '../transport.ts';

export interface StreamCarrier extends Pick<TransportStream, 'progress' | 'isQueued'> {
  /**
   * Copies or takes over as many bytes as credit and buffer space allow, and returns their number. `fin` is
   * sent once all of `bytes` are accepted.
   */
  accept(bytes: Uint8Array, fin: boolean): number;
  /** The reader took bytes: the other end may send as many again. */
  consumed(bytes: number): void;
  /** Tells the other end that the stream is given up. */
  abort(reason: Error): void;
}

interface Outgoing {
  bytes: Uint8Array;
  readonly fin: boolean;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

interface Reader {
  readonly resolve: (portion: Uint8Array | null) => void;
  readonly reject: (error: Error) => void;
}

const NOTHING = new Uint8Array(0);

export class FramedStream implements TransportStream {
  readonly progress: Readonly<Progress>;
  /** Undefined once both directions have ended normally. The carrier may then serve the next stream. */
  #carrier: StreamCarrier | undefined;
  readonly #received = new ReceiveBuffer();
  #reader: Reader | undefined;
  #receiver: MessageReceiver | undefined;
  #messageBytesMax = Infinity;
  #receivedAll = false;
  /** Bytes that the reader has, and that are not credited yet (F4). */
  #uncreditedBytes = 0;
  readonly #outbox: Outgoing[] = [];
  #endCalled = false;
  #resuming = false;
  #failure: Error | undefined;

  constructor(carrier: StreamCarrier) {
    this.#carrier = carrier;
    this.progress = carrier.progress;
  }

  get isQueued(): boolean {
    return this.#carrier?.isQueued ?? false;
  }

  get isReading(): boolean {
    return this.#reader !== undefined;
  }

  get isWriting(): boolean {
    return this.#outbox.length > 0;
  }

  write(chunk: Uint8Array): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#endCalled) return Promise.reject(new AssertionFailure('write after end'));
    return chunk.length === 0 ? ACCEPTED : this.#send(chunk, false);
  }

  end(last: Uint8Array = NOTHING): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#endCalled) return Promise.reject(new AssertionFailure('end called twice'));
    this.#endCalled = true;
    return this.#send(last, true);
  }

  read(): Promise<Uint8Array | null> {
    if (this.#reader !== undefined) return Promise.reject(new AssertionFailure('two reads at once'));
    // First, because returning credit can deliver further bytes or fail the stream.
    this.#credit(0);
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const portion = this.#received.shift();
    if (portion !== undefined) {
      this.#credit(portion.length);
      return Promise.resolve(portion);
    }
    if (this.#receivedAll) return Promise.resolve(null);
    return new Promise((resolve, reject) => (this.#reader = { resolve, reject }));
  }

  /** The reader is done with its last portion, and gets one of `lengthBytes`. */
  #credit(lengthBytes: number): void {
    const bytes = this.#uncreditedBytes + Math.min(lengthBytes, TRANSPORT_FRAME_BYTES_MAX);
    this.#uncreditedBytes = Math.max(0, lengthBytes - TRANSPORT_FRAME_BYTES_MAX);
    if (bytes > 0) this.#carrier?.consumed(bytes);
  }

  readMessage(limitBytes: number, receiver: MessageReceiver): void {
    if (this.#failure !== undefined) {
      receiver.failed(this.#failure);
      return;
    }
    this.#receiver = receiver;
    this.#messageBytesMax = limitBytes;
    this.#checkMessage();
  }

  peekMessage(): Uint8Array | undefined {
    return this.#receivedAll ? this.#received.only : undefined;
  }

  #checkMessage(): void {
    const receiver = this.#receiver;
    if (receiver === undefined) return;
    if (this.#received.bytes > this.#messageBytesMax) {
      this.abort(new PredastoreError('peer-protocol', 'unexpected bytes after the end of the message'));
    } else if (this.#receivedAll) {
      this.#receiver = undefined;
      const message = this.#received.shiftAll();
      this.#carrier?.consumed(message.length);
      receiver.received(message);
    }
  }

  abort(reason: Error): void {
    const carrier = this.#carrier;
    if (this.#failure !== undefined) return;
    // The carrier is aborted first, because it reads the number of unread bytes, which `fail` resets.
    carrier?.abort(reason);
    this.fail(reason);
  }

  // --- What the carrier calls
  // ----------------------------------------------------------------------------------

  /** Bytes arrived; they belong to the stream now. */
  deliver(portion: Uint8Array): void {
    if (this.#failure !== undefined) {
      this.#carrier?.consumed(portion.length);
      return;
    }
    const reader = this.#reader;
    if (reader === undefined) {
      this.#received.push(portion);
      this.#receiver?.progressed(portion.length);
      this.#checkMessage();
      return;
    }
    this.#reader = undefined;
    this.#credit(portion.length);
    reader.resolve(portion);
  }

  /** The peer ended its direction normally. */
  deliverEnd(): void {
    this.#receivedAll = true;
    const reader = this.#reader;
    this.#reader = undefined;
    reader?.resolve(null);
    this.#checkMessage();
  }

  /** Called when credit or buffer space is available again. */
  resume(): void {
    // Within one process, accepting a chunk can return credit synchronously, which re-enters this method.
    if (this.#resuming) return;
    this.#resuming = true;
    this.#drainOutbox();
    this.#resuming = false;
  }

  #drainOutbox(): void {
    for (let next = this.#outbox[0]; next !== undefined; next = this.#outbox[0]) {
      if (!this.#pass(next)) return;
      this.#outbox.shift();
      next.resolve();
    }
  }

  /** Everything still pending, and every later call, rejects with `error`. */
  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    const reader = this.#reader;
    this.#reader = undefined;
    reader?.reject(error);
    const unread = this.#received.bytes + this.#uncreditedBytes;
    this.#uncreditedBytes = 0;
    this.#received.clear();
    if (unread > 0) this.#carrier?.consumed(unread);
    for (const outgoing of this.#outbox.splice(0)) outgoing.reject(error);
    const receiver = this.#receiver;
    this.#receiver = undefined;
    receiver?.failed(error);
  }

  /** Detaches the carrier. Unread bytes stay readable; returns the bytes that are not credited yet. */
  detach(): number {
    this.#carrier = undefined;
    return this.#received.bytes + this.#uncreditedBytes;
  }

  // --- Sending
  // -------------------------------------------------------------------------------------------------

  #send(bytes: Uint8Array, fin: boolean): Promise<void> {
    const carrier = this.#carrier;
    if (carrier === undefined)
      return Promise.reject(new AssertionFailure('sending on a stream that is over'));
    let rest = bytes;
    if (this.#outbox.length === 0) {
      const taken = carrier.accept(bytes, fin);
      if (taken === bytes.length) return ACCEPTED;
      rest = bytes.subarray(taken);
    }
    return new Promise((resolve, reject) => {
      this.#outbox.push({ bytes: rest, fin, resolve, reject });
      this.resume();
    });
  }

  /** True when all of it was taken. */
  #pass(outgoing: Outgoing): boolean {
    for (;;) {
      const taken = this.#carrier?.accept(outgoing.bytes, outgoing.fin) ?? 0;
      if (taken === outgoing.bytes.length) return true;
      if (taken === 0) return false;
      outgoing.bytes = outgoing.bytes.subarray(taken);
    }
  }
}

/** Below this a portion is copied into the shared tail … */
const SMALL_BYTES = 2048;
/** … unless so few wait that their overhead does not matter. */
const FEW = 8;
const TAIL_BYTES = 16 * 1024;

/**
 * The receive buffer of a stream: bytes that have arrived but have not been read.
 *
 * Pieces are normally kept without copying. Once several are queued, small ones are merged, because a
 * 100-byte view keeps its whole backing buffer alive, and many such views would use far more memory than the
 * flow-control credit is meant to allow.
 */
export class ReceiveBuffer {
  readonly #portions: Uint8Array[] = [];
  #tail: Buffer | undefined;
  #tailBytes = 0;
  #bytes = 0;

  /** Bytes waiting. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The waiting bytes, if they are in one portion. */
  get only(): Uint8Array | undefined {
    const first = this.#portions[0];
    return first?.length === this.#bytes ? first : undefined;
  }

  push(portion: Uint8Array): void {
    this.#bytes += portion.length;
    if (portion.length >= SMALL_BYTES || (this.#tail === undefined && this.#portions.length < FEW)) {
      this.#sealTail();
      this.#portions.push(portion);
      return;
    }
    if (this.#tailBytes + portion.length > TAIL_BYTES) this.#sealTail();
    this.#tail ??= Buffer.allocUnsafeSlow(TAIL_BYTES);
    this.#tail.set(portion, this.#tailBytes);
    this.#tailBytes += portion.length;
    bodyBuffers.give(portion);
  }

  /** The next portion, or undefined when nothing waits. */
  shift(): Uint8Array | undefined {
    if (this.#bytes === 0) return undefined;
    if (this.#portions.length === 0) this.#sealTail();
    const portion = this.#portions.shift();
    this.#bytes -= portion?.length ?? 0;
    return portion;
  }

  /** Everything that waits. A single portion is not copied. */
  shiftAll(): Uint8Array {
    if (this.only !== undefined) return this.shift() ?? NOTHING;
    const whole = bodyBuffers.take(this.#bytes);
    for (let portion = this.shift(); portion !== undefined; portion = this.shift()) {
      whole.set(portion, whole.length - this.#bytes - portion.length);
      bodyBuffers.give(portion);
    }
    return whole;
  }

  clear(): void {
    this.#portions.length = 0;
    this.#tail = undefined;
    this.#tailBytes = 0;
    this.#bytes = 0;
  }

  #sealTail(): void {
    if (this.#tail === undefined) return;
    this.#portions.push(this.#tail.subarray(0, this.#tailBytes));
    this.#tail = undefined;
    this.#tailBytes = 0;
  }
}
