// The metrics of the shard server: requests from peers, their latency, and transfers in flight.

import { LATENCY_BUCKETS_S, type GaugeMetric, type Metrics } from '../platform/metrics.ts';

export interface StorageMetrics {
  readonly inFlight: GaugeMetric;
  /** `outcome` is `ok` or an error code. */
  served(operation: string, outcome: string, durationMs: number): void;
}

export function createStorageMetrics(metrics: Metrics): StorageMetrics {
  const requests = metrics.counter(
    'predastore_storage_requests_total',
    'Shard requests from peers that this node answered',
    ['operation', 'outcome'],
  );
  const seconds = metrics.histogram(
    'predastore_storage_request_seconds',
    'Duration of shard requests from peers, from the first byte to the end of the reply',
    LATENCY_BUCKETS_S,
    ['operation'],
  );
  return {
    inFlight: metrics.gauge(
      'predastore_storage_transfers_in_flight',
      'Shards that this node is reading or writing',
    ),
    served: (operation, outcome, durationMs) => {
      requests.add(1, { operation, outcome });
      seconds.observe(durationMs / 1000, { operation });
    },
  };
}
