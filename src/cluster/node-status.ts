// Reports the status and readiness of this node, for `s3.admin.status` and for health checks. The field names
// of the status are a contract with Spinifex.

import type { Bus } from '../net/bus/connection.ts';
import { CLUSTER_VERSION } from '../contracts/cluster-version.ts';
import type { ReplyOf } from '../contracts/operations.ts';
import { natsNodes, storageNodes, type Config } from '../contracts/config/config.ts';
import type { NodeId } from '../base/core/ids.ts';
import { METADATA_LOW_FRACTION } from '../base/core/limits.ts';
import type { Readiness } from '../s3/gateway/node-routes.ts';
import type { ViewPosition } from './health/layout-lag.ts';
import { askOverBus, firstAnswer, membersOf } from './health/observe.ts';
import type { PaceReport } from './health/pace-report.ts';
import { REPLICA_BEHIND } from './health/phrases.ts';
import { lagText } from './health/slow-nodes.ts';
import { isReady } from './health/shard-state.ts';
import type { SweepCoverage } from '../objects/maintenance/repair-coverage.ts';
import type { SweepReport } from '../objects/maintenance/repair-sweep.ts';
import type { CapacityReport } from '../metadata/log/metadata-capacity.ts';
import type { MetadataPlane, PlaneStatus } from '../metadata/metadata-store.ts';
import { nativeCoreProblem, nativeCoreState } from '../base/platform/native-status.ts';
import type { ShardStore } from '../storage/segments/shard-store.ts';
import type { KindSpace } from '../storage/disks/disk-report.ts';
import { classStatusesOf, weakestTolerance, type ClassSources } from './health/class-report.ts';
import { ringOfConfig } from './cluster-ring.ts';
import type { ClusterLayout } from './layout/cluster-layout.ts';
import { configConflicts } from './layout/config-conflicts.ts';
import type { ClusterMembership } from './membership.ts';
import { natsServerName } from './nats-server/nats-conf.ts';
import type { ServedCertificate } from '../net/pki/served-certificate.ts';
import { RUNNING_RELEASE } from '../base/platform/version.ts';
import type { Pool } from '../storage/placement/pool.ts';
import type { StatusCache } from './health/status-cache.ts';
import type { ClusterTime } from './time/cluster-time.ts';
import type { DeletionGate } from '../objects/deletion-gate.ts';
import { holdStatusOf } from './health/hold-reports.ts';
import { joinHostPort } from '../base/core/host-port.ts';

/** Leaves room in a reply's field for the sentence around a reason. */
const REASON_MAX = 512;

export interface StatusSources {
  readonly config: Config;
  readonly layout: ClusterLayout;
  readonly self: NodeId;
  readonly metadata: MetadataPlane;
  readonly membership: ClusterMembership;
  /** Absent: the node is fenced and has not opened them. */
  readonly disks?: {
    readonly store: ShardStore;
    readonly status: () => StatusFields;
    readonly spaceOf: (pool: Pool) => KindSpace;
  };
  /** Absent: the node is fenced and runs no sweeps. */
  readonly sweeps?: {
    readonly report: () => SweepReport;
    readonly losses: () => StatusFields | undefined;
    readonly coverage: Pick<SweepCoverage, 'gap' | 'invalidate'>;
  };
  /** Absent on a fenced node. */
  readonly layoutLag?: (position: ViewPosition) => Promise<string | undefined>;
  /** Absent on a fenced node. */
  readonly pace?: PaceReport;
  /** Absent on a fenced node. */
  readonly reencoding?: () => StatusFields;
  /** What the schedulers of the other nodes yield to. Absent on a fenced node. */
  readonly load?: () => StatusFields;
  /** Absent on a fenced node. */
  readonly members?: { readonly isAboutToGrow: boolean };
  /** Absent on a fenced node. */
  readonly features?: { status(): StatusFields };
  /** Absent on a fenced node. */
  readonly doctor?: { status(): StatusFields };
  /** Of the S3 endpoint; absent: it has none. */
  readonly certificate: Pick<ServedCertificate, 'expiresMs'> | undefined;
  /** Absent unless the node is a `[[host]]` with a meta node. */
  readonly statusPort?: { readonly problem: string | undefined } | undefined;
  readonly pressure?: () => string | undefined;
  readonly traffic?: { readonly earlierNodes: readonly NodeId[] };
}

export async function adminStatusOf(
  sources: StatusSources & { readonly time: ClusterTime; readonly gate: DeletionGate },
): Promise<ReplyOf<'AdminStatus'>> {
  const { config, self, metadata, disks } = sources;
  // The gauges report a store that cannot answer; the rest of the status is still returned.
  const asking = disks?.store.status().catch(() => undefined);
  const [seen, pending, ownProblem] = await Promise.all([
    metadata.status(),
    metadata.pendingRepairCount(),
    metadata.replicaProblem(),
  ]);
  const status = withOwnReplica(seen, ownProblem, sources);
  const space = await asking;
  // Nothing may be awaited after this, so that the report describes the layout that was just confirmed.
  const lag = await sources.layoutLag?.(status);
  const { ready, reason } = judge(seen, sources);
  const leader = natsNodes(config).find((node) => natsServerName(node) === status.leader);
  const isLeader = leader?.id === self;
  return {
    node_id: String(self),
    state: stateOf(status, isLeader),
    leader: status.leader,
    leader_addr: leader === undefined ? '' : joinHostPort(leader.natsServer),
    // JetStream does not expose its term to clients.
    term: '0',
    commit_index: String(status.lastRevision),
    applied_index: String(status.safeRevision),
    is_leader: isLeader,
    objects: status.objects,
    buckets: status.buckets,
    ...metadataSpaceOf(status.room),
    ...releaseOf(sources),
    ...NATIVE_CORE,
    ready,
    ...(ready || reason === undefined ? {} : { not_ready: reason }),
    ...(space && { free_fraction: space.freeFraction }),
    ...disks?.status(),
    data_shards: config.erasure.dataShards,
    parity_shards: config.erasure.parityShards,
    ...redundancyOf(status, { pending, lag }, sources),
    supports_reencoding: true,
    full_copy_buckets: status.fullCopyBuckets,
    ...sources.reencoding?.(),
    ...sources.load?.(),
    ...sources.features?.status(),
    ...statusPortOf(sources),
    ...conflictsOf(sources),
    ...problemsOf(status, sources),
    ...paceOf(status, sources),
    ...certificateOf(sources),
    ...clockOf(sources.time),
    ...holdStatusOf(sources.gate),
  };
}

interface MemberStatus extends PlaneStatus {
  readonly replicaProblem?: string;
  /** Present if the lag is that problem. */
  readonly replicaLagMs?: number;
}

/**
 * Combines what the stream's leader and this node know of its replica. The count is corrected too, because
 * earlier releases compute their verdict from it alone.
 */
function withOwnReplica(
  status: PlaneStatus,
  replicaProblem: string | undefined,
  { config, self, pace }: StatusSources,
): MemberStatus {
  const own = natsNodes(config).find(({ id }) => id === self);
  if (own === undefined) return status;
  const server = natsServerName(own);
  // Only a leader can tell the lag, and a replica that has stopped needs another remedy.
  const lagMs =
    replicaProblem === undefined && status.behind !== undefined
      ? pace?.excessiveLagMs(status.behind.includes(server))
      : undefined;
  if (lagMs === undefined) return withReplicaProblem(status, server, replicaProblem);
  return { ...withReplicaProblem(status, server, `its replica is ${lagText(lagMs)}`), replicaLagMs: lagMs };
}

function withReplicaProblem(
  status: PlaneStatus,
  server: string,
  replicaProblem: string | undefined,
): MemberStatus {
  const { replicas, servers = [], behind = [] } = status;
  if (behind.includes(server)) return { ...status, replicaProblem: replicaProblem ?? REPLICA_BEHIND };
  if (replicaProblem === undefined) return status;
  const isCounted = replicas !== undefined && servers.includes(server);
  const corrected = isCounted && { replicas: { ...replicas, following: replicas.following - 1 } };
  return { ...status, replicaProblem, ...corrected };
}

function problemsOf(status: MemberStatus, sources: StatusSources): StatusFields {
  const { replicaProblem, commitProblem, isViewDamaged, isViewContested } = status;
  const [{ viewProblem }, pressure] = [sources.metadata, sources.pressure?.()];
  return {
    ...sources.doctor?.status(),
    ...(pressure !== undefined && { pressure }),
    ...((isViewDamaged || isViewContested) && { view_damaged: true }),
    ...(viewProblem !== undefined && { view_problem: viewProblem }),
    ...(replicaProblem !== undefined && { metadata_replica_problem: replicaProblem.slice(0, REASON_MAX) }),
    ...(commitProblem !== undefined && { commit_problem: commitProblem.slice(0, REASON_MAX) }),
  };
}

function paceOf({ replicaLagMs }: MemberStatus, { pace }: StatusSources): StatusFields {
  return pace?.fields(replicaLagMs) ?? {};
}

function clockOf({ problem }: ClusterTime): StatusFields {
  return problem === undefined ? {} : { clock_problem: problem };
}

function certificateOf({ certificate }: StatusSources): StatusFields {
  return certificate === undefined
    ? {}
    : { certificate_expires: new Date(certificate.expiresMs).toISOString() };
}

export type StatusFields = Partial<ReplyOf<'AdminStatus'>>;

const NATIVE_CORE: StatusFields = {
  native_core: nativeCoreState,
  ...(nativeCoreProblem !== undefined && { native_core_problem: nativeCoreProblem.slice(0, 1024) }),
};

function releaseOf({ metadata, traffic }: StatusSources): StatusFields {
  const nodes = [...(traffic?.earlierNodes ?? [])];
  const earlier = nodes.length > 0 && { earlier_nodes: nodes };
  const { clusterVersion } = metadata.members;
  // A fenced node may not have raised the version.
  const stored = clusterVersion > 0 && { cluster_version: clusterVersion };
  return { ...RUNNING_RELEASE, cluster_version_max: CLUSTER_VERSION, ...stored, ...earlier };
}

function conflictsOf({ layout, metadata }: StatusSources): StatusFields {
  const conflicts = configConflicts(layout, metadata.members);
  return conflicts.length === 0 ? {} : { config_conflicts: conflicts };
}

function statusPortOf({ statusPort }: StatusSources): StatusFields {
  const problem = statusPort?.problem;
  return problem === undefined ? {} : { node_status_problem: problem.slice(0, 1024) };
}

function redundancyOf(
  status: PlaneStatus,
  { pending, lag }: { readonly pending: number | undefined; readonly lag: string | undefined },
  sources: StatusSources,
): StatusFields {
  const { replicas, servers } = status;
  const shards = { ...(lag !== undefined && { shards_unchecked: lag }), ...shardsOf(sources) };
  const hasShards = pending === 0 && shards.shards_missing === 0 && shards.shards_unchecked === undefined;
  const members = natsNodes(sources.config);
  const holders = members.filter((node) => servers?.includes(natsServerName(node)));
  return {
    ...(replicas && {
      metadata_replicas: replicas.configured,
      metadata_replicas_following: replicas.following,
    }),
    ...(servers && { metadata_servers: [...servers].sort(), metadata_nodes: holders.map(({ id }) => id) }),
    metadata_members: members.map(({ id }) => id),
    ...(areMembersChanging(sources) && { metadata_changing: true }),
    ...(pending !== undefined && { repairs_owed: pending }),
    ...shards,
    caught_up: hasShards && replicas !== undefined && replicas.following >= replicas.configured,
  };
}

function areMembersChanging({ layout, members }: StatusSources): boolean {
  return layout.record?.metadata?.change !== undefined || members?.isAboutToGrow === true;
}

function shardsOf({ config, metadata, sweeps, disks }: StatusSources): StatusFields {
  if (sweeps === undefined) return { shards_missing: 0, shards_unchecked: 'it has not opened its store' };
  const { gap } = sweeps.coverage;
  const { missing, crowded, withoutRoom, protection } = sweeps.report();
  const { ring } = metadata.members;
  const seen = { config, ring: ring?.record ?? ringOfConfig(config), protection };
  return {
    shards_missing: missing,
    ...(crowded > 0 && { shards_to_spread: crowded }),
    ...(withoutRoom > 0 && { shards_without_room: withoutRoom }),
    ...sweeps.losses(),
    ...(gap !== undefined && { shards_unchecked: gap }),
    ...(ring && { ring_epoch: ring.record.epoch }),
    ...classesOf(seen, disks),
    ...(protection && {
      ...weakestTolerance(seen, protection),
      ...(protection.groups.length > 0 && {
        disk_failures_tolerated: Math.min(...protection.groups.map(({ diskFailures }) => diskFailures)),
      }),
      shards_to_move: protection.toMove,
      shards_to_restore: protection.toRestore,
      shards_unplaced: protection.unplaced,
      critical_domains: [...protection.criticalDomains],
    }),
  };
}

function classesOf(seen: ClassSources, disks: StatusSources['disks']): StatusFields {
  const classes = disks === undefined ? [] : classStatusesOf(seen, disks.spaceOf);
  return classes.length === 0 ? {} : { storage_classes: [...classes] };
}

function stateOf(status: PlaneStatus, isLeader: boolean): string {
  if (status.fenced) return 'Fenced';
  if (!status.reachable || status.leader === '') return 'Unavailable';
  return isLeader ? 'Leader' : 'Follower';
}

/** Whether this node can serve requests. */
export async function readinessOf(sources: StatusSources): Promise<Readiness> {
  return judge(await sources.metadata.status(), sources);
}

/** A gateway without storage forwards every request, so it is ready while some storage node is. */
export async function gatewayReadiness(
  config: Config,
  bus: Bus,
  statuses: StatusCache,
  problem?: string,
): Promise<Readiness> {
  if (!bus.control.connected) return { ready: false, reason: 'not connected to NATS' };
  if (problem !== undefined) return { ready: false, reason: problem };
  const firstReady = (ids: readonly NodeId[]): Promise<NodeId | undefined> =>
    firstAnswer(
      ids.map(async (id) => {
        const status = await statuses.of(id);
        return status !== undefined && isReady(status) ? id : undefined;
      }),
    );
  // It has no view, so only the other nodes know which nodes were added since its file was written.
  const ready =
    (await firstReady(storageNodes(config).map(({ id }) => id))) ??
    (await firstReady(membersOf([], await askOverBus(bus)(undefined, 'AdminMembership'))));
  return ready === undefined ? { ready: false, reason: 'no storage node is ready' } : { ready: true };
}

function silenceOf({ isStreamGone, room }: PlaneStatus): string {
  if (isStreamGone === true)
    return 'the NATS servers have no metadata stream. If its files are lost, stop every node and run "predastore recover"';
  return `metadata does not answer${room.isLow ? `: ${describeRoom(room)}` : ''}`;
}

function judge(status: PlaneStatus, { config, layout, membership, metadata }: StatusSources): Readiness {
  const { replicas } = status;
  if (layout.isRemoved) return { ready: false, reason: 'this node was removed from the cluster' };
  if (status.fenced) return { ready: false, reason: 'metadata is fenced' };
  const { viewProblem = metadata.pace.problem } = metadata;
  if (viewProblem !== undefined) return { ready: false, reason: viewProblem };
  if (!status.reachable) return { ready: false, reason: silenceOf(status) };
  // A leader that has lost its followers still answers until it steps down.
  if (replicas !== undefined && replicas.following <= replicas.configured / 2) {
    const reason = `metadata has no quorum: ${replicas.following} of ${replicas.configured} replicas follow`;
    return { ready: false, reason };
  }
  if (status.commitProblem !== undefined)
    return { ready: false, reason: `metadata commits fail (${status.commitProblem.slice(0, REASON_MAX)})` };
  const { writeFloor } = config.erasure;
  if (membership.knownSlots < writeFloor) {
    return {
      ready: false,
      reason: `${membership.knownSlots} of ${writeFloor} needed storage nodes have joined`,
    };
  }
  return readyDespite(status);
}

function readyDespite({ isViewDamaged, room }: PlaneStatus): Readiness {
  if (isViewDamaged) return { ready: true, reason: 'ready, but part of the metadata view is corrupt' };
  return room.isLow ? { ready: true, reason: `ready, but ${describeRoom(room)}` } : { ready: true };
}

function metadataSpaceOf(room: CapacityReport): StatusFields {
  // If JetStream refuses writes far below the nearest visible limit, another limit is the cause.
  const limit = room.usedFraction >= METADATA_LOW_FRACTION ? room.of : 'unknown';
  return { metadata_used_percent: percentOf(room), ...(room.isFull && { metadata_limit_reached: limit }) };
}

function percentOf({ usedFraction }: CapacityReport): number {
  return Math.min(1000, Math.floor(usedFraction * 100));
}

function describeRoom(room: CapacityReport): string {
  const used = room.of === 'unknown' ? 'used up' : `${percentOf(room)}% used`;
  return `the metadata storage is ${used}${room.isFull ? ': new objects are refused' : ''}`;
}
