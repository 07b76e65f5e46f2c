// The options of the storage engine, with their defaults and validation.

import { assert } from '../../base/core/assert.ts';
import { invalidConfig, PredastoreError } from '../../base/core/errors.ts';
import { MIB, SEGMENT_BYTES_MAX } from '../../base/core/limits.ts';
import { systemClock, type Clock } from '../../base/platform/clock.ts';
import { systemFiles, type Files } from '../../base/platform/files.ts';
import { silentLogger, type Logger } from '../../base/platform/log.ts';
import { noMetrics, type Metrics } from '../../base/platform/metrics.ts';
import { kernelRandom, type Random } from '../../base/platform/random.ts';
import type { CompactionSettings } from './compaction/compaction-throttle.ts';
import { KEY_BYTES } from './format/data-key.ts';
import { FILE_HEADER_BYTES, FRAGMENT_BYTES, INLINE_BYTES_MAX } from './format/extent.ts';
import {
  DEFAULT_WATERMARKS,
  type SpaceAccounts,
  type Watermarks,
} from '../../base/platform/space-account.ts';
import type { OpenIndexTables } from './index/index-tables.ts';
import { openLmdbTables, openLmdbTablesReadOnly } from './index/lmdb-tables.ts';
import type { IndexFlushLimits } from './write/publisher.ts';

export interface SegmentStoreOptions {
  /** Data directory of its own; created when absent. */
  readonly directory: string;
  /** 32 bytes. */
  readonly masterKey: Uint8Array;
  /** The previous master key during a rotation. Data keys that it wraps are rewrapped at startup. */
  readonly previousMasterKey?: Uint8Array | undefined;
  /** Opens an existing store without changing or locking it. It then refuses every change. */
  readonly isReadOnly?: boolean;
  readonly clock?: Clock;
  /** The source of keys, salts and nonces. */
  readonly random?: Random;
  readonly logger?: Logger;
  readonly metrics?: Metrics;
  readonly files?: Files;
  /** The storage of the index. Default: LMDB. */
  readonly openIndexTables?: OpenIndexTables;
  /** A segment rolls before it grows past this. Default: `segmentBytesFor` its file system. */
  readonly segmentBytesMax?: number;
  /** Shards up to this length are stored in the sidecar with their row, and committed with one sync. */
  readonly inlineBytesMax?: number;
  readonly watermarks?: Watermarks;
  /** Shared with the node's other writers. Default: an account of its own, with `watermarks`. */
  readonly accounts?: SpaceAccounts;
  /** Segment and sidecar files kept open for reading. */
  readonly openFilesMax?: number;
  /**
   * Reads up to this size may run synchronously while they are served from the page cache
   * (sync-read-policy.ts). Zero disables that.
   */
  readonly blockingReadBytesMax?: number;
  /** Shards of at least this length use direct I/O where it is supported. Infinity disables it. */
  readonly directBytesMin?: number;
  /** Whether such a shard may use the page cache anyway (write/page-cache-budget.ts). Default: never. */
  readonly takePageCache?: (bytes: number) => boolean;
  /**
   * CPU utilization from 0 to 1. When it is high, group commit waits for more commits
   * (platform/batch-delay.ts). Default: 0.
   */
  readonly cpuUtilization?: () => number;
  readonly lateness?: IndexFlushLimits;
  /** Background compaction. If absent, compaction runs only when `compact` is called. */
  readonly compaction?: CompactionSettings;
}

type Optional = 'accounts' | 'segmentBytesMax' | 'compaction' | 'previousMasterKey';

export type CheckedOptions = Required<Omit<SegmentStoreOptions, Optional>> &
  Pick<SegmentStoreOptions, Optional>;

const OPEN_FILES_MAX = 256;
const LATENESS: IndexFlushLimits = { msMax: 5000, rowsMax: 2048 };
/** Shorter shards share writes, and would waste more than a hundredth of the disk on whole pages. */
const DIRECT_BYTES_MIN = 256 * 1024;
/** Enough for a range of one cell at any offset. */
const BLOCKING_READ_BYTES_MAX = 9 * FRAGMENT_BYTES;

/** With so many, even the largest shard that shares a segment can be moved on a disk at its watermark. */
const SEGMENTS_PER_DISK = 64;

/** The size at which a segment rolls on a file system of `totalBytes`. */
export function segmentBytesFor(totalBytes: number): number {
  return Math.min(SEGMENT_BYTES_MAX, Math.max(MIB, Math.floor(totalBytes / SEGMENTS_PER_DISK)));
}

/** The master keys that may open the directory. The current one comes first. */
export function masterKeysOf({
  masterKey,
  previousMasterKey,
}: Pick<SegmentStoreOptions, 'masterKey' | 'previousMasterKey'>): readonly Uint8Array[] {
  return previousMasterKey === undefined ? [masterKey] : [masterKey, previousMasterKey];
}

export function checkOptions(options: SegmentStoreOptions): CheckedOptions {
  const checked: CheckedOptions = {
    isReadOnly: false,
    clock: systemClock,
    random: kernelRandom,
    logger: silentLogger,
    metrics: noMetrics,
    files: systemFiles,
    openIndexTables: options.isReadOnly === true ? openLmdbTablesReadOnly : openLmdbTables,
    inlineBytesMax: INLINE_BYTES_MAX,
    watermarks: DEFAULT_WATERMARKS,
    openFilesMax: OPEN_FILES_MAX,
    blockingReadBytesMax: BLOCKING_READ_BYTES_MAX,
    directBytesMin: DIRECT_BYTES_MIN,
    takePageCache: () => false,
    cpuUtilization: () => 0,
    lateness: LATENESS,
    ...options,
  };
  for (const { length } of masterKeysOf(checked)) {
    if (length === KEY_BYTES) continue;
    throw new PredastoreError('invalid-key-file', `the master key has ${length} bytes, not 32`);
  }
  const { nearFull, full } = checked.watermarks;
  if (!(full >= 0 && full <= nearFull && nearFull < 1)) {
    throw invalidConfig(`watermarks must satisfy 0 ≤ full ≤ near full < 1, got ${full} and ${nearFull}`);
  }
  assert((checked.segmentBytesMax ?? Infinity) > FILE_HEADER_BYTES, 'a segment holds more than its header');
  assert(checked.inlineBytesMax <= INLINE_BYTES_MAX, 'an inline shard fits a sidecar entry');
  return checked;
}
