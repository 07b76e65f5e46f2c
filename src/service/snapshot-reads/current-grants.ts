// Chooses the ACL and tags that decide about access to an object of a snapshot. Those that the snapshot
// preserved may have been withdrawn since, so they never grant anything.

import { haveSameOrigins } from '../../contracts/blob-origin.ts';
import type { BucketRecord, ObjectRecord } from '../../contracts/records.ts';
import type { SnapshotBucketRecord } from '../../contracts/snapshot-buckets.ts';
import { versionName, type ObjectStore } from '../../objects/object-store.ts';

/**
 * Returns the records that must each permit the request. If the source still has the same version, that is
 * its current record. Otherwise the request must be permitted without any ACL or tag, and also with the
 * preserved ones, which can still deny it. A newer object under the same key has no influence.
 */
export async function decidingRecords(
  objects: ObjectStore,
  { snapshot: _number, ...source }: SnapshotBucketRecord,
  key: string,
  preserved: ObjectRecord,
): Promise<readonly ObjectRecord[]> {
  const live = await liveVersion(objects, source, key, preserved);
  if (live !== undefined) return [live];
  const { acl: _acl, tags: _tags, ...bare } = preserved;
  return [preserved, bare];
}

/** The current record of the version that a snapshot preserved, if the bucket still has that version. */
export async function liveVersion(
  objects: ObjectStore,
  bucket: BucketRecord,
  key: string,
  preserved: ObjectRecord,
): Promise<ObjectRecord | undefined> {
  const versionId = versionName(preserved);
  const found = await objects.head({ bucket, key, versionId, conditions: {}, recordOnly: true });
  if (found.kind !== 'found') return undefined;
  // Every write to a bucket without versioning has the version `null`. The writer of a replica chooses its
  // version id, time and ETag, but cannot choose its blobs.
  const { modified, etag, blobs } = found.record;
  const isSame =
    modified === preserved.modified && etag === preserved.etag && haveSameOrigins(blobs, preserved.blobs);
  return isSame ? found.record : undefined;
}
