// Throttles compaction by pausing after each step. The length of a pause follows from a duty cycle and from
// the configured rate limit.
//
// Invariants:
//   D1. Compaction never starves. Under any load, the pause is proportional to the duration or size of the
//       step, and the next step follows it.
//   D2. Free space has priority over foreground latency. The pauses shrink when the disk is nearly full, and
//       there are none when it is full.

import type { Clock } from '../../platform/clock.ts';
import type { Pressure } from '../free-space.ts';
import { DutyCycle } from '../../platform/throttle.ts';

export interface CompactionSettings {
  /** The interval between passes. Disk pressure starts a pass early; with zero, only disk pressure does. */
  readonly intervalMs: number;
  /** Bytes of extents moved per second at most, unless the disk is full. */
  readonly bytesPerS: number;
}

export interface CompactionThrottleParts {
  readonly clock: Clock;
  readonly pressure: () => Pressure;
  /** Appends and reads that were begun so far. */
  readonly foreground: () => number;
  /** If absent, compaction is not throttled. */
  readonly settings: CompactionSettings | undefined;
}

/**
 * The share of time spent moving shards. Steps take longer under load, so the pauses grow with the load too.
 * Compaction slows appends by about this share (docs/benchmarks.md).
 */
const DUTY_UNDER_LOAD = 0.08;
/** The duty cycle under disk pressure, or when there was no append or read since the previous step. */
const DUTY_WHEN_IDLE = 0.5;

export class CompactionThrottle extends DutyCycle {
  readonly #parts: CompactionThrottleParts;
  #foregroundBefore = 0;
  #hurried = new AbortController();

  constructor(parts: CompactionThrottleParts) {
    super(parts.clock);
    this.#parts = parts;
  }

  /** Disables throttling and ends the current pause. */
  hurry(): void {
    this.#hurried.abort();
  }

  /** Enables throttling again. */
  calm(): void {
    if (this.#hurried.signal.aborted) this.#hurried = new AbortController();
  }

  /** Pauses after a step that wrote `bytes`. The next step begins when it resolves. */
  async rest(bytes: number): Promise<void> {
    const { settings, pressure, foreground } = this.#parts;
    const isAlone = foreground() === this.#foregroundBefore;
    this.#foregroundBefore = foreground();
    if (settings === undefined || pressure() === 'full') {
      this.begin();
      return;
    }
    const duty = isAlone || pressure() !== 'none' ? DUTY_WHEN_IDLE : DUTY_UNDER_LOAD;
    await this.pause(duty, (bytes / settings.bytesPerS) * 1000 - this.stepMs, this.#hurried.signal);
  }
}
