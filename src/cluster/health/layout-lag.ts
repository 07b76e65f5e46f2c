// Says whether the reports of a node may describe an earlier layout than the one in force.
//
// The ring, the metadata members, the erasure code and the storage classes reach a node through its view, and
// a change of its disks reaches the ring in the background. Nodes that are behind agree with each other, so
// comparing their reports does not show that.

import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import type { PlaneStatus } from '../../metadata/metadata-store.ts';
import type { BlobLedger } from '../../metadata/ledger/blob-ledger.ts';

/** Well below the time after which a node that does not report counts as down. */
const CATCH_UP_LIMIT_MS = 1_000;

interface LagSources {
  readonly metadata: { readonly blobs: Pick<BlobLedger, 'catchUp'> };
  readonly disks: { readonly arePublished: () => boolean };
  readonly clock: Clock;
}

export type ViewPosition = Pick<PlaneStatus, 'appliedRevision' | 'lastRevision'>;

/** The reason as a clause; undefined if the node has every change from before `position` was read. */
export async function layoutLagOf(
  position: ViewPosition,
  { metadata, disks, clock }: LagSources,
): Promise<string | undefined> {
  const view = { isCurrent: position.appliedRevision >= position.lastRevision };
  if (!view.isCurrent) {
    // A node learns that a write has missed it only when it writes the record to its view.
    const catchingUp = metadata.blobs.catchUp().then(() => (view.isCurrent = true));
    await settledWithin(clock, CATCH_UP_LIMIT_MS, catchingUp);
  }
  if (!view.isCurrent) return 'it has not applied the latest changes of the metadata';
  return disks.arePublished() ? undefined : 'the last change of its disks has not reached the ring';
}
