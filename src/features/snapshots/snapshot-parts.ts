// Declares what the snapshot operations and the schedule runner need.

import type { BucketRecord } from '../../contracts/records.ts';
import type { SourceRecord } from '../../contracts/snapshot-buckets.ts';
import type { SnapshotBucket } from '../../contracts/snapshots.ts';
import type { Restorer } from '../../objects/restore/restorer.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { SnapshotTable } from '../../metadata/snapshots/snapshot-table.ts';
import type { ScheduleTable } from './schedule-table.ts';

export interface SnapshotParts {
  readonly catalog: Pick<SnapshotTable, 'viewedAll' | 'get' | 'list' | 'create' | 'change' | 'changes'>;
  readonly schedules: ScheduleTable;
  /** Why no snapshot can be taken yet, with the remedy; undefined if one can. */
  readonly completenessProblem: () => string | undefined;
  /** The buckets of all accounts in name order, with every change acknowledged before the call. */
  readonly allBuckets: () => Promise<readonly BucketRecord[]>;
  /** From the local view. A new bucket of the same name is another bucket. */
  readonly sourceOf: (covered: SnapshotBucket) => SourceRecord;
  /** Likewise: whether that bucket has not been deleted. */
  readonly exists: (covered: SnapshotBucket) => boolean;
}

export interface SnapshotService extends ServiceParts {
  readonly snapshots: SnapshotParts;
  readonly restorer: Restorer;
  /** The longest lock that a tenant may set on a snapshot. */
  readonly maxSnapshotLockDays: number;
}
