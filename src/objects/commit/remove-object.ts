// Implements DeleteObject. Without a version id, it writes a tombstone if the bucket was never versioned, and
// a delete marker otherwise. With a version id, it deletes that version permanently, and the newest remaining
// version becomes current in the same step.
//
// Each node deletes the shards later, from the reclaim queue of its view.

import type { Versioned } from '../../metadata/records/commits.ts';
import { bucketUnchanged } from './bucket-condition.ts';
import { withCaller } from './commit-note.ts';
import {
  tryCommit,
  checkPreconditions,
  runSerialized,
  checkPreconditionsOn,
  type CommitDecision,
} from './commit-object.ts';
import { evaluateWriteConditions, unconditional } from '../conditions.ts';
import { addressOf, isLive, lookUpVersion } from '../read/find-record.ts';
import { replicaOf, versioningOf, viewed } from './next-version.ts';
import { markerRequest, removalVerdict, skippedEverywhere, type Removal } from '../removal.ts';
import { retryWhileRaced } from './retry-commit.ts';
import { withdrawVersion } from './withdraw-version.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { EventNote } from '../../metadata/records/event-note.ts';
import type { ObjectRecord } from '../../contracts/records.ts';
import type { ObjectContext } from '../object-context.ts';
import type { Conditions, RemoveOutcome, RemoveRequest } from '../object-store.ts';

type Attempt = RemoveOutcome | { readonly kind: 'raced' };

export async function removeObject(context: ObjectContext, request: RemoveRequest): Promise<RemoveOutcome> {
  const { versionId, conditions } = request;
  // Deletions of specific versions are independent of each other, so they are not serialized.
  if (versionId !== undefined)
    return retryWhileRaced(context, conditions, () => removeVersion(context, request, versionId));
  return runSerialized(context, request, () =>
    retryWhileRaced(context, conditions, () =>
      versioningOf(context, request.bucket) === undefined
        ? removeOnly(context, request)
        : markDeleted(context, request),
    ),
  );
}

/** Deletes an object from an unversioned bucket. */
async function removeOnly(context: ObjectContext, request: RemoveRequest): Promise<Attempt> {
  const { metadata } = context;
  const address = addressOf(request);
  const condition = bucketUnchanged(metadata, request.bucket, request.expiry?.isInForce);
  const current = viewedRecord(context, request) ?? (await metadata.objects.get(address));
  if (isRuleWithdrawn(request)) return { kind: 'conflict' };
  if (!condition()) return { kind: 'raced' };
  if (current === undefined) return explainAbsence(context, request);
  if (isAnother(request, current)) return { kind: 'conflict' };
  await request.permit?.(current.record);
  const verdict = evaluateWriteConditions(request.conditions, current.record);
  if (verdict !== 'proceed') return { kind: verdict };
  const expected = removesAny(request) ? 'any' : { revision: current.revision };
  const outcome = await metadata.objects.remove(
    address,
    request.requestId,
    { expected, condition },
    withCaller(context, request, noteOf(request)),
  );
  return { kind: outcome.kind === 'committed' ? 'removed' : 'raced' };
}

function removesAny({ conditions, expiry, permit }: RemoveRequest): boolean {
  return unconditional(conditions) && expiry === undefined && permit === undefined;
}

/**
 * Saves a second barrier if any record leads to a tombstone. A reply without a commit reveals the view, so it
 * needs a read that other nodes learn of (metadata/log/disclosures.ts).
 */
function viewedRecord(
  { metadata }: ObjectContext,
  request: RemoveRequest,
): Versioned<ObjectRecord> | undefined {
  return request.isViewCurrent === true && removesAny(request)
    ? metadata.objects.peek(addressOf(request))
    : undefined;
}

async function markDeleted(context: ObjectContext, request: RemoveRequest): Promise<Attempt> {
  const decision = await decideMarker(context, request);
  if (decision.kind === 'conflict') return decision;
  if (decision.kind === 'refused') return { kind: decision.verdict };
  const marker =
    request.expiry === undefined
      ? { ...deleteMarker(context, request.requestId), ...replicaOf(context, request) }
      : {
          ...deleteMarker(context, request.requestId, 'expiry'),
          ...skippedEverywhere(viewed(context, request.bucket)),
        };
  const note = noteOf(request);
  const target = { condition: request.expiry?.isInForce, ...request, ...(note && { note }) };
  const ending = await tryCommit(context, target, marker, decision);
  if (ending.kind !== 'committed') return ending;
  return { kind: 'removed', versionId: versionName(ending.record), deleteMarker: true };
}

export function deleteMarker(
  { clock }: ObjectContext,
  requestId: string,
  cause: 'client' | 'expiry' = 'client',
): ObjectRecord {
  const modified = new Date(clock.nowMs()).toISOString();
  return {
    v: 1,
    size: 0,
    etag: '',
    modified,
    headers: {},
    meta: {},
    blobs: [],
    deleteMarker: true,
    request: markerRequest(cause, requestId),
  };
}

async function decideMarker(
  context: ObjectContext,
  request: RemoveRequest,
): Promise<CommitDecision | { readonly kind: 'conflict' }> {
  const { conditions, expiry } = request;
  if (removesAny(request)) return checkPreconditions(context, request);
  const current = await context.metadata.objects.get(addressOf(request));
  if (current !== undefined) await request.permit?.(current.record);
  // Without versioning, the deletion of an absent key may have been allowed only because it had no effect.
  else if (request.bucket.versioning === undefined)
    await request.permit?.(deleteMarker(context, request.requestId));
  if (current === undefined)
    return expiry === undefined ? checkPreconditionsOn(conditions, current) : { kind: 'conflict' };
  const isKept = expiry !== undefined && (await verdictOn(context, request, current.record)) !== 'free';
  return isKept || isAnother(request, current) ? { kind: 'conflict' } : judgeFound(conditions, current);
}

/** AWS: no condition holds for a delete marker. */
async function judgeFound(conditions: Conditions, found: Versioned<ObjectRecord>): Promise<CommitDecision> {
  return isLive(found.record) || unconditional(conditions)
    ? checkPreconditionsOn(conditions, found)
    : { kind: 'refused', verdict: 'precondition-failed' };
}

async function removeVersion(
  context: ObjectContext,
  request: RemoveRequest,
  version: string,
): Promise<Attempt> {
  const address = addressOf(request);
  const found = await lookUpVersion(context, address, version);
  if (found === undefined) {
    const absence = await explainAbsence(context, request);
    return absence.kind === 'absent' ? { kind: 'absent', versionId: version } : absence;
  }
  if (isAnother(request, found)) return { kind: 'conflict' };
  await request.permit?.(found.record);
  const decision = await judgeFound(request.conditions, found);
  if (decision.kind === 'refused') return { kind: decision.verdict };
  // The removal is conditional on this record, so it fails if a lock or a change is added in between.
  const verdict = await verdictOn(context, request, found.record);
  if (verdict !== 'free') return { kind: verdict === 'locked' ? 'locked' : 'conflict' };
  const outcome = await withdrawVersion(context, address, found, request);
  if (outcome.kind === 'conflict' && request.expiry !== undefined) return outcome;
  return outcome.kind === 'conflict' ? { kind: 'raced' } : removedVersion(found.record);
}

async function verdictOn(
  context: ObjectContext,
  { bucket, key, versionId, expiry, bypassGovernance }: RemoveRequest,
  record: ObjectRecord,
): Promise<ReturnType<typeof removalVerdict>> {
  const claim = expiry && (await context.replicationClaims.on(viewed(context, bucket) ?? bucket));
  const removal: Removal =
    claim === undefined
      ? { cause: 'client', bypassesGovernance: bypassGovernance }
      : { cause: 'expiry', isClaimed: claim(key, record), keepsData: versionId === undefined };
  return removalVerdict(record, removal, context.time);
}

/** Whether the record or the lifecycle rule has changed since the rule expired the object. */
function isAnother(request: RemoveRequest, { revision }: { readonly revision: number }): boolean {
  return request.expiry !== undefined && (request.expiry.revision !== revision || isRuleWithdrawn(request));
}

function isRuleWithdrawn({ expiry }: RemoveRequest): boolean {
  return expiry?.isInForce?.() === false;
}

function noteOf({ expiry }: RemoveRequest): EventNote | undefined {
  return expiry && { kind: 'expired' };
}

function removedVersion(record: ObjectRecord): RemoveOutcome {
  const versionId = versionName(record);
  return isLive(record) ? { kind: 'removed', versionId } : { kind: 'removed', versionId, deleteMarker: true };
}

async function explainAbsence(context: ObjectContext, request: RemoveRequest): Promise<RemoveOutcome> {
  const bucket = await context.metadata.buckets.get(request.bucket.name);
  if (bucket?.record.id !== request.bucket.id) return { kind: 'no-such-bucket' };
  return {
    kind: evaluateWriteConditions(request.conditions, undefined) === 'proceed' ? 'absent' : 'no-such-key',
  };
}
