// Presents the disks of a node as one ShardStore. There is no index of which disk has which shard: a lookup
// asks the index of each disk, so nothing has to be kept in step when a disk leaves or returns. With one
// disk, calls go straight to its store.
//
// Invariants:
//   1. Finding the disk of a shard and opening the shard are one synchronous step, and a move commits the
//      copy before it deletes the original. A reader therefore never misses a shard that is being moved.
//   2. A shard may be on several disks for a while. Listings name it once, a deletion removes it from every
//      disk that can be written, and a replacing commit removes the other copies.
//   3. While a disk is unavailable, `stat` reports its shards as absent, so that repair rebuilds them. `read`
//      fails instead, because it cannot know that the shard does not exist.
//   4. A stalled disk delays only the calls whose outcome depends on it.
//   5. Reading a shard from an SSD, or writing a new one for SSDs, does not touch the index of another kind
//      of disk. An index is memory-mapped, so a page that is not cached would block the event loop.

import { sumOf } from '../../base/core/amounts.ts';
import type { ByteRange } from '../../base/core/body.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { LIST_SHARDS_MAX } from '../../base/core/limits.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import { shardKeyText, type ShardKey, type ShardOnDisks } from '../../base/core/shard-key.ts';
import type { Logger } from '../../base/platform/log.ts';
import { pressureOf } from '../../base/platform/space-account.ts';
import { mergedPages } from '../segments/index/shard-index.ts';
import type { AppendRequest, CommitReceipt, ShortRead, SmallShard } from '../../base/core/shard-requests.ts';
import {
  writeWhole,
  type CompactionReport,
  type DiskStore,
  type ShardLoan,
  type ShardReader,
  type ShardStat,
  type ShardStore,
  type ShardVerdict,
  type ShardWriter,
  type StoreStatus,
} from '../segments/shard-store.ts';
import type { Disk } from './disk.ts';
import type { DiskAllocator } from './disk-allocator.ts';
import { ofKind } from './disk-kinds.ts';
import { spaceOf } from './disk-space.ts';
import { guardedReader, type GuardedWriter } from './guarded-transfers.ts';
import type { KeyLocks } from '../../base/platform/key-locks.ts';

/** Reads that may wait for a stalled disk. More would take the slots that the other disks need. */
const WAITING_READS_MAX = 64;

export interface DiskSetParts {
  readonly disks: () => readonly Disk[];
  readonly allocator: DiskAllocator;
  /** Two changes to a shard on several disks could otherwise each delete the copy that the other needs. */
  readonly locks: KeyLocks;
  readonly logger: Logger;
  readonly rotateMasterKey: ShardStore['rotateMasterKey'];
  readonly close: () => Promise<void>;
}

export function holds(disk: Disk, key: ShardKey): boolean {
  return disk.lookUp((store) => store.holds(key)) === true;
}

export async function whileAnyStalled(disks: readonly Disk[]): Promise<void> {
  while (disks.some(({ isStalled }) => isStalled))
    await Promise.all(disks.map((disk) => disk.whileStalled()));
}

export function allowsDeletion({ condition, isHeld }: Disk): boolean {
  return condition === 'ok' && !isHeld;
}

export class DiskSet implements ShardStore {
  readonly #parts: DiskSetParts;
  #closing: Promise<void> | undefined;
  #waitingReads = 0;

  constructor(parts: DiskSetParts) {
    this.#parts = parts;
  }

  async append(request: AppendRequest): Promise<ShardWriter> {
    const isAlone = this.#disks().length === 1;
    const writer = await this.#parts.allocator.open(request);
    return isAlone ? writer : this.#amongDisks(request, writer);
  }

  putSmall(shard: SmallShard): Promise<CommitReceipt> {
    const [only, other] = this.#closing === undefined ? this.#parts.disks() : [];
    if (only === undefined || other !== undefined) return this.#putOnAny(shard);
    return this.#parts.allocator.putOn(only, shard);
  }

  /** The bytes are still in memory if a disk fails to store them, so another disk takes its place. */
  async #putOnAny(shard: SmallShard): Promise<CommitReceipt> {
    this.#requireOpen();
    return this.#parts.allocator.onAnyDisk(shard, (writer) =>
      writeWhole(this.#amongDisks(shard, writer), shard),
    );
  }

  /** The same writer, with a commit that takes account of the copies on other disks. */
  #amongDisks(request: AppendRequest, writer: GuardedWriter): ShardWriter {
    return {
      write: (chunk) => writer.write(chunk),
      commit: (record) =>
        this.#parts.locks.run([shardKeyText(request.key)], () => this.#commit(request, writer, record)),
      abort: () => writer.abort(),
    };
  }

  async #commit(
    { key, replaces, diskKind }: AppendRequest,
    writer: GuardedWriter,
    record: Uint8Array,
  ): Promise<CommitReceipt> {
    // A new write does not wait for a stalled disk. A replacement must find the copy that it replaces.
    if (replaces === true) await whileAnyStalled(this.#disks());
    const others = ofKind(this.#disks(), replaces === true ? undefined : diskKind).filter(
      (disk) => disk !== writer.disk && !disk.isStalled && holds(disk, key),
    );
    if (others.length > 0 && replaces !== true) {
      await writer.abort();
      throw new PredastoreError('shard-exists', `shard ${shardKeyText(key)} is already committed`);
    }
    await writer.commit(record);
    for (const disk of others.filter(({ condition }) => condition === 'ok'))
      await disk.use((store) => store.delete([key]));
    // One disk that is nearly full is no reason for clients to slow down.
    return { nearFull: this.#fullness(diskKind).pressure !== 'none' };
  }

  async read(key: ShardKey, range?: ByteRange): Promise<ShardReader | undefined> {
    const disk = this.#diskOf(key);
    if (disk === undefined) return this.#readUnfound(() => this.read(key, range));
    const reader = await disk.use((store) => store.read(key, range));
    return reader && guardedReader(disk, reader, this.#parts.logger);
  }

  readShort(key: ShardKey, range: ByteRange): MaybePromise<ShortRead | undefined> {
    const disk = this.#diskOf(key);
    if (disk === undefined) return this.#readUnfound(() => this.readShort(key, range));
    return disk.useAtOnce((store) => store.readShort(key, range));
  }

  /** A disk that is slow lends nothing, so that its reads pass the guards of this thread. */
  lend(key: ShardKey): ShardLoan | undefined {
    const disk = this.#diskOf(key);
    const threadsMax = disk === undefined || disk.isSlow ? 0 : disk.files.spareThreads;
    const pinned = threadsMax === 0 ? undefined : disk?.store?.pin(key);
    return pinned && Object.assign(pinned, { threadsMax });
  }

  /** A shard that no disk reported is absent only if every disk could be asked. */
  async #readUnfound<T>(retry: () => MaybePromise<T>): Promise<T | undefined> {
    const stalled = this.#disks().find(({ isStalled }) => isStalled);
    if (stalled === undefined) {
      const unavailable = this.#disks().find(({ store }) => store === undefined);
      if (unavailable !== undefined) throw unavailable.unavailable();
      return undefined;
    }
    if (stalled.isCongested || this.#waitingReads >= WAITING_READS_MAX) throw stalled.overloaded();
    this.#waitingReads += 1;
    await stalled.whileStalled();
    this.#waitingReads -= 1;
    return retry();
  }

  async stat(key: ShardKey): Promise<ShardStat | undefined> {
    return this.#onHolder(key, (store) => store.stat(key));
  }

  async record(key: ShardKey): Promise<Uint8Array | undefined> {
    return this.#onHolder(key, (store) => store.record(key));
  }

  async verify(key: ShardKey): Promise<ShardVerdict> {
    return (await this.#onHolder(key, (store) => store.verify(key))) ?? { kind: 'absent' };
  }

  async keep({ diskKind, ...key }: ShardOnDisks): Promise<boolean> {
    await whileAnyStalled(this.#disks());
    return this.#parts.locks.run([shardKeyText(key)], async () => {
      const holders = this.#disks().filter((disk) => holds(disk, key));
      if (diskKind === undefined) return holders.length > 0;
      // A copy that stayed behind would lie on the wrong kind of disk for ever, so the caller must try again.
      const held = holders.find(({ entry, isHeld }) => isHeld && entry.kind !== diskKind);
      if (held !== undefined)
        throw new PredastoreError('overloaded', `disk ${held.id} is held, so no shard can leave it yet`);
      const kept = ofKind(holders, diskKind).find(({ takesShards }) => takesShards);
      const others = holders.filter((disk) => disk.entry.kind !== diskKind && allowsDeletion(disk));
      if (kept === undefined || others.length === 0) return kept !== undefined;
      if ((await kept.use((store) => store.verify(key))).kind !== 'whole') return false;
      for (const disk of others) await disk.use((store) => store.delete([key]));
      return true;
    });
  }

  /** Shards on a disk that is held or cannot be written are left to the orphan collector. */
  async delete(keys: readonly ShardKey[]): Promise<number> {
    const disks = this.#disks();
    const [only] = disks;
    if (only === undefined || disks.length > 1)
      return this.#parts.locks.run(keys.map(shardKeyText), () => this.#deleteOnAll(keys));
    return allowsDeletion(only) ? only.use((store) => store.delete(keys)) : 0;
  }

  async #deleteOnAll(keys: readonly ShardKey[]): Promise<number> {
    const found = new Set<string>();
    const writable = this.#disks().filter(allowsDeletion);
    const deletions = writable.map(async (disk) => {
      await disk.whileStalled();
      const own = keys.filter((key) => holds(disk, key));
      for (const key of own) found.add(shardKeyText(key));
      if (own.length > 0) await disk.use((store) => store.delete(own));
    });
    // The locks are held until every disk has answered.
    await Promise.allSettled(deletions);
    await Promise.all(deletions);
    return found.size;
  }

  async keys(after: ShardKey | undefined, limit: number): Promise<readonly ShardKey[]> {
    const pages = await this.#onReadable((store) => store.keys(after, limit));
    return mergedPages(pages, (key) => key, Math.min(limit, LIST_SHARDS_MAX));
  }

  async list(after: ShardKey | undefined, limit: number): Promise<readonly ShardStat[]> {
    const pages = await this.#onReadable((store) => store.list(after, limit));
    return mergedPages(pages, ({ key }) => key, Math.min(limit, LIST_SHARDS_MAX));
  }

  /** Never waits for a disk. Free space is as of the last probe. */
  status(): Promise<StoreStatus> {
    const totals = this.#parts.disks().flatMap((disk) => disk.totals ?? []);
    return Promise.resolve({
      storeId: totals[0]?.storeId ?? '',
      segments: sumOf(totals, ({ segments }) => segments),
      pinnedSegments: sumOf(totals, ({ pinnedSegments }) => pinnedSegments),
      shards: sumOf(totals, ({ shards }) => shards),
      liveBytes: sumOf(totals, ({ liveBytes }) => liveBytes),
      deadBytes: sumOf(totals, ({ deadBytes }) => deadBytes),
      ...this.#fullness(),
    });
  }

  async compact(): Promise<CompactionReport> {
    const writable = this.#disks().filter(({ condition }) => condition === 'ok');
    const reports = await Promise.all(writable.map((disk) => disk.use((store) => store.compact())));
    return {
      segments: sumOf(reports, ({ segments }) => segments),
      shards: sumOf(reports, ({ shards }) => shards),
      bytes: sumOf(reports, ({ bytes }) => bytes),
      stuckShards: sumOf(reports, ({ stuckShards }) => stuckShards),
      failedSegments: sumOf(reports, ({ failedSegments }) => failedSegments),
    };
  }

  rotateMasterKey(masterKey: Uint8Array): Promise<'rotated' | 'unchanged'> {
    return this.#parts.rotateMasterKey(masterKey);
  }

  close(): Promise<void> {
    this.#closing ??= this.#parts.close();
    return this.#closing;
  }

  #requireOpen(): void {
    if (this.#closing !== undefined) throw new PredastoreError('store-closed', 'the store is closed');
  }

  #disks(): readonly Disk[] {
    this.#requireOpen();
    return this.#parts.disks();
  }

  /** Of the disks that take new shards. */
  #fullness(kind?: DiskKind): Pick<StoreStatus, 'freeFraction' | 'pressure'> {
    const disks = ofKind(this.#parts.disks(), kind).filter((disk) => disk.takesShards);
    if (disks.length === 0) return { freeFraction: 0, pressure: 'full' };
    const space = spaceOf(disks);
    // Some file systems report no size. The watermarks are not enforced there.
    const freeFraction = space.totalBytes === 0 ? 1 : space.availableBytes / space.totalBytes;
    return { freeFraction, pressure: pressureOf(space) };
  }

  #onHolder<T>(key: ShardKey, work: (store: DiskStore) => Promise<T>): Promise<T | undefined> | undefined {
    const disk = this.#diskOf(key);
    if (disk !== undefined) return disk.use(work);
    const stalled = this.#disks().find(({ isStalled }) => isStalled);
    return stalled?.whileStalled().then(() => this.#onHolder(key, work));
  }

  /**
   * Skips stalled disks. A copy on a disk that takes shards is preferred, because only there can a damaged
   * one be replaced.
   */
  #diskOf(key: ShardKey): Disk | undefined {
    const disks = this.#disks();
    if (disks.length === 1) return disks[0]?.store && disks[0];
    const has = (disk: Disk): boolean => !disk.isStalled && holds(disk, key);
    return (
      disks.find((disk) => disk.takesShards && disk.entry.kind === 'ssd' && has(disk)) ??
      disks.find((disk) => disk.takesShards && disk.entry.kind !== 'ssd' && has(disk)) ??
      disks.find((disk) => !disk.takesShards && has(disk))
    );
  }

  /** All disks are listed in one step, so that a shard that is being moved is on one of the pages. */
  async #onReadable<T>(work: (store: DiskStore) => Promise<T>): Promise<readonly T[]> {
    while (this.#disks().some(({ isStalled }) => isStalled)) await whileAnyStalled(this.#disks());
    const readable = this.#disks().filter(({ store }) => store !== undefined);
    return Promise.all(readable.map((disk) => disk.use(work)));
  }
}
