// Decides how a record stores that its version arrived later than its date says.
//
// Lifecycle rules count from `arrived`.

import type { ObjectRecord } from '../../contracts/records.ts';

type Dates = Pick<ObjectRecord, 'modified' | 'arrived'>;

/** Little beside the periods, which are whole days, and more than an ordinary upload or replica takes. */
export const LATE_MS = 15 * 60_000;

/** Leaves out an arrival that is not after the date. */
export function withStorableArrival<Dated extends Dates>(
  version: Dated,
): Omit<Dated, 'arrived'> & Pick<Dates, 'arrived'> {
  if (version.arrived === undefined) return version;
  const { arrived, ...fields } = version;
  return arrived <= version.modified ? fields : version;
}
