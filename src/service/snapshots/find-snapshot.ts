// Finds a snapshot by number or name, and a bucket in it, as far as the caller may know of them.
//
// Invariant: a snapshot without any of the caller's buckets gives the same error as a missing one.

import type { BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { SnapshotBucket, SnapshotRecord } from '../../contracts/snapshots.ts';
import type { ServiceParts } from '../handler.ts';
import { absentBucket, type SnapshotCaller } from './caller.ts';
import { snapshotPartsOf } from './snapshot-parts.ts';

export interface SnapshotSource {
  /** The current record of the bucket, or one without settings if the bucket was deleted. */
  readonly bucket: BucketRecord;
  readonly isDeleted: boolean;
}

const NUMBER = /^[1-9]\d{0,14}$/;

/**
 * A name is looked up among the caller's own snapshots. This passes a barrier, and authorizes no action.
 */
export async function findSnapshot(
  parts: ServiceParts,
  caller: SnapshotCaller,
  reference: string,
): Promise<SnapshotRecord> {
  const { catalog } = snapshotPartsOf(parts);
  const found = NUMBER.test(reference)
    ? await catalog.get(Number(reference))
    : (await catalog.list()).find(({ account, name }) => account === caller.account && name === reference);
  if (found?.buckets.some(({ account }) => caller.reaches(account)) !== true) throw noSuchSnapshot(reference);
  return found;
}

/** The bucket that had this name when the snapshot was taken. */
export function findSource(
  parts: ServiceParts,
  caller: SnapshotCaller,
  snapshot: SnapshotRecord,
  bucketName: string,
): SnapshotSource {
  const member = snapshot.buckets.find(({ name, account }) => name === bucketName && caller.reaches(account));
  if (member !== undefined) return sourceOf(parts, member);
  throw new S3Error('NoSuchBucket', `Snapshot ${snapshot.number} does not contain this bucket.`, {
    fields: { BucketName: bucketName },
  });
}

/** Reads the local view. A new bucket of the same name is another bucket. */
export function sourceOf(parts: ServiceParts, member: SnapshotBucket): SnapshotSource {
  const bucket = snapshotPartsOf(parts).viewedBucket(member.name);
  return bucket?.id === member.id
    ? { bucket, isDeleted: false }
    : { bucket: absentBucket(member), isDeleted: true };
}

export function noSuchSnapshot(reference: string): S3Error {
  return new S3Error('NoSuchSnapshot', undefined, { fields: { Snapshot: reference } });
}
