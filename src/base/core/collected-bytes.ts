// Collects consecutive chunks of a body or shard without copying them, so that they are passed on together.
//
// A chunk is valid only until the next one is requested, but sources reuse memory only through `bodyBuffers`.
// A reference therefore keeps a chunk. It also keeps the whole buffer that the chunk is a part of, so chunks
// are copied once that would hold too much memory.
//
// Invariant: beside its copies, an instance keeps at most `pinnedBytesMax` of memory alive.

import { assert } from './assert.ts';
import { bodyBuffers } from './buffer-pool.ts';
import { CELL_BYTES, MIB } from './limits.ts';

/** For 1 MiB of a body at full speed: it may begin in one buffer of that size, and end in another. */
export const PINNED_BYTES_MAX = 3 * MIB;
/** Further chunks are copied, because a sender may cut its body into single bytes. */
const PARTS_MAX = 256;

export class CollectedBytes {
  /** In order, and never empty. They must not be changed, and are valid until `release`. */
  readonly parts: Uint8Array[] = [];
  length = 0;
  readonly #capacityBytes: number;
  readonly #pinnedBytesMax: number;
  #pinnedBytes = 0;
  /** One part of every buffer that this instance has a reference to. */
  readonly #buffers = new Map<ArrayBufferLike, Uint8Array>();
  /** The unused end of the buffer for copies. */
  #room: Uint8Array | undefined;

  /** With a `pinnedBytesMax` of 0, every chunk is copied. */
  constructor(capacityBytes: number, pinnedBytesMax: number) {
    this.#capacityBytes = capacityBytes;
    this.#pinnedBytesMax = pinnedBytesMax;
  }

  /** The size of the sources' buffers that this instance keeps alive, with their other contents. */
  get pinnedBytes(): number {
    return this.#pinnedBytes;
  }

  /** The memory that the instances keep alive together. */
  static memoryOf(all: readonly CollectedBytes[]): number {
    const buffers = new Set(all.flatMap((held) => [...held.#buffers.keys()]));
    return [...buffers].reduce((sum, { byteLength }) => sum + byteLength, 0);
  }

  add(chunk: Uint8Array): void {
    this.#assertRoom(chunk);
    if (chunk.length === 0) return;
    if (this.parts.length < PARTS_MAX && this.#pin(chunk)) this.#append(chunk);
    else this.addCopy(chunk);
  }

  /** Like `add`, for a chunk that must not be kept. Copies are collected in buffers of about a cell. */
  addCopy(chunk: Uint8Array): void {
    this.#assertRoom(chunk);
    for (let rest = chunk; rest.length > 0;) {
      if (this.#room === undefined || this.#room.length === 0) {
        const wanted = Math.min(Math.max(CELL_BYTES, rest.length), this.#capacityBytes - this.length);
        this.#room = bodyBuffers.take(wanted);
        this.#buffers.set(this.#room.buffer, this.#room);
      }
      const copy = this.#room.subarray(0, rest.length);
      copy.set(rest.subarray(0, copy.length));
      this.#append(copy);
      this.#room = this.#room.subarray(copy.length);
      rest = rest.subarray(copy.length);
    }
  }

  /** The parts that make up the bytes from `start` to `end`. */
  slices(start: number, end: number): Uint8Array[] {
    const slices: Uint8Array[] = [];
    let at = 0;
    for (const part of this.parts) {
      if (at >= end) break;
      if (at + part.length > start && start < end)
        slices.push(part.subarray(Math.max(0, start - at), end - at));
      at += part.length;
    }
    return slices;
  }

  /** Moves the bytes from `length` on to `next`, as a copy. Nothing is added here afterwards. */
  moveEnd(length: number, next: CollectedBytes): void {
    if (length === this.length) return;
    for (const part of this.slices(length, this.length)) next.addCopy(part);
    this.parts.splice(0, Infinity, ...this.slices(0, length));
    this.length = length;
  }

  copyTo(target: Uint8Array): void {
    let at = 0;
    for (const part of this.parts) {
      target.set(part, at);
      at += part.length;
    }
  }

  /** Call it when nothing reads the parts any more. `length` stays valid. An error path may skip it. */
  release(): void {
    for (const part of this.#buffers.values()) bodyBuffers.give(part);
    this.#buffers.clear();
    this.parts.length = 0;
    this.#room = undefined;
  }

  #pin(chunk: Uint8Array): boolean {
    const { buffer } = chunk;
    if (this.#buffers.has(buffer)) return true;
    if (this.#pinnedBytes + buffer.byteLength > this.#pinnedBytesMax) return false;
    this.#pinnedBytes += buffer.byteLength;
    bodyBuffers.share(chunk);
    this.#buffers.set(buffer, chunk);
    return true;
  }

  #assertRoom(chunk: Uint8Array): void {
    assert(this.length + chunk.length <= this.#capacityBytes, 'the bytes fit their capacity');
  }

  /** Extends the last part if the bytes follow it in memory. */
  #append(bytes: Uint8Array): void {
    const last = this.parts.at(-1);
    this.length += bytes.length;
    if (last?.buffer === bytes.buffer && last.byteOffset + last.length === bytes.byteOffset)
      this.parts[this.parts.length - 1] = Buffer.from(
        last.buffer,
        last.byteOffset,
        last.length + bytes.length,
      );
    else this.parts.push(bytes);
  }
}
