// Holds a snapshot against its schedule while a restore or a fork reads it (contracts/snapshot-holds.ts).
//
// Invariants:
//   1. A hold and a deletion are both a compare-and-set on the snapshot's record. So either the schedule sees
//      the hold, or the call fails before it has changed anything.
//   2. Every call renews the hold and none releases it, because other restores may share it.
//   3. Only schedules honour a hold. It never refuses a request to delete the snapshot.

import { CLOCK_DIFFERENCE_MAX_MS } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import type { Deadline, TrustedTime } from '../../base/platform/trusted-time.ts';
import {
  HOLD_DAYS,
  HOLD_DELAY_MAX,
  SPARED_SNAPSHOTS_MAX,
  type HoldState,
} from '../../contracts/snapshot-holds.ts';
import type { ScheduleRecord } from '../../contracts/snapshot-schedules.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { noSuchSnapshot } from './find-snapshot.ts';
import type { SnapshotService } from './snapshot-parts.ts';

const HOLD_MS = HOLD_DAYS * DAY_MS;
/** A hold is written with this much to spare, so that most calls write nothing. */
const RENEWAL_MS = 60_000;

/** Call it after authorization and before the first change. `snapshot` must have passed a barrier. */
export async function holdSnapshot(parts: SnapshotService, snapshot: SnapshotRecord): Promise<HoldState> {
  const { catalog } = parts.snapshots;
  if (snapshot.schedule === undefined) return 'not-needed';
  const neededMs = Math.ceil(parts.time.latestMs()) + HOLD_MS;
  const renewed = (record: SnapshotRecord): SnapshotRecord => {
    const { untilMs = 0 } = record.hold ?? {};
    const isCurrent = untilMs >= neededMs && !isMisdated(untilMs, neededMs + RENEWAL_MS);
    return isCurrent ? record : { ...record, hold: { ...record.hold, untilMs: neededMs + RENEWAL_MS } };
  };
  const held = renewed(snapshot) === snapshot ? snapshot : await catalog.change(snapshot.number, renewed);
  if (held === undefined) throw noSuchSnapshot(String(snapshot.number));
  return (held.hold?.limitMs ?? Infinity) < neededMs ? 'ends-early' : 'held';
}

/** When the hold ends, in ISO 8601. Undefined if the snapshot is not held. */
export function heldUntil(snapshot: SnapshotRecord, time: TrustedTime): string | undefined {
  const end = endOfHold(snapshot);
  if (end === undefined || end.atMs <= time.earliestMs(end.sinceMs)) return undefined;
  return new Date(end.atMs).toISOString();
}

/** Which of the snapshots beyond a schedule's retention stay. If too many are held, the last used ones do. */
export function sparedAmong(
  outdated: readonly SnapshotRecord[],
  time: TrustedTime,
): readonly SnapshotRecord[] {
  const isHeld = (snapshot: SnapshotRecord): boolean => {
    const end = endOfHold(snapshot);
    return end !== undefined && !time.hasPassed(end);
  };
  const untilMsOf = (snapshot: SnapshotRecord): number => snapshot.hold?.untilMs ?? 0;
  return outdated
    .filter(isHeld)
    .sort((one, other) => untilMsOf(other) - untilMsOf(one))
    .slice(0, SPARED_SNAPSHOTS_MAX);
}

/**
 * Gives a hold its limit when the snapshot is first beyond the retention, and removes the limit if the
 * retention covers the snapshot again. Returns the same record if nothing changes.
 */
export function withHoldLimit(
  snapshot: SnapshotRecord,
  { intervalSeconds }: ScheduleRecord,
  isOutdated: boolean,
  time: TrustedTime,
): SnapshotRecord {
  const { hold } = snapshot;
  if (hold === undefined) return snapshot;
  const { untilMs, limitMs } = hold;
  if (!isOutdated) return limitMs === undefined ? snapshot : { ...snapshot, hold: { untilMs } };
  const { days, intervals } = HOLD_DELAY_MAX;
  const latestMs = time.latestMs() + Math.max(days * DAY_MS, intervals * intervalSeconds * 1000);
  if (limitMs !== undefined && !isMisdated(limitMs, latestMs)) return snapshot;
  return { ...snapshot, hold: { untilMs, limitMs: Math.ceil(latestMs) } };
}

function endOfHold(snapshot: SnapshotRecord): Deadline | undefined {
  const { hold } = snapshot;
  if (hold === undefined) return undefined;
  const { untilMs, limitMs = Infinity } = hold;
  if (limitMs < untilMs) return { atMs: limitMs, sinceMs: isoTimeMs(snapshot.created) };
  return { atMs: untilMs, sinceMs: untilMs - HOLD_MS - RENEWAL_MS };
}

/** Whether only a clock that was far ahead can have written the time. */
function isMisdated(storedMs: number, latestMs: number): boolean {
  return storedMs > latestMs + 2 * CLOCK_DIFFERENCE_MAX_MS;
}
