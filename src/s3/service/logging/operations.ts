// Reads and changes where accesses to a bucket are logged. access-log/ collects the lines; delivery.ts stores
// them.

import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { LoggingSettings } from '../../../contracts/bucket-settings.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { deniedBecause, malformedXml, S3Error } from '../../../contracts/s3-errors.ts';
import { OBJECT_KEY_BYTES_MAX } from '../../../base/core/limits.ts';
import { isAllowedOnKey } from '../access/access.ts';
import { requireKmsKey } from '../access/kms-access.ts';
import { onBucket, storeSetting } from '../bucket-settings.ts';
import { requestedKmsKey } from '../encryption/rules.ts';
import type { ServiceParts } from '../handler.ts';
import { logKeyOf } from './delivery.ts';

type Wanted = NonNullable<RequestOf<'PutBucketLogging'>['BucketLoggingStatus']['LoggingEnabled']>;

/** As long as the random part of a log's key. */
const SAMPLE_UNIQUE = '0123456789ABCDEF';

export const loggingOperations = (parts: ServiceParts) =>
  onBucket(parts, {
    GetBucketLogging: ({ settings }) =>
      settings?.logging === undefined ? {} : { LoggingEnabled: settings.logging },
    PutBucketLogging: async (bucket, request, call) => {
      const { LoggingEnabled: wanted } = request.BucketLoggingStatus;
      const logging = wanted && settingsOf(wanted);
      if (logging !== undefined) await requireWritableTarget(parts, call, bucket, logging);
      return storeSetting(parts, bucket, 'logging', logging);
    },
  });

function settingsOf({ TargetBucket, TargetPrefix, TargetObjectKeyFormat: format }: Wanted): LoggingSettings {
  if (format?.SimplePrefix !== undefined && format.PartitionedPrefix !== undefined)
    throw malformedXml('Remove SimplePrefix or PartitionedPrefix.');
  return { TargetBucket, TargetPrefix, ...(format !== undefined && { TargetObjectKeyFormat: format }) };
}

/** Logging must not let the caller create objects where the caller could not put them. */
async function requireWritableTarget(
  parts: ServiceParts,
  call: OperationCall,
  source: BucketRecord,
  logging: LoggingSettings,
): Promise<void> {
  const { TargetBucket, TargetPrefix } = logging;
  const invalid = (message?: string): S3Error =>
    new S3Error('InvalidTargetBucketForLogging', message, { fields: { TargetBucket } });
  const target = await parts.buckets.head(TargetBucket);
  if (target?.account !== source.account) throw invalid();
  const key = logKeyOf({ source, logging, createdMs: parts.nowMs(), unique: SAMPLE_UNIQUE });
  if (Buffer.byteLength(key) > OBJECT_KEY_BYTES_MAX)
    throw invalid(`The keys of logs would exceed ${OBJECT_KEY_BYTES_MAX} bytes. Shorten TargetPrefix.`);
  if (!(await isAllowedOnKey(parts, call, target, { action: 's3:PutObject', Key: key }))) {
    const resource = `arn:aws:s3:::${TargetBucket}/${TargetPrefix}*`;
    throw deniedBecause(`To enable logging you need s3:PutObject on ${resource}.`);
  }
  const asked = requestedKmsKey(target, {});
  if (asked === undefined) return;
  const { algorithm, bucketKey, name } = asked;
  const { arn } = parts.keyService.describe(target.account, name);
  const use = { algorithm, key: arn, ...(bucketKey && { bucketKey }) };
  await requireKmsKey(parts, call, {
    action: 'kms:GenerateDataKey',
    use,
    object: { bucketName: TargetBucket, key },
  });
}
