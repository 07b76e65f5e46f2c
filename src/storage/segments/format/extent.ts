// Defines the extent and its size calculations. An extent is the location of a shard: one contiguous run of
// fragments in one of the two files of a segment.

import { FRAGMENT_BODY_BYTES } from '../../../base/core/limits.ts';
import type { ShardKey } from '../../../base/core/shard-key.ts';

/** The unencrypted header of a fragment. */
export const FRAGMENT_HEADER_BYTES = 32;
export const SEAL_TAG_BYTES = 16;
/** A full fragment on disk: header, sealed body, tag. */
export const FRAGMENT_BYTES = FRAGMENT_HEADER_BYTES + FRAGMENT_BODY_BYTES + SEAL_TAG_BYTES;
/** A segment or sidecar begins with one page of header; the first fragment or row follows. */
export const FILE_HEADER_BYTES = 4096;
/**
 * The fragments of one disk operation: 263,680 B, enough to make the cost of an asynchronous call negligible.
 */
export const WINDOW_FRAGMENTS = 32;
/** The fragments of one disk operation of a fast transfer, while a disk has few transfers: about 1 MiB. */
export const LARGE_WINDOW_FRAGMENTS = 4 * WINDOW_FRAGMENTS;
/** From this size on, the thread that reads or writes fragments also decrypts or encrypts them. */
export const JOB_BYTES_MIN = 128 * 1024;
/** The longest shard that may be stored inline, in the sidecar behind its row. */
export const INLINE_BYTES_MAX = 8 * FRAGMENT_BODY_BYTES;
/** Limits what recovery reads of each `.seg` file. It is part of the format, and cannot be lowered. */
const SYNCED_WITH_ROW_BYTES_MAX = 512 * FRAGMENT_BODY_BYTES;

/** The values that authentication binds a fragment to, in addition to its position. */
export interface ShardIdentity {
  readonly key: ShardKey;
  readonly objectHash: Uint8Array;
}

interface ExtentBase {
  readonly segment: number;
  /** The offset of the first fragment in its file. */
  readonly offset: number;
  /** Orders the writes of one shard key: a later write has a higher number. */
  readonly shardNumber: number;
  readonly lengthBytes: number;
  /** Which data key seals it, directly or through a segment key. */
  readonly keyEpoch: number;
}

/** Read-only: sealed under the data key with counters as nonces, and padded to whole fragments. */
interface Format1Extent extends ExtentBase {
  readonly format: 1;
  readonly isInline: false;
  /** Number of the first fragment; the others follow without a gap. */
  readonly firstFragment: number;
}

export interface Format2Extent extends ExtentBase {
  readonly format: 2;
  /** The fragments are in the sidecar, directly behind their row, and not in the `.seg` file. */
  readonly isInline: boolean;
  /** The salt of the segment key, in hex. */
  readonly salt: string;
}

export type Extent = Format1Extent | Format2Extent;
export type SegmentFormat = Extent['format'];
type ExtentSize = Pick<Extent, 'format' | 'lengthBytes'>;

export function fragmentsOf(lengthBytes: number): number {
  return Math.ceil(lengthBytes / FRAGMENT_BODY_BYTES);
}

/** Bytes that the fragments of a shard take on disk. */
export function extentBytes({ format, lengthBytes }: ExtentSize): number {
  const fragments = fragmentsOf(lengthBytes);
  if (format === 1) return fragments * FRAGMENT_BYTES;
  return lengthBytes + fragments * (FRAGMENT_HEADER_BYTES + SEAL_TAG_BYTES);
}

/** Bytes that up to `count` fragments take on disk, beginning with fragment `first`. */
export function runBytes(extent: ExtentSize, first: number, count: number): number {
  return Math.min(count * FRAGMENT_BYTES, extentBytes(extent) - first * FRAGMENT_BYTES);
}

/**
 * Bytes of its segment that a shard keeps alive. Format 1 does not count rows; an inline entry's `rowBytes`
 * include its fragments.
 */
export function storedBytes(extent: Extent, rowBytes: number): number {
  if (extent.format === 1) return extentBytes(extent);
  return extent.isInline ? rowBytes : rowBytes + extentBytes(extent);
}

/** Which of two extents with the same shard key a rebuild of the index keeps. */
export function outranks(one: Extent, other: Extent): boolean {
  if (one.shardNumber !== other.shardNumber) return one.shardNumber > other.shardNumber;
  return one.segment === other.segment ? one.offset > other.offset : one.segment > other.segment;
}

/** Whether the row of a shard may reach the disk before its fragments in the `.seg` file do. */
export function maySyncWithRow({ format, isInline, lengthBytes }: Extent): boolean {
  return format === 2 && !isInline && lengthBytes <= SYNCED_WITH_ROW_BYTES_MAX;
}
