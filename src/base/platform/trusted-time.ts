// The time for decisions that cannot be undone. It is an interval around the true time, which is wide after
// downtime or a jump of the clock. cluster/time/ implements it.

/** The end of an age or of a lock. All times are milliseconds since 1970. */
export interface Deadline {
  readonly atMs: number;
  /** The stored time at which the item arrived, so that earlier jumps do not delay it. */
  readonly sinceMs?: number;
  /** A client has chosen `atMs` by its own clock, so it is not a period that counts from `sinceMs`. */
  readonly isDate?: boolean;
}

export interface TrustedTime {
  /** For a stored time from which an age or a lock counts. Milliseconds since 1970. */
  latestMs(): number;
  /** The time that has certainly passed. To measure an age, pass the stored time from which it counts. */
  earliestMs(sinceMs?: number): number;
  /** Decides a lock or a rule. The node reports a deadline that only an operator can let pass. */
  hasPassed(deadline: Deadline): boolean;
}
