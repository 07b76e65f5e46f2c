// The interface that an adapter provides to channels: an ordered byte stream to an authenticated peer, which
// is a QUIC stream or a TLS socket.

import { PredastoreError } from '../../../base/core/errors.ts';
import { within, type Clock } from '../../../base/platform/clock.ts';
import { settled } from '../../../base/platform/task.ts';

/** Receives what a pipe delivers. None of these throws. */
export interface RawSink {
  /** The bytes belong to the receiver from now on; it may give them to `bodyBuffers`. */
  receive(bytes: Uint8Array): void;
  /**
   * Lets a pipe that knows the frames deliver the payload of consecutive DATA frames in one piece, without
   * their headers. It is owned like the bytes of `receive`, which end with a whole frame before it.
   */
  receivePayload?(payload: Uint8Array): void;
  /** The peer ended its direction normally. */
  ended(): void;
  /** The pipe is dead. */
  failed(error: unknown): void;
}

export interface RawPipe {
  /** Starts delivering; bytes flow without pause, because the credit of channels bounds them. */
  start(sink: RawSink): void;
  /** Writes bytes, one write at a time. `done` is never called synchronously. */
  write(bytes: Uint8Array, done: (error?: unknown) => void): void;
  /**
   * Replaces `write` for a pipe that copies anyway, so the parts may be reused at once. Returns true if there
   * is room for more, and `done` is then not called. `isWhole` marks the end of a message that the peer can
   * answer.
   */
  copy?(parts: readonly Uint8Array[], isWhole: boolean, done: (error?: unknown) => void): boolean;
  /** Whether `lend` takes this payload. */
  canLend?(payload: Uint8Array): boolean;
  /**
   * Sends a payload of any length as DATA frames, and then `last`, which ends the message. The pipe takes a
   * reference in `bodyBuffers` instead of a copy. The result and `done` are those of `copy`.
   */
  lend?(payload: Uint8Array, last: Uint8Array | undefined, done: (error?: unknown) => void): boolean;
  /** Finishes our direction after everything written. */
  end(): void;
  /** Closes both directions at once. Idempotent. */
  destroy(): void;
}

/** Rejects with `peer-unreachable` after `limitMs`, and destroys the pipe if it opens later. */
export async function openPipeWithin<Pipe extends RawPipe>(
  clock: Clock,
  limitMs: number,
  opening: Promise<Pipe>,
): Promise<Pipe> {
  const late = (): Error =>
    new PredastoreError('peer-unreachable', `the other end allowed no stream within ${limitMs} ms`);
  try {
    return await within(clock, limitMs, opening, late);
  } catch (error) {
    settled(
      opening.then((unused) => unused.destroy()),
      'the caller got the error',
    );
    throw error;
  }
}
