// Makes this node a member of the cluster: it registers, announces its address and publishes its capacity.

import type { MemberTable } from '../../metadata/tables/member-table.ts';
import type { CapacityPublisher } from './capacity-publisher.ts';
import { RemovedNodeError, type ClusterLayout } from './cluster-layout.ts';
import { logConfigConflicts, selfDescription } from './config-conflicts.ts';
import { lacksKinds } from './update-ring.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import {
  IMPORTED_USERS_CAPABILITY,
  KEY_COPIES_CAPABILITY,
  RELABEL_CAPABILITY,
  VERSION_3_CAPABILITIES,
} from '../../contracts/cluster-version.ts';
import type { NodeRecord } from '../../contracts/records.ts';
import { withStartupRetry } from '../../base/platform/startup-retry.ts';

interface MemberPlan {
  readonly layout: ClusterLayout;
  readonly weights: CapacityPublisher;
  readonly members: MemberTable;
  readonly record: NodeRecord;
  readonly clusterKey: Uint8Array;
  /** The operator has recovered this node, so it may have a new key. */
  readonly isRecovered?: boolean;
}

export async function startMember(
  { layout, weights, members, record, clusterKey, isRecovered }: MemberPlan,
  runtime: Runtime,
): Promise<{ stop(): Promise<void> }> {
  const described = {
    ...record,
    ...selfDescription(layout, clusterKey),
    capabilities: [
      ...VERSION_3_CAPABILITIES,
      RELABEL_CAPABILITY,
      IMPORTED_USERS_CAPABILITY,
      KEY_COPIES_CAPABILITY,
    ],
  };
  await withStartupRetry(runtime, 'joining', () => members.register(described, isRecovered));
  await withStartupRetry(runtime, 'announcing the address', () => layout.announce());
  if (layout.isRemoved) {
    // The node was removed while it started, and must not count for the quorum of the views.
    await members.forget(layout.self);
    throw new RemovedNodeError(layout.self);
  }
  await weights.start(members);
  // Publishing updates the ring, and repeats a failed attempt.
  const recordKinds = (): void => void (lacksKinds(members) && weights.start(members));
  const stopWatching = members.onChange(recordKinds);
  recordKinds();
  const stopLogging = logConfigConflicts(layout, members, runtime.logger);
  return {
    stop: () => {
      stopWatching();
      stopLogging();
      return weights.stop();
    },
  };
}
