// Continues the last confirmed time by the monotonic clock, and keeps account of the time that only the wall
// clock claims: downtime and jumps. Each such period is a gap.
//
// Invariants:
//   1. The proven time advances only by the monotonic clock and by evidence from outside.
//   2. `earliestMs` counts at most DOWNTIME_MS_MAX of all gaps together, however many there are. It counts
//      nothing of a longer gap, or of a jump while the process runs.
//   3. On a single machine, a gap delays only the ages that began before its end, so rules keep up with new
//      objects. Another machine may date an object inside the gap at any time.
//   4. A clock that returns closes the gaps that it has opened.
//   5. `latestMs` follows the clock back by at most SET_BACK_MS_MAX, so new objects do not look old later.

import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import { DAY_MS, type Clock } from '../../base/platform/clock.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

/** From Friday to Monday. */
const DOWNTIME_MS_MAX = 3 * DAY_MS;
/** Covers a machine that was installed with its hardware clock in local time. */
const SET_BACK_MS_MAX = DAY_MS;
/** A machine without a hardware clock learns of its downtime from NTP, shortly after the start. */
const STARTING_MS = 5 * 60_000;
/** The two clocks are not read at the same instant. */
export const JUMP_MS_MIN = 1_000;
const GAPS_MAX = 32;

interface Gap {
  /** The reading of the wall clock after it. */
  readonly endMs: number;
  readonly lengthMs: number;
  /** The part of the length that ordinary downtime or a small correction explains. */
  readonly plausibleMs: number;
}

export interface SavedTimeline {
  readonly provenMs: number;
  /** Oldest first. */
  readonly gaps: readonly Gap[];
}

export class Timeline implements TrustedTime {
  /** Another machine has another time, so no gap counts and the clock is not followed back. */
  isDisputed = false;
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly #onJump: () => void;
  /** The proven time minus the monotonic clock. */
  #originMs: number;
  #gaps: Gap[];
  /** Added to a wall clock that the majority has outvoted. */
  #correctionMs = 0;
  /** How far a wall clock that agrees with the majority is ahead of it. */
  #leadMs = 0;
  /** How far the wall clock was behind the continued time at the last reading. */
  #behindMs = 0;
  #startingUntilMs: number;
  #confirmedBy: 'peers' | 'operator' | undefined;
  #hasPeers = false;

  constructor(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>, saved: SavedTimeline, onJump: () => void) {
    this.#clock = clock;
    this.#onJump = onJump;
    this.#originMs = saved.provenMs - clock.monotonicMs();
    this.#gaps = [...saved.gaps];
    this.#startingUntilMs = clock.monotonicMs() + STARTING_MS;
  }

  get saved(): SavedTimeline {
    this.#read();
    return { provenMs: Math.floor(this.#originMs + this.#clock.monotonicMs()), gaps: [...this.#gaps] };
  }

  /** How far the clock has gone back, if `latestMs` did not follow it. Otherwise 0. */
  get setBackMs(): number {
    this.#read();
    return this.#unfollowedMs;
  }

  /** The time was confirmed in this process, and the wall clock has not left it since. */
  get isSteady(): boolean {
    const { provenMs } = this.saved;
    return (
      this.#confirmedBy !== undefined && Math.abs(this.#clock.nowMs() - provenMs) <= CLOCK_DIFFERENCE_MAX_MS
    );
  }

  latestMs(): number {
    return this.#read() + this.#unfollowedMs;
  }

  earliestMs(sinceMs = -Infinity): number {
    const wallMs = this.#read();
    let [gapsMs, plausibleMs] = [0, 0];
    for (const gap of this.#gaps) {
      const partMs = Math.max(0, Math.min(gap.lengthMs, this.#hasPeers ? Infinity : gap.endMs - sinceMs));
      gapsMs += partMs;
      plausibleMs += Math.min(partMs, gap.plausibleMs);
    }
    const countedMs = this.isDisputed ? 0 : Math.min(plausibleMs, DOWNTIME_MS_MAX);
    const continuedMs = wallMs + this.#behindMs - gapsMs + countedMs - this.#leadMs;
    // A clock that went back may be right now. Only a time far in its future is known to be a continued one.
    return sinceMs > wallMs + SET_BACK_MS_MAX ? continuedMs : Math.min(wallMs, continuedMs);
  }

  /**
   * The true time is the monotonic clock plus `wallOriginMs`, which gives the wall clock, plus
   * `differenceMs`.
   */
  confirm(source: 'peers' | 'operator', wallOriginMs: number, differenceMs = 0): void {
    const isOutvoted = Math.abs(differenceMs) > CLOCK_DIFFERENCE_MAX_MS;
    this.#correctionMs = isOutvoted ? Math.round(differenceMs) : 0;
    this.#leadMs = isOutvoted || differenceMs > -JUMP_MS_MIN ? 0 : Math.round(-differenceMs);
    this.#originMs = wallOriginMs + this.#correctionMs;
    this.#gaps = [];
    this.#startingUntilMs = -Infinity;
    this.#confirmedBy = source;
    this.isDisputed = false;
  }

  /** Takes the proven time of another machine, minus this monotonic clock, if that is clearly later. */
  raiseTo(originMs: number): void {
    if (originMs <= this.#originMs + CLOCK_DIFFERENCE_MAX_MS) return;
    this.#originMs = originMs;
    this.#gaps = [];
  }

  setHasPeers(hasPeers: boolean): void {
    if (this.#hasPeers) {
      const endMs = Math.floor(this.latestMs());
      this.#gaps = this.#gaps.map((gap) => ({ ...gap, endMs }));
    }
    this.#hasPeers = hasPeers;
  }

  get #unfollowedMs(): number {
    const limitMs =
      this.#confirmedBy === 'peers' || this.isDisputed ? CLOCK_DIFFERENCE_MAX_MS : SET_BACK_MS_MAX;
    return this.#behindMs > limitMs ? this.#behindMs : 0;
  }

  /** Returns the corrected wall clock, after accounting for any jump since the last reading. */
  #read(): number {
    // A pause between these two lines opens a gap, which the next reading closes.
    const monotonicMs = this.#clock.monotonicMs();
    const wallMs = this.#clock.nowMs() + this.#correctionMs;
    let gapsMs = 0;
    for (const { lengthMs } of this.#gaps) gapsMs += lengthMs;
    const jumpMs = Math.round(wallMs - (this.#originMs + monotonicMs + gapsMs));
    if (Math.abs(jumpMs + this.#behindMs) > CLOCK_DIFFERENCE_MAX_MS) this.#onJump();
    this.#behindMs = 0;
    if (Math.abs(jumpMs) < JUMP_MS_MIN) return wallMs;
    if (this.#correctionMs !== 0 && Math.abs(jumpMs) > CLOCK_DIFFERENCE_MAX_MS) {
      this.#correctionMs = 0;
      return this.#read();
    }
    if (jumpMs > 0) this.#open(Math.floor(wallMs), jumpMs, monotonicMs < this.#startingUntilMs);
    else this.#behindMs = -jumpMs > gapsMs + SET_BACK_MS_MAX ? -jumpMs : this.#close(-jumpMs);
    return wallMs;
  }

  #open(endMs: number, lengthMs: number, isStarting: boolean): void {
    const isPlausible = lengthMs <= (isStarting ? DOWNTIME_MS_MAX : CLOCK_DIFFERENCE_MAX_MS);
    this.#gaps.push({ endMs, lengthMs, plausibleMs: isPlausible ? lengthMs : 0 });
    if (this.#gaps.length > GAPS_MAX) this.#gaps = withNearestMerged(this.#gaps);
  }

  /** Shortens the newest gaps, and returns the part of `backMs` that they do not cover. */
  #close(backMs: number): number {
    const gap = this.#gaps.pop();
    if (gap === undefined) return backMs;
    const lengthMs = gap.lengthMs - backMs;
    if (lengthMs <= 0) return this.#close(-lengthMs);
    // What remains of a start with a wrong clock is the real downtime.
    this.#open(gap.endMs - backMs, lengthMs, true);
    return 0;
  }
}

/** The merged gap ends with the later one, so it delays every age at least as much as the two did. */
function withNearestMerged(gaps: readonly Gap[]): Gap[] {
  const pairs = gaps.flatMap((first, at) => {
    const second = gaps[at + 1];
    return second ? { at, first, second, spanMs: second.endMs - first.endMs + first.lengthMs } : [];
  });
  const { at, first, second } = pairs.reduce((best, pair) => (pair.spanMs < best.spanMs ? pair : best));
  return gaps.toSpliced(at, 2, {
    endMs: second.endMs,
    lengthMs: first.lengthMs + second.lengthMs,
    plausibleMs: first.plausibleMs + second.plausibleMs,
  });
}
