// Formats the reply to `/repair` on the admin port. It uses the Go version's names, and leaves out the
// counters that have no equivalent here.

/** The part of the maintenance report (maintenance/maintenance.ts) that the reply needs. */
export interface RepairCounters {
  readonly running: boolean;
  readonly completedPass: number;
  readonly completedMs: number;
  readonly blobs: number;
  readonly missing: number;
  readonly rebuilt: number;
  readonly failures: number;
}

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
