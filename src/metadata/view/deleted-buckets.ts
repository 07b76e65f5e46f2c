// Finds the deleted buckets that snapshots still cover. Their objects count towards the quota of the account
// that owned the bucket.

import { snapshotBucketName } from '../../contracts/snapshots.ts';
import type { DeletedBucket } from '../../contracts/usage.ts';
import type { DecodedTables } from './decoded-tables.ts';

export type BucketsAndSnapshots = Pick<DecodedTables, 'buckets' | 'snapshots'>;

export function deletedBucketsIn({ buckets, snapshots }: BucketsAndSnapshots): readonly DeletedBucket[] {
  const deleted = new Map<string, DeletedBucket>();
  for (const { number, buckets: covered } of snapshots.all().toReversed()) {
    for (const bucket of covered) {
      if (buckets.hasNamed(bucket.id) || deleted.has(bucket.id)) continue;
      deleted.set(bucket.id, { ...bucket, alias: snapshotBucketName(bucket, number) });
    }
  }
  return [...deleted.values()];
}

/** Whether the usage row of a bucket counts: the bucket exists, or a snapshot covers it. */
export function isCharged({ buckets, snapshots }: BucketsAndSnapshots, bucketId: string): boolean {
  return buckets.hasNamed(bucketId) || snapshots.of(bucketId).length > 0;
}
