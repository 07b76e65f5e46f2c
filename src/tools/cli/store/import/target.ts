// Describes the import of one bucket: what is copied, and the settings here that affect each write.

import type { ObjectLockSettings } from '../../../../contracts/bucket-settings.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';

export interface Target {
  readonly bucket: string;
  /** Sends requests as the account that owns the bucket. */
  readonly store: Store;
  /** Both buckets have versioning, enabled or suspended. */
  readonly copiesVersions: boolean;
  /** False with --objects-only: a copy then gets a new time and ETag. */
  readonly keepsTimes: boolean;
  readonly hasObjectLock: boolean;
  /** Both buckets have Object Lock. */
  readonly copiesLocks: boolean;
  /** The settings here, if only this bucket has Object Lock. Its default retention then applies. */
  readonly ownLock: ObjectLockSettings | undefined;
  /** The default encryption of the bucket is SSE-KMS. */
  readonly hasKmsDefault: boolean;
}

export interface SourceBucket {
  readonly keepsTimes: boolean;
  readonly isVersioned: boolean;
  readonly hasObjectLock: boolean;
}

export async function targetOf(store: Store, bucket: string, source: SourceBucket): Promise<Target> {
  const request = { Bucket: bucket };
  const lock = await store.getObjectLockConfiguration(request).catch(absentSetting);
  const encryption = await store.getBucketEncryption(request).catch(absentSetting);
  const [rule] = encryption?.ServerSideEncryptionConfiguration.Rules ?? [];
  return {
    bucket,
    store,
    copiesVersions: source.isVersioned && (await store.getBucketVersioning(request)).Status !== undefined,
    keepsTimes: source.keepsTimes,
    hasObjectLock: lock !== undefined,
    copiesLocks: lock !== undefined && source.hasObjectLock,
    ownLock: source.hasObjectLock ? undefined : lock?.ObjectLockConfiguration,
    hasKmsDefault: rule?.ApplyServerSideEncryptionByDefault?.SSEAlgorithm.startsWith('aws:kms') === true,
  };
}

/** A key that may write objects need not be allowed to read the settings of the bucket. */
export function absentSetting(error: unknown): undefined {
  if (isS3Error(error) && (error.status === 404 || error.status === 403)) return undefined;
  throw error;
}
