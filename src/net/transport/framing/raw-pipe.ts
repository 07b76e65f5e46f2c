// The interface that an adapter provides to channels: an ordered byte stream to an authenticated peer, which
// is a QUIC stream or a TLS socket.

import { PredastoreError } from '../../../base/core/errors.ts';
import { within, type Clock } from '../../../base/platform/clock.ts';
import { settled } from '../../../base/platform/task.ts';

/** Receives what a pipe delivers. None of these throws. */
export interface RawSink {
  /** The bytes belong to the receiver from now on; it may give them to `bodyBuffers`. */
  receive(bytes: Uint8Array): void;
  /** The other end finished its direction in good order. */
  ended(): void;
  /** The pipe is dead. */
  failed(error: unknown): void;
}

export interface RawPipe {
  /** Starts delivering; bytes flow without pause, because the credit of channels bounds them. */
  start(sink: RawSink): void;
  /** Takes bytes; `done` is called later, never from within. At most one write is under way at a time. */
  write(bytes: Uint8Array, done: (error?: unknown) => void): void;
  /**
   * In place of `write`, where a pipe copies anyway: the parts are free at once. True: there is room for
   * more, and `done` is not called. `isWhole`: the other end can answer now.
   */
  copy?(parts: readonly Uint8Array[], isWhole: boolean, done: (error?: unknown) => void): boolean;
  /** Finishes our direction after everything written. */
  end(): void;
  /** Lets go of both directions at once; harmless when repeated. */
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
