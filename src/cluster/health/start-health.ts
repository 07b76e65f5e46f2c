// Connects the health verdict to the parts of this node.

import type { NodeId } from '../../base/core/ids.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { natsNodes, storageNodes, type Config } from '../../contracts/config/config.ts';
import { natsPortsOf, shardPortOf, type NodePort } from '../../contracts/config/node-ports.ts';
import { FirstCatchUp } from './first-catch-up.ts';
import { HealthMonitor } from './health-monitor.ts';
import { PaceReport } from './pace-report.ts';
import { PeerWatch } from './peer-watch.ts';
import { lateWriteWatcher } from '../../objects/maintenance/late-writes.ts';
import type { Maintenance } from '../../objects/maintenance/maintenance.ts';
import { SweepCoverage } from '../../objects/maintenance/repair-coverage.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { BlobContext } from '../../objects/object-context.ts';
import { probePort } from '../../base/platform/port-probe.ts';
import type { ShardClient } from '../../storage/shards/shard-client.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import type { ClusterRing } from '../cluster-ring.ts';
import type { ClusterMembership } from '../membership.ts';
import { describeMembers } from '../layout/describe-members.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { StatusCache } from './status-cache.ts';
import type { Membership } from './verdict.ts';

interface HealthPlan {
  readonly config: Config;
  readonly statuses: StatusCache;
  readonly metadata: MetadataPlane;
  readonly ring: ClusterRing;
  /** Absent on a fenced node. */
  readonly gateways?: { describe(): Pick<Membership, 'gateways'> } | undefined;
}

interface CoveragePlan extends Omit<HealthPlan, 'statuses'> {
  readonly bus: Bus;
  readonly objects: Pick<BlobContext, 'self'>;
  readonly maintenance: Maintenance;
  readonly membership: ClusterMembership;
}

export interface PeerWatchPlan {
  readonly layout: ClusterLayout;
  readonly ring: ClusterRing;
  readonly membership: ClusterMembership;
  readonly shards: ShardClient;
}

export function startPeerWatch(plan: PeerWatchPlan, { clock, random, logger }: Runtime): PeerWatch {
  return new PeerWatch({
    ports: () => neededPorts(plan),
    probe: (port) => probePort(port, { clock, random }),
    isDown: (node) => {
      const { condition, fault } = plan.shards.judgement(node);
      // A node that is only slow is reachable, and serves reads.
      return condition === 'down' && fault !== 'slow';
    },
    onUnreachable: (node) => plan.shards.probe(node),
    onReturn: plan.membership.onReturn,
    clock,
    logger: logger.child({ part: 'health' }),
  });
}

export function startPaceReport(
  { layout, ring, shards }: PeerWatchPlan,
  { pace }: MetadataPlane,
  { metrics }: Runtime,
): PaceReport {
  const peers = (): NodeId[] => ring.record.nodes.flatMap(({ id }) => (id === layout.self ? [] : id));
  return new PaceReport({ pace, shards, peers, metrics });
}

/** Nodes do not use each other's S3 ports, so a firewall may close those. */
function neededPorts({ layout, ring, membership }: PeerWatchPlan): readonly NodePort[] {
  const { config, self, record } = layout;
  const shardPorts = ring.record.nodes.flatMap(({ id }) => {
    const location = membership.locate(id);
    return location === undefined ? [] : [shardPortOf(config, id, location.address)];
  });
  // Servers start and stop while the metadata members change, and the verdict reports that change.
  const servers = record?.metadata?.change === undefined ? natsNodes(config) : [];
  const usesRoutes = servers.some(({ id }) => id === self);
  const natsPorts = servers.flatMap(({ id }) => natsPortsOf(config, id, usesRoutes));
  return [...shardPorts, ...natsPorts].filter(({ node }) => node !== self);
}

export function startHealthMonitor(plan: HealthPlan, { clock, logger, metrics }: Runtime): HealthMonitor {
  return new HealthMonitor({
    configured: storageNodes(plan.config).map(({ id }) => id),
    membership: () => ({ ...describeMembers(plan), ...plan.gateways?.describe() }),
    statuses: plan.statuses,
    clock,
    logger: logger.child({ part: 'health' }),
    metrics,
  });
}

export function startFirstCatchUp(self: NodeId, plan: HealthPlan, { clock, logger }: Runtime): FirstCatchUp {
  return new FirstCatchUp({
    self,
    members: () => plan.metadata.members.list(),
    membership: () => describeMembers(plan),
    statuses: plan.statuses,
    clock,
    logger: logger.child({ part: 'health' }),
  });
}

export function startSweepCoverage(
  { objects, config, bus, metadata, ring, maintenance, membership }: CoveragePlan,
  { clock, logger }: Runtime,
): SweepCoverage {
  const coverage = new SweepCoverage({
    isRepairEnabled: config.maintenance.repair.enabled,
    report: () => maintenance.report.repair,
    requestSweep: () => maintenance.ask('repair'),
    journalled: async () => {
      const entries = await metadata.pendingRepairCount();
      // The view has to show the repairs whose entries have just left the journal.
      await metadata.blobs.catchUp();
      return entries;
    },
    obstacle: () => {
      if (!bus.control.connected) return 'it is not connected to NATS';
      const isReadable = metadata.viewProblem === undefined && metadata.blobs.complete;
      return isReadable ? undefined : 'it cannot read every metadata record (see its log)';
    },
    clock,
    logger: logger.child({ part: 'maintenance' }),
  });
  // The sweep also moves the shards that belong elsewhere under the new ring.
  ring.onEpoch(() => coverage.invalidate('the last membership change'));
  // A node that stopped may have committed degraded writes without adding them to the repair journal.
  membership.onReturn((id) => coverage.invalidate(`node ${id} started`));
  metadata.blobs.changes.watch(lateWriteWatcher({ self: objects.self, ring, coverage }));
  return coverage;
}
