// Encrypts the windows of one shard and writes them to its extent, through the page cache or with direct I/O
// (docs/internals/decisions/0013-direct-io.md). With the native core, one job on another thread does both for
// a large window.
//
// Invariants of direct I/O:
//   O1. Only whole pages are written, each once, and no page is shared with another extent.
//   O2. The rest of the page after the last fragment is zeroed, because a pooled buffer may contain the data
//       of other requests.

import { present } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { PAGE_BYTES, type DirectWrites } from '../../../base/platform/files.ts';
import { FRAGMENT_BYTES, JOB_BYTES_MIN, extentBytes, runBytes, type Extent } from '../format/extent.ts';
import type { FragmentRuns, PlainRun } from '../format/fragment-runs.ts';
import type { Segment, SegmentHandles } from './segment.ts';

/**
 * Space is preallocated only this far ahead, so a sender that announces much and sends little holds no more
 * disk.
 */
export const ALLOCATION_BYTES = 8 * 1024 * 1024;

export interface WindowSink {
  /** Windows are written one at a time, in order. The pieces are in use until the call has settled. */
  write(run: PlainRun): Promise<void>;
}

export function createWindowSink(segment: Segment, extent: Extent, runs: FragmentRuns): WindowSink {
  if (segment.handles?.direct !== undefined) return new DirectIoSink(segment, extent, runs);
  return { write: (run) => writeCached(segment, extent, runs, run) };
}

export function wholePages(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES) * PAGE_BYTES;
}

async function writeCached(
  segment: Segment,
  extent: Extent,
  runs: FragmentRuns,
  run: PlainRun,
): Promise<void> {
  const { data } = handlesOf(segment);
  const lengthBytes = runBytes(extent, run.first, run.count);
  const position = extent.offset + run.first * FRAGMENT_BYTES;
  const memory = bodyBuffers.take(lengthBytes);
  try {
    if (data.runJob !== undefined && lengthBytes >= JOB_BYTES_MIN) {
      const target = { memory, runAt: 0, lengthBytes, position, allocationBytes: 0 };
      await data.runJob('write', runs.writeJob(run, target));
    } else {
      runs.seal(run, memory);
      await data.pwrite(memory, position);
    }
  } finally {
    bodyBuffers.give(memory);
  }
}

class DirectIoSink implements WindowSink {
  readonly #segment: Segment;
  readonly #extent: Extent;
  readonly #runs: FragmentRuns;
  readonly #bytes: number;
  #allocatedBytes = 0;
  /** The end of the last window, which did not fill its page. */
  #carried = Buffer.alloc(0);

  constructor(segment: Segment, extent: Extent, runs: FragmentRuns) {
    this.#segment = segment;
    this.#extent = extent;
    this.#runs = runs;
    this.#bytes = extentBytes(extent);
  }

  async write(run: PlainRun): Promise<void> {
    const direct = present(handlesOf(this.#segment).direct, 'direct I/O of the segment');
    const runAt = this.#carried.length;
    const from = run.first * FRAGMENT_BYTES - runAt;
    const filled = runAt + runBytes(this.#extent, run.first, run.count);
    const memory = takePages(direct, filled);
    try {
      memory.set(this.#carried);
      memory.fill(0, filled);
      const lengthBytes = from + filled === this.#bytes ? memory.length : filled - (filled % PAGE_BYTES);
      const position = this.#extent.offset + from;
      const allocationBytes = from + lengthBytes > this.#allocatedBytes ? this.#allocateFrom(from) : 0;
      if ('write' in direct) {
        const target = { memory, runAt, lengthBytes, position, allocationBytes };
        await direct.write(this.#runs.writeJob(run, target));
      } else {
        this.#runs.seal(run, memory.subarray(runAt));
        if (allocationBytes > 0) await direct.allocate(position, allocationBytes);
        await handlesOf(this.#segment).data.pwrite(memory.subarray(0, lengthBytes), position);
      }
      this.#carried = Buffer.from(memory.subarray(lengthBytes, filled));
    } finally {
      bodyBuffers.give(memory);
    }
  }

  /**
   * Returns the bytes to preallocate. Writes to preallocated space run in parallel; others are serialized.
   */
  #allocateFrom(from: number): number {
    this.#allocatedBytes = Math.min(from + ALLOCATION_BYTES, wholePages(this.#bytes));
    return this.#allocatedBytes - from;
  }
}

/** Whole, aligned pages from `bodyBuffers`, for at least `bytes`. */
function takePages(direct: DirectWrites, bytes: number): Buffer {
  const memory = bodyBuffers.take(wholePages(bytes) + PAGE_BYTES);
  const start = direct.toNextPage(memory);
  return memory.subarray(start, start + wholePages(bytes));
}

function handlesOf({ handles }: Segment): SegmentHandles {
  if (handles === undefined) throw new PredastoreError('store-closed', 'the store is closed');
  return handles;
}
