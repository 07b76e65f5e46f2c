// Checks a DeleteObject with `x-minio-force-delete`. MinIO then removes every version of the key, and every
// key below it. This store serves the request only if an ordinary deletion has the same result.

import type { RequestOf } from '../../../contracts/operations.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import type { ServiceParts } from '../handler.ts';
import { firstVersions } from '../listing/first-versions.ts';

/** The gateway adds the alternative to the error (gateway/minio/extensions.ts). */
export async function requireNothingRemains(
  parts: ServiceParts,
  bucket: BucketRecord,
  { Key, VersionId }: RequestOf<'DeleteObject'>,
): Promise<void> {
  const addsMarker = bucket.versioning !== undefined && VersionId === undefined;
  const own = (await firstVersions(parts, bucket, Key, 2)).filter(({ key }) => key === Key);
  const below = await firstVersions(parts, bucket, Key.endsWith('/') ? Key : `${Key}/`, 2);
  const keepsVersion = VersionId !== undefined && own.some(({ versionId }) => versionId !== VersionId);
  if (addsMarker || keepsVersion || below.some(({ key }) => key !== Key)) throw new S3Error('NotImplemented');
}
