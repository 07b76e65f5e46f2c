// Types and helpers for streaming object bodies between modules without buffering them whole.
//
// A body is an async iterable. A consumer that stops early calls `return()` (a `break` in `for await` does),
// and the producer then releases its resources. A producer that fails throws from the iteration, so an
// iteration that ends normally has delivered every byte. A chunk belongs to the consumer, unless that has
// agreed to borrow it.

import type { BodyAdmission } from './body-admission.ts';
import { bodyBuffers } from './buffer-pool.ts';
import { CollectedBytes, PINNED_BYTES_MAX } from './collected-bytes.ts';
import { CELL_BYTES } from './limits.ts';

/** Digests that a sender may claim for a body, by their S3 names in lower case. */
export const DIGEST_ALGORITHMS = [
  'md5',
  'sha1',
  'sha256',
  'sha512',
  'crc32',
  'crc32c',
  'crc64nvme',
  'xxhash64',
  'xxhash3',
  'xxhash128',
] as const;

export type DigestAlgorithm = (typeof DIGEST_ALGORITHMS)[number];

/** A digest that the sender declares. `objects/` verifies it after the last byte and before the commit. */
export interface DigestClaim {
  readonly algorithm: DigestAlgorithm;
  readonly digest: Uint8Array;
  /** `true` when the claim is the signed `x-amz-content-sha256`, which has its own S3 error. */
  readonly signedPayload?: boolean;
  /**
   * `true` when the claim is an `x-amz-checksum-…` header. An MD5 can also come from `Content-MD5`, and S3
   * reports a mismatch of each differently.
   */
  readonly ofChecksum?: boolean;
}

/** While `isSlow` is true, the memory reservation of a body covers no large buffer. */
export interface SenderSpeed {
  readonly isSlow: boolean;
}

export interface BodyBytes extends AsyncIterable<Uint8Array> {
  /**
   * A consumer may call it before its first read. Each chunk is then valid only until the next one is
   * requested, unless `CollectedBytes` keeps it. That spares the producer a copy.
   */
  readonly borrow?: (sender: SenderSpeed) => void;
}

/** A body that is being received. */
export interface IncomingBody {
  readonly lengthBytes: number;
  readonly bytes: BodyBytes;
  /**
   * Algorithms of the checksums that the sender announced before the first byte. The MD5 of the ETag is a
   * checksum only when it is here.
   */
  readonly announced: readonly DigestAlgorithm[];
  /** The ETag is made of the CRC64NVME, which must be announced, and no MD5 is computed (core/etag.ts). */
  readonly skipsMd5?: boolean;
  /** The claims; complete only after `bytes` has ended, because trailers come last. */
  claims(): readonly DigestClaim[];
  /**
   * Present if the body comes from a client. The code that stores it reserves memory before the first read.
   */
  readonly admission?: BodyAdmission | undefined;
}

/** A body that is being sent. `lengthBytes` is exact. */
export interface OutgoingBody {
  readonly lengthBytes: number;
  readonly bytes: BodyBytes;
  /**
   * Used in place of `bytes`: resolves with the next `limitBytes` or fewer, which the reader releases.
   * The last byte comes only after the source has ended without an error. A reader that stops early calls
   * `return()` of `bytes`.
   */
  readonly take?: (limitBytes: number) => Promise<CollectedBytes>;
  /** The next `limitBytes` that the body's memory reservation covers. It may grow for a fast client. */
  readonly windowBytes?: (isClientFast?: boolean) => number;
  /** Keeps that reservation after the last `take`, until the returned function is called. */
  readonly retain?: () => () => void;
}

/** A half-open byte range `[start, end)` of an object or shard. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
}

/** One chunk, or several consecutive ones that a source delivers in one step. */
export type Portion = Uint8Array | readonly Uint8Array[];

export async function* chunksOf(portions: AsyncIterable<Portion>): AsyncGenerator<Uint8Array> {
  for await (const portion of portions) {
    if (portion instanceof Uint8Array) yield portion;
    else for (const chunk of portion) yield chunk;
  }
}

/** Wraps a buffer as a body without digest claims. */
export function bodyOf(bytes: Uint8Array): IncomingBody {
  return { lengthBytes: bytes.length, bytes: once(bytes), announced: [], claims: () => [] };
}

/** Delivers one buffer (nothing when it is empty). */
export async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  await Promise.resolve();
  if (bytes.length > 0) yield bytes;
}

/**
 * Wraps a generator so that `release` also runs if the consumer stops before the first byte, because a
 * generator that never started skips its `finally`. `release` may run twice.
 */
export function releasing<T>(bytes: AsyncGenerator<T>, release: () => void): AsyncIterable<T> {
  const iterator: AsyncIterator<T> = {
    next: () => bytes.next(),
    return: () => {
      release();
      return bytes.return(undefined);
    },
  };
  return { [Symbol.asyncIterator]: () => iterator };
}

/** A large window may begin in one buffer of each shard, and end in another. */
const PINNED_FACTOR = 3;

/** A body read from borrowed buffers: the source reuses each one as soon as the next is requested. */
export class BorrowedBufferBody implements OutgoingBody {
  readonly lengthBytes: number;
  readonly bytes: BodyBytes;
  readonly #portions: AsyncIterator<Portion>;
  /** The unread chunks of the last portion, in reverse order. */
  #rest: Uint8Array[] = [];
  #leftBytes: number;
  #hasEnded = false;

  constructor(lengthBytes: number, portions: AsyncIterable<Portion>) {
    this.lengthBytes = lengthBytes;
    this.#leftBytes = lengthBytes;
    this.#portions = portions[Symbol.asyncIterator]();
    let isBorrowed = false;
    const copies: AsyncIterator<Uint8Array> = {
      next: async () => {
        for (;;) {
          const chunk = this.#rest.pop();
          if (chunk !== undefined) return { done: false, value: isBorrowed ? chunk : Buffer.from(chunk) };
          if (!this.#accept(await this.#portions.next())) return { done: true, value: undefined };
        }
      },
      return: async () => {
        this.#rest = [];
        await this.#portions.return?.();
        return { done: true, value: undefined };
      },
    };
    this.bytes = { [Symbol.asyncIterator]: () => copies, borrow: () => void (isBorrowed = true) };
  }

  /** Up to a cell is copied into one buffer, so that a slow reader holds no more than that. */
  readonly take = async (limitBytes: number): Promise<CollectedBytes> => {
    const wanted = Math.min(limitBytes, this.#leftBytes);
    const pinnedBytesMax = Math.max(PINNED_BYTES_MAX, PINNED_FACTOR * limitBytes);
    const held = new CollectedBytes(wanted, limitBytes > CELL_BYTES ? pinnedBytesMax : 0);
    while (!this.#fill(held, wanted))
      if (!this.#accept(await this.#portions.next())) throw new RangeError('a body is shorter than it said');
    this.#leftBytes -= wanted;
    if (this.#leftBytes === 0) await this.#end();
    return held;
  };

  /** Returns false if the unread chunks end before `held` has `lengthBytes`. */
  #fill(held: CollectedBytes, lengthBytes: number): boolean {
    for (let room = lengthBytes - held.length; room > 0; room = lengthBytes - held.length) {
      const chunk = this.#rest.pop();
      if (chunk === undefined) return false;
      if (chunk.length > room) this.#rest.push(chunk.subarray(room));
      held.add(chunk.length > room ? chunk.subarray(0, room) : chunk);
    }
    return true;
  }

  /** Returns false at the end of the source. */
  #accept(step: IteratorResult<Portion>): boolean {
    if (step.done === true) return false;
    this.#rest = step.value instanceof Uint8Array ? [step.value] : step.value.toReversed();
    return true;
  }

  async #end(): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const isLonger = this.#rest.length > 0 || (await this.#portions.next()).done !== true;
    if (isLonger) throw new RangeError('a body is longer than it said');
  }
}

/**
 * A body that is in memory as a whole. A reader either sends `buffer` and then returns it to `bodyBuffers`,
 * or reads the body as a stream. Its members are accessors, so it must not be copied with a spread.
 */
export class BufferBody implements OutgoingBody {
  readonly buffer: Uint8Array;
  #stream: BorrowedBufferBody | undefined;

  constructor(buffer: Uint8Array) {
    this.buffer = buffer;
  }

  get lengthBytes(): number {
    return this.buffer.length;
  }

  get bytes(): BodyBytes {
    return this.#asStream().bytes;
  }

  get take(): BorrowedBufferBody['take'] {
    return this.#asStream().take;
  }

  #asStream(): BorrowedBufferBody {
    return (this.#stream ??= new BorrowedBufferBody(this.buffer.length, lend(this.buffer)));
  }
}

/** Yields a pooled buffer, and returns it to the pool when the reader asks for more. */
export async function* lend(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(bytes);
  bodyBuffers.give(bytes);
}

/** Collects a body that is known to be small; refuses to grow past `limitBytes`. */
export async function collect(source: AsyncIterable<Uint8Array>, limitBytes: number): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  let total = 0;
  for await (const part of source) {
    total += part.length;
    if (total > limitBytes) throw new RangeError(`body exceeds ${limitBytes} bytes`);
    parts.push(part);
  }
  return Buffer.concat(parts, total);
}

/** Releases the unread rest of a body. Its downloads would otherwise wait for a reader. */
export async function releaseBody(body: Pick<OutgoingBody, 'bytes'>): Promise<void> {
  await body.bytes[Symbol.asyncIterator]().return?.();
}

/** Releases the source of a body that will not be sent, and rethrows the reason. */
export async function abandon(body: OutgoingBody, error: unknown): Promise<never> {
  await body.bytes[Symbol.asyncIterator]().return?.();
  throw error;
}
