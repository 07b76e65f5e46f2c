// Computes the health verdict on a node: on request for `s3.admin.health`, and periodically for the metrics
// while they are scraped. These rounds would otherwise be the largest part of an idle node's own traffic.

import type { NodeId } from '../../base/core/ids.ts';
import { Barrier } from '../../metadata/log/barrier.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../base/platform/metrics.ts';
import { supervise, Task } from '../../base/platform/task.ts';
import type { StatusCache } from './status-cache.ts';
import { classGauges } from './class-metrics.ts';
import { membersOf, withWork } from './observe.ts';
import { healthOf, type Health, type Membership } from './verdict.ts';

const INTERVAL_MIN_MS = 15_000;
/** Every node asks every other one. A longer interval in large clusters keeps the load per node constant. */
const INTERVAL_PER_NODE_MS = 3_000;
/** The periodic rounds end this long after the last scrape. */
const SCRAPED_WITHIN_MS = 5 * 60_000;
/** The first scrape after that waits this long for a round, and otherwise reports the verdict as unknown. */
const SCRAPE_WAIT_MS = 1_000;
/** The value of a gauge whose number is not known. */
const UNKNOWN = -1;

export interface MonitorParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  /** The storage nodes in this node's configuration file. */
  readonly configured: readonly NodeId[];
  readonly membership: () => Membership;
  readonly statuses: StatusCache;
}

export class HealthMonitor {
  readonly #parts: MonitorParts;
  /** Concurrent callers share one round of questions. */
  readonly #rounds = new Barrier(() => this.#round());
  readonly #findings: GaugeMetric;
  readonly #tolerated: GaugeMetric;
  readonly #toleratedMax: GaugeMetric;
  readonly #caughtUp: GaugeMetric;
  readonly #unreachable: GaugeMetric;
  readonly #slow: GaugeMetric;
  readonly #lost: GaugeMetric;
  readonly #unavailable: GaugeMetric;
  readonly #publishClasses: ReturnType<typeof classGauges>;
  readonly #task: Task;
  readonly #stopRefreshing: (() => void) | undefined;
  #scrapedMs = -Infinity;
  #judgedMs = -Infinity;
  #resumed: Promise<void> = Promise.resolve();

  constructor(parts: MonitorParts) {
    const { metrics, logger } = parts;
    this.#parts = parts;
    this.#findings = metrics.gauge(
      'predastore_cluster_findings',
      '1 for each finding of the health reply, by code, severity and node; the node is empty for the whole cluster',
      ['code', 'severity', 'node'],
    );
    this.#tolerated = metrics.gauge(
      'predastore_cluster_failures_tolerated',
      'Further node failures that the cluster tolerates right now; -1 while that is not known',
    );
    this.#toleratedMax = metrics.gauge(
      'predastore_cluster_failures_tolerated_max',
      'Node failures that the cluster tolerates when all nodes are up and nothing is missing; -1 while that is not known',
    );
    this.#caughtUp = metrics.gauge(
      'predastore_cluster_caught_up',
      '1 while all nodes are ready, have all their shards, and all metadata replicas are up to date',
    );
    this.#unreachable = metrics.gauge(
      'predastore_cluster_unreachable_nodes',
      'Running nodes that count as failed because a shard or NATS port is blocked to or from them',
    );
    this.#slow = metrics.gauge(
      'predastore_cluster_slow_nodes',
      'Nodes with a disk or link that is far slower than the others, or with a lagging metadata replica',
    );
    this.#lost = metrics.gauge(
      'predastore_cluster_lost_objects',
      'Objects, versions and parts that repair found to be lost',
    );
    this.#unavailable = metrics.gauge(
      'predastore_cluster_unavailable_objects',
      'Objects, versions and parts that repair found to be unreadable until a node or a disk returns',
    );
    this.#publishClasses = classGauges(metrics);
    this.#publish({ caught_up: false });
    this.#stopRefreshing = metrics.beforeRender?.(() => this.#noteScrape());
    this.#task = this.#createTask().start(logger);
  }

  /** The verdict from reports that were requested after this call. */
  health(): Promise<Health> {
    return this.#rounds.pass();
  }

  async stop(): Promise<void> {
    this.#stopRefreshing?.();
    await this.#task.stop();
  }

  get #isScraped(): boolean {
    return this.#parts.clock.monotonicMs() - this.#scrapedMs < SCRAPED_WITHIN_MS;
  }

  #noteScrape(): Promise<void> {
    const { clock, logger } = this.#parts;
    if (!this.#isScraped) {
      if (clock.monotonicMs() - this.#judgedMs >= INTERVAL_MIN_MS) this.#publish({ caught_up: false });
      const round = this.health();
      supervise(round, logger, 'checking the health of the cluster');
      this.#resumed = settledWithin(clock, SCRAPE_WAIT_MS, round);
    }
    this.#scrapedMs = clock.monotonicMs();
    return this.#resumed;
  }

  #createTask(): Task {
    const { clock, configured, membership } = this.#parts;
    const intervalMs = (): number =>
      Math.max(INTERVAL_MIN_MS, membersOf(configured, membership()).length * INTERVAL_PER_NODE_MS);
    const step = async (): Promise<void> => {
      if (this.#isScraped) await this.health();
    };
    return new Task({ name: 'monitoring the health of the cluster', clock, everyMs: intervalMs, step });
  }

  async #round(): Promise<Health> {
    const { configured, statuses, clock } = this.#parts;
    const membership = this.#parts.membership();
    const nodes = await Promise.all(membersOf(configured, membership).map((id) => statuses.observe(id)));
    const gateways = (membership.gateways ?? []).map((gateway) => ({
      id: gateway.node,
      status: undefined,
      gateway,
    }));
    const observed = await withWork({ membership, nodes, gateways }, statuses.ask, clock);
    const health = healthOf(observed, clock.nowMs());
    this.#publish(health);
    this.#lost.set(health.lost_objects ?? 0);
    this.#unavailable.set(health.unavailable_objects ?? 0);
    this.#judgedMs = clock.monotonicMs();
    return health;
  }

  #publishFindings({ findings = [] }: Partial<Health>): void {
    this.#findings.clear();
    for (const { code, severity, nodes } of findings)
      for (const node of nodes.length === 0 ? [''] : nodes)
        this.#findings.set(1, { code, severity, node: String(node) });
  }

  #publish(health: Partial<Health>): void {
    this.#publishFindings(health);
    this.#tolerated.set(health.failures_tolerated ?? UNKNOWN);
    this.#toleratedMax.set(health.failures_tolerated_max ?? UNKNOWN);
    this.#caughtUp.set(health.caught_up === true ? 1 : 0);
    this.#unreachable.set(health.unreachable_nodes?.length ?? 0);
    this.#slow.set(health.slow_nodes?.length ?? 0);
    this.#publishClasses(health.storage_classes ?? []);
  }
}
