// Reads the shards of this node on a thread that does not own the store, straight from their segment files.
//
// The owner lends a shard: it pins it and says where it lies. A loan serves the reads that begin within
// LOAN_MS, because clients read an object range by range. Whatever does not go as planned is read through the
// owner instead, which therefore sees the same errors and waits as if it did all reads, and judges the disk.
//
// Invariants:
//   B1. A shard is read only while it is on loan, and every loan is returned.
//   B2. Every error that a caller gets is the owner's.
//   B3. No caller waits for a disk longer than SHARD_READ_STALL_MS before the owner takes over. A disk on
//       which an operation is that late gets no further one from this thread.

import { createSecretKey } from 'node:crypto';
import { assert } from '../base/core/assert.ts';
import type { ByteRange } from '../base/core/body.ts';
import { bodyBuffers } from '../base/core/buffer-pool.ts';
import { errorCodeOf, messageOf, PredastoreError } from '../base/core/errors.ts';
import { SHARD_READ_STALL_MS } from '../base/core/limits.ts';
import { getOrCreate } from '../base/core/maps.ts';
import { whenResolved, type MaybePromise } from '../base/core/maybe-promise.ts';
import { shardKeyText, type ShardKey, type ShardOnDisks } from '../base/core/shard-key.ts';
import { within } from '../base/platform/clock.ts';
import type { Files } from '../base/platform/files.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { settled } from '../base/platform/task.ts';
import { DiskFiles } from './disks/disk-files.ts';
import { RecentLatency } from './segments/compaction/recent-latency.ts';
import type { Extent } from './segments/format/extent.ts';
import { FragmentRuns } from './segments/format/fragment-runs.ts';
import { FileCache } from './segments/read/file-cache.ts';
import { SegmentShardReader, type ReaderCount, type ReaderParts } from './segments/read/shard-reader.ts';
import { SyncReadPolicy } from './segments/read/sync-read-policy.ts';
import type { ShardLoan } from './segments/shard-store.ts';
import type { ShardGetOutcome } from './shards/shard-client.ts';

/** Compaction and the removal of a disk wait for a loan, so it is short. */
const LOAN_MS = 1_000;
const LOANS_MAX = 4_096;
/**
 * Only what the kernel confirms to be cached is read without the pool, because nothing guards this thread.
 */
const BLOCKING_BYTES_MAX = 1;

/** A `ShardLoan` as it crosses threads. */
export interface LentShard extends Pick<ShardLoan, 'path' | 'extent' | 'threadsMax'> {
  readonly id: number;
  /** These two are in hex. */
  readonly objectHash: string;
  readonly storeId: string;
  readonly keyEpoch: number;
  /** The key of the segment. The borrower zeroes it. */
  readonly bytes: Uint8Array;
}

export interface ShardOwner {
  lend(key: ShardKey): Promise<LentShard | undefined>;
  takeBack(id: number, latencyMs: number): void;
  get(key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome>;
}

export interface BorrowerParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly owner: ShardOwner;
  readonly files: Files;
  /** The number of threads that borrow from this owner. */
  readonly borrowers: number;
}

/** On the owner's thread. */
export function describeLoan(id: number, loan: ShardLoan): LentShard {
  const { path, extent, threadsMax, dataKey } = loan;
  const exported = dataKey.key.export();
  const bytes = new Uint8Array(exported);
  exported.fill(0);
  const [objectHash, storeId] = [
    Buffer.from(loan.objectHash).toString('hex'),
    dataKey.storeId.toString('hex'),
  ];
  return { id, path, extent, threadsMax, objectHash, storeId, keyEpoch: dataKey.epoch, bytes };
}

/** What the loans from one disk share. */
class BorrowedDisk {
  threadsMax = 1;
  /** Operations that have missed their deadline, and are still running. */
  lateCount = 0;
  readonly latency: RecentLatency;
  readonly shared: Pick<ReaderParts, 'cache' | 'pace' | 'streaming'>;
  /** The number of loans for each file. */
  readonly #loans = new Map<string, number>();

  constructor({ files: base, clock, logger }: BorrowerParts) {
    const threads = { threadsMax: () => this.threadsMax, countsDirectWrites: () => false };
    const files = new DiskFiles({ ...threads, files: base, path: '', onError: leftToOwner });
    const streaming: ReaderCount = { count: 0 };
    this.latency = new RecentLatency(clock);
    const pace = new SyncReadPolicy(clock, BLOCKING_BYTES_MAX, this.latency);
    this.shared = { cache: new FileCache(files, LOANS_MAX, logger), pace, streaming };
  }

  addLoan(path: string): void {
    this.#loans.set(path, (this.#loans.get(path) ?? 0) + 1);
  }

  /** An open file would keep the space of a deleted segment, and its disk mounted. */
  removeLoan(path: string): void {
    const left = (this.#loans.get(path) ?? 0) - 1;
    if (left > 0) this.#loans.set(path, left);
    else if (this.#loans.delete(path)) settled(this.shared.cache.drop(path), 'the cache logs a failure');
  }
}

interface Place extends Pick<ReaderParts, 'stat' | 'path' | 'runs'> {
  readonly id: number;
  readonly extent: Extent;
  readonly disk: BorrowedDisk;
}

interface Loan {
  readonly name: string;
  readonly sinceMs: number;
  /** Undefined if the owner does not lend the shard. */
  place: MaybePromise<Place | undefined>;
  /** Its readers, and one more while new reads may use it. */
  holders: number;
}

interface OwnReader {
  readonly reader: SegmentShardReader;
  readonly disk: BorrowedDisk;
}

export class BorrowedShards {
  readonly #parts: BorrowerParts;
  /** Those that new reads may use, the oldest first. */
  readonly #loans = new Map<string, Loan>();
  /** By store id. */
  readonly #disks = new Map<string, BorrowedDisk>();
  #isRetiring = false;

  constructor(parts: BorrowerParts) {
    this.#parts = parts;
  }

  /** See `ShardClient.read`. */
  read(key: ShardOnDisks, range: ByteRange): MaybePromise<Uint8Array | undefined> {
    const loan = this.#borrow(key);
    return whenResolved(loan.place, (place) => {
      const own = this.#open(loan, place, range);
      if (own === undefined) return readWhole(this.#parts.owner.get(key, range), range);
      const onError = (error: unknown): Promise<Uint8Array | undefined> => {
        this.#giveUp(loan, error);
        return readWhole(this.#parts.owner.get(key, range), range);
      };
      try {
        const read = own.reader.whole();
        if (!(read instanceof Promise)) return read.bytes;
        return this.#inTime(own.disk, read).then(({ bytes }) => bytes, onError);
      } catch (error) {
        return onError(error);
      }
    });
  }

  /** See `ShardClient.get`. */
  async get(key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome> {
    const loan = this.#borrow(key);
    const own = this.#open(loan, await loan.place, range);
    if (own === undefined) return this.#parts.owner.get(key, range);
    const bytes = this.#stream(loan, own, key, range);
    const cancel = (): void => {
      own.reader.close();
      settled(bytes.return(undefined), 'its reader gets the error of a running read');
    };
    return { kind: 'found', download: { lengthBytes: own.reader.stat.lengthBytes, bytes, cancel } };
  }

  async *#stream(
    loan: Loan,
    { reader, disk }: OwnReader,
    key: ShardOnDisks,
    { start, end }: ByteRange,
  ): AsyncGenerator<Uint8Array> {
    const chunks = reader.bytes();
    let position = start;
    try {
      for (;;) {
        const step = await this.#inTime(disk, chunks.next());
        if (step.done === true) return;
        position += step.value.length;
        yield step.value;
      }
    } catch (error) {
      this.#giveUp(loan, error);
    } finally {
      settled(chunks.return(undefined), 'the owner reads what has failed here');
    }
    if (position === end) return;
    const rest = await this.#parts.owner.get(key, { start: position, end });
    if (rest.kind === 'absent') throw new PredastoreError('shards-unavailable', 'the shard was deleted');
    try {
      yield* rest.download.bytes;
    } finally {
      rest.download.cancel();
    }
  }

  /** The caller passes the result to `#open`. */
  #borrow(key: ShardKey): Loan {
    const name = shardKeyText(key);
    const loan = this.#loans.get(name) ?? this.#ask(name, key);
    loan.holders += 1;
    return loan;
  }

  #ask(name: string, key: ShardKey): Loan {
    const { owner, clock } = this.#parts;
    const place = owner.lend(key).then(
      (lent) => (loan.place = lent && this.#placeOf(key, lent)),
      (error: unknown) => {
        this.#giveUp(loan, error);
        return undefined;
      },
    );
    const loan: Loan = { name, sinceMs: clock.monotonicMs(), place, holders: 1 };
    const [oldest] = this.#loans.values();
    if (oldest !== undefined && this.#loans.size >= LOANS_MAX) this.#retire(oldest);
    this.#loans.set(name, loan);
    if (!this.#isRetiring) clock.after(LOAN_MS, this.#retireOld);
    this.#isRetiring = true;
    return loan;
  }

  #placeOf(key: ShardKey, { id, path, extent, bytes, ...lent }: LentShard): Place {
    const disk = getOrCreate(this.#disks, lent.storeId, () => new BorrowedDisk(this.#parts));
    disk.threadsMax = Math.max(1, Math.floor(lent.threadsMax / this.#parts.borrowers));
    disk.addLoan(path);
    const storeId = Buffer.from(lent.storeId, 'hex');
    const dataKey = { epoch: lent.keyEpoch, key: createSecretKey(bytes), storeId };
    bytes.fill(0);
    const stat = { key, objectHash: Buffer.from(lent.objectHash, 'hex'), lengthBytes: extent.lengthBytes };
    return { id, path, extent, stat, disk, runs: new FragmentRuns(dataKey, stat, extent) };
  }

  /** Undefined if the owner has to read the range. The reader takes over the caller's hold on the loan. */
  #open(loan: Loan, place: Place | undefined, range: ByteRange): OwnReader | undefined {
    const release = (): void => this.#release(loan);
    if (place?.disk.lateCount !== 0 || range.start >= range.end || range.end > place.extent.lengthBytes) {
      release();
      return undefined;
    }
    const { stat, extent, path, runs, disk } = place;
    const { cache, pace, streaming } = disk.shared;
    const parts = {
      stat,
      extent,
      range,
      path,
      runs,
      cache,
      pace,
      streaming,
      onCorrupt: leftToOwner,
      release,
    };
    return { reader: new SegmentShardReader(parts), disk };
  }

  #inTime<T>(disk: BorrowedDisk, read: Promise<T>): Promise<T> {
    return within(this.#parts.clock, SHARD_READ_STALL_MS, read, () => {
      disk.lateCount += 1;
      settled(
        read.finally(() => (disk.lateCount -= 1)),
        'the owner reads the range again',
      );
      return new PredastoreError('peer-stalled', 'the disk is slow');
    });
  }

  #giveUp(loan: Loan, error: unknown): void {
    const fields = { shard: loan.name, code: errorCodeOf(error), reason: messageOf(error) };
    this.#parts.logger.debug('the owner of a shard reads it instead', fields);
    this.#retire(loan);
  }

  readonly #retireOld = (): void => {
    const { clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    for (const loan of this.#loans.values()) {
      if (nowMs - loan.sinceMs < LOAN_MS) break;
      this.#retire(loan);
    }
    this.#isRetiring = this.#loans.size > 0;
    if (this.#isRetiring) clock.after(LOAN_MS / 4, this.#retireOld);
  };

  #retire(loan: Loan): void {
    if (this.#loans.get(loan.name) !== loan) return;
    this.#loans.delete(loan.name);
    this.#release(loan);
  }

  #release(loan: Loan): void {
    loan.holders -= 1;
    if (loan.holders > 0) return;
    void whenResolved(loan.place, (place) => {
      if (place === undefined) return;
      place.disk.removeLoan(place.path);
      this.#parts.owner.takeBack(place.id, place.disk.latency.highestMs);
    });
  }
}

/** The bytes of a short range. Undefined if the shard is absent. */
export async function readWhole(
  opening: Promise<ShardGetOutcome>,
  { start, end }: ByteRange,
): Promise<Uint8Array | undefined> {
  const outcome = await opening;
  if (outcome.kind === 'absent') return undefined;
  const bytes = bodyBuffers.take(end - start);
  let filled = 0;
  for await (const chunk of outcome.download.bytes) {
    bytes.set(chunk, filled);
    filled += chunk.length;
  }
  assert(filled === bytes.length, 'a download delivers the whole range');
  return bytes;
}

function leftToOwner(): void {
  // The owner meets the same error when it reads the range, and reports it.
}
