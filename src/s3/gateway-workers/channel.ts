// Calls between two threads, in both directions.
//
// A `postMessage` wakes a thread, and cloning an object costs several times as much as JSON. So the messages
// of one turn of the event loop travel together as one JSON text. The member `bytes` of a message is not
// copied: its buffer moves to the other thread.
//
// Invariants:
//   1. Messages arrive in the order in which they were sent.
//   2. Every `ask` settles: with the answer, with the error of the handler, or when the channel closes.

import type { MessagePort } from 'node:worker_threads';
import { PredastoreError } from '../../base/core/errors.ts';
import { TransientMap } from '../../base/core/transient.ts';
import { afterTurn } from '../../base/platform/clock.ts';
import { decodeError, encodeError, type EncodedError } from './encoded-error.ts';

/** A longer batch would keep the other thread waiting for work that it could already do. */
const BATCH_MESSAGES_MAX = 8;
/** The id of a message that expects no answer. */
const NO_ANSWER = 0;
const ANSWER = '=';
const FAILURE = '!';

type Methods<M> = { readonly [Name in keyof M]: (message: never) => unknown };
/** `bytesAt` is the position in the batch of the bytes that were taken out of the message. */
type Frame = readonly [id: number, method: string, message: unknown, bytesAt?: number];
type Batch = readonly [text: string, ...moved: Uint8Array[]];

interface WithBytes {
  bytes: unknown;
}

interface Waiter {
  resolve(answer: unknown): void;
  reject(error: Error): void;
}

/** `Remote` are the methods of the other thread. A message belongs to the channel once it is sent. */
export class Channel<Remote extends Methods<Remote>> {
  readonly #port: Pick<MessagePort, 'postMessage'>;
  readonly #waiters = new TransientMap<number, Waiter>();
  #frames: string[] = [];
  #moved: Uint8Array[] = [];
  #lastId = NO_ANSWER;
  #isFlushDue = false;
  #isClosed = false;

  constructor(port: Pick<MessagePort, 'postMessage'>) {
    this.#port = port;
  }

  /** Returns the listener for the `message` events of the port. */
  serve<Local extends Methods<Local>>(methods: Local): (batch: Batch) => void {
    const byName = methods as unknown as Readonly<Record<string, (message: unknown) => unknown>>;
    return (batch) => {
      for (const [id, method, sent, bytesAt] of JSON.parse(batch[0]) as Frame[]) {
        // In the text, `undefined` has become `null`.
        const message = sent ?? undefined;
        if (bytesAt !== undefined) putBytes(message as WithBytes, batch[bytesAt] as Uint8Array);
        if (method === ANSWER || method === FAILURE) this.#settle(id, method, message);
        else if (id === NO_ANSWER) byName[method]?.(message);
        else void this.#answer(id, () => byName[method]?.(message));
      }
    };
  }

  ask<Name extends keyof Remote & string>(
    method: Name,
    message: Parameters<Remote[Name]>[0],
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#isClosed) return Promise.reject(closedError());
    return new Promise((resolve, reject) => {
      this.#lastId += 1;
      this.#send(this.#lastId, method, message);
      this.#waiters.set(this.#lastId, { resolve, reject });
    });
  }

  tell<Name extends keyof Remote & string>(method: Name, message: Parameters<Remote[Name]>[0]): void {
    this.#send(NO_ANSWER, method, message);
  }

  /** Call it when the other thread has ended. */
  close(): void {
    this.#isClosed = true;
    for (const waiter of this.#waiters.values()) waiter.reject(closedError());
    this.#waiters.clear();
  }

  async #answer(id: number, handle: () => unknown): Promise<void> {
    try {
      this.#send(id, ANSWER, await handle());
    } catch (error) {
      this.#send(id, FAILURE, encodeError(error));
    }
  }

  #settle(id: number, method: string, message: unknown): void {
    const waiter = this.#waiters.get(id);
    this.#waiters.delete(id);
    if (method === ANSWER) waiter?.resolve(message);
    else waiter?.reject(decodeError(message as EncodedError));
  }

  #send(id: number, method: string, message: unknown): void {
    if (this.#isClosed) return;
    const frame = [id, method, message];
    if (hasBytes(message) && message.bytes instanceof Uint8Array) {
      frame.push(this.#moved.push(message.bytes));
      message.bytes = undefined;
    }
    this.#frames.push(JSON.stringify(frame));
    if (this.#frames.length >= BATCH_MESSAGES_MAX) this.#flush();
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true;
      afterTurn(this.flush);
    }
  }

  /** Sends the gathered messages without waiting for the end of the turn. */
  readonly flush = (): void => {
    this.#isFlushDue = false;
    if (this.#frames.length > 0) this.#flush();
  };

  #flush(): void {
    const batch: Batch = [`[${this.#frames.join(',')}]`, ...this.#moved];
    const buffers = this.#moved.map(({ buffer }) => buffer as ArrayBuffer);
    this.#frames = [];
    this.#moved = [];
    this.#port.postMessage(batch, buffers);
  }
}

/** Uninitialized memory that shares its buffer with nothing, as `bytes` of a message must. */
export function movableBytes(lengthBytes: number): Buffer {
  return Buffer.allocUnsafeSlow(lengthBytes);
}

function hasBytes(message: unknown): message is WithBytes {
  return typeof message === 'object' && message !== null && 'bytes' in message;
}

function putBytes(message: WithBytes, { buffer, byteOffset, length }: Uint8Array): void {
  message.bytes = Buffer.from(buffer, byteOffset, length);
}

function closedError(): PredastoreError {
  return new PredastoreError('cancelled', 'the gateway worker has ended');
}
