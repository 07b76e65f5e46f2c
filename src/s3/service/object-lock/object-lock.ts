// Validates and authorizes the Object Lock fields of requests, and builds the matching reply fields and
// errors.

import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import type {
  BucketRecord,
  ObjectProperties,
  ObjectRecord,
  RetentionRecord,
} from '../../../contracts/records.ts';
import {
  deniedBecause,
  invalidArgument,
  invalidRequest,
  malformedXml,
  type S3Error,
} from '../../../contracts/s3-errors.ts';
import type { IncomingBody } from '../../../base/core/body.ts';
import { zonedTimeMs } from '../../../base/core/time-text.ts';
import { carriesDigest, type BodyClaims } from '../objects/checksums.ts';
import { definedFields, type ServiceParts } from '../handler.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { isAllowedOnKey, type KeyRequest } from '../access/access.ts';

export type Lock = Pick<ObjectProperties, 'retention' | 'legalHold'>;

/** The lock fields of a request for a new version. */
interface LockFields {
  readonly ObjectLockMode?: string;
  readonly ObjectLockRetainUntilDate?: string;
  readonly ObjectLockLegalHoldStatus?: string;
}

const MODE_HEADER = 'x-amz-object-lock-mode';
const UNTIL_HEADER = 'x-amz-object-lock-retain-until-date';
const HOLD_HEADER = 'x-amz-object-lock-legal-hold';

/** Validates the lock of a new version, in S3's order. `requireLockable` checks the bucket later. */
export function requestedLock(request: LockFields, nowMs: number): Lock {
  const { ObjectLockMode: mode, ObjectLockRetainUntilDate: until } = request;
  const { ObjectLockLegalHoldStatus: legalHold } = request;
  if ((mode ?? until ?? legalHold) === undefined) return {};
  requireBoth(mode, until);
  const moment = until === undefined ? undefined : retainUntil(until, UNTIL_HEADER, nowMs);
  if (legalHold !== undefined && legalHold !== 'ON' && legalHold !== 'OFF')
    throw invalidArgument("Legal Hold must be either of 'ON' or 'OFF'", HOLD_HEADER, legalHold);
  if (mode === undefined || moment === undefined) return definedFields<Lock>({ legalHold });
  if (mode !== 'GOVERNANCE' && mode !== 'COMPLIANCE')
    throw invalidArgument('Unknown wormMode directive.', MODE_HEADER, mode);
  return definedFields<Lock>({ retention: { mode, until: moment }, legalHold });
}

function requireBoth(mode: string | undefined, until: string | undefined): void {
  if ((mode === undefined) === (until === undefined)) return;
  throw invalidArgument(
    `${UNTIL_HEADER} and ${MODE_HEADER} must both be supplied.`,
    mode === undefined ? MODE_HEADER : UNTIL_HEADER,
  );
}

/** The retention that PutObjectRetention asks for; undefined: none. */
export function requestedRetention(
  retention: { readonly Mode?: RetentionRecord['mode']; readonly RetainUntilDate?: string },
  nowMs: number,
): RetentionRecord | undefined {
  const { Mode: mode, RetainUntilDate: until } = retention;
  if (mode === undefined && until === undefined) return undefined;
  if (mode === undefined || until === undefined || Number.isNaN(zonedTimeMs(until)))
    throw malformedXml('Send both Mode and a RetainUntilDate like 2030-01-01T00:00:00Z, or neither.');
  return { mode, until: retainUntil(until, 'RetainUntilDate', nowMs) };
}

function retainUntil(text: string, argument: string, nowMs: number): string {
  const untilMs = zonedTimeMs(text);
  if (Number.isNaN(untilMs))
    throw invalidArgument('The retain until date must be provided in ISO 8601 format', argument, text);
  if (untilMs <= nowMs) throw invalidArgument('The retain until date must be in the future!', argument, text);
  return new Date(untilMs).toISOString();
}

export function isLock({ retention, legalHold }: Lock): boolean {
  return retention !== undefined || legalHold !== undefined;
}

/**
 * Whether a body, whole or a part, is refused if its upload asks for a lock: a corrupt version could not be
 * deleted. A bucket's default retention requires no digest, because the client cannot know about it. MinIO
 * requires none at all.
 */
export function isUnfitForLock(parts: ServiceParts, request: BodyClaims, body: IncomingBody): boolean {
  return !parts.minioDialect && !carriesDigest(request, body);
}

export function digestMissing(operation: 'Put Object' | 'Put Part'): S3Error {
  const header = 'Content-MD5 OR x-amz-checksum- HTTP header';
  return invalidRequest(`${header} is required for ${operation} requests with Object Lock parameters`);
}

export function objectLocked(): S3Error {
  return deniedBecause('Access Denied because object protected by object lock.');
}

interface LockReply {
  ObjectLockMode?: RetentionRecord['mode'];
  ObjectLockRetainUntilDate?: string;
  ObjectLockLegalHoldStatus?: 'ON' | 'OFF';
}

/** The lock fields that a reader may see. */
export type LockVisibility = Readonly<Record<'retention' | 'legalHold', boolean>>;

export function lockFieldsOf({ retention, legalHold }: Lock, visibility: LockVisibility): LockReply {
  const reply: LockReply = {};
  if (retention !== undefined && visibility.retention) {
    reply.ObjectLockMode = retention.mode;
    reply.ObjectLockRetainUntilDate = retention.until;
  }
  if (legalHold !== undefined && visibility.legalHold) reply.ObjectLockLegalHoldStatus = legalHold;
  return reply;
}

/** Rejects a write with a lock if the bucket has no Object Lock or the caller is anonymous. */
export function requireLockable(
  parts: ServiceParts,
  { context }: OperationCall,
  bucket: BucketRecord,
  lock: Lock,
): MaybePromise<void> {
  if (!isLock(lock)) return undefined;
  return requireLocks(parts, bucket, 'Bucket is missing ObjectLockConfiguration').then(() => {
    if (context.accountId !== undefined) return;
    throw invalidArgument(
      'Put Object requests with Object Lock parameters require AWS Signature Version 4',
      'Authorization',
    );
  });
}

export async function requireLocks(
  { buckets }: ServiceParts,
  bucket: BucketRecord,
  message: string,
): Promise<void> {
  if (bucket.settings?.objectLock !== undefined) return;
  // This node's view may not show yet that Object Lock was enabled.
  const current = await buckets.head(bucket.name);
  if (current?.id === bucket.id && current.settings?.objectLock !== undefined) return;
  throw invalidRequest(message);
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

const NOT_VISIBLE: LockVisibility = { retention: false, legalHold: false };

/** The lock fields that a reader may see: those that it is allowed to request separately. */
export function lockVisibilityOf(
  parts: ServiceParts,
  call: OperationCall,
  { Key, VersionId }: KeyRequest,
  { bucket, record: stored }: { readonly bucket: BucketRecord; readonly record: ObjectRecord },
): LockVisibility | Promise<LockVisibility> {
  if (bucket.settings?.objectLock === undefined) return NOT_VISIBLE;
  const may = (action: string): Promise<boolean> =>
    isAllowedOnKey(parts, call, bucket, { action, Key, VersionId, stored });
  return Promise.all([may('s3:GetObjectRetention'), may('s3:GetObjectLegalHold')]).then(
    ([retention, legalHold]) => ({ retention, legalHold }),
  );
}
