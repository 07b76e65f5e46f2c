// What the copying to other sites says of itself: to `s3.admin.replication`, and to Prometheus.

import type { ReplyOf } from '../contracts/operations.ts';
import type { Clock } from '../platform/clock.ts';
import type { CounterMetric, GaugeMetric, Metrics } from '../platform/metrics.ts';
import type { Backlog } from './backlog.ts';
import type { CopyEnding } from './copy-version.ts';
import type { RemoteSite } from './remote-site.ts';

const MS_PER_SECOND = 1000;

export class ReplicationReport {
  readonly #clock: Clock;
  readonly #copied: CounterMetric;
  readonly #bytes: CounterMetric;
  readonly #refused: CounterMetric;
  readonly #waiting: GaugeMetric;
  readonly #waitingBytes: GaugeMetric;
  readonly #oldest: GaugeMetric;
  readonly #sites: readonly Pick<RemoteSite, 'config' | 'way'>[];
  #backlogs: readonly Backlog[] = [];
  #counts = { copied: 0, copied_bytes: 0, refused: 0 };
  #state: ReplyOf<'AdminReplication'>['state'] = 'elsewhere';
  #problem = '';

  constructor(clock: Clock, metrics: Metrics, sites: readonly Pick<RemoteSite, 'config' | 'way'>[]) {
    this.#clock = clock;
    this.#sites = sites;
    this.#copied = metrics.counter('predastore_replication_copied_total', 'Versions copied to other sites');
    this.#bytes = metrics.counter('predastore_replication_copied_bytes_total', 'Bytes of them');
    this.#refused = metrics.counter(
      'predastore_replication_refused_total',
      'Versions that another site refused for good',
    );
    this.#waiting = metrics.gauge(
      'predastore_replication_waiting_keys',
      'Keys with versions that are still to be copied, as far as the node that copies has found them',
    );
    this.#waitingBytes = metrics.gauge(
      'predastore_replication_waiting_bytes',
      'Bytes of these versions, with those that are on their way',
    );
    this.#oldest = metrics.gauge(
      'predastore_replication_oldest_seconds',
      'How long the first of them has been waiting',
    );
  }

  watch(backlogs: readonly Backlog[]): void {
    this.#backlogs = backlogs;
  }

  /** This node copies for the cluster. */
  lead(isPaused: boolean): void {
    this.#state = isPaused ? 'paused' : 'copying';
    this.#measure();
  }

  leave(): void {
    this.#state = 'elsewhere';
    this.#problem = '';
    this.#measure();
  }

  trouble(reason: string): void {
    this.#problem = reason;
  }

  count(ending: CopyEnding): void {
    if (ending.kind === 'skipped') return;
    this.#problem = ending.kind === 'failed' ? ending.reason : '';
    if (ending.kind === 'failed') {
      this.#counts.refused += 1;
      this.#refused.add(1);
      return;
    }
    this.#counts.copied += 1;
    this.#counts.copied_bytes += ending.bytes;
    this.#copied.add(1);
    if (ending.bytes > 0) this.#bytes.add(ending.bytes);
  }

  answer(): ReplyOf<'AdminReplication'> {
    const { size, bytes, oldestMs } = this.#measured();
    return {
      state: this.#state,
      waiting_keys: size,
      waiting_bytes: bytes,
      oldest: oldestMs === undefined ? '' : new Date(oldestMs).toISOString(),
      problem: this.#problem,
      ...this.#counts,
      sites: this.#sites.flatMap(({ config: { name }, way }) => (way === undefined ? [] : { name, way })),
    };
  }

  #measured(): { readonly size: number; readonly bytes: number; readonly oldestMs: number | undefined } {
    const size = this.#backlogs.reduce((sum, backlog) => sum + backlog.size, 0);
    const bytes = this.#backlogs.reduce((sum, backlog) => sum + backlog.bytes, 0);
    const oldest = this.#backlogs.flatMap(({ oldestMs }) => oldestMs ?? []);
    return { size, bytes, oldestMs: oldest.length === 0 ? undefined : Math.min(...oldest) };
  }

  #measure(): void {
    const { size, bytes, oldestMs } = this.#measured();
    this.#waiting.set(size);
    this.#waitingBytes.set(bytes);
    this.#oldest.set(oldestMs === undefined ? 0 : (this.#clock.nowMs() - oldestMs) / MS_PER_SECOND);
  }
}
