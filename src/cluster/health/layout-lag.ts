// Says whether the reports of a node may describe an earlier layout than the one in force.
//
// The ring, the metadata members, the erasure code and the storage classes reach a node through its view, and
// a change of its disks reaches the ring in the background. Nodes that are behind agree with each other, so
// comparing their reports does not show that.

import { METADATA_RETRY_TIMEOUT_MS } from '../../base/core/limits.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import type { PlaneStatus } from '../../metadata/metadata-store.ts';
import type { MetadataPace } from '../../metadata/log/pace/metadata-pace.ts';
import type { BlobLedger } from '../../metadata/ledger/blob-ledger.ts';

/** Allows for a few retransmissions on a full link. The caller gets heartbeats meanwhile. */
const CATCH_UP_MS = 2_000;
/** The replica stores a change, and the view may need two transactions. Each waits for other syncs too. */
const CATCH_UP_SYNCS = 12;

interface LagSources {
  readonly metadata: {
    readonly blobs: Pick<BlobLedger, 'catchUp'>;
    readonly pace: Pick<MetadataPace, 'syncMs' | 'peerSyncMs' | 'problem'>;
  };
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
  const { syncMs = 0, peerSyncMs = 0, problem } = metadata.pace;
  // A node that cannot keep up counts as failed anyway, and would delay every caller.
  if (!view.isCurrent && problem === undefined) {
    // A node learns that a write has missed it only when it writes the record to its view.
    const catchingUp = metadata.blobs.catchUp().then(() => (view.isCurrent = true));
    const limitMs = CATCH_UP_MS + CATCH_UP_SYNCS * Math.max(syncMs, peerSyncMs);
    await settledWithin(clock, Math.min(limitMs, METADATA_RETRY_TIMEOUT_MS), catchingUp);
  }
  if (!view.isCurrent) return 'it has not applied the latest changes of the metadata';
  return disks.arePublished() ? undefined : 'the last change of its disks has not reached the ring';
}
