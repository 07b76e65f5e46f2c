// Dates the delete markers that a wrong clock has dated in the future. Lifecycle rules add markers without any
// client, and the versions behind them would otherwise keep their space until that date.
//
// Invariant: the date that a marker gets is not before its commit. It is the time at which this process first
// saw the newest such marker, so a restart or a further one only makes the rules later.

import { isFutureStamp } from '../../base/core/time-stamps.ts';

export class MarkerDates {
  #newest = { revision: 0, seenMs: 0 };

  /** The time from which the age of the marker with this revision counts. */
  ageStartMs(storedMs: number, revision: number, nowMs: number): number {
    if (!isFutureStamp(storedMs, nowMs)) return storedMs;
    if (revision > this.#newest.revision || isFutureStamp(this.#newest.seenMs, nowMs))
      this.#newest = { revision: Math.max(revision, this.#newest.revision), seenMs: nowMs };
    return this.#newest.seenMs;
  }
}
