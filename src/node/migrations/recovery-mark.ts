// Turns the marks of a provisional recovery, which each node kept in its maintenance state below cluster
// version 5, into the record that holds the deletions of all nodes.
//
// Invariant: a node gives up its mark only after the record is stored.

import type { AskNode } from '../../cluster/health/observe.ts';
import { VERSION_5 } from '../../contracts/cluster-version.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { SINGLE } from '../../metadata/records/record-kind.ts';
import { RECOVERY, type ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import type { MaintenanceState } from '../../objects/maintenance/maintenance-state.ts';
import type { Peer } from './peer-releases.ts';

export interface MarkParts {
  readonly metadata: MetadataPlane;
  readonly maintenanceState: MaintenanceState;
  readonly ask: AskNode;
}

export async function storeRecoveryMark(parts: MarkParts, peers: readonly Peer[]): Promise<void> {
  const { metadata, maintenanceState } = parts;
  const own = maintenanceState.notes.provisional;
  const mark =
    metadata.members.clusterVersion >= VERSION_5
      ? own
      : (markOfRestore(parts) ?? own ?? (await markOfPeers(parts, peers)));
  if (mark === undefined) return;
  await metadata.records(RECOVERY).change(SINGLE, (before) => {
    const namesReport = mark.reportedBy !== undefined && mark.since === before?.since;
    return namesReport ? mark : (before ?? mark);
  });
  if (own !== undefined) await maintenanceState.update({ provisional: undefined });
}

/** A restore has left no mark on a node that was down, and releases before 0.6.0 left none at all. */
function markOfRestore({ metadata, maintenanceState }: MarkParts): ProvisionalRecovery | undefined {
  const [upTo, { stream }] = [metadata.lineage.restoredUpTo, metadata.blobs];
  const own = maintenanceState.notes.provisional;
  const isNew = own === undefined ? maintenanceState.isOfOtherStream(stream) : own.since < stream;
  return upTo !== undefined && isNew ? { v: 1, since: stream, upTo } : undefined;
}

/** A peer stores its own mark too, but this node might have begun to delete by then. */
async function markOfPeers(
  { ask }: MarkParts,
  peers: readonly Peer[],
): Promise<ProvisionalRecovery | undefined> {
  for (const { id, stored } of peers) {
    if (stored?.mark !== undefined) return { ...stored.mark, v: 1 };
    // Release 0.9.0 does not send its mark with that answer.
    const { since, up_to: upTo, released = [] } = (stored && (await ask(id, 'AdminRecovery', {}))) ?? {};
    if (since !== undefined && upTo !== undefined) return { v: 1, since, upTo, released };
  }
  return undefined;
}
