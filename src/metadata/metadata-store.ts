// Declares the interface through which `objects/` and `buckets/` read and change metadata.
//
// Invariants:
//   M1. A commit that has resolved is on a quorum of disks (JetStream replicas with `sync_interval: always`).
//   M2. `get` and `list` answer from the local view, once it contains every commit that resolved on any node
//       before the call.
//   M3. A read that cannot be proven correct fails with `metadata-unavailable` or `metadata-fenced`. It never
//       reports a record as absent.

import type { StreamMetadata } from './stream-metadata.ts';

export type { Durability, PlaneStatus, StreamMetadata as MetadataPlane } from './stream-metadata.ts';

/** The operations that `objects/` and `buckets/` may use. */
export type MetadataStore = Pick<
  StreamMetadata,
  | 'objects'
  | 'versions'
  | 'buckets'
  | 'uploads'
  | 'snapshots'
  | 'members'
  | 'lineage'
  | 'quotas'
  | 'room'
  | 'enqueueRepair'
  | 'reached'
  | 'formsGroups'
  | 'viewedBucket'
  | 'writePosition'
>;
