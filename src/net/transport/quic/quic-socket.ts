// Adapts a QUIC stream to the part of the socket interface that Node's HTTP client and server use.
//
// The native core delivers events in batches. If a response arrived in the same tick as the completion of the
// request's write, Node's HTTP client would release the socket twice. Each incoming event is therefore
// deferred to a callback of its own.

import { Duplex } from 'node:stream';
import { messageOf } from '../../../base/core/errors.ts';
import { lagFree, afterTurn, type Clock, type Timer } from '../../../base/platform/clock.ts';
import type { CorePipe } from './core-pipe.ts';

/** The same as for the sockets of a listening server. It reduces the number of reads for large bodies. */
const HIGH_WATER_MARK_BYTES = 256 * 1024;

export interface QuicSocketOptions {
  readonly clock: Clock;
  /** Who is at the other end. */
  readonly address: string;
  readonly port: number;
  /** Whether this end may still write when the other one has finished. */
  readonly allowHalfOpen: boolean;
}

export class QuicSocket extends Duplex {
  /** Express and other libraries read this property to detect TLS. */
  readonly encrypted = true;
  readonly tlsVersion = '1.3';
  readonly remoteAddress: string;
  readonly remotePort: number;
  /** The idle timeout, as in node:net. */
  timeout = 0;
  readonly #pipe: CorePipe;
  readonly #clock: Clock;
  #isStarted = false;
  #isPaused = false;
  #activeMs = 0;
  #timer: Timer | undefined;
  #failWrite: (() => void) | undefined;

  constructor(pipe: CorePipe, { clock, address, port, allowHalfOpen }: QuicSocketOptions) {
    super({ allowHalfOpen, highWaterMark: HIGH_WATER_MARK_BYTES });
    this.#pipe = pipe;
    this.#clock = clock;
    this.remoteAddress = address;
    this.remotePort = port;
  }

  override _read(): void {
    if (!this.#isStarted) {
      this.#isStarted = true;
      this.#pipe.start({
        receive: (bytes) => afterTurn(() => this.#receive(bytes)),
        ended: () => afterTurn(() => this.#end()),
        failed: (error) => afterTurn(() => this.destroy(resetBy(error))),
      });
    } else if (this.#isPaused) {
      this.#isPaused = false;
      this.#pipe.resume();
    }
  }

  #receive(bytes: Uint8Array): void {
    this.#touch();
    if (this.push(bytes) || this.#isPaused) return;
    this.#isPaused = true;
    this.#pipe.pause();
  }

  #end(): void {
    this.push(null);
    // Without a read, a paused Duplex would not emit `end`.
    this.read(0);
  }

  override _write(bytes: Buffer, _encoding: string, done: (error?: Error | null) => void): void {
    this.#touch();
    this.#pipe.write(bytes, (error) => {
      this.#touch();
      if (error === undefined) done(null);
      else this.#failAfterReading(() => done(resetBy(error)));
    });
  }

  /**
   * A failed write destroys a Duplex with its unread bytes. A server that refuses a request stops reading and
   * sends its reply at the same time, so the failure waits until the other direction has ended.
   */
  #failAfterReading(fail: () => void): void {
    if (this.destroyed || this.readableEnded) {
      fail();
      return;
    }
    this.#failWrite = fail;
    this.once('end', () => this.#reportFailedWrite());
    // Starts the pipe if nothing has read from it yet.
    this.read(0);
  }

  #reportFailedWrite(): void {
    const fail = this.#failWrite;
    this.#failWrite = undefined;
    fail?.();
  }

  override _final(done: () => void): void {
    this.#pipe.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#timer?.cancel();
    this.#pipe.destroy();
    this.#reportFailedWrite();
    done(error);
  }

  // --- Compatibility with the sockets of node:net ---

  /** Sends the remaining bytes, and then closes. */
  destroySoon(): void {
    if (this.writable) this.end();
    if (this.writableFinished) this.destroy();
    else this.once('finish', () => this.destroy());
  }

  /** Emits `timeout` after `limitMs` without traffic. 0 disables the timeout. */
  setTimeout(limitMs: number, action?: () => void): this {
    this.timeout = limitMs;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#touch();
    if (limitMs > 0) this.#watch(limitMs);
    if (action !== undefined && limitMs > 0) this.once('timeout', action);
    else if (action !== undefined) this.off('timeout', action);
    return this;
  }

  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  #touch(): void {
    this.#activeMs = lagFree(this.#clock).monotonicMs();
  }

  #watch(delayMs: number): void {
    this.#timer = lagFree(this.#clock).after(delayMs, () => {
      const restMs = this.#activeMs + this.timeout - lagFree(this.#clock).monotonicMs();
      if (restMs <= 0) this.emit('timeout');
      // There was activity since the timer was set.
      else this.#watch(restMs);
    });
  }
}

/** Node's HTTP stack treats ECONNRESET as a lost connection. */
function resetBy(error: unknown): Error {
  return Object.assign(new Error(messageOf(error), { cause: error }), { code: 'ECONNRESET' });
}
