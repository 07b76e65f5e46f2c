// Periodically publishes the size and free space of the shard store as gauges.

import { Task } from '../../base/platform/task.ts';
import type { ShardStore } from '../segments/shard-store.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

const INTERVAL_MS = 10_000;

export function startStoreGauges(store: ShardStore, { clock, logger, metrics }: Runtime): Pick<Task, 'stop'> {
  const gauges = {
    freeFraction: metrics.gauge(
      'predastore_segments_free_fraction',
      'Free fraction of the disk that holds the shards',
    ),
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
    intervalMs: INTERVAL_MS,
    step,
    onFailure,
  }).start(logger);
}
