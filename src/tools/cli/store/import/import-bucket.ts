// Imports one bucket: creates it if necessary, then copies its objects concurrently. An object that cannot be
// copied is reported and does not stop the import.

import type { Store } from '../../../../net/client/index.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { backoffMs, systemRandom } from '../../../../base/platform/random.ts';
import { inParallel } from '../../../../base/platform/parallel.ts';
import { isTransientFailure, type Copier, type Target } from './copier.ts';
import type { ImportReport } from './import-report.ts';
import type { Journal } from './journal.ts';
import type { ListedEntry } from './listed-entries.ts';
import type { S3Source } from './s3-source.ts';

const ATTEMPTS = 4;
const RETRY_BASE_MS = 500;
const RETRY_MAX_MS = 10_000;

export interface ImportParts {
  readonly source: S3Source;
  readonly journal: Journal;
  readonly copier: Copier;
  readonly report: ImportReport;
  readonly atOnce: number;
  /** Deletes the objects that were deleted at the source. */
  readonly deletes: boolean;
}

export async function importBucket(name: string, store: Store, parts: ImportParts): Promise<void> {
  const { source, report, atOnce } = parts;
  try {
    await ensureBucket(store, name);
    const target = await targetOf(store, name);
    await inParallel(source.objects(name), (entry) => importObject(target, entry, parts), atOnce);
    await handleDeletedAtSource(target, parts);
  } catch (error) {
    await report.fail(name, undefined, error);
  }
}

async function ensureBucket(store: Store, name: string): Promise<void> {
  try {
    await store.headBucket({ Bucket: name });
  } catch (error) {
    if (!isS3Error(error) || error.status !== 404) throw error;
    await store.createBucket({ Bucket: name }, { idempotencyKey: 'auto' });
  }
}

async function targetOf(store: Store, bucket: string): Promise<Target> {
  const lock = await store.getObjectLockConfiguration({ Bucket: bucket }).catch(absentSetting);
  const encryption = await store.getBucketEncryption({ Bucket: bucket }).catch(absentSetting);
  const [rule] = encryption?.ServerSideEncryptionConfiguration.Rules ?? [];
  const hasKmsDefault = rule?.ApplyServerSideEncryptionByDefault?.SSEAlgorithm.startsWith('aws:kms') === true;
  return { bucket, store, hasObjectLock: lock !== undefined, hasKmsDefault };
}

/** A key that may write objects need not be allowed to read the settings of the bucket. */
function absentSetting(error: unknown): undefined {
  if (isS3Error(error) && (error.status === 404 || error.status === 403)) return undefined;
  throw error;
}

async function importObject(target: Target, entry: ListedEntry, parts: ImportParts): Promise<void> {
  const { copier, report, journal } = parts;
  const { bucket } = target;
  for (let attempt = 1; ; attempt += 1) {
    try {
      report.count(await copier.copy(target, entry), bucket);
      return;
    } catch (error) {
      if (!isTransientFailure(error) || attempt === ATTEMPTS) {
        await journal.keep(bucket, entry.key);
        await report.fail(bucket, entry.key, error);
        return;
      }
      await systemClock.sleep(backoffMs(systemRandom, attempt, RETRY_BASE_MS, RETRY_MAX_MS));
    }
  }
}

/** Runs only after a complete listing, and only for imported objects that were not overwritten since. */
async function handleDeletedAtSource({ bucket, store }: Target, parts: ImportParts): Promise<void> {
  const { journal, report, deletes } = parts;
  for (const { key, etag } of journal.vanished(bucket)) {
    if (deletes) {
      const here = await store.headObject({ Bucket: bucket, Key: key }).catch((error: unknown) => {
        if (isS3Error(error) && error.status === 404) return undefined;
        throw error;
      });
      if (here?.ETag === `"${etag}"`) await store.deleteObject({ Bucket: bucket, Key: key });
      await journal.forget(bucket, key);
    }
    report.countVanished(deletes);
  }
}
