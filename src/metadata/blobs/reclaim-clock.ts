// Computes the cutoff time of the reclaim grace period, and protects it against jumps of the wall clock.
//
// Queue entries carry wall time, because they must survive a restart. A forward jump would expire all of them
// at once. This class detects a jump by comparison with the monotonic clock, and lets no entry expire for one
// grace period after it. The start of the process counts as a jump.
//
// Invariant: an entry waits at least one grace period on the monotonic clock, counted from when it was
// queued, or from the start of the process if that is later.

import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/log.ts';

/** A smaller drift between the two clocks from one call to the next does not count as a jump. */
const TOLERANCE_MS = 1_000;

export class ReclaimClock {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** Wall time minus monotonic time at the last look. */
  #offsetMs: number;
  /** When the wall clock was last set, as far as is known: on the monotonic clock. */
  #setAtMs: number;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
    this.#offsetMs = clock.nowMs() - clock.monotonicMs();
    this.#setAtMs = clock.monotonicMs();
  }

  /** Entries queued at or before this wall time have passed the grace period. Zero if none has. */
  graceCutoffMs(graceMs: number): number {
    const monotonicMs = this.#clock.monotonicMs();
    const offsetMs = this.#clock.nowMs() - monotonicMs;
    const byMs = Math.round(offsetMs - this.#offsetMs);
    if (Math.abs(byMs) > TOLERANCE_MS) {
      this.#setAtMs = monotonicMs;
      this.#logger.warn('the clock of this machine has jumped: reclaim pauses for one grace period', {
        byMs,
      });
    }
    this.#offsetMs = offsetMs;
    return monotonicMs - this.#setAtMs < graceMs ? 0 : monotonicMs + offsetMs - graceMs;
  }
}
