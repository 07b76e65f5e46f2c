// Notices commits that leave the cluster short of a shard after the last repair sweep began.
//
// Every node applies every record, so it learns of such a write even if the writer could not add it to the
// repair journal, or placed or moved it by a ring that has changed since.

import type { BlobRecord } from '../../contracts/records.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { BlobChange, RecordWatcher } from '../../metadata/blobs/record-changes.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import type { SweepCoverage } from './repair-coverage.ts';

interface LateWriteParts {
  readonly self: NodeId;
  readonly ring: Pick<PlacementRing, 'epoch' | 'members'>;
  readonly coverage: Pick<SweepCoverage, 'invalidate' | 'notePendingRepair' | 'clearPendingRepair'>;
}

export function lateWriteWatcher({ self, ring, coverage }: LateWriteParts): RecordWatcher {
  const isPending = (blob: BlobRecord): boolean =>
    blob.missing?.some((index) => blob.nodes[index] === self && hasBytes(blob, index)) === true;
  /** `before` is the blob as the record named it until this commit. */
  const isOnRemovedNode = (blob: BlobRecord, before?: BlobRecord): boolean =>
    blob.epoch < ring.epoch &&
    blob.nodes.some(
      (node, index) => !ring.members.has(node) && node !== before?.nodes[index] && hasBytes(blob, index),
    );
  // Shards that were there before do not count, or each commit of the sweep that moves them away would
  // request another sweep.
  const movesToRemovedNode = ({ before, after }: BlobChange): boolean => {
    const suspects = after.filter((blob) => isOnRemovedNode(blob));
    if (suspects.length === 0) return false;
    const earlier = new Map(before.map((blob) => [blob.write, blob]));
    return suspects.some((blob) => earlier.has(blob.write) && isOnRemovedNode(blob, earlier.get(blob.write)));
  };
  return {
    onChange(_subject: string, change: BlobChange): void {
      const { after, added, released } = change;
      for (const blob of released) coverage.clearPendingRepair(blob.write);
      for (const blob of after) {
        if (isPending(blob)) coverage.notePendingRepair(blob.write);
        else coverage.clearPendingRepair(blob.write);
      }
      if (added.some((blob) => isOnRemovedNode(blob)) || movesToRemovedNode(change))
        coverage.invalidate('a write placed a shard on a removed node');
    },
    // The commits that the new view has in addition were never announced.
    onReplaced: () => coverage.invalidate('its copy of the metadata was replaced'),
  };
}
