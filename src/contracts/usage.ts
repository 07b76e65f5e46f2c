// Defines the interface to bucket usage and account quotas, for quota enforcement and usage reports.
//
// A bucket's quota is one of its settings. An account's quota is a separate record.

import type { Quota } from './bucket-settings.ts';
import type { BucketRecord } from './records.ts';

export interface Usage {
  /** Current objects, without delete markers. */
  readonly objects: number;
  readonly bytes: number;
  /** Archived versions. */
  readonly versions: number;
  readonly versionBytes: number;
  /** Open uploads, and the bytes of their parts. */
  readonly uploads: number;
  readonly partBytes: number;
  /** Current and archived delete markers. */
  readonly deleteMarkers: number;
  /** Replaced and deleted objects that snapshots retain. */
  readonly snapshotObjects: number;
  readonly snapshotBytes: number;
}

/** A deleted bucket whose objects are still in snapshots. They count towards the quota of its account. */
export interface DeletedBucket extends Pick<BucketRecord, 'id' | 'name' | 'account'> {
  /** The derived name of its newest snapshot. Reports use it, because a new bucket may have taken `name`. */
  readonly alias: string;
}

/** All as of the local view. */
export interface UsageTable {
  /** Lags behind acknowledged writes by up to a few seconds, unless `catchUp` was awaited. */
  of(bucketId: string): Usage;
  /** Resolves when the table has every write that was acknowledged before the call. */
  catchUp(): Promise<void>;
  /** Like `catchUp`, but gives up after a short time, for reports that must work without a quorum. */
  tryCatchUp(): Promise<void>;
  /** Buckets by name. */
  buckets(): readonly BucketRecord[];
  deletedBuckets(): readonly DeletedBucket[];
  quotaOf(account: string): Quota | undefined;
  quotas(): ReadonlyMap<string, Quota>;
  /** `undefined` removes the quota. The change is in the view when this resolves. */
  setQuota(account: string, quota: Quota | undefined): Promise<void>;
}
