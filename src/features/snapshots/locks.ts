// Locks snapshots, and deletes those that are not locked.
//
// Invariants:
//   1. Both are a compare-and-set on the snapshot's record, so a concurrent lock and deletion never both
//      succeed.
//   2. The end of a lock only moves later, also for an operator.
//   3. A lock has expired when the trusted time has passed its end.

import { deniedBecause, invalidArgument, S3Error } from '../../contracts/s3-errors.ts';
import { LOCK_DAYS_MAX } from '../../contracts/snapshot-schedules.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import { controls, requireOnAll, type SnapshotCaller } from './caller.ts';
import { noSuchSnapshot } from './find-snapshot.ts';
import type { SnapshotService } from './snapshot-parts.ts';
import type { TrustedTime } from '../../base/platform/trusted-time.ts';
import { counted } from '../../base/core/amounts.ts';
import { isoTimeMs, zonedTimeMs } from '../../base/core/time-text.ts';

/** The longest lock that the caller may set, in days. The configured limit does not apply to operators. */
export function lockDaysOf(parts: SnapshotService, { call }: SnapshotCaller): number {
  return call === undefined ? LOCK_DAYS_MAX : parts.maxSnapshotLockDays;
}

export function lockLimitMessage(days: number): string {
  if (days === 0) return 'The operator does not allow tenants to lock snapshots (max_snapshot_lock_days).';
  return `A lock can end at most ${counted(days, 'day')} from now. It can be extended later.`;
}

/** Checks the requested end of a lock, and returns it in UTC. */
export function lockEndIn(parts: SnapshotService, caller: SnapshotCaller, text: string): string {
  const [nowMs, days] = [parts.time.latestMs(), lockDaysOf(parts, caller)];
  const refusal = (message: string): S3Error => invalidArgument(message, 'locked-until', text);
  const untilMs = zonedTimeMs(text);
  if (Number.isNaN(untilMs)) throw refusal('The end of a lock must be a time such as 2027-01-31T00:00:00Z.');
  if (untilMs <= nowMs) throw refusal('The end of a lock must be in the future.');
  if (untilMs > nowMs + days * DAY_MS) throw refusal(lockLimitMessage(days));
  return new Date(untilMs).toISOString();
}

export function isLocked({ lockedUntil, created }: SnapshotRecord, time: TrustedTime): boolean {
  if (lockedUntil === undefined) return false;
  return !time.hasPassed({ atMs: isoTimeMs(lockedUntil), sinceMs: isoTimeMs(created), isDate: true });
}

export async function lockSnapshot(
  parts: SnapshotService,
  caller: SnapshotCaller,
  snapshot: SnapshotRecord,
  lockedUntil: string,
): Promise<void> {
  await requireControl(parts, caller, snapshot, 's3:SnapshotLock');
  await change(parts, snapshot, (record) => {
    if (isoTimeMs(record.lockedUntil ?? lockedUntil) > isoTimeMs(lockedUntil))
      throw locked(record, 'A lock cannot be shortened.');
    return { ...record, lockedUntil };
  });
}

/** A schedule passes `isExpired`, which judges the lock too, on the view that the deletion is decided on. */
export async function deleteSnapshot(
  parts: SnapshotService,
  caller: SnapshotCaller,
  snapshot: SnapshotRecord,
  isExpired?: () => boolean,
): Promise<void> {
  const refusal = 'It cannot be deleted before then.';
  await requireControl(parts, caller, snapshot, 's3:SnapshotDelete');
  const { lockedUntil } = snapshot;
  if (isExpired === undefined && isLocked(snapshot, parts.time)) throw locked(snapshot, refusal);
  await change(parts, snapshot, (record) => {
    if (record.lockedUntil !== lockedUntil) throw locked(record, refusal);
    return isExpired?.() === false ? record : undefined;
  });
}

async function change(
  parts: SnapshotService,
  { number }: SnapshotRecord,
  changed: (record: SnapshotRecord) => SnapshotRecord | undefined,
): Promise<void> {
  const outcome = await parts.snapshots.catalog.change(number, changed);
  if (outcome === undefined) throw noSuchSnapshot(String(number));
}

async function requireControl(
  parts: SnapshotService,
  caller: SnapshotCaller,
  { account, buckets }: SnapshotRecord,
  action: string,
): Promise<void> {
  if (!controls(caller, account))
    throw deniedBecause('An operator took this snapshot. Ask an operator to change it.');
  await requireOnAll(caller, action, buckets.map(parts.snapshots.sourceOf));
}

function locked({ number, lockedUntil = '' }: SnapshotRecord, consequence: string): S3Error {
  return new S3Error('SnapshotLocked', `Snapshot ${number} is locked until ${lockedUntil}. ${consequence}`, {
    fields: { LockedUntil: lockedUntil },
  });
}
