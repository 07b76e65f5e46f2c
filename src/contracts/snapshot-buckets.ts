// Defines the read-only bucket as which S3 clients see one bucket of a snapshot.

import { isBucketName } from '../core/bucket-name.ts';
import type { BucketRecord } from './records.ts';
import { snapshotNumberIn } from './snapshots.ts';

const NAME_CHARACTERS = /^[a-z0-9][a-z0-9.-]{2,62}$/;

/** Whether a name has the form of a derived name. The snapshot need not exist. */
export function isSnapshotBucketName(name: string): boolean {
  return snapshotNumberIn(name) !== undefined && NAME_CHARACTERS.test(name);
}

/** Whether a request may use the name: it is that of a bucket or of a snapshot. */
export function isReadableBucketName(name: string): boolean {
  return isBucketName(name) || isSnapshotBucketName(name);
}

/**
 * The current record of the source bucket, with the number of a snapshot. `id` and `name` are the source's,
 * so that its policies, limits and logs apply. This record is never stored, and nothing may be written to it.
 */
export interface SnapshotBucketRecord extends BucketRecord {
  readonly snapshot: number;
}

export function isSnapshotBucket(bucket: BucketRecord): bucket is SnapshotBucketRecord {
  return 'snapshot' in bucket;
}

/** Finds snapshots by their derived bucket names. */
export interface SnapshotBuckets {
  /** From the local view. */
  viewed(name: string): SnapshotBucketRecord | undefined;
  /** From the local view if it has the snapshot, and otherwise after a read barrier. */
  resolve(name: string): Promise<SnapshotBucketRecord | undefined>;
}
