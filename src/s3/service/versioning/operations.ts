// Handles a bucket's versioning state. A versioned bucket never becomes unversioned again, and versioning
// cannot be suspended while the bucket has Object Lock or a replication configuration.

import type { BucketRecord } from '../../../contracts/records.ts';
import {
  BUCKET_CREATED_HEADER,
  BUCKET_ID_HEADER,
  FIRST_EPOCH,
  METADATA_EPOCH_HEADER,
} from '../../../contracts/replica.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { authorizeCurrentBucket } from '../access/access.ts';
import { changeBucket, onBucket } from '../bucket-settings.ts';
import { untyped, type ServiceParts } from '../handler.ts';

const LOCKED =
  'An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.';
const REPLICATED =
  'A replication configuration is present on this bucket, so you cannot change the versioning state. To change the versioning state, first delete the replication configuration.';

export const versioningOperations = (parts: ServiceParts) => ({
  ...onBucket(parts, {
    PutBucketVersioning: async (bucket, request) => {
      const { Status: versioning, MFADelete: mfaDelete } = request.VersioningConfiguration;
      if (mfaDelete === 'Enabled') throw new S3Error('NotImplemented', 'MFA delete is not implemented.');
      if (versioning === undefined) throw new S3Error('IllegalVersioningConfigurationException');
      let obstacle: string | undefined;
      await changeBucket(parts, bucket, (current) => {
        obstacle = versioning === 'Suspended' ? obstacleToSuspension(current) : undefined;
        return obstacle === undefined ? { ...current, versioning } : undefined;
      });
      if (obstacle !== undefined) throw new S3Error('InvalidBucketState', obstacle);
      return {};
    },
  }),
  GetBucketVersioning: untyped<'GetBucketVersioning'>(async (request, call) => {
    const bucket = await authorizeCurrentBucket(parts, call, request, 's3:GetBucketVersioning');
    const { versioning, id, created } = bucket;
    return {
      result: versioning === undefined ? {} : { Status: versioning },
      headers: {
        [BUCKET_ID_HEADER]: id,
        [BUCKET_CREATED_HEADER]: created,
        [METADATA_EPOCH_HEADER]: parts.sessions.metadataEpoch || FIRST_EPOCH,
      },
    };
  }),
});

function obstacleToSuspension({ settings, versioning }: BucketRecord): string | undefined {
  if (settings?.objectLock !== undefined) return LOCKED;
  // An earlier release may have suspended a replicated bucket.
  return settings?.replication !== undefined && versioning === 'Enabled' ? REPLICATED : undefined;
}
