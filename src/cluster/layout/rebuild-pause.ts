// Pauses the moves between storage classes after the metadata was rebuilt from shards.
//
// Shards and backups may name a class that an object has left since. After a rebuild, its data would be moved
// back, to disks that may have no room for it.
//
// Invariant: the pause ends only by a change of a record that has the time of the rebuild. A copy that is
// newer than the one that the rebuild found lacks that time, so it gets the pause when a node compares them.

import type { ClusterRecord } from '../../contracts/cluster-record.ts';

/** Returns `record` itself if it knows of this rebuild, or if the cluster never had classes. */
export function withRebuildPause(record: ClusterRecord, rebuilt: string | undefined): ClusterRecord {
  const { reencoding, storageClasses } = record;
  if (rebuilt === undefined || storageClasses === undefined || rebuilt <= (reencoding?.rebuilt ?? ''))
    return record;
  return { ...record, reencoding: { ...reencoding, paused: true, rebuilt } };
}
