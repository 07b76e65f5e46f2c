// The time for decisions that cannot be undone. It is an interval around the true time, which is wide after a
// jump of the clock that nothing has confirmed. cluster/time/ implements it.

export interface TrustedTime {
  /** For a stored time from which an age or a lock counts. Milliseconds since 1970. */
  latestMs(): number;
  /**
   * For deciding that a date has passed. To measure an age, pass the stored time from which it counts, so
   * that earlier jumps do not delay it.
   */
  earliestMs(sinceMs?: number): number;
}
