// Changes the tags, ACL or lock of a stored version without rewriting its data. If the change function
// returns undefined, the request is denied as a violation of Object Lock.

import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { ReviseRequest } from '../../objects/object-store.ts';
import { authorizeBucket } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';
import { requireKey } from './object-headers.ts';
import { objectLocked } from '../object-lock/object-lock.ts';
import { absenceErrorOf } from '../reading/object-reading.ts';
import { changeOfReplica } from '../replication/replica.ts';
import { versionFieldOf, versionOf } from '../versioning/version-id.ts';

interface ObjectTarget {
  readonly request: {
    readonly Bucket: string;
    readonly Key: string;
    readonly VersionId?: string;
    readonly ExpectedBucketOwner?: string;
    readonly ReplicaModified?: string;
  };
  readonly action: string;
  /** Where the caller was let in for this action already. */
  readonly bucket?: BucketRecord;
}

/** Resolves with what the reply says of the version. */
export async function reviseVersion(
  parts: ServiceParts,
  call: OperationCall,
  { request, action, bucket: entered }: ObjectTarget,
  change: ReviseRequest['change'],
): Promise<{ VersionId?: string }> {
  requireKey(request.Key);
  const version = versionOf(request.VersionId);
  const bucket = entered ?? (await authorizeBucket(parts, call, request, action));
  const revision = { bucket, key: request.Key, ...version, change, requestId: call.context.requestId };
  const changedAt = await changeOfReplica(parts, call, request);
  const outcome = await parts.objects.revise(changedAt === undefined ? revision : { ...revision, changedAt });
  if (outcome.kind === 'conflict') throw new S3Error('OperationAborted');
  if (outcome.kind === 'refused') throw objectLocked();
  if (outcome.kind !== 'revised') throw absenceErrorOf(outcome, request);
  return versionFieldOf(outcome.record, bucket, request.VersionId);
}
