// Keeps a commit from counting shards on nodes that have left the ring.
//
// An upload can outlast the removal of a node that receives one of its shards, and a copy or a completed
// upload can name blobs that were on a node that was removed by force. Such shards count as missing, and the
// write floor applies again to new bytes. The stream enforces the check however long the writer pauses,
// because a removal revokes all guards (cluster/ring-changes.ts).

import type { BlobRecord } from '../../contracts/records.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { BlobContext } from '../object-context.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { isWrittenAs } from '../../storage/placement/blob-layout.ts';
import { classLayoutsOf, wantedLayout } from '../../storage/placement/wanted-layout.ts';

type Context = Pick<BlobContext, 'rules' | 'ring'>;

/**
 * What the blobs of a record need. Only new bytes need the write floor. With `none`, readable-blobs.ts
 * decides, which also finds the shards that other nodes have taken over.
 */
export type ShardsNeeded = 'floor' | 'readable' | 'none';

/** A commit that names these blobs must have the condition that this is false. */
export function countsRemovedNode(context: Context, blobs: readonly BlobRecord[]): boolean {
  if (blobs.length > 1 && !namesRemovedNode(context, blobs)) return false;
  return blobs.some((blob) => shardsOnRemovedNodes(context, blob).length > 0);
}

/** Asks the ring once for each node, and not for each shard of up to 10,000 blobs. */
function namesRemovedNode(context: Context, blobs: readonly BlobRecord[]): boolean {
  const named = new Set<BlobRecord['nodes'][number]>();
  let last: BlobRecord['nodes'] | undefined;
  for (const { nodes } of blobs) {
    // Packed blobs with the same layout share the list.
    if (nodes !== last) for (const node of nodes) named.add(node);
    last = nodes;
  }
  const { ring } = context;
  return [...named].some((node) => ring.hasLeft?.(node));
}

/**
 * Returns the record with its shards on removed nodes listed as missing. Throws `shards-unavailable` if a
 * blob then has fewer shards than it needs.
 */
export function withoutRemovedNodes<Named extends { readonly blobs: readonly BlobRecord[] }>(
  context: Context,
  record: Named,
  needed: ShardsNeeded = 'floor',
): Named {
  if (!countsRemovedNode(context, record.blobs)) return record;
  return { ...record, blobs: record.blobs.map((blob) => recounted(context, blob, needed)) };
}

function recounted(context: Context, blob: BlobRecord, needed: ShardsNeeded): BlobRecord {
  const removed = shardsOnRemovedNodes(context, blob);
  if (removed.length === 0) return blob;
  const missing = [...(blob.missing ?? []), ...removed].sort((a, b) => a - b);
  const floor = { floor: blob.k + spareShardsOf(context, blob), readable: blob.k, none: 0 }[needed];
  const left = blob.nodes.length - missing.length;
  if (left >= floor) return { ...blob, missing };
  const nodes = [...new Set(removed.map((index) => blob.nodes[index]))].join(', ');
  throw new PredastoreError(
    'shards-unavailable',
    `node ${nodes} left the cluster with shards of this data: ${left} of ${blob.nodes.length} remain, and ${floor} are needed. ` +
      'Nothing was changed; upload the data again, or wait for repair',
  );
}

/**
 * A blob needs as many spare shards as a new one of the class with its layout. If no class has that layout,
 * it needs those of the cluster's code, or all of its parity if that is less.
 */
function spareShardsOf({ rules }: Context, blob: BlobRecord): number {
  const { k, floor } =
    classLayoutsOf(rules).find((layout) => isWrittenAs(blob, layout)) ?? wantedLayout(rules);
  return Math.min(blob.m, floor - k);
}

/** The indices of the shards that hold bytes and are not listed as missing yet. */
function shardsOnRemovedNodes(context: Context, blob: BlobRecord): readonly number[] {
  const { ring } = context;
  if (!blob.nodes.some((node) => ring.hasLeft?.(node))) return [];
  return blob.nodes.flatMap((node, index) => {
    const isCounted = blob.missing?.includes(index) !== true && hasBytes(blob, index);
    return isCounted && ring.hasLeft?.(node) === true ? [index] : [];
  });
}
