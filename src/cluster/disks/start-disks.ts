// Opens the disks of this node, and later connects them to repair, the ring and the admin API.

import type { StatusCache } from '../health/status-cache.ts';
import { checkAddition } from '../layout/added-space.ts';
import { hasAutomaticCode } from '../layout/code-choice.ts';
import type { CapacityPublisher } from '../layout/capacity-publisher.ts';
import type { ClusterLayout } from '../layout/cluster-layout.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Scheduler } from '../../base/scheduler/scheduler.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { DISK_KINDS, type DiskKind, type DiskChoice } from '../../base/core/disk-kind.ts';
import { wrapError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import type { NodeKeys } from '../../storage/data-directory/node-keys.ts';
import { SealedCopies, type SealedCopiesParts } from './sealed-config/sealed-copies.ts';
import { addNamedDisks } from './named-disks.ts';
import { WaitingBytes } from './waiting-bytes.ts';
import { clusterLink, type ClusterLinkParts } from './cluster-link.ts';
import { configuredDiskPath, configuredPathOf } from '../../storage/disks/configured-disk.ts';
import { DiskAdmin, type AdmitDisk } from '../../storage/disks/disk-admin.ts';
import { startDiskGauges, startStoreGauges } from '../../storage/disks/disk-gauges.ts';
import { startDiskMetadata, type DiskMetadata, type DiskMetadataPlan } from './disk-metadata.ts';
import { clusterFingerprint } from '../../storage/disks/disk-records.ts';
import {
  disksStatusWithRoom,
  isDrained,
  isOnFullDisk,
  kindSpace,
  type DisksStatus,
  type KindSpace,
} from '../../storage/disks/disk-report.ts';
import { earlierDataOf } from './history/earlier-data.ts';
import { NodeDisks, type NodeDisksPlan } from '../../storage/disks/node-disks.ts';
import type { Maintenance } from '../../objects/maintenance/maintenance.ts';
import { OLDER_THAN_STREAM } from '../../objects/maintenance/orphans.ts';
import { allowsAnyDisk } from '../../objects/write/embedded-record.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { cpuUtilization, memoryLimitBytes } from '../../base/platform/process-usage.ts';
import { spaceAccountsOf } from '../../base/platform/space-account.ts';
import type { ShardStore } from '../../storage/segments/shard-store.ts';
import { usesAllDisks } from '../../storage/placement/blob-layout.ts';
import type { Pool } from '../../storage/placement/pool.ts';
import type { KeyDisk } from '../../storage/disks/disk-key-files.ts';
import { highestParity } from '../../storage/placement/wanted-layout.ts';
import { pageCacheBudget } from '../../storage/segments/write/page-cache-budget.ts';

/** Of the memory: an image that was just imported is read from there. */
const CACHED_BURST_SHARE = 1 / 16;

export interface DisksPlan
  extends Pick<NodeSettings, 'config' | 'node' | 'namedDisks'>, Pick<DiskMetadataPlan, 'scannedDisks'> {
  readonly directory: DataDirectory;
  readonly keys: NodeKeys;
  readonly configOrigin: SealedCopiesParts['origin'];
  readonly weights: CapacityPublisher;
  readonly metadata: MetadataPlane;
  readonly layout: ClusterLayout;
  readonly scheduler: Scheduler;
}

interface ConnectedParts extends ClusterLinkParts {
  readonly maintenance: Maintenance;
  readonly mayHaveBlobsOn: (disks: DiskChoice) => boolean;
  readonly mayLackParity: () => boolean;
  readonly statuses: Pick<StatusCache, 'of'>;
}

export interface RunningDisks {
  readonly store: ShardStore;
  readonly status: () => DisksStatus &
    Pick<
      ReplyOf<'AdminStatus'>,
      'room_bytes' | 'full_disks' | 'metadata_mirrors' | 'sealed_config' | 'foreign_shards'
    >;
  readonly spaceOf: (pool: Pool) => KindSpace;
  readonly held: DiskMetadata['histories'];
  readonly scrubMirrors: DiskMetadata['mirrors']['scrub'];
  readonly outdatedMirrors: () => readonly string[];
  /** The disks outside the data directory. */
  readonly keyDisks: () => readonly KeyDisk[];
  readonly untilMirrored: () => Promise<void>;
  readonly pausesReclaim: () => boolean;
  readonly isOnFullDisk: (key: ShardKey) => boolean;
  /** Whether the ring has the last change of the disks. */
  readonly arePublished: () => boolean;
  readonly answer: (request: RequestOf<'AdminDisks'>) => Promise<ReplyOf<'AdminDisks'>>;
  /** It also adds the named disks. One of them may hold shards, which only the cluster can take in. */
  connect(parts: ConnectedParts): Promise<void>;
  stop(): Promise<void>;
}

/** For a node that is about to create a new store. */
export function earlierDataSearch(
  {
    node,
    directory,
    layout,
    namedDisks = [],
  }: Pick<DisksPlan, 'node' | 'directory' | 'layout' | 'namedDisks'>,
  clusterKey: Uint8Array,
): () => Promise<string | undefined> {
  const owner = { cluster: clusterFingerprint(clusterKey), node: node.id };
  const configuredPath = configuredPathOf(node);
  return () =>
    earlierDataOf({ directory, owner, configuredPath, namedDisks, layoutEpoch: layout.record?.epoch });
}

export async function startDisks(plan: DisksPlan, runtime: Runtime): Promise<RunningDisks> {
  const { node, directory, keys, scheduler } = plan;
  const { members } = plan.metadata;
  const own = { ...runtime, logger: runtime.logger.child({ part: 'segments' }) };
  const storeOptions = storeOptionsOf(plan, runtime);
  const owner = { cluster: clusterFingerprint(keys.clusterKey), node: node.id };
  const configuredPath = await configuredDiskPath(node, directory);
  let connected: ConnectedParts | undefined;
  const disks = await NodeDisks.open(
    {
      ...{ directory, owner, keys, storeOptions, scheduler, configuredPath, checksHistory: true },
      publish: (capacity) => void plan.weights.publishCapacity(capacity),
      ...kindLookups(plan.metadata),
      classKinds: () => classKindsOf(plan.layout, connected),
      awaitsParity: () => hasAutomaticCode(members) && connected?.mayLackParity() !== false,
    },
    own,
  );
  const admin = new DiskAdmin(disks, own);
  try {
    await admin.addConfigured();
  } catch (error) {
    await disks.store.close();
    throw wrapError('invalid-config', 'the data_dir of the blob node cannot be used', error);
  }
  const carried = await startCarriedMetadata(plan, disks, own).catch(async (error: unknown) => {
    await disks.store.close();
    throw error;
  });
  const { histories, mirrors } = carried;
  const sealed = sealedCopiesOn(disks, plan, own);
  const tasks = [...startMeasurements(plan, disks, mirrors, runtime), sealed.start()];
  return {
    store: disks.store,
    status: () => ({
      ...disksStatusWithRoom(disks),
      ...(mirrors.status && { metadata_mirrors: mirrors.status }),
      sealed_config: sealed.status,
      ...(connected?.maintenance.report.orphans.held === OLDER_THAN_STREAM && { foreign_shards: true }),
    }),
    spaceOf: ({ kind }) => kindSpace(disks, kind),
    held: histories,
    scrubMirrors: (signal) => mirrors.scrub(signal),
    ...placesOfKeys(disks, mirrors),
    ...reclaimConditions(disks, mirrors),
    arePublished: () => plan.weights.isPublished,
    answer: (request) => admin.answer(request, connected && admissionOf(plan, connected, request, runtime)),
    connect: (parts) => {
      connected = parts;
      disks.attach(clusterLink(parts, disks, runtime.clock));
      return addNamedDisks({ ...plan, members, statuses: parts.statuses, disks, admin }, own);
    },
    stop: async () => {
      await Promise.all(tasks.map((task) => task.stop()));
      await carried.stop();
      await disks.store.close();
    },
  };
}

function admissionOf(
  { layout, metadata: { members }, node: { id } }: DisksPlan,
  { statuses }: ConnectedParts,
  { parity }: RequestOf<'AdminDisks'>,
  { clock }: Runtime,
): AdmitDisk {
  return (space) => {
    const parts = { layout, members, clock, statusOf: (node: NodeId) => statuses.of(node) };
    return checkAddition(parts, { place: space && { id, space }, parity });
  };
}

function storeOptionsOf({ config }: DisksPlan, runtime: Runtime): NodeDisksPlan['storeOptions'] {
  return {
    metrics: runtime.metrics,
    accounts: spaceAccountsOf(runtime),
    cpuUtilization,
    compaction: config.compaction,
    takePageCache: pageCacheBudget(runtime.clock, memoryLimitBytes() * CACHED_BURST_SHARE, cpuUtilization),
    ...(!config.segments.directWrites && { directBytesMin: Infinity }),
    watermarks: config.watermark,
  };
}

function sealedCopiesOn(
  disks: NodeDisks,
  { configOrigin: origin }: DisksPlan,
  runtime: Runtime,
): SealedCopies {
  return new SealedCopies({
    ...runtime,
    origin,
    disks: () => disks.all,
    isDrained: (disk) => isDrained(disk, disks),
  });
}

function reclaimConditions(
  disks: NodeDisks,
  mirrors: DiskMetadata['mirrors'],
): Pick<RunningDisks, 'pausesReclaim' | 'isOnFullDisk'> {
  return { pausesReclaim: () => mirrors.pausesReclaim, isOnFullDisk: (key) => isOnFullDisk(disks, key) };
}

function startMeasurements(
  { node, metadata, config }: DisksPlan,
  disks: NodeDisks,
  mirrors: DiskMetadata['mirrors'],
  runtime: Runtime,
): readonly { stop(): Promise<void> }[] {
  const timing = { graceMs: () => config.reclaim.graceMs, isPaused: () => mirrors.pausesReclaim };
  const waiting = new WaitingBytes({ ...runtime, ...timing, self: node.id, metadata, disks });
  return [startStoreGauges(disks.store, runtime), startDiskGauges(disks, runtime), waiting.start()];
}

/** A blob can get or lose its kind after its shards were written, so its records take precedence. */
function kindLookups({ blobs }: MetadataPlane): Pick<NodeDisksPlan, 'allowsAnyDisk' | 'kindOfBlob'> {
  const kindOfBlob: NodeDisksPlan['kindOfBlob'] = async (write) =>
    (await blobs.find(write, (blob) => !usesAllDisks(blob)))?.diskKind;
  return {
    kindOfBlob,
    allowsAnyDisk: async (write, embedded) =>
      blobs.stateOf(write) === 'named'
        ? (await kindOfBlob(write)) === undefined
        : allowsAnyDisk(write, embedded),
  };
}

/** Blobs keep the kind of a removed or changed definition until they have moved. */
function classKindsOf({ config }: ClusterLayout, parts: ConnectedParts | undefined): readonly DiskKind[] {
  const { storageClasses } = config;
  if (storageClasses === undefined) return [];
  return DISK_KINDS.filter(
    (kind) =>
      storageClasses.some(({ diskKind }) => diskKind === kind) ||
      parts?.mayHaveBlobsOn({ diskKind: kind }) !== false,
  );
}

function startCarriedMetadata(plan: DisksPlan, disks: NodeDisks, runtime: Runtime): Promise<DiskMetadata> {
  const { config, node, keys, metadata, layout, scannedDisks = [] } = plan;
  const cluster: DiskMetadataPlan['cluster'] = () => ({
    layout: layout.record,
    // A node registers only when its view is complete. The views of one machine may share a disk.
    nodes: new Set([
      node.storage?.host,
      ...metadata.members.list().flatMap(({ id, host }) => (id === node.id ? [] : host)),
    ]).size,
    parity: highestParity(config),
    version: metadata.members.versionRecord,
  });
  return startDiskMetadata(
    { node: disks, metadata, clusterKey: keys.clusterKey, cluster, scannedDisks },
    runtime,
  );
}

function placesOfKeys(
  disks: NodeDisks,
  mirrors: DiskMetadata['mirrors'],
): Pick<RunningDisks, 'keyDisks' | 'outdatedMirrors' | 'untilMirrored'> {
  return {
    keyDisks: () =>
      disks.all.filter(({ entry, path }) => entry.isSeparate || path !== disks.directory.segments),
    outdatedMirrors: () => mirrors.outdated(),
    untilMirrored: () => mirrors.untilSynced(),
  };
}
