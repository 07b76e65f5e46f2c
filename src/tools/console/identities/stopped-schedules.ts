// Names the snapshot schedules that can no longer run, after an operator has ended or narrowed access.

import type { Session } from '../session.ts';
import { pagesOf } from '../snapshots/snapshot-api.ts';

const NAMED_MAX = 10;

/** Undefined if every schedule can run. This never rejects, because the change has succeeded. */
export async function stoppedSchedulesText(session: Pick<Session, 'admin'>): Promise<string | undefined> {
  const pages = pagesOf(async (token) => {
    const request = { CheckAccess: true, ...(token !== undefined && { ContinuationToken: token }) };
    const reply = await session.admin('AdminSnapshots', { ListSnapshotSchedules: request });
    return reply.ListSnapshotSchedules ?? { Schedules: [] };
  });
  const names: string[] = [];
  try {
    for await (const { Schedules: page } of pages)
      for (const { Name: name, Owner: owner, AccessProblem: problem } of page)
        if (problem !== undefined) names.push(`${name} of account ${owner}`);
  } catch (error) {
    return `The snapshot schedules could not be checked (${error instanceof Error ? error.message : String(error)}).`;
  }
  if (names.length === 0) return undefined;
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
  return `These snapshot schedules fail until they are set again, because their creators lack access: ${names.slice(0, NAMED_MAX).join(', ')}${more}.`;
}
