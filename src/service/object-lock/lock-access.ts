// Authorizes Object Lock requests, and checks that the bucket has Object Lock enabled.

import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { invalidArgument, S3Error } from '../../contracts/s3-errors.ts';
import { authorizeBucket, isAllowedOnKey, type KeyRequest } from '../access/access.ts';
import type { ServiceParts } from '../handler.ts';
import { requireKey } from '../objects/object-headers.ts';
import { isLock, type Lock, type LockVisibility } from './object-lock.ts';
import { readErrorOf } from '../reading/object-reading.ts';
import { versionOf } from '../versioning/version-id.ts';

interface LockRequest {
  readonly Bucket: string;
  readonly Key: string;
  readonly VersionId?: string;
  readonly ExpectedBucketOwner?: string;
}

/**
 * The bucket of a request that locks a version, once it is clear that the caller may and that there are
 * locks.
 */
export async function authorizeLockedBucket(
  parts: ServiceParts,
  call: OperationCall,
  request: LockRequest,
  action: string,
): Promise<BucketRecord> {
  requireKey(request.Key);
  const bucket = await authorizeBucket(parts, call, request, action);
  await requireLocks(parts, bucket, 'Bucket is missing Object Lock Configuration');
  return bucket;
}

/** The lock of the version that a request asks for, once it is clear that the caller may. */
export async function readVersionLock(
  parts: ServiceParts,
  call: OperationCall,
  request: LockRequest,
  action: string,
): Promise<Lock> {
  const { Key: key, VersionId } = request;
  requireKey(key);
  const version = versionOf(VersionId);
  const bucket = await authorizeBucket(parts, call, request, action);
  const found = await parts.objects.head({ bucket, key, ...version, conditions: {}, recordOnly: true });
  if (found.kind !== 'found') throw readErrorOf(found, request);
  await requireLocks(parts, bucket, 'Bucket is missing Object Lock Configuration');
  return found.record;
}

/**
 * For a write that may bring a lock: refuses it where the bucket has no locks, and from anonymous callers.
 */
export async function requireLockable(
  parts: ServiceParts,
  { context }: OperationCall,
  bucket: BucketRecord,
  lock: Lock,
): Promise<void> {
  if (!isLock(lock)) return;
  await requireLocks(parts, bucket, 'Bucket is missing ObjectLockConfiguration');
  if (context.accountId !== undefined) return;
  throw invalidArgument(
    'Put Object requests with Object Lock parameters require AWS Signature Version 4',
    'Authorization',
  );
}

async function requireLocks({ buckets }: ServiceParts, bucket: BucketRecord, words: string): Promise<void> {
  if (bucket.settings?.objectLock !== undefined) return;
  // Perhaps this node has not seen yet that there are.
  const current = await buckets.head(bucket.name);
  if (current?.id === bucket.id && current.settings?.objectLock !== undefined) return;
  throw new S3Error('InvalidRequest', words);
}

/** Whether the caller asked to bypass GOVERNANCE retention and is allowed to. */
export async function bypassesGovernance(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  request: KeyRequest & { readonly BypassGovernanceRetention?: boolean },
): Promise<boolean> {
  const { BypassGovernanceRetention: asks = false, Key, VersionId } = request;
  if (!asks) return false;
  return isAllowedOnKey(parts, call, bucket, { action: 's3:BypassGovernanceRetention', Key, VersionId });
}

const BLIND: LockVisibility = { retention: false, legalHold: false };

/** The lock fields that a reader may see: those that it is allowed to request separately. */
export function lockVisibilityOf(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { Key, VersionId }: KeyRequest,
): LockVisibility | Promise<LockVisibility> {
  if (bucket.settings?.objectLock === undefined) return BLIND;
  const may = (action: string): Promise<boolean> =>
    isAllowedOnKey(parts, call, bucket, { action, Key, VersionId });
  return Promise.all([may('s3:GetObjectRetention'), may('s3:GetObjectLegalHold')]).then(
    ([retention, legalHold]) => ({ retention, legalHold }),
  );
}
