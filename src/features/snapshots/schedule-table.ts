// Stores the snapshot schedules.

import { scheduleFields, type ScheduleRecord } from '../../contracts/snapshot-schedules.ts';
import type { Check } from '../../contracts/stored-fields.ts';
import { recordKind } from '../../metadata/records/record-kind.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';

/** It may be called again, and returns undefined to delete the schedule. */
type Edit = (before: ScheduleRecord | undefined) => ScheduleRecord | undefined;

const storedSchedule = scheduleFields as Check<Omit<ScheduleRecord, 'v'>>;

/** By `ACCOUNT/NAME`. */
export const SCHEDULES = recordKind({
  what: 'snapshot schedule',
  prefix: 'schedule.',
  fields: storedSchedule,
  inBackups: true,
  onDamage: 'drop',
});

export type ScheduleTable = ReturnType<typeof scheduleTable>;

export function scheduleTable({ records, room }: Pick<MetadataPlane, 'records' | 'room'>) {
  const schedules = records(SCHEDULES);
  return {
    viewedAll: schedules.values,
    viewed: (account: string, name: string) => schedules.get(`${account}/${name}`),
    change: (account: string, name: string, changed: Edit) =>
      schedules.change(`${account}/${name}`, (before) => {
        const after = changed(before);
        // Commits of notes skip the capacity check, but tenants create these.
        if (before === undefined) room.require('change');
        return after;
      }),
  };
}
