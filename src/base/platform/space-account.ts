// Accounts for the free space of a file system. Every writer reserves its room here first. To avoid a system
// call for each write, an account caches the result of `statfs` and subtracts the bytes written since.
//
// Invariants:
//   1. Checking the room and reserving it is one synchronous step, so two writers never get the same bytes.
//   2. Shards stop at the full watermark, and copies of the metadata at the metadata's room below it.
//   3. Compaction may borrow three quarters of what is free, even below that room, because it is the only
//      way to free more. It returns those bytes before it borrows again. If that room is lost already,
//      it may borrow nearly all.
//   4. In a node, no watermark gives away the metadata's room. The NATS server, the view and the shard
//      indexes grow there without a claim, so that deletions can be recorded on a full disk.

import { bytesText } from '../core/amounts.ts';
import { messageOf, PredastoreError } from '../core/errors.ts';
import { MIB } from '../core/limits.ts';
import type { MaybePromise } from '../core/maybe-promise.ts';
import type { Files, OpenFile, SpaceStat } from './files.ts';
import type { Clock } from './clock.ts';
import type { Logger } from './log.ts';

/** Fractions of the file system that are still free. */
export interface Watermarks {
  /** Below this, writes are accepted but clients are told to slow down. */
  readonly nearFull: number;
  /** Below this, writes are refused. */
  readonly full: number;
  /** A default is limited in bytes. A fraction that the operator has set is not. */
  readonly isNearFullLimited?: boolean;
  readonly isFullLimited?: boolean;
}

export const DEFAULT_WATERMARKS: Watermarks = {
  nearFull: 0.15,
  full: 0.05,
  isNearFullLimited: true,
  isFullLimited: true,
};

export type Pressure = 'none' | 'nearfull' | 'full';

/**
 * `shards` are uploads, repairs and moves. `copies` are backups, mirrors, copies of the view and the access
 * log. A `view` replaces one that cannot be used, so it may borrow as compaction does. `reserve` is the
 * space reserve file.
 */
export type SpaceUse = 'shards' | 'copies' | 'compaction' | 'view' | 'reserve';

/** With less free space, a start may fail and JetStream is not restarted. Any reserve frees more. */
export const WORKING_ROOM_BYTES = 2 * MIB;
/** What compaction leaves for the commit of its own copies. */
const LAST_BYTES = MIB / 4;
/** A `statfs` result is valid for this long … */
const LOOK_INTERVAL_MS = 1000;
/** … or for this many bytes, whichever ends first. */
const LOOK_INTERVAL_BYTES = 64 * MIB;
const METADATA_ROOM_BYTES_MAX = 4096 * MIB;
/**
 * Limits the default full watermark. `min` is the metadata's room, and three times as much for its backups,
 * mirrors and copies. Larger disks hold more objects, and `max` fits the backups of 100 million.
 */
const FULL_LIMIT = { fraction: 0.01, min: 4 * METADATA_ROOM_BYTES_MAX, max: 32 * METADATA_ROOM_BYTES_MAX };
/** Leaves compaction and the operator time to make room. */
const NEAR_FULL_BYTES_MAX = 16 * FULL_LIMIT.min;

/** The fractions that are in force on a file system of this size. */
export function watermarksOn(
  totalBytes: number,
  watermarks: Watermarks,
): Pick<Watermarks, 'nearFull' | 'full'> {
  const { isFullLimited = false, isNearFullLimited = false } = watermarks;
  const fullBytesMax = Math.min(FULL_LIMIT.max, Math.max(FULL_LIMIT.min, totalBytes * FULL_LIMIT.fraction));
  const full = Math.min(watermarks.full, isFullLimited ? fullBytesMax / totalBytes : 1);
  // The warning also comes well before a high full watermark.
  const nearFullMax = isNearFullLimited ? Math.max(NEAR_FULL_BYTES_MAX / totalBytes, 3 * full) : 1;
  return { nearFull: Math.min(watermarks.nearFull, nearFullMax), full };
}

/** The free bytes at which a file system refuses shards. */
export function fullBytesOf(totalBytes: number, fullFraction: number): number {
  return Math.max(totalBytes * fullFraction, Math.min(totalBytes / 20, 512 * MIB));
}

/** The free bytes that are left to the metadata. With a `fullFraction` of 0, the least of any watermark. */
export function metadataRoomOf(totalBytes: number, fullFraction: number): number {
  return Math.min(fullBytesOf(totalBytes, fullFraction) / 2, METADATA_ROOM_BYTES_MAX);
}

/** A file system with its watermarks, or the sum of several. All are 0 while its size is unknown. */
export interface Space extends Omit<SpaceStat, 'type'> {
  /** The free bytes below which it is nearly full. */
  readonly nearFullBytes: number;
  readonly fullBytes: number;
}

export const UNKNOWN_SPACE: Space = { totalBytes: 0, availableBytes: 0, nearFullBytes: 0, fullBytes: 0 };

export function pressureOf(space: Space, freeBytes = space.availableBytes): Pressure {
  if (freeBytes < space.fullBytes) return 'full';
  return freeBytes < space.nearFullBytes ? 'nearfull' : 'none';
}

/** What the writers of one file system have in common. */
interface SharedCounts {
  reservedBytes: number;
  /** Since the start of the process. */
  writtenBytes: number;
}

interface AccountsParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly watermarks: Watermarks;
  /** Whether shards leave the metadata its room even if the watermark is lower. Default false. */
  readonly keepsMetadataRoom?: boolean;
}

/** The accounts of one node. */
export class SpaceAccounts {
  readonly #parts: AccountsParts;
  readonly #counts = new Map<string, SharedCounts>();

  constructor(parts: AccountsParts) {
    this.#parts = parts;
  }

  /**
   * The account of the file system that holds `directory`, freshly measured. Each result measures through its
   * own directory, because another directory of that file system may be removed or unmounted.
   */
  async of(files: Files, directory: string): Promise<SpaceAccount> {
    const device = await deviceOf(files, directory);
    const isNew = !this.#counts.has(device);
    const counts = this.#counts.get(device) ?? { reservedBytes: 0, writtenBytes: 0 };
    this.#counts.set(device, counts);
    const account = new SpaceAccount(this.#parts, counts, () => files.statfs(directory));
    await account.refresh();
    if (isNew) this.#warnOfLowWatermark(directory, account.totalBytes);
    return account;
  }

  /** Like `of`, but undefined for a file system on which the node stores nothing. */
  async ifUsed(files: Files, directory: string): Promise<SpaceAccount | undefined> {
    return this.#counts.has(await deviceOf(files, directory)) ? this.of(files, directory) : undefined;
  }

  #warnOfLowWatermark(directory: string, totalBytes: number): void {
    const { watermarks, keepsMetadataRoom = false, logger } = this.#parts;
    const keptBytes = Math.floor(fullBytesOf(totalBytes, watermarks.full));
    if (keepsMetadataRoom && keptBytes > Math.ceil(totalBytes * watermarks.full))
      logger.warn(
        '[watermark] full_fraction leaves too little room for the metadata: the node keeps more free',
        { directory, keptBytes },
      );
  }
}

async function deviceOf(files: Files, path: string): Promise<string> {
  return (await files.identityOf(path)).split(':')[0] ?? '';
}

/** The accounts of the node. A program that runs no node gets new ones. */
export function spaceAccountsOf({
  spaceAccounts,
  clock,
  logger,
}: Omit<AccountsParts, 'watermarks'> & {
  readonly spaceAccounts?: SpaceAccounts | undefined;
}): SpaceAccounts {
  return spaceAccounts ?? new SpaceAccounts({ clock, logger, watermarks: DEFAULT_WATERMARKS });
}

/** Room that is set aside for one writer. */
export class SpaceClaim {
  readonly #account: SpaceAccount;
  readonly #counts: SharedCounts;
  readonly #use: SpaceUse;
  #bytes = 0;

  constructor(account: SpaceAccount, counts: SharedCounts, use: SpaceUse) {
    this.#account = account;
    this.#counts = counts;
    this.#use = use;
  }

  /** Grows the claim, if necessary, so that `bytes` more can be written. False if there is no room. */
  cover(bytes: number): MaybePromise<boolean> {
    if (bytes <= this.#bytes) return true;
    return this.#account.isStale ? this.#account.refresh().then(() => this.#grow(bytes)) : this.#grow(bytes);
  }

  /** Like `cover`, but rejects with `store-full`. */
  async require(bytes: number): Promise<void> {
    if (await this.cover(bytes)) return;
    const cause = `the disk has no room for ${bytesText(bytes)} more`;
    throw new PredastoreError('store-full', `${cause}; delete objects or other files there`);
  }

  /** Counts every write to a growing file against the claim, which grows too if there is room. */
  writerOf(file: Pick<OpenFile, 'pwrite'>): Pick<OpenFile, 'pwrite'> {
    return {
      pwrite: async (bytes, position) => {
        await this.require(bytes.length);
        await file.pwrite(bytes, position).finally(() => this.written(bytes.length));
      },
    };
  }

  /** Notes that the file system now counts these bytes as used. */
  written(bytes: number): void {
    this.#counts.writtenBytes += bytes;
    this.#resize(Math.max(0, this.#bytes - bytes));
  }

  /** Gives back what was not written. Calling it twice is harmless. */
  release(): void {
    this.#resize(0);
  }

  #grow(bytes: number): boolean {
    if (bytes - this.#bytes > this.#account.roomFor(this.#use)) return false;
    this.#resize(bytes);
    return true;
  }

  #resize(bytes: number): void {
    this.#counts.reservedBytes += bytes - this.#bytes;
    this.#bytes = bytes;
  }
}

export class SpaceAccount {
  readonly #parts: AccountsParts;
  readonly #counts: SharedCounts;
  readonly #statfs: () => Promise<SpaceStat>;
  /** Undefined while `statfs` fails or reports no size. Every write is then allowed. */
  #last: (Space & SpaceStat) | undefined;
  #lookedAtMs = -Infinity;
  #writtenAtLook = 0;
  #looking: Promise<void> | undefined;
  #hasComplained = false;

  constructor(parts: AccountsParts, counts: SharedCounts, statfs: () => Promise<SpaceStat>) {
    this.#parts = parts;
    this.#counts = counts;
    this.#statfs = statfs;
  }

  /** Undefined if there is no room. The caller must release the claim. */
  reserve(bytes: number, use: SpaceUse): MaybePromise<SpaceClaim | undefined> {
    const claim = new SpaceClaim(this, this.#counts, use);
    const isCovered = claim.cover(bytes);
    if (isCovered instanceof Promise) return isCovered.then((fits) => (fits ? claim : undefined));
    return isCovered ? claim : undefined;
  }

  /** Counts the bytes as written if they fit, by the last measurement. For a writer that cannot wait. */
  take(bytes: number, use: SpaceUse): boolean {
    if (bytes > this.roomFor(use)) return false;
    this.#counts.writtenBytes += bytes;
    return true;
  }

  /** Holds a claim while `work` runs. Rejects with `store-full` if there is no room. */
  async withClaim<T>(bytes: number, use: SpaceUse, work: (claim: SpaceClaim) => Promise<T>): Promise<T> {
    const claim = new SpaceClaim(this, this.#counts, use);
    try {
      await claim.require(bytes);
      return await work(claim);
    } finally {
      claim.release();
    }
  }

  /** The bytes that could be reserved now. Negative if the file system is beyond the limit of that use. */
  roomFor(use: SpaceUse): number {
    if (this.#last === undefined) return Infinity;
    const { totalBytes, fullBytes } = this.#last;
    if (use === 'shards') return this.#freeBytes - fullBytes;
    if (use === 'reserve') return this.#freeBytes - fullBytesOf(totalBytes, 0);
    const room = this.#freeBytes - metadataRoomOf(totalBytes, this.#parts.watermarks.full);
    if (use === 'copies') return room;
    return Math.max(room < 0 ? this.#freeBytes - LAST_BYTES : room, this.#freeBytes * 0.75);
  }

  /** Infinity while it is unknown. */
  get totalBytes(): number {
    return this.#last?.totalBytes ?? Infinity;
  }

  get fileSystemType(): number | undefined {
    return this.#last?.type;
  }

  /** As of the last measurement, less what has been written since. Reserved bytes are still available. */
  get space(): Space {
    const { totalBytes, availableBytes: measured, nearFullBytes, fullBytes } = this.#last ?? UNKNOWN_SPACE;
    const availableBytes = Math.max(0, measured - this.#writtenSinceLook);
    return { totalBytes, availableBytes, nearFullBytes, fullBytes };
  }

  get reservedBytes(): number {
    return this.#counts.reservedBytes;
  }

  get freeFraction(): number {
    return this.#last === undefined ? 1 : this.#freeBytes / this.#last.totalBytes;
  }

  get pressure(): Pressure {
    return pressureOf(this.#last ?? UNKNOWN_SPACE, this.#freeBytes);
  }

  get isStale(): boolean {
    const ageMs = this.#parts.clock.monotonicMs() - this.#lookedAtMs;
    return ageMs >= LOOK_INTERVAL_MS || this.#writtenSinceLook >= LOOK_INTERVAL_BYTES;
  }

  /** Calls `statfs` now. Concurrent callers share one call. */
  refresh(): Promise<void> {
    this.#looking ??= this.#look().finally(() => (this.#looking = undefined));
    return this.#looking;
  }

  /** Like `refresh`, but rejects if `statfs` fails. */
  async measure(): Promise<void> {
    const { clock, watermarks, keepsMetadataRoom = false } = this.#parts;
    // Writes that end during the call may be counted twice, but are never missed.
    const { writtenBytes } = this.#counts;
    this.#lookedAtMs = clock.monotonicMs();
    const stat = await this.#statfs();
    const { totalBytes } = stat;
    const { nearFull, full } = watermarksOn(totalBytes, watermarks);
    const fullBytes = keepsMetadataRoom ? fullBytesOf(totalBytes, full) : totalBytes * full;
    const nearFullBytes = Math.max(fullBytes, totalBytes * nearFull);
    this.#last = totalBytes === 0 ? undefined : { nearFullBytes, fullBytes, ...stat };
    this.#writtenAtLook = writtenBytes;
  }

  get #writtenSinceLook(): number {
    return this.#counts.writtenBytes - this.#writtenAtLook;
  }

  get #freeBytes(): number {
    const availableBytes = this.#last?.availableBytes ?? Infinity;
    return Math.max(0, availableBytes - this.#writtenSinceLook - this.#counts.reservedBytes);
  }

  async #look(): Promise<void> {
    try {
      await this.measure();
    } catch (error) {
      this.#last = undefined;
      this.#writtenAtLook = this.#counts.writtenBytes;
      if (!this.#hasComplained) {
        this.#parts.logger.warn('free space is unknown: the disk watermarks are not enforced', {
          reason: messageOf(error),
        });
      }
      this.#hasComplained = true;
    }
  }
}
