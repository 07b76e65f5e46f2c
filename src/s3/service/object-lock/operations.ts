// Handles the Object Lock operations: a bucket's default retention, and the retention and legal hold of a
// version.

import type { DefaultRetention, ObjectLockSettings } from '../../../contracts/bucket-settings.ts';
import type { ObjectProperties, RetentionRecord, BucketRecord } from '../../../contracts/records.ts';
import { invalidArgument, malformedXml, S3Error } from '../../../contracts/s3-errors.ts';
import { RETENTION_DAYS_MAX, RETENTION_YEARS_MAX } from '../../../base/core/limits.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import { coversRetention, mayRetain } from '../../../objects/object-lock.ts';
import { changeBucket, onBucket, withSetting, requiredSetting } from '../bucket-settings.ts';
import { type ServiceParts, resultHandlers } from '../handler.ts';
import { reviseVersion, findVersion } from '../objects/object-version.ts';
import { earliestRetentionMs } from '../replication/replica.ts';
import { requireKey } from '../objects/object-headers.ts';
import { authorizeBucket } from '../access/access.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { VersionRequest } from '../reading/object-reading.ts';
import { bypassesGovernance, requireLocks, requestedRetention, type Lock } from './object-lock.ts';

const NO_LOCKS = 'Bucket is missing Object Lock Configuration';
const UNVERSIONED = "Versioning must be 'Enabled' on the bucket to apply a Object Lock configuration";

export const objectLockOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    GetObjectLockConfiguration: (bucket) => ({
      ObjectLockConfiguration: requiredSetting(bucket, 'objectLock', 'ObjectLockConfigurationNotFoundError'),
    }),
    PutObjectLockConfiguration: async (bucket, request) => {
      const objectLock = checkedObjectLock(request.ObjectLockConfiguration);
      const outcome = await changeBucket(parts, bucket, (current) =>
        current.versioning === 'Enabled' ? withSetting(current, 'objectLock', objectLock) : undefined,
      );
      if (outcome === 'refused') throw new S3Error('InvalidBucketState', UNVERSIONED);
      return {};
    },
  }),
  ...resultHandlers({
    GetObjectRetention: async (request, call) => {
      const { retention } = await readVersionLock(parts, call, request, 's3:GetObjectRetention');
      if (retention === undefined) throw new S3Error('NoSuchObjectLockConfiguration');
      return { Retention: { Mode: retention.mode, RetainUntilDate: retention.until } };
    },
    PutObjectRetention: async (request, call) => {
      const action = 's3:PutObjectRetention';
      const bucket = await authorizeLockedBucket(parts, call, request, action);
      const retention = requestedRetention(
        request.Retention,
        earliestRetentionMs(parts, request.ReplicaModified),
      );
      const bypass = await bypassesGovernance(parts, call, bucket, request);
      const target = { request, action, bucket, property: 'retention', bypassGovernance: bypass } as const;
      await reviseVersion(parts, call, target, (now, version) => {
        if (!mayRetain(version, retention, { time: parts.time, bypass }))
          return isSupersededReplicaChange(now, retention, request) ? now : undefined;
        const { retention: _replaced, ...others } = now;
        return retention === undefined ? others : { ...others, retention };
      });
      return {};
    },
    GetObjectLegalHold: async (request, call) => {
      const { legalHold } = await readVersionLock(parts, call, request, 's3:GetObjectLegalHold');
      if (legalHold === undefined) throw new S3Error('NoSuchObjectLockConfiguration');
      return { LegalHold: { Status: legalHold } };
    },
    PutObjectLegalHold: async (request, call) => {
      const action = 's3:PutObjectLegalHold';
      const bucket = await authorizeLockedBucket(parts, call, request, action);
      const { Status: legalHold } = request.LegalHold;
      await reviseVersion(parts, call, { request, action, bucket, property: 'legalHold' }, (now) => ({
        ...now,
        legalHold,
      }));
      return {};
    },
  }),
});

/** Authorizes a change of a version's lock, and requires that the bucket has Object Lock enabled. */
async function authorizeLockedBucket(
  parts: ServiceParts,
  call: OperationCall,
  request: VersionRequest,
  action: string,
): Promise<BucketRecord> {
  requireKey(request.Key);
  const bucket = await authorizeBucket(parts, call, request, action);
  await requireLocks(parts, bucket, NO_LOCKS);
  return bucket;
}

async function readVersionLock(
  parts: ServiceParts,
  call: OperationCall,
  request: VersionRequest,
  action: string,
): Promise<Lock> {
  const { bucket, record } = await findVersion(parts, call, { request, action });
  await requireLocks(parts, bucket, NO_LOCKS);
  return record;
}

/**
 * Whether a retention that another site sends, and that Object Lock refuses, is answered as a success without
 * effect: it is not later than the stored change, or the stored retention already covers it.
 */
function isSupersededReplicaChange(
  stored: ObjectProperties,
  sent: RetentionRecord | undefined,
  request: { readonly ReplicaModified?: string; readonly BypassGovernanceRetention?: boolean },
): boolean {
  const { ReplicaModified: changedAt, BypassGovernanceRetention: asksBypass = false } = request;
  if (changedAt === undefined) return false;
  const storedAt = stored.revised?.retention;
  if (storedAt !== undefined && isoTimeMs(changedAt) <= isoTimeMs(storedAt)) return true;
  // The source must report a missing permission, which an operator can grant.
  const lacksPermission = asksBypass && stored.retention?.mode === 'GOVERNANCE';
  return !lacksPermission && coversRetention(stored, sent);
}

// Validation of a bucket's Object Lock configuration, as on AWS.

/** Validates the configuration and returns the form to store. Throws AWS's errors. */
function checkedObjectLock(given: ObjectLockSettings): ObjectLockSettings {
  const { Rule: rule } = given;
  if (rule === undefined) return { ObjectLockEnabled: 'Enabled' };
  const { Mode, Days, Years } = rule.DefaultRetention;
  if ((Days === undefined) === (Years === undefined))
    throw malformedXml('Give DefaultRetention either Days or Years.');
  const period: Omit<DefaultRetention, 'Mode'> =
    Days !== undefined
      ? { Days: bounded('Days', Days, RETENTION_DAYS_MAX) }
      : { Years: bounded('Years', Years ?? 0, RETENTION_YEARS_MAX) };
  return { ObjectLockEnabled: 'Enabled', Rule: { DefaultRetention: { Mode, ...period } } };
}

function bounded(name: 'Days' | 'Years', value: number, max: number): number {
  if (value >= 1 && value <= max) return value;
  const message =
    value < 1
      ? 'Default retention period must be a positive integer value.'
      : 'Default retention period too large.';
  throw invalidArgument(message, name);
}
