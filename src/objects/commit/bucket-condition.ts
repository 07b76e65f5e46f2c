// Ties a commit to the bucket settings that it was decided on.
//
// A write to an unversioned bucket replaces whatever is there. If it is delayed while versioning and Object
// Lock are enabled, it must not replace a version. So the commit has the condition that the bucket is
// unchanged, and the guards that older decisions rely on are revoked (metadata/log/guards.ts): by the node
// that changes the bucket, and, in case that node crashed first, by every node before it writes or locks a
// version.

import type { BucketRecord } from '../../contracts/records.ts';
import type { MetadataStore, ViewCondition } from '../../metadata/metadata-store.ts';

/** Holds while the view has the bucket record that it has now, and `also` holds. */
export function bucketUnchanged(
  metadata: MetadataStore,
  { name }: BucketRecord,
  also?: ViewCondition,
): ViewCondition {
  const revision = metadata.viewedBucket(name)?.revision;
  return () => metadata.viewedBucket(name)?.revision === revision && also?.() !== false;
}

/**
 * Once this resolves, no write that took a versioned bucket for unversioned or suspended can be committed.
 */
export async function enforceVersioning(metadata: MetadataStore, { name }: BucketRecord): Promise<void> {
  const viewed = metadata.viewedBucket(name);
  if (viewed?.record.versioning !== undefined) await metadata.buckets.enforce(viewed.revision);
}
