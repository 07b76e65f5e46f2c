// Acts as the creator of a snapshot schedule, with the permissions that it has now.

import type { BucketRecord } from '../../contracts/records.ts';
import type { ScheduleRecord } from '../../contracts/snapshot-schedules.ts';
import { messageOf } from '../../base/core/errors.ts';
import { isRefusal } from '../../s3/service/access/current-view.ts';
import { operatorCaller, requireOnAll, tenantCaller, type SnapshotCaller } from './caller.ts';
import type { SnapshotService } from './snapshot-parts.ts';

export const CREATOR_REVOKED = 'The creator of the schedule was revoked. Create it again.';
/** If a role's session created the schedule, each run gets a session like it. */
const RUN_SESSION_SECONDS = 3_600;

export async function creatorAsCaller(
  parts: SnapshotService,
  { account, name, creator }: ScheduleRecord,
  signal: AbortSignal,
): Promise<SnapshotCaller> {
  if (creator === undefined) return operatorCaller(account);
  const { role, holder, ...caller } = creator;
  const request = { account, durationSeconds: RUN_SESSION_SECONDS, lacksHolder: holder === undefined };
  const session = role && (await parts.sessions.issueSession({ ...request, role }));
  const token = session && { sessionToken: session.credential.sessionToken };
  const successor = parts.userKeys.successorOf(account, caller.principalArn ?? '');
  const rotated = successor !== undefined && { principalArn: successor };
  const context = { requestId: `schedule ${name}`, accountId: account, ...caller, ...token, ...rotated };
  return tenantCaller(parts, { operation: 'CreateSnapshot', context, parameters: {}, signal });
}

/** Why a run would be denied something on one of `buckets` now; undefined if it would not. */
export async function accessProblemOf(
  parts: SnapshotService,
  schedule: ScheduleRecord,
  buckets: readonly BucketRecord[],
  signal: AbortSignal,
): Promise<string | undefined> {
  if (schedule.creator === undefined) return undefined;
  if (schedule.creator.revoked === true) return CREATOR_REVOKED;
  const locking = schedule.lockSeconds === undefined ? [] : ['s3:SnapshotLock'];
  try {
    const caller = await creatorAsCaller(parts, schedule, signal);
    for (const action of ['s3:SnapshotCreate', 's3:SnapshotDelete', ...locking])
      await requireOnAll(caller, action, buckets);
    return undefined;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    return messageOf(error).slice(0, 1024);
  }
}
