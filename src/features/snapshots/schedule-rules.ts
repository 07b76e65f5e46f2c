// Decides when a schedule is due and which of its snapshots have expired.

import { holderOfRole } from '../../auth/sessions/holders.ts';
import type { ScheduleRecord, ScheduleRun } from '../../contracts/snapshot-schedules.ts';
import type { SnapshotBucket, SnapshotRecord } from '../../contracts/snapshots.ts';
import { isLocked } from './locks.ts';
import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

/**
 * Each run adds one snapshot and deletes at most this many for their age alone. Retention thus catches up
 * after downtime, but does not delete the whole history at once.
 */
const AGED_PER_RUN_MAX = 2;
const OVERDUE_AFTER_MS = 60_000;

/** Oldest first, if `all` is. */
function snapshotsOf(schedule: ScheduleRecord, all: readonly SnapshotRecord[]): readonly SnapshotRecord[] {
  return all.filter(
    (one) =>
      one.schedule === schedule.name && one.account === schedule.account && one.number > schedule.after,
  );
}

/**
 * Whether the current interval has had no run. A run by a node whose clock is slightly ahead counts. One that
 * is dated far in the future does not, or a wrong clock would suspend the schedule until that date.
 */
export function isDue(
  schedule: ScheduleRecord,
  all: () => readonly SnapshotRecord[],
  nowMs: number,
): boolean {
  const startMs = nowMs - (nowMs % (schedule.intervalSeconds * 1000));
  const counts = (time: string): boolean =>
    Date.parse(time) >= startMs && Date.parse(time) <= nowMs + 2 * CLOCK_DIFFERENCE_MAX_MS;
  if (schedule.lastRun !== undefined && counts(schedule.lastRun.at)) return false;
  return !snapshotsOf(schedule, all()).some(({ created }) => counts(created));
}

/** The recorded run, unless a node took a later snapshot and failed before it could record that. */
export function lastRunOf(schedule: ScheduleRecord, all: readonly SnapshotRecord[]): ScheduleRun | undefined {
  const { lastRun } = schedule;
  const newest = snapshotsOf(schedule, all).at(-1);
  if (newest === undefined) return lastRun;
  const isLater =
    lastRun?.snapshot === undefined ? newest.created > (lastRun?.at ?? '') : newest.number > lastRun.snapshot;
  return isLater ? { at: newest.created, snapshot: newest.number } : lastRun;
}

/** Whether a run has been due for longer than any working cluster needs. */
export function isOverdue(
  { changed, intervalSeconds }: ScheduleRecord,
  lastRun: ScheduleRun | undefined,
  nowMs: number,
): boolean {
  // A wrong clock may have dated either of them in the future.
  const pastMs = (time: string): number =>
    Date.parse(time) > nowMs + 2 * CLOCK_DIFFERENCE_MAX_MS ? 0 : Date.parse(time);
  const nextMs = lastRun === undefined ? 0 : pastMs(lastRun.at) + intervalSeconds * 1000;
  return nowMs > Math.max(nextMs, pastMs(changed)) + OVERDUE_AFTER_MS;
}

/**
 * The snapshots that one run deletes, oldest first. They are never locked, never the newest, and never the
 * last one of a bucket in the schedule's scope, so runs that leave a bucket out do not delete all its data.
 */
export function expiredSnapshots(
  schedule: ScheduleRecord,
  all: readonly SnapshotRecord[],
  time: TrustedTime,
  exists: (bucket: SnapshotBucket) => boolean,
): readonly SnapshotRecord[] {
  const { keepCount = Infinity, keepSeconds = Infinity, lockSeconds = 0, buckets: names } = schedule;
  const own = snapshotsOf(schedule, all);
  const firstKept = Math.max(0, own.length - keepCount);
  const last = lastOfEachBucket(own, (bucket) => names?.includes(bucket.name) ?? exists(bucket));
  const futureMs = time.latestMs() + 2 * CLOCK_DIFFERENCE_MAX_MS;
  const isMisdated = ({ created }: SnapshotRecord): boolean => Date.parse(created) > futureMs;
  // A snapshot that a wrong clock has dated in the future is at least as old as the next one.
  const hasAge = (snapshot: SnapshotRecord, seconds: number): boolean => {
    const dated = isMisdated(snapshot)
      ? own.find((one) => one.number > snapshot.number && !isMisdated(one))
      : snapshot;
    const sinceMs = dated === undefined ? Infinity : Date.parse(dated.created);
    return time.hasPassed({ atMs: sinceMs + seconds * 1000, sinceMs });
  };
  // The schedule's own lock lasts for its period, whatever date a wrong clock has given it.
  const isFree = (snapshot: SnapshotRecord): boolean =>
    (hasScheduledLock(snapshot, lockSeconds) && hasAge(snapshot, lockSeconds)) || !isLocked(snapshot, time);
  const mayDelete = (snapshot: SnapshotRecord): boolean => isFree(snapshot) && !last.has(snapshot);
  const aged = own
    .slice(firstKept, -1)
    .filter((snapshot) => mayDelete(snapshot) && hasAge(snapshot, keepSeconds));
  return [...own.slice(0, firstKept).filter(mayDelete), ...aged.slice(0, AGED_PER_RUN_MAX)];
}

/** A run computes the end of the lock shortly before it dates the snapshot. */
function hasScheduledLock({ created, lockedUntil = '' }: SnapshotRecord, lockSeconds: number): boolean {
  const lockMs = Date.parse(lockedUntil) - Date.parse(created);
  return lockMs > 0 && lockMs <= lockSeconds * 1000;
}

function lastOfEachBucket(
  snapshots: readonly SnapshotRecord[],
  isInScope: (bucket: SnapshotBucket) => boolean,
): ReadonlySet<SnapshotRecord> {
  const seen = new Set<string>();
  const last = new Set<SnapshotRecord>();
  for (const snapshot of snapshots.toReversed()) {
    for (const bucket of snapshot.buckets) {
      if (!seen.has(bucket.name) && isInScope(bucket)) last.add(snapshot);
      seen.add(bucket.name);
    }
  }
  return last;
}

/** Marks a schedule as revoked if a session of one of these holders created it. Returns others unchanged. */
export function revokedIfOf(
  holders: readonly (string | undefined)[],
  schedule: ScheduleRecord | undefined,
): ScheduleRecord | undefined {
  const creator = schedule?.creator;
  if (schedule === undefined || creator?.role === undefined) return schedule;
  const isTheirs = holders.includes(creator.holder ?? holderOfRole(creator.role));
  return isTheirs ? { ...schedule, creator: { ...creator, revoked: true } } : schedule;
}
