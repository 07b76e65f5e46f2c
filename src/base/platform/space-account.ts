// Accounts for the free space of a file system. Every writer reserves its room here first. To avoid a system
// call for each write, an account caches the result of `statfs` and subtracts the bytes written since.
//
// Invariants:
//   1. Checking the room and reserving it is one synchronous step, so two writers never get the same bytes.
//   2. Shards stop at the full watermark, and copies of the metadata at the metadata's room below it.
//   3. Compaction may borrow three quarters of what is free, even below that room, because it is the only
//      way to free more. It returns those bytes before it borrows again.

import { messageOf } from '../core/errors.ts';
import { MIB } from '../core/limits.ts';
import type { MaybePromise } from '../core/maybe-promise.ts';
import type { Files, SpaceStat } from './files.ts';
import type { Runtime } from './runtime.ts';

/** Fractions of the file system that are still free. */
export interface Watermarks {
  /** Below this, writes are accepted but clients are told to slow down. */
  readonly nearFull: number;
  /** Below this, writes are refused. */
  readonly full: number;
}

export const DEFAULT_WATERMARKS: Watermarks = { nearFull: 0.15, full: 0.05 };

export type Pressure = 'none' | 'nearfull' | 'full';

/** `shards` are uploads, repairs and moves. `copies` are backups, mirrors and copies of the view. */
export type SpaceUse = 'shards' | 'copies' | 'compaction';

/** A `statfs` result is valid for this long … */
const LOOK_INTERVAL_MS = 1000;
/** … or for this many bytes, whichever ends first. */
const LOOK_INTERVAL_BYTES = 64 * MIB;
const METADATA_ROOM_BYTES_MAX = 4096 * MIB;

/** What the writers of one file system have in common. */
interface SharedCounts {
  reservedBytes: number;
  /** Since the start of the process. */
  writtenBytes: number;
}

interface AccountsParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly watermarks: Watermarks;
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
    const [device = ''] = (await files.identityOf(directory)).split(':');
    const counts = this.#counts.get(device) ?? { reservedBytes: 0, writtenBytes: 0 };
    this.#counts.set(device, counts);
    const account = new SpaceAccount(this.#parts, counts, () => files.statfs(directory));
    await account.refresh();
    return account;
  }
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
  #last: SpaceStat | undefined;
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

  /** The bytes that could be reserved now. Negative if the file system is beyond the limit of that use. */
  roomFor(use: SpaceUse): number {
    if (this.#last === undefined) return Infinity;
    const watermarkBytes = this.#last.totalBytes * this.#parts.watermarks.full;
    if (use === 'shards') return this.#freeBytes - watermarkBytes;
    const room = this.#freeBytes - Math.min(watermarkBytes / 2, METADATA_ROOM_BYTES_MAX);
    return use === 'copies' ? room : Math.max(room, this.#freeBytes * 0.75);
  }

  /** Infinity while it is unknown. */
  get totalBytes(): number {
    return this.#last?.totalBytes ?? Infinity;
  }

  get reservedBytes(): number {
    return this.#counts.reservedBytes;
  }

  get freeFraction(): number {
    return this.#last === undefined ? 1 : this.#freeBytes / this.#last.totalBytes;
  }

  get pressure(): Pressure {
    if (this.roomFor('shards') < 0) return 'full';
    return this.freeFraction < this.#parts.watermarks.nearFull ? 'nearfull' : 'none';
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

  get #writtenSinceLook(): number {
    return this.#counts.writtenBytes - this.#writtenAtLook;
  }

  get #freeBytes(): number {
    const availableBytes = this.#last?.availableBytes ?? Infinity;
    return Math.max(0, availableBytes - this.#writtenSinceLook - this.#counts.reservedBytes);
  }

  async #look(): Promise<void> {
    const { clock, logger } = this.#parts;
    // Writes that end during the call may be counted twice, but are never missed.
    const { writtenBytes } = this.#counts;
    this.#lookedAtMs = clock.monotonicMs();
    try {
      const stat = await this.#statfs();
      this.#last = stat.totalBytes === 0 ? undefined : stat;
    } catch (error) {
      this.#last = undefined;
      if (!this.#hasComplained) {
        logger.warn('free space is unknown: the disk watermarks are not enforced', {
          reason: messageOf(error),
        });
      }
      this.#hasComplained = true;
    }
    this.#writtenAtLook = writtenBytes;
  }
}
