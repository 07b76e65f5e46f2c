// Handles RestoreSnapshot: puts one page of the changed keys of a bucket back to their state in a snapshot.
//
// With an undo snapshot, the restore reverts exactly the changes between the two snapshots. The result is the
// same as if the whole restore had happened when the undo snapshot was taken, and all later writes after it.
// Without one, it reverts what each page finds.
//
// A key that the caller may not read or write, that does not fit the quota, or whose object in the snapshot
// cannot be read, is reported, and the restore goes on. Each page deletes first, which makes room under a
// quota of objects.
// A failure of the cluster fails the call, which can be repeated.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { RESTORE_COMMITS_AT_ONCE, RESTORE_KEYS_MAX } from '../../../contracts/restore-limits.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { invalidArgument, S3Error } from '../../../contracts/s3-errors.ts';
import { UnreadableError } from '../../../base/core/errors.ts';
import { present } from '../../../base/core/assert.ts';
import type { RestoreKeyOutcome } from '../../../objects/restore/restorer.ts';
import { inParallel } from '../../../base/platform/parallel.ts';
import { noSuchBucket } from '../../../s3/service/access/access.ts';
import { eventCallerOf } from '../../../s3/service/event-caller.ts';
import { fitting } from '../../../s3/service/listing/listing.ts';
import type { HoldState } from '../../../contracts/snapshot-holds.ts';
import type { SnapshotCaller } from '../caller.ts';
import { findSnapshot, noSuchSnapshot } from '../find-snapshot.ts';
import { holdSnapshot } from '../holds.ts';
import type { SnapshotService } from '../snapshot-parts.ts';
import { openSource } from '../snapshot-source.ts';
import { notRestored } from './not-restored.ts';
import { keyError, pageToken, positionIn, splitGrowth, withGrowth } from './pages.ts';
import { restorePermissions } from './restore-permissions.ts';
import { refuseRevertedVolumes } from './reverted-volumes.ts';
import { NO_CHARGE } from '../../../metadata/records/charge.ts';
import type { ChangedKey } from '../../../metadata/snapshots/snapshot-diff.ts';

type Request = Readonly<RequestOf<'RestoreSnapshot'>>;
type Reply = ReplyOf<'RestoreSnapshot'>;
type Outcome = RestoreKeyOutcome | S3Error;

interface Restore {
  readonly bucket: BucketRecord;
  readonly snapshot: number;
  readonly undo: number | undefined;
  readonly prefix: string;
  readonly dryRun: boolean;
  readonly hold: HoldState;
}

export async function restoreSnapshot(
  parts: SnapshotService,
  caller: SnapshotCaller,
  request: Request,
  call: OperationCall,
): Promise<Reply> {
  const restore = await openRestore(parts, caller, request);
  const { bucket, snapshot, undo, prefix, dryRun } = restore;
  const identity = JSON.stringify([bucket.id, snapshot, undo, prefix, dryRun]);
  const position = positionIn(request.ContinuationToken, identity);
  const start = dryRun ? splitGrowth(position) : { after: position, growth: NO_CHARGE };
  const compared = { bucketId: bucket.id, from: snapshot, to: undo, prefix };
  await refuseRevertedVolumes(parts, compared, request.RevertVolumes);
  const changes = await parts.snapshots.catalog.changes({
    ...compared,
    after: start.after,
    limit: request.MaxKeys ?? RESTORE_KEYS_MAX,
  });
  if (changes === 'gone') throw noSuchSnapshot(request.Snapshot);
  const page = fitting<ChangedKey>({ entries: changes.entries, truncated: false }, ({ key }) => key);
  const outcomes = new Map<string, Outcome>();
  const eventCaller = await eventCallerOf(parts, call);
  const restoreOne = async ([index, change]: [number, ChangedKey]): Promise<void> => {
    const { key, after } = change;
    call.signal.throwIfAborted();
    const permissions = restorePermissions(parts, caller.call, { bucket, snapshot }, change);
    const requestId = `${call.context.requestId}-${index}`;
    const asked = { bucket, key, snapshot, expected: after?.record, dryRun, requestId, ...permissions };
    outcomes.set(key, await parts.restorer.restoreKey({ ...asked, caller: eventCaller }).catch(refusalOf));
  };
  const removals = [...page.entries.entries()].filter(([, { before }]) => before === undefined);
  const writes = [...page.entries.entries()].filter(([, { before }]) => before !== undefined);
  const forecast = (planned: typeof writes) => {
    const keys = planned.map(([, { key, before }]) => ({ key, record: before?.record }));
    return parts.restorer.forecastQuotas({ bucket, keys, growth: start.growth });
  };
  await inParallel(removals.values(), restoreOne, RESTORE_COMMITS_AT_ONCE);
  // If not all keys fit, they get the room in the order in which a dry run gives it to them.
  const isOrdered = !dryRun && (await forecast(writes)).refusals.size > 0;
  await inParallel(writes.values(), restoreOne, isOrdered ? 1 : RESTORE_COMMITS_AT_ONCE);
  let next = page.truncated ? page.entries.at(-1)?.key : changes.next;
  if (dryRun) {
    const planned = [...removals, ...writes].filter(([, { key }]) => isChange(outcomes.get(key)));
    const { refusals, growth } = await forecast(planned);
    for (const [key, refusal] of refusals) outcomes.set(key, refusalOf(refusal));
    next &&= withGrowth(next, growth);
  }
  await waitForLeases(parts, restore, call);
  const report = reportOf(restore, page.entries, outcomes);
  const reply = { ...report, ...notRestored(parts, bucket, page.entries, report), Hold: restore.hold };
  return next === undefined ? reply : { ...reply, ContinuationToken: pageToken(identity, next) };
}

/** Authorizes the restore, and holds its snapshots. */
async function openRestore(
  parts: SnapshotService,
  caller: SnapshotCaller,
  request: Request,
): Promise<Restore> {
  const { Bucket: name, Prefix: prefix = '', DryRun: dryRun = false, UndoSnapshot: undoName } = request;
  const { snapshot, bucket } = await openSource(parts, caller, {
    action: 's3:SnapshotRestore',
    reference: request.Snapshot,
    bucketName: name,
    prefix,
    listsLive: true,
  });
  if (bucket.deleted !== undefined) {
    const message = `The bucket in snapshot ${snapshot.number} was deleted. Fork the snapshot to get it back.`;
    throw new S3Error('NoSuchBucket', message, { fields: { BucketName: name } });
  }
  if (caller.call !== undefined) parts.rateLimits.admitTo(caller.call, bucket, true);
  const undo = undoName === undefined ? undefined : await findSnapshot(parts, caller, undoName);
  if (
    undo !== undefined &&
    (undo.number <= snapshot.number || !undo.buckets.some(({ id }) => id === bucket.id))
  )
    throw invalidArgument(
      'The undo snapshot must be a later snapshot of the same bucket.',
      'undo-snapshot',
      undoName,
    );
  // A dry run holds the snapshot too, because a restore waits for its confirmation after one.
  const hold = await holdSnapshot(parts, snapshot);
  if (undo !== undefined) await holdSnapshot(parts, undo);
  return { bucket, snapshot: snapshot.number, undo: undo?.number, prefix, dryRun, hold };
}

function isChange(outcome: Outcome | undefined): boolean {
  return !(outcome instanceof S3Error) && (outcome?.kind === 'restored' || outcome?.kind === 'removed');
}

/** Returns a refusal that concerns only one key, and throws any other error. */
function refusalOf(error: unknown): S3Error {
  const refusal = s3ErrorOf(error);
  if (refusal.status === 403 || refusal.code.startsWith('KMS.') || error instanceof UnreadableError)
    return refusal;
  throw error;
}

/** The reply reveals changes of any key under the prefix (s3/service/fast-reads/delayed-replies.ts). */
async function waitForLeases(
  { leases }: SnapshotService,
  { bucket, prefix }: Restore,
  call: OperationCall,
): Promise<void> {
  await leases.delays.noted();
  const waiting = leases.delays.wait({ bucket: bucket.name, prefix });
  if (waiting === undefined) return;
  call.admission?.yieldSlot();
  await waiting;
}

function reportOf(
  { bucket, snapshot }: Restore,
  changes: readonly ChangedKey[],
  outcomes: ReadonlyMap<string, Outcome>,
): Reply {
  const reply: Reply = { Snapshot: snapshot, Restored: [], Removed: [], Errors: [], Unchanged: 0 };
  const fail = (key: string, error: S3Error): number => reply.Errors.push(keyError(key, error));
  for (const { key } of changes) {
    const outcome = present(outcomes.get(key), 'every key of a page has an outcome');
    if (outcome instanceof S3Error) fail(key, outcome);
    else if (outcome.kind === 'restored') reply.Restored.push({ Key: key, Size: outcome.sizeBytes });
    else if (outcome.kind === 'removed') reply.Removed.push({ Key: key });
    else if (outcome.kind === 'unchanged') reply.Unchanged += 1;
    else if (outcome.kind === 'conflict') fail(key, writtenMeanwhile());
    else if (outcome.kind === 'no-such-snapshot') throw noSuchSnapshot(String(snapshot));
    else throw noSuchBucket(bucket.name);
  }
  return reply;
}

function writtenMeanwhile(): S3Error {
  return new S3Error(
    'ConditionalRequestConflict',
    'The key was changed during the restore, and that change was kept. Restore again to revert it.',
  );
}
