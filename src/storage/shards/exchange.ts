// Sends and receives the bytes of one request and its reply on a stream, with an idle timeout on the waits.
// Both the client and the server use it. wire-format.ts defines what the bytes mean.
//
// Invariants:
//   X1. A body that is shorter or longer than announced fails with `peer-protocol`. It is never padded or
//       truncated.
//   X2. An exchange buffers at most one chunk of the stream, plus the bytes requested from `take`.
//   X3. After `close`, either both directions of the stream have ended or the stream has been aborted.

import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { PredastoreError, wrapError } from '../../base/core/errors.ts';
import type { TransportStream } from '../../net/transport/transport.ts';

/** Is told of each wait for the peer, and aborts the stream if it takes too long. */
export interface WaitWatch {
  begin(): void;
  end(movedBytes: number): void;
  close(): void;
}

const NOTHING = new Uint8Array(0);

const tooLong = (): Error =>
  new PredastoreError('peer-protocol', 'unexpected bytes after the end of the message');

export class Exchange {
  readonly #stream: TransportStream;
  readonly #watch: WaitWatch;
  readonly #watchReads: boolean;
  #rest: Uint8Array = NOTHING;
  /** The pooled buffer that contains the last chunk. */
  #lent: Uint8Array | undefined;
  #hasSent = false;
  #sendingEnded = false;
  #receivingEnded = false;
  #broken = false;

  /**
   * `watchReads: false` is for a caller that keeps a read pending while it sends. It times its waits with
   * `waitFor`.
   */
  constructor(stream: TransportStream, watch: WaitWatch, watchReads = true) {
    this.#stream = stream;
    this.#watch = watch;
    this.#watchReads = watchReads;
  }

  /** The stream has failed, so nothing more can be sent. */
  get broken(): boolean {
    return this.#broken;
  }

  /** Bytes have been handed to the stream. */
  get hasSent(): boolean {
    return this.#hasSent;
  }

  async send(chunk: Uint8Array): Promise<void> {
    this.#hasSent = true;
    await this.#waitFor(this.#stream.write(chunk), chunk.length);
  }

  /** Sends the last bytes, if any, and the end. */
  async finish(last?: Uint8Array): Promise<void> {
    this.#hasSent = true;
    this.#sendingEnded = true;
    await this.#waitFor(this.#stream.end(last), last?.length ?? 0);
  }

  /** Exactly `count` bytes: a copy, which the caller keeps. */
  async take(count: number): Promise<Uint8Array> {
    if (count === 0) return NOTHING;
    const whole = Buffer.allocUnsafe(count);
    for (let filled = 0; filled < count;) {
      if (this.#rest.length === 0) await this.#receive();
      const part = this.#cut(count - filled);
      whole.set(part, filled);
      filled += part.length;
    }
    this.giveBack();
    return whole;
  }

  /** All bytes up to the end of the stream, which must come within `limitBytes`. */
  async takeRest(limitBytes: number): Promise<Uint8Array> {
    let whole: Uint8Array = NOTHING;
    for (let part: Uint8Array | null = this.#cut(Infinity); part !== null; part = await this.#read()) {
      if (whole.length + part.length > limitBytes) throw tooLong();
      whole = Buffer.concat([whole, part]);
    }
    this.#receivingEnded = true;
    return whole;
  }

  /**
   * The next bytes: at least one and at most `limitBytes`. They are valid until the next read or `giveBack`.
   */
  async portion(limitBytes: number): Promise<Uint8Array> {
    while (this.#rest.length === 0) await this.#receive();
    return this.#cut(limitBytes);
  }

  /** The caller is done with the last portion. */
  giveBack(): void {
    if (this.#lent === undefined || this.#rest.length > 0) return;
    bodyBuffers.give(this.#lent);
    this.#lent = undefined;
  }

  #cut(limitBytes: number): Uint8Array {
    const rest = this.#rest;
    if (rest.length <= limitBytes) {
      this.#rest = NOTHING;
      return rest;
    }
    this.#rest = rest.subarray(limitBytes);
    return rest.subarray(0, limitBytes);
  }

  /** Waits for the end of the stream, and throws `peer-protocol` if more bytes arrive. */
  async expectEnd(): Promise<void> {
    while (this.#rest.length === 0 && !this.#receivingEnded) {
      const chunk = await this.#read();
      if (chunk === null) this.#receivingEnded = true;
      else this.#rest = chunk;
    }
    if (this.#rest.length > 0) throw tooLong();
  }

  /** Discards input until the peer stops, for at most `limitBytes` and one idle timeout. */
  async drain(limitBytes: number): Promise<void> {
    let drained = this.#rest.length;
    this.#rest = NOTHING;
    this.#watch.begin();
    while (!this.#receivingEnded && drained <= limitBytes) {
      const chunk = await this.#stream.read();
      if (chunk === null) this.#receivingEnded = true;
      else drained += chunk.length;
    }
    this.#watch.end(0);
  }

  /** Applies the idle timeout to `work`, whose own reads or writes are not timed. */
  async waitFor<T>(work: Promise<T>): Promise<T> {
    this.#watch.begin();
    try {
      return await work;
    } finally {
      this.#watch.end(0);
    }
  }

  /** Stops the timeout, and aborts the stream with `reason` unless both directions have ended cleanly. */
  close(reason: Error): void {
    this.#watch.close();
    if (!this.#sendingEnded || !this.#receivingEnded || this.#broken) this.#stream.abort(reason);
  }

  async #receive(): Promise<void> {
    this.giveBack();
    const chunk = this.#receivingEnded ? null : await this.#read();
    if (chunk !== null) {
      this.#rest = chunk;
      this.#lent = chunk;
      return;
    }
    this.#receivingEnded = true;
    throw new PredastoreError('peer-protocol', 'the stream ended too early');
  }

  async #read(): Promise<Uint8Array | null> {
    let moved = 0;
    if (this.#watchReads) this.#watch.begin();
    try {
      const chunk = await this.#stream.read();
      moved = chunk?.length ?? 0;
      return chunk;
    } catch (error) {
      throw this.#broke(error);
    } finally {
      if (this.#watchReads) this.#watch.end(moved);
    }
  }

  async #waitFor(work: Promise<void>, bytes: number): Promise<void> {
    let moved = 0;
    this.#watch.begin();
    try {
      await work;
      moved = bytes;
    } catch (error) {
      throw this.#broke(error);
    } finally {
      this.#watch.end(moved);
    }
  }

  #broke(error: unknown): PredastoreError {
    this.#broken = true;
    return wrapError('peer-unreachable', 'the stream failed', error);
  }
}
