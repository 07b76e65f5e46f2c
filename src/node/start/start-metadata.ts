// Opens this node's metadata plane, migrates it, and starts the task that maintains the replicas of the
// streams.

import { readFile, rm } from 'node:fs/promises';
import type { Bus } from '../../net/bus/connection.ts';
import { natsServerName } from '../../cluster/nats-server/nats-conf.ts';
import type { ClusterLayout } from '../../cluster/layout/cluster-layout.ts';
import { natsNodes, storageNodes, type Config } from '../../contracts/config/config.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { VIEW_RESERVE_BYTES } from '../../base/core/limits.ts';
import { leaseBucket, publishedSequence, resumePublisherAt } from '../../cluster/election/leader-lease.ts';
import type { Durability, MetadataPlane } from '../../metadata/metadata-store.ts';
import { openMetadata, type MetadataOptions } from '../../metadata/open-metadata.ts';
import type { Peer } from '../../metadata/open-streams.ts';
import type { RollbackPlan } from '../../metadata/recovery/rollback-check.ts';
import type { ViewTransport } from '../../metadata/recovery/view-transfer.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { memoryLimitBytes } from '../../base/platform/process-usage.ts';
import { ifExists, pathExists } from '../../base/platform/if-exists.ts';
import { whyLockIsOnDisk } from '../../base/platform/lmdb-lock.ts';
import { CARRIED_OVER } from '../../cluster/nats-server/single-server-store.ts';
import type { FinishedRecovery } from '../../cluster/node-recovery/finish-recovery.ts';
import type { MaintenanceState } from '../../objects/maintenance/maintenance-state.ts';
import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';
import { discardCarriedStreams, restoreCarriedStreams } from '../../cluster/nats-server/carried-streams.ts';
import { storageOfServers, syncsEveryWrite } from '../../cluster/nats-server/nats-monitor.ts';
import { OWN_STREAMS } from '../../cluster/nats-server/nats-permissions.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { natsServers, replicaNotices, streamReplicas } from '../../cluster/nats-server/stream-replicas.ts';
import { BACKLOG_STREAM } from '../../features/webhooks/backlog-stream.ts';
import { keepStreamReplicas } from '../../cluster/members/replica-keeper.ts';
import { WEBHOOKS } from '../../features/webhooks/webhook-records.ts';
import { askOverBus } from '../../cluster/health/observe.ts';
import { FEATURE_RECORDS } from '../features.ts';
import { migrate } from '../migrations/migrations.ts';

/**
 * The stream keeps so many times as much for who is behind: a whole view is long on its way over a bad link,
 * and events would be lost.
 */
const FOR_STRAGGLERS = 5;

export interface MetadataPlan {
  readonly config: Config;
  readonly layout: ClusterLayout;
  readonly self: NodeId;
  readonly bus: Bus;
  /** For the system account of the NATS servers. */
  readonly system: Bus | undefined;
  readonly transport: ViewTransport;
  readonly directory: string;
  readonly opening: Pick<MetadataOptions, 'followsCleanStop' | 'replaceLocally'>;
  /** Whether a disk of this node has shards, or may have some. */
  readonly holdsShards: boolean;
  readonly earlierData: () => Promise<string | undefined>;
  /** Where the NATS server of this node writes, when it has one. */
  readonly natsServer: string;
  /** If this file exists, a lost stream is restored from the view of this node. */
  readonly restoreMarker: string;
  readonly maintenanceState: MaintenanceState;
  readonly rollback: RollbackPlan;
  /** Undefined unless `predastore recover` has prepared this start. */
  readonly recovery: FinishedRecovery | undefined;
}

export async function startMetadata(plan: MetadataPlan, runtime: Runtime): Promise<MetadataPlane> {
  const { config, self, bus, system, directory, holdsShards, natsServer, restoreMarker } = plan;
  for (const notice of replicaNotices(config)) runtime.logger.warn(notice);
  let restores = false as boolean;
  const leases = leaseBucket(plan.bus.control, runtime);
  const recoveryOptions = await recoveryOptionsOf(plan);
  const plane = await openMetadata({
    viewReserveBytes: VIEW_RESERVE_BYTES,
    ...plan.opening,
    get restores() {
      return (restores = pathExists(restoreMarker));
    },
    recordKinds: FEATURE_RECORDS,
    ...recoveryOptions,
    localMark: () => {
      const mark = plan.maintenanceState.notes.provisional;
      return mark === undefined ? {} : { mark };
    },
    onRestore: async (upTo) => {
      await restoreCarriedStreams({ connection: bus.control, directory: natsServer }, runtime);
      await resumePublisherAt(leases, self, upTo, recoveryOptions.isCarriedOver);
    },
    peers: peersOf(config, self),
    holdsShards,
    earlierData: plan.earlierData,
    connection: bus.control,
    ...(system !== undefined && { system: system.control }),
    believesLeader: config.nats.believesLeader,
    self,
    transport: plan.transport,
    servers: natsServers(config),
    replicas: streamReplicas(config),
    directory,
    streamMessages: config.nats.streamMessages,
    keepForStragglers: FOR_STRAGGLERS * config.nats.streamMessages,
    publishedSequence: () => publishedOrZero(leases, runtime),
    durability: await durabilityOf(config, runtime.logger),
    ...(config.nats.urls.length === 0
      ? { fileStoreBytes: config.nats.maxFileStoreBytes }
      : { serverStorage: () => storageOfServers(config.nats) }),
    serverDisk: () => systemFiles.statfs(natsServer),
    memoryBytes: memoryLimitBytes(),
    members: () => {
      const nodes = natsNodes(config).map(({ id }) => id);
      return { servers: natsServers(config), hasOwn: pathExists(natsServer) && nodes.includes(self), nodes };
    },
    probesCommits: true,
    ownServer: () => ownServerOf(config, self),
    clock: runtime.clock,
    random: runtime.random,
    logger: runtime.logger.child({ part: 'metadata' }),
    metrics: runtime.metrics,
    spaceAccounts: runtime.spaceAccounts,
  });
  warnOfLocksOnDisk(runtime.logger);
  if (restores) {
    await discardCarriedStreams(natsServer);
    await rm(restoreMarker, { force: true });
  }
  await migrateOrClose(plan, plane, runtime);
  // External NATS servers need to grant access to a later stream only once it can exist.
  const streams = (): readonly string[] =>
    OWN_STREAMS.filter((stream) => stream !== BACKLOG_STREAM || plane.records(WEBHOOKS).list().length > 0);
  const kept = { ...plan, streams, pace: plane.pace };
  if (streamReplicas(config) > 1)
    supervise(keepStreamReplicas(kept, runtime), runtime.logger, 'keeping stream replicas');
  return plane;
}

async function migrateOrClose(plan: MetadataPlan, metadata: MetadataPlane, runtime: Runtime): Promise<void> {
  const { layout, bus, rollback, recovery } = plan;
  const parts = {
    ...plan,
    metadata,
    removed: layout.record?.removed ?? [],
    ask: askOverBus(bus),
    maySkipSilent: async () => recovery?.hasLostNodes === true || (await rollback.startsAlone()),
    onWaiting: rollback.onWaiting,
  };
  try {
    if (!(await metadata.status()).fenced) await migrate(parts, runtime);
  } catch (error) {
    await metadata.close();
    throw error;
  }
}

async function recoveryOptionsOf({ self, layout, rollback, recovery, restoreMarker }: MetadataPlan) {
  return {
    rollback: { ...rollback, isRecovered: recovery !== undefined },
    isForming: layout.record?.metadata?.change?.forming === true,
    isCarriedOver:
      recovery === undefined && (await ifExists(readFile(restoreMarker, 'utf8'))) === CARRIED_OVER,
    reportedBy: recovery?.hasReport === true ? self : undefined,
    hasLostNodes: recovery?.hasLostNodes === true,
  };
}

/**
 * A cluster that grows keeps the `[[db]]` entries it had, so any metadata from before is on one of those
 * nodes. With a cluster record the metadata members change, so any node may have it.
 */
function peersOf(config: Config, self: NodeId): readonly Peer[] {
  const servers = new Set(natsNodes(config).map(({ id }) => id));
  const others = storageNodes(config).filter(({ id }) => id !== self);
  return others.map(({ id }) => ({ id, isRequired: servers.has(id) || config.clusterId !== undefined }));
}

function ownServerOf(config: Config, self: NodeId): string | undefined {
  const own = natsNodes(config).find(({ id }) => id === self);
  return own && natsServerName(own);
}

async function durabilityOf({ nats }: Config, logger: Logger): Promise<Durability> {
  if (nats.allowUnsafeSync) return 'unsafe';
  if (nats.urls.length === 0) return 'supervised';
  return (await syncsEveryWrite(nats, logger)) ? 'seen' : 'asserted';
}

function warnOfLocksOnDisk(logger: Logger): void {
  const reason = whyLockIsOnDisk();
  if (reason === undefined) return;
  logger.warn(
    'the lock files of LMDB are on the disks, so a full or failed file system can end the node: give it a writable tmpfs at /dev/shm',
    { reason },
  );
}

/** If the position of the event publisher cannot be read, no event counts as published. */
function publishedOrZero(leases: ReturnType<typeof leaseBucket>, { logger }: Runtime): Promise<number> {
  return publishedSequence(leases).catch((error: unknown) => {
    logger.warn('cannot read the position of the event publisher: truncation of the metadata stream waits', {
      error,
    });
    return 0;
  });
}
