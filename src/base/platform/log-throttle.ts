// Limits how often each kind of log line is written, for lines that every request could cause.

import type { Clock } from './clock.ts';

/** `Kind` must have few values, because the throttle remembers each one. */
export class LogThrottle<Kind> {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #lines = new Map<Kind, { readonly atMs: number; suppressed: number }>();

  constructor(clock: Clock, intervalMs: number) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
  }

  /** Calls `write` at most once in each interval, with the number of lines that were left out before. */
  run(kind: Kind, write: (suppressed: number) => void): void {
    const atMs = this.#clock.monotonicMs();
    const last = this.#lines.get(kind);
    if (last !== undefined && atMs - last.atMs < this.#intervalMs) {
      last.suppressed += 1;
      return;
    }
    this.#lines.set(kind, { atMs, suppressed: 0 });
    write(last?.suppressed ?? 0);
  }
}
