// The memory that uploads, downloads and copies may hold on one node.
//
// Invariant: a transfer can finish with what it reserved at its admission. More is optional, and nothing is
// ever taken away, so admitted work never fails because of this budget.

import { SHORT_BODY_BYTES_MAX, type MemoryUse, type Reservation } from '../../base/core/body-admission.ts';
import { MIB, OPERATIONS_WAITING_MAX } from '../../base/core/limits.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { FairQueue, type Claimant } from './fair-queue.ts';
import { Shares } from './shares.ts';
import { UploadConcurrency } from './upload-concurrency.ts';

/** What an idle node and its NATS server need. */
const IDLE_NODE_BYTES = 256 * MIB;
/**
 * The budget's share of the remaining memory. Garbage and socket buffers need almost as much when all slow
 * clients speed up at once.
 */
const BUDGET_SHARE = 0.55;
const BUDGET_BYTES_MIN = 64 * MIB;
/** Enough for 256 transfers at full speed. More of them only lengthen the turns of the event loop. */
const DERIVED_BUDGET_BYTES_MAX = 2048 * MIB;
const READ_CACHE_SHARE = 1 / 16;
/** A node without a memory limit often shares its machine with guests. */
const DERIVED_READ_CACHE_BYTES_MAX = 512 * MIB;

/** The fraction of the budget that may be reserved after a reservation for each use. */
const CEILINGS: Readonly<Record<MemoryUse, number>> = {
  short: 1,
  resumed: 0.98,
  download: 0.96,
  upload: 0.93,
  'read-ahead': 0.75,
  speculative: 0.5,
};
/** A queued upload is not read, but the buffers of its socket fill up. This bounds the queue's length. */
const QUEUED_UPLOAD_BYTES = 512 * 1024;
/**
 * With more than one transfer per this many bytes of budget, most are slow, so speculative read-ahead is off.
 */
const CROWDED_BYTES_PER_TRANSFER = 4 * MIB;
/** For the link and memory together. Below the shortest write timeout of the AWS SDKs, which is 30 s. */
export const TRANSFER_WAIT_MAX_MS = 20_000;
/** After this a resumed upload goes on for a little with the memory that it has. */
const RESUMED_WAIT_MAX_MS = 10_000;

/** The default size of the read cache of a node whose control group or machine has `limitBytes`. */
export function readCacheBytesFor(limitBytes: number): number {
  const bytes = Math.min((limitBytes - IDLE_NODE_BYTES) * READ_CACHE_SHARE, DERIVED_READ_CACHE_BYTES_MAX);
  return Math.max(0, Math.floor(bytes / MIB) * MIB);
}

/** The default budget of a node that has `limitBytes` besides its read cache. */
export function budgetBytesFor(limitBytes: number): number {
  const bytes = Math.min(
    limitBytes / 2,
    (limitBytes - IDLE_NODE_BYTES) * BUDGET_SHARE,
    DERIVED_BUDGET_BYTES_MAX,
  );
  return Math.max(BUDGET_BYTES_MIN, Math.floor(bytes));
}

export function queuedUploadsFor(budgetBytes: number): number {
  return Math.min(OPERATIONS_WAITING_MAX, Math.floor(budgetBytes / QUEUED_UPLOAD_BYTES));
}

export interface MemoryBudgetOptions {
  readonly clock: Clock;
  readonly budgetBytes: number;
  /** Every upload keeps a stream open to each node that stores one of its shards, and streams are limited. */
  readonly uploadsMax: number;
  readonly utilization: () => number;
  /** Counts a refusal and returns its error. */
  readonly refuse: () => Error;
  readonly onChange: () => void;
}

export interface Holder extends Claimant {
  /** How long it has waited for the link. */
  readonly waitedMs?: number;
  /** Called once, when the reservation is released. */
  readonly onRelease?: () => void;
}

export class MemoryBudget {
  readonly #options: MemoryBudgetOptions;
  readonly #bytes: Shares;
  readonly #uploads: Shares;
  readonly #concurrency: UploadConcurrency;
  readonly #queues: Readonly<Record<'short' | 'resumed' | 'upload', FairQueue>>;
  #transfers = 0;

  constructor(options: MemoryBudgetOptions) {
    const { clock, budgetBytes, refuse, utilization } = options;
    this.#options = options;
    this.#bytes = new Shares(budgetBytes);
    this.#uploads = new Shares(options.uploadsMax);
    this.#concurrency = new UploadConcurrency({ clock, utilization, onRoom: () => this.#serve() });
    const lengthMax = queuedUploadsFor(budgetBytes);
    const queue = { clock, lengthMax, waitMaxMs: TRANSFER_WAIT_MAX_MS, refuse };
    const resumed = new FairQueue({
      clock,
      lengthMax: Number.MAX_SAFE_INTEGER,
      waitMaxMs: RESUMED_WAIT_MAX_MS,
    });
    this.#queues = { short: new FairQueue(queue), resumed, upload: new FairQueue(queue) };
  }

  get reservedBytes(): number {
    return this.#bytes.used;
  }

  get waiting(): number {
    return this.#queues.short.length + this.#queues.resumed.length + this.#queues.upload.length;
  }

  /** A download needs so little that waiting would not help: the budget is then held by slow clients. */
  reserveDownload(claimant: Holder, bytes: number, lengthBytes: number): Reservation {
    const use = lengthBytes <= SHORT_BODY_BYTES_MAX ? 'short' : 'download';
    if (!this.#bytes.fits(claimant.account, bytes, CEILINGS[use])) throw this.#options.refuse();
    return this.#reserve(claimant, bytes, 0);
  }

  reserveUpload(claimant: Holder, bytes: number, lengthBytes: number): Reservation | Promise<Reservation> {
    const { account } = claimant;
    const use = lengthBytes <= SHORT_BODY_BYTES_MAX ? 'short' : 'upload';
    const tryReserve = (): Reservation | undefined => {
      const ceiling = CEILINGS[use];
      if (!this.#bytes.fits(account, bytes, ceiling) || !this.#uploads.fits(account, 1, ceiling))
        return undefined;
      if (use === 'short') return this.#reserve(claimant, bytes, 1);
      const stopCounting = this.#concurrency.tryBegin(account);
      return stopCounting && this.#reserve(claimant, bytes, 1, stopCounting);
    };
    return this.#queues[use].take(claimant, tryReserve, claimant.waitedMs);
  }

  /** `onFirstReturn` is called when the reservation first shrinks or is released. */
  #reserve(claimant: Holder, bytes: number, uploads: number, onFirstReturn?: () => void): Reservation {
    const { account } = claimant;
    let isReleased = false;
    let onReturn = onFirstReturn;
    const change = (by: number): void => {
      reservation.bytes += by;
      this.#bytes.add(account, by);
      this.#options.onChange();
      if (by >= 0) return;
      onReturn?.();
      onReturn = undefined;
      this.#serve();
    };
    const reservation = {
      bytes: 0,
      tryGrow: (wanted: number, use: MemoryUse): boolean => {
        const moreBytes = Math.max(0, wanted - reservation.bytes);
        if (isReleased || !this.#mayGrow(account, moreBytes, use)) return false;
        change(moreBytes);
        return true;
      },
      grow: (wanted: number): Promise<boolean> =>
        this.#queues.resumed.takeOrGiveUp(claimant, () => reservation.tryGrow(wanted, 'resumed')),
      shrink: (wanted: number): void => {
        if (wanted < reservation.bytes) change(wanted - reservation.bytes);
      },
      release: (): void => {
        if (isReleased) return;
        isReleased = true;
        this.#transfers -= 1;
        this.#uploads.add(account, -uploads);
        change(-reservation.bytes);
        claimant.onRelease?.();
      },
    };
    this.#transfers += 1;
    this.#uploads.add(account, uploads);
    change(bytes);
    return reservation;
  }

  #mayGrow(account: string, moreBytes: number, use: MemoryUse): boolean {
    const isCrowded = this.#transfers * CROWDED_BYTES_PER_TRANSFER > this.#bytes.capacity;
    if (use === 'speculative' && isCrowded) return false;
    return this.#bytes.fits(account, moreBytes, CEILINGS[use]);
  }

  #serve(): void {
    this.#queues.short.serve();
    this.#queues.resumed.serve();
    this.#queues.upload.serve();
  }
}
