// Defines the read-only bucket as which S3 clients see one bucket of a snapshot.

import { isBucketName } from '../base/core/bucket-name.ts';
import { storedOwnership, type BucketSettings } from './bucket-settings.ts';
import type { BucketRecord } from './records.ts';
import { snapshotNumberIn, type SnapshotBucket } from './snapshots.ts';
import { fields, text } from './stored-fields.ts';

const NAME_CHARACTERS = /^[a-z0-9][a-z0-9.-]{2,62}$/;

/** Whether a name has the form of a derived name. The snapshot need not exist. */
export function isSnapshotBucketName(name: string): boolean {
  return snapshotNumberIn(name) !== undefined && NAME_CHARACTERS.test(name);
}

/** Whether a request may use the name: it is that of a bucket or of a snapshot. */
export function isReadableBucketName(name: string): boolean {
  return isBucketName(name) || isSnapshotBucketName(name);
}

/** The settings that decided about access to a bucket when it was deleted. */
export interface LastPolicyRecord extends Pick<BucketSettings, 'policy' | 'ownership'> {
  readonly v: 1;
}

export const lastPolicyFields = fields({}, { policy: text, ownership: storedOwnership });

/** The policy is unknown if the bucket was deleted before the cluster had version 4, or after a backup. */
export type DeletedSource = 'policy-kept' | 'policy-unknown';

/** The current record of a snapshot's source, or one with the last policy if the source was deleted. */
export interface SourceRecord extends BucketRecord {
  readonly deleted?: DeletedSource | undefined;
}

/**
 * The current record of the source bucket, with the number of a snapshot. `id` and `name` are the source's,
 * so that its policies, limits and logs apply. This record is never stored, and nothing may be written to it.
 */
export interface SnapshotBucketRecord extends SourceRecord {
  readonly snapshot: number;
}

export function isSnapshotBucket(bucket: BucketRecord): bucket is SnapshotBucketRecord {
  return 'snapshot' in bucket;
}

/** What policies are evaluated against if no bucket exists: it has a name and an owner, but no settings. */
export function absentBucket({ id, name, account }: SnapshotBucket): BucketRecord {
  return {
    v: 1,
    id,
    name,
    account,
    region: '',
    created: '',
    state: 'active',
    public: false,
    declared: false,
  };
}

/** Finds snapshots by their derived bucket names. */
export interface SnapshotBuckets {
  /** From the local view. */
  viewed(name: string): SnapshotBucketRecord | undefined;
  /** From the local view if it has the snapshot, and otherwise after a read barrier. */
  resolve(name: string): Promise<SnapshotBucketRecord | undefined>;
}
