// Finds out, before anything is copied, whether the caller may set the times of the objects in a bucket.

import { isS3Error, type S3Error } from '../../../../contracts/s3-errors.ts';
import type { Store } from '../../../../net/client/index.ts';
import { isTransientFailure, lacksReplicaPermission, retrying } from './failures.ts';
import type { S3Source } from './s3-source.ts';

const PROBE_KEY = 'predastore-import-check';

/** True also if the cluster refuses for another reason, which the writes of the import then report. */
export async function maySetTimes(store: Store, source: S3Source, bucket: string): Promise<boolean> {
  const refusal = await probe(store, bucket, PROBE_KEY);
  if (lacksReplicaPermission(refusal)) return false;
  if (refusal?.status !== 403) return true;
  // The caller's policy may cover only the prefixes that the source uses.
  const first = await source.objects(bucket, () => Promise.resolve()).next();
  return first.done === true || !lacksReplicaPermission(await probe(store, bucket, first.value.key));
}

/** The write stores nothing: a node checks the permission first, and then refuses the time. */
async function probe(store: Store, Bucket: string, Key: string): Promise<S3Error | undefined> {
  const request = { Bucket, Key, Body: '', ImportedAs: 'current', ReplicaModified: 'none' } as const;
  try {
    await retrying(() => store.putObject(request));
    return undefined;
  } catch (error) {
    if (isS3Error(error) && !isTransientFailure(error)) return error;
    throw error;
  }
}
