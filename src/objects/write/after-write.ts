// Cleans up after a write: queues the repair of missing shards, and deletes shards that no record will name.

import { errorCodeOf } from '../../base/core/errors.ts';
import { settled } from '../../base/platform/task.ts';
import { addressOf } from '../read/find-record.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { BlobContext, ObjectContext } from '../object-context.ts';
import type { ObjectLocator } from '../object-store.ts';

/**
 * Queues missing shards for immediate repair. The write does not wait for the journal, because the record
 * itself lists the missing shards, and the failed node may have been the journal's leader.
 */
export function journalMissing(
  context: ObjectContext,
  object: ObjectLocator,
  blobs: readonly BlobRecord[],
): void {
  for (const blob of blobs) {
    if (blob.missing === undefined) continue;
    context.metadata.enqueueRepair({ v: 1, ...addressOf(object), blob }).catch((error: unknown) => {
      const fields = { bucket: object.bucket.name, write: blob.write, code: errorCodeOf(error) };
      context.logger.warn('failed to queue the repair of a degraded write; the sweep will find it', fields, [
        'code',
      ]);
    });
  }
}

export function missingShardsOf(blobs: readonly BlobRecord[]): number {
  return blobs.reduce((sum, blob) => sum + (blob.missing?.length ?? 0), 0);
}

/** Deletes shards that no record will ever reference. */
export function dropBlobs(context: BlobContext, blobs: readonly BlobRecord[]): void {
  for (const blob of blobs) {
    blob.nodes.forEach((node, index) => {
      if (blob.missing?.includes(index) === true) return;
      settled(
        context.shards.remove(node, [{ writeId: blob.write, index }]),
        'orphan collection finds what this cannot reach',
      );
    });
  }
}
