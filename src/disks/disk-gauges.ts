// Publishes the state and the space of each disk as gauges.

import type { Runtime } from '../config/node-settings.ts';
import type { Timer } from '../platform/clock.ts';
import { disksStatus, type DiskStatus } from './disk-report.ts';
import type { NodeDisks } from './node-disks.ts';

const INTERVAL_MS = 5_000;

export function startDiskGauges(disks: NodeDisks, { clock, metrics }: Runtime): { stop(): void } {
  const gauge = (name: string, help: string, value: (disk: DiskStatus) => number) => ({
    metric: metrics.gauge(name, help, ['disk']),
    value,
  });
  const gauges = [
    gauge('predastore_disk_failed', '1 if the disk is unmounted, hangs or returns errors', ({ state }) =>
      Number(state === 'failed'),
    ),
    gauge('predastore_disk_read_only', '1 if the disk refuses writes', ({ state }) =>
      Number(state === 'read-only'),
    ),
    gauge(
      'predastore_disk_capacity_bytes',
      'Size of the file system of the disk',
      (disk) => disk.capacity_bytes,
    ),
    gauge(
      'predastore_disk_free_bytes',
      'Free bytes of the file system of the disk',
      (disk) => disk.free_bytes,
    ),
    gauge(
      'predastore_disk_used_bytes',
      'Bytes of live and dead shards on the disk',
      (disk) => disk.used_bytes,
    ),
    gauge('predastore_disk_shards', 'Committed shards on the disk', (disk) => disk.shards),
  ];
  let timer: Timer;
  const publish = (): void => {
    const status = disksStatus(disks);
    for (const { metric, value } of gauges) {
      metric.clear();
      for (const disk of status.disks) metric.set(value(disk), { disk: String(disk.disk) });
    }
    timer = clock.after(INTERVAL_MS, publish);
  };
  publish();
  return { stop: () => timer.cancel() };
}
