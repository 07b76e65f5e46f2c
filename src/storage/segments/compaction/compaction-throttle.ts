// Throttles compaction by pausing after each step. The length of a pause follows from a duty cycle and from
// the configured rate limit. If configured, it also lasts while clients wait long for the disk.
//
// Invariants:
//   D1. Compaction never starves. Under any load, the pause is proportional to the duration or size of the
//       step, and the next step follows it. A pass yields to slow requests for a limited time in total.
//   D2. Free space has priority over foreground latency. Only the duty cycle applies when the disk is nearly
//       full, and there are no pauses when it is full.

import type { Clock } from '../../../base/platform/clock.ts';
import type { Pressure } from '../../../base/platform/space-account.ts';
import { DutyCycle } from '../../../base/platform/throttle.ts';

export interface CompactionSettings {
  /** The interval between passes. Disk pressure starts a pass early; with zero, only disk pressure does. */
  readonly intervalMs: number;
  /** The most extent bytes moved per second, unless the disk is nearly full. */
  readonly bytesPerS: number;
  /** A pass waits while the foreground latency is above `latencyMs`, for at most `totalMsMax`. */
  readonly yielding?: { readonly latencyMs: number; readonly totalMsMax: number };
}

export interface CompactionThrottleParts {
  readonly clock: Clock;
  readonly pressure: () => Pressure;
  /** The number of appends and reads started so far. */
  readonly foreground: () => number;
  /** The duration of the slowest recent commit or disk read, without those of compaction. */
  readonly foregroundLatencyMs: () => number;
  /** If absent, compaction is not throttled. */
  readonly settings: CompactionSettings | undefined;
}

/**
 * The share of time spent moving shards. Steps take longer under load, so the pauses grow with the load too.
 * Compaction slows appends by about this share.
 */
const DUTY_UNDER_LOAD = 0.08;
/** The duty cycle under disk pressure, or when there was no append or read since the previous step. */
const DUTY_WHEN_IDLE = 0.5;
/** A low rate causes long pauses, which are split so that disk pressure can end them. */
const RATE_PAUSE_MS_MAX = 1000;
const YIELD_STEP_MS = 100;

export class CompactionThrottle extends DutyCycle {
  readonly #parts: CompactionThrottleParts;
  #foregroundBefore = 0;
  #yieldedMs = 0;
  #expedited = new AbortController();

  constructor(parts: CompactionThrottleParts) {
    super(parts.clock);
    this.#parts = parts;
  }

  /** Disables throttling and ends the current pause. */
  expedite(): void {
    this.#expedited.abort();
  }

  /** Enables throttling again, for the next pass. */
  calm(): void {
    this.#yieldedMs = 0;
    if (this.#expedited.signal.aborted) this.#expedited = new AbortController();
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
    const rateMs = pressure() === 'none' ? (bytes / settings.bytesPerS) * 1000 - this.stepMs : 0;
    const untilMs = this.#parts.clock.monotonicMs() + rateMs;
    await this.pause(duty, Math.min(rateMs, RATE_PAUSE_MS_MAX), this.#expedited.signal);
    if (rateMs > RATE_PAUSE_MS_MAX) await this.#waitUntil(untilMs);
    if (settings.yielding !== undefined) await this.#yield(settings.yielding);
    this.begin();
  }

  async #waitUntil(untilMs: number): Promise<void> {
    const { clock } = this.#parts;
    while (this.#mayWait() && clock.monotonicMs() < untilMs)
      await clock.sleep(Math.min(RATE_PAUSE_MS_MAX, untilMs - clock.monotonicMs()), this.#expedited.signal);
  }

  async #yield({ latencyMs, totalMsMax }: NonNullable<CompactionSettings['yielding']>): Promise<void> {
    const { clock, foregroundLatencyMs } = this.#parts;
    while (this.#mayWait() && this.#yieldedMs < totalMsMax && foregroundLatencyMs() > latencyMs) {
      await clock.sleep(YIELD_STEP_MS, this.#expedited.signal);
      this.#yieldedMs += YIELD_STEP_MS;
    }
  }

  #mayWait(): boolean {
    return !this.#expedited.signal.aborted && this.#parts.pressure() === 'none';
  }
}
