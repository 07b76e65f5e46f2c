// Turns the `Body` that a caller gives into the body of a request, and blames the caller's stream for its own
// failures.
//
// Invariants:
//   B1. A stream is read once. Its release does not wait for a read that is stalled.
//   B2. A cancelled call does not wait for its stream either.

import { isUint8Array } from 'node:util/types';
import { once, type IncomingBody } from '../../base/core/body.ts';
import { messageOf } from '../../base/core/errors.ts';
import { settled } from '../../base/platform/task.ts';
import { S3Error, validationError } from '../../contracts/s3-errors.ts';
import { withCrc32c } from '../bus/body/body-checksum.ts';
import { cancellationOf, type Endings } from './call-errors.ts';
import { isEncodable, kindOf } from './checked-input.ts';

/**
 * Text is UTF-8. A stream, such as Node's Readable, yields bytes and is read once. A function opens the same
 * bytes again for each attempt, and needs `ContentLength`.
 */
export type BodyInput = string | Uint8Array | AsyncIterable<Uint8Array> | (() => AsyncIterable<Uint8Array>);

export type Content = Uint8Array | CallerStream | ReopenedStream;

export interface BodySource {
  /** Whether `open` may be called more than once. */
  readonly repeatable: boolean;
  open(): IncomingBody;
}

/** What Node's Readable and the web's ReadableStream have besides their iterator. */
interface AnyStream extends Partial<AsyncIterable<unknown>>, Partial<Iterable<unknown>> {
  readonly readableEnded?: boolean;
  readonly on?: (event: 'error', listener: (error: unknown) => void) => void;
  readonly destroy?: () => void;
}

type AnyIterator = AsyncIterator<unknown> | Iterator<unknown>;

const DONE = { done: true, value: undefined } as const;
/** A generator that has ended looks like an empty one, so a caller's retry would store an empty object. */
const used = new WeakSet<AnyIterator>();

export function contentOf(given: unknown, endings: Endings): Content {
  if (isUint8Array(given)) return given;
  if (typeof given === 'function') return new ReopenedStream(given as () => AnyStream, endings);
  if (typeof given !== 'string') return new CallerStream(given as AnyStream, endings);
  if (isEncodable(given)) return Buffer.from(given);
  throw validationError('Body has half of a surrogate pair, which UTF-8 cannot encode. Pass bytes instead.');
}

/** Every body carries a CRC32C, so that the node rejects one that was changed in transit. */
export function sourceOf(content: Content | AsyncIterable<Uint8Array>, declared: unknown): BodySource {
  if (isUint8Array(content)) {
    const lengthBytes = content.length;
    if (typeof declared === 'number' && declared !== lengthBytes)
      throw wrongLength(declared, String(lengthBytes));
    return { repeatable: true, open: () => withCrc32c({ lengthBytes, bytes: once(content) }) };
  }
  const lengthBytes = statedLengthOf(declared);
  if (content instanceof ReopenedStream)
    return { repeatable: true, open: () => withCrc32c({ lengthBytes, bytes: content.open() }) };
  return { repeatable: false, open: () => withCrc32c({ lengthBytes, bytes: content }) };
}

export function statedLengthOf(declared: unknown): number {
  if (typeof declared === 'number' && Number.isSafeInteger(declared) && declared >= 0) return declared;
  throw validationError('ContentLength must be a whole number of bytes.');
}

function wrongLength(declared: number, actual: string): S3Error {
  return new S3Error('IncompleteBody', `ContentLength is ${declared}, but the body has ${actual} bytes.`);
}

/** Fails instead of ending unless the stream has exactly that many bytes. */
export async function* withLength(
  stream: AsyncIterable<Uint8Array>,
  declared: number,
): AsyncGenerator<Uint8Array> {
  let lengthBytes = 0;
  for await (const piece of stream) {
    lengthBytes += piece.length;
    if (lengthBytes > declared) throw wrongLength(declared, 'more');
    yield piece;
  }
  if (lengthBytes < declared) throw wrongLength(declared, String(lengthBytes));
}

/** At most one of its streams is open. */
export class ReopenedStream {
  readonly #open: () => AnyStream | undefined;
  readonly #endings: Endings;
  #current: CallerStream | undefined;

  constructor(open: () => AnyStream, endings: Endings) {
    this.#open = open;
    this.#endings = endings;
  }

  open(): CallerStream {
    this.release();
    let stream: AnyStream | undefined;
    try {
      stream = this.#open();
    } catch (error) {
      throw readErrorOf(error);
    }
    return (this.#current = new CallerStream(stream ?? {}, this.#endings));
  }

  release(): void {
    this.#current?.release();
  }
}

export class CallerStream implements AsyncIterableIterator<Uint8Array> {
  readonly #stream: AnyStream;
  readonly #iterator: AnyIterator;
  readonly #endings: Endings;
  #interrupt: ((error: unknown) => void) | undefined;
  #failure: S3Error | undefined;
  #isOver = false;
  readonly #onAbort = (): void => this.#interrupt?.(cancellationOf(this.#endings));

  constructor(stream: AnyStream, endings: Endings) {
    this.#stream = stream;
    this.#iterator = iteratorOf(stream);
    this.#endings = endings;
    // Without a listener, an error before the first read, such as that of a missing file, ends the process.
    stream.on?.('error', (error) => (this.#failure ??= readErrorOf(error)));
    endings.signal?.addEventListener('abort', this.#onAbort);
    endings.closed.addEventListener('abort', this.#onAbort);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    const failure = cancellationOf(this.#endings) ?? this.#failure;
    if (failure !== undefined) throw failure;
    const step = await new Promise<IteratorResult<unknown>>((resolve, reject) => {
      this.#interrupt = reject;
      this.#read().then(resolve, (error: unknown) => reject(readErrorOf(error)));
    });
    if (step.done === true) {
      this.#end();
      return DONE;
    }
    if (isUint8Array(step.value)) return { done: false, value: step.value };
    const kind = kindOf(step.value);
    throw validationError(`Body must yield bytes, but a piece has the type ${kind}. Use Buffer.from(piece).`);
  }

  return(): Promise<IteratorResult<Uint8Array>> {
    this.release();
    return Promise.resolve(DONE);
  }

  /** Stops a stream that has not ended. A Readable ignores `return()` before and during its first read. */
  release(): void {
    if (this.#isOver) return;
    this.#end();
    const stop = async (): Promise<void> => {
      this.#stream.destroy?.();
      await this.#iterator.return?.();
    };
    settled(stop(), 'the call has its own outcome');
  }

  async #read(): Promise<IteratorResult<unknown>> {
    return this.#iterator.next();
  }

  #end(): void {
    this.#isOver = true;
    this.#endings.signal?.removeEventListener('abort', this.#onAbort);
    this.#endings.closed.removeEventListener('abort', this.#onAbort);
  }
}

function iteratorOf(stream: AnyStream): AnyIterator {
  const open = ArrayBuffer.isView(stream)
    ? undefined
    : (stream[Symbol.asyncIterator] ?? stream[Symbol.iterator]);
  if (open === undefined) {
    const remedy = 'Pass a string, a Uint8Array or a stream of bytes.';
    throw validationError(`Body has the type ${kindOf(stream)}. ${remedy}`);
  }
  let iterator: AnyIterator;
  try {
    iterator = (open as () => AnyIterator).call(stream);
  } catch (error) {
    throw readErrorOf(error);
  }
  if (stream.readableEnded === true || used.has(iterator))
    throw validationError('Body is a stream that has been read already. Open it again for each call.');
  used.add(iterator);
  return iterator;
}

function readErrorOf(cause: unknown): S3Error {
  return new S3Error('ReadError', `The stream in Body has failed: ${messageOf(cause)}`, {}, cause);
}
