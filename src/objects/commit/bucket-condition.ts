// Ties a commit to its bucket: to the settings that it was decided on, and to the existence of the bucket.
//
// A write to an unversioned bucket replaces whatever is there. If it is delayed while versioning and Object
// Lock are enabled, it must not replace a version. So the commit has the condition that the bucket is
// unchanged, and the guards that older decisions rely on are revoked (metadata/log/guards.ts): by the node
// that changes the bucket, and, in case that node crashed first, by every node before it writes or locks a
// version.

import type { BucketRecord } from '../../contracts/records.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import type { Versioned, ViewCondition } from '../../metadata/records/commits.ts';
import type { ObjectLocator } from '../object-store.ts';

/**
 * How long to wait for our own view before asking the leader instead; usually the view is there within a
 * millisecond.
 */
const VIEW_TIMEOUT_MS = 20;
const REOPEN_TRIES_MAX = 5;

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
 * Once this resolves, no write that treated a versioned bucket as unversioned or suspended can be committed.
 */
export async function enforceVersioning(metadata: MetadataStore, { name }: BucketRecord): Promise<void> {
  const viewed = metadata.viewedBucket(name);
  if (viewed?.record.versioning !== undefined) await metadata.buckets.enforce(viewed.revision);
}

/**
 * Checks after a commit that the bucket still existed. This is the writer's half of
 * a deletion, which marks the bucket, checks that it is empty, and removes it (buckets/stored-buckets.ts).
 *
 * Buckets and objects share one stream, so sequence numbers order their events. If the commit came after a
 * deletion marked the bucket, the writer removes the mark. The deletion's last step, a compare-and-set on
 * that mark, then fails. Either the write or the deletion succeeds, never both, and a mark left behind by a
 * crash is harmless. True when the bucket outlives the commit with sequence `revision`; false when it was
 * deleted without seeing it.
 */
export async function bucketSurvivedCommit(
  metadata: MetadataStore,
  object: ObjectLocator,
  revision: number,
): Promise<boolean> {
  const { bucket } = object;
  // Only earlier messages affect the bucket, and without concurrent writers the view already has them.
  let viewed = await metadata.reached(revision - 1, VIEW_TIMEOUT_MS);
  if (viewed && needsOwnCommit(metadata, object)) viewed = await metadata.reached(revision, VIEW_TIMEOUT_MS);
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

/**
 * Whether the writer must wait until the view has the commit itself. A quota counts the commit from then on
 * (metadata/quota/quota-gate.ts), and the change of a key with leases gets its delay then
 * (service/fast-reads/delayed-replies.ts).
 */
function needsOwnCommit(metadata: MetadataStore, { bucket, key }: ObjectLocator): boolean {
  return metadata.quotas.isLimited(bucket) || metadata.buckets.isLeased(bucket.name, key);
}

async function reopen(metadata: MetadataStore, closing: Versioned<BucketRecord>): Promise<boolean> {
  const record: BucketRecord = { ...closing.record, state: 'active' };
  const outcome = await metadata.buckets.put(record, { revision: closing.revision });
  return outcome.kind === 'committed';
}
