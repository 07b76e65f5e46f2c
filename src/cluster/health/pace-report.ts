// Reports what this node has measured of its metadata disk, its replica and its shard transfers, in its
// status and as metrics. slow-nodes.ts draws the conclusions from the reports of all nodes.

import type { NodeId } from '../../base/core/ids.ts';
import type { Metrics } from '../../base/platform/metrics.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import type { MetadataPace } from '../../metadata/log/pace/metadata-pace.ts';
import type { ShardClient } from '../../storage/shards/shard-client.ts';

type Fields = Pick<ReplyOf<'AdminStatus'>, 'metadata_pace' | 'shard_peers'>;

/** A replica stops counting at the first lag, and counts again below the second. Load causes shorter lags. */
const LAG_MS = { begins: 5_000, ends: 1_000 };

interface PaceReportParts {
  readonly pace: Pick<
    MetadataPace,
    'syncMs' | 'peerSyncMs' | 'isDiskSlow' | 'replicaLagMs' | 'isReplicaLagging'
  >;
  readonly shards: Pick<ShardClient, 'judgement'>;
  readonly peers: () => readonly NodeId[];
  readonly metrics: Metrics;
}

export class PaceReport {
  readonly #parts: PaceReportParts;
  readonly #stopRefreshing: (() => void) | undefined;
  #isBehind = false;

  constructor(parts: PaceReportParts) {
    const { metrics, pace } = parts;
    this.#parts = parts;
    const sync = metrics.gauge(
      'predastore_metadata_sync_seconds',
      'Recent time of a sync on the metadata disk; -1 while that is not known',
    );
    const lag = metrics.gauge(
      'predastore_metadata_replica_lag_seconds',
      'How far the metadata replica of this node is behind its leader',
    );
    this.#stopRefreshing = metrics.beforeRender?.(() => {
      sync.set(pace.syncMs === undefined ? -1 : pace.syncMs / 1000);
      lag.set(pace.replicaLagMs / 1000);
      return Promise.resolve();
    });
  }

  /**
   * The lag of this node's replica, if that is too long for the replica to count. `isFarBehind`: the leader
   * does not count it, because it lacks many entries.
   */
  excessiveLagMs(isFarBehind: boolean): number | undefined {
    const { isReplicaLagging, replicaLagMs } = this.#parts.pace;
    const limitMs = this.#isBehind || isFarBehind ? LAG_MS.ends : LAG_MS.begins;
    this.#isBehind = isReplicaLagging && replicaLagMs >= limitMs;
    return this.#isBehind ? replicaLagMs : undefined;
  }

  fields(lagMs: number | undefined): Fields {
    const { syncMs, peerSyncMs, isDiskSlow } = this.#parts.pace;
    const peers = this.#parts.peers().flatMap((node) => this.#peer(node));
    return {
      metadata_pace: {
        ...(syncMs !== undefined && { sync_ms: Math.ceil(syncMs) }),
        ...(peerSyncMs !== undefined && { peer_sync_ms: Math.max(1, peerSyncMs) }),
        ...(isDiskSlow && { slow_disk: true }),
        ...(lagMs !== undefined && { replica_lag_ms: lagMs }),
      },
      ...(peers.length > 0 && { shard_peers: peers }),
    };
  }

  stop(): void {
    this.#stopRefreshing?.();
  }

  #peer(node: NodeId): NonNullable<Fields['shard_peers']> {
    const {
      fault,
      reason = '',
      sendBytesPerSecond: sent,
      sendWaitingPercent: waiting,
      receiveBytesPerSecond: received,
    } = this.#parts.shards.judgement(node);
    // The rates of a node that is silent or has a hung disk say nothing about its link.
    if (fault !== undefined && fault !== 'slow') return [];
    const measured = {
      ...(sent !== undefined && { send_bytes_per_second: Math.round(sent) }),
      ...(waiting !== undefined && { send_waiting_percent: waiting }),
      ...(received !== undefined && { receive_bytes_per_second: Math.round(received) }),
      ...(fault === 'slow' && { too_slow: reason }),
    };
    return Object.keys(measured).length === 0 ? [] : [{ node, ...measured }];
  }
}
