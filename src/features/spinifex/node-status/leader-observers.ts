// Observes the leader of the metadata stream, from a node with or without a view of the metadata.

import { storageNodes, type Config } from '../../../contracts/config/config.ts';
import { firstAnswer } from '../../../cluster/health/observe.ts';
import { isReady } from '../../../cluster/health/shard-state.ts';
import type { MetadataPlane } from '../../../metadata/metadata-store.ts';
import type { StatusCache } from '../../../cluster/health/status-cache.ts';
import type { LeaderObserver } from './leader-check.ts';

/**
 * A NATS server that is cut off names its last leader for some seconds. The read barrier does not pass then,
 * because it needs a quorum to confirm the leader.
 */
export function observeThroughView(
  metadata: MetadataPlane,
  layout: { readonly isRemoved: boolean },
): LeaderObserver {
  return async () => {
    // This covers a view whose disk hangs, and a node that leaves requests to the others.
    if (metadata.pace.problem !== undefined) return undefined;
    // Unlike a listing of objects, this barrier does not wait for the syncs of the view.
    await metadata.buckets.list();
    const { leader, lastRevision, safeRevision } = await metadata.status();
    // A fenced node has a view problem, too.
    if (leader === '' || metadata.viewProblem !== undefined || layout.isRemoved) return undefined;
    return { server: leader, commitIndex: String(lastRevision), appliedIndex: String(safeRevision) };
  };
}

/** A host without a blob node has no view. It reports the leader of a ready storage node that it reaches. */
export function observeThroughPeers(config: Config, statuses: StatusCache): LeaderObserver {
  return () =>
    firstAnswer(
      storageNodes(config).map(async ({ id }) => {
        const status = await statuses.of(id);
        if (status === undefined || !isReady(status) || status.leader === '') return undefined;
        return {
          server: status.leader,
          commitIndex: status.commit_index,
          appliedIndex: status.applied_index,
        };
      }),
    );
}
