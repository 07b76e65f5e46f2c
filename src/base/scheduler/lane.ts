// Holds the jobs that share one pace to that pace: it says when the next of them may work, and charges the
// steps that they have made.

import type { Clock } from '../platform/clock.ts';
import { TimeBudget } from '../platform/throttle.ts';
import { STEP_MS_MAX, type Pace } from './tuning.ts';

/** `linkMs` of the step were spent waiting for a slow link. */
export type EndStep = (linkMs: number) => void;

export class Lane {
  readonly #clock: Clock;
  readonly #pace: Pace;
  readonly #budget: TimeBudget;
  /** The step that has the turn of a serial lane. */
  #turn: { readonly startMs: number } | undefined;
  /** Steps that overlap are charged once for their common time. */
  #chargedUntilMs = -Infinity;

  constructor(clock: Clock, pace: Pace) {
    this.#clock = clock;
    this.#pace = pace;
    this.#budget = new TimeBudget(clock);
  }

  /** Positive while no step may begin. The end of a step can shorten it. */
  get waitMs(): number {
    const turnMs = (this.#turn?.startMs ?? -Infinity) + STEP_MS_MAX - this.#clock.monotonicMs();
    return Math.max(turnMs, this.#budget.waitMs);
  }

  /** Begins a step that counts as at least `minimumMs`. Returns the function that ends it. */
  begin(minimumMs: number): EndStep {
    const { share, isSerial, fillsSlowLinks = false } = this.#pace;
    const step = { startMs: this.#clock.monotonicMs() };
    if (isSerial) this.#turn = step;
    this.#budget.spend(minimumMs / share);
    return (linkMs) => {
      const nowMs = this.#clock.monotonicMs();
      const startMs = step.startMs + (fillsSlowLinks ? linkMs : 0);
      const workedMs = Math.min(STEP_MS_MAX, nowMs - Math.max(startMs, this.#chargedUntilMs));
      this.#chargedUntilMs = nowMs;
      this.#budget.spend(Math.max(0, workedMs - minimumMs) / share, workedMs);
      if (this.#turn === step) this.#turn = undefined;
    };
  }
}
