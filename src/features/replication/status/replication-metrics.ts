// The Prometheus metrics of replication. Only the leader reports gauges above 0, so sums over all nodes are
// right. Labels name sites and never buckets, because the metrics page needs no credentials.

import type { CounterMetric, GaugeMetric, Metrics } from '../../../base/platform/metrics.ts';
import type { CopyEnding } from '../copy-version.ts';
import { EXCLUSION_NAMES, noCounts, type Counts, type SiteCounts } from './counts.ts';

const MS_PER_SECOND = 1000;
const SITE = ['site'];
const BACKLOG_GAUGES = ['keys', 'bytes', 'oldest'] as const;

export interface Measurement {
  readonly state: 'copying' | 'paused' | 'elsewhere';
  readonly sites: SiteCounts;
  readonly nowMs: number;
}

export class ReplicationMetrics {
  readonly #counters: Readonly<Record<'copied' | 'bytes' | 'refused', CounterMetric>>;
  readonly #gauges: ReturnType<typeof gaugesOf>;
  /** A gauge keeps its value until it is set again, also after its site is removed. */
  readonly #sites = new Set<string>();

  constructor(metrics: Metrics) {
    this.#gauges = gaugesOf(metrics);
    this.#counters = {
      copied: metrics.counter('predastore_replication_copied_total', 'Versions replicated', SITE),
      bytes: metrics.counter('predastore_replication_copied_bytes_total', 'Bytes replicated', SITE),
      refused: metrics.counter('predastore_replication_refused_total', 'Versions that a site refused', SITE),
    };
    // Until there is a site, these series have no label, as in earlier releases.
    for (const counter of Object.values(this.#counters)) counter.add(0);
    for (const name of BACKLOG_GAUGES) this.#gauges[name].set(0);
  }

  /** Creates the series of a site, so that `increase()` sees the first increment. */
  addSite(site: string): void {
    if (this.#sites.has(site)) return;
    if (this.#sites.size === 0) {
      for (const counter of Object.values(this.#counters)) counter.clear();
      for (const name of BACKLOG_GAUGES) this.#gauges[name].clear();
    }
    this.#sites.add(site);
    for (const counter of Object.values(this.#counters)) counter.add(0, { site });
    this.#setSite(site, noCounts(), 0);
  }

  count(site: string, ending: CopyEnding): void {
    if (ending.kind === 'failed') this.#counters.refused.add(1, { site });
    if (ending.kind !== 'copied') return;
    this.#counters.copied.add(1, { site });
    this.#counters.bytes.add(ending.bytes, { site });
  }

  set({ state, sites, nowMs }: Measurement): void {
    for (const name of ['copying', 'paused'])
      this.#gauges.leader.set(state === name ? 1 : 0, { state: name });
    for (const site of sites.keys()) this.addSite(site);
    for (const site of this.#sites) this.#setSite(site, sites.get(site) ?? noCounts(), nowMs);
  }

  #setSite(site: string, counts: Counts, nowMs: number): void {
    const { keys, bytes, oldest, failed, excluded } = this.#gauges;
    keys.set(counts.pendingKeys, { site });
    bytes.set(counts.pendingBytes, { site });
    oldest.set(Math.max(0, nowMs - (counts.oldestMs ?? nowMs)) / MS_PER_SECOND, { site });
    failed.set(counts.failedVersions, { site });
    for (const reason of EXCLUSION_NAMES) excluded.set(counts.excluded[reason] ?? 0, { site, reason });
  }
}

function gaugesOf(
  metrics: Metrics,
): Readonly<Record<'leader' | 'keys' | 'bytes' | 'oldest' | 'failed' | 'excluded', GaugeMetric>> {
  return {
    leader: metrics.gauge('predastore_replication_leader', '1 on the replicating node, by state', ['state']),
    keys: metrics.gauge('predastore_replication_waiting_keys', 'Keys with pending versions', SITE),
    bytes: metrics.gauge('predastore_replication_waiting_bytes', 'Bytes of pending versions', SITE),
    oldest: metrics.gauge('predastore_replication_oldest_seconds', 'Age of the oldest pending version', SITE),
    failed: metrics.gauge('predastore_replication_failed_versions', 'Versions that need a retry', SITE),
    excluded: metrics.gauge('predastore_replication_excluded_versions', 'Versions left out, by reason', [
      'site',
      'reason',
    ]),
  };
}
