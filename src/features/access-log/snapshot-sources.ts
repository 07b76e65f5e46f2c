// Finds the source bucket of the snapshot operations that name it in a parameter, such as fork and diff.

import type { SnapshotRecord } from '../../contracts/snapshots.ts';
import { parameterOf, type AccessRecord } from '../../s3/gateway/access-record.ts';

interface SnapshotSource {
  readonly bucket: string;
  /** The number or the name, as the request has it. */
  readonly snapshot: string;
}

export function snapshotSourceOf(call: Parameters<typeof parameterOf>[0]): SnapshotSource | undefined {
  const bucket = parameterOf(call, 'SourceBucket') || parameterOf(call, 'BucketName');
  if (bucket === '') return undefined;
  const snapshot = parameterOf(call, 'Snapshot') || parameterOf(call, 'From');
  return snapshot === '' ? undefined : { bucket, snapshot };
}

/**
 * Whether a request used one of these snapshots of a bucket. It may instead have used that of a deleted
 * bucket of the same name, which the new owner must not learn.
 */
export function usesOneOf({ call }: AccessRecord, snapshots: readonly SnapshotRecord[]): boolean {
  const reference = snapshotSourceOf(call)?.snapshot;
  return snapshots.some(({ number, name }) => String(number) === reference || name === reference);
}
