// Tests the readings of a clock against the monotonic clock. Time that only the clock claims is a gap,
// whether it was downtime, a suspension or a jump. docs/reference/clocks.md states the rule and its limits.
//
// Invariants:
//   1. The proven time advances by the monotonic clock of some node. Running also closes an ordinary gap, at
//      CATCH_UP_RATE. Any other gap stays until the clock returns or the operator confirms it.
//   2. At most AT_ONCE_MS of the open gaps count, so restarts gain nothing.
//   3. `latestMs` follows the clock back by at most SET_BACK_MS_MAX, so new objects do not look old later.

import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import { DAY_MS, type Clock } from '../../base/platform/clock.ts';
import type { Deadline, TrustedTime } from '../../base/platform/trusted-time.ts';

const ORDINARY_MS_MAX = 31 * DAY_MS;
/** From Friday to Monday. */
const AT_ONCE_MS = 3 * DAY_MS;
/** A machine that runs for 50 hours a week needs 2.4. */
const CATCH_UP_RATE = 3;
/** Covers a machine that was installed with its hardware clock in local time. */
const SET_BACK_MS_MAX = DAY_MS;
/** A machine without a hardware clock learns the time from NTP, shortly after the start. */
const STARTING_MS = 5 * 60_000;
/** The two clocks are not read at the same instant. */
export const JUMP_MS_MIN = 1_000;
const GAPS_MAX = 32;

interface Gap {
  /** The reading of the clock after it. */
  readonly endMs: number;
  /** 0 marks a clock that was far behind. Objects were dated without the next gap, so that must stay. */
  readonly lengthMs: number;
  /** The part of the length that is ordinary. */
  readonly plausibleMs: number;
}

export interface SavedTimeline {
  readonly provenMs: number;
  /** Oldest first. */
  readonly gaps: readonly Gap[];
}

export class Timeline implements TrustedTime {
  /** The machine is the only one, or shares its time with another. Otherwise no gap counts or closes. */
  isBacked = true;
  /** A deadline has passed by the clock, and waits for a gap that will not close by itself. */
  #isOverdue = false;
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly #onJump: () => void;
  readonly #startedMs: number;
  #gaps: Gap[] = [];
  /** The proven time, and the clock of this machine, minus the monotonic clock. */
  #originMs: number;
  #wallOriginMs: number;
  /** The chosen clock minus that of this machine. */
  #differenceMs = 0;
  /** How far the last reading was behind the proven time and its gaps. */
  #behindMs = 0;
  #caughtUpMs: number;

  constructor(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>, saved: SavedTimeline, onJump: () => void) {
    this.#clock = clock;
    this.#onJump = onJump;
    this.#startedMs = this.#caughtUpMs = clock.monotonicMs();
    this.#originMs = saved.provenMs - this.#startedMs;
    this.#wallOriginMs = clock.nowMs() - this.#startedMs;
    for (const gap of saved.gaps) this.#open(gap.endMs, gap.lengthMs, gap.plausibleMs);
  }

  get saved(): SavedTimeline {
    this.#read();
    return { provenMs: Math.floor(this.#originMs + this.#clock.monotonicMs()), gaps: [...this.#gaps] };
  }

  /** What only a correction or the operator ends: a step back, and the gaps that are not ordinary. */
  get lasting(): { readonly setBackMs: number; readonly lastingMs: number; readonly isOverdue: boolean } {
    this.#read();
    const { lastingMs } = this.#delayOf(-Infinity);
    this.#isOverdue &&= lastingMs > CLOCK_DIFFERENCE_MAX_MS;
    return { setBackMs: this.#aheadMs, lastingMs, isOverdue: this.#isOverdue };
  }

  /** The downtime that a clock which was behind has hidden. */
  get hiddenMs(): number {
    return lengthOf(this.#gaps.filter((_, at) => this.#gaps[at - 1]?.lengthMs === 0));
  }

  latestMs(): number {
    return this.#read() + this.#aheadMs;
  }

  earliestMs(sinceMs = -Infinity): number {
    const readingMs = this.#read();
    // A clock that is within minutes of the chosen one is not corrected, and must end nothing before it.
    const leadMs = this.#differenceMs > -JUMP_MS_MIN ? 0 : this.#correctionMs - this.#differenceMs;
    const continuedMs = readingMs + this.#behindMs - this.#delayOf(sinceMs).totalMs - leadMs;
    // A clock that went back may be right now. Only a time far in its future is known to be a continued one.
    return sinceMs > readingMs + SET_BACK_MS_MAX ? continuedMs : Math.min(readingMs, continuedMs);
  }

  hasPassed({ atMs, sinceMs = -Infinity, isDate = false }: Deadline): boolean {
    const readingMs = this.#read();
    // The client that chose a date may have had the right time while this clock was months ahead.
    const { lastingMs } = this.#delayOf(isDate ? -Infinity : sinceMs);
    if (atMs <= Math.min(this.earliestMs(sinceMs), isDate ? readingMs - lastingMs : Infinity)) return true;
    this.#isOverdue ||= atMs <= readingMs && lastingMs > CLOCK_DIFFERENCE_MAX_MS;
    return false;
  }

  /** Reads the clock that differs by this much from that of this machine, until the latter jumps. */
  choose(differenceMs: number): void {
    this.#read();
    this.#differenceMs = Math.round(differenceMs);
  }

  /** Takes the chosen clock for right. `wallOriginMs` is this machine's clock minus the monotonic one. */
  confirm(wallOriginMs: number): void {
    this.#originMs = wallOriginMs + this.#correctionMs;
    this.#gaps = [];
  }

  /** Takes the proven time of another machine, minus this monotonic clock, if that is clearly later. */
  raiseTo(originMs: number): void {
    this.#read();
    if (originMs <= this.#originMs + CLOCK_DIFFERENCE_MAX_MS) return;
    this.#shorten(this.#takeOrdinary(Math.round(originMs - this.#originMs), 'close'));
    this.#originMs = originMs;
  }

  /** Another machine has dated objects without so much downtime, which therefore must not close. */
  distrust(hiddenMs: number): void {
    const moreMs = hiddenMs - this.lasting.lastingMs;
    if (moreMs > CLOCK_DIFFERENCE_MAX_MS) this.#takeOrdinary(moreMs, 'keep');
  }

  /** Another node may have dated objects by an earlier time until now, so the gaps must delay those, too. */
  extendGaps(): void {
    const endMs = Math.floor(this.latestMs());
    this.#gaps = this.#gaps.map((gap) => ({ ...gap, endMs }));
  }

  get #correctionMs(): number {
    return Math.abs(this.#differenceMs) > CLOCK_DIFFERENCE_MAX_MS ? this.#differenceMs : 0;
  }

  /** How far `latestMs` is ahead of the reading. */
  get #aheadMs(): number {
    return this.#behindMs > (this.isBacked ? SET_BACK_MS_MAX : CLOCK_DIFFERENCE_MAX_MS) ? this.#behindMs : 0;
  }

  #delayOf(sinceMs: number): { readonly totalMs: number; readonly lastingMs: number } {
    // While the clock is far behind, each node dates objects by its own gaps.
    const counts = this.isBacked && this.#aheadMs === 0;
    let [gapsMs, ordinaryMs] = [0, 0];
    for (const gap of this.#gaps) {
      const partMs = Math.max(0, Math.min(gap.lengthMs, counts ? gap.endMs - sinceMs : Infinity));
      gapsMs += partMs;
      ordinaryMs += Math.min(partMs, gap.plausibleMs);
    }
    const totalMs = gapsMs - Math.min(ordinaryMs, counts ? AT_ONCE_MS : CLOCK_DIFFERENCE_MAX_MS);
    return { totalMs, lastingMs: counts ? gapsMs - ordinaryMs : totalMs };
  }

  /** Returns the chosen clock, after accounting for the running time and any jump since the last reading. */
  #read(): number {
    // A pause between these two lines opens a gap, which the next reading closes.
    const monotonicMs = this.#clock.monotonicMs();
    const wallMs = this.#clock.nowMs();
    const ranMs = Math.floor(monotonicMs - this.#caughtUpMs);
    this.#caughtUpMs += ranMs;
    if (this.isBacked && this.#behindMs === 0 && this.#gaps.length > 0)
      this.#takeOrdinary(ranMs * CATCH_UP_RATE, 'close');
    if (Math.abs(wallMs - monotonicMs - this.#wallOriginMs) > CLOCK_DIFFERENCE_MAX_MS) {
      [this.#wallOriginMs, this.#differenceMs] = [wallMs - monotonicMs, 0];
      this.#onJump();
    }
    const readingMs = wallMs + this.#correctionMs;
    this.#record(readingMs, monotonicMs);
    return readingMs;
  }

  #record(readingMs: number, monotonicMs: number): void {
    const gapsMs = lengthOf(this.#gaps);
    const jumpMs = Math.round(readingMs - (this.#originMs + monotonicMs + gapsMs));
    const mayMark = this.#isMarked || monotonicMs > this.#startedMs + STARTING_MS;
    this.#behindMs = 0;
    if (jumpMs >= JUMP_MS_MIN) this.#open(Math.floor(readingMs), jumpMs);
    else if (-jumpMs > gapsMs + ORDINARY_MS_MAX) this.#behindMs = -jumpMs;
    else if (jumpMs <= -JUMP_MS_MIN) this.#behindMs = this.#shorten(-jumpMs, Math.floor(readingMs));
    else if (this.#isMarked) this.#gaps.pop();
    if (this.#behindMs > SET_BACK_MS_MAX && mayMark && !this.#isMarked) this.#open(0, 0);
  }

  get #isMarked(): boolean {
    return this.#gaps.at(-1)?.lengthMs === 0;
  }

  /** Closes that much of the ordinary parts, or keeps it as not ordinary. Returns what they do not cover. */
  #takeOrdinary(amountMs: number, action: 'close' | 'keep'): number {
    let leftMs = amountMs;
    this.#gaps = this.#gaps.flatMap(({ endMs, lengthMs, plausibleMs }) => {
      const takenMs = Math.min(leftMs, plausibleMs);
      const closedMs = action === 'close' ? takenMs : 0;
      leftMs -= takenMs;
      this.#originMs += closedMs;
      const rest = { endMs, lengthMs: lengthMs - closedMs, plausibleMs: plausibleMs - takenMs };
      return closedMs > 0 && rest.lengthMs === 0 ? [] : rest;
    });
    return leftMs;
  }

  /** A merged gap ends with the later one, so it delays every age at least as much as the two did. */
  #open(endMs: number, lengthMs: number, ordinaryPartMs = 0): void {
    const plausibleMs = lengthMs <= ORDINARY_MS_MAX && !this.#isMarked ? lengthMs : ordinaryPartMs;
    const merged = this.#gaps.length >= GAPS_MAX && lengthMs > 0 ? this.#gaps.pop() : undefined;
    const [moreMs, morePlausibleMs] = [merged?.lengthMs ?? 0, merged?.plausibleMs ?? 0];
    this.#gaps.push({ endMs, lengthMs: lengthMs + moreMs, plausibleMs: plausibleMs + morePlausibleMs });
  }

  /** Shortens the newest gaps, which then end by `nowMs`. Returns what they do not cover. */
  #shorten(byMs: number, nowMs = Infinity): number {
    const gap = byMs > 0 ? this.#gaps.pop() : undefined;
    if (gap === undefined) return byMs;
    if (gap.lengthMs <= byMs) return this.#shorten(byMs - gap.lengthMs, nowMs);
    // What remains of a start with a wrong clock is the real downtime.
    this.#open(Math.min(gap.endMs, nowMs), gap.lengthMs - byMs, Math.max(0, gap.plausibleMs - byMs));
    return 0;
  }
}

function lengthOf(gaps: readonly Gap[]): number {
  return gaps.reduce((sum, { lengthMs }) => sum + lengthMs, 0);
}
