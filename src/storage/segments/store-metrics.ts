// The metrics of the storage engine and of compaction.

import {
  LATENCY_BUCKETS_S,
  type CounterMetric,
  type HistogramMetric,
  type Metrics,
} from '../../base/platform/metrics.ts';

export interface StoreMetrics {
  readonly writtenBytes: CounterMetric;
  readonly corruptReads: CounterMetric;
  readonly movedShards: CounterMetric;
  readonly movedBytes: CounterMetric;
  readonly reclaimedBytes: CounterMetric;
  readonly failedCompactions: CounterMetric;
  readonly abandonedWriters: CounterMetric;
  readonly commitSeconds: HistogramMetric;
  readonly batch: HistogramMetric;
}

const BATCH_BUCKETS = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024];

const registered = new WeakMap<Metrics, StoreMetrics>();

/** The stores of a node share their metrics, which therefore show the sums over its disks. */
export function storeMetrics(metrics: Metrics): StoreMetrics {
  const shared = registered.get(metrics) ?? register(metrics);
  registered.set(metrics, shared);
  return shared;
}

function register(metrics: Metrics): StoreMetrics {
  return {
    writtenBytes: metrics.counter('predastore_segments_written_bytes_total', 'Bytes of committed shards'),
    corruptReads: metrics.counter(
      'predastore_segments_corrupt_reads_total',
      'Shard reads that detected corruption',
    ),
    movedShards: metrics.counter('predastore_compaction_moved_shards_total', 'Shards moved by compaction'),
    movedBytes: metrics.counter('predastore_compaction_moved_bytes_total', 'Bytes moved by compaction'),
    reclaimedBytes: metrics.counter(
      'predastore_compaction_reclaimed_bytes_total',
      'Bytes reclaimed by compaction',
    ),
    failedCompactions: metrics.counter(
      'predastore_compaction_failures_total',
      'Segment compactions that failed with an error',
    ),
    abandonedWriters: metrics.counter(
      'predastore_segments_abandoned_writers_total',
      'Shard writers aborted because they made no progress',
    ),
    commitSeconds: metrics.histogram(
      'predastore_segments_commit_seconds',
      'Shard commit latency, from the last byte until the shard is durable and readable',
      LATENCY_BUCKETS_S,
    ),
    batch: metrics.histogram(
      'predastore_segments_commit_batch',
      'Shard commits and deletes per group commit',
      BATCH_BUCKETS,
    ),
  };
}
