// Types and helpers for streaming object bodies between modules without buffering them whole.
//
// A body is an async iterable. A consumer that stops early calls `return()` (a `break` in `for await` does),
// and the producer then releases its resources. A producer that fails throws from the iteration, so an
// iteration that ends normally has delivered every byte.

import type { BodyAdmission } from './body-admission.ts';
import { bodyBuffers } from './buffer-pool.ts';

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

/** A body that is being received. */
export interface IncomingBody {
  readonly lengthBytes: number;
  readonly bytes: AsyncIterable<Uint8Array>;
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
  readonly bytes: AsyncIterable<Uint8Array>;
  /**
   * Used in place of `bytes`: writes the next bytes into `target` and resolves with their number. The last
   * byte comes only after the source has ended without an error. A reader that stops early calls `return()`
   * of `bytes`.
   */
  readonly fill?: (target: Uint8Array) => Promise<number>;
  /** The length of the next `target` that the body's memory reservation covers. */
  readonly windowBytes?: () => number;
  /** Keeps that reservation after the last `fill`, until the returned function is called. */
  readonly retain?: () => () => void;
}

/** A half-open byte range `[start, end)` of an object or shard. */
export interface ByteRange {
  readonly start: number;
  readonly end: number;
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
export function releasing(bytes: AsyncGenerator<Uint8Array>, release: () => void): AsyncIterable<Uint8Array> {
  const iterator: AsyncIterator<Uint8Array> = {
    next: () => bytes.next(),
    return: () => {
      release();
      return bytes.return(undefined);
    },
  };
  return { [Symbol.asyncIterator]: () => iterator };
}

/** A body read from borrowed buffers: the source reuses each one as soon as the next is requested. */
export class BorrowedBufferBody implements OutgoingBody {
  readonly lengthBytes: number;
  readonly bytes: AsyncIterable<Uint8Array>;
  readonly #portions: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = NOTHING;
  #leftBytes: number;
  #hasEnded = false;

  constructor(lengthBytes: number, portions: AsyncIterable<Uint8Array>) {
    this.lengthBytes = lengthBytes;
    this.#leftBytes = lengthBytes;
    this.#portions = portions[Symbol.asyncIterator]();
    const copies: AsyncIterator<Uint8Array> = {
      next: async () => {
        const step = await this.#portions.next();
        return step.done === true ? step : { done: false, value: Buffer.from(step.value) };
      },
      return: async () => (await this.#portions.return?.()) ?? { done: true, value: undefined },
    };
    this.bytes = { [Symbol.asyncIterator]: () => copies };
  }

  readonly fill = async (target: Uint8Array): Promise<number> => {
    let filled = 0;
    while (filled < target.length && this.#leftBytes > 0) {
      if (this.#rest.length === 0) this.#rest = await this.#next();
      const room = target.length - filled;
      const part = this.#rest.length <= room ? this.#rest : this.#rest.subarray(0, room);
      target.set(part, filled);
      filled += part.length;
      this.#leftBytes -= part.length;
      this.#rest = part === this.#rest ? NOTHING : this.#rest.subarray(room);
    }
    if (this.#leftBytes <= 0) await this.#end();
    return filled;
  };

  async #next(): Promise<Uint8Array> {
    const step = await this.#portions.next();
    if (step.done === true) throw new RangeError('a body is shorter than it said');
    return step.value;
  }

  async #end(): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const isLonger =
      this.#leftBytes < 0 || this.#rest.length > 0 || (await this.#portions.next()).done !== true;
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

  get bytes(): AsyncIterable<Uint8Array> {
    return this.#asStream().bytes;
  }

  get fill(): BorrowedBufferBody['fill'] {
    return this.#asStream().fill;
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

const NOTHING = new Uint8Array(0);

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
