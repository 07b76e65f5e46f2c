// The interface of the storage engine, implemented by segment-store.ts for one directory and by
// ../disks/disk-set.ts for all disks of a node.
//
// Invariants of every implementation:
//   S1. A shard is not visible until it is committed. Once `commit` has resolved, all of it survives power
//       loss.
//   S2. Bytes are returned only after their fragment has been authenticated, so corruption causes an error
//       and never wrong data.
//   S3. A shard is immutable. A second commit of a key is rejected, unless it sets `replaces` (and has the
//       same bytes).
//   S4. A read that has started runs to its end, even if the shard is deleted or compacted meanwhile.

import type { ByteRange } from '../../base/core/body.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import type { AppendRequest, CommitReceipt, ShortRead, SmallShard } from '../../base/core/shard-requests.ts';
import type { ShardKey, ShardOnDisks } from '../../base/core/shard-key.ts';
import type { DataKey } from './format/data-key.ts';
import type { Extent } from './format/extent.ts';

/** Where a shard lies. It stays there until `release`, as it does for a reader (S4). */
export interface PinnedShard {
  readonly path: string;
  readonly extent: Extent;
  readonly objectHash: Uint8Array;
  readonly dataKey: DataKey;
  /** `latencyMs` is the duration of the slowest recent read, to which compaction yields. Call it once. */
  release(latencyMs: number): void;
}

/** A shard that another thread reads from its file (../borrowed-shards.ts). */
export interface ShardLoan extends PinnedShard {
  /** How many operations all borrowers together may run on its disk at once. */
  readonly threadsMax: number;
}

export interface ShardWriter {
  /**
   * Takes the next bytes; resolves when they are accepted (back-pressure). The writer may keep a reference
   * to a `chunk` from `bodyBuffers`, so the caller may give it back afterwards, but never change it. Other
   * memory is copied, and may be reused.
   */
  write(chunk: Uint8Array): Promise<void>;
  /** Makes the shard durable, with a copy of its object record for rebuilding metadata, and then visible. */
  commit(record: Uint8Array): Promise<CommitReceipt>;
  /** Gives the reserved space back. Harmless after `commit`. */
  abort(): Promise<void>;
}

export interface ShardStat {
  readonly key: ShardKey;
  readonly objectHash: Uint8Array;
  readonly lengthBytes: number;
}

export interface ShardReader {
  readonly stat: ShardStat;
  /**
   * The authenticated bytes of the requested range. Each chunk is valid only until the next one is requested,
   * unless the caller takes a reference to it in `bodyBuffers`. Ending the iteration early releases the
   * extent. Call once.
   */
  bytes(): AsyncIterable<Uint8Array>;
  /** Releases the extent without reading. Harmless after `bytes` was drained. */
  close(): void;
}

/** The result of verifying every byte of a shard. */
export type ShardVerdict =
  | { readonly kind: 'absent' }
  | { readonly kind: 'whole'; readonly stat: ShardStat }
  /** A fragment, the object record or the index row is corrupt or unreadable. */
  | { readonly kind: 'damaged'; readonly reason: string };

export interface StoreStatus {
  readonly storeId: string;
  readonly segments: number;
  /** Segments that an open reader or writer keeps from being deleted. */
  readonly pinnedSegments: number;
  readonly shards: number;
  readonly liveBytes: number;
  readonly deadBytes: number;
  readonly freeFraction: number;
  readonly pressure: 'none' | 'nearfull' | 'full';
}

/** What a pass of compaction did. */
export interface CompactionReport {
  /** The segments that were emptied, and the shards and bytes that had to be moved. */
  readonly segments: number;
  readonly shards: number;
  readonly bytes: number;
  /** Damaged shards that were left where they are; repair replaces them. */
  readonly stuckShards: number;
  /** Segments that could not be emptied. */
  readonly failedSegments: number;
}

export interface ShardStore {
  append(request: AppendRequest): Promise<ShardWriter>;
  /** Stores a shard that is in memory: `append`, `write` and `commit` in one call. */
  putSmall(shard: SmallShard): Promise<CommitReceipt>;
  /** `undefined` when no such shard is committed. A range is clamped to the shard. */
  read(key: ShardKey, range?: ByteRange): Promise<ShardReader | undefined>;
  /**
   * Reads a range of at most SHORT_READ_BYTES_MAX into one buffer. It answers or throws synchronously if the
   * disk is not needed. A range that reaches beyond the shard is `shard-corrupt`.
   */
  readShort(key: ShardKey, range: ByteRange): MaybePromise<ShortRead | undefined>;
  /**
   * Rejects with `shard-corrupt` when the index row is damaged, or a file of the shard was missing or too
   * short at the start.
   */
  stat(key: ShardKey): Promise<ShardStat | undefined>;
  /** The object record that was committed with the shard. */
  record(key: ShardKey): Promise<Uint8Array | undefined>;
  /** Undefined if the shard is absent, or its disk must be read through the store. Absent: it lends none. */
  lend?(key: ShardKey): ShardLoan | undefined;
  /** See `ShardClient.keep`. Absent: the store knows no kinds of disk. */
  keep?(shard: ShardOnDisks): Promise<boolean>;
  /** Makes shards invisible and their space reclaimable. Resolves when durable, with how many existed. */
  delete(keys: readonly ShardKey[]): Promise<number>;
  /**
   * Reads and authenticates every fragment of a shard and its object record, for scrubbing. It uses two
   * windows of memory and never blocks the event loop. Rejects only if no verdict is possible
   * (`store-closed`).
   */
  verify(key: ShardKey): Promise<ShardVerdict>;
  /**
   * Keys of committed shards in key order after `after`, at most `limit` and LIST_SHARDS_MAX; about 1 µs
   * each.
   */
  keys(after: ShardKey | undefined, limit: number): Promise<readonly ShardKey[]>;
  /**
   * Like `keys`, with the details of each shard. A damaged row is left out; `keys` lists it, and `verify`
   * explains the damage.
   */
  list(after: ShardKey | undefined, limit: number): Promise<readonly ShardStat[]>;
  status(): Promise<StoreStatus>;
  /**
   * Runs an unthrottled compaction pass now, or joins the running one. The store also compacts in the
   * background.
   */
  compact(): Promise<CompactionReport>;
  /**
   * Wraps the data keys with another master key (32 bytes), durably; no data is rewritten. `unchanged`: it
   * is the one in use. The next start needs the new key.
   */
  rotateMasterKey(masterKey: Uint8Array): Promise<'rotated' | 'unchanged'>;
  /** Waits for running commits, then closes every file. */
  close(): Promise<void>;
}

/** The part of the status that needs no system call. */
export interface StoreTotals extends Omit<StoreStatus, 'freeFraction' | 'pressure'>, ReclaimOutlook {
  /** What running writers have reserved on the store's file system. */
  readonly reservedBytes: number;
}

/** When dead bytes will be free. Those that are neither due nor stuck are freed when the space is needed. */
export interface ReclaimOutlook {
  /** What the running or next pass of compaction frees. */
  readonly dueBytes: number;
  /** What compaction has failed to free. */
  readonly stuckBytes: number;
  /** The time until that pass: 0 while it runs, and Infinity if none is scheduled. */
  readonly nextPassMs: number;
}

/** The store of one directory. Its synchronous lookups let a caller decide across disks in one step. */
export interface DiskStore extends ShardStore {
  /** Whether it was opened with a freshly rebuilt index, in which deleted shards may have returned. */
  readonly wasRebuilt: boolean;
  /** Whether the index has a row for the shard, even a damaged one. */
  holds(key: ShardKey): boolean;
  /** Undefined when no such shard is committed. */
  pin(key: ShardKey): PinnedShard | undefined;
  /** The indices of the committed shards of one write. */
  indicesOf(writeId: WriteId): readonly number[];
  totals(): StoreTotals;
}

/** Implements `putSmall` with a writer. */
export async function appendWhole(
  store: Pick<ShardStore, 'append'>,
  shard: SmallShard,
): Promise<CommitReceipt> {
  return writeWhole(await store.append(shard), shard);
}

/** Writes and commits a shard that is in memory, and aborts the writer if that fails. */
export async function writeWhole(writer: ShardWriter, shard: SmallShard): Promise<CommitReceipt> {
  try {
    await writer.write(shard.bytes);
    return await writer.commit(shard.record);
  } catch (error) {
    await writer.abort();
    throw error;
  }
}
