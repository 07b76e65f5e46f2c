// A pool of reference-counted buffers for object bodies.
//
// Reuse has two benefits: a new buffer is not in the CPU cache, and V8 runs a full garbage collection for
// every 64 MiB of buffers that survive a young-generation collection.
//
// Invariant: the pool reuses a buffer only after `give` has been called once for the `take` and once for each
// `share`. A buffer that is never returned is garbage-collected, so error paths may safely skip `give`.

import { assert } from './assert.ts';

/**
 * Sizes are powers of two, which keeps the size classes few, plus a sixteenth for the headers of frames and
 * fragments.
 */
const WITH_HEADERS = 17 / 16;
/** Node.js allocates shorter buffers from its own pool. */
const POOLED_BYTES_MIN = 4 * 1024;
/** Enough for the buffers that sixteen large transfers have in flight. */
const IDLE_BYTES_MAX = 96 * 1024 * 1024;

interface Block {
  readonly bytes: Buffer;
  holders: number;
}

/** @internal */
export class BufferPool {
  /** Idle buffers by size. The most recently returned one is reused first. */
  readonly #idle = new Map<number, Block[]>();
  readonly #blocks = new WeakMap<ArrayBufferLike, Block>();
  #idleBytes = 0;

  /** Returns exactly `lengthBytes` of uninitialized memory. */
  take(lengthBytes: number): Buffer {
    if (lengthBytes < POOLED_BYTES_MIN) return Buffer.allocUnsafe(lengthBytes);
    const sizeBytes = sizeFor(lengthBytes);
    let block = this.#idle.get(sizeBytes)?.pop();
    if (block === undefined) {
      block = { bytes: Buffer.allocUnsafeSlow(sizeBytes), holders: 0 };
      this.#blocks.set(block.bytes.buffer, block);
    } else this.#idleBytes -= block.bytes.length;
    block.holders = 1;
    return block.bytes.subarray(0, lengthBytes);
  }

  /**
   * Like `take`, for memory that moves to another thread. The pool forgets it, and nothing else shares it.
   */
  takeAway(lengthBytes: number): Buffer {
    if (lengthBytes < POOLED_BYTES_MIN) return Buffer.allocUnsafeSlow(lengthBytes);
    const bytes = this.take(lengthBytes);
    this.#blocks.delete(bytes.buffer);
    return bytes;
  }

  /**
   * Makes memory from `takeAway` of another thread part of this pool, as if the caller had taken it. Returns
   * an idle buffer of the same size in exchange, if there is one, which the pool forgets.
   */
  adopt({ buffer }: Uint8Array): Buffer | undefined {
    const { byteLength } = buffer;
    if (byteLength < POOLED_BYTES_MIN || byteLength !== sizeFor(byteLength)) return undefined;
    this.#blocks.set(buffer, { bytes: Buffer.from(buffer), holders: 1 });
    return this.#idle.get(byteLength)?.[0] && this.takeAway(byteLength);
  }

  /** Adds the buffer that `adopt` has returned on another thread to the idle ones. */
  refill({ buffer }: Uint8Array): void {
    const bytes = Buffer.from(buffer);
    this.#blocks.set(buffer, { bytes, holders: 1 });
    this.give(bytes);
  }

  /** Leaves all idle buffers to the garbage collector. */
  clear(): void {
    this.#idle.clear();
    this.#idleBytes = 0;
  }

  /** Whether `part` is memory of this pool, so that `share` keeps it from being reused. */
  has(part: Uint8Array): boolean {
    return this.#blocks.has(part.buffer);
  }

  /** Adds a reference to the buffer that contains `part`. Like `give`, it ignores memory from elsewhere. */
  share(part: Uint8Array): void {
    const block = this.#blocks.get(part.buffer);
    if (block === undefined) return;
    assert(block.holders > 0, 'a buffer is shared only before it is given back');
    block.holders += 1;
  }

  /** Drops a reference to the buffer that contains `part`. */
  give(part: Uint8Array): void {
    const block = this.#blocks.get(part.buffer);
    if (block === undefined) return;
    assert(block.holders > 0, 'a buffer is given back once');
    block.holders -= 1;
    if (block.holders > 0) return;
    const idle = this.#idle.get(block.bytes.length) ?? [];
    idle.push(block);
    this.#idle.set(block.bytes.length, idle);
    this.#idleBytes += block.bytes.length;
    // Drops the oldest buffer of every size, so that sizes that are no longer requested make room.
    if (this.#idleBytes > IDLE_BYTES_MAX)
      for (const blocks of this.#idle.values()) this.#idleBytes -= blocks.shift()?.bytes.length ?? 0;
  }
}

function sizeFor(lengthBytes: number): number {
  return 2 ** Math.ceil(Math.log2(lengthBytes / WITH_HEADERS)) * WITH_HEADERS;
}

/** The pool of the thread. One module may return a buffer that another one took. */
export const bodyBuffers = new BufferPool();

/** A small, short-lived buffer of zeros from Node's pool. `Buffer.alloc` would allocate new memory. */
export function zeros(lengthBytes: number): Buffer {
  return Buffer.allocUnsafe(lengthBytes).fill(0);
}
