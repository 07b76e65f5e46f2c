// Writes the encrypted windows of one shard to its extent, through the page cache or with direct I/O
// (docs/decisions/0013-direct-io.md).
//
// Invariants of direct I/O:
//   O1. Only whole pages are written, each once, and no page is shared with another extent.
//   O2. The rest of the page after the last fragment is zeroed, because a pooled buffer may contain the data
//       of other requests.

import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { PAGE_BYTES, type DirectWrites } from '../../../base/platform/files.ts';
import { FRAGMENT_BYTES, WINDOW_FRAGMENTS, extentBytes, runBytes, type Extent } from '../format/extent.ts';
import type { Segment, SegmentHandles } from './segment.ts';

/**
 * Space is preallocated only this far ahead, so a sender that announces much and sends little holds no more
 * disk.
 */
const ALLOCATION_BYTES = 8 * 1024 * 1024;

export interface WindowSink {
  /** The number of fragments in a full window. */
  readonly fragments: number;
  /** Memory of `bodyBuffers` for a window that begins with fragment `first`. */
  take(first: number): Buffer;
  /** Writes a buffer that `take` returned. Windows are written one at a time, in order. */
  write(first: number, window: Buffer): Promise<void>;
}

export function createWindowSink(segment: Segment, extent: Extent): WindowSink {
  const direct = segment.handles?.direct;
  if (direct !== undefined) return new DirectIoSink(segment, extent, direct);
  return {
    fragments: WINDOW_FRAGMENTS,
    take: (first) => bodyBuffers.take(runBytes(extent, first, WINDOW_FRAGMENTS)),
    write: (first, window) => handlesOf(segment).data.pwrite(window, extent.offset + first * FRAGMENT_BYTES),
  };
}

export function wholePages(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES) * PAGE_BYTES;
}

class DirectIoSink implements WindowSink {
  /** Larger than usual, because every direct write waits for the disk. */
  readonly fragments = 4 * WINDOW_FRAGMENTS;
  readonly #segment: Segment;
  readonly #direct: DirectWrites;
  readonly #offset: number;
  readonly #bytes: number;
  #allocatedBytes = 0;
  /** The end of the last window, which did not fill its page. */
  #carried = Buffer.alloc(0);

  constructor(segment: Segment, extent: Extent, direct: DirectWrites) {
    this.#segment = segment;
    this.#direct = direct;
    this.#offset = extent.offset;
    this.#bytes = extentBytes(extent);
  }

  /** Returns a window that has the same page alignment in memory as it will have in the file. */
  take(first: number): Buffer {
    const bytes = Math.min(this.fragments * FRAGMENT_BYTES, this.#bytes - first * FRAGMENT_BYTES);
    const memory = bodyBuffers.take(bytes + 3 * PAGE_BYTES);
    const start = this.#direct.toNextPage(memory) + ((first * FRAGMENT_BYTES) % PAGE_BYTES);
    return memory.subarray(start, start + bytes);
  }

  async write(first: number, window: Buffer): Promise<void> {
    const carriedBytes = this.#carried.length;
    const from = first * FRAGMENT_BYTES - carriedBytes;
    const filled = carriedBytes + window.length;
    const memory = Buffer.from(window.buffer, window.byteOffset - carriedBytes, wholePages(filled));
    memory.set(this.#carried);
    memory.fill(0, filled);
    const length = from + filled === this.#bytes ? memory.length : filled - (filled % PAGE_BYTES);
    this.#carried = Buffer.from(memory.subarray(length, filled));
    if (from + length > this.#allocatedBytes) await this.#allocate();
    await handlesOf(this.#segment).data.pwrite(memory.subarray(0, length), this.#offset + from);
  }

  async #allocate(): Promise<void> {
    const bytes = Math.min(ALLOCATION_BYTES, wholePages(this.#bytes) - this.#allocatedBytes);
    await this.#direct.allocate(this.#offset + this.#allocatedBytes, bytes);
    this.#allocatedBytes += bytes;
  }
}

function handlesOf({ handles }: Segment): SegmentHandles {
  if (handles === undefined) throw new PredastoreError('store-closed', 'the store is closed');
  return handles;
}
