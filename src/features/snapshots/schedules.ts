// Handles the operations that create, list and delete snapshot schedules.
// features/snapshots/schedule-runner.ts runs them.
//
// Invariant: a caller needs every permission that the runs will use, and needs s3:SnapshotSchedule on the
// buckets of a schedule that it replaces or deletes.

import type { RequestOrigin } from '../../base/core/request-origin.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { deniedBecause, invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { absentBucket } from '../../contracts/snapshot-buckets.ts';
import {
  SCHEDULES_MAX,
  SCHEDULES_PER_ACCOUNT_MAX,
  type ScheduleCreator,
  type ScheduleRecord,
  type ScheduleRun,
} from '../../contracts/snapshot-schedules.ts';
import { SNAPSHOTS_PER_BUCKET_MAX, type SnapshotRecord } from '../../contracts/snapshots.ts';
import { DAY_MS } from '../../base/platform/clock.ts';
import { identityOf } from '../../s3/service/access/access.ts';
import { definedFields } from '../../s3/service/handler.ts';
import { decodeToken, encodeToken } from '../../s3/service/listing/listing.ts';
import { counted } from '../../base/core/amounts.ts';
import { controls, requireOnAll, type SnapshotCaller } from './caller.ts';
import { lockDaysOf, lockLimitMessage } from './locks.ts';
import { accessProblemOf } from './schedule-creator.ts';
import { isOverdue, lastGivenUp, lastRunOf, revokedIfOf } from './schedule-rules.ts';
import { namesIn, resolveScope } from './scope.ts';
import type { SnapshotService } from './snapshot-parts.ts';

type PutRequest = Readonly<RequestOf<'PutSnapshotSchedule'>>;
type Described = ReplyOf<'ListSnapshotSchedules'>['Schedules'][number];

const SCHEDULE = 's3:SnapshotSchedule';
/** Stands for the buckets that do not exist yet. Only a policy for every bucket name matches it. */
const ANY_NAME = '*';
const OVERDUE: ScheduleRun['error'] = {
  code: 'Overdue',
  message: 'No node has run the schedule in time. Check the clocks and the logs of the nodes.',
};

export async function putSchedule(
  parts: SnapshotService,
  caller: SnapshotCaller,
  request: PutRequest,
): Promise<Record<string, never>> {
  const { schedules, catalog, completenessProblem, exists } = parts.snapshots;
  const names = namesIn(request);
  await requireRunnable(parts, caller, names, request);
  const problem = completenessProblem();
  if (problem !== undefined) throw invalidRequest(problem);
  const creator = await creatorOf(parts, caller);
  await changeSchedule(parts, caller, request.Name, (before) => {
    if (before === undefined) requireRoom(schedules.viewedAll(), caller.account);
    const all = catalog.viewedAll();
    return definedFields<ScheduleRecord>({
      v: 1,
      account: caller.account,
      name: request.Name,
      changed: new Date(parts.time.latestMs()).toISOString(),
      buckets: names,
      intervalSeconds: request.IntervalSeconds,
      keepCount: request.KeepCount,
      keepSeconds: request.KeepSeconds,
      lockSeconds: request.LockSeconds,
      creator,
      after: before === undefined ? (all.at(-1)?.number ?? 0) : lastGivenUp(before, names, all, exists),
      lastRun: runToKeep(before?.lastRun),
    });
  });
  if (caller.call !== undefined && creator?.holder !== undefined) {
    try {
      // A revocation that began during this request may have missed the schedule.
      await identityOf(parts, caller.call.context);
    } catch (error) {
      await schedules.change(caller.account, request.Name, (now) => revokedIfOf([creator.holder], now));
      throw error;
    }
  }
  return {};
}

/**
 * A schedule whose run took no snapshot is tried again at once. The failure of a run says nothing about the
 * replacement, whose buckets and permissions have just been checked.
 */
function runToKeep(run: ScheduleRun | undefined): ScheduleRun | undefined {
  return run?.snapshot === undefined ? undefined : { at: run.at, snapshot: run.snapshot };
}

async function requireRunnable(
  parts: SnapshotService,
  caller: SnapshotCaller,
  names: readonly string[] | undefined,
  request: PutRequest,
): Promise<void> {
  const actions = [SCHEDULE, 's3:SnapshotCreate', 's3:SnapshotDelete'];
  if (request.LockSeconds !== undefined) actions.push('s3:SnapshotLock');
  const { problem } = await resolveScope(parts, caller, { names, actions });
  if (problem !== undefined) throw problem;
  if (names === undefined)
    for (const action of actions) await requireOnAll(caller, action, [standIn(caller.account, ANY_NAME)]);
  requireRetention(request);
  const days = lockDaysOf(parts, caller);
  if ((request.LockSeconds ?? 0) * 1000 > days * DAY_MS) throw invalidRequest(lockLimitMessage(days));
}

/** A run takes its snapshot before it deletes one, so a schedule that fills the limit would take no more. */
function requireRetention({
  IntervalSeconds: interval,
  KeepCount: keepCount = Infinity,
  KeepSeconds: keepSeconds = Infinity,
  LockSeconds: lockSeconds = 0,
}: PutRequest): void {
  const kept = Math.min(keepCount, Math.ceil(keepSeconds / interval));
  if (kept === Infinity) throw invalidRequest('A schedule needs a retention: a count, an age, or both.');
  const held = Math.max(kept, Math.ceil(lockSeconds / interval));
  if (held < SNAPSHOTS_PER_BUCKET_MAX) return;
  throw invalidRequest(
    `This schedule would keep ${counted(held, 'snapshot')}, and a schedule can keep at most ${SNAPSHOTS_PER_BUCKET_MAX - 1}. Use a longer interval, or a shorter retention or lock.`,
  );
}

function requireRoom(all: readonly ScheduleRecord[], account: string): void {
  const own = all.filter((schedule) => schedule.account === account);
  if (own.length < SCHEDULES_PER_ACCOUNT_MAX && all.length < SCHEDULES_MAX) return;
  throw new S3Error(
    'TooManySnapshots',
    `An account can have ${SCHEDULES_PER_ACCOUNT_MAX} snapshot schedules, and the cluster ${SCHEDULES_MAX}. Delete one first.`,
  );
}

/** The session of an access key stands for its key. No token is stored. */
async function creatorOf(
  parts: SnapshotService,
  { call }: SnapshotCaller,
): Promise<ScheduleCreator | undefined> {
  if (call === undefined) return undefined;
  const { context } = call;
  const session =
    context.sessionToken === undefined ? undefined : (await identityOf(parts, context))?.session;
  if (session?.key?.policy !== undefined)
    throw deniedBecause('A schedule would not keep this session policy. Use the key or a role.');
  return definedFields<ScheduleCreator>({
    principalArn: context.principalArn,
    role: session?.role,
    holder: session?.holder?.id,
    // The wait of this request says nothing about later runs.
    origin: context.origin && definedFields<RequestOrigin>({ ...context.origin, heldMs: undefined }),
  });
}

export async function deleteSchedule(
  parts: SnapshotService,
  caller: SnapshotCaller,
  { Name: name }: Readonly<RequestOf<'DeleteSnapshotSchedule'>>,
): Promise<Record<string, never>> {
  await changeSchedule(parts, caller, name, (before) => {
    if (before === undefined)
      throw new S3Error('NoSuchSnapshotSchedule', undefined, { fields: { Name: name } });
    return undefined;
  });
  return {};
}

/** Authorizes the caller on the existing schedule, and changes it unless its buckets have changed since. */
async function changeSchedule(
  parts: SnapshotService,
  caller: SnapshotCaller,
  name: string,
  changed: (before: ScheduleRecord | undefined) => ScheduleRecord | undefined,
): Promise<void> {
  const { schedules, allBuckets } = parts.snapshots;
  const buckets = await allBuckets();
  const authorized = schedules.viewed(caller.account, name);
  if (authorized !== undefined) await requireOnAll(caller, SCHEDULE, bucketsOf(caller, authorized, buckets));
  await schedules.change(caller.account, name, (before) => {
    if (
      before !== undefined &&
      (authorized === undefined || String(before.buckets) !== String(authorized.buckets))
    )
      throw new S3Error('OperationAborted', 'Another request has changed the schedule. Try again.');
    return changed(before);
  });
}

/** The buckets whose policies decide about a schedule. */
function bucketsOf(
  caller: SnapshotCaller,
  { account, buckets: names }: ScheduleRecord,
  all: readonly BucketRecord[],
): readonly BucketRecord[] {
  if (names === undefined)
    return [standIn(account, ANY_NAME), ...all.filter((one) => one.account === account)];
  const existing = all.filter((one) => names.includes(one.name) && caller.reaches(one.account));
  return names.map((name) => existing.find((one) => one.name === name) ?? standIn(account, name));
}

function standIn(account: string, name: string): BucketRecord {
  return absentBucket({ id: '', name, account });
}

export async function listSchedules(
  parts: SnapshotService,
  caller: SnapshotCaller,
  { ContinuationToken: token = '', CheckAccess: checks }: Readonly<RequestOf<'ListSnapshotSchedules'>>,
  { signal }: OperationCall,
): Promise<ReplyOf<'ListSnapshotSchedules'>> {
  const { schedules, catalog, allBuckets } = parts.snapshots;
  const after = token === '' ? '' : decodeToken(token);
  const buckets = await allBuckets();
  const rest = schedules
    .viewedAll()
    .filter((schedule) => controls(caller, schedule.account) && cursorOf(schedule) > after)
    .sort((one, other) => (cursorOf(one) < cursorOf(other) ? -1 : 1));
  const page = rest.slice(0, SCHEDULES_PER_ACCOUNT_MAX);
  const snapshots = catalog.viewedAll();
  const visible: Described[] = [];
  for (const schedule of page) {
    const covered = bucketsOf(caller, schedule, buckets);
    const refusals = await Promise.all(covered.map((one) => caller.refusal('s3:ListSnapshots', one)));
    if (refusals.some((refusal) => refusal !== undefined)) continue;
    const problem = checks === true ? await accessProblemOf(parts, schedule, covered, signal) : undefined;
    const entry = described(schedule, snapshots, parts.time.latestMs());
    visible.push(problem === undefined ? entry : { ...entry, AccessProblem: problem });
  }
  const last = rest.length > page.length ? page.at(-1) : undefined;
  return { Schedules: visible, ...(last && { ContinuationToken: encodeToken(cursorOf(last)) }) };
}

function cursorOf({ account, name }: ScheduleRecord): string {
  return `${account}/${name}`;
}

function described(schedule: ScheduleRecord, snapshots: readonly SnapshotRecord[], nowMs: number): Described {
  const lastRun = lastRunOf(schedule, snapshots);
  const error = isOverdue(schedule, lastRun, nowMs) ? OVERDUE : lastRun?.error;
  return definedFields<Described>({
    Name: schedule.name,
    Owner: schedule.account,
    Buckets: schedule.buckets?.slice(),
    IntervalSeconds: schedule.intervalSeconds,
    KeepCount: schedule.keepCount,
    KeepSeconds: schedule.keepSeconds,
    LockSeconds: schedule.lockSeconds,
    LastRun: lastRun?.at,
    LastSnapshot: lastRun?.snapshot,
    ErrorCode: error?.code,
    ErrorMessage: error?.message,
  });
}
