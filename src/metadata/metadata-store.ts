// Declares the interface through which `objects/` and `buckets/` read and change metadata.
//
// Invariants:
//   M1. A commit that has resolved is on a quorum of disks (JetStream replicas with `sync_interval: always`).
//   M2. `get` and `list` answer from the local view, once it contains every commit that resolved on any node
//       before the call.
//   M3. A read that cannot be proven correct fails with `metadata-unavailable` or `metadata-fenced`. It never
//       reports a record as absent.

import type { StreamMetadata } from './stream-metadata.ts';

export type { ReclaimEntry } from './blobs/reclaim-queue.ts';
export type { QueuedRepair } from './blobs/repair-journal.ts';
export type { ChangeHolds } from './leases/change-holds.ts';
export type { Revealed } from './tables/table-parts.ts';
export type { LeasedRecord, LeasedRecords } from './leases/leased-records.ts';
export type { SnapshotAddress } from './snapshots/snapshot-table.ts';
export type {
  CommitOutcome,
  Expectation,
  StreamPoint,
  Versioned,
  ViewCondition,
  WriteWatch,
} from './records/commits.ts';
export type { StreamMessages } from './log/stream-messages.ts';
export type { Durability, PlaneStatus, StreamMetadata as MetadataPlane } from './stream-metadata.ts';
export type { BucketTable } from './tables/bucket-table.ts';
export type { AccessKeyTable, KmsKeyTable } from './tables/key-tables.ts';
export type { MemberTable } from './tables/member-table.ts';
export type { LifecycleTable } from './tables/note-tables.ts';
export type { HeadChange, ObjectAddress } from './tables/object-table.ts';
export type { ListedFields } from './view/listed-fields.ts';
export type { ListEntry, ListPage, ListQuery } from './view/listing.ts';
export type { PartPage, UploadAddress, UploadEntry, UploadPage, UploadQuery } from './view/upload-listing.ts';
export type { ListedVersion, VersionEntry, VersionPage, VersionQuery } from './view/version-listing.ts';

/** The operations that `objects/` and `buckets/` may use. */
export type MetadataStore = Pick<
  StreamMetadata,
  | 'objects'
  | 'versions'
  | 'buckets'
  | 'uploads'
  | 'snapshots'
  | 'members'
  | 'quotas'
  | 'room'
  | 'enqueueRepair'
  | 'reached'
  | 'viewedBucket'
>;
