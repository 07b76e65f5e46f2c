// Runs long computations in slices, so that requests and heartbeats are handled in between.

import { nextTurn, systemClock } from './clock.ts';

/**
 * A slice ends at the first step boundary after this time, which leaves room below 50 ms for one long step.
 */
const SLICE_MS = 5;

/** A computation that yields wherever it may be interrupted. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Measures how long one task has held the event loop. */
export class TimeSlice {
  #startMs = systemClock.monotonicMs();

  get isOver(): boolean {
    return systemClock.monotonicMs() - this.#startMs >= SLICE_MS;
  }

  /** Call after other work has had the event loop. */
  restart(): void {
    this.#startMs = systemClock.monotonicMs();
  }

  /** Lets other work run, and starts the next slice. */
  async pause(): Promise<void> {
    await nextTurn();
    this.restart();
  }
}

export function runAtOnce<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** `onPause` is called before each interruption. A computation that fits one slice is not interrupted. */
export async function runInSlices<Result>(steps: Steps<Result>, onPause?: () => void): Promise<Result> {
  const slice = new TimeSlice();
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    if (!slice.isOver) continue;
    onPause?.();
    await slice.pause();
  }
}
