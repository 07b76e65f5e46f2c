// Formats the reply to `/repair` on the admin port. It uses the Go version's names, and leaves out the
// counters that have no equivalent here.

import type { MaintenanceReport } from '../../../objects/maintenance/maintenance.ts';

/** The part of the maintenance report that the reply needs. */
export type RepairCounters = Pick<
  MaintenanceReport['repair'],
  'running' | 'completedPass' | 'completedMs' | 'blobs' | 'missing' | 'rebuilt' | 'failures'
>;

export function repairReplyOf(counters: RepairCounters | undefined): object {
  if (counters === undefined) return { enabled: false };
  const { running, completedPass, completedMs, blobs, missing, rebuilt, failures } = counters;
  // While a sweep runs, the report counts that one instead of the last one.
  const counts = running ? {} : { scanned: blobs, remaining: missing };
  const finished = new Date(completedMs).toISOString();
  return {
    enabled: true,
    passes: completedPass,
    repaired: rebuilt,
    failed: failures,
    pending: missing,
    ...(completedPass > 0 && { last_pass: { outcome: 'complete', finished, ...counts } }),
  };
}
