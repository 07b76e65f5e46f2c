// Describes the import of one bucket: what is copied, and the settings here that affect each write.

import type { ObjectLockSettings } from '../../../../contracts/bucket-settings.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';
import { defaultRetention } from '../../../../objects/object-lock.ts';

export interface Target {
  readonly bucket: string;
  /** Sends requests as the account that owns the bucket. */
  readonly store: Store;
  /** This bucket has versioning. It is not asked with --objects-only. */
  readonly hasVersions: boolean;
  /** Both buckets have versioning, enabled or suspended. */
  readonly copiesVersions: boolean;
  /** False with --objects-only: a copy then gets a new time and ETag. */
  readonly keepsTimes: boolean;
  readonly hasObjectLock: boolean;
  /** Both buckets have Object Lock. */
  readonly copiesLocks: boolean;
  /** The settings here, if their default retention is not the source's. It then applies to the copies. */
  readonly ownLock: ObjectLockSettings | undefined;
  /** The default encryption of the bucket is SSE-KMS. */
  readonly hasKmsDefault: boolean;
}

export interface SourceBucket {
  readonly keepsTimes: boolean;
  readonly isVersioned: boolean;
  readonly lock: ObjectLockSettings | undefined;
}

export async function targetOf(store: Store, bucket: string, source: SourceBucket): Promise<Target> {
  const request = { Bucket: bucket };
  const lock = await store.getObjectLockConfiguration(request).catch(absentSetting);
  const encryption = await store.getBucketEncryption(request).catch(absentSetting);
  const [rule] = encryption?.ServerSideEncryptionConfiguration.Rules ?? [];
  const hasVersions = source.keepsTimes && (await versioningOf(store, bucket, source)) !== undefined;
  const [ours, theirs] = [lock?.ObjectLockConfiguration, source.lock].map((one) =>
    JSON.stringify(defaultRetention(one, 0) ?? null),
  );
  return {
    bucket,
    store,
    hasVersions,
    copiesVersions: source.isVersioned && hasVersions,
    keepsTimes: source.keepsTimes,
    hasObjectLock: lock !== undefined,
    copiesLocks: lock !== undefined && source.lock !== undefined,
    ownLock: ours === theirs ? undefined : lock?.ObjectLockConfiguration,
    hasKmsDefault: rule?.ApplyServerSideEncryptionByDefault?.SSEAlgorithm.startsWith('aws:kms') === true,
  };
}

/** Only the copying of versions cannot do without the answer. */
async function versioningOf(
  store: Store,
  Bucket: string,
  { isVersioned }: SourceBucket,
): Promise<string | undefined> {
  const asked = store.getBucketVersioning({ Bucket });
  return (await (isVersioned ? asked : asked.catch(absentSetting)))?.Status;
}

/** A key that may write objects need not be allowed to read the settings of the bucket. */
export function absentSetting(error: unknown): undefined {
  if (isS3Error(error) && (error.status === 404 || error.status === 403)) return undefined;
  throw error;
}
