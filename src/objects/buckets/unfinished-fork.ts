// Deletes a fork that is not complete, together with its objects. Clients cannot empty it first, because such
// a bucket serves no requests.
//
// The fork is first marked `abandoned` and the guards of all nodes are revoked. From then on no page of the
// fork can commit an object (objects/restore/fork-key.ts), so what the listing shows is all there is.

import { present } from '../../base/core/assert.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { CONCURRENT_DELETIONS_MAX, DELETIONS_PER_REQUEST_MAX } from '../../base/core/limits.ts';
import type { MetadataStore, Versioned } from '../../metadata/metadata-store.ts';
import { inParallel } from '../../base/platform/parallel.ts';
import type { RemoveBucketOutcome } from './bucket-store.ts';

/** Removes one page of objects, and the bucket if that was the last page. */
export async function removeUnfinishedFork(
  metadata: MetadataStore,
  current: Versioned<BucketRecord>,
): Promise<RemoveBucketOutcome> {
  const revision = await abandon(metadata, current);
  if (revision === undefined) return { kind: 'conflict' };
  await metadata.buckets.enforce(revision);
  const bucketId = current.record.id;
  const query = { bucketId, prefix: '', delimiter: '', after: '', limit: DELETIONS_PER_REQUEST_MAX };
  const { entries, truncated } = await metadata.objects.list(query);
  const keys = entries.flatMap((entry) => (entry.kind === 'object' ? [entry.object.key] : []));
  const remove = async (key: string): Promise<void> => {
    await metadata.objects.remove({ bucketId, key }, '', 'any');
  };
  await inParallel(keys, remove, CONCURRENT_DELETIONS_MAX);
  if (truncated) return { kind: 'fork-remains' };
  const removal = await metadata.buckets.remove(current.record.name, { revision });
  return { kind: removal.kind === 'committed' ? 'removed' : 'conflict' };
}

/** Resolves with a revision at which the fork is abandoned, or with undefined if the bucket has changed. */
async function abandon(
  { buckets }: MetadataStore,
  { record, revision }: Versioned<BucketRecord>,
): Promise<number | undefined> {
  const fork = present(record.fork, 'an unfinished fork has a fork record');
  if (fork.state === 'abandoned') return revision;
  const outcome = await buckets.put({ ...record, fork: { ...fork, state: 'abandoned' } }, { revision });
  return outcome.kind === 'committed' ? outcome.revision : undefined;
}
