// Handles a bucket's versioning state. A versioned bucket never becomes unversioned again, and versioning
// cannot be suspended while the bucket has Object Lock or a replication configuration.

import { isVersionId, NULL_VERSION } from '../../../base/core/ids.ts';
import { OBJECT_KEY_BYTES_MAX } from '../../../base/core/limits.ts';
import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import {
  BUCKET_CREATED_HEADER,
  BUCKET_ID_HEADER,
  BUCKET_LOSSES_HEADER,
  CURRENT_VERSION,
  DISCARD_SEPARATOR,
  FIRST_EPOCH,
  METADATA_EPOCH_HEADER,
  VERSION_LOSS_HEADER,
} from '../../../contracts/replica.ts';
import { deniedBecause, invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import { isSnapshotBucket } from '../../../contracts/snapshot-buckets.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { authorizeCurrentBucket, isAllowedOnKey } from '../access/access.ts';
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
    const losses = await lossHeadersOf(parts, call, bucket, request);
    const epoch = [parts.sessions.metadataEpoch || FIRST_EPOCH, parts.losses.lastDiscardOf(id) ?? []];
    return {
      result: versioning === undefined ? {} : { Status: versioning },
      headers: {
        [BUCKET_ID_HEADER]: id,
        [BUCKET_CREATED_HEADER]: created,
        [METADATA_EPOCH_HEADER]: epoch.flat().join(DISCARD_SEPARATOR),
        ...losses,
      },
    };
  }),
});

/** Only on request, because the answers involve other nodes. The count does not cover snapshots. */
async function lossHeadersOf(
  parts: ServiceParts,
  call: OperationCall,
  bucket: BucketRecord,
  { ReplicaLosses: asksForBucket, ReplicaLossOf: version }: RequestOf<'GetBucketVersioning'>,
): Promise<Readonly<Record<string, string>>> {
  if (isSnapshotBucket(bucket)) return {};
  const { losses } = parts;
  const ofBucket = asksForBucket === true ? { [BUCKET_LOSSES_HEADER]: await losses.ofBucket(bucket.id) } : {};
  if (version === undefined) return ofBucket;
  const [versionId = '', encodedKey = ''] = version.split('/');
  const key = Buffer.from(encodedKey, 'base64url').toString();
  const isNamed = isVersionId(versionId) || [NULL_VERSION, CURRENT_VERSION].includes(versionId);
  if (!isNamed || key === '' || Buffer.byteLength(key) > OBJECT_KEY_BYTES_MAX)
    throw invalidRequest('ReplicaLossOf needs a version id, a slash and a key in base64url.');
  // The answer reveals that the key exists, and the nodes may have to read its shards.
  const may = (action: string): Promise<boolean> => isAllowedOnKey(parts, call, bucket, { Key: key, action });
  if (!(await may('s3:ReplicateObject')) && !(await may('s3:GetObject')))
    throw deniedBecause('ReplicaLossOf needs s3:ReplicateObject or s3:GetObject for that key.');
  return { ...ofBucket, [VERSION_LOSS_HEADER]: await losses.ofVersion({ bucket, key }, versionId) };
}

function obstacleToSuspension({ settings, versioning }: BucketRecord): string | undefined {
  if (settings?.objectLock !== undefined) return LOCKED;
  // An earlier release may have suspended a replicated bucket.
  return settings?.replication !== undefined && versioning === 'Enabled' ? REPLICATED : undefined;
}
