// Pauses the moves between storage classes in metadata that is rebuilt from shards.
//
// Shards and backups may name a class that an object has left since. After a rebuild, its data would be moved
// back, to disks that may have no room for it.

import type { ClusterRecord } from '../../contracts/cluster-record.ts';

/**
 * Undefined if the cluster never had classes. The result is one millisecond newer, so it replaces
 * the other copies of this layout but no later change, which this node may have missed.
 */
export function withPausedMoves(layout: ClusterRecord | undefined): ClusterRecord | undefined {
  if (layout?.storageClasses === undefined) return undefined;
  return {
    ...layout,
    epoch: layout.epoch + 1,
    changed: new Date(Date.parse(layout.changed) + 1).toISOString(),
    reencoding: { ...layout.reencoding, paused: true },
  };
}
