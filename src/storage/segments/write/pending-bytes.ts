// The bytes that a shard writer has accepted and not yet passed on, as a list of pieces. A piece is either a
// part of the sender's pooled buffer, or a buffer into which consecutive short chunks were copied.
//
// Invariant: every piece holds one reference in `bodyBuffers`. The caller of `take` gives it back.

import { bodyBuffers } from '../../../base/core/buffer-pool.ts';

/** Copies are collected in buffers of this size, so a slow sender holds little more than it has sent. */
const COPY_BUFFER_BYTES = 64 * 1024;

export class PendingBytes {
  readonly #shardBytes: number;
  #pieces: Uint8Array[] = [];
  /** The buffer that takes the next copy. It follows the pieces. */
  #copies: Buffer | undefined;
  #copiedBytes = 0;
  #length = 0;
  #sharedMemoryBytes = 0;

  constructor(shardBytes: number) {
    this.#shardBytes = shardBytes;
  }

  get length(): number {
    return this.#length;
  }

  /** The size of the sender's buffers that the pieces keep out of the pool, with their other contents. */
  get sharedMemoryBytes(): number {
    return this.#sharedMemoryBytes;
  }

  /** Keeps `part` without a copy. It must not change until it has been taken and given back. */
  share(part: Uint8Array): void {
    this.#closeCopies();
    if (this.#pieces.at(-1)?.buffer !== part.buffer) this.#sharedMemoryBytes += part.buffer.byteLength;
    bodyBuffers.share(part);
    this.#pieces.push(part);
    this.#length += part.length;
  }

  copy(part: Uint8Array): void {
    for (let at = 0; at < part.length;) {
      this.#copies ??= bodyBuffers.take(Math.min(COPY_BUFFER_BYTES, this.#shardBytes));
      const count = Math.min(part.length - at, this.#copies.length - this.#copiedBytes);
      this.#copies.set(part.subarray(at, at + count), this.#copiedBytes);
      this.#copiedBytes += count;
      at += count;
      if (this.#copiedBytes === this.#copies.length) this.#closeCopies();
    }
    this.#length += part.length;
  }

  /** Removes the first `lengthBytes`. The rest is copied, so that no buffer of the sender stays behind. */
  take(lengthBytes: number): readonly Uint8Array[] {
    this.#closeCopies();
    const pieces = this.#pieces;
    this.#pieces = [];
    this.#length = 0;
    this.#sharedMemoryBytes = 0;
    const taken: Uint8Array[] = [];
    let left = lengthBytes;
    for (const piece of pieces) {
      const count = Math.min(left, piece.length);
      left -= count;
      if (count < piece.length) this.copy(piece.subarray(count));
      if (count === 0) bodyBuffers.give(piece);
      else taken.push(count === piece.length ? piece : piece.subarray(0, count));
    }
    return taken;
  }

  #closeCopies(): void {
    if (this.#copies === undefined) return;
    this.#pieces.push(this.#copies.subarray(0, this.#copiedBytes));
    this.#copies = undefined;
    this.#copiedBytes = 0;
  }
}

export function giveBack(pieces: readonly Uint8Array[]): void {
  for (const piece of pieces) bodyBuffers.give(piece);
}
