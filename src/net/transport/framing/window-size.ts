// Chooses the size of a send window (send-window.ts) from round trips, so that the link stays busy and its
// buffer nearly empty. TCP and QUIC alone fill that buffer until it drops packets, also those of Raft.
//
// The rule is that of FAST TCP: each round scales the size by the target delay over the measured one, and
// adds a constant, which makes the windows that share a link converge. The median round trip of a round
// counts. The shortest would hide a full buffer, because some slices pass while others are being resent.

import { KIB, MIB } from '../../../base/core/limits.ts';

const BYTES_MIN = 32 * KIB;
const INITIAL_BYTES = 64 * KIB;
const ADDED_BYTES = 8 * KIB;
/** The time that bytes may spend in queues, besides half a round trip of the empty link. */
const QUEUE_MS = 8;
const ROUND_MS = 50;
/** The most that a round changes the size, unless the evidence is clear. */
const STEP_FACTOR = 1.25;
const SHRINK_FACTOR = 0.75;
/** After this many rounds without a queue, the size doubles in each round. */
const CLEAR_ROUNDS = 4;
/** After a round with this many times the target delay, the next one may shrink the size further. */
const FAR_FACTOR = 3;
/**
 * A queue spaces receipts out. If those of half a window arrive within this time, they have waited for a
 * busy processor while the link was idle, and the size grows however long they took.
 */
const BURST_MS = 2;
/** That applies only to longer round trips, because any process handles a few receipts together. */
const PAUSE_MS = 30;

/**
 * Once in each period, the window drains to measure the link without its own queue. Periods follow the wall
 * clock, so that the windows that share a link usually drain together.
 */
const PERIOD_MS = 500;
/** It sends so many probes, one after the other, so that one of them finds the others drained too. */
const PROBES = 3;
const DRAINS_KEPT = 5;
/** Each probe costs a round trip, so a long link skips periods until this many round trips have passed. */
const TRIPS_BETWEEN_DRAINS = 100;
/** It skips none at first, because a new connection is often slow for other reasons than its length. */
const FIRST_DRAINS = 3;

/**
 * Above this rate a link's buffer is short in time, and delays come from processors and disks. The window
 * then holds FAST_MS of data, which also makes receipts rare.
 */
const FAST_BYTES_PER_MS = 20_000;
const FAST_MS = 200;
/** Below the 10 MB that quinn buffers for a connection, beyond which it would block short messages too. */
const FAST_BYTES_MAX = 8 * MIB;
/** A long link may need more: up to what 25 Gbit/s carry in a round trip. */
const FASTEST_BYTES_PER_MS = 3_125_000;

/** The rate is measured over at least so many bytes. */
const RATED_BYTES = 2 * MIB;

/** After a pause the size starts again. It grows slowly on a long link, which keeps what 2 Gbit/s need. */
const RESTART_BYTES_PER_MS = 250_000;

/** The position of a request for a receipt among all bytes that a window has sent. */
export interface Mark {
  readonly position: number;
  readonly sentMs: number;
  /** For a probe: the number of probes of its drain that follow. */
  readonly probesLeft?: number | undefined;
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? Infinity;
}

export class WindowSize {
  bytes = INITIAL_BYTES;
  /** The window sets this when a sender has to wait. A size that is not used does not grow. */
  wasReached = false;
  /** The shortest round trips: ever, and in this drain. */
  #emptyMs = Infinity;
  #probesMs = Infinity;
  /**
   * Those of the last drains, and their median. They include other traffic and busy
   * processors, which a smaller window would not relieve.
   */
  #drainsMs: readonly number[] = [];
  #drainedMs: number | undefined;
  /** Earlier marks do not show the effect of the last change. */
  #roundStart: Mark = { position: 0, sentMs: 0 };
  /** The round trips of this round, and their median. */
  #tripsMs: number[] = [];
  #roundMs = Infinity;
  #refilledAt = 0;
  #clearRounds = CLEAR_ROUNDS;
  #rateStart: Mark = { position: 0, sentMs: 0 };
  #fastBytes = 0;
  #period = 0;
  #wasFar = false;
  #burstStart = { position: 0, arrivedMs: -Infinity };
  #hadBurst = false;

  get #targetMs(): number {
    return (this.#drainedMs ?? this.#emptyMs) + this.#emptyMs / 2 + QUEUE_MS;
  }

  restart(start: Mark): void {
    const keptBytes = (this.#emptyMs - QUEUE_MS) * RESTART_BYTES_PER_MS;
    this.bytes = Math.min(this.bytes, Math.max(INITIAL_BYTES, keptBytes));
    this.#clearRounds = CLEAR_ROUNDS;
    this.#refilledAt = 0;
    this.#beginRound(start);
    this.#fastBytes = 0;
    this.#rateStart = start;
  }

  /** The number of probes of the drain that begins now, or 0. */
  dueProbes(wallMs: number): number {
    const period = Math.floor(wallMs / PERIOD_MS);
    if (period === this.#period) return 0;
    this.#period = period;
    if (this.#fastBytes > 0 || this.#roundStart.position <= this.#refilledAt) return 0;
    const periods =
      2 ** Math.ceil(Math.log2(Math.max(1, (TRIPS_BETWEEN_DRAINS * this.#emptyMs) / PERIOD_MS)));
    return this.#drainsMs.length < FIRST_DRAINS || period % periods === 0 ? PROBES : 0;
  }

  #measureProbe({ position, probesLeft }: Mark, tripMs: number): void {
    // The slices that refill the window after a drain meet no queue either.
    this.#refilledAt = position + this.bytes / 2;
    this.#probesMs = Math.min(probesLeft === PROBES - 1 ? Infinity : this.#probesMs, tripMs);
    if (probesLeft !== 0) return;
    this.#drainsMs = [this.#probesMs, ...this.#drainsMs].slice(0, DRAINS_KEPT);
    this.#drainedMs = medianOf(this.#drainsMs);
  }

  /** The receipt of `mark` has arrived, when the window has sent `sentBytes` in all. */
  measure(mark: Mark, sentBytes: number, nowMs: number): void {
    const tripMs = nowMs - mark.sentMs;
    if (2 * tripMs < this.#emptyMs) [this.#drainsMs, this.#drainedMs] = [[], undefined];
    this.#emptyMs = Math.min(this.#emptyMs, tripMs);
    if (mark.probesLeft !== undefined) this.#measureProbe(mark, tripMs);
    this.#measureRate(mark.position, nowMs);
    this.#measureBurst(mark.position, nowMs);
    if (mark.position > Math.max(this.#roundStart.position, this.#refilledAt))
      this.#adapt(tripMs, sentBytes, nowMs);
  }

  #measureBurst(position: number, nowMs: number): void {
    if (nowMs - this.#burstStart.arrivedMs > BURST_MS) this.#burstStart = { position, arrivedMs: nowMs };
    this.#hadBurst ||= position - this.#burstStart.position >= this.bytes / 2;
  }

  #adapt(tripMs: number, sentBytes: number, nowMs: number): void {
    this.#tripsMs.push(tripMs);
    this.#roundMs = medianOf(this.#tripsMs);
    const mayDouble = this.#clearRounds >= CLEAR_ROUNDS && this.#isClear && this.wasReached;
    if (!mayDouble && nowMs - this.#roundStart.sentMs < ROUND_MS) return;
    const before = this.bytes;
    if (this.wasReached) this.#resize(mayDouble ? 2 : this.#factor());
    this.#beginRound({ position: sentBytes + Math.max(0, this.bytes - before), sentMs: nowMs });
  }

  #beginRound(start: Mark): void {
    this.#roundStart = start;
    this.#tripsMs = [];
    this.wasReached = false;
    this.#hadBurst = false;
  }

  get #isClear(): boolean {
    return this.#roundMs * STEP_FACTOR < this.#targetMs;
  }

  #factor(): number {
    if (this.#hadBurst && this.#roundMs > PAUSE_MS) return STEP_FACTOR;
    const exact = this.#targetMs / this.#roundMs;
    // One late round is more often a pause of a process than a slower link.
    return Math.max(
      this.#wasFar ? Math.min(SHRINK_FACTOR, 2 * exact) : SHRINK_FACTOR,
      Math.min(STEP_FACTOR, exact),
    );
  }

  #resize(factor: number): void {
    this.#clearRounds = this.#isClear ? this.#clearRounds + 1 : 0;
    this.#wasFar = this.#roundMs > FAR_FACTOR * this.#targetMs;
    const bytesMax = Math.max(FAST_BYTES_MAX, this.#emptyMs * FASTEST_BYTES_PER_MS);
    this.bytes = Math.max(BYTES_MIN, this.#fastBytes, Math.min(bytesMax, this.bytes * factor + ADDED_BYTES));
  }

  #measureRate(position: number, nowMs: number): void {
    const bytes = position - this.#rateStart.position;
    const elapsedMs = nowMs - this.#rateStart.sentMs;
    if (bytes < Math.max(RATED_BYTES, this.bytes)) return;
    const rate = bytes / elapsedMs;
    this.#rateStart = { position, sentMs: nowMs };
    this.#fastBytes = rate < FAST_BYTES_PER_MS ? 0 : Math.min(FAST_BYTES_MAX, rate * FAST_MS);
    this.bytes = Math.max(this.bytes, this.#fastBytes);
  }
}
