// Looks up and lists the records of a bucket in a snapshot. A snapshot has one version of each key, and no
// delete markers or uploads.
//
// Invariant: a deleted snapshot is `no-such-bucket`, never a missing key or an empty page.

import type { ObjectRecord } from '../../contracts/records.ts';
import type { SnapshotBucketRecord } from '../../contracts/snapshot-buckets.ts';
import type { Versioned } from '../../metadata/records/commits.ts';
import { versionName } from '../../metadata/subjects.ts';
import type { ListedFields } from '../../metadata/view/listed-fields.ts';
import type { ListQuery } from '../../metadata/view/listing.ts';
import type { UploadPage } from '../../metadata/view/upload-listing.ts';
import type { VersionPage, VersionQuery } from '../../metadata/view/version-listing.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ListOutcome, NotFound } from '../object-store.ts';

export async function findInSnapshot(
  { metadata }: ObjectContext,
  { snapshot, id: bucketId }: SnapshotBucketRecord,
  { key, versionId }: { readonly key: string; readonly versionId?: string },
): Promise<Versioned<ObjectRecord> | NotFound> {
  const found = await metadata.snapshots.object({ snapshot, bucketId, key });
  if (found === 'gone') return { kind: 'no-such-bucket' };
  if (versionId === undefined) return found ?? { kind: 'no-such-key' };
  return found !== undefined && versionName(found.record) === versionId ? found : { kind: 'no-such-version' };
}

export async function listSnapshot(
  { metadata }: ObjectContext,
  bucket: SnapshotBucketRecord,
  { prefix, delimiter, after, limit }: Omit<ListQuery, 'bucketId'>,
): Promise<ListOutcome> {
  const query = { bucketId: bucket.id, prefix, delimiter, after, limit };
  const page = await metadata.snapshots.listObjects(bucket.snapshot, query);
  return page === 'gone' ? { kind: 'no-such-bucket' } : { kind: 'page', page };
}

/** The version marker is ignored, because no version of its key can follow it. */
export async function listSnapshotVersions(
  context: ObjectContext,
  bucket: SnapshotBucketRecord,
  { prefix, delimiter, keyMarker: after, limit }: Omit<VersionQuery, 'bucketId'>,
): Promise<ListOutcome<VersionPage<ListedFields>>> {
  const listed = await listSnapshot(context, bucket, { prefix, delimiter, after, limit });
  if (listed.kind !== 'page') return listed;
  const entries = listed.page.entries.map((entry): VersionPage<ListedFields>['entries'][number] =>
    entry.kind === 'prefix' ? entry : { kind: 'version', version: { isLatest: true, ...entry.object } },
  );
  return { kind: 'page', page: { entries, truncated: listed.page.truncated } };
}

export async function listSnapshotUploads(
  { metadata }: ObjectContext,
  bucket: SnapshotBucketRecord,
): Promise<ListOutcome<UploadPage>> {
  if ((await metadata.snapshots.get(bucket.snapshot)) === undefined) return { kind: 'no-such-bucket' };
  return { kind: 'page', page: { entries: [], truncated: false } };
}
