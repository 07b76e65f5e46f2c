// Checks after a commit that the bucket still existed. This is the writer's half of "Deleting a bucket" in
// docs/architecture.md.
//
// Buckets and objects share one stream, so sequence numbers order their events. If the commit came after a
// deletion marked the bucket, the writer removes the mark. The deletion's last step, a compare-and-set on
// that mark, then fails. Either the write or the deletion succeeds, never both, and a mark left behind by a
// crash is harmless.

import type { BucketRecord } from '../../contracts/records.ts';
import type { MetadataStore, Versioned } from '../../metadata/metadata-store.ts';

/**
 * How long to wait for our own view before asking the leader instead; usually the view is there within a
 * millisecond.
 */
const VIEW_PATIENCE_MS = 20;
const REOPEN_TRIES_MAX = 5;

/**
 * True when the bucket outlives the commit with sequence `revision`; false when it was deleted without seeing
 * it.
 */
export async function bucketSurvivedCommit(
  metadata: MetadataStore,
  bucket: BucketRecord,
  revision: number,
): Promise<boolean> {
  const viewed = await metadata.reached(revision, VIEW_PATIENCE_MS);
  let current = viewed ? metadata.viewedBucket(bucket.name) : await metadata.buckets.get(bucket.name);
  for (let attempt = 0; attempt < REOPEN_TRIES_MAX; attempt += 1) {
    if (current?.record.id !== bucket.id) return false;
    if (current.record.state === 'active' || current.revision > revision) return true;
    const reopened = await reopen(metadata, current);
    if (reopened) return true;
    current = await metadata.buckets.get(bucket.name);
  }
  return false;
}

async function reopen(metadata: MetadataStore, closing: Versioned<BucketRecord>): Promise<boolean> {
  const record: BucketRecord = { ...closing.record, state: 'active' };
  const outcome = await metadata.buckets.put(record, { revision: closing.revision });
  return outcome.kind === 'committed';
}
