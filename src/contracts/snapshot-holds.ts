// Defines the hold with which a restore or a fork protects a snapshot from its schedule.
//
// A hold is a field of the snapshot's record, which nodes write from cluster version 6 on.

/**
 * A hold lasts this long after the last call of a restore or a fork. That outlasts a weekend without power,
 * and the jump of three days that the trusted time accepts at once.
 */
export const HOLD_DAYS = 4;

// Tenants can hold an operator's snapshots, and callers that may not lock a snapshot can hold it. These two
// limits keep them from suspending the retention, or from using up the snapshots that the owner may have.

/** Holds delay a deletion by at most this many days or this many intervals, whichever is longer. */
export const HOLD_DELAY_MAX = { days: 7, intervals: 3 } as const;
/** The snapshots that one schedule keeps beyond its retention because of holds. */
export const SPARED_SNAPSHOTS_MAX = 10;

/** Both times are milliseconds since 1970. */
export interface SnapshotHold {
  readonly untilMs: number;
  /** Set once the schedule has spared the snapshot. The hold ends then, even if it was renewed. */
  readonly limitMs?: number;
}

/** What a call of a restore or a fork reports about the hold on its snapshot. */
export const HOLD_STATES = ['held', 'not-needed', 'ends-early', 'not-finalized'] as const;
export type HoldState = (typeof HOLD_STATES)[number];
