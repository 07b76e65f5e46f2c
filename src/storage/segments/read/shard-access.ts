// The read path of the store: looks up committed shards, and reads or verifies their data and object records.
// A shard is pinned while it is read.
//
// Invariant:
//   A1. The lookup and the pin are one synchronous step. Otherwise a delete or a compaction could free the
//       shard between them.

import type { ByteRange } from '../../../base/core/body.ts';
import { PredastoreError, isPredastoreError, messageOf, systemCodeOf } from '../../../base/core/errors.ts';
import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import { shardKeyText, type ShardKey } from '../../../base/core/shard-key.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { RecentLatency } from '../compaction/recent-latency.ts';
import type { KeyRing } from '../format/data-key.ts';
import { type ShortRead, shardTooShort } from '../../../base/core/shard-requests.ts';
import { diskError } from '../disk-errors.ts';
import type { FileCache } from './file-cache.ts';
import { SyncReadPolicy } from './sync-read-policy.ts';
import { FragmentRuns } from '../format/fragment-runs.ts';
import type { Segment } from '../write/segment.ts';
import type { SegmentSet } from '../write/segment-set.ts';
import type { IndexEntry, ShardIndex } from '../index/shard-index.ts';
import { SegmentShardReader, type ReaderCount } from './shard-reader.ts';
import type { PinnedShard, ShardStat, ShardVerdict } from '../shard-store.ts';
import { decodeRow } from '../format/sidecar-row.ts';
import type { StoreMetrics } from '../store-metrics.ts';

export interface ShardAccessParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly index: ShardIndex;
  readonly segments: SegmentSet;
  readonly keys: KeyRing;
  readonly cache: FileCache;
  readonly metrics: StoreMetrics;
  readonly blockingReadBytesMax: number;
  /** Records how long foreground reads wait for the disk. */
  readonly latency: RecentLatency;
}

export class ShardAccess {
  readonly #parts: ShardAccessParts;
  readonly #pace: SyncReadPolicy;
  /** For background reads, which must never block the event loop. */
  readonly #backgroundPolicy: SyncReadPolicy;
  readonly #streaming: ReaderCount = { count: 0 };

  constructor(parts: ShardAccessParts) {
    this.#parts = parts;
    this.#pace = new SyncReadPolicy(parts.clock, parts.blockingReadBytesMax, parts.latency);
    this.#backgroundPolicy = new SyncReadPolicy(parts.clock, 0);
  }

  open(key: ShardKey, range?: ByteRange): SegmentShardReader | undefined {
    const entry = this.#parts.index.get(key);
    return entry === undefined ? undefined : this.#reader(entry, range, this.#pace);
  }

  readShort(key: ShardKey, range: ByteRange): MaybePromise<ShortRead | undefined> {
    const entry = this.#parts.index.getCached(key);
    if (entry === undefined) return undefined;
    const { lengthBytes } = entry.extent;
    if (range.end > lengthBytes) throw shardTooShort();
    if (range.end === range.start) return { lengthBytes, bytes: new Uint8Array(0) };
    return this.#reader(entry, range, this.#pace).whole();
  }

  pin(key: ShardKey): PinnedShard | undefined {
    const { index, keys, segments, latency, clock } = this.#parts;
    const entry = index.get(key);
    if (entry === undefined) return undefined;
    const { extent, objectHash } = entry;
    const [segment, dataKey] = [segments.get(extent.segment), keys.keyOf(extent)];
    segments.pin(segment, entry);
    const release = (latencyMs: number): void => {
      latency.record(clock.monotonicMs() - latencyMs);
      segments.unpin(segment, entry);
    };
    return { path: segment.pathOf(extent), extent, objectHash, dataKey, release };
  }

  /** Throws `shard-corrupt` when a file of the shard was missing or too short at the start. */
  stat(key: ShardKey): ShardStat | undefined {
    const entry = this.#parts.index.get(key);
    if (entry === undefined) return undefined;
    if (!this.#parts.segments.get(entry.extent.segment).covers(entry)) {
      throw new PredastoreError(
        'shard-corrupt',
        `a file of shard ${shardKeyText(key)} is missing or cut short`,
      );
    }
    return statOf(entry);
  }

  /**
   * Reads a whole shard without ever blocking the thread on the disk. The caller holds the segment, or has
   * just looked `entry` up.
   */
  openInBackground(entry: IndexEntry): SegmentShardReader {
    return this.#reader(entry, undefined, this.#backgroundPolicy);
  }

  async record(key: ShardKey): Promise<Uint8Array | undefined> {
    const entry = this.#parts.index.get(key);
    return entry === undefined ? undefined : this.#record(entry);
  }

  async verify(key: ShardKey): Promise<ShardVerdict> {
    try {
      const entry = this.#parts.index.get(key);
      if (entry === undefined) return { kind: 'absent' };
      const stat = statOf(entry);
      await this.#held(entry, async () => {
        await this.openInBackground(entry).verify();
        await this.#record(entry);
      });
      return { kind: 'whole', stat };
    } catch (error) {
      // An I/O error and corrupt data need the same repair.
      const isDamage = isPredastoreError(error) && ['shard-corrupt', 'store-failed'].includes(error.code);
      if (isDamage) return { kind: 'damaged', reason: messageOf(error) };
      throw error;
    }
  }

  #reader(entry: IndexEntry, range: ByteRange | undefined, pace: SyncReadPolicy): SegmentShardReader {
    const { keys, segments, cache } = this.#parts;
    const { extent } = entry;
    const segment = segments.get(extent.segment);
    const runs = new FragmentRuns(keys.keyOf(extent), entry, extent);
    segments.pin(segment, entry);
    const { lengthBytes } = extent;
    const start = Math.min(Math.max(0, range?.start ?? 0), lengthBytes);
    const end = Math.min(Math.max(start, range?.end ?? lengthBytes), lengthBytes);
    return new SegmentShardReader({
      stat: statOf(entry),
      extent,
      range: { start, end },
      path: segment.pathOf(extent),
      runs,
      cache,
      pace,
      streaming: this.#streaming,
      onCorrupt: (error) => this.#reportCorruption(error, segment),
      release: () => segments.unpin(segment, entry),
    });
  }

  #reportCorruption(error: PredastoreError, segment: Segment): void {
    this.#parts.metrics.corruptReads.add(1);
    this.#parts.logger.error('a shard is damaged', { reason: error.message, segment: segment.number });
  }

  #record(entry: IndexEntry): Promise<Buffer> {
    return this.#held(entry, async (segment) => {
      const bytes = await this.#readRow(segment.sidecarPath, entry);
      const row = decodeRow(bytes, this.#parts.keys, { segment: segment.number, offset: entry.rowOffset });
      const name = shardKeyText(entry.key);
      if (row === undefined || shardKeyText(row.identity.key) !== name) {
        throw new PredastoreError('shard-corrupt', `the sidecar row of shard ${name} is damaged`);
      }
      return row.record;
    });
  }

  async #held<T>(entry: IndexEntry, work: (segment: Segment) => Promise<T>): Promise<T> {
    const { segments } = this.#parts;
    const segment = segments.get(entry.extent.segment);
    segments.pin(segment, entry);
    try {
      return await work(segment);
    } finally {
      segments.unpin(segment, entry);
    }
  }

  async #readRow(path: string, entry: IndexEntry): Promise<Buffer> {
    const { cache } = this.#parts;
    try {
      const file = await cache.acquire(path);
      try {
        const { extent, rowOffset, rowBytes } = entry;
        const bytes = Buffer.alloc(extent.isInline ? extent.offset - rowOffset : rowBytes);
        return bytes.subarray(0, await file.pread(bytes, rowOffset));
      } finally {
        cache.release(path);
      }
    } catch (error) {
      if (systemCodeOf(error) !== 'ENOENT') throw diskError('reading a sidecar', error);
      throw new PredastoreError('shard-corrupt', 'a sidecar is missing', error);
    }
  }
}

export function statOf({ key, objectHash, extent }: IndexEntry): ShardStat {
  return { key, objectHash, lengthBytes: extent.lengthBytes };
}
