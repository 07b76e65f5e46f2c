// The file names and the in-memory state of one segment, which consists of a `.seg` file of extents and a
// sidecar.

import { join } from 'node:path';
import type { PredastoreError } from '../../../base/core/errors.ts';
import type { DirectWrites, OpenFile } from '../../../base/platform/files.ts';
import type { SegmentKey } from '../format/data-key.ts';
import { FILE_HEADER_BYTES, extentBytes, type Extent } from '../format/extent.ts';
import { EMPTY_SEGMENT_TOTALS, type IndexEntry, type SegmentTotals } from '../index/shard-index.ts';

const NAME_PATTERN = /^([0-9a-f]{16})\.(seg|idx)$/;

/** `<16 hex digits>.seg` and `.idx`. */
export function segmentFileName(segment: number, extension: 'seg' | 'idx'): string {
  return `${segment.toString(16).padStart(16, '0')}.${extension}`;
}

/** The segment number and kind in a file name, `undefined` for a foreign file. */
export function parseSegmentFileName(
  name: string,
): { readonly segment: number; readonly extension: string } | undefined {
  const [, digits, extension] = NAME_PATTERN.exec(name) ?? [];
  if (digits === undefined || extension === undefined) return undefined;
  const segment = parseInt(digits, 16);
  return Number.isSafeInteger(segment) ? { segment, extension } : undefined;
}

/** The segments of which at least one file is among `names`, ascending. */
export function segmentNumbersIn(names: readonly string[]): readonly number[] {
  const numbers = new Set(names.flatMap((name) => parseSegmentFileName(name)?.segment ?? []));
  return [...numbers].sort((a, b) => a - b);
}

/** Both files, open for writing, and the key for what is written to them. */
export interface SegmentHandles {
  readonly key: SegmentKey;
  readonly data: OpenFile;
  readonly sidecar: OpenFile;
  /** Present if `data` uses direct I/O. */
  readonly direct: DirectWrites | undefined;
}

export class Segment {
  readonly number: number;
  readonly path: string;
  readonly sidecarPath: string;
  /** Where the next extent begins. */
  end: number;
  /**
   * Where the next sidecar entry begins. Stays at the header for a format 1 segment, whose rows do not count
   * as used space.
   */
  sidecarEnd = FILE_HEADER_BYTES;
  /** A failed write may have left rows behind `sidecarEnd`. */
  hasStrayRows = false;
  totals: SegmentTotals = EMPTY_SEGMENT_TOTALS;
  /** Present while something may still be written; gone after the last writer of a retired segment. */
  handles: SegmentHandles | undefined;
  /** The number of open readers. */
  readers = 0;
  /** The shards that they read. A shard appears once for each reader. */
  readonly pinned: IndexEntry[] = [];
  /** The part of the `.seg` file that takes no disk space. */
  holeBytes = 0;
  /** The dead bytes that the last trimming could not free. */
  untrimmableBytes = 0;
  /** Writers that hold an extent and are neither committed nor aborted, and how much they hold. */
  writers = 0;
  pendingBytes = 0;
  /** Bytes that writers of inline shards will add to the sidecar. */
  pendingInlineBytes = 0;
  /** Takes no more extents. */
  retired: boolean;
  /** The failed fsync after which nothing unsynced in this segment can be trusted. */
  poison: PredastoreError | undefined;

  constructor(directory: string, number: number, end: number, handles?: SegmentHandles) {
    this.number = number;
    this.path = join(directory, segmentFileName(number, 'seg'));
    this.sidecarPath = join(directory, segmentFileName(number, 'idx'));
    this.end = end;
    this.handles = handles;
    this.retired = handles === undefined;
  }

  /** The file that holds the fragments of an extent. */
  pathOf({ isInline }: Extent): string {
    return isInline ? this.sidecarPath : this.path;
  }

  /** Whether the files are long enough for the fragments of a shard and, in format 2, reach its row. */
  covers({ extent, rowOffset }: IndexEntry): boolean {
    if (extent.format === 2 && rowOffset >= this.sidecarEnd) return false;
    const fileEnd = extent.isInline ? this.sidecarEnd : this.end;
    return extent.lengthBytes === 0 || extent.offset + extentBytes(extent) <= fileEnd;
  }

  /** All extents and sidecar entries: committed, being written, dead or freed by a hole. */
  get extentBytes(): number {
    return this.end + this.sidecarEnd - 2 * FILE_HEADER_BYTES;
  }

  /**
   * Disk space that no committed shard uses and no writer holds: deleted, aborted, or never finished by a
   * process that is gone.
   */
  get deadBytes(): number {
    return Math.max(0, this.extentBytes - this.holeBytes - this.totals.liveBytes - this.pendingBytes);
  }

  /** The bytes that have died since the last trimming. */
  get untrimmedBytes(): number {
    return this.deadBytes - this.untrimmableBytes;
  }

  /** The part of its disk space that is not dead; 1 for an empty segment. */
  get liveFraction(): number {
    return this.deadBytes === 0 ? 1 : 1 - this.deadBytes / (this.extentBytes - this.holeBytes);
  }

  /**
   * Derives the holes from the disk space of the `.seg` file, unless the file system reports no real figure.
   */
  noteAllocated(bytes: number): void {
    this.holeBytes = bytes <= FILE_HEADER_BYTES ? 0 : Math.max(0, this.end - bytes);
  }

  get isDead(): boolean {
    return this.totals.liveShards === 0 && this.readers === 0 && this.writers === 0;
  }
}
