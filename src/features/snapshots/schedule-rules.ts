// Decides when a schedule is due and which of its snapshots have expired.

import { holderOfRole } from '../../auth/sessions/holders.ts';
import type { ScheduleRecord, ScheduleRun } from '../../contracts/snapshot-schedules.ts';
import type { SnapshotBucket, SnapshotRecord } from '../../contracts/snapshots.ts';
import { sparedAmong, withHoldLimit } from './holds.ts';
import { isLocked } from './locks.ts';
import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';

/**
 * Each run adds one snapshot and deletes at most this many for their age alone. Retention thus catches up
 * after downtime, but does not delete the whole history at once.
 */
const AGED_PER_RUN_MAX = 2;
const OVERDUE_AFTER_MS = 60_000;

/** False for a deleted bucket, also if another one has its name. */
type Exists = (bucket: SnapshotBucket) => boolean;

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
    isoTimeMs(time) >= startMs && isoTimeMs(time) <= nowMs + 2 * CLOCK_DIFFERENCE_MAX_MS;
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

/** Whether a run has been due for longer than any working cluster needs, or than `afterMs`. */
export function isOverdue(
  { changed, intervalSeconds }: ScheduleRecord,
  lastRun: ScheduleRun | undefined,
  nowMs: number,
  afterMs = OVERDUE_AFTER_MS,
): boolean {
  // A wrong clock may have dated either of them in the future.
  const pastMs = (time: string): number =>
    isoTimeMs(time) > nowMs + 2 * CLOCK_DIFFERENCE_MAX_MS ? 0 : isoTimeMs(time);
  const nextMs = lastRun === undefined ? 0 : pastMs(lastRun.at) + intervalSeconds * 1000;
  return nowMs > Math.max(nextMs, pastMs(changed)) + afterMs;
}

/**
 * Whether a snapshot has a bucket that has left a schedule of these buckets: it is no longer named, or it was
 * deleted, even if another bucket has its name now. No bucket leaves a schedule of all buckets, or every
 * temporary bucket of any tenant would keep snapshots for ever, until the limits stop the schedule.
 */
function hasFormerBucket(
  { buckets }: SnapshotRecord,
  names: ScheduleRecord['buckets'],
  exists: Exists,
): boolean {
  return names !== undefined && buckets.some((bucket) => !names.includes(bucket.name) || !exists(bucket));
}

/**
 * The `after` of a schedule that replaces `before`. It gives up the snapshots up to the last one of a bucket
 * that has left, so they also stay if a later replacement includes that bucket again.
 */
export function lastGivenUp(
  before: ScheduleRecord,
  names: ScheduleRecord['buckets'],
  all: readonly SnapshotRecord[],
  exists: Exists,
): number {
  const isGivenUp = (snapshot: SnapshotRecord): boolean =>
    hasFormerBucket(snapshot, before.buckets, exists) || hasFormerBucket(snapshot, names, exists);
  return snapshotsOf(before, all).findLast(isGivenUp)?.number ?? before.after;
}

/** The snapshots that one run deletes, oldest first: those beyond the retention that no hold spares. */
export function expiredSnapshots(
  schedule: ScheduleRecord,
  all: readonly SnapshotRecord[],
  time: TrustedTime,
  exists: Exists,
): readonly SnapshotRecord[] {
  const { surplus, aged } = beyondRetention(schedule, all, time, exists);
  const spared = sparedAmong([...surplus, ...aged], time);
  const isExpired = (snapshot: SnapshotRecord): boolean => !spared.includes(snapshot);
  return [...surplus.filter(isExpired), ...aged.filter(isExpired).slice(0, AGED_PER_RUN_MAX)];
}

/** The changes that a run makes to the limits of holds, by snapshot number. */
export function holdLimitChanges(
  schedule: ScheduleRecord,
  all: readonly SnapshotRecord[],
  time: TrustedTime,
  exists: Exists,
): ReadonlyMap<number, (record: SnapshotRecord) => SnapshotRecord> {
  const { surplus, aged } = beyondRetention(schedule, all, time, exists);
  const outdated = new Set([...surplus, ...aged].map(({ number }) => number));
  const limited = (record: SnapshotRecord): SnapshotRecord =>
    withHoldLimit(record, schedule, outdated.has(record.number), time);
  const changing = snapshotsOf(schedule, all).filter((snapshot) => limited(snapshot) !== snapshot);
  return new Map(changing.map(({ number }) => [number, limited]));
}

/**
 * The snapshots beyond the count, and the others beyond the age. They are never locked, never the newest,
 * never of a bucket that has left the schedule, and never the last one of an existing bucket, so runs that
 * leave a bucket out do not delete all its data.
 */
function beyondRetention(
  schedule: ScheduleRecord,
  all: readonly SnapshotRecord[],
  time: TrustedTime,
  exists: Exists,
): Readonly<Record<'surplus' | 'aged', readonly SnapshotRecord[]>> {
  const { keepCount = Infinity, keepSeconds = Infinity, lockSeconds = 0, buckets: names } = schedule;
  const own = snapshotsOf(schedule, all).filter((snapshot) => !hasFormerBucket(snapshot, names, exists));
  const firstKept = Math.max(0, own.length - keepCount);
  const last = lastOfEachBucket(own, exists);
  const futureMs = time.latestMs() + 2 * CLOCK_DIFFERENCE_MAX_MS;
  const isMisdated = ({ created }: SnapshotRecord): boolean => isoTimeMs(created) > futureMs;
  // A snapshot that a wrong clock has dated in the future is at least as old as the next one.
  const hasAge = (snapshot: SnapshotRecord, seconds: number): boolean => {
    const dated = isMisdated(snapshot)
      ? own.find((one) => one.number > snapshot.number && !isMisdated(one))
      : snapshot;
    const sinceMs = dated === undefined ? Infinity : isoTimeMs(dated.created);
    return time.hasPassed({ atMs: sinceMs + seconds * 1000, sinceMs });
  };
  // The schedule's own lock lasts for its period, whatever date a wrong clock has given it.
  const isFree = (snapshot: SnapshotRecord): boolean =>
    (hasScheduledLock(snapshot, lockSeconds) && hasAge(snapshot, lockSeconds)) || !isLocked(snapshot, time);
  const mayDelete = (snapshot: SnapshotRecord): boolean => isFree(snapshot) && !last.has(snapshot);
  const aged = own
    .slice(firstKept, -1)
    .filter((snapshot) => mayDelete(snapshot) && hasAge(snapshot, keepSeconds));
  return { surplus: own.slice(0, firstKept).filter(mayDelete), aged };
}

/** A run computes the end of the lock shortly before it dates the snapshot. */
function hasScheduledLock({ created, lockedUntil = '' }: SnapshotRecord, lockSeconds: number): boolean {
  const lockMs = isoTimeMs(lockedUntil) - isoTimeMs(created);
  return lockMs > 0 && lockMs <= lockSeconds * 1000;
}

function lastOfEachBucket(snapshots: readonly SnapshotRecord[], exists: Exists): ReadonlySet<SnapshotRecord> {
  const seen = new Set<string>();
  const last = new Set<SnapshotRecord>();
  for (const snapshot of snapshots.toReversed()) {
    for (const bucket of snapshot.buckets) {
      if (!seen.has(bucket.name) && exists(bucket)) last.add(snapshot);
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
