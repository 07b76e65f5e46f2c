// Decides how a record stores that its version arrived later than its date says.
//
// Lifecycle rules count from `arrived`, but releases up to 0.4.0 read only `modified`. Before cluster
// version 5, the arrival replaces that date wherever such a node could delete another version early.

import { VERSION_5 } from '../../contracts/cluster-version.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import type { ObjectContext } from '../object-context.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

type Dates = Pick<ObjectRecord, 'modified' | 'arrived'>;

/** Little beside the periods, which are whole days, and more than an ordinary upload or replica takes. */
export const LATE_MS = 15 * 60_000;

/** `affectsExpiry`: a lifecycle rule, now or later, may count the age of stored data from this version. */
export function withStorableArrival<Dated extends Dates>(
  { metadata: { members } }: ObjectContext,
  version: Dated,
  affectsExpiry: boolean,
): Omit<Dated, 'arrived'> & Pick<Dates, 'arrived'> {
  if (version.arrived === undefined) return version;
  const { arrived, ...fields } = version;
  if (arrived <= version.modified) return fields;
  if (affectsExpiry && members.clusterVersion < VERSION_5) return { ...fields, modified: arrived };
  return members.isFinalized ? version : fields;
}

/** The bucket may get its rules later, and they count the age of a version from the date of the next one. */
export function withArrivalAfter(
  context: ObjectContext,
  record: ObjectRecord,
  current: Versioned<ObjectRecord> | undefined,
): ObjectRecord {
  if (current === undefined || record.arrived === undefined) return record;
  return withStorableArrival(
    context,
    record,
    isoTimeMs(record.arrived) - isoTimeMs(record.modified) >= LATE_MS,
  );
}
