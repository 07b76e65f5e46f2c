// Finds the snapshot schedules that have stopped, for the status of a node. It reads only the local view.

import { isPredastoreError, undefinedOn } from '../../base/core/errors.ts';
import type { StatusFields } from '../../cluster/node-status.ts';
import { STOP_REASON_MAX } from '../../contracts/protection-status.ts';
import type { ScheduleRecord, ScheduleRun } from '../../contracts/snapshot-schedules.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { isOverdue, lastRunOf } from './schedule-rules.ts';
import type { SnapshotParts } from './snapshot-parts.ts';
import { NO_BUCKET } from './take-snapshot.ts';

/** Many schedules may be due at the same moment, and all of them are after an outage. */
const LATE_AFTER_MS = 10 * 60_000;

interface Times {
  readonly nowMs: number;
  /** Since the start of this node. */
  readonly uptimeMs: number;
}

export function failingSchedules({ schedules, catalog }: SnapshotParts, times: Times): StatusFields {
  // A view that is unusable has its own finding.
  const [first, ...others] =
    undefinedOn(isPredastoreError, () => {
      const suspects = schedules.viewedAll().filter((one) => reasonOf(one, one.lastRun, times) !== undefined);
      const taken = bySchedule(suspects.length === 0 ? [] : catalog.viewedAll());
      return suspects.flatMap((one) => {
        const reason = reasonOf(one, lastRunOf(one, taken.get(`${one.account}/${one.name}`) ?? []), times);
        return reason === undefined ? [] : { owner: one.account, name: one.name, reason };
      });
    }) ?? [];
  return first === undefined ? {} : { failing_schedules: { count: 1 + others.length, ...first } };
}

function reasonOf(
  schedule: ScheduleRecord,
  run: ScheduleRun | undefined,
  { nowMs, uptimeMs }: Times,
): string | undefined {
  if (uptimeMs > LATE_AFTER_MS && isOverdue(schedule, run, nowMs, LATE_AFTER_MS))
    return 'No node has run it in time. Check the clocks and the logs of the nodes.';
  // A schedule of all buckets has nothing to protect until there is one.
  if (run?.error === undefined || run.error.message === NO_BUCKET) return undefined;
  return run.error.message.slice(0, STOP_REASON_MAX);
}

function bySchedule(all: readonly SnapshotRecord[]): ReadonlyMap<string, readonly SnapshotRecord[]> {
  const groups = new Map<string, SnapshotRecord[]>();
  for (const snapshot of all) {
    const key = `${snapshot.account}/${snapshot.schedule ?? ''}`;
    const group = groups.get(key) ?? [];
    group.push(snapshot);
    groups.set(key, group);
  }
  return groups;
}
