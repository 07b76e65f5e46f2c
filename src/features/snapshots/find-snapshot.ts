// Finds a snapshot by number or name, and a bucket in it, as far as the caller may know of them.
//
// Invariant: a snapshot without any of the caller's buckets gives the same error as a missing one.

import { S3Error } from '../../contracts/s3-errors.ts';
import type { SourceRecord } from '../../contracts/snapshot-buckets.ts';
import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import type { SnapshotCaller } from './caller.ts';
import type { SnapshotService } from './snapshot-parts.ts';

const NUMBER = /^[1-9]\d{0,14}$/;

/**
 * A name is looked up among the caller's own snapshots. This passes a barrier, and authorizes no action.
 */
export async function findSnapshot(
  parts: SnapshotService,
  caller: SnapshotCaller,
  reference: string,
): Promise<SnapshotRecord> {
  const { catalog } = parts.snapshots;
  const found = NUMBER.test(reference)
    ? await catalog.get(Number(reference))
    : (await catalog.list()).find(({ account, name }) => account === caller.account && name === reference);
  if (found?.buckets.some(({ account }) => caller.reaches(account)) !== true) throw noSuchSnapshot(reference);
  return found;
}

/** The bucket that had this name when the snapshot was taken. */
export function findSource(
  parts: SnapshotService,
  caller: SnapshotCaller,
  snapshot: SnapshotRecord,
  bucketName: string,
): SourceRecord {
  const member = snapshot.buckets.find(({ name, account }) => name === bucketName && caller.reaches(account));
  if (member !== undefined) return parts.snapshots.sourceOf(member);
  throw new S3Error('NoSuchBucket', `Snapshot ${snapshot.number} does not contain this bucket.`, {
    fields: { BucketName: bucketName },
  });
}

export function noSuchSnapshot(reference: string): S3Error {
  return new S3Error('NoSuchSnapshot', undefined, { fields: { Snapshot: reference } });
}
