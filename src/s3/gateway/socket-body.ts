// Reads the raw body of a request from the socket, with backpressure and an idle timeout.
//
// The socket is paused while a bounded queue is full. Each socket read costs one event and no copy, and a
// chunk that is already queued needs no timer. Other modules decode the framing and verify digests. A
// large body whose reader borrows its chunks comes past the socket (body-bypass.ts).
//
// Invariants:
//   1. At most REQUEST_BUFFER_BYTES_MAX plus one socket read, or one buffer of the bypass, are queued.
//   2. Iteration ends without an error only if the HTTP message was complete.
//   3. The idle timeout runs only while the reader waits for the client, never while the reader is busy.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { assert } from '../../base/core/assert.ts';
import type { SenderSpeed } from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import {
  REQUEST_BUFFER_BYTES_MAX,
  UNREAD_BODY_KEEP_ALIVE_BYTES_MAX,
  UNREAD_BODY_LINGER_BYTES_MAX,
} from '../../base/core/limits.ts';
import { lagFree, type Clock, type Timer } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { BodyBypass } from './body-bypass.ts';

export interface SocketBodyOptions {
  readonly clock: Clock;
  readonly idleTimeoutMs: number;
  /** Called before the first read, which is when `100 Continue` must be sent. */
  readonly onFirstRead: () => void;
  /** Called for every chunk that is read from the socket. */
  readonly onReceived?: ((bytes: number) => void) | undefined;
}

interface Waiter {
  resolve(result: IteratorResult<Uint8Array>): void;
  reject(error: unknown): void;
}

/** A body that has arrived at a lower rate is not read ahead, because there may be thousands of them. */
const READ_AHEAD_BYTES_PER_MS_MIN = 256;

const END: IteratorResult<Uint8Array> = { done: true, value: undefined };

export class SocketBody implements AsyncIterableIterator<Uint8Array> {
  readonly #request: IncomingMessage;
  readonly #options: SocketBodyOptions;
  readonly #queue: Uint8Array[] = [];
  #queuedBytes = 0;
  #receivedBytes = 0;
  #started = false;
  #startedMs = 0;
  #ended = false;
  #failure: PredastoreError | undefined;
  #waiter: Waiter | undefined;
  #waitingSinceMs = 0;
  #timer: Timer | undefined;
  #bypass: BodyBypass | undefined;
  /** Set if the reader borrows the chunks. */
  #sender: SenderSpeed | undefined;
  #borrowed: Uint8Array | undefined;

  constructor(request: IncomingMessage, options: SocketBodyOptions) {
    this.#request = request;
    this.#options = options;
  }

  /** Whether `return` has to be called when the request has been handled. */
  get started(): boolean {
    return this.#started || this.#bypass !== undefined;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** Announces that the body will be read, and has at least this length. */
  expect(payloadBytes: number): void {
    if (this.#started) return;
    const reader = {
      receivedBytes: () => this.#receivedBytes,
      hasRoom: () => this.#queuedBytes < REQUEST_BUFFER_BYTES_MAX,
      take: this.#onData,
    };
    this.#bypass ??= BodyBypass.hold(this.#request, { payloadBytes, clock: this.#options.clock, reader });
  }

  /** See `BodyBytes`. */
  borrow(sender: SenderSpeed): void {
    this.#sender = sender;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<Uint8Array>> {
    if (!this.#started) this.#start();
    if (this.#borrowed !== undefined) bodyBuffers.give(this.#borrowed);
    this.#bypass?.proceed();
    const chunk = this.#queue.shift();
    this.#borrowed = chunk;
    if (chunk !== undefined) {
      this.#queuedBytes -= chunk.length;
      if (this.#request.isPaused() && this.#queuedBytes * 2 < REQUEST_BUFFER_BYTES_MAX)
        this.#request.resume();
      return Promise.resolve({ done: false, value: chunk });
    }
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#ended) return Promise.resolve(END);
    assert(this.#waiter === undefined, 'a body has one reader');
    return new Promise((resolve, reject) => {
      this.#waiter = { resolve, reject };
      this.#waitingSinceMs = lagFree(this.#options.clock).monotonicMs();
      this.#timer ??= this.#watch(this.#options.idleTimeoutMs);
    });
  }

  /** Stops reading; what the sender still sends is left on the socket. */
  return(): Promise<IteratorResult<Uint8Array>> {
    this.#detach();
    this.#queue.length = 0;
    this.#ended = true;
    return Promise.resolve(END);
  }

  #start(): void {
    this.#started = true;
    this.#startedMs = this.#options.clock.monotonicMs();
    this.#options.onFirstRead();
    const request = this.#request;
    if (request.destroyed && !request.complete) {
      this.#failure = interrupted();
      return;
    }
    if (this.#sender === undefined) this.#bypass?.end();
    else this.#bypass?.start(this.#sender);
    request.on('data', this.#onData);
    request.on('end', this.#onEnd);
    request.on('close', this.#onClose);
    request.on('error', this.#onClose);
  }

  readonly #onData = (chunk: Uint8Array): void => {
    this.#receivedBytes += chunk.length;
    this.#options.onReceived?.(chunk.length);
    this.#bypass?.proceed();
    const waiter = this.#waiter;
    if (waiter !== undefined) {
      this.#waiter = undefined;
      this.#borrowed = chunk;
      waiter.resolve({ done: false, value: chunk });
      return;
    }
    this.#queue.push(chunk);
    this.#queuedBytes += chunk.length;
    const elapsedMs = this.#options.clock.monotonicMs() - this.#startedMs;
    const isSlow = this.#receivedBytes < elapsedMs * READ_AHEAD_BYTES_PER_MS_MIN;
    if (isSlow || this.#queuedBytes >= REQUEST_BUFFER_BYTES_MAX) this.#request.pause();
  };

  readonly #onEnd = (): void => {
    this.#ended = true;
    this.#detach();
    this.#waiter?.resolve(END);
    this.#waiter = undefined;
  };

  readonly #onClose = (): void => {
    if (!this.#ended) this.#fail(interrupted());
  };

  #fail(error: PredastoreError): void {
    this.#failure = error;
    this.#detach();
    this.#waiter?.reject(error);
    this.#waiter = undefined;
  }

  /** One timer serves the whole body. It is restarted if it finds progress. */
  #watch(delayMs: number): Timer {
    const clock = lagFree(this.#options.clock);
    return clock.after(delayMs, () => {
      const { idleTimeoutMs } = this.#options;
      const idleMs = this.#waiter === undefined ? 0 : clock.monotonicMs() - this.#waitingSinceMs;
      if (idleMs >= idleTimeoutMs) {
        this.#fail(new PredastoreError('body-stalled', `no byte of the body came for ${idleTimeoutMs} ms`));
      } else {
        this.#timer = this.#watch(idleTimeoutMs - idleMs);
      }
    });
  }

  #detach(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#bypass?.end();
    const request = this.#request;
    request.off('data', this.#onData);
    request.off('end', this.#onEnd);
    request.off('close', this.#onClose);
    request.off('error', this.#onClose);
    if (!request.readableEnded) request.pause();
    // A socket that breaks later must not become an uncaught error event.
    request.on('error', ignoreLateError);
  }
}

function ignoreLateError(): void {
  // The failure of the connection is seen through `close` of the response.
}

function interrupted(): PredastoreError {
  return new PredastoreError('body-incomplete', 'the connection ended before the body did');
}

// Drains the unread rest of a request body, so that the client can read the reply and the connection can be
// reused if that is cheap. Many clients read only after they have sent everything, and lose the reply if the
// connection closes earlier. A bounded part of the body is therefore discarded before the response ends.

/** How long a client may go on sending after it was answered. */
const LINGER_MS = 5_000;
/** Discarding a body costs a third of what storing it does, so an overloaded node discards few at once. */
const overloadDrains = new Limiter(4, Infinity);
/** How long a client that reads its answer only after sending may wait for its turn. */
const DRAIN_WAIT_MS = 20_000;
/** A sender that needs longer than this for the start of its body is slow. */
const FAST_START_MS = 250;

interface DrainLimits {
  readonly bytesMax: number;
  readonly limitMs: number;
}

const WHOLE_BODY: DrainLimits = { bytesMax: UNREAD_BODY_LINGER_BYTES_MAX, limitMs: LINGER_MS };

export type UnreadBody = 'none' | 'short' | 'long' | 'awaiting-continue';

/** Describes the unread part of the body. `continued` is whether a waiting client received `100 Continue`. */
export function unreadBodyOf(request: IncomingMessage, continued: boolean): UnreadBody {
  if (request.complete) return 'none';
  const length = request.headers['content-length'];
  if (length === undefined && request.headers['transfer-encoding'] === undefined) return 'none';
  if (!continued && expectsContinue(request)) return 'awaiting-continue';
  return Number(length ?? Infinity) <= UNREAD_BODY_KEEP_ALIVE_BYTES_MAX ? 'short' : 'long';
}

export function expectsContinue(request: IncomingMessage): boolean {
  return request.headers.expect?.toLowerCase() === '100-continue';
}

/** Discards the rest of the request body, and then ends a response whose bytes are all written. */
export async function endAfterDraining(
  request: IncomingMessage,
  response: ServerResponse,
  clock: Clock,
  isOverloaded: boolean,
): Promise<void> {
  await (isOverloaded ? drainInTurn(request, clock) : drain(request, clock, WHOLE_BODY));
  response.end();
  if (!request.complete) request.socket.destroySoon();
}

/**
 * Drains the start of every body at once, so that slow senders, which cost little, do not occupy the turns.
 */
async function drainInTurn(request: IncomingMessage, clock: Clock): Promise<void> {
  const deadlineMs = clock.monotonicMs() + DRAIN_WAIT_MS;
  const start = { bytesMax: UNREAD_BODY_KEEP_ALIVE_BYTES_MAX, limitMs: FAST_START_MS };
  if ((await drain(request, clock, start)) !== 'more') {
    await drain(request, clock, WHOLE_BODY);
    return;
  }
  request.pause();
  await overloadDrains.run(async () => {
    if (clock.monotonicMs() < deadlineMs) await drain(request, clock, WHOLE_BODY);
  });
}

/** Resolves with `more` if it stopped at `bytesMax`. */
function drain(
  request: IncomingMessage,
  clock: Clock,
  { bytesMax, limitMs }: DrainLimits,
): Promise<'more' | 'done'> {
  if (request.complete || request.destroyed) return Promise.resolve('done');
  return new Promise((resolve) => {
    let drained = 0;
    const onData = (chunk: Uint8Array): void => {
      drained += chunk.length;
      if (drained > bytesMax) finish();
    };
    const finish = (): void => {
      timer.cancel();
      request.off('data', onData);
      request.off('end', finish);
      request.off('close', finish);
      resolve(drained > bytesMax ? 'more' : 'done');
    };
    const timer = lagFree(clock).after(limitMs, finish);
    request.on('data', onData);
    request.on('end', finish);
    request.on('close', finish);
    request.resume();
  });
}
