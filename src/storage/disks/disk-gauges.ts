// Publishes the state and the space of each disk as gauges.

import type { Runtime } from '../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { Task } from '../../base/platform/task.ts';
import { disksStatus, type DiskStatus } from './disk-report.ts';
import type { NodeDisks } from './node-disks.ts';

const INTERVAL_MS = 5_000;

interface DiskGauge {
  readonly metric: GaugeMetric;
  readonly value: (disk: DiskStatus) => number;
}

export function startDiskGauges(disks: NodeDisks, { clock, logger, metrics }: Runtime): Pick<Task, 'stop'> {
  const gauges: readonly DiskGauge[] = [
    {
      metric: metrics.gauge('predastore_disk_failed', '1 if the disk is unmounted, hangs or returns errors', [
        'disk',
      ]),
      value: (disk) => Number(disk.state === 'failed'),
    },
    {
      metric: metrics.gauge('predastore_disk_read_only', '1 if the disk refuses writes', ['disk']),
      value: (disk) => Number(disk.state === 'read-only'),
    },
    {
      metric: metrics.gauge('predastore_disk_capacity_bytes', 'Size of the file system of the disk', [
        'disk',
      ]),
      value: (disk) => disk.capacity_bytes,
    },
    {
      metric: metrics.gauge('predastore_disk_free_bytes', 'Free bytes of the file system of the disk', [
        'disk',
      ]),
      value: (disk) => disk.free_bytes,
    },
    {
      metric: metrics.gauge('predastore_disk_used_bytes', 'Bytes of live and dead shards on the disk', [
        'disk',
      ]),
      value: (disk) => disk.used_bytes,
    },
    {
      metric: metrics.gauge('predastore_disk_shards', 'Committed shards on the disk', ['disk']),
      value: (disk) => disk.shards,
    },
  ];
  const step = (): void => {
    const status = disksStatus(disks);
    for (const { metric, value } of gauges) {
      metric.clear();
      for (const disk of status.disks) metric.set(value(disk), { disk: String(disk.disk) });
    }
  };
  return new Task({ name: 'measuring the disks', clock, intervalMs: INTERVAL_MS, step }).start(logger);
}
