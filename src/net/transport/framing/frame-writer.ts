// Writes the frames of a channel to its pipe, coalescing them into as few writes as possible.
//
// A write costs 20–50 µs regardless of its size, and copying 64 KiB costs 8 µs. The writer therefore copies
// frames into one buffer, and sends everything that arrives during a write as the next write. The copy also
// lets the caller reuse its chunk immediately. A pipe that coalesces by itself (`RawPipe.copy`) receives the
// data directly, and may borrow a large payload instead of copying it (`RawPipe.lend`).
//
// Invariants:
//   W1. At most one write is in flight.
//   W2. At most BATCH_DATA_BYTES of data and CONTROL_RESERVE_BYTES of control frames are queued behind it.

import { assert } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { TRANSPORT_FRAME_BYTES_MAX } from '../../../base/core/limits.ts';
import * as frame from './frame.ts';
import type { RawPipe } from './raw-pipe.ts';

/**
 * Payload gathered into one raw write at most: two cells. Between 64 and 256 KiB no difference was measured.
 */
const BATCH_PAYLOAD_BYTES = 128 * 1024;
/**
 * Payload and its frame headers. With room for headers beside it, whole cells fit and are not cut into odd
 * frames.
 */
const BATCH_DATA_BYTES = BATCH_PAYLOAD_BYTES + 1024;
/** Room behind the data for control frames, so that an ABORT never waits for data. */
const CONTROL_RESERVE_BYTES = 4 * 1024;
const BATCH_BYTES = BATCH_DATA_BYTES + CONTROL_RESERVE_BYTES;
/** Frames up to this size get a buffer of their own size; larger ones borrow a batch buffer. */
const SMALL_BYTES = 16 * 1024;
const FIN = frame.controlFrame(frame.FIN, 0);

export interface FrameWriterEvents {
  /** A raw write ended and there is room again. */
  room(): void;
  failed(error: unknown): void;
}

export class FrameWriter {
  readonly #pipe: RawPipe;
  readonly #events: FrameWriterEvents;
  #busy = false;
  #ending = false;
  #stopped = false;
  #inFlight: Buffer | undefined;
  #batch: Buffer | undefined;
  #batchBytes = 0;
  #batchPayloadBytes = 0;

  constructor(pipe: RawPipe, events: FrameWriterEvents) {
    this.#pipe = pipe;
    this.#events = events;
  }

  /**
   * Sends as much of `payload` as there is room for, and returns that length. With `fin`, a FIN follows once
   * all of it is sent.
   */
  data(payload: Uint8Array, fin: boolean): number {
    if (this.#stopped) return 0;
    if (!this.#busy && this.#pipe.canLend?.(payload) === true) {
      this.#busy = this.#pipe.lend?.(payload, fin ? FIN : undefined, this.#written) === false;
      return payload.length;
    }
    const taken = Math.min(payload.length, this.#roomBytes);
    if (taken === payload.length) this.#frame(payload, fin);
    else if (taken > 0) this.#frame(payload.subarray(0, taken), false);
    return taken;
  }

  get #roomBytes(): number {
    if (this.#pipe.copy !== undefined) return this.#busy ? 0 : TRANSPORT_FRAME_BYTES_MAX;
    const payload = BATCH_PAYLOAD_BYTES - this.#batchPayloadBytes;
    const whole = BATCH_DATA_BYTES - this.#batchBytes - frame.FRAME_HEADER_BYTES;
    return Math.max(0, Math.min(payload, whole));
  }

  /** Sends one DATA frame, and a FIN behind it when `fin`, in one raw write. */
  #frame(payload: Uint8Array, fin: boolean): void {
    assert(payload.length > 0, 'a DATA frame has a payload');
    if (this.#pipe.copy !== undefined) {
      const header = frame.controlFrame(frame.DATA, payload.length);
      this.#busy = !this.#pipe.copy(fin ? [header, payload, FIN] : [header, payload], fin, this.#written);
      return;
    }
    const totalBytes = payload.length + (fin ? 2 : 1) * frame.FRAME_HEADER_BYTES;
    const buffer = this.#reserve(totalBytes);
    const offset = frame.putHeader(buffer, this.#batchBytes, frame.DATA, payload.length);
    buffer.set(payload, offset);
    if (fin) frame.putHeader(buffer, offset + payload.length, frame.FIN, 0);
    this.#batchBytes += totalBytes;
    this.#batchPayloadBytes += payload.length;
    if (!this.#busy) this.#launch();
  }

  /**
   * Sends an encoded frame or preface. Returns false if too many are queued, because the peer has stopped
   * reading.
   */
  control(bytes: Uint8Array): boolean {
    if (this.#stopped) return true;
    if (this.#busy && this.#batchBytes + bytes.length > BATCH_BYTES) return false;
    this.#reserve(bytes.length).set(bytes, this.#batchBytes);
    this.#batchBytes += bytes.length;
    if (!this.#busy) this.#launch();
    return true;
  }

  /** Finishes our direction after everything accepted so far. */
  end(): void {
    if (this.#ending || this.#stopped) return;
    this.#ending = true;
    if (!this.#busy) this.#pipe.end();
  }

  /** Discards the queued frames, and writes nothing further. */
  stop(): void {
    this.#stopped = true;
    if (this.#batch !== undefined) bodyBuffers.give(this.#batch);
    this.#batch = undefined;
    this.#batchBytes = 0;
    this.#batchPayloadBytes = 0;
  }

  /** The buffer being gathered, with space for `bytes` more. */
  #reserve(bytes: number): Buffer {
    this.#batch ??=
      !this.#busy && bytes <= SMALL_BYTES ? Buffer.allocUnsafe(bytes) : bodyBuffers.take(BATCH_BYTES);
    return this.#batch;
  }

  #launch(): void {
    const buffer = this.#batch;
    assert(buffer !== undefined, 'something waits to be written');
    const bytes = buffer.length === this.#batchBytes ? buffer : buffer.subarray(0, this.#batchBytes);
    this.#inFlight = buffer;
    this.#batch = undefined;
    this.#batchBytes = 0;
    this.#batchPayloadBytes = 0;
    this.#busy = true;
    this.#pipe.write(bytes, this.#written);
  }

  readonly #written = (error?: unknown): void => {
    this.#busy = false;
    if (this.#inFlight !== undefined) bodyBuffers.give(this.#inFlight);
    this.#inFlight = undefined;
    if (error !== undefined && error !== null) {
      this.stop();
      this.#events.failed(error);
      return;
    }
    if (this.#stopped) return;
    if (this.#batch !== undefined) this.#launch();
    else if (this.#ending) this.#pipe.end();
    this.#events.room();
  };
}
