// Opens the disks of this node, and later connects them to repair, the ring and the admin API.

import type { Capacity, CapacityPublisher } from '../../cluster/layout/capacity-publisher.ts';
import type { NodeSettings, Runtime } from '../../config/node-settings.ts';
import { wrapError } from '../../core/errors.ts';
import type { DataDirectory } from '../../data-directory/data-directory.ts';
import type { NodeKeys } from '../../data-directory/node-keys.ts';
import { clusterLink, type ClusterLinkParts } from '../../disks/cluster-link.ts';
import { configuredDiskPath } from '../../disks/configured-disk.ts';
import { DiskAdmin } from '../../disks/disk-admin.ts';
import { startDiskGauges } from '../../disks/disk-gauges.ts';
import { clusterFingerprint } from '../../disks/disk-records.ts';
import { disksStatus, type DisksStatus } from '../../disks/disk-report.ts';
import { NodeDisks } from '../../disks/node-disks.ts';
import { startStoreGauges } from '../../observability/store-gauges.ts';
import { cpuUtilization, memoryLimitBytes } from '../../platform/process-usage.ts';
import type { ShardStore } from '../../segments/shard-store.ts';

/** Of the memory: an image that was just imported is read from there. */
const CACHED_BURST_SHARE = 1 / 16;

export interface DisksPlan extends Pick<NodeSettings, 'config' | 'node'> {
  readonly directory: DataDirectory;
  readonly keys: NodeKeys;
  readonly weights: CapacityPublisher;
}

export interface RunningDisks {
  readonly store: ShardStore;
  readonly status: () => DisksStatus;
  readonly answer: DiskAdmin['answer'];
  connect(parts: ClusterLinkParts): void;
  stop(): Promise<void>;
}

export async function startDisks(plan: DisksPlan, runtime: Runtime): Promise<RunningDisks> {
  const { config, node, directory, keys } = plan;
  const own = { ...runtime, log: runtime.log.child({ part: 'segments' }) };
  const storeOptions = {
    metrics: runtime.metrics,
    cpuUtilization,
    compaction: config.compaction,
    cachedBurstBytes: memoryLimitBytes() * CACHED_BURST_SHARE,
    ...(!config.segments.directWrites && { directBytesMin: Infinity }),
    watermarks: { nearFull: config.watermark.nearFullFraction, full: config.watermark.fullFraction },
  };
  const owner = { cluster: clusterFingerprint(keys.clusterKey), node: node.id };
  const { bytesPerSecondMax } = config.maintenance;
  const publish = (capacity: Capacity): void => void plan.weights.publishCapacity(capacity);
  const configuredPath = await configuredDiskPath(node, directory);
  const disks = await NodeDisks.open(
    { directory, owner, keys, storeOptions, bytesPerSecondMax, publish, configuredPath },
    own,
  );
  const admin = new DiskAdmin(disks, own);
  try {
    await admin.addConfigured();
  } catch (error) {
    await disks.store.close();
    throw wrapError('invalid-config', 'the data_dir of the blob node cannot be used', error);
  }
  const [storeGauges, diskGauges] = [startStoreGauges(disks.store, runtime), startDiskGauges(disks, runtime)];
  return {
    store: disks.store,
    status: () => disksStatus(disks),
    answer: (request) => admin.answer(request),
    connect: (parts) => disks.attach(clusterLink(parts, disks, runtime.clock)),
    stop: async () => {
      diskGauges.stop();
      await storeGauges.stop();
      await disks.store.close();
    },
  };
}
