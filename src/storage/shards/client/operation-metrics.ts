// The metrics of the shard client: operations by node, kind and outcome, their latency, and the health of
// nodes.

import { LATENCY_BUCKETS_S, type Metrics } from '../../../base/platform/metrics.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { NodeCondition } from '../shard-client.ts';
import type { ShardOperation } from '../wire-format.ts';

export interface OperationRecorder {
  began(): void;
  /** `outcome` is `ok`, `absent` or an error code. */
  ended(operation: ShardOperation, outcome: string, durationMs: number): void;
}

export interface ShardClientMetrics {
  recorder(node: NodeId): OperationRecorder;
  condition(node: NodeId, condition: NodeCondition): void;
}

const CONDITION_VALUES: Readonly<Record<NodeCondition, number>> = { up: 1, suspect: 0.5, down: 0 };

export function createShardClientMetrics(metrics: Metrics): ShardClientMetrics {
  const operations = metrics.counter(
    'predastore_shard_operations_total',
    'Finished shard operations on remote nodes',
    ['node', 'operation', 'outcome'],
  );
  const seconds = metrics.histogram(
    'predastore_shard_operation_seconds',
    'Duration of shard operations on remote nodes',
    LATENCY_BUCKETS_S,
    ['node', 'operation'],
  );
  const up = metrics.gauge(
    'predastore_shard_node_up',
    'Health of a remote node as seen by the shard client: 1 up, 0.5 suspect, 0 down',
    ['node'],
  );
  const inFlight = metrics.gauge(
    'predastore_shard_operations_in_flight',
    'Running shard operations on remote nodes',
  );
  let running = 0;
  return {
    recorder: (id) => {
      const node = String(id);
      return {
        began: () => inFlight.set((running += 1)),
        ended: (operation, outcome, durationMs) => {
          inFlight.set((running -= 1));
          operations.add(1, { node, operation, outcome });
          seconds.observe(durationMs / 1000, { node, operation });
        },
      };
    },
    condition: (id, condition) => up.set(CONDITION_VALUES[condition], { node: String(id) }),
  };
}
