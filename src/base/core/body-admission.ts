// The interface through which code that moves bodies reserves memory. src/net/admission/ implements it.

/** A body of at most this length is short: it may use capacity that long bodies cannot take. */
export const SHORT_BODY_BYTES_MAX = 256 * 1024;

/**
 * What memory is wanted for. Each use may fill the budget up to a level of its own, in this descending order.
 * `resumed` is for a slow upload that has become fast, `read-ahead` for a download that has proven fast, and
 * `speculative` for one whose speed is unknown.
 */
export type MemoryUse = 'short' | 'resumed' | 'download' | 'upload' | 'read-ahead' | 'speculative';

/** A part of the node's memory budget. All methods do nothing after `release`. */
export interface Reservation {
  readonly bytes: number;
  /** Raises the reservation to `bytes` if the budget has room for that use. */
  tryGrow(bytes: number, use: MemoryUse): boolean;
  /** Waits for a bounded time until it can be raised for a resumed upload. Never rejects. */
  grow(bytes: number): Promise<boolean>;
  /** Lowers the reservation to at most `bytes`. */
  shrink(bytes: number): void;
  release(): void;
}

/** Admission for the bodies of one request. Every refusal is an `overloaded` error. */
export interface BodyAdmission {
  /**
   * Refuses if there is no room now. The caller releases the reservation, also after the request has ended.
   */
  reserveDownload(bytes: number, lengthBytes: number): Promise<Reservation>;
  /** Waits for a bounded time in a fair queue. The reservation ends with the request at the latest. */
  reserveUpload(bytes: number, lengthBytes: number): Promise<Reservation>;
  /**
   * Call it before each step of a long body. While tenants are limited it sometimes returns a promise, which
   * resolves when the transfer has its next turn, and never rejects.
   */
  beforeMoving(bytes: number): Promise<unknown> | undefined;
  /** Lets the request's turn outlast its handler, for the body of the reply. */
  keepTurn(): void;
  endTurn(): void;
  /** Gives up the request's slot and turn, because it now waits for a slow client. */
  yieldSlot(): void;
  /** Runs one on-demand read of a slow download. Few of them run at once, so their buffers are bounded. */
  readOnDemand<T>(read: () => Promise<T>): Promise<T>;
}
