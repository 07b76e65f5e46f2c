// Implements ShardPeer for the local node by putting concurrency limits in front of the storage engine.
// Requests from peers (shard-server.ts) and from this process share the limits.
//
// Invariants:
//   P1. An operation holds one slot until it ends. When the slots and their queue are full, it fails with
//       `overloaded`. Large transfers have separate slots, because a slow client can hold one for a long
//       time. So do small uploads for a class on hard disks, which would otherwise delay those for SSDs.
//   P2. The writer of a failed upload is always aborted, so its extent is never leaked.

import { PredastoreError, wrapError } from '../base/core/errors.ts';
import { SHARD_COALESCE_BYTES, SHARD_IDLE_TIMEOUT_MS, SHORT_READ_BYTES_MAX } from '../base/core/limits.ts';
import type { MaybePromise } from '../base/core/maybe-promise.ts';
import { lagFree, within } from '../base/platform/clock.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { supervise } from '../base/platform/task.ts';
import type { ByteRange } from '../base/core/body.ts';
import type { ShardKey, ShardOnDisks } from '../base/core/shard-key.ts';
import type { Limiter } from '../base/platform/limiter.ts';
import type { Logger } from '../base/platform/log.ts';
import type { GaugeMetric } from '../base/platform/metrics.ts';
import {
  type AppendRequest,
  type CommitReceipt,
  type ShortRead,
  type SmallShard,
  shardTooShort,
} from '../base/core/shard-requests.ts';
import { isForHardDisks } from '../base/core/disk-kind.ts';
import type { ShardReader, ShardStore, ShardWriter } from './segments/shard-store.ts';
import { DiskProgress, writeQueueOf, type DiskQueue, type ProgressReport } from './shards/disk-progress.ts';
import { NO_MORE_BYTES, pulledBytes } from './shards/pulled-bytes.ts';
import type {
  ShardDescription,
  ShardDownload,
  ShardGetOutcome,
  ShardUpload,
  LocalShards,
} from './shards/shard-client.ts';

export interface StoredShardsSettings extends Pick<Runtime, 'clock' | 'logger'> {
  readonly store: ShardStore;
  readonly uploads: Limiter;
  readonly hardDiskUploads: Limiter;
  readonly reads: Limiter;
  readonly largeUploads: Limiter;
  readonly largeReads: Limiter;
  readonly inFlight: GaugeMetric;
}

export class StoredShards implements LocalShards {
  readonly #store: ShardStore;
  readonly #settings: StoredShardsSettings;
  readonly #logger: Logger;
  readonly #queues: Readonly<Record<DiskQueue, DiskProgress>>;
  #transfers = 0;

  constructor(settings: StoredShardsSettings) {
    this.#store = settings.store;
    this.#settings = settings;
    this.#logger = settings.logger;
    const queue = (): DiskProgress => new DiskProgress(lagFree(settings.clock));
    this.#queues = { read: queue(), write: queue(), hardDiskWrite: queue() };
  }

  report(): ProgressReport {
    const { read, write, hardDiskWrite } = this.#queues;
    return {
      servedBytes: read.servedBytes + write.servedBytes + hardDiskWrite.servedBytes,
      queues: { read: read.state, write: write.state, hardDiskWrite: hardDiskWrite.state },
    };
  }

  async put(request: AppendRequest): Promise<ShardUpload> {
    const isLarge = request.lengthBytes > SHARD_COALESCE_BYTES;
    const release = await this.#enter(isLarge ? this.#settings.largeUploads : this.#smallUploads(request));
    const queue = this.#queues[writeQueueOf(request)];
    const call = queue.begin();
    try {
      return new StoredUpload(await this.#store.append(request), release, this.#logger, queue);
    } catch (error) {
      release();
      throw error;
    } finally {
      queue.end(call);
    }
  }

  async putSmall(shard: SmallShard): Promise<CommitReceipt> {
    const uploads = this.#smallUploads(shard);
    const release = uploads.hasRoom ? this.#counted(uploads.take()) : await this.#enter(uploads);
    const queue = this.#queues[writeQueueOf(shard)];
    const call = queue.begin();
    try {
      return await this.#store.putSmall(shard);
    } finally {
      queue.end(call, shard.lengthBytes);
      release();
    }
  }

  async get(key: ShardKey, range: ByteRange): Promise<ShardGetOutcome> {
    const { reads, largeReads } = this.#settings;
    const release = await this.#enter(range.end - range.start > SHORT_READ_BYTES_MAX ? largeReads : reads);
    const call = this.#queues.read.begin();
    try {
      const reader = await this.#store.read(key, range);
      if (reader === undefined) {
        release();
        return { kind: 'absent' };
      }
      if (range.end > reader.stat.lengthBytes) {
        reader.close();
        throw shardTooShort();
      }
      return {
        kind: 'found',
        download: new StoredDownload(reader, release, this.#logger, this.#queues.read),
      };
    } catch (error) {
      release();
      throw error;
    } finally {
      this.#queues.read.end(call);
    }
  }

  read(key: ShardKey, range: ByteRange): MaybePromise<ShortRead | undefined> {
    const { reads } = this.#settings;
    this.#queues.read.servedBytes += range.end - range.start;
    if (!reads.hasRoom) return this.#withReadSlot(() => this.#store.readShort(key, range));
    const read = this.#store.readShort(key, range);
    // A read that is over has no use for a slot.
    if (read instanceof Promise) {
      const release = this.#counted(reads.take());
      const call = this.#queues.read.begin();
      const end = (): void => {
        this.#queues.read.end(call);
        release();
      };
      read.then(end, end);
    }
    return read;
  }

  async #withReadSlot<T>(work: () => MaybePromise<T>): Promise<T> {
    const release = await this.#settings.reads.acquire();
    const call = this.#queues.read.begin();
    try {
      return await work();
    } finally {
      this.#queues.read.end(call);
      release();
    }
  }

  stat(keys: readonly ShardKey[]): Promise<readonly boolean[]> {
    return this.#withReadSlot(() =>
      Promise.all(keys.map(async (key) => (await this.#store.stat(key)) !== undefined)),
    );
  }

  describe(key: ShardKey): Promise<ShardDescription | undefined> {
    return this.#withReadSlot(async () => {
      const stat = await this.#store.stat(key);
      const record = stat === undefined ? undefined : await this.#store.record(key);
      if (stat === undefined || record === undefined) return undefined;
      return { lengthBytes: stat.lengthBytes, objectHash: stat.objectHash, record };
    });
  }

  /** A large shard takes longer to verify than a peer waits. The work goes on, and a later call succeeds. */
  keep(shard: ShardOnDisks): Promise<boolean> {
    const { reads, clock } = this.#settings;
    const keeping = reads.run(async () => (await this.#store.keep?.(shard)) ?? false);
    const busy = (): Error => new PredastoreError('overloaded', 'the shard is still being verified');
    return within(clock, SHARD_IDLE_TIMEOUT_MS / 2, keeping, busy);
  }

  remove(keys: readonly ShardKey[]): Promise<number> {
    return this.#withReadSlot(() => this.#store.delete(keys));
  }

  #smallUploads(request: AppendRequest): Limiter {
    return isForHardDisks(request) ? this.#settings.hardDiskUploads : this.#settings.uploads;
  }

  /** Acquires a slot for a transfer. The returned function releases it and is idempotent. */
  async #enter(limiter: Limiter): Promise<() => void> {
    return this.#counted(await limiter.acquire());
  }

  #counted(release: () => void): () => void {
    let isHeld = true;
    this.#settings.inFlight.set((this.#transfers += 1));
    return () => {
      if (isHeld) this.#settings.inFlight.set((this.#transfers -= 1));
      isHeld = false;
      release();
    };
  }
}

class StoredUpload implements ShardUpload {
  readonly #writer: ShardWriter;
  readonly #release: () => void;
  readonly #queue: DiskProgress;
  readonly #logger: Logger;
  /** The running call. The engine's writer accepts one call at a time, including the abort. */
  #current: Promise<unknown> | undefined;
  #failure: Error | undefined;

  constructor(writer: ShardWriter, release: () => void, logger: Logger, queue: DiskProgress) {
    this.#queue = queue;
    this.#writer = writer;
    this.#release = release;
    this.#logger = logger;
  }

  write(chunk: Uint8Array): Promise<void> {
    return this.#call(() => this.#writer.write(chunk), chunk.length);
  }

  async commit(record: Uint8Array): Promise<{ readonly nearFull: boolean }> {
    const receipt = await this.#call(() => this.#writer.commit(record));
    this.#release();
    return receipt;
  }

  abort(reason: Error): void {
    this.#giveUp(new PredastoreError('cancelled', 'the upload was cancelled', reason));
  }

  async #call<T>(work: () => Promise<T>, lengthBytes = 0): Promise<T> {
    if (this.#failure !== undefined) throw this.#failure;
    const call = this.#queue.begin();
    try {
      const current = work();
      this.#current = current;
      return await current;
    } catch (error) {
      this.#giveUp(wrapError('internal', 'the upload failed', error));
      throw error;
    } finally {
      this.#queue.end(call, lengthBytes);
    }
  }

  #giveUp(reason: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = reason;
    supervise(this.#abortWriter(), this.#logger, 'releasing an extent');
  }

  async #abortWriter(): Promise<void> {
    try {
      if (this.#current !== undefined) await Promise.allSettled([this.#current]);
      await this.#writer.abort();
    } finally {
      this.#release();
    }
  }
}

class StoredDownload implements ShardDownload {
  readonly lengthBytes: number;
  readonly bytes: AsyncIterable<Uint8Array>;
  readonly #reader: ShardReader;
  readonly #release: () => void;
  readonly #queue: DiskProgress;
  readonly #logger: Logger;
  #chunks: AsyncIterator<Uint8Array> | undefined;
  #state: 'open' | 'complete' | 'cancelled' = 'open';

  constructor(reader: ShardReader, release: () => void, logger: Logger, queue: DiskProgress) {
    this.#queue = queue;
    this.lengthBytes = reader.stat.lengthBytes;
    this.#reader = reader;
    this.#release = release;
    this.#logger = logger;
    this.bytes = pulledBytes({ next: () => this.#next(), cancel: () => this.cancel() });
  }

  /** Releases the extent once any running read has ended. */
  cancel(): void {
    if (this.#state !== 'open') return;
    this.#state = 'cancelled';
    if (this.#chunks === undefined) this.#reader.close();
    else if (this.#chunks.return !== undefined) {
      supervise(this.#chunks.return(), this.#logger, 'ending a read');
    }
    this.#release();
  }

  async #next(): Promise<IteratorResult<Uint8Array, undefined>> {
    if (this.#state === 'complete') return NO_MORE_BYTES;
    if (this.#state === 'cancelled') throw new PredastoreError('cancelled', 'the download was cancelled');
    this.#chunks ??= this.#reader.bytes()[Symbol.asyncIterator]();
    const call = this.#queue.begin();
    try {
      const step = await this.#chunks.next();
      if (step.done !== true) {
        this.#queue.servedBytes += step.value.length;
        return step;
      }
      this.#state = 'complete';
      this.#release();
      return NO_MORE_BYTES;
    } catch (error) {
      this.cancel();
      throw error;
    } finally {
      this.#queue.end(call);
    }
  }
}
