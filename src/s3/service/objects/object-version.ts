// Reads the record of one stored version, or changes its tags, ACL or lock without rewriting its data.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketRecord, ObjectRecord, RevisedProperty } from '../../../contracts/records.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { ReviseRequest } from '../../../objects/object-store.ts';
import { authorizeBucket, permitOf } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';
import { objectLocked } from '../object-lock/object-lock.ts';
import { absenceErrorOf, readErrorOf, type VersionRequest } from '../reading/object-reading.ts';
import { changeOfReplica } from '../replication/replica.ts';
import { versionFieldOf, versionOf } from '../versioning/version-id.ts';
import { requireKey } from './object-headers.ts';

interface ObjectTarget {
  readonly request: VersionRequest & { readonly ReplicaModified?: string };
  readonly action: string;
  /** Set if the caller has already been authorized for this action. */
  readonly bucket?: BucketRecord;
  readonly bypassGovernance?: boolean;
}

/** Authorizes the request and reads the record of its version, which needs no customer key. */
export async function findVersion(
  parts: ServiceParts,
  call: OperationCall,
  { request, action, bucket: authorized }: ObjectTarget,
): Promise<{ readonly bucket: BucketRecord; readonly record: ObjectRecord }> {
  requireKey(request.Key);
  const version = versionOf(request.VersionId);
  const bucket = authorized ?? (await authorizeBucket(parts, call, request, action));
  const outcome = await parts.objects.head({
    bucket,
    key: request.Key,
    ...version,
    conditions: {},
    recordOnly: true,
    permit: permitOf(parts, call, bucket, { action, request }),
  });
  if (outcome.kind !== 'found') throw readErrorOf(outcome, request);
  return { bucket, record: outcome.record };
}

/**
 * Applies `change` and returns the version field of the reply. If `change` returns undefined, the request is
 * denied as a violation of Object Lock.
 */
export async function reviseVersion(
  parts: ServiceParts,
  call: OperationCall,
  {
    request,
    action,
    bucket: authorized,
    property,
    bypassGovernance,
  }: ObjectTarget & { readonly property: RevisedProperty },
  change: ReviseRequest['change'],
): Promise<{ VersionId?: string }> {
  requireKey(request.Key);
  const version = versionOf(request.VersionId);
  const bucket = authorized ?? (await authorizeBucket(parts, call, request, action));
  const revision = {
    bucket,
    key: request.Key,
    ...version,
    change,
    property,
    permit: permitOf(parts, call, bucket, { action, request, bypassGovernance }),
    requestId: call.context.requestId,
  };
  const changedAt = await changeOfReplica(parts, call, request);
  const outcome = await parts.objects.revise(changedAt === undefined ? revision : { ...revision, changedAt });
  if (outcome.kind === 'conflict') throw new S3Error('OperationAborted');
  if (outcome.kind === 'refused') throw objectLocked();
  if (outcome.kind !== 'revised') throw absenceErrorOf(outcome, request);
  return versionFieldOf(outcome.record, bucket, request.VersionId);
}
