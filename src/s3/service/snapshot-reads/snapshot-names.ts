// Decides which operations may use the derived bucket name of a snapshot, and resolves the name for them.
//
// Invariant: no stored bucket can have a derived name, so `parts.buckets` never finds one. An operation
// reaches a snapshot only if its declared kind allows that, or as the source of a copy.

import { isOperationName, operations } from '../../../contracts/operations.ts';
import type { MaybePromise } from '../../../base/core/maybe-promise.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { deniedBecause } from '../../../contracts/s3-errors.ts';
import { isSnapshotBucketName } from '../../../contracts/snapshot-buckets.ts';
import type { ServiceParts } from '../handler.ts';

/** Throws unless the operation may read a snapshot. The error does not reveal whether the snapshot exists. */
export function requireSnapshotRead(operation: string, name: string): void {
  if (isOperationName(operation) && operations[operation].readsSnapshots === true) return;
  throw deniedBecause(
    `${operation} is not available for ${name}, because that is the name of a read-only snapshot. Use the source bucket, or make a writable bucket with "predastore bucket fork".`,
  );
}

/** Resolves the name of a bucket or of a snapshot. The result must only be read. */
export function resolveReadable(
  { buckets, snapshotBuckets }: Pick<ServiceParts, 'buckets' | 'snapshotBuckets'>,
  name: string,
): MaybePromise<BucketRecord | undefined> {
  if (!isSnapshotBucketName(name)) return buckets.resolve(name);
  return snapshotBuckets.resolve(name);
}

/** The name of the source if `name` is that of a snapshot in the local view. Otherwise `name` itself. */
export function sourceNameOf(
  { snapshotBuckets }: Pick<ServiceParts, 'snapshotBuckets'>,
  name: string,
): string {
  return isSnapshotBucketName(name) ? (snapshotBuckets.viewed(name)?.name ?? name) : name;
}
