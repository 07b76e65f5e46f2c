// Decides whether a record may exchange blobs for a new blob with the same bytes. Every rewrite of stored
// data asks here: re-encoding, moves between classes, bucket conversion, append merges and re-encryption.
//
// Invariant: the new blob tolerates as many failures of disks, of nodes and of failure domains as each blob
// that it replaces. The only exception is a complete blob that brings the bytes into the layout which this
// very record asks for. That layout is weaker only after a lifecycle transition or a copy of the record's
// owner, or after an operator's `--force`.
//
// A merge compares each source as if it had the merged size. A small blob has fewer shards to keep apart, so
// with few nodes or domains an appended object could otherwise never be merged, and would stop growing.

import type { BlobRecord } from '../../contracts/records.ts';
import { isOnTarget, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import { isWeaker } from '../../storage/placement/blob-tolerance.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';

interface Requirement {
  /** The layout that the storage class of the record asks for. */
  readonly layout: BlobLayout;
  /** It tells the failure domains. */
  readonly ring: PlacementRing;
}

export function mayExchange(
  replaced: readonly BlobRecord[],
  blob: BlobRecord,
  { layout, ring }: Requirement,
): boolean {
  const isAsRequired = blob.missing === undefined && isOnTarget(blob, layout);
  const pool = ring.poolOf();
  const tolerated = pool.failuresToleratedBy(blob);
  return replaced.every(
    (old) =>
      (isAsRequired && (old.k !== blob.k || !isOnTarget(old, blob))) ||
      !isWeaker(tolerated, pool.failuresToleratedBy({ ...old, size: Math.max(old.size, blob.size) })),
  );
}
