// The body of a GET, which holds memory in proportion to the speed of its client.
//
// With read-ahead, the shards are open to the end of the range and their nodes send megabytes in advance. On
// demand, each read opens the shards for one cell and nothing stays open between reads. A download starts
// with read-ahead if the budget has plenty of room, stops it when its client falls behind, and resumes it
// when the client has proven fast.
//
// Invariants:
//   D1. Reading on demand needs no more than the reservation made at admission, so every download can finish.
//   D2. A download pins its blobs until it ends, so they outlive the reclaim grace.
//   D3. Nodes with a full disk ignore pins, and keep only open shards. A download whose
//       object is replaced therefore also opens its shards and keeps them open, if the budget has room.

import {
  SHORT_BODY_BYTES_MAX,
  type BodyAdmission,
  type Reservation,
} from '../../base/core/body-admission.ts';
import { present } from '../../base/core/assert.ts';
import { CollectedBytes } from '../../base/core/collected-bytes.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import type { BodyBytes, ByteRange, OutgoingBody } from '../../base/core/body.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { CELL_BYTES, RECLAIM_GRACE_MIN_MS, STREAM_PROGRESS_TIMEOUT_MS } from '../../base/core/limits.ts';
import { lagFree, type TimeoutClock, type Timer } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import {
  LARGE_SEND_WINDOW_BYTES,
  largeWindowsBytes,
  ON_DEMAND_BYTES,
  readAheadBytes,
  SEND_WINDOW_BYTES,
  sendWindowsBytes,
} from '../transfer-memory.ts';
import type { FollowedBlobs } from './followed-blobs.ts';
import type { CachedReads } from './cache/cached-reads.ts';
import {
  openPinnedRange,
  openRange,
  readRangeWith,
  type BlobReader,
  type WindowedBody,
  type OpenRange,
} from './open-range.ts';
import { readBlob } from './short-read.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { BlobPin } from '../../metadata/quorum/blob-pins.ts';
import type { BlobReadContext } from '../object-context.ts';
import type { ObjectCipher } from '../customer-key.ts';

export interface DownloadPlan {
  readonly blobs: readonly BlobRecord[];
  readonly range: ByteRange;
  /** Finds the same bytes after the blobs were re-encoded. */
  readonly followed?: FollowedBlobs;
  /** Absent for the node's own reads, whose number is limited where they are made. */
  readonly admission: BodyAdmission | undefined;
  /** Absent if the read must come from shards. A read without `admission` never uses it. */
  readonly cache?: { readonly reads: CachedReads; readonly account: string } | undefined;
  /** Whether the shards may be deleted. Never throws. */
  readonly isReplaced: () => boolean;
}

/** A client that takes less than this in an interval loses its read-ahead … */
const BEHIND_BYTES = 256 * 1024;
const BEHIND_INTERVAL_MS = 500;
/** … and one that takes this much within that time gets it. Socket buffers alone take less. */
const FAST_BYTES = 1024 * 1024;
const FAST_MS = 1_000;
const REPLACED_INTERVAL_MS = RECLAIM_GRACE_MIN_MS / 2;
/**
 * Every reader times out its client earlier, so a body that is idle this long was dropped without being
 * closed.
 */
const ABANDONED_MS = 3 * STREAM_PROGRESS_TIMEOUT_MS;

/** Like `openRange`, within the memory budget. Throws `overloaded` when the budget has no room. */
export function openDownload(context: BlobReadContext, plan: DownloadPlan): MaybePromise<OpenRange> {
  const { range, admission } = plan;
  if (admission === undefined) return openRange(context, plan.blobs, range, plan.followed);
  if (range.end - range.start > CELL_BYTES) return openReserved(context, plan, admission);
  // A body this short takes no more memory than its connection.
  return readRangeWith(readerOf(context, plan), plan.blobs, range, plan.followed);
}

function readerOf(context: BlobReadContext, { cache }: DownloadPlan): BlobReader {
  if (cache === undefined)
    return (blob, range, findSuccessor) => readBlob(context, blob, range, findSuccessor);
  return (blob, range, findSuccessor) =>
    cache.reads.read({ blob, range, account: cache.account, findSuccessor });
}

async function openReserved(
  context: BlobReadContext,
  plan: DownloadPlan,
  admission: BodyAdmission,
): Promise<OpenRange> {
  const { range } = plan;
  const lengthBytes = range.end - range.start;
  const reservation = await admission.reserveDownload(ON_DEMAND_BYTES, lengthBytes);
  const use = lengthBytes <= SHORT_BODY_BYTES_MAX ? 'download' : 'speculative';
  const readsAhead = reservation.tryGrow(readAheadBytes(lengthBytes), use);
  const end = readsAhead ? range.end : cellEndAfter(range.start);
  const opened = await openFirst(context, plan, end).catch((error: unknown) => {
    reservation.release();
    throw error;
  });
  if (opened.kind === 'gone') {
    reservation.release();
    return opened;
  }
  return {
    kind: 'open',
    degradedShards: opened.degradedShards,
    read: (cipher) => {
      const source = { body: Promise.resolve(opened.read(cipher)), end, readsAhead };
      return new Download({ context, plan, admission, reservation, cipher }, source);
    },
    close: () => {
      opened.close();
      reservation.release();
    },
  };
}

/** Opens the range up to `end`. Long ranges bypass the cache, so that they do not empty it. */
async function openFirst(context: BlobReadContext, plan: DownloadPlan, end: number): Promise<OpenRange> {
  const { blobs, range, followed, cache } = plan;
  if (cache === undefined || end < range.end || range.end - range.start > SHORT_BODY_BYTES_MAX)
    return openPinnedRange(context, blobs, { start: range.start, end }, followed);
  return readRangeWith(readerOf(context, plan), blobs, range, followed);
}

interface DownloadParts {
  readonly context: BlobReadContext;
  readonly plan: DownloadPlan;
  readonly admission: BodyAdmission;
  readonly reservation: Reservation;
  readonly cipher: ObjectCipher | undefined;
}

/** Open shards, which deliver the bytes from the download's position up to `end`. */
interface Source {
  readonly body: Promise<WindowedBody>;
  readonly end: number;
  readonly readsAhead: boolean;
}

interface Loan {
  window: CollectedBytes | undefined;
  /** The rest of the window in reverse order, as pieces of at most a cell. */
  unread: Uint8Array[];
  /** Releases the reservation, which covers the last window until the reader has finished with it. */
  readonly end: () => void;
}

class Download implements OutgoingBody {
  readonly lengthBytes: number;
  readonly bytes: BodyBytes = {
    [Symbol.asyncIterator]: () => ({ next: () => this.#next(), return: () => this.#return() }),
    borrow: () => void (this.#loan ??= { window: undefined, unread: [], end: this.retain() }),
  };
  readonly #parts: DownloadParts;
  readonly #clock: TimeoutClock;
  readonly #end: number;
  readonly #pin: BlobPin | undefined;
  #source: Source | undefined;
  #position: number;
  /** The last two, which the reader may still be sending. */
  #windows: readonly CollectedBytes[] = [];
  /** Set if the reader of `bytes` borrows them. It then gets the parts of one window after another. */
  #loan: Loan | undefined;
  #isReading = false;
  #isClosed = false;
  #isRetained = false;
  /** The timer fired during a read, so the next read checks whether the object was replaced. */
  #isCheckDue = false;
  /** Since the last verdict on the client: the bytes that it has taken on demand, and the time it needed. */
  #measured = { bytes: 0, ms: 0 };
  #takenMs: number;
  /** The time spent in `take` since the last review. It is that of the shards, not of the client. */
  #readingMs = 0;
  #timer: Timer;

  constructor(parts: DownloadParts, source: Source) {
    const { start, end } = parts.plan.range;
    this.lengthBytes = end - start;
    this.#parts = parts;
    this.#clock = lagFree(parts.context.clock);
    this.#end = end;
    this.#pin = parts.context.pins?.pin(parts.plan.followed ?? parts.plan);
    this.#source = source;
    this.#position = start;
    this.#takenMs = this.#clock.monotonicMs();
    parts.admission.keepTurn();
    this.#timer = this.#watch();
  }

  readonly windowBytes = (isClientFast = false): number => {
    if (this.#source?.readsAhead !== true) return CELL_BYTES;
    // Both windows at once: the header leaves with the first one, and a crash after that cuts the reply.
    if (this.lengthBytes <= 2 * SEND_WINDOW_BYTES) return 2 * SEND_WINDOW_BYTES;
    if (!isClientFast) return SEND_WINDOW_BYTES;
    const { reservation } = this.#parts;
    const bytes = largeWindowsBytes(this.lengthBytes);
    const hasRoom = reservation.bytes >= bytes || reservation.tryGrow(bytes, 'speculative');
    return hasRoom ? LARGE_SEND_WINDOW_BYTES : SEND_WINDOW_BYTES;
  };

  readonly retain = (): (() => void) => {
    this.#isRetained = true;
    return () => {
      this.#isRetained = false;
      this.#close();
    };
  };

  readonly take = async (limitBytes: number): Promise<CollectedBytes> => {
    this.#isReading = true;
    const startedMs = this.#clock.monotonicMs();
    try {
      const { admission } = this.#parts;
      if (this.#source === undefined) this.#adaptToClient(limitBytes);
      if (this.#isCheckDue) this.#keepShardsIfReplaced();
      await admission.beforeMoving(limitBytes);
      if (this.#source?.readsAhead === true) return await this.#takeFromSource(limitBytes);
      const window = await admission.readOnDemand(() => this.#takeFromSource(limitBytes));
      admission.endTurn();
      return window;
    } catch (error) {
      this.#close();
      throw error;
    } finally {
      this.#isReading = false;
      this.#takenMs = this.#clock.monotonicMs();
      this.#readingMs += this.#takenMs - startedMs;
    }
  };

  async #takeFromSource(limitBytes: number): Promise<CollectedBytes> {
    if (this.#isClosed) throw new PredastoreError('cancelled', 'the download was closed');
    const source = (this.#source ??= this.#open(false));
    const window = await (await source.body).take(limitBytes);
    this.#windows = [...this.#windows.slice(-1), window];
    this.#position += window.length;
    this.#pin?.renew();
    if (this.#position === source.end) this.#source = undefined;
    if (this.#position === this.#end) this.#close();
    return window;
  }

  /** Called between two on-demand reads. By then the reader has sent its larger windows. */
  #adaptToClient(bytes: number): void {
    this.#parts.reservation.shrink(ON_DEMAND_BYTES);
    this.#measured.bytes += bytes;
    this.#measured.ms += this.#clock.monotonicMs() - this.#takenMs;
    if (this.#measured.bytes < FAST_BYTES) return;
    if (this.#measured.ms < FAST_MS && this.#tryReadAhead()) {
      this.#timer.cancel();
      this.#timer = this.#watch();
    }
    this.#measured = { bytes: 0, ms: 0 };
  }

  #tryReadAhead(): boolean {
    const bytes = readAheadBytes(this.#end - this.#position);
    if (this.#isClosed || !this.#parts.reservation.tryGrow(bytes, 'read-ahead')) return false;
    this.#source = this.#open(true);
    return true;
  }

  #open(readsAhead: boolean): Source {
    const { context, plan, cipher } = this.#parts;
    const end = readsAhead ? this.#end : Math.min(this.#end, cellEndAfter(this.#position));
    const body = openPinnedRange(context, plan.blobs, { start: this.#position, end }, plan.followed).then(
      (opened) => {
        if (opened.kind === 'open') return opened.read(cipher);
        throw new PredastoreError('shards-unavailable', 'the object was deleted while it was read');
      },
    );
    settled(body, 'the next read reports the failure');
    return { body, end, readsAhead };
  }

  #watch(): Timer {
    const before = this.#position;
    this.#readingMs = 0;
    const review = (): void => {
      if (this.#isReading) this.#isCheckDue = true;
      else this.#review(this.#position - before);
      if (!this.#isClosed) this.#timer = this.#watch();
    };
    // The reclaim grace passes in real time, also while this node lags.
    return this.#source?.readsAhead === true
      ? this.#clock.after(BEHIND_INTERVAL_MS, review)
      : this.#parts.context.clock.after(REPLACED_INTERVAL_MS, review);
  }

  #review(movedBytes: number): void {
    const dueBytes = BEHIND_BYTES * (1 - this.#readingMs / BEHIND_INTERVAL_MS);
    if (this.#clock.monotonicMs() - this.#takenMs >= ABANDONED_MS) this.#close();
    else if (this.#source?.readsAhead !== true) this.#keepShardsIfReplaced();
    else if (movedBytes < dueBytes && !this.#parts.plan.isReplaced()) this.#closeSource();
  }

  /** Must not run while the source is being read. */
  #keepShardsIfReplaced(): void {
    this.#isCheckDue = false;
    if (this.#source?.readsAhead === true) return;
    const isReplaced = this.#parts.plan.isReplaced();
    // The open shards of the last cell are all that the download still needs.
    if (isReplaced && this.#source?.end === this.#end) return;
    if (this.#source !== undefined) this.#closeSource();
    if (isReplaced) this.#tryReadAhead();
  }

  #next(): Promise<IteratorResult<Uint8Array>> {
    return this.#loan === undefined ? this.#nextCopy() : this.#nextLent(this.#loan);
  }

  async #nextLent(loan: Loan): Promise<IteratorResult<Uint8Array>> {
    if (loan.unread.length === 0) {
      loan.window?.release();
      if (this.#position === this.#end) return this.#return();
      loan.window = await this.take(this.windowBytes()).catch((error: unknown) => {
        loan.end();
        throw error;
      });
      loan.unread = loan.window.parts.flatMap(cellsOf).reverse();
    }
    // A slow reader may need longer for a window than an abandoned download lasts.
    this.#takenMs = this.#clock.monotonicMs();
    this.#pin?.renew();
    return { done: false, value: present(loan.unread.pop(), 'a piece of the window') };
  }

  async #nextCopy(): Promise<IteratorResult<Uint8Array>> {
    if (this.#position === this.#end) return { done: true, value: undefined };
    // A cell is one copy. It is never released, and so belongs to the reader.
    const { parts } = await this.take(CELL_BYTES);
    this.#windows = [];
    return { done: false, value: parts.length === 1 ? present(parts[0], 'a part') : Buffer.concat(parts) };
  }

  #return(): Promise<IteratorResult<Uint8Array>> {
    this.#loan?.end();
    this.#close();
    return Promise.resolve({ done: true, value: undefined });
  }

  #closeSource(): void {
    const { admission, reservation } = this.#parts;
    admission.endTurn();
    const closing = this.#source?.body.then(({ bytes }) => bytes[Symbol.asyncIterator]().return?.());
    if (closing !== undefined) settled(closing, 'these shards are no longer read');
    this.#source = undefined;
    reservation.shrink(sendWindowsBytes(this.lengthBytes, CollectedBytes.memoryOf(this.#windows)));
  }

  #close(): void {
    this.#isClosed = true;
    this.#pin?.release();
    this.#timer.cancel();
    this.#closeSource();
    if (!this.#isRetained) this.#parts.reservation.release();
  }
}

function cellEndAfter(position: number): number {
  return (Math.floor(position / CELL_BYTES) + 1) * CELL_BYTES;
}

function cellsOf(bytes: Uint8Array): Uint8Array[] {
  const cells: Uint8Array[] = [];
  for (let at = 0; at < bytes.length; at += CELL_BYTES) cells.push(bytes.subarray(at, at + CELL_BYTES));
  return cells;
}
