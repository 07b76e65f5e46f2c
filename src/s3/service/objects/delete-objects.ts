// Handles DeleteObject and DeleteObjects. In DeleteObjects, each key has its own outcome.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { s3ErrorOf } from '../../../contracts/s3-error-of.ts';
import { invalidArgument, isS3Error, S3Error } from '../../../contracts/s3-errors.ts';
import { BULK_DELETIONS_MAX, DELETIONS_PER_REQUEST_MAX } from '../../../base/core/limits.ts';
import { httpTimeMs } from '../../../base/core/time-text.ts';
import { undefinedOn } from '../../../base/core/errors.ts';
import type { Conditions, RemoveOutcome, RemoveRequest } from '../../../objects/object-store.ts';
import { Limiter } from '../../../base/platform/limiter.ts';
import {
  authorizeBucket,
  findBucket,
  noSuchBucket,
  permitOf,
  refusedKeys,
  type KeyRequest,
} from '../access/access.ts';
import { adviceFor } from '../access/access-denied.ts';
import { definedFields, type ServiceParts, type TypedHandler } from '../handler.ts';
import { eventCallerOf } from '../event-caller.ts';
import { objectLocked, bypassesGovernance } from '../object-lock/object-lock.ts';
import { replicaIn } from '../replication/replica.ts';
import { versionOf } from '../versioning/version-id.ts';
import { requireNothingRemains } from './forced-deletion.ts';
import { noSuchKey, requireKey } from './object-headers.ts';

type Target = RequestOf<'DeleteObjects'>['Delete']['Objects'][number];
type Deleted = NonNullable<ReplyOf<'DeleteObjects'>['Deleted']>;
type Removed = Deleted[number];
type Failed = NonNullable<ReplyOf<'DeleteObjects'>['Errors']>;

const ACTION = 's3:DeleteObject';

export function deleteObjects(parts: ServiceParts): TypedHandler<'DeleteObjects'> {
  return async (request, call) => {
    const bucket = await findBucket(parts, call, request);
    const { requestId } = call.context;
    const { Objects: targets, Quiet: quiet = false } = request.Delete;
    const refused = await refusedKeys(parts, call, bucket, {
      action: ACTION,
      keys: targets.map(keyRequestOf),
    });
    // Only one key gets the advice, which keeps the reply small.
    const first = refused.find((refusal) => refusal !== undefined);
    const advice = first && adviceFor(first);
    const { BypassGovernanceRetention = false } = request;
    const caller = await eventCallerOf(parts, call);
    const bulk = { id: requestId };
    const repeated = repeatedKeys(targets);
    const remove = async (target: Target, id: string): Promise<Removed | S3Error> => {
      const asked = { ...target, BypassGovernanceRetention };
      const bypassGovernance = await bypassesGovernance(parts, call, bucket, asked);
      // The barrier of the request does not cover what the request itself has done to a key.
      const isViewCurrent = !repeated.has(target.Key);
      return removeOne(parts, target, {
        bucket,
        bulk,
        bypassGovernance,
        caller,
        isViewCurrent,
        permit: permitOf(parts, call, bucket, {
          action: ACTION,
          request: keyRequestOf(target),
          bypassGovernance,
        }),
        requestId: id,
      });
    };
    const submitted = new Limiter(BULK_DELETIONS_MAX, DELETIONS_PER_REQUEST_MAX);
    const outcomes = await Promise.all(
      targets.map((target, index) =>
        // Each key needs its own request id, by which the store recognizes a retried commit.
        refused[index] !== undefined
          ? Promise.resolve(new S3Error('AccessDenied', refused[index] === first ? advice : undefined))
          : submitted.run(() => remove(target, `${requestId}-${index}`)),
      ),
    );
    return { result: report(targets, outcomes, quiet) };
  };
}

function repeatedKeys(targets: readonly Target[]): ReadonlySet<string> {
  const seen = new Set<string>();
  const repeated = new Set<string>();
  for (const { Key } of targets) (seen.has(Key) ? repeated : seen).add(Key);
  return repeated;
}

async function removeOne(
  parts: ServiceParts,
  target: Target,
  common: Pick<
    RemoveRequest,
    'bucket' | 'bulk' | 'bypassGovernance' | 'caller' | 'isViewCurrent' | 'permit' | 'requestId'
  >,
): Promise<Removed | S3Error> {
  try {
    const { Key: key } = target;
    requireKey(key);
    const version = undefinedOn(isS3Error, () => versionOf(target.VersionId));
    // AWS reports a malformed id as InvalidArgument only in DeleteObject.
    if (version === undefined) return new S3Error('NoSuchVersion');
    const conditions = removalConditionsOf(conditionsOfTarget(target));
    const outcome = await parts.objects.remove({ ...common, key, ...version, conditions });
    return isGone(outcome) ? deletedOf(target, outcome) : removalErrorOf(outcome, { ...common, key });
  } catch (error) {
    return s3ErrorOf(error);
  }
}

function keyRequestOf({ Key, VersionId, ...rest }: Target): KeyRequest {
  return { Key, VersionId, ...conditionsOfTarget(rest) };
}

function conditionsOfTarget({ ETag, LastModifiedTime, Size }: Omit<Target, 'Key'>): ConditionalRemoval {
  return definedFields({ IfMatch: ETag, IfMatchLastModifiedTime: LastModifiedTime, IfMatchSize: Size });
}

/** A new delete marker has its own version id, in addition to the requested one. */
function deletedOf(
  { Key, VersionId: asked }: Target,
  outcome: RemoveOutcome & { readonly kind: 'removed' | 'absent' },
): Removed {
  const { versionId, deleteMarker } = outcome;
  return {
    Key,
    ...(asked === undefined ? {} : { VersionId: asked }),
    ...(deleteMarker === undefined ? {} : { DeleteMarker: true }),
    ...(deleteMarker === undefined || versionId === undefined ? {} : { DeleteMarkerVersionId: versionId }),
  };
}

function report(
  targets: readonly Target[],
  outcomes: readonly (Removed | S3Error)[],
  quiet: boolean,
): ReplyOf<'DeleteObjects'> {
  const deleted: Deleted = [];
  const failed: Failed = [];
  targets.forEach(({ Key, VersionId }, index) => {
    const outcome = outcomes[index];
    if (outcome === undefined) return;
    if (!(outcome instanceof S3Error)) deleted.push(outcome);
    else {
      const version = VersionId === undefined || VersionId === '' ? {} : { VersionId };
      failed.push({ Key, ...version, Code: outcome.code, Message: outcome.message });
    }
  });
  return {
    ...(quiet || deleted.length === 0 ? {} : { Deleted: deleted }),
    ...(failed.length === 0 ? {} : { Errors: failed }),
  };
}

export function deleteObject(parts: ServiceParts): TypedHandler<'DeleteObject'> {
  return async (request, call) => {
    requireKey(request.Key);
    const version = versionOf(request.VersionId);
    const bucket = await authorizeBucket(parts, call, request, ACTION);
    if (call.context.origin?.forcesDeletion === true) await requireNothingRemains(parts, bucket, request);
    const { requestId } = call.context;
    const conditions = removalConditionsOf(request);
    const bypassGovernance = await bypassesGovernance(parts, call, bucket, request);
    const replica = await replicaIn(parts, call, request, 's3:ReplicateDelete');
    const removal = {
      bucket,
      key: request.Key,
      ...version,
      conditions,
      bypassGovernance,
      caller: await eventCallerOf(parts, call),
      requestId,
      isViewCurrent: true,
      permit: permitOf(parts, call, bucket, { action: ACTION, request, bypassGovernance }),
      ...replica,
    };
    const outcome = await parts.objects.remove(removal);
    if (!isGone(outcome)) throw removalErrorOf(outcome, removal);
    const result = definedFields<ReplyOf<'DeleteObject'>>({
      DeleteMarker: outcome.deleteMarker === undefined ? undefined : true,
      VersionId: request.VersionId ?? outcome.versionId,
    });
    return { result };
  };
}

// The preconditions of a deletion, and the S3 replies and errors for its outcomes.

type Gone = RemoveOutcome & { readonly kind: 'removed' | 'absent' };
type Refused = Exclude<RemoveOutcome, Gone>;

type Place = Pick<RemoveRequest, 'bucket' | 'key'>;

type ConditionalRemoval = Pick<
  RequestOf<'DeleteObject'>,
  'IfMatch' | 'IfMatchLastModifiedTime' | 'IfMatchSize'
>;

/** AWS supports the time and size preconditions only for directory buckets. Here every bucket does. */
function removalConditionsOf(request: ConditionalRemoval): Conditions {
  const { IfMatch, IfMatchLastModifiedTime: time, IfMatchSize } = request;
  if (time !== undefined && Number.isNaN(httpTimeMs(time)))
    throw invalidArgument('The time is not valid', 'x-amz-if-match-last-modified-time', time);
  return definedFields<Conditions>({
    ifMatch: IfMatch,
    ifMatchLastModified: time,
    ifMatchSizeBytes: IfMatchSize,
  });
}

/** Whether the object was removed or was already absent. */
function isGone(outcome: RemoveOutcome): outcome is Gone {
  return outcome.kind === 'removed' || outcome.kind === 'absent';
}

function removalErrorOf({ kind }: Refused, { bucket, key }: Place): S3Error {
  switch (kind) {
    case 'precondition-failed':
      return new S3Error('PreconditionFailed');
    case 'no-such-key':
      return noSuchKey(key);
    case 'no-such-bucket':
      return noSuchBucket(bucket.name);
    case 'locked':
      return objectLocked();
    case 'conflict':
      return new S3Error('ConditionalRequestConflict');
  }
}
