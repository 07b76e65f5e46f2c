// Publishes the state and the space of each disk, and of the shard store as a whole, as gauges.

import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import type { ShardStore } from '../segments/shard-store.ts';
import { disksStatus } from './disk-report.ts';
import type { NodeDisks } from './node-disks.ts';

const DISK = ['disk'];
const DISKS_INTERVAL_MS = 5_000;
const STORE_INTERVAL_MS = 10_000;

export function startDiskGauges(disks: NodeDisks, { clock, logger, metrics }: Runtime): Pick<Task, 'stop'> {
  const gauges = {
    failed: metrics.gauge(
      'predastore_disk_failed',
      '1 if the disk is unmounted, hangs or returns errors',
      DISK,
    ),
    readOnly: metrics.gauge('predastore_disk_read_only', '1 if the disk refuses writes', DISK),
    nearlyFull: metrics.gauge(
      'predastore_disk_nearly_full',
      '1 if the disk is active and below its near-full watermark',
      DISK,
    ),
    capacity: metrics.gauge('predastore_disk_capacity_bytes', 'Size of the file system of the disk', DISK),
    free: metrics.gauge('predastore_disk_free_bytes', 'Free bytes of the file system of the disk', DISK),
    used: metrics.gauge('predastore_disk_used_bytes', 'Bytes of live and dead shards on the disk', DISK),
    shards: metrics.gauge('predastore_disk_shards', 'Committed shards on the disk', DISK),
    sync: metrics.gauge(
      'predastore_disk_sync_seconds',
      'Recent time of a sync on the disk; absent without a measurement',
      DISK,
    ),
  };
  const lowestFree = metrics.gauge(
    'predastore_segments_free_fraction',
    'Free fraction of the fullest disk that takes new shards',
  );
  const step = (): void => {
    const status = disksStatus(disks);
    // Some file systems report no size. The watermarks are not enforced there.
    const fractions = status.disks
      .filter(({ state }) => state === 'active')
      .map(({ free_bytes: free, capacity_bytes: size }) => (size === 0 ? 1 : free / size));
    lowestFree.set(fractions.length === 0 ? 0 : Math.min(...fractions));
    for (const gauge of Object.values(gauges)) gauge.clear();
    for (const disk of status.disks) {
      const labels = { disk: String(disk.disk) };
      gauges.failed.set(Number(disk.state === 'failed'), labels);
      gauges.readOnly.set(Number(disk.state === 'read-only' || disk.refusal !== undefined), labels);
      const isNearlyFull = disk.state === 'active' && disk.free_bytes < (disk.near_full_bytes ?? 0);
      gauges.nearlyFull.set(Number(isNearlyFull), labels);
      gauges.capacity.set(disk.capacity_bytes, labels);
      gauges.free.set(disk.free_bytes, labels);
      gauges.used.set(disk.used_bytes, labels);
      gauges.shards.set(disk.shards, labels);
      if (disk.sync_ms !== undefined) gauges.sync.set(disk.sync_ms / 1000, labels);
    }
  };
  return new Task({ name: 'measuring the disks', clock, intervalMs: DISKS_INTERVAL_MS, step }).start(logger);
}

/** Periodically publishes the size of the shard store as gauges. */
export function startStoreGauges(store: ShardStore, { clock, logger, metrics }: Runtime): Pick<Task, 'stop'> {
  const gauges = {
    segments: metrics.gauge('predastore_segments_files', 'Segment files'),
    pinnedSegments: metrics.gauge('predastore_segments_pinned', 'Segments with an open reader or writer'),
    shards: metrics.gauge('predastore_segments_shards', 'Committed shards'),
    liveBytes: metrics.gauge('predastore_segments_live_bytes', 'Bytes of committed shards on disk'),
    deadBytes: metrics.gauge('predastore_segments_dead_bytes', 'Bytes on disk that nothing references'),
  };
  const step = async (): Promise<void> => {
    const status = await store.status();
    for (const name of Object.keys(gauges) as (keyof typeof gauges)[]) gauges[name].set(status[name]);
  };
  const onFailure = (reason: string): void =>
    logger.warn('failed to read the status of the shard store', { reason });
  return new Task({
    name: 'measuring the shard store',
    clock,
    intervalMs: STORE_INTERVAL_MS,
    step,
    onFailure,
  }).start(logger);
}
