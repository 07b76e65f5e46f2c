// Decides whether a record may exchange blobs for a new blob with the same bytes. Every rewrite of stored
// data asks here: re-encoding, moves between classes, bucket conversion, append merges and re-encryption.
//
// Invariant: the new blob tolerates as many failures of disks, of nodes and of failure domains as each blob
// that it replaces. The only exception is a complete blob that brings the bytes into the layout which this
// very record asks for. That layout is weaker only after a lifecycle transition or a copy of the record's
// owner, or after an operator's `--force`.

import type { BlobRecord } from '../../contracts/records.ts';
import { isOnTarget, type BlobLayout } from '../../storage/placement/blob-layout.ts';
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
      pool.failuresToleratedBy(old).every((failures, at) => failures <= (tolerated[at] ?? 0)),
  );
}
