// Dates the delete markers that a wrong clock has dated in the future. Lifecycle rules add markers without
// any client, and the versions behind them would otherwise keep their space until that date.
//
// Invariant: a marker never counts as older than it is. Its age is the monotonic time since this process
// first saw the newest such marker, so a restart or a further one only makes the rules later, and a
// correction of the clock adds nothing.

import { isFutureStamp } from '../../base/core/time-stamps.ts';
import type { Clock } from '../../base/platform/clock.ts';

export class MarkerDates {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #newest = { revision: -1, seenMs: 0 };

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** The time from which the age of the marker with this revision counts. */
  ageStartMs(storedMs: number, revision: number, nowMs: number): number {
    if (!isFutureStamp(storedMs, nowMs)) return storedMs;
    const monotonicMs = this.#clock.monotonicMs();
    if (revision > this.#newest.revision) this.#newest = { revision, seenMs: monotonicMs };
    return nowMs - Math.floor(monotonicMs - this.#newest.seenMs);
  }
}
