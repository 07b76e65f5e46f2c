// The storage engine of one data directory. It stores shards in encrypted, append-only segments and finds
// them through an index. This module connects the read path, the write path and compaction.
// The engine does not interpret objects and does not use the network.
//
// It guarantees S1–S4 of shard-store.ts. docs/formats.md specifies the files.

import { assert } from '../../base/core/assert.ts';
import type { ByteRange } from '../../base/core/body.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { WriteId } from '../../base/core/ids.ts';
import { LIST_SHARDS_MAX, SHARDS_MAX } from '../../base/core/limits.ts';
import { shardKeyText, type ShardKey } from '../../base/core/shard-key.ts';
import { BatchDelay } from '../../base/platform/batch-delay.ts';
import { Committer, type CommitRequest } from './write/committer.ts';
import type { RowCondition } from './write/publisher.ts';
import { Compactor } from './compaction/compactor.ts';
import { RecentLatency } from './compaction/recent-latency.ts';
import { KEY_BYTES, opensWith } from './format/data-key.ts';
import { ALLOCATION_BYTES } from './write/window-sink.ts';
import type { SpaceAccount, SpaceClaim } from '../../base/platform/space-account.ts';
import { randomNonces, type NonceSource } from './format/nonces.ts';
import { ShardNumbers } from './format/state-file.ts';
import { OpenWriters } from './write/open-writers.ts';
import { ShardAccess, statOf } from './read/shard-access.ts';
import { SegmentReclaimer } from './compaction/segment-reclaimer.ts';
import type { AppendRequest, CommitReceipt, ShortRead, SmallShard } from '../../base/core/shard-requests.ts';
import {
  appendWhole,
  type CompactionReport,
  type DiskStore,
  type PinnedShard,
  type ShardReader,
  type ShardStat,
  type ShardVerdict,
  type StoreStatus,
  type StoreTotals,
} from './shard-store.ts';
import { SegmentShardWriter, claimBytesOf, diskFull } from './write/shard-writer.ts';
import { storeMetrics, type StoreMetrics } from './store-metrics.ts';
import type { SegmentStoreOptions } from './store-options.ts';
import { INLINE_BYTES_MAX } from './format/extent.ts';
import { openStoreParts, releaseLock, rewrapDataKeys, type StoreParts } from './store-parts.ts';

/** Keys that one index transaction removes at most, so that a long list does not hold up commits. */
const DELETE_KEYS_MAX = 1024;

/**
 * Only so many writers use direct I/O or windows of 1 MiB, four times the usual ones, which many slow clients
 * would hold for minutes.
 */
const LARGE_WRITERS_MAX = 64;

/** Opens (or makes) the store in `options.directory`; this process owns the directory until `close`. */
export async function openSegmentStore(options: SegmentStoreOptions): Promise<DiskStore> {
  return new SegmentStore(await openStoreParts(options));
}

class SegmentStore implements DiskStore {
  readonly wasRebuilt: boolean;
  readonly #parts: StoreParts;
  readonly #numbers: ShardNumbers;
  readonly #nonces: NonceSource;
  readonly #space: SpaceAccount;
  readonly #committer: Committer;
  readonly #metrics: StoreMetrics;
  readonly #access: ShardAccess;
  readonly #writers = new OpenWriters();
  readonly #compactor: Compactor;
  /** Appends and reads begun so far. */
  #foreground = 0;
  readonly #latency: RecentLatency;
  #closing: Promise<void> | undefined;

  constructor(parts: StoreParts) {
    const { options, state, index, segments } = parts;
    const { clock, logger, metrics } = options;
    this.#parts = parts;
    this.wasRebuilt = segments.hasNewIndex && segments.count > 0;
    this.#numbers = new ShardNumbers(state);
    this.#nonces = randomNonces(options.random, clock);
    this.#space = parts.space;
    this.#metrics = storeMetrics(metrics);
    this.#latency = new RecentLatency(clock);
    this.#access = new ShardAccess({ ...parts, ...options, metrics: this.#metrics, latency: this.#latency });
    const onBatch = (operations: number): void => this.#metrics.batch.observe(operations);
    const batchDelay = new BatchDelay(clock, options.cpuUtilization);
    this.#committer = new Committer({
      index,
      segments,
      nonces: this.#nonces,
      logger,
      clock,
      batchDelay,
      lateness: options.lateness,
      onBatch,
    });
    this.#compactor = this.#createCompactor();
    if (!options.isReadOnly) this.#compactor.start();
  }

  #createCompactor(): Compactor {
    const { options } = this.#parts;
    const reclaimer = new SegmentReclaimer({
      ...this.#parts,
      files: options.files,
      directory: options.directory,
      logger: options.logger,
      nonces: this.#nonces,
      access: this.#access,
      committer: this.#committer,
    });
    return new Compactor({
      reclaimer,
      segments: this.#parts.segments,
      writers: this.#writers,
      clock: options.clock,
      logger: options.logger,
      metrics: this.#metrics,
      space: this.#space,
      foreground: () => this.#foreground,
      foregroundLatencyMs: () => this.#latency.highestMs,
      settings: options.compaction,
    });
  }

  putSmall(shard: SmallShard): Promise<CommitReceipt> {
    if (shard.lengthBytes > this.#parts.options.inlineBytesMax) return appendWhole(this, shard);
    return this.append(shard).then((writer) => writer.commitInline(shard.bytes, shard.record));
  }

  async append(request: AppendRequest): Promise<SegmentShardWriter<CommitReceipt>> {
    this.#assertWritable();
    this.#foreground += 1;
    const { key, lengthBytes } = request;
    assert(request.objectHash.length === 32, 'an object hash has 32 bytes');
    assert(key.index >= 0 && key.index < SHARDS_MAX, 'a shard index is within the code');
    assert(Number.isSafeInteger(lengthBytes) && lengthBytes >= 0, 'a shard has a length');
    // A sender that announces much and sends little holds little room: the writer extends its claim.
    const wantedBytes = claimBytesOf(lengthBytes);
    const aheadBytes =
      this.#writers.count < LARGE_WRITERS_MAX ? ALLOCATION_BYTES : claimBytesOf(INLINE_BYTES_MAX);
    const firstBytes = Math.min(wantedBytes, aheadBytes);
    const claiming = this.#space.reserve(firstBytes, 'shards');
    const claim = claiming instanceof Promise ? await claiming : claiming;
    if (claim === undefined || this.#space.roomFor('shards') < wantedBytes - firstBytes) {
      claim?.release();
      this.#compactor.noteRefusal(wantedBytes);
      throw diskFull();
    }
    if (this.#space.pressure !== 'none') this.#compactor.startUnderPressure();
    try {
      return await this.#openWriter(request, claim);
    } catch (error) {
      claim.release();
      throw error;
    }
  }

  async #openWriter(request: AppendRequest, claim: SpaceClaim): Promise<SegmentShardWriter<CommitReceipt>> {
    const { key, lengthBytes } = request;
    const identity = { key, objectHash: Buffer.from(request.objectHash) };
    const taken = this.#numbers.take();
    const shardNumber = taken instanceof Promise ? await taken : taken;
    this.#assertOpen();
    const hasRoom = this.#writers.count < LARGE_WRITERS_MAX;
    const isCached =
      lengthBytes < this.#parts.options.directBytesMin ||
      !hasRoom ||
      this.#parts.options.takePageCache(lengthBytes);
    const { segments } = this.#parts;
    const reservation = await segments.reserve(lengthBytes, isCached ? 'new' : 'direct');
    const expects: RowCondition = { kind: request.replaces === true ? 'anything' : 'absent' };
    const writer = new SegmentShardWriter({
      identity,
      shardNumber,
      lengthBytes,
      reservation,
      claim,
      nonces: this.#nonces,
      hasRoom,
      clock: this.#parts.options.clock,
      commit: (shard) => this.#commit({ expects, isSynced: false, ...shard }),
      release: (unused) => {
        this.#writers.remove(writer);
        claim.release();
        if (unused) segments.giveBack(reservation);
        segments.releaseWriter(reservation);
      },
    });
    this.#writers.add(writer, this.#parts.options.clock.monotonicMs());
    return writer;
  }

  async #commit(request: CommitRequest): Promise<CommitReceipt> {
    this.#assertOpen();
    const { clock } = this.#parts.options;
    const startedMs = clock.monotonicMs();
    if ((await this.#committer.commit(request)) === 'refused') {
      const name = shardKeyText(request.identity.key);
      throw new PredastoreError('shard-exists', `shard ${name} is already committed`);
    }
    this.#latency.record(startedMs);
    this.#metrics.commitSeconds.observe((clock.monotonicMs() - startedMs) / 1000);
    this.#metrics.writtenBytes.add(request.extent.lengthBytes);
    return { nearFull: this.#space.pressure !== 'none' };
  }

  read(key: ShardKey, range?: ByteRange): Promise<ShardReader | undefined> {
    return attempt(() => {
      this.#assertOpen();
      this.#foreground += 1;
      return this.#access.open(key, range);
    });
  }

  readShort(key: ShardKey, range: ByteRange): MaybePromise<ShortRead | undefined> {
    this.#assertOpen();
    this.#foreground += 1;
    return this.#access.readShort(key, range);
  }

  pin(key: ShardKey): PinnedShard | undefined {
    this.#assertOpen();
    this.#foreground += 1;
    return this.#access.pin(key);
  }

  stat(key: ShardKey): Promise<ShardStat | undefined> {
    return attempt(() => {
      this.#assertOpen();
      return this.#access.stat(key);
    });
  }

  async record(key: ShardKey): Promise<Uint8Array | undefined> {
    this.#assertOpen();
    return this.#access.record(key);
  }

  async verify(key: ShardKey): Promise<ShardVerdict> {
    this.#assertOpen();
    return this.#access.verify(key);
  }

  async delete(keys: readonly ShardKey[]): Promise<number> {
    this.#assertWritable();
    let removed = 0;
    for (let at = 0; at < keys.length; at += DELETE_KEYS_MAX) {
      removed += await this.#committer.delete(keys.slice(at, at + DELETE_KEYS_MAX));
    }
    // Writers avoid a full disk, and another program may have filled it since the last one.
    if (this.#space.isStale) await this.#space.refresh();
    if (removed > 0) this.#compactor.startUnderPressure();
    return removed;
  }

  keys(after: ShardKey | undefined, limit: number): Promise<readonly ShardKey[]> {
    return attempt(() => {
      this.#assertOpen();
      return this.#parts.index.keys(after, Math.min(limit, LIST_SHARDS_MAX));
    });
  }

  list(after: ShardKey | undefined, limit: number): Promise<readonly ShardStat[]> {
    return attempt(() => {
      this.#assertOpen();
      return this.#parts.index.list(after, Math.min(limit, LIST_SHARDS_MAX)).map(statOf);
    });
  }

  holds(key: ShardKey): boolean {
    this.#assertOpen();
    return this.#parts.index.has(key);
  }

  indicesOf(writeId: WriteId): readonly number[] {
    this.#assertOpen();
    return this.#parts.index.indicesOf(writeId);
  }

  async status(): Promise<StoreStatus> {
    this.#assertOpen();
    await this.#space.refresh();
    return { ...this.totals(), freeFraction: this.#space.freeFraction, pressure: this.#space.pressure };
  }

  totals(): StoreTotals {
    const { segments, state } = this.#parts;
    const status = { shards: 0, liveBytes: 0, deadBytes: 0, pinnedSegments: 0 };
    for (const segment of segments.all()) {
      status.shards += segment.totals.liveShards;
      status.liveBytes += segment.totals.liveBytes;
      status.deadBytes += segment.deadBytes;
      if (segment.readers + segment.writers > 0) status.pinnedSegments += 1;
    }
    return {
      ...status,
      storeId: state.current.storeId.toString('hex'),
      segments: segments.count,
      reservedBytes: this.#space.reservedBytes,
      ...this.#compactor.outlook(),
    };
  }

  async compact(): Promise<CompactionReport> {
    this.#assertWritable();
    return this.#compactor.run();
  }

  async rotateMasterKey(masterKey: Uint8Array): Promise<'rotated' | 'unchanged'> {
    this.#assertWritable();
    const { options, state, keys } = this.#parts;
    if (masterKey.length !== KEY_BYTES) {
      throw new PredastoreError('invalid-key-file', `the master key has ${masterKey.length} bytes, not 32`);
    }
    const { storeId, keySlots } = state.current;
    if (keySlots.every((slot) => opensWith(masterKey, storeId, slot))) return 'unchanged';
    await rewrapDataKeys(masterKey, options, state, keys);
    return 'rotated';
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    const { segments, cache, index, lock, options } = this.#parts;
    await this.#compactor.stop();
    if (!options.isReadOnly) await this.#committer.close();
    try {
      await segments.close();
    } finally {
      // A disk that failed can be opened again only if its lock and its index were released.
      await cache.close();
      await releaseLock(lock, options.logger);
      await index.close();
    }
  }

  #assertWritable(): void {
    this.#assertOpen();
    if (this.#parts.options.isReadOnly) throw new PredastoreError('store-failed', 'the store is read-only');
  }

  #assertOpen(): void {
    if (this.#closing !== undefined) throw new PredastoreError('store-closed', 'the store is closed');
  }
}

/** Runs synchronous work, and turns its exception into a rejection. */
function attempt<T>(work: () => T): Promise<T> {
  return new Promise((resolve) => resolve(work()));
}
