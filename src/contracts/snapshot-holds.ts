// Defines the hold with which a restore or a fork protects a snapshot from its schedule.
//
// A schedule gives its snapshots no name, and no request renames a snapshot. A hold is therefore stored as
// the name, such as `held-7-until-20270105T213000Z`. Every release can read and keep such a record, so holds
// do not wait for `upgrade finalize`. Releases up to 0.8.0 show the name, but do not honour it.

import type { SnapshotRecord } from './snapshots.ts';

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

/** Both times are milliseconds since 1970, and are stored in whole seconds. */
export interface SnapshotHold {
  readonly untilMs: number;
  /** Set once the schedule has spared the snapshot. The hold ends then, even if it was renewed. */
  readonly limitMs?: number | undefined;
}

const HOLD_NAME = /^held-\d+-until-(\d{8}T\d{6}Z)(?:-max-(\d{8}T\d{6}Z))?$/;

/** The stored hold, which may have ended. */
export function holdOf({ schedule, name = '' }: SnapshotRecord): SnapshotHold | undefined {
  const [, until, limit] = (schedule === undefined ? undefined : HOLD_NAME.exec(name)) ?? [];
  if (until === undefined) return undefined;
  return { untilMs: parseTime(until), limitMs: limit === undefined ? undefined : parseTime(limit) };
}

/** The number makes the name unique. */
export function withHold(snapshot: SnapshotRecord, { untilMs, limitMs }: SnapshotHold): SnapshotRecord {
  const limit = limitMs === undefined ? '' : `-max-${formatTime(limitMs)}`;
  return { ...snapshot, name: `held-${snapshot.number}-until-${formatTime(untilMs)}${limit}` };
}

/** The name that a user gave to the snapshot. */
export function givenName({ schedule, name }: SnapshotRecord): string | undefined {
  return schedule === undefined ? name : undefined;
}

function formatTime(timeMs: number): string {
  return new Date(timeMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
}

function parseTime(text: string): number {
  return Date.parse(text.replace(/^(....)(..)(..)T(..)(..)/, '$1-$2-$3T$4:$5:'));
}
